// SPDX-License-Identifier: Apache-2.0
//! Reads the body of a request within limits of size, time and memory.

use std::time::Duration;

use bytes::Bytes;
use hind_web::{Response, reply};
use http::StatusCode;
use http_body_util::BodyExt;
use hyper::body::{Body, Incoming};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

const BYTES_MAX: usize = 8 << 20;
/// The memory for the large bodies of all connections, which arrive before their login is checked.
pub(super) const BUDGET_BYTES: usize = 32 << 20;
/// Bodies up to this size do not count towards the budget.
const SMALL_BYTES: usize = 32 << 10;
const PAUSE_MAX: Duration = Duration::from_secs(5);
const DURATION_MAX: Duration = Duration::from_secs(30);

/// The body, and its share of the budget; or the status of the refusal.
pub(super) async fn read(
    mut body: Incoming,
    budget: &Semaphore,
) -> Result<(Bytes, Option<SemaphorePermit<'_>>), StatusCode> {
    if body.size_hint().lower() > BYTES_MAX as u64 {
        return Err(StatusCode::PAYLOAD_TOO_LARGE);
    }
    let end = Instant::now() + DURATION_MAX;
    let (mut bytes, mut share) = (Vec::new(), None::<SemaphorePermit<'_>>);
    loop {
        let frame = timeout_at(end.min(Instant::now() + PAUSE_MAX), body.frame()).await;
        let Some(frame) = frame.map_err(|_| StatusCode::REQUEST_TIMEOUT)? else {
            return Ok((bytes.into(), share));
        };
        let frame = frame.map_err(|_| StatusCode::BAD_REQUEST)?;
        let data = frame.into_data().unwrap_or_default();
        let length = bytes.len() + data.len();
        if length > BYTES_MAX {
            return Err(StatusCode::PAYLOAD_TOO_LARGE);
        }
        if length > SMALL_BYTES {
            let more = budget.try_acquire_many(u32::try_from(data.len()).unwrap_or(u32::MAX));
            let more = more.map_err(|_| StatusCode::TOO_MANY_REQUESTS)?;
            match &mut share {
                Some(share) => share.merge(more),
                None => share = Some(more),
            }
        }
        bytes.extend_from_slice(&data);
    }
}

/// The response for a status that [`read`] has returned, or for a head that is too large.
pub(super) fn refusal(status: StatusCode) -> Response {
    let text = match status {
        StatusCode::PAYLOAD_TOO_LARGE => {
            &format!("The request's body exceeds {} MiB.", BYTES_MAX >> 20)
        }
        StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE => {
            "The request's headers exceed maxRequestHeaderSize."
        }
        StatusCode::REQUEST_TIMEOUT => "The request's body has arrived too slowly.",
        StatusCode::TOO_MANY_REQUESTS => "Too many large requests are in progress; try again.",
        _ => "The request's body is malformed.",
    };
    reply::text(status, text)
}
