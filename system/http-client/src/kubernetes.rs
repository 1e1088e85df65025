// SPDX-License-Identifier: Apache-2.0
//! Requests to the Kubernetes API server, with the pod's service account.
//!
//! Hind needs five requests, so it does not link a client library with the types of the whole API.

mod pods;

use std::time::Duration;
use std::{fs, io};

use hind_model::ha::kubernetes::{ApiServer, SERVICE_ACCOUNT};
use hind_model::text::shortened;
use hind_system::blocking::CallQueue;
use hind_system::resolver::Resolver;
use hind_tls::Pem;
use serde_json::{Value, json};
use ureq::http::header::RETRY_AFTER;
use ureq::http::{HeaderMap, Method, Request};

use crate::agent;

const REPLY_BYTES_MAX: u64 = 4 << 20;
/// How much of an error message is kept.
const MESSAGE_CHARS_MAX: usize = 400;
/// The longest `Retry-After` that is obeyed.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(60);

/// A client for the objects of one namespace. Its requests block. Clones share their connections.
#[derive(Clone, Debug)]
pub struct Client {
    server: ApiServer,
    namespace: Option<String>,
    timeout: Duration,
    resolver: Resolver,
    /// With the certificates that it trusts.
    agent: Option<(Option<Pem>, ureq::Agent)>,
    retry_after: Duration,
}

