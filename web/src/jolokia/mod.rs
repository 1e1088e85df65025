// SPDX-License-Identifier: Apache-2.0
//! The Jolokia protocol, version 8: JMX over HTTP, with Artemis's MBeans.

mod call;
mod command;
mod error;
mod limits;
mod list;
mod open_type;
mod options;
mod path;
mod process;
mod read;
mod registry;
mod shape;
mod signature;

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::task::Poll;

use bytes::Bytes;
use hind_model::json::Json;
use hind_model::management::Fault;
use http::header::{self, HeaderValue};
use http::{Method, StatusCode};
use percent_encoding::percent_decode_str;

use crate::access::{Access, Policy};
use crate::broker::Management;
use crate::{Request, Response, security};
use call::{Call, Calls};
use error::Error;
use limits::Budget;
use options::Options;
use process::Process;
use registry::Registry;
use shape::ObjectText;

/// The Jolokia agent of one broker.
#[derive(Debug)]
pub struct Jolokia {
    access: Arc<Access>,
    process: Process,
    /// Bytes of the large answers that are being built or sent.
    answer_bytes: Arc<AtomicUsize>,
}

impl Jolokia {
    /// An agent under these rules. `memory_max` is the memory limit of the machine or control group in bytes.
    pub fn new(access: Arc<Access>, memory_max: Option<u64>) -> Self {
        let process = Process::new(memory_max);
        Self {
            access,
            process,
            answer_bytes: Arc::default(),
        }
    }

    /// Answers a request of an authenticated user. `path` is the raw path after the agent's base, and `management` must be
    /// guarded by the same rules as the agent.
    pub async fn handle(
        &self,
        management: Management<'_>,
        request: &Request,
        path: &str,
        is_tls: bool,
    ) -> Response {
        let policy = match self.access.admit(management.caller) {
            Ok(policy) => policy,
            Err(fault) => return failure(request, &forbidden(fault)),
        };
        let registry = Registry {
            management,
            access: &self.access,
            process: &self.process,
        };
        let response = match *request.method() {
            Method::GET | Method::HEAD | Method::POST => {
                let budget = Budget::new(Arc::clone(&self.answer_bytes));
                answer(registry, policy, request, path, is_tls, budget).await
            }
            _ => Err(Error::http(405, "Jolokia takes GET and POST")),
        };
        let mut response = response.unwrap_or_else(|error| failure(request, &error));
        allow_origin(policy, request, &mut response);
        response
    }

    /// Answers a browser's `OPTIONS` request, which carries no credentials.
    pub fn preflight(&self, request: &Request) -> Response {
        let mut response = Response::default();
        if let Ok(policy) = self.access.policy() {
            allow_origin(policy, request, &mut response);
        }
        response
    }

    /// Whether a request from a page of another site may log in: it has Basic credentials, and an `<allow-origin>` lists the
    /// site.
    pub fn trusts_page(&self, request: &Request) -> bool {
        let origin = security::header(request, header::ORIGIN);
        let is_listed = origin.and_then(|it| self.access.policy().ok()?.lists_origin(it));
        is_listed == Some(true) && request.headers().contains_key(header::AUTHORIZATION)
    }
}

async fn answer(
    registry: Registry<'_>,
    policy: &Policy,
    request: &Request,
    path: &str,
    is_tls: bool,
    mut budget: Budget,
) -> Result<Response, Error> {
    let origin = security::header(request, header::ORIGIN);
    let origin = origin.or_else(|| security::header(request, header::REFERER));
    policy.check_origin(origin, is_tls).map_err(forbidden)?;
    let (calls, options) = decode(request, path)?;
    let method = match *request.method() {
        Method::HEAD => &Method::GET,
        _ => request.method(),
    };
    let body = match calls {
        Calls::One(call) => match run(registry, policy, method, &call, &mut budget).await {
            Err(error) if error.class.is_none() => return Err(error),
            outcome => envelope(Some(&call), &call.options, outcome),
        },
        Calls::Bulk(calls) => {
            let mut body = String::from("[");
            for call in &calls {
                let outcome = run(registry, policy, method, call, &mut budget).await;
                let separator = if body.len() == 1 { "" } else { "," };
                body.extend([separator, &envelope(Some(call), &call.options, outcome)]);
                budget.bytes = budget.bytes.max(body.len());
                yield_now().await;
            }
            body + "]"
        }
    };
    Ok(response(200, options.is_json_type, budget.into_body(body)))
}

