// SPDX-License-Identifier: Apache-2.0
//! Who may use Jolokia and the console: Basic credentials, client certificates, the login form and its sessions.
//!
//! *Invariants*
//! - Jolokia never accepts the session cookie, because its GET requests can change the broker.
//! - A console request other than GET or HEAD is admitted only with its session's CSRF token.

use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hind_model::security::user::{Credentials, Identity};
use http::header::AUTHORIZATION;
use http::{HeaderValue, Method, StatusCode};

use crate::console::{self, TOKEN_FIELD};
use crate::cookies::{Cookies, LOGIN, SESSION};
use crate::host::Arrival;
use crate::security::{header, is_declared_foreign, is_same_token};
use crate::session::{Session, Sessions};
use crate::{Request, Response, reply};

/// The rules for logins, from Hawtio's properties in the instance's profile.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoginRules {
    /// `hawtio.authenticationEnabled`. If false, every client is the user `anonymous`, without roles.
    pub enabled: bool,
    /// `HAWTIO_ROLES`: a user needs one of these roles; `None` admits every authenticated user.
    pub roles: Option<Vec<String>>,
    /// `hawtio.sessionTimeout`: how long an unused session lasts.
    pub idle_timeout: Duration,
}

/// Why a login has failed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Refusal {
    Credentials,
    Role,
}

impl Refusal {
    fn reason(self) -> &'static str {
        match self {
            Self::Credentials => "the login modules refused the credentials",
            Self::Role => "the user has none of the roles in HAWTIO_ROLES",
        }
    }

    fn advice(self) -> &'static str {
        match self {
            Self::Credentials => "Wrong user name or password.",
            Self::Role => {
                "This user has none of the console's roles (HAWTIO_ROLES in etc/artemis.profile)."
            }
        }
    }
}

/// The outcome of [`Logins::visit`].
pub(crate) enum Admission {
    /// The request may go to the console, with this user and CSRF token.
    Admitted(Identity, String),
    /// The request is answered: by the login form, a redirect or a refusal.
    Answered(Response),
}

/// Authenticates requests.
#[derive(Debug)]
pub(crate) struct Logins {
    rules: LoginRules,
    sessions: Sessions,
}

impl Logins {
    pub fn new(rules: LoginRules) -> Self {
        let sessions = Sessions::new(rules.idle_timeout);
        Self { rules, sessions }
    }

    pub fn expire(&self, now: Instant) {
        self.sessions.expire(now);
    }

    /// The user of a Jolokia request; `None` calls for [`forbidden`].
    pub async fn basic(&self, request: &Request, arrival: &Arrival<'_>) -> Option<Identity> {
        let credentials = basic_credentials(request);
        if credentials.is_none() && !self.needs_no_password(arrival) {
            return None;
        }
        self.attempt(&credentials.unwrap_or_default(), arrival)
            .await
            .ok()
    }

    /// Admits a request to the console at `base`, or answers it. `path` follows `base`.
    pub async fn visit(
        &self,
        request: &Request,
        arrival: &Arrival<'_>,
        base: &str,
        path: &str,
    ) -> Admission {
        let is_tls = arrival.is_tls;
        let cookies = Cookies {
            request,
            base,
            is_tls,
        };
        let is_read = matches!(*request.method(), Method::GET | Method::HEAD);
        if !is_read && is_declared_foreign(request) == Some(true) {
            return Admission::Answered(forged());
        }
        if path == "/login" && !is_read {
            return Admission::Answered(self.submit(&cookies, arrival).await);
        }
        let id = cookies.get(SESSION).unwrap_or_default();
        let query = request.uri().query().unwrap_or_default().as_bytes();
        let next = || field(query, "next").unwrap_or_default();
        Admission::Answered(match (self.resume(&id, arrival).await, path) {
            (None, "/login") => self.offer(&cookies, arrival, &next()).await,
            (None, _) => to_login(request, base, is_read),
            (Some(_), "/login") => reply::redirect(StatusCode::SEE_OTHER, &local(base, &next())),
            (Some((_, token)), _) if !is_read && !has_token(request, &token) => forged(),
            (Some(_), "/logout") if is_read => reply::only_methods("POST"),
            (Some(_), "/logout") => {
                self.sessions.close(&id);
                let mut response = to_login(request, base, false);
                cookies.set(&mut response, SESSION, None);
                response
            }
            (Some((identity, token)), _) => return Admission::Admitted(identity, token),
        })
    }

