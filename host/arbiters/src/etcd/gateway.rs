// SPDX-License-Identifier: Apache-2.0
//! Requests to etcd's JSON gateway: failover between endpoints, login, and errors.
//!
//! The gRPC client library is not used because it needs `protoc` wherever Hind is built.

use std::time::{Duration, Instant};

use hind_ha::policy::Etcd;
use hind_http_client::agent as http_agent;
use hind_model::text::shortened;
use hind_system::resolver::Resolver;
use hind_tls::Pem;
use serde_json::{Value, json};

/// How long an endpoint may take before the next one is tried.
const TIMEOUT: Duration = Duration::from_millis(700);
const REPLY_BYTES_MAX: u64 = 1 << 20;
/// How much of an error message is kept.
const MESSAGE_CHARS_MAX: usize = 300;

/// Errors after which a new login helps.
const LOGIN_NEEDED: [&str; 3] = [
    "invalid auth token",
    "revision of auth store is old",
    "user name is empty",
];

/// A part of an error message, and what the operator can do about it.
const REMEDIES: [(&str, &str); 6] = [
    (
        "authentication failed",
        "check the properties user and password",
    ),
    ("user name is empty", "set the properties user and password"),
    (
        "permission denied",
        "grant the user readwrite on the prefix",
    ),
    (
        "database space exceeded",
        "compact and defragment etcd, then disarm its NOSPACE alarm",
    ),
    (
        "CommonName",
        "with authentication enabled, etcd's JSON gateway refuses client certificates that have a CN: use one without, and the \
         properties user and password",
    ),
    (
        "HTTP 404",
        "Hind needs etcd's JSON gateway at /v3: use etcd 3.4 or later, and if it is started with --config-file, set \
         enable-grpc-gateway: true there",
    ),
];

/// The connection to an etcd cluster. Its methods block.
pub(super) struct Gateway {
    agent: ureq::Agent,
    resolver: Resolver,
    endpoints: Vec<String>,
    /// The index of the endpoint that answered last.
    current: usize,
    user: Option<(String, String)>,
    login: Login,
}

enum Login {
    Needed,
    Token(String),
    /// No user is configured, or etcd has authentication disabled.
    Anonymous,
}

impl Gateway {
    pub fn new(options: &Etcd, pem: Option<&Pem>, resolver: &Resolver) -> Self {
        Self {
            agent: http_agent::agent(TIMEOUT, pem, resolver),
            resolver: resolver.clone(),
            endpoints: options.endpoints.clone(),
            current: 0,
            user: options.user.clone(),
            login: Login::Needed,
        }
    }

    /// Sends a request to one endpoint after the other until one answers, so it may take effect more than once.
    ///
    /// # Errors
    /// What each endpoint that was tried failed with, and the remedy where one is known.
    pub fn post(&mut self, method: &str, body: &Value) -> Result<Value, String> {
        let began = Instant::now();
        let mut failures = Vec::new();
        while failures.len() < self.endpoints.len() && began.elapsed() <= 2 * TIMEOUT {
            match self.post_logged_in(method, body) {
                Ok(reply) => return Ok(reply),
                Err(error) => failures.push(format!("{}: {error}", self.endpoints[self.current])),
            }
            self.current = (self.current + 1) % self.endpoints.len();
        }
        // The same faults give the same text, which is logged once.
        failures.sort_unstable();
        let failures = failures.join("; ");
        Err(match REMEDIES.iter().find(|it| failures.contains(it.0)) {
            Some((_, remedy)) => format!("{failures} ({remedy})"),
            None => failures,
        })
    }

    fn post_logged_in(&mut self, method: &str, body: &Value) -> Result<Value, String> {
        if !matches!(self.login, Login::Needed) {
            match self.send(method, body) {
                Err(error) if LOGIN_NEEDED.iter().any(|it| error.contains(it)) => {
                    self.login = Login::Needed;
                }
                outcome => return outcome,
            }
        }
        self.login = self.log_in()?;
        self.send(method, body)
    }

    fn log_in(&self) -> Result<Login, String> {
        let Some((name, password)) = &self.user else {
            return Ok(Login::Anonymous);
        };
        let credentials = json!({"name": name, "password": password});
        match self.send("auth/authenticate", &credentials) {
            Ok(reply) => match reply["token"].as_str() {
                Some(token) => Ok(Login::Token(token.to_owned())),
                None => Err("the reply to the login contains no token".to_owned()),
            },
            Err(error) if error.contains("authentication is not enabled") => Ok(Login::Anonymous),
            Err(error) => Err(error),
        }
    }

    fn send(&self, method: &str, body: &Value) -> Result<Value, String> {
        let endpoint = &self.endpoints[self.current];
        let mut request = self.agent.post(format!("{endpoint}/v3/{method}"));
        if let Login::Token(token) = &self.login {
            request = request.header("Authorization", token);
        }
        let exchange = request.send(body.to_string()).and_then(|mut response| {
            let reader = response.body_mut().with_config().limit(REPLY_BYTES_MAX);
            let text = reader.lossy_utf8(true).read_to_string()?;
            Ok((response.status().as_u16(), text))
        });
        match exchange {
            Ok((status, text)) => parse_reply(status, &text),
            Err(error) => {
                if let Some(server) = http_agent::server(endpoint) {
                    self.resolver.demote(&server);
                }
                Err(error.to_string())
            }
        }
    }
}

/// The reply, or etcd's own error message.
fn parse_reply(status: u16, text: &str) -> Result<Value, String> {
    let reply = serde_json::from_str::<Value>(text).unwrap_or_default();
    // A streaming method such as the keep-alive nests its error, and may send it with status 200.
    let message = [
        &reply["message"],
        &reply["error"]["message"],
        &reply["error"],
    ];
    let message = message.into_iter().find_map(Value::as_str);
    if status == 200 && message.is_none() && reply.is_object() {
        return Ok(reply);
    }
    let message = shortened(message.unwrap_or(text).trim(), MESSAGE_CHARS_MAX);
    Err(format!("HTTP {status}: {message}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_the_message_in_each_form_that_the_gateway_uses() {
        let forms = [
            (429, r#"{"error":"full","message":"full","code":8}"#),
            (429, r#"{"code":8,"message":"full"}"#),
            (200, r#"{"error":{"grpc_code":8,"message":"full"}}"#),
            (400, "full\n"),
            (200, "full"),
        ];
        for (status, text) in forms {
            assert_eq!(
                parse_reply(status, text),
                Err(format!("HTTP {status}: full"))
            );
        }
        assert_eq!(parse_reply(200, "{}"), Ok(json!({})));
    }

    #[test]
    fn a_long_error_page_is_cut() {
        let error = parse_reply(502, &"é".repeat(5000)).expect_err("an error");
        assert_eq!(
            error,
            format!("HTTP 502: {}…", "é".repeat(MESSAGE_CHARS_MAX))
        );
    }
}
