// SPDX-License-Identifier: Apache-2.0
//! The web console: pages rendered on the server from the management API.
//!
//! Every page works without script. The script only refreshes pages, shows confirmations as dialogs, and adds keyboard shortcuts.
//! The server's content security policy forbids inline scripts and styles. Cargo embeds the askama templates of `web/templates`
//! and the files of `web/assets`; there is no other build step.
//!
//! Add a new page to `PAGES` in `conformance/interop/web/test_console_diagnosis.py`. That test needs Chromium, and axe-core in
//! `NODE_PATH`; it checks accessibility, and that a page with its assets stays within 300 KB.

mod addresses;
mod assets;
mod body;
mod body_search;
mod bridges;
mod broker_connections;
mod change;
mod chart;
mod clients;
mod configuration;
mod connection;
mod content;
mod context;
mod dead_letters;
mod diverts;
#[doc(hidden)]
pub mod download;
mod field;
mod findings;
mod forms;
mod histories;
mod history;
mod list;
mod log;
mod match_form;
mod messages;
mod operations;
mod overview;
mod page;
mod parameters;
mod prose;
mod queues;
mod record;
mod refusals;
mod route;
mod sampler;
mod settings;
mod table;
#[cfg(test)]
mod tests;
mod text;
mod topology;
mod typed_body;
mod users;
mod widget;

use std::collections::VecDeque;
use std::sync::Mutex;
use std::time::Instant;

use askama::Template;
use hind_model::management::{Cause, Fault};
use http::{Method, StatusCode};

use crate::broker::Management;
use crate::status::{Role, Status};
use crate::{Request, Response, reply};
use change::Outcome;
use context::{Context, lock};
use forms::Form;
use history::History;
use page::Page;
use parameters::{Parameters, digest};
use widget::{Html, Notice};

pub use assets::asset;
pub use sampler::SAMPLE_PERIOD;

/// The form field that carries [`Visit::token`]. Every form that changes something is a URL-encoded POST with this field;
/// that includes `{base}/logout`.
pub const TOKEN_FIELD: &str = "csrf";
/// The header of the script's requests for the current state of a page.
const REFRESH_HEADER: &str = "x-refresh";
/// The outcomes that wait for the page after their redirect.
const OUTCOMES_MAX: usize = 64;

/// A request's session, and the broker's state.
#[derive(Clone, Copy, Debug)]
pub struct Visit<'a> {
    /// The user's name.
    pub user: &'a str,
    /// The session's CSRF token.
    pub token: &'a str,
    /// The console's path without a trailing slash, such as `/console`.
    pub base: &'a str,
    /// The broker's state.
    pub status: &'a Status,
}

/// The login form. It posts `user`, `password`, `next` and [`TOKEN_FIELD`] to `{base}/login`.
#[derive(Template, Clone, Copy, Debug)]
#[template(path = "login.html")]
pub struct Login<'a> {
    /// As [`Visit::base`].
    pub base: &'a str,
    /// The form's CSRF token.
    pub token: &'a str,
    /// The page to show after the login.
    pub next: &'a str,
    /// Why the previous attempt has failed.
    pub error: Option<&'a str>,
}

/// The login page, with status 200.
pub fn login_page(login: &Login<'_>) -> Response {
    page::document(StatusCode::OK, Html::of(login))
}

/// The console and the history of its charts.
#[derive(Debug)]
pub struct Console {
    created: Instant,
    history: Mutex<History>,
    /// By the digest of the session's token. An outcome is not put into the URL, where anyone could forge it.
    outcomes: Mutex<VecDeque<(u64, Notice)>>,
}

impl Default for Console {
    fn default() -> Self {
        Self {
            created: Instant::now(),
            history: Mutex::default(),
            outcomes: Mutex::default(),
        }
    }
}

impl Console {
    /// Answers a request of a user who has logged in. `path` is what follows [`Visit::base`], such as `/queues`. The caller
    /// has checked the CSRF token of a POST.
    pub async fn handle(
        &self,
        management: Management<'_>,
        request: &Request,
        path: &str,
        visit: &Visit<'_>,
    ) -> Response {
        let cx = Context {
            management,
            visit,
            path,
            parameters: Parameters::of(request),
            history: &self.history,
            now: self.now(),
        };
        let session = digest(visit.token);
        let page = match *request.method() {
            Method::GET | Method::HEAD if path == download::PATH => match download::head(&cx).await
            {
                Ok(response) => return response,
                Err(fault) => Err(fault),
            },
            Method::GET | Method::HEAD => get(&cx).await,
            Method::POST => match post(&cx).await {
                Ok(Outcome::Redirect(url, outcome)) => {
                    self.keep_outcome(session, outcome);
                    return reply::redirect(StatusCode::SEE_OTHER, &url);
                }
                Ok(Outcome::Page(page)) => Ok(*page),
                Err(fault) => Err(fault),
            },
            _ => return reply::only_methods("GET, HEAD, POST"),
        };
        // The refresh of another tab must not take the outcome.
        let is_refresh = request.headers().contains_key(REFRESH_HEADER);
        let outcome = if is_refresh {
            None
        } else {
            self.take_outcome(session)
        };
        page.unwrap_or_else(|fault| failure(&fault))
            .respond(&cx, outcome)
    }