    fn needs_no_password(&self, arrival: &Arrival<'_>) -> bool {
        !self.rules.enabled || arrival.has_certificate
    }

    async fn identify(
        &self,
        credentials: &Credentials,
        arrival: &Arrival<'_>,
    ) -> Result<Identity, Refusal> {
        if !self.rules.enabled {
            let user = "anonymous".into();
            return Ok(Identity {
                user,
                ..Identity::default()
            });
        }
        let identity = arrival.host.authenticate(credentials.clone()).await;
        let identity = identity.ok_or(Refusal::Credentials)?;
        match &self.rules.roles {
            Some(roles) if !roles.iter().any(|role| identity.roles.contains(role)) => {
                Err(Refusal::Role)
            }
            _ => Ok(identity),
        }
    }

    /// As [`Self::identify`], but a failure is audited and delayed.
    async fn attempt(
        &self,
        credentials: &Credentials,
        arrival: &Arrival<'_>,
    ) -> Result<Identity, Refusal> {
        let outcome = self.identify(credentials, arrival).await;
        if let Err(refusal) = outcome {
            arrival
                .host
                .refused(credentials.user.as_deref(), refusal.reason())
                .await;
        }
        outcome
    }

    /// The user and CSRF token of a session. The session ends if its credentials no longer yield its user.
    async fn resume(&self, id: &str, arrival: &Arrival<'_>) -> Option<(Identity, String)> {
        let session = self.sessions.resume(id, arrival.now)?;
        let identity = self.identify(&session.credentials, arrival).await.ok();
        let identity = identity.filter(|identity| identity.user == session.user);
        if identity.is_none() {
            self.sessions.close(id);
        }
        Some((identity?, session.token))
    }

    /// Shows the login form, unless the client needs no password.
    async fn offer(&self, cookies: &Cookies<'_>, arrival: &Arrival<'_>, next: &str) -> Response {
        let none = Credentials::default();
        if self.needs_no_password(arrival)
            && let Ok(identity) = self.attempt(&none, arrival).await
        {
            return self.open_session(cookies, arrival, &identity, none, next);
        }
        form(cookies, arrival, next, None)
    }

    async fn submit(&self, cookies: &Cookies<'_>, arrival: &Arrival<'_>) -> Response {
        let body = cookies.request.body();
        let next = field(body, "next").unwrap_or_default();
        if !has_token(cookies.request, &cookies.get(LOGIN).unwrap_or_default()) {
            let error = "The form has expired, or cookies are blocked. Please try again.";
            return form(cookies, arrival, &next, Some(error));
        }
        let credentials = Credentials {
            user: field(body, "user"),
            password: field(body, "password"),
        };
        match self.attempt(&credentials, arrival).await {
            Ok(identity) => self.open_session(cookies, arrival, &identity, credentials, &next),
            Err(refusal) => form(cookies, arrival, &next, Some(refusal.advice())),
        }
    }

    fn open_session(
        &self,
        cookies: &Cookies<'_>,
        arrival: &Arrival<'_>,
        identity: &Identity,
        credentials: Credentials,
        next: &str,
    ) -> Response {
        let (Some(id), Some(token)) = (random_token(arrival), random_token(arrival)) else {
            return no_randomness();
        };
        self.sessions
            .close(&cookies.get(SESSION).unwrap_or_default());
        let mut response = reply::redirect(StatusCode::SEE_OTHER, &local(cookies.base, next));
        cookies.set(&mut response, SESSION, Some(&id));
        let session = Session {
            user: identity.user.clone(),
            credentials,
            token,
            created: arrival.now,
            used: arrival.now,
        };
        self.sessions.open(id, session);
        arrival.host.admitted(identity);
        response
    }
}

