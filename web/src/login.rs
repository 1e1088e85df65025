// SPDX-License-Identifier: Apache-2.0
//! Who may use Jolokia and the console: Basic credentials, bearer tokens, client certificates, the login form and its sessions.
//!
//! *Invariants*
//! - Jolokia never accepts the session cookie, because its GET requests can change the broker.
//! - A console request other than GET or HEAD is admitted only with its session's CSRF token.

use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hind_model::security::user::{Credentials, Identity};
use http::header::{AUTHORIZATION, RETRY_AFTER};
use http::{HeaderValue, Method, StatusCode};

use crate::console::{self, TOKEN_FIELD};
use crate::cookies::{Cookies, LOGIN, SESSION};
use crate::host::{Arrival, Unchecked};
use crate::security::{forwarded_client, header, is_foreign_form, is_same_token};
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
    /// The credentials were not checked. The client may try again after this many seconds.
    Throttled(u64),
    /// A login module cannot reach its server.
    Unavailable,
}

impl Refusal {
    /// The reason for the audit log, which a throttled client must not fill.
    fn reason(self) -> Option<&'static str> {
        match self {
            Self::Credentials => Some("the login modules refused the credentials"),
            Self::Role => Some("the user has none of the roles in HAWTIO_ROLES"),
            Self::Unavailable => Some("a login module cannot reach its server"),
            Self::Throttled(_) => None,
        }
    }

    fn advice(self) -> String {
        match self {
            Self::Credentials => "Wrong user name or password.".to_owned(),
            Self::Role => {
                "This user has none of the console's roles (HAWTIO_ROLES in etc/artemis.profile)."
                    .to_owned()
            }
            Self::Unavailable => "The login cannot be checked now. Try again later.".to_owned(),
            Self::Throttled(seconds) => {
                format!("Too many failed logins. Try again in {seconds} s.")
            }
        }
    }

    /// Tells a client whose credentials were not checked when to try again.
    fn with_retry_after(self, mut response: Response) -> Response {
        let (status, seconds) = match self {
            Self::Throttled(seconds) => (StatusCode::TOO_MANY_REQUESTS, seconds),
            Self::Unavailable => (StatusCode::SERVICE_UNAVAILABLE, 5),
            Self::Credentials | Self::Role => return response,
        };
        *response.status_mut() = status;
        response.headers_mut().insert(RETRY_AFTER, seconds.into());
        response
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

    /// The user of a Jolokia request, or its refusal.
    pub async fn basic(
        &self,
        request: &Request,
        arrival: &Arrival<'_>,
    ) -> Result<Identity, Box<Response>> {
        let credentials = bearer_token(request).or_else(|| basic_credentials(request));
        if credentials.is_none() && !self.needs_no_password(arrival) {
            return Err(forbidden().into());
        }
        let credentials = credentials.unwrap_or_default();
        let outcome = self.attempt(&credentials, request, arrival).await;
        outcome.map_err(|refusal| match refusal {
            Refusal::Throttled(_) | Refusal::Unavailable => {
                let text = reply::text(StatusCode::TOO_MANY_REQUESTS, &refusal.advice());
                refusal.with_retry_after(text).into()
            }
            Refusal::Credentials | Refusal::Role => forbidden().into(),
        })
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
        if !is_read && is_foreign_form(request) {
            return Admission::Answered(foreign_form());
        }
        if path == "/login" && !is_read {
            return Admission::Answered(self.submit(&cookies, arrival).await);
        }
        let id = cookies.get(SESSION).unwrap_or_default();
        let query = request.uri().query().unwrap_or_default().as_bytes();
        let next = || field(query, "next").unwrap_or_default();
        Admission::Answered(match (self.resume(&id, arrival).await, path) {
            // Probes expect status 200 from Artemis's `index.html`.
            (None, "/login" | "/index.html") if is_read => {
                self.offer(&cookies, arrival, &next()).await
            }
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

    /// Applies the rules to the answer of the login modules.
    fn admit(&self, identity: Option<Identity>) -> Result<Identity, Refusal> {
        let identity = identity.ok_or(Refusal::Credentials)?;
        match &self.rules.roles {
            Some(roles) if !roles.iter().any(|role| identity.roles.contains(role)) => {
                Err(Refusal::Role)
            }
            _ => Ok(identity),
        }
    }

    /// Checks the credentials of a session again. They are no guess, so they are not throttled.
    async fn identify(&self, session: &Session, arrival: &Arrival<'_>) -> Option<Identity> {
        if !self.rules.enabled {
            return Some(anonymous());
        }
        let identity = arrival.host.authenticate(session.credentials.clone()).await;
        self.admit(identity).ok()
    }

    /// Checks the credentials of a request. A failure is audited, delayed and counted.
    async fn attempt(
        &self,
        credentials: &Credentials,
        request: &Request,
        arrival: &Arrival<'_>,
    ) -> Result<Identity, Refusal> {
        if !self.rules.enabled {
            return Ok(anonymous());
        }
        let host = arrival.host;
        let outcome = match host.attempt(credentials, forwarded_client(request)).await {
            Ok(identity) => self.admit(identity),
            Err(Unchecked::Throttled(wait)) => {
                Err(Refusal::Throttled(wait.as_secs_f64().ceil() as u64))
            }
            Err(Unchecked::Unavailable) => Err(Refusal::Unavailable),
        };
        if let Some(reason) = outcome.as_ref().err().and_then(|refusal| refusal.reason()) {
            host.refused(credentials.user.as_deref(), reason).await;
        }
        outcome
    }

    /// The user and CSRF token of a session. The session ends if its credentials no longer yield its user.
    async fn resume(&self, id: &str, arrival: &Arrival<'_>) -> Option<(Identity, String)> {
        let session = self.sessions.resume(id, arrival.now)?;
        let identity = self.identify(&session, arrival).await;
        let identity = identity.filter(|identity| identity.user == session.user);
        if identity.is_none() {
            self.sessions.close(id);
        }
        Some((identity?, session.token))
    }

    /// Shows the login form, unless the client needs no password or has sent a token, as a proxy for single sign-on does.
    async fn offer(&self, cookies: &Cookies<'_>, arrival: &Arrival<'_>, next: &str) -> Response {
        let none = || self.needs_no_password(arrival).then(Credentials::default);
        if let Some(credentials) = bearer_token(cookies.request).or_else(none)
            && let Ok(identity) = self.attempt(&credentials, cookies.request, arrival).await
        {
            return self.open_session(cookies, arrival, &identity, credentials, next);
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
        match self.attempt(&credentials, cookies.request, arrival).await {
            Ok(identity) => self.open_session(cookies, arrival, &identity, credentials, &next),
            Err(refusal) => {
                refusal.with_retry_after(form(cookies, arrival, &next, Some(&refusal.advice())))
            }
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

fn anonymous() -> Identity {
    Identity {
        user: "anonymous".into(),
        ..Identity::default()
    }
}

/// Hawtio's answer to a Jolokia request without a valid login. It is no challenge, so browsers cache no credentials.
fn forbidden() -> Response {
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

fn foreign_form() -> Response {
    let text = "Refused: the form comes from another site. If a proxy serves the console, make it pass on the Host header with \
                its port, or set X-Forwarded-Host.";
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
    // Probes compare the status with Artemis's. After a POST, only 303 makes every client change to GET.
    let status = match returns {
        true => StatusCode::FOUND,
        false => StatusCode::SEE_OTHER,
    };
    reply::redirect(status, &location)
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

/// The token becomes a password without a user name [RFC 6750 2.1].
fn bearer_token(request: &Request) -> Option<Credentials> {
    let (scheme, token) = header(request, AUTHORIZATION)?.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| Credentials {
        user: None,
        password: Some(token.trim().to_owned()),
    })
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
