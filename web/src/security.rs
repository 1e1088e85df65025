// SPDX-License-Identifier: Apache-2.0
//! What protects a browser's user: the security headers, and the recognition of requests that another site has caused.

use http::HeaderValue;
use http::header::{AsHeaderName, HOST, ORIGIN, REFERER, USER_AGENT};

use crate::{Request, Response};

const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

const HEADERS: [(&str, &str); 7] = [
    ("content-security-policy", POLICY),
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "DENY"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cache-control", "no-store"),
];

/// Adds the security headers that the response does not have yet.
pub(crate) fn add_headers(response: &mut Response) {
    for (name, value) in HEADERS {
        let entry = response.headers_mut().entry(name);
        entry.or_insert(HeaderValue::from_static(value));
    }
}

/// A header's value, if it is ASCII.
pub(crate) fn header(request: &Request, name: impl AsHeaderName) -> Option<&str> {
    request.headers().get(name)?.to_str().ok()
}

/// Whether the browser states that a page of another origin has caused the request. `None` for other clients, and for
/// browsers on plain HTTP to another machine.
pub(crate) fn is_declared_foreign(request: &Request) -> Option<bool> {
    let site = request.headers().get("sec-fetch-site")?;
    Some(site != "same-origin" && site != "none")
}

/// Whether a page of another origin has made a browser send the request.
///
/// A foreign `Origin` alone does not show that: tools such as KEDA send one to satisfy `jolokia-access.xml`.
pub(crate) fn is_foreign(request: &Request) -> bool {
    is_declared_foreign(request).unwrap_or_else(|| {
        let is_browser = header(request, USER_AGENT).is_some_and(|it| it.starts_with("Mozilla/"));
        let source = header(request, ORIGIN).or_else(|| header(request, REFERER));
        is_browser && source.is_some_and(|source| source.split('/').nth(2) != header(request, HOST))
    })
}

/// Compares two tokens in a time that does not depend on where they differ.
pub(crate) fn is_same_token(given: &str, expected: &str) -> bool {
    let pairs = given.bytes().zip(expected.bytes());
    let difference = pairs.fold(0, |difference, (a, b)| {
        std::hint::black_box(difference | (a ^ b))
    });
    given.len() == expected.len() && !expected.is_empty() && difference == 0
}
