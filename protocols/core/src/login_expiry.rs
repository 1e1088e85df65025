// SPDX-License-Identifier: Apache-2.0
//! Ends a connection when the token of one of its open sessions expires. Each session has a login of its own.

use hind_model::protocol::Outbound;
use hind_model::security::login::LoginExpiry;
use hind_model::time::{Instant, Now};

use crate::connection::Connection;
use crate::session::Session;

/// The expiries of a connection's logins, beside those that its sessions hold.
#[derive(Debug, Default)]
pub(crate) struct LoginExpiries {
    /// That of the login in progress.
    pub pending: Option<Box<LoginExpiry>>,
    /// No session expires earlier. The one that it came from may have closed.
    pub earliest: Option<Instant>,
}

impl LoginExpiries {
    /// The expiry of the session that is being opened.
    pub fn for_new_session(&mut self) -> Option<Box<LoginExpiry>> {
        self.earliest = LoginExpiry::before(self.pending.as_deref(), self.earliest);
        self.pending.take()
    }
}

impl Connection {
    /// Closes the connection if an open session has expired. The protocol has no packet for the reason: a client that
    /// reconnects learns it from the refusal of its next login.
    pub(crate) fn expire_logins(&mut self, now: Now, out: &mut Outbound) {
        if self.expiries.earliest.is_none_or(|at| now.monotonic < at) {
            return;
        }
        let all = self.sessions.values();
        let first = all
            .filter_map(|it| it.login_expiry.as_deref())
            .min_by_key(|it| it.at);
        self.expiries.earliest = first.map(|it| it.at);
        if let Some(close) = first.filter(|it| it.is_due(now)).map(LoginExpiry::close) {
            self.each_session(out, Session::confirm_all);
            self.is_closed = true;
            out.close = Some(close);
        }
    }
}
