// SPDX-License-Identifier: Apache-2.0
//! The web console: pages rendered on the server from the management API.

use askama::Template;
use http::header::CONTENT_TYPE;
use http::{HeaderValue, StatusCode};

use crate::broker::Management;
use crate::{Request, Response};

/// The form field that carries [`Visit::token`]. Every form that changes something is a URL-encoded POST with this field;
/// that includes `{base}/logout`.
pub const TOKEN_FIELD: &str = "csrf";

/// A request's session.
#[derive(Clone, Copy, Debug)]
pub struct Visit<'a> {
    /// The user's name.
    pub user: &'a str,
    /// The session's CSRF token.
    pub token: &'a str,
    /// The console's path without a trailing slash, such as `/console`.
    pub base: &'a str,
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

/// The console and the history of its charts.
#[derive(Default, Debug)]
pub struct Console {}

impl Console {
    /// Answers a request of a user who has logged in. `path` is what follows [`Visit::base`], such as `/queues`. The caller
    /// has checked the CSRF token of a POST.
    pub async fn handle(
        &self,
        _management: Management<'_>,
        _request: &Request,
        _path: &str,
        _visit: &Visit<'_>,
    ) -> Response {
        let mut response = Response::default();
        *response.status_mut() = StatusCode::NOT_FOUND;
        response
    }

    /// Adds a point to the charts. Call it every [`SAMPLE_PERIOD`], as a caller who may read everything.
    pub async fn sample(&self, _management: Management<'_>) {}
}

/// How often [`Console::sample`] is called.
pub const SAMPLE_PERIOD: std::time::Duration = std::time::Duration::from_secs(2);

/// An embedded file, which needs no login. `path` is what follows [`Visit::base`], such as `/assets/console.css`.
pub fn asset(_path: &str) -> Option<Response> {
    None
}

/// The login page, with status 200.
pub fn login_page(login: &Login<'_>) -> Response {
    let mut response = Response::new(login.render().unwrap_or_default().into());
    let html = HeaderValue::from_static("text/html; charset=utf-8");
    response.headers_mut().insert(CONTENT_TYPE, html);
    response
}
