// SPDX-License-Identifier: Apache-2.0
//! What protects a browser's user: the security headers, and the recognition of requests that another site has caused.

use std::net::{IpAddr, SocketAddr};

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
fn is_declared_foreign(request: &Request) -> Option<bool> {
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

/// Whether a form comes from a page of another origin. What the browser states counts first, because a proxy may change `Host`.
pub(crate) fn is_foreign_form(request: &Request) -> bool {
    is_declared_foreign(request).unwrap_or_else(|| {
        let Some(origin) = request.headers().get(ORIGIN) else {
            return false;
        };
        let own = [header(request, HOST), header(request, "x-forwarded-host")];
        let mut hosts = own.into_iter().flatten().flat_map(|it| it.split(','));
        !hosts.any(|host| names_host(origin.to_str().unwrap_or_default(), host.trim()))
    })
}

/// Whether an origin has this host and port. The scheme may differ behind a proxy that ends TLS.
fn names_host(origin: &str, host: &str) -> bool {
    let (authority, default_port) = match origin.split_once("://") {
        Some(("http", authority)) => (authority, ":80"),
        Some(("https", authority)) => (authority, ":443"),
        _ => return false,
    };
    authority.eq_ignore_ascii_case(host.strip_suffix(default_port).unwrap_or(host))
}

/// The client that the nearest proxy names. Earlier entries of `X-Forwarded-For` are whatever that client has sent.
pub(crate) fn forwarded_client(request: &Request) -> Option<IpAddr> {
    let line = request
        .headers()
        .get_all("x-forwarded-for")
        .iter()
        .next_back()?;
    let last = line.as_bytes().rsplit(|byte| *byte == b',').next()?;
    let last = str::from_utf8(last).ok()?.trim();
    let with_port = || last.parse::<SocketAddr>().ok().map(|it| it.ip());
    last.parse().ok().or_else(with_port)
}

/// Compares two tokens in a time that does not depend on where they differ.
pub(crate) fn is_same_token(given: &str, expected: &str) -> bool {
    let pairs = given.bytes().zip(expected.bytes());
    let difference = pairs.fold(0, |difference, (a, b)| {
        std::hint::black_box(difference | (a ^ b))
    });
    given.len() == expected.len() && !expected.is_empty() && difference == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(lines: &str) -> Request {
        let headers = lines.lines().filter_map(|line| line.split_once(": "));
        let request = headers.fold(http::Request::builder(), |request, (name, value)| {
            request.header(name, value.as_bytes())
        });
        request.body(Default::default()).expect("a request")
    }

    #[test]
    fn a_form_is_foreign_if_the_browser_says_so_or_its_origin_is_not_the_host() {
        for (headers, is_foreign) in [
            ("host: a:8161", false),
            ("host: a:8161\norigin: http://a:8161", false),
            ("host: A:443\norigin: https://a", false),
            ("host: b\nx-forwarded-host: a, c\norigin: http://a", false),
            (
                "host: b\nsec-fetch-site: same-origin\norigin: https://a",
                false,
            ),
            (
                "host: a\nsec-fetch-site: same-site\norigin: https://a",
                true,
            ),
            ("host: a:8161\norigin: http://a", true),
            ("host: a\norigin: http://a.invalid", true),
            ("host: null\norigin: null", true),
            ("host: a\norigin: http://ä", true),
        ] {
            assert_eq!(is_foreign_form(&request(headers)), is_foreign, "{headers}");
        }
    }

    #[test]
    fn the_forwarded_client_is_the_last_entry() {
        for (headers, client) in [
            ("x-forwarded-for: ä, 192.0.2.1", "192.0.2.1"),
            ("x-forwarded-for: ::2\nx-forwarded-for: [::3]:99", "::3"),
            ("x-forwarded-for: 192.0.2.1, unknown", "none"),
        ] {
            assert_eq!(forwarded_client(&request(headers)), client.parse().ok());
        }
    }
}
