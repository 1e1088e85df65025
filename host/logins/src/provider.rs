// SPDX-License-Identifier: Apache-2.0
//! Requests to the provider of a login module, with limits on their time and on the size of their answers.

use std::path::Path;
use std::time::{Duration, Instant};
use std::{fs, io};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hind_config::security::authentication::{Answer, Reason};
use hind_config::security::provider_logins::Provider;
use hind_connections::login_verdict::Reply;
use hind_connections::token;
use hind_http_client::agent;
use hind_http_client::proxy::Proxies;
use hind_model::text::shortened;
use hind_tls::{Client, Options, Pem};
use serde_json::Value;
use ureq::http::{Request, Response, Uri};
use ureq::{Body, Proxy};

use crate::login_modules::Surroundings;

/// The longest password that is taken for a token or sent to a provider.
pub(crate) const TOKEN_BYTES_MAX: usize = 32 << 10;
const ANSWER_BYTES_MAX: u64 = 1 << 20;
/// How much of a text from a token or a provider is logged.
const QUOTED_CHARS_MAX: usize = 200;

/// An HTTP client that follows no redirect. Its requests block.
#[derive(Debug)]
pub(crate) struct ProviderClient {
    agent: ureq::Agent,
    proxies: Proxies,
    timeout: Duration,
}

impl ProviderClient {
    /// # Errors
    /// `caCertificate` or the proxy cannot be used.
    pub(crate) fn open(provider: &Provider, surroundings: &Surroundings<'_>) -> io::Result<Self> {
        let tls = match (&provider.ca_certificate, surroundings.tls) {
            (Some(file), _) => {
                let path = surroundings.folder.join(file);
                let unusable =
                    |error| format!("cannot use caCertificate {}: {error}", path.display());
                Ok(trusting(&path)
                    .map_err(unusable)
                    .map_err(io::Error::other)?)
            }
            (None, Some(tls)) => Ok(tls.clone()),
            // A provider without TLS may still publish its keys with TLS.
            (None, None) => Client::open(&Options::connector(), surroundings.folder)
                .map_err(|it| it.to_string()),
        };
        let proxies = Proxies::from_variables(surroundings.variables);
        if let Ok(uri) = provider.url.parse() {
            proxies.of(&uri).map_err(|error| {
                io::Error::other(format!("Cannot reach {}: {error}", shown(&provider.url)))
            })?;
        }
        Ok(Self {
            agent: agent::resolving_agent(provider.timeout, tls),
            proxies,
            timeout: provider.timeout,
        })
    }

    /// Sends a `GET`, or a `POST` if there is a body. Returns the status, and the content: null unless it is JSON.
    ///
    /// # Errors
    /// Why there is no complete answer. The text has nothing of the request or the answer.
    pub(crate) fn send(
        &self,
        url: &str,
        authorization: Option<&str>,
        body: Option<&Value>,
    ) -> Result<(u16, Value), String> {
        let uri = url.parse::<Uri>().map_err(|error| error.to_string())?;
        let proxy = self.proxies.of(&uri)?;
        let body = body.map(Value::to_string);
        let start = Instant::now();
        let mut response = self.run(&uri, proxy, authorization, body.as_deref(), None);
        // A server may close an idle connection just as it is used again (RFC 9112, 9.5). A check changes nothing, so it can be
        // repeated.
        if response.as_ref().is_err_and(is_closed) {
            let left = self.timeout.saturating_sub(start.elapsed());
            response = self.run(&uri, proxy, authorization, body.as_deref(), Some(left));
        }
        let answer = response.and_then(|mut response| {
            let content = response
                .body_mut()
                .with_config()
                .limit(ANSWER_BYTES_MAX)
                .read_to_vec()?;
            // The parser refuses 128 levels of nesting.
            Ok((
                response.status().as_u16(),
                serde_json::from_slice(&content).unwrap_or_default(),
            ))
        });
        answer.map_err(|error| match proxy {
            Some(proxy) => format!(
                "{} (through the proxy {}:{})",
                self.describe(&error),
                proxy.host(),
                proxy.port()
            ),
            None => self.describe(&error),
        })
    }

