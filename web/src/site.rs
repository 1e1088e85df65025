// SPDX-License-Identifier: Apache-2.0
//! Routes a request to Jolokia, the metrics, a health check or the console.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Instant;

use hind_config::security::bootstrap::web::{App, AppKind};
use hind_model::management::Caller;
use hind_model::security::user::Identity;
use http::header::STRICT_TRANSPORT_SECURITY;
use http::{HeaderValue, Method, StatusCode};

use crate::access::{Access, Guarded};
use crate::alarms::Alarms;
use crate::broker::{Broker, Management};
use crate::console::download::Downloads;
use crate::console::{self, Console, Visit};
use crate::health::{self, Probe};
use crate::host::Arrival;
use crate::jolokia::Jolokia;
use crate::login::{self, Admission, LoginRules, Logins};
use crate::metrics::Metrics;
use crate::status::Monitor;
use crate::{Request, Response, reply, security};

/// The settings of a [`Site`].
#[derive(Clone, Debug)]
pub struct SiteOptions {
    /// Who may log in.
    pub login: LoginRules,
    /// What each user may do.
    pub access: Arc<Access>,
    /// The memory limit of the machine or control group in bytes.
    pub memory_max: Option<u64>,
    /// `rootRedirectLocation`.
    pub root_redirect: Option<String>,
    /// The value of `Strict-Transport-Security`, which also matters on plain HTTP behind a TLS proxy.
    pub strict_transport: Option<String>,
}

/// Everything that the web server serves. All bindings share one.
pub struct Site {
    broker: Arc<dyn Broker>,
    /// The same broker for the requests of users.
    guarded: Arc<Guarded>,
    jolokia: Jolokia,
    monitor: Arc<dyn Monitor>,
    metrics: Metrics,
    logins: Logins,
    root_redirect: Option<String>,
    strict_transport: Option<HeaderValue>,
    console: Console,
    downloads: Downloads,
    alarms: Alarms,
}

impl std::fmt::Debug for Site {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Site").finish_non_exhaustive()
    }
}

/// The destination of a request.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Route<'a> {
    Health(Probe),
    Metrics,
    /// With the raw path below the agent's.
    Jolokia(&'a str),
    /// With the console's path, and the raw path below it.
    Console(&'a str, &'a str),
    Root,
    Unknown,
}

impl Site {
    /// A site without sessions.
    pub fn new(options: SiteOptions, broker: Arc<dyn Broker>, monitor: Arc<dyn Monitor>) -> Self {
        Self {
            guarded: Guarded::new(Arc::clone(&broker), Arc::clone(&options.access)).into(),
            jolokia: Jolokia::new(options.access, options.memory_max),
            broker,
            monitor,
            metrics: Metrics::default(),
            logins: Logins::new(options.login),
            root_redirect: options.root_redirect,
            strict_transport: options.strict_transport.and_then(|it| it.try_into().ok()),
            console: Console::default(),
            downloads: Downloads::default(),
            alarms: Alarms::default(),
        }
    }

    /// Answers a request. The server passes this response, and its own refusals, to [`Self::add_headers`].
    pub async fn handle(&self, request: &Request, arrival: &Arrival<'_>) -> Response {
        let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
        match route(arrival.apps, request.uri().path()) {
            Route::Jolokia(path) => self.jolokia(request, arrival, path).await,
            Route::Console(base, path) => self.console(request, arrival, base, path).await,
            Route::Unknown => reply::not_found(),
            _ if !is_read => reply::only_methods("GET, HEAD"),
            Route::Health(probe) => {
                let status = self.monitor.status();
                let faults = status.all_faults(&*self.monitor);
                let probe = probe.with_query(request.uri().query());
                let alarms = self.alarms.latest(&status.findings(&*self.monitor));
                health::report(probe, &status, faults, alarms)
            }
            Route::Metrics => self.metrics(request, arrival).await,
            Route::Root => self.root(),
        }
    }

    /// Adds the security headers to a response.
    pub fn add_headers(&self, response: &mut Response) {
        security::add_headers(response);
        if let Some(value) = self.strict_transport.clone() {
            response
                .headers_mut()
                .insert(STRICT_TRANSPORT_SECURITY, value);
        }
    }

    /// Samples the charts and ends expired sessions. Call it every [`console::SAMPLE_PERIOD`].
    pub async fn tick(&self, now: Instant) {
        self.logins.expire(now);
        let caller = caller(Identity::default(), (Ipv4Addr::LOCALHOST, 0).into());
        self.console.sample(self.management(&caller)).await;
        self.alarms.sample(self.management(&caller)).await;
    }

    fn management<'a>(&'a self, caller: &'a Caller) -> Management<'a> {
        let broker = &*self.broker;
        Management { broker, caller }
    }

    /// A scrape has no user, so the rules of management.xml do not apply.
    async fn metrics(&self, request: &Request, arrival: &Arrival<'_>) -> Response {
        let caller = caller(Identity::default(), arrival.remote);
        let (broker, caller) = (&*self.broker, &caller);
        let management = Management { broker, caller };
        self.metrics
            .handle(management, &*self.monitor, request)
            .await
    }

