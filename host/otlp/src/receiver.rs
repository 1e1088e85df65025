// SPDX-License-Identifier: Apache-2.0
//! Posts one request to an OTLP receiver, and judges its answer (OTLP specification, OTLP/HTTP).

use std::io::Write;
use std::path::Path;
use std::time::{Duration, SystemTime};

use flate2::Compression;
use flate2::write::GzEncoder;
use hind_config::traces::TraceExport;
use hind_http_client::agent::resolving_agent;
use hind_model::text::shortened;
use hind_tls::{Client, Options, Pem};
use ureq::Agent;
use ureq::http::header::{CONTENT_ENCODING, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use ureq::http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};

use crate::protobuf::{Field, field};

/// A longer `Retry-After` is cut to this.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(30);
/// A longer answer ends its connection.
const ANSWER_MAX: u64 = 64 << 10;
/// How much of a receiver's reason is logged.
const REASON_CHARS_MAX: usize = 200;

/// The client of an OTLP receiver.
#[derive(Debug)]
pub(crate) struct Receiver {
    agent: Agent,
    uri: Uri,
    headers: HeaderMap,
    uses_gzip: bool,
}

/// Why the receiver does not have all spans of a request.
#[derive(Debug)]
pub(crate) struct Failure {
    pub cause: String,
    /// A later attempt may succeed.
    pub is_temporary: bool,
    pub retry_after: Option<Duration>,
    /// How many spans it has rejected, if it has taken the others.
    pub rejected: Option<u64>,
}

impl Receiver {
    /// Checks the settings and reads the certificates. An error shows no header value and no password.
    pub fn new(options: &TraceExport) -> Result<Self, String> {
        let uri = options.url.parse::<Uri>().ok();
        let uri = uri.filter(|it| matches!(it.scheme_str(), Some("http" | "https")));
        let uri = uri.ok_or("the endpoint is not an http or https URL")?;
        let tls = match uri.scheme_str() {
            Some("https") => Ok(tls_client(options)?),
            _ => Err("TLS is not configured".to_owned()),
        };
        let mut headers = HeaderMap::new();
        let agent = concat!("hind/", env!("CARGO_PKG_VERSION"));
        headers.insert(USER_AGENT, HeaderValue::from_static(agent));
        for (place, (name, value)) in options.headers.iter().enumerate() {
            let header = HeaderName::try_from(name)
                .ok()
                .zip(HeaderValue::from_bytes(value.as_bytes()).ok());
            let (name, mut value) = header.ok_or(format!(
                "entry {} of the headers is no valid HTTP header",
                place + 1
            ))?;
            value.set_sensitive(true);
            headers
                .try_insert(name, value)
                .or(Err("there are too many headers"))?;
        }
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static("application/x-protobuf"),
        );
        if options.uses_gzip {
            headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
        }
        Ok(Self {
            agent: resolving_agent(options.timeout, tls),
            uri,
            headers,
            uses_gzip: options.uses_gzip,
        })
    }

    pub fn post(&self, body: &[u8]) -> Result<(), Failure> {
        let compressed = self.uses_gzip.then(|| gzip(body));
        let mut request = Request::new(compressed.as_deref().unwrap_or(body));
        *request.method_mut() = ureq::http::Method::POST;
        *request.uri_mut() = self.uri.clone();
        *request.headers_mut() = self.headers.clone();
        let mut response = self.agent.run(request).map_err(|error| Failure {
            cause: error.to_string(),
            is_temporary: true,
            retry_after: None,
            rejected: None,
        })?;
        // Only a connection whose answer has been read is used again.
        let answer = response
            .body_mut()
            .with_config()
            .limit(ANSWER_MAX)
            .read_to_vec();
        let status = response.status();
        if status.is_success() {
            return partial_success(&answer.unwrap_or_default()).map_or(Ok(()), Err);
        }
        let retry_after = response.headers().get(RETRY_AFTER);
        Err(Failure {
            cause: format!("it has answered {status}"),
            is_temporary: matches!(status.as_u16(), 429 | 502..=504),
            retry_after: retry_after.and_then(|it| wait_of(it.to_str().ok()?, SystemTime::now())),
            rejected: None,
        })
    }
}

/// `partial_success` of an `ExportTraceServiceResponse`, if it rejects spans. They must not be sent again.
fn partial_success(answer: &[u8]) -> Option<Failure> {
    let Field::Bytes(partial) = field(answer, 1)? else {
        return None;
    };
    let Field::Integer(rejected @ 1..) = field(partial, 1)? else {
        return None;
    };
    let reason = match field(partial, 2) {
        Some(Field::Bytes(text)) => {
            shortened(&String::from_utf8_lossy(text), REASON_CHARS_MAX).into_owned()
        }
        _ => String::new(),
    };
    Some(Failure {
        cause: format!("it has rejected {rejected} of a batch, with the reason {reason:?}"),
        is_temporary: false,
        retry_after: None,
        rejected: Some(rejected),
    })
}

/// `Retry-After` has seconds or a date (RFC 9110, 10.2.3).
fn wait_of(value: &str, now: SystemTime) -> Option<Duration> {
    let until_date = || {
        httpdate::parse_http_date(value)
            .ok()?
            .duration_since(now)
            .ok()
    };
    let wait = value
        .parse()
        .ok()
        .map(Duration::from_secs)
        .or_else(until_date)?;
    Some(wait.min(RETRY_AFTER_MAX))
}

fn tls_client(options: &TraceExport) -> Result<Client, String> {
    let read = |path: &String| {
        let bytes = std::fs::read(path).map_err(|error| format!("cannot read {path}: {error}"))?;
        let text = String::from_utf8_lossy(&bytes);
        Ok::<_, String>(text.trim_start_matches('\u{feff}').to_owned())
    };
    let mut pem = match &options.certificate {
        Some(path) => Pem {
            trusted: read(path)?,
            identity: None,
        },
        None => Pem::open(&Options::connector(), Path::new(".")).map_err(|it| it.to_string())?,
    };
    if let Some((certificate, key)) = &options.identity {
        pem.identity = Some((read(certificate)?, read(key)?));
    }
    Client::from_pem(&pem).map_err(|error| error.to_string())
}

fn gzip(body: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    let written = encoder.write_all(body).and_then(|()| encoder.finish());
    written.expect("a vector takes all bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_has_seconds_or_a_date() {
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(100);
        let seconds = |value| wait_of(value, now).map(|it| it.as_secs());
        assert_eq!(seconds("7"), Some(7));
        assert_eq!(seconds("Thu, 01 Jan 1970 00:01:52 GMT"), Some(12));
        assert_eq!(seconds("Fri, 02 Jan 1970 00:00:00 GMT"), Some(30));
        assert_eq!(seconds("Thu, 01 Jan 1970 00:00:01 GMT"), None);
        assert_eq!(seconds("soon"), None);
    }

    #[test]
    fn only_an_answer_that_rejects_spans_is_a_failure() {
        let failure = partial_success(b"\x0a\x07\x08\x02\x12\x03a\nb").expect("a failure");
        assert_eq!((failure.rejected, failure.is_temporary), (Some(2), false));
        assert!(failure.cause.ends_with(r#""a\nb""#), "{}", failure.cause);
        for harmless in [&b""[..], b"{}", b"\x0a\x00", b"\x0a\x03\x12\x01w"] {
            assert!(partial_success(harmless).is_none(), "{harmless:?}");
        }
    }
}
