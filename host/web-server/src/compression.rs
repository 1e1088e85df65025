// SPDX-License-Identifier: Apache-2.0
//! Compresses large responses with gzip.

use std::io::Write;

use flate2::Compression;
use flate2::write::GzEncoder;
use hind_web::{Request, Response};
use http::HeaderValue;
use http::header::{ACCEPT_ENCODING, CONTENT_ENCODING, CONTENT_TYPE, VARY};

const BYTES_MIN: usize = 2048;

/// Compresses `response` on another thread, if the client accepts that.
///
/// HTML stays uncompressed: a page has the CSRF token beside text that others choose, which its size would reveal (BREACH).
pub(super) async fn compress(request: &Request, response: &mut Response) {
    let kind = response.headers().get(CONTENT_TYPE);
    let is_page = kind.is_some_and(|it| it.as_bytes().starts_with(b"text/html"));
    if response.body().len() < BYTES_MIN
        || is_page
        || response.headers().contains_key(CONTENT_ENCODING)
    {
        return;
    }
    if !negotiate(request, response) {
        return;
    }
    let body = response.body().clone();
    let compressed = tokio::task::spawn_blocking(move || {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&body)?;
        encoder.finish()
    });
    if let Ok(Ok(body)) = compressed.await {
        *response.body_mut() = body.into();
        declare(response);
    }
}

/// Whether the client accepts gzip. Marks the response as depending on that.
pub(super) fn negotiate(request: &Request, response: &mut Response) -> bool {
    response
        .headers_mut()
        .append(VARY, HeaderValue::from(ACCEPT_ENCODING));
    let accepted = request.headers().get(ACCEPT_ENCODING);
    accepted
        .and_then(|it| it.to_str().ok())
        .is_some_and(has_gzip)
}

/// Marks the response as compressed.
pub(super) fn declare(response: &mut Response) {
    let gzip = HeaderValue::from_static("gzip");
    response.headers_mut().insert(CONTENT_ENCODING, gzip);
}

fn has_gzip(accepted: &str) -> bool {
    accepted.split(',').any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, ""));
        let weight = weight
            .trim()
            .strip_prefix("q=")
            .and_then(|it| it.parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight.is_none_or(|weight| weight > 0.0)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_is_accepted_unless_its_weight_is_zero() {
        assert!(has_gzip("br, GZIP") && has_gzip("gzip; q=0.5"));
        assert!(!has_gzip("identity") && !has_gzip("gzip;q=0") && !has_gzip(""));
    }
}
