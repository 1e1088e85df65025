// SPDX-License-Identifier: Apache-2.0
//! What a host and a protocol machine exchange about a login, beside its credentials and its result.

use std::sync::Arc;
use std::time::Duration;

use crate::time::{Instant, Now};

/// How a client proves who it is.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Proof {
    /// By a password, a certificate or SCRAM, or not at all.
    #[default]
    Ordinary,
    /// The password was sent as a bearer token. If it is refused, the client is no guest.
    Bearer,
    /// The exchange has proved a Kerberos principal. The login modules still admit it and give it its roles.
    Kerberos,
    /// As [`Proof::Ordinary`], for a connection that opens no session with this login. It takes no session permit.
    WithoutSession,
}

/// How far a connection has come whose host has not accepted a login. The host sets the login's deadline by it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LoginStage {
    /// The handshake is not finished, or the protocol logs in as part of it.
    Handshake,
    /// The handshake is finished, and the client may log in at its first use. It may be silent for this TTL; `None`: for ever.
    Deferred(Option<Duration>),
    /// The peer has shown the cluster password, which needs no login module.
    Member,
}

/// What a broker sends in place of the cluster password, after it has proved that it knows it.
pub const PROVED_PASSWORD: &str = "(proved)";

/// The end of a login whose token expires. The protocol machine then closes the connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LoginExpiry {
    /// When the login ends.
    pub at: Instant,
    /// The login's user, for the log.
    pub user: Arc<str>,
}

impl LoginExpiry {
    /// The error text for the client.
    pub const TEXT: &'static str = "The token has expired. Connect again with a new one.";

    /// Whether the login has ended.
    pub fn is_due(&self, now: Now) -> bool {
        self.at <= now.monotonic
    }

    /// The earlier of the login's end, if it has one, and another deadline.
    #[inline]
    pub fn before(expiry: Option<&Self>, deadline: Option<Instant>) -> Option<Instant> {
        match expiry {
            None => deadline,
            Some(expiry) => Some(deadline.map_or(expiry.at, |it| it.min(expiry.at))),
        }
    }
}