fn decode(request: &Request, path: &str) -> Result<(Calls, Options), Error> {
    let query = request.uri().query().unwrap_or_default();
    let options = Options::of_query(query)?;
    let mut path = percent_decode_str(path).decode_utf8_lossy();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        if name == "p" && matches!(&*path, "" | "/") {
            path = value;
        }
    }
    let calls = match *request.method() {
        Method::POST => Calls::from_body(request.body(), options)?,
        _ => Calls::One(Call::from_url(&path, options)?),
    };
    Ok((calls, options))
}

async fn run(
    registry: Registry<'_>,
    policy: &Policy,
    method: &Method,
    call: &Call,
    budget: &mut Budget,
) -> Result<(String, bool), Error> {
    policy.check_method(method.as_str()).map_err(forbidden)?;
    budget.check()?;
    let value = command::run(registry, policy, call, budget).await?;
    Ok((value, std::mem::take(&mut budget.is_truncated)))
}

/// Lets the web server's one thread answer others, such as health checks, during a bulk that never waits for the broker.
async fn yield_now() {
    let mut has_yielded = false;
    let once = poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    });
    once.await;
}

fn forbidden(fault: Fault) -> Error {
    Error::forbidden(fault.message)
}

/// The answer to one request, as JSON text.
fn envelope(
    call: Option<&Call>,
    options: &Options,
    outcome: Result<(String, bool), Error>,
) -> String {
    let mut answer = ObjectText::default();
    if let Some(call) = call.filter(|_| options.include_request) {
        answer.push("request", &call.echo().to_string());
    }
    let status = match outcome {
        Ok((value, is_truncated)) => {
            answer.push("value", &value);
            if is_truncated {
                answer.push("truncated", "true");
            }
            200
        }
        Err(error) => {
            let class = error.class.unwrap_or("java.lang.Exception");
            answer.push("error_type", &Json::from(class).to_string());
            answer.push("error", &Json::from(error.text()).to_string());
            if let Some(class) = error.jmx_class().filter(|_| options.serialize_exception) {
                answer.push("error_type_jmx", &Json::from(class).to_string());
            }
            error.status
        }
    };
    answer.push("status", &status.to_string());
    answer.finish()
}

/// The response for a failure of the whole HTTP request.
fn failure(request: &Request, error: &Error) -> Response {
    let options = Options::of_query(request.uri().query().unwrap_or_default()).unwrap_or_default();
    let status = error.class.map_or(error.status, |_| 200);
    let body = envelope(None, &options, Err(error.clone()));
    response(status, status == 200 && options.is_json_type, body.into())
}

fn response(status: u16, is_json_type: bool, body: Bytes) -> Response {
    let mut response = Response::new(body);
    *response.status_mut() = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
    let content_type = match is_json_type {
        true => "application/json",
        false => "text/plain;charset=utf-8",
    };
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

/// Adds the CORS headers. Only an origin that is listed may use the browser's stored credentials.
fn allow_origin(policy: &Policy, request: &Request, response: &mut Response) {
    let Some(origin) = request.headers().get(header::ORIGIN) else {
        return;
    };
    let is_listed = origin
        .to_str()
        .map_or(Some(false), |it| policy.lists_origin(it));
    if is_listed == Some(false) {
        return;
    }
    let headers = response.headers_mut();
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    if is_listed.is_some() {
        headers.insert(
            header::ACCESS_CONTROL_ALLOW_CREDENTIALS,
            HeaderValue::from_static("true"),
        );
    }
    if let Some(asked) = request
        .headers()
        .get(header::ACCESS_CONTROL_REQUEST_HEADERS)
    {
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, asked.clone());
    }
}
