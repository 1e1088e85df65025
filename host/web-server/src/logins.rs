// SPDX-License-Identifier: Apache-2.0
//! Gives the site the login modules, the audit log and randomness.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use hind_connections::login::{Applicant, LoginChecker};
use hind_connections::login_throttle::{Attempt, is_token};
use hind_connections::login_verdict::Denial;
use hind_connections::token;
use hind_engine::audit::AuditLogger;
use hind_logging::line::Line;
use hind_model::security::user::{Credentials, Identity};
use hind_model::text::shortened;
use hind_system::entropy;
use hind_tls::Certificate;
use hind_web::broker::Pending;
use hind_web::host::{Host, Unchecked};

use super::throttle::{Throttle, outcome};

/// A name from a client is cut to this many characters in the log.
const LOGGED_NAME_MAX: usize = 256;

/// The client of one connection.
pub(super) struct Client {
    pub logins: Arc<LoginChecker>,
    pub throttle: Arc<Throttle>,
    pub remote: SocketAddr,
    /// Its TLS certificate, if a login module reads certificates.
    pub certificate: Option<Arc<Certificate>>,
}

impl Client {
    async fn identify(&self, credentials: Credentials) -> Result<Identity, Denial> {
        let certificate = self.certificate.clone();
        let applicant = Applicant {
            credentials,
            certificate,
        };
        self.logins.identify(applicant).await
    }
}

impl Host for Client {
    fn authenticate(&self, credentials: Credentials) -> Pending<'_, Option<Identity>> {
        Box::pin(async { self.identify(credentials).await.ok() })
    }

    fn attempt<'a>(
        &'a self,
        credentials: &'a Credentials,
        forwarded: Option<IpAddr>,
    ) -> Pending<'a, Result<Option<Identity>, Unchecked>> {
        let check = self.identify(credentials.clone());
        let user = credentials.user.as_deref().unwrap_or_default();
        // A certificate or a token cannot be guessed.
        let Some(password) = credentials
            .password
            .as_ref()
            .filter(|it| !is_token(user, it))
        else {
            return Box::pin(async { outcome(check.await) });
        };
        let attempt = Attempt {
            peer: self.remote.ip(),
            forwarded,
            user,
            password,
            realm: self.logins.realm(),
            is_of_broker: false,
            is_of_web: true,
        };
        Box::pin(self.throttle.run(attempt, check))
    }

    fn admitted(&self, identity: &Identity) {
        let roles: Vec<&str> = identity.roles.iter().map(String::as_str).collect();
        let (user, roles, remote) = (&identity.user, roles.join(","), self.remote);
        let text = format!(
            "AMQ601715: User {user}({roles})@{remote} successfully authenticated on connection web"
        );
        Line::audit(AuditLogger::Resource, text).log();
    }

    fn refused<'a>(&'a self, user: Option<&'a str>, reason: &'a str) -> Pending<'a, ()> {
        let user = user.or(self.certificate.as_deref().map(Certificate::subject));
        let user = logged_name(user.unwrap_or("anonymous"));
        let remote = self.remote;
        let text = format!(
            "AMQ601716: User {user}@{remote} failed authentication on connection web, reason: {reason}"
        );
        Line::audit(AuditLogger::Resource, text).log();
        Box::pin(tokio::time::sleep(self.logins.failure_delay()))
    }

    fn random(&self) -> Option<u128> {
        entropy::bytes().map(u128::from_ne_bytes).ok()
    }
}

/// As much of a client's user name as the log shows.
pub(super) fn logged_name(user: &str) -> String {
    shortened(token::redacted(user), LOGGED_NAME_MAX).into_owned()
}