/// An object of the API.
#[derive(Clone, Copy, Debug)]
pub enum Object<'a> {
    Lease(&'a str),
    Pod(&'a str),
}

/// The server's answer, unless it is an error that repeating does not mend.
#[derive(Debug)]
pub enum Reply {
    /// The object, as it is after the request.
    Object(Value),
    /// The object does not exist.
    NotFound,
    /// The object was changed or created since it was read.
    Conflict,
}

impl Client {
    /// Without a `namespace`, it is that of the service account.
    pub fn new(server: &ApiServer, namespace: Option<&str>, timeout: Duration) -> Self {
        let client = Self {
            server: server.clone(),
            namespace: namespace.map(str::to_owned),
            timeout,
            resolver: Resolver::default(),
            agent: None,
            retry_after: Duration::ZERO,
        };
        if let Some(address) = client.address() {
            client.resolver.prefetch(&address);
        }
        client
    }

    fn address(&self) -> Option<String> {
        agent::server(self.server.url.as_ref()?)
    }

    /// Looks the server's name up, which [`Client::send`] does not wait for.
    pub fn resolve(&self) -> impl Future<Output = ()> + use<> {
        let (resolver, addresses) = (self.resolver.clone(), Vec::from_iter(self.address()));
        async move {
            if !addresses.is_empty() {
                resolver.resolve_some(&addresses, 1).await;
            }
        }
    }

    /// How long the server's answer to the last request asked this client to wait; zero if it did not.
    pub fn retry_after(&self) -> Duration {
        self.retry_after
    }

    /// Sends `GET`, `PUT` or a merge `PATCH`.
    ///
    /// # Errors
    /// The cause, with the remedy where one is known. The request may have taken effect.
    pub fn send(
        &mut self,
        method: Method,
        object: Object<'_>,
        body: Option<&Value>,
    ) -> Result<Reply, String> {
        self.retry_after = Duration::ZERO;
        let server = self.url()?;
        let namespace = self.namespace()?;
        let (group, resource, name) = match object {
            Object::Lease(name) => ("apis/coordination.k8s.io/v1", "leases", name),
            Object::Pod(name) => ("api/v1", "pods", name),
        };
        let path = format!("{group}/namespaces/{namespace}/{resource}/{name}");
        let (status, content) = self.request(method, &path, body)?;
        reply(status, &content, resource).map_err(|error| format!("{server}: {error}"))
    }

    /// Has a client's token reviewed for these audiences, or without any for the server's own. Returns the review's `status`.
    ///
    /// # Errors
    /// The cause. It has nothing of the server's answer, which may repeat the token.
    pub fn review(&mut self, token: &str, audiences: &[String]) -> Result<Value, String> {
        let review = json!({
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenReview",
            "spec": {"token": token, "audiences": audiences},
        });
        let path = "apis/authentication.k8s.io/v1/tokenreviews";
        let (status, content) = self.request(Method::POST, path, Some(&review))?;
        let review: Value = serde_json::from_slice(&content).unwrap_or_default();
        let remedy = match status {
            200 | 201 if review["kind"] == "TokenReview" => return Ok(review["status"].clone()),
            200 | 201 => " (the reply is no TokenReview)",
            403 => " (bind the ClusterRole system:auth-delegator to the pod's service account)",
            other => remedy(other),
        };
        Err(format!("{}: HTTP {status}{remedy}", self.url()?))
    }

    fn url(&self) -> Result<String, &'static str> {
        self.server.url.clone().ok_or(
            "neither KUBERNETES_SERVICE_HOST nor KUBERNETES_API_URI is set (run the broker in a pod, or set one of them)",
        )
    }

    /// Returns the status and the content of the answer.
    fn request(
        &mut self,
        method: Method,
        path: &str,
        body: Option<&Value>,
    ) -> Result<(u16, Vec<u8>), String> {
        let server = self.url()?;
        let url = format!("{server}/{path}");
        let content_type = match method {
            Method::PATCH => "application/merge-patch+json",
            _ => "application/json",
        };
        // The kubelet replaces the token before it expires.
        let token = read(&self.server.token_path, self.timeout)?;
        let request = Request::builder()
            .method(method)
            .uri(url)
            .header("Authorization", format!("Bearer {}", token.trim()))
            .header("Accept", "application/json")
            .header("Content-Type", content_type)
            .header("User-Agent", concat!("hind/", env!("CARGO_PKG_VERSION")))
            .body(body.map(Value::to_string).unwrap_or_default());
        let failed = |error: &dyn std::fmt::Display| format!("{server}: {error}");
        let request = request.map_err(|error| failed(&error))?;
        let response = self.agent(&server)?.run(request);
        let mut response = response.map_err(|error| failed(&self.unanswered(&error)))?;
        self.retry_after = retry_after(response.status().as_u16(), response.headers());
        let content = response.body_mut().with_config().limit(REPLY_BYTES_MAX);
        let content = content.read_to_vec().map_err(|error| failed(&error))?;
        Ok((response.status().as_u16(), content))
    }

    /// Describes the failure, and makes the next request try another address of the server.
    fn unanswered(&self, error: &ureq::Error) -> String {
        if let Some(address) = self.address() {
            self.resolver.demote(&address);
        }
        match error {
            ureq::Error::Timeout(_) => format!("no answer within {:?}", self.timeout),
            other => other.to_string(),
        }
    }

    fn namespace(&mut self) -> Result<String, String> {
        if let Some(namespace) = &self.namespace {
            return Ok(namespace.clone());
        }
        let path = format!("{SERVICE_ACCOUNT}/namespace");
        let namespace = match read_within(&path, self.timeout) {
            Ok(text) => text.trim().to_owned(),
            // As in Artemis. Another error must not lead to the Lease of another namespace.
            Err(error) if error.kind() == io::ErrorKind::NotFound => "default".to_owned(),
            Err(error) => return Err(format!("cannot read {path}: {error}")),
        };
        Ok(self.namespace.insert(namespace).clone())
    }

    /// The agent is replaced when the cluster's certificate authority is.
    fn agent(&mut self, server: &str) -> Result<&ureq::Agent, String> {
        let trusted =
            (!server.starts_with("http:")).then(|| read(&self.server.ca_path, self.timeout));
        let pem = trusted.transpose()?.map(|trusted| Pem {
            trusted,
            identity: None,
        });
        self.agent.take_if(|(known, _)| *known != pem);
        let (_, agent) = self.agent.get_or_insert_with(|| {
            let agent = agent::agent(self.timeout, pem.as_ref(), &self.resolver);
            (pem, agent)
        });
        Ok(agent)
    }
}

fn read_within(path: &str, limit: Duration) -> io::Result<String> {
    let consequence = "Requests to the Kubernetes API server fail meanwhile.";
    let (calls, path) = (
        CallQueue::shared(path.to_owned(), consequence),
        path.to_owned(),
    );
    calls.call_blocking(limit, move || fs::read_to_string(path))?
}

fn read(path: &str, limit: Duration) -> Result<String, String> {
    read_within(path, limit).map_err(|error| {
        format!("cannot read {path}: {error} (mount the service account's token into the pod)")
    })
}

