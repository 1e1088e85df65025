// SPDX-License-Identifier: Apache-2.0
//! What the site needs from the server around it: the facts of a connection, the login modules and randomness.

use std::net::{IpAddr, SocketAddr};
use std::time::{Duration, Instant};

use hind_config::security::bootstrap::web::App;
use hind_model::security::user::{Credentials, Identity};

use crate::broker::Pending;

/// Why credentials were not checked.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unchecked {
    /// Too many were wrong. The client must wait for so long.
    Throttled(Duration),
    /// A login module cannot reach its server.
    Unavailable,
}

/// The server's services for one connection.
pub trait Host: Send + Sync {
    /// Asks the login modules, with the connection's certificate if it has one. `None` if they refuse.
    fn authenticate(&self, credentials: Credentials) -> Pending<'_, Option<Identity>>;

    /// As [`Self::authenticate`], for credentials that may be a guess. `forwarded` is the client that a proxy names.
    #[doc(hidden)]
    fn attempt<'a>(
        &'a self,
        credentials: &'a Credentials,
        _forwarded: Option<IpAddr>,
    ) -> Pending<'a, Result<Option<Identity>, Unchecked>> {
        Box::pin(async { Ok(self.authenticate(credentials.clone()).await) })
    }

    /// Audits a successful login to the console.
    fn admitted(&self, identity: &Identity);

    /// Audits a failed login, and completes when the refusal may be sent.
    fn refused<'a>(&'a self, user: Option<&'a str>, reason: &'a str) -> Pending<'a, ()>;

    /// An unpredictable number; `None` if the system has no randomness.
    fn random(&self) -> Option<u128>;
}

/// How a request has arrived.
#[derive(Clone, Copy)]
pub struct Arrival<'a> {
    /// The server's services.
    pub host: &'a dyn Host,
    /// The applications of the binding.
    pub apps: &'a [App],
    /// The client's address.
    pub remote: SocketAddr,
    /// Whether the connection uses TLS.
    pub is_tls: bool,
    /// Whether the client has presented a certificate that a login module reads.
    pub has_certificate: bool,
    /// The time.
    pub now: Instant,
}

impl std::fmt::Debug for Arrival<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Arrival").field(&self.remote).finish()
    }
}
