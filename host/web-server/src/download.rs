// SPDX-License-Identifier: Apache-2.0
//! The body of a response that is a message's body: each part is fetched when the client has room for it.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hind_model::management::Fault;
use hind_web::Response;
use hind_web::broker::Pending;
use hind_web::console::download::{Download, Parts};
use hyper::body::{Body, Frame};

type Fetched = (Parts, Result<Option<Bytes>, Fault>);

/// Holds the fetch of the next part, which starts when it is polled.
pub(super) struct Downloaded(Pending<'static, Fetched>);

impl Downloaded {
    /// Takes the [`Download`] of `response`, if it has one.
    pub fn take(response: &mut Response) -> Option<Self> {
        let download = response.extensions_mut().remove::<Download>()?;
        Some(Self::fetching(download.into_parts()))
    }

    fn fetching(mut parts: Parts) -> Self {
        Self(Box::pin(async move {
            // Inflating need not wait for the broker, and the health probes are answered on the same thread.
            tokio::task::yield_now().await;
            let part = parts.next_part().await;
            (parts, part)
        }))
    }
}

impl Body for Downloaded {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let (parts, part) = ready!(self.0.as_mut().poll(cx));
        *self = Self::fetching(parts);
        let part = part.map_err(|fault| io::Error::other(fault.message));
        Poll::Ready(part.transpose().map(|part| part.map(Frame::data)))
    }
}
