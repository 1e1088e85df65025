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
    // `from_str` would refuse a configured path that is not ASCII.
    let Ok(location) = HeaderValue::from_bytes(location.as_bytes()) else {
        return not_found();
    };
    let mut response = empty(status);
    response.headers_mut().insert(LOCATION, location);
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_may_name_any_letter_but_no_line_break() {
        let response = redirect(StatusCode::FOUND, "/übersicht");
        assert_eq!(response.headers()[LOCATION], "/übersicht".as_bytes());
        let response = redirect(StatusCode::FOUND, "/a\r\nb: c");
        assert_eq!(response.status(), StatusCode::NOT_FOUND);
    }
}