    /// Adds a point to the charts. Call it every [`SAMPLE_PERIOD`], as a caller who may read everything.
    pub async fn sample(&self, management: Management<'_>) {
        // A broker that is not active has no counters.
        let _ = sampler::sample(management, &self.history, self.now()).await;
    }

    fn now(&self) -> u64 {
        u64::try_from(self.created.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    fn keep_outcome(&self, session: u64, outcome: Notice) {
        let mut outcomes = lock(&self.outcomes);
        outcomes.retain(|(own, _)| *own != session);
        outcomes.push_front((session, outcome));
        outcomes.truncate(OUTCOMES_MAX);
    }

    fn take_outcome(&self, session: u64) -> Option<Notice> {
        let mut outcomes = lock(&self.outcomes);
        let index = outcomes.iter().position(|(own, _)| *own == session)?;
        outcomes.remove(index).map(|(_, outcome)| outcome)
    }
}

async fn get(cx: &Context<'_>) -> Result<Page, Fault> {
    let status = cx.visit.status;
    if status.is_turn_stuck() || status.role != Role::Active && cx.path != "/log" {
        return Ok(overview::inactive(cx));
    }
    match content(cx).await {
        Ok(page) => Ok(Page {
            alarm: match bridges::alarm(cx).await {
                None => broker_connections::alarm(cx).await,
                alarm => alarm,
            },
            ..page
        }),
        Err(fault) if fault.cause == Cause::Passive => Ok(overview::inactive(cx)),
        Err(fault) => Err(fault),
    }
}

async fn content(cx: &Context<'_>) -> Result<Page, Fault> {
    match cx.path {
        "" | "/" => overview::page(cx).await,
        "/attention" => findings::page(cx).await,
        "/queues" => queues::list(cx).await,
        "/queue" => queues::page(cx).await,
        "/messages" => messages::list(cx).await,
        "/message" => messages::page(cx).await,
        "/addresses" => addresses::list(cx).await,
        "/address" => addresses::page(cx).await,
        "/address/settings" => settings::of_address(cx).await,
        "/histories" => histories::list(cx).await,
        histories::PATH => histories::page(cx).await,
        "/history/message" => histories::message(cx).await,
        "/route" => route::page(cx).await,
        "/dead-letters" => dead_letters::page(cx).await,
        "/connections" => clients::CONNECTIONS.page(cx).await,
        "/connection" => connection::page(cx).await,
        "/refusals" => refusals::page(cx).await,
        "/sessions" => connection::sessions(cx).await,
        "/consumers" => clients::CONSUMERS.page(cx).await,
        "/producers" => clients::PRODUCERS.page(cx).await,
        "/mqtt" => clients::MQTT_SESSIONS.page(cx).await,
        "/bridges" => bridges::page(cx).await,
        broker_connections::PATH => broker_connections::page(cx).await,
        "/diverts" => diverts::page(cx).await,
        "/settings" => settings::page(cx).await,
        match_form::SETTINGS_PATH | match_form::PERMISSIONS_PATH => match_form::page(cx).await,
        configuration::PATH => configuration::page(cx).await,
        "/users" => users::page(cx).await,
        "/permissions" => users::permissions(cx).await,
        "/log" => log::page(cx).await,
        "/operations" => operations::page(cx).await,
        "/operation" => operations::call::page(cx).await,
        path => match Form::at(path) {
            Some(form) => form.page(cx, None).await,
            None => Err(Fault::new(Cause::NoResource, "There is no such page.")),
        },
    }
}

async fn post(cx: &Context<'_>) -> Result<Outcome, Fault> {
    match Form::at(cx.path) {
        Some(form) => form.post(cx).await,
        None if cx.path == "/operation" => operations::call::post(cx).await,
        None if matches!(
            cx.path,
            match_form::SETTINGS_PATH | match_form::PERMISSIONS_PATH
        ) =>
        {
            match_form::post(cx).await
        }
        None => change::post(cx).await,
    }
}

fn failure(fault: &Fault) -> Page {
    let (status, title) = match fault.cause {
        Cause::NoResource => (StatusCode::NOT_FOUND, "Not found"),
        Cause::Denied => (StatusCode::FORBIDDEN, "Not permitted"),
        Cause::Passive => (StatusCode::SERVICE_UNAVAILABLE, "The broker is not active"),
        Cause::NoMember | Cause::Failed => {
            (StatusCode::UNPROCESSABLE_ENTITY, "The request has failed")
        }
    };
    let mut page = Page::new("", title);
    page.status = status;
    page.add(&Notice::failure(&fault.message));
    page
}
