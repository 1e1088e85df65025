// SPDX-License-Identifier: Apache-2.0
//! Responses that have no page: refusals and redirects.

use http::header::{ALLOW, CONTENT_TYPE, LOCATION};
use http::{HeaderValue, StatusCode};

use crate::Response;

/// A response of one line of plain text.
pub fn text(status: StatusCode, line: &str) -> Response {
    let mut response = Response::new(format!("{line}\n").into());
    *response.status_mut() = status;
    let plain = HeaderValue::from_static("text/plain; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, plain);
    response
}

pub(crate) fn empty(status: StatusCode) -> Response {
    let mut response = Response::default();
    *response.status_mut() = status;
    response
}

pub(crate) fn not_found() -> Response {
    text(StatusCode::NOT_FOUND, "Not found")
}

pub(crate) fn only_methods(allowed: &'static str) -> Response {
    let mut response = text(StatusCode::METHOD_NOT_ALLOWED, "Method not allowed");
    response
        .headers_mut()
        .insert(ALLOW, HeaderValue::from_static(allowed));
    response
}

pub(crate) fn redirect(status: StatusCode, location: &str) -> Response {
    let Ok(location) = HeaderValue::from_str(location) else {
        return not_found();
    };
    let mut response = empty(status);
    response.headers_mut().insert(LOCATION, location);
    response
}
