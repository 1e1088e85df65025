// SPDX-License-Identifier: Apache-2.0
//! Requests to the provider of a login module, with limits on their time and on the size of their answers.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hind_config::security::authentication::{Answer, Reason};
use hind_config::security::provider_logins::Provider;
use hind_connections::login_verdict::Reply;
use hind_http_client::agent;
use hind_tls::{Client, Options, Pem};
use serde_json::Value;
use ureq::http::Request;

use crate::login_modules::Surroundings;

/// The longest password that is taken for a token or sent to a provider.
pub(crate) const TOKEN_BYTES_MAX: usize = 32 << 10;
const ANSWER_BYTES_MAX: u64 = 1 << 20;

/// An HTTP client that follows no redirect. Its requests block.
#[derive(Debug)]
pub(crate) struct ProviderClient {
    agent: ureq::Agent,
    timeout: Duration,
}

impl ProviderClient {
    /// # Errors
    /// `caCertificate` cannot be used.
    pub(crate) fn open(provider: &Provider, surroundings: &Surroundings<'_>) -> io::Result<Self> {
        let tls = match (&provider.ca_certificate, surroundings.tls) {
            (Some(file), _) => Ok(trusting(&surroundings.folder.join(file))?),
            (None, Some(tls)) => Ok(tls.clone()),
            // A provider without TLS may still publish its keys with TLS.
            (None, None) => Client::open(&Options::connector(), surroundings.folder)
                .map_err(|it| it.to_string()),
        };
        Ok(Self {
            agent: agent::resolving_agent(provider.timeout, tls),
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
        let mut request = Request::get(url)
            .header("Accept", "application/json")
            .header("User-Agent", concat!("hind/", env!("CARGO_PKG_VERSION")));
        if let Some(authorization) = authorization {
            request = request.header("Authorization", authorization);
        }
        let response = match body {
            Some(body) => {
                let request = request
                    .method("POST")
                    .header("Content-Type", "application/json");
                request.body(body.to_string()).map(|it| self.agent.run(it))
            }
            None => request.body(()).map(|it| self.agent.run(it)),
        };
        let response = response.map_err(|error| error.to_string())?;
        let mut response = response.map_err(|error| self.describe(&error))?;
        let content = response.body_mut().with_config().limit(ANSWER_BYTES_MAX);
        let content = content
            .read_to_vec()
            .map_err(|error| self.describe(&error))?;
        // The parser refuses 128 levels of nesting.
        let content = serde_json::from_slice(&content).unwrap_or_default();
        Ok((response.status().as_u16(), content))
    }

    fn describe(&self, error: &ureq::Error) -> String {
        match error {
            ureq::Error::Timeout(_) => format!("no answer within {:?}", self.timeout),
            ureq::Error::BodyExceedsLimit(_) => "the answer is larger than 1 MiB".to_owned(),
            other => other.to_string(),
        }
    }
}

/// A client that trusts the certificates in a PEM or DER file.
fn trusting(path: &Path) -> io::Result<Client> {
    let failed = |error: &dyn std::fmt::Display| {
        io::Error::other(format!(
            "cannot use caCertificate {}: {error}",
            path.display()
        ))
    };
    let bytes = fs::read(path).map_err(|error| failed(&error))?;
    let text = String::from_utf8_lossy(&bytes);
    let trusted = match text.contains("-----BEGIN") {
        true => text.into_owned(),
        false => pem(&bytes),
    };
    Client::from_pem(&Pem {
        trusted,
        identity: None,
    })
    .map_err(|error| failed(&error))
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
