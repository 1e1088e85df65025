// SPDX-License-Identifier: Apache-2.0
//! The size limit of a request's line and headers. `Authorization` has room of its own, because a token can be large.

use hind_web::Request;
use http::header::AUTHORIZATION;

/// The room for `Authorization`, in bytes. In Basic credentials, a token of 32 KiB takes 43 KiB.
const AUTHORIZATION_BYTES: usize = 48 << 10;

/// The limit for the whole head, given `maxRequestHeaderSize`.
pub(super) fn limit(configured: usize) -> usize {
    configured.saturating_add(AUTHORIZATION_BYTES)
}

/// Whether the head without `Authorization` is within `maxRequestHeaderSize`.
pub(super) fn fits(request: &Request, configured: usize) -> bool {
    let target = request.uri().path_and_query().map_or("", |it| it.as_str());
    let line = request.method().as_str().len() + target.len() + "  HTTP/1.1\r\n".len();
    let others = request.headers().iter().filter(|it| it.0 != AUTHORIZATION);
    let others = others.map(|(name, value)| name.as_str().len() + value.len() + ":\r\n".len());
    line + others.sum::<usize>() <= configured
}