/// Hawtio's answer to a Jolokia request without a valid login. It is no challenge, so browsers cache no credentials.
pub(crate) fn forbidden() -> Response {
    let mut response = reply::empty(StatusCode::FORBIDDEN);
    let reason = HeaderValue::from_static("NONE");
    response
        .headers_mut()
        .insert("hawtio-forbidden-reason", reason);
    response
}

pub(crate) fn forged() -> Response {
    let text =
        "Refused: the request comes from another site, or from a page of an earlier session.";
    reply::text(StatusCode::FORBIDDEN, text)
}

fn no_randomness() -> Response {
    reply::text(
        StatusCode::INTERNAL_SERVER_ERROR,
        "The system provides no random numbers.",
    )
}

fn form(cookies: &Cookies<'_>, arrival: &Arrival<'_>, next: &str, error: Option<&str>) -> Response {
    // Keeping the token keeps the form of another tab valid.
    let known = cookies
        .get(LOGIN)
        .filter(|it| it.len() == 32 && it.bytes().all(|it| it.is_ascii_hexdigit()));
    let Some(token) = known.or_else(|| random_token(arrival)) else {
        return no_randomness();
    };
    let mut response = console::login_page(&console::Login {
        base: cookies.base,
        token: &token,
        next: &local(cookies.base, next),
        error,
    });
    if error.is_some() {
        *response.status_mut() = StatusCode::FORBIDDEN;
    }
    cookies.set(&mut response, LOGIN, Some(&token));
    response
}

fn to_login(request: &Request, base: &str, returns: bool) -> Response {
    let mut location = format!("{base}/login");
    if let Some(target) = request.uri().path_and_query().filter(|_| returns) {
        location.push_str("?next=");
        location.extend(form_urlencoded::byte_serialize(target.as_str().as_bytes()));
    }
    reply::redirect(StatusCode::SEE_OTHER, &location)
}

/// `next` if it is a page of the console, otherwise the first page: a link to the login must not lead to another site.
fn local(base: &str, next: &str) -> String {
    let is_plain = next
        .bytes()
        .all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    match next
        .strip_prefix(base)
        .and_then(|rest| rest.strip_prefix('/'))
    {
        Some(page) if is_plain && !page.starts_with('/') => next.to_owned(),
        _ => format!("{base}/"),
    }
}

fn random_token(arrival: &Arrival<'_>) -> Option<String> {
    arrival.host.random().map(|number| format!("{number:032x}"))
}

fn has_token(request: &Request, expected: &str) -> bool {
    field(request.body(), TOKEN_FIELD).is_some_and(|given| is_same_token(&given, expected))
}

fn field(form: &[u8], name: &str) -> Option<String> {
    let found = form_urlencoded::parse(form).find(|(key, _)| key == name);
    found.map(|(_, value)| value.into_owned())
}

fn basic_credentials(request: &Request) -> Option<Credentials> {
    let (scheme, encoded) = header(request, AUTHORIZATION)?.split_once(' ')?;
    let bytes = STANDARD.decode(encoded.trim()).ok()?;
    // Older clients send ISO 8859-1 [RFC 7617 B.2].
    let text = String::from_utf8(bytes)
        .unwrap_or_else(|it| it.into_bytes().into_iter().map(char::from).collect());
    let (user, password) = text.split_once(':')?;
    scheme.eq_ignore_ascii_case("basic").then(|| Credentials {
        user: Some(user.to_owned()),
        password: Some(password.to_owned()),
    })
}