    /// `retry_limit` is the time that is left for a second attempt, which takes a new connection.
    fn run(
        &self,
        uri: &Uri,
        proxy: Option<&Proxy>,
        authorization: Option<&str>,
        body: Option<&str>,
        retry_limit: Option<Duration>,
    ) -> Result<Response<Body>, ureq::Error> {
        // Kubernetes serves its keys only with the second type.
        let mut request = Request::get(uri)
            .header("Accept", "application/json, application/jwk-set+json")
            .header("User-Agent", concat!("hind/", env!("CARGO_PKG_VERSION")));
        if let Some(authorization) = authorization {
            request = request.header("Authorization", authorization.as_bytes());
        }
        if body.is_some() {
            request = request
                .method("POST")
                .header("Content-Type", "application/json");
        }
        let config = self.agent.configure_request(request.body(())?);
        let mut config = config.proxy(proxy.cloned());
        if let Some(limit) = retry_limit {
            config = config
                .timeout_global(Some(limit))
                .max_idle_age(Duration::ZERO);
        }
        match body {
            Some(body) => self.agent.run(config.build().map(|()| body)),
            None => self.agent.run(config.build()),
        }
    }

    fn describe(&self, error: &ureq::Error) -> String {
        match error {
            ureq::Error::Timeout(_) => format!("no answer within {:?}", self.timeout),
            ureq::Error::BodyExceedsLimit(_) => "the answer is larger than 1 MiB".to_owned(),
            other => other.to_string(),
        }
    }
}

fn is_closed(error: &ureq::Error) -> bool {
    use io::ErrorKind::{BrokenPipe, ConnectionAborted, ConnectionReset, UnexpectedEof};
    matches!(error, ureq::Error::Io(it) if matches!(it.kind(), BrokenPipe | ConnectionAborted | ConnectionReset | UnexpectedEof))
}

/// Reads a `caCertificate` as a start does.
///
/// # Errors
/// The file cannot be used. The error does not name the file.
pub fn check_ca_certificate(path: &Path) -> io::Result<()> {
    trusting(path).map(drop)
}

/// A client that trusts the certificates in a PEM or DER file.
fn trusting(path: &Path) -> io::Result<Client> {
    let bytes = fs::read(path)?;
    let text = String::from_utf8_lossy(&bytes);
    let trusted = match text.contains("-----BEGIN") {
        true => text.into_owned(),
        false => pem(&bytes),
    };
    Client::from_pem(&Pem {
        trusted,
        identity: None,
    })
    .map_err(|error| io::Error::other(error.to_string()))
}

pub(crate) fn pem(der: &[u8]) -> String {
    let lines: String = der
        .chunks(48)
        .map(|it| STANDARD.encode(it) + "\n")
        .collect();
    format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
}

/// A URL as a log may show it: its query may hold a secret.
pub(crate) fn shown(url: &str) -> &str {
    url.split('?').next().unwrap_or(url)
}

/// A text from outside as a log may show it.
pub(crate) fn quoted(text: &str) -> String {
    format!("{:?}", shortened(token::redacted(text), QUOTED_CHARS_MAX))
}

/// The items of a JSON array of strings.
pub(crate) fn strings(array: &Value) -> Option<Vec<String>> {
    let items = array.as_array()?.iter();
    items.map(|it| it.as_str().map(str::to_owned)).collect()
}

/// The reply of a module that has checked the credentials and refuses them.
pub(crate) fn refusal() -> Reply {
    Answer::No(Reason::WrongPassword).into()
}

/// The reply of a module whose provider has given no usable answer.
pub(crate) fn unavailable() -> Reply {
    Answer::No(Reason::NoDirectory).into()
}