/// An overloaded or starting API server gives the header in seconds, never as a date.
fn retry_after(status: u16, headers: &HeaderMap) -> Duration {
    let header = headers.get(RETRY_AFTER).and_then(|it| it.to_str().ok());
    let seconds = match (status, header.and_then(|it| it.trim().parse().ok())) {
        (429 | 500.., Some(seconds)) => seconds,
        (429, None) => 1,
        _ => 0,
    };
    Duration::from_secs(seconds).min(RETRY_AFTER_MAX)
}

fn reply(status: u16, content: &[u8], resource: &str) -> Result<Reply, String> {
    let value: Value = serde_json::from_slice(content).unwrap_or_default();
    match status {
        200 | 201 if value["metadata"]["resourceVersion"].is_string() => Ok(Reply::Object(value)),
        200 | 201 => Err("the reply contains no object".to_owned()),
        // A missing namespace, or a server that is no API server, answers 404 too.
        404 if value["details"]["kind"] == resource => Ok(Reply::NotFound),
        409 => Ok(Reply::Conflict),
        // An update without a resource version creates a Lease, and is invalid if one exists.
        422 if value["details"]["causes"][0]["field"] == "metadata.resourceVersion" => {
            Ok(Reply::Conflict)
        }
        _ => {
            let text = String::from_utf8_lossy(content);
            let message = value["message"].as_str().unwrap_or(text.trim());
            let message = shortened(message, MESSAGE_CHARS_MAX);
            Err(format!("HTTP {status}: {message}{}", remedy(status)))
        }
    }
}

fn remedy(status: u16) -> &'static str {
    match status {
        401 => " (the service account's token is expired or not of this cluster)",
        403 => " (allow this in the Role of the pod's service account)",
        429 => " (the API server is overloaded, or a FlowSchema limits the pod's service account)",
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_file_that_hangs_fails_the_request() {
        let fifo = std::env::temp_dir().join(format!("hind-token.{}", std::process::id()));
        let made = std::process::Command::new("mkfifo").arg(&fifo).status();
        assert!(made.expect("mkfifo runs").success());
        let server = ApiServer {
            url: Some("http://127.0.0.1:1".to_owned()),
            token_path: fifo.display().to_string(),
            ca_path: String::new(),
        };
        let mut client = Client::new(&server, Some("test"), Duration::from_millis(50));
        let error = client.review("token", &[]).expect_err("no token");
        fs::remove_file(&fifo).expect("removed");
        assert!(error.contains("no answer from"), "{error}");
    }

    #[test]
    fn a_refusal_with_retry_after_asks_for_a_bounded_pause() {
        let seconds = |status, value: Option<&str>| {
            let header = value.map(|it| (RETRY_AFTER, it.parse().expect("a header value")));
            retry_after(status, &HeaderMap::from_iter(header)).as_secs()
        };
        assert_eq!(seconds(429, Some("5")), 5);
        assert_eq!(seconds(503, Some("5")), 5);
        assert_eq!(seconds(429, Some("86400")), 60);
        assert_eq!(
            [None, Some("soon"), Some("-1")].map(|it| seconds(429, it)),
            [1; 3]
        );
        assert_eq!([seconds(500, None), seconds(200, Some("5"))], [0; 2]);
    }

    #[test]
    fn only_the_api_server_can_report_an_object_as_missing_or_written() {
        let outcome = |status, content: &str| match reply(status, content.as_bytes(), "leases") {
            Ok(Reply::Object(_)) => "object".to_owned(),
            Ok(Reply::NotFound) => "not found".to_owned(),
            Ok(Reply::Conflict) => "conflict".to_owned(),
            Err(error) => error,
        };
        assert_eq!(
            outcome(201, r#"{"metadata":{"resourceVersion":"7"}}"#),
            "object"
        );
        assert_eq!(outcome(200, "<html>"), "the reply contains no object");
        assert_eq!(
            outcome(404, r#"{"details":{"kind":"leases"}}"#),
            "not found"
        );
        let namespace = r#"{"message":"no such namespace","details":{"kind":"namespaces"}}"#;
        assert_eq!(outcome(404, namespace), "HTTP 404: no such namespace");
        assert_eq!(outcome(404, "page not found\n"), "HTTP 404: page not found");
        assert_eq!(
            outcome(500, &"x".repeat(9_999)),
            format!("HTTP 500: {}…", "x".repeat(400))
        );
    }
}
