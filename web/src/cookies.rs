// SPDX-License-Identifier: Apache-2.0
//! The console's two cookies.

use cookie::{Cookie, SameSite};
use http::HeaderValue;
use http::header::{COOKIE, HOST, SET_COOKIE};

use crate::security::header;
use crate::{Request, Response};

/// Holds the id of the session.
pub(crate) const SESSION: &str = "hind_session";
/// Holds the CSRF token of the login form, which has no session yet.
pub(crate) const LOGIN: &str = "hind_login";

/// Reads the cookies of a request, and sets those of its response.
pub(crate) struct Cookies<'a> {
    pub request: &'a Request,
    /// The console's path.
    pub base: &'a str,
    pub is_tls: bool,
}

impl Cookies<'_> {
    pub fn get(&self, name: &str) -> Option<String> {
        let name = self.full_name(name);
        let lines = self.request.headers().get_all(COOKIE).iter();
        // Another application on the same host may have set a cookie that is not ASCII.
        let lines = lines.map(|line| String::from_utf8_lossy(line.as_bytes()));
        let mut cookies = lines.flat_map(Cookie::split_parse).flatten();
        cookies
            .find(|it| it.name() == name)
            .map(|it| it.value().to_owned())
    }

    /// Sets a cookie; `None` removes it.
    pub fn set(&self, response: &mut Response, name: &str, value: Option<&str>) {
        let is_secure = self.is_tls || header(self.request, "x-forwarded-proto") == Some("https");
        let mut cookie = Cookie::build((self.full_name(name), value.unwrap_or_default()))
            .path(if self.base.is_empty() { "/" } else { self.base })
            .http_only(true)
            // A link from an alert opens the page at once. No GET changes anything.
            .same_site(SameSite::Lax)
            .secure(is_secure)
            .build();
        if value.is_none() {
            cookie.make_removal();
        }
        if let Ok(line) = HeaderValue::from_bytes(cookie.to_string().as_bytes()) {
            response.headers_mut().append(SET_COOKIE, line);
        }
    }

    /// Browsers share cookies between the ports of a host, so the name has the port that the browser uses.
    fn full_name(&self, name: &str) -> String {
        let host = header(self.request, HOST).and_then(|it| it.rsplit_once(':'));
        match host.and_then(|(_, port)| port.parse::<u16>().ok()) {
            Some(port) => format!("{name}_{port}"),
            None => name.to_owned(),
        }
    }
}
