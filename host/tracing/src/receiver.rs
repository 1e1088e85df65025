// SPDX-License-Identifier: Apache-2.0
//! Posts one request to an OTLP receiver, and judges its answer (OTLP specification, OTLP/HTTP).

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use flate2::Compression;
use flate2::write::GzEncoder;
use hind_config::traces::TraceExport;
use hind_http_client::agent::resolving_agent;
use hind_tls::{Client, Options, Pem};
use ureq::Agent;
use ureq::http::header::{CONTENT_ENCODING, CONTENT_TYPE, RETRY_AFTER, USER_AGENT};
use ureq::http::{HeaderMap, HeaderName, HeaderValue, Request, Uri};

/// A longer `Retry-After` is cut to this.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(30);
/// A longer answer ends its connection.
const ANSWER_MAX: u64 = 64 << 10;

/// The client of an OTLP receiver.
#[derive(Debug)]
pub(crate) struct Receiver {
    agent: Agent,
    uri: Uri,
    headers: HeaderMap,
    uses_gzip: bool,
}

/// Why the receiver does not have a request.
#[derive(Debug)]
pub(crate) struct Failure {
    pub cause: String,
    /// A later attempt may succeed.
    pub is_temporary: bool,
    pub retry_after: Option<Duration>,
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
                .zip(HeaderValue::try_from(value).ok());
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
        })?;
        // Only a connection whose answer has been read is used again.
        drop(
            response
                .body_mut()
                .with_config()
                .limit(ANSWER_MAX)
                .read_to_vec(),
        );
        let status = response.status();
        if status.is_success() {
            return Ok(());
        }
        let seconds = response.headers().get(RETRY_AFTER);
        let seconds = seconds.and_then(|it| it.to_str().ok()?.parse().ok());
        Err(Failure {
            cause: format!("it has answered {status}"),
            is_temporary: matches!(status.as_u16(), 429 | 502..=504),
            retry_after: seconds.map(|it| Duration::from_secs(it).min(RETRY_AFTER_MAX)),
        })
    }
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