    fn guarded<'a>(&'a self, caller: &'a Caller) -> Management<'a> {
        let broker = &*self.guarded;
        Management { broker, caller }
    }

    fn root(&self) -> Response {
        match self.root_redirect.as_deref() {
            Some(url) if url.contains("://") => reply::redirect(StatusCode::FOUND, url),
            Some(path) => reply::redirect(
                StatusCode::FOUND,
                &format!("/{}", path.trim_start_matches('/')),
            ),
            None => reply::not_found(),
        }
    }

    async fn jolokia(&self, request: &Request, arrival: &Arrival<'_>, path: &str) -> Response {
        if request.method() == Method::OPTIONS {
            return self.jolokia.preflight(request);
        }
        // A browser adds cached Basic credentials and its certificate to the requests of any site.
        if security::is_foreign(request) && !self.jolokia.trusts_page(request) {
            return login::forged();
        }
        let identity = match self.logins.basic(request, arrival).await {
            Ok(identity) => identity,
            Err(refusal) => return *refusal,
        };
        let caller = caller(identity, arrival.remote);
        let management = self.guarded(&caller);
        self.jolokia
            .handle(management, request, path, arrival.is_tls)
            .await
    }

    async fn console(
        &self,
        request: &Request,
        arrival: &Arrival<'_>,
        base: &str,
        path: &str,
    ) -> Response {
        if path.is_empty() {
            return reply::redirect(StatusCode::MOVED_PERMANENTLY, &format!("{base}/"));
        }
        if let Some(asset) = console::asset(path) {
            return asset;
        }
        let (identity, token) = match self.logins.visit(request, arrival, base, path).await {
            Admission::Admitted(identity, token) => (identity, token),
            Admission::Answered(response) => return response,
        };
        if is_artemis_page(path) {
            return reply::redirect(StatusCode::FOUND, &format!("{base}/"));
        }
        let path = if path == "/index.html" { "/" } else { path };
        let caller = caller(identity, arrival.remote);
        let (user, token) = (&*caller.identity.user, &*token);
        let status = &self.monitor.status();
        let visit = Visit {
            user,
            token,
            base,
            status,
        };
        let management = self.guarded(&caller);
        let response = self.console.handle(management, request, path, &visit).await;
        self.downloads
            .attach(response, self.guarded.clone(), caller)
    }
}

/// Whether a path below the console's is a page of Artemis's console, which a bookmark may name.
fn is_artemis_page(path: &str) -> bool {
    let mut pages = ["/artemis", "/auth/login", "/login.html"].into_iter();
    pages.any(|page| below(path, page).is_some())
}

fn caller(identity: Identity, remote: SocketAddr) -> Caller {
    Caller {
        identity,
        remote,
        needs_permission: false,
    }
}

/// The health checks and `/metrics` are on every binding. Of the applications, the one with the longest path wins.
fn route<'a>(apps: &'a [App], path: &'a str) -> Route<'a> {
    let bare = path.strip_suffix('/').unwrap_or(path);
    if let Some(probe) = Probe::at(bare) {
        return Route::Health(probe);
    }
    if bare == "/metrics" {
        return Route::Metrics;
    }
    let matching = apps
        .iter()
        .filter_map(|app| Some((app, below(path, &app.path)?)));
    match matching.min_by_key(|(_, rest)| rest.len()) {
        Some((app, rest)) => match (app.kind, below(rest, "/jolokia")) {
            (AppKind::Metrics, _) => Route::Metrics,
            (AppKind::Jolokia, _) => Route::Jolokia(rest),
            (AppKind::Console, Some(rest)) => Route::Jolokia(rest),
            (AppKind::Console, None) => Route::Console(&app.path, rest),
        },
        None if path == "/" => Route::Root,
        None => Route::Unknown,
    }
}

/// What follows `base` in `path`: nothing, or text that starts with a slash.
fn below<'a>(path: &'a str, base: &str) -> Option<&'a str> {
    let rest = path.strip_prefix(base)?;
    (rest.is_empty() || rest.starts_with('/')).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_goes_to_the_application_with_the_longest_matching_path() {
        let app = |kind, path: &str| App {
            kind,
            path: path.to_owned(),
        };
        let apps = [
            app(AppKind::Console, "/console"),
            app(AppKind::Metrics, "/console/m"),
            app(AppKind::Jolokia, "/j"),
        ];
        for (path, expected) in [
            ("/", Route::Root),
            ("/readyz", Route::Health(Probe::Ready)),
            ("/metrics/", Route::Metrics),
            ("/console/m", Route::Metrics),
            ("/console", Route::Console("/console", "")),
            ("/console/jolokias", Route::Console("/console", "/jolokias")),
            ("/console/jolokia", Route::Jolokia("")),
            ("/console/jolokia/read/a%20b", Route::Jolokia("/read/a%20b")),
            ("/j/version", Route::Jolokia("/version")),
            ("/consoles", Route::Unknown),
        ] {
            assert_eq!(route(&apps, path), expected, "{path}");
        }
        assert_eq!(route(&[], "/console/jolokia"), Route::Unknown);
    }
}
