// SPDX-License-Identifier: Apache-2.0
//! The logins of a connection, and what it may do before the first one.
//!
//! A connection logs in with each session, with a CONNECT (clients from 2.57 on), or as a cluster member.

use hind_model::event::Refusal;
use hind_model::id::Ticket;
use hind_model::protocol::options::{self, BadOption, truth};
use hind_model::protocol::{Close, Login, Outbound};
use hind_model::security::login::PROVED_PASSWORD;
use hind_model::security::user::{Credentials, Identity};

use crate::codec::packet::session::CreateSession;
use crate::codec::packet::topology::CheckForFailover;
use crate::connection::{Connection, GUEST_FRAME_MAX};
use crate::refusal;

/// The ticket of a login. No request of a session uses it.
pub(crate) const LOGIN: Ticket = Ticket(0);

/// What an acceptor allows a connection that has not logged in. The default is that of a broker without security.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct BeforeLogin {
    /// `coreConnectionSecurityEnabled`: it is told no address and no connector.
    pub hides_topology: bool,
    /// Unless `coreReattachWithoutLogin`: a session that has a password cannot be reattached.
    pub guards_sessions: bool,
    /// `coreInitialMaxFrameSize`, in bytes with the length field.
    pub frame_bytes_max: usize,
}

impl Default for BeforeLogin {
    fn default() -> Self {
        Self {
            hides_topology: false,
            guards_sessions: false,
            frame_bytes_max: GUEST_FRAME_MAX,
        }
    }
}

impl BeforeLogin {
    /// The rules of a secured acceptor with these parameters. Lowers or raises `frame_bytes_max`, the limit after the login,
    /// to `coreMaxFrameSize`.
    ///
    /// # Errors
    /// The first invalid value, with its key.
    pub fn secured<'a>(
        parameters: impl IntoIterator<Item = (&'a str, &'a str)>,
        frame_bytes_max: &mut usize,
    ) -> Result<Self, BadOption> {
        let (mut hides_topology, mut guards_sessions) = (true, true);
        let (mut initial, mut later) = (None, None);
        options::read(parameters, |key, value| {
            match key {
                "coreConnectionSecurityEnabled" => hides_topology = truth(value)?,
                "coreReattachWithoutLogin" => guards_sessions = !truth(value)?,
                "coreInitialMaxFrameSize" => initial = frame_size(value)?,
                "coreMaxFrameSize" => later = frame_size(value)?,
                _ => {}
            }
            Ok(())
        })?;
        // As in Artemis, both limits are part of the connection security.
        let given = |size: Option<usize>| size.filter(|_| hides_topology);
        *frame_bytes_max = given(later).unwrap_or(*frame_bytes_max);
        Ok(Self {
            hides_topology,
            guards_sessions,
            frame_bytes_max: given(initial).unwrap_or(GUEST_FRAME_MAX),
        })
    }
}

/// Artemis does not count the length field. `None` for 0 or less, where Artemis has no limit and Hind its default.
fn frame_size(value: &str) -> Result<Option<usize>, &'static str> {
    let size: i32 = value.parse().map_err(|_| "a number of bytes")?;
    Ok((size > 0).then(|| size as usize + 4))
}

/// The request whose login is being checked.
#[derive(Debug)]
pub(crate) enum Pending {
    Session(Box<CreateSession>),
    Connect(CheckForFailover),
}

impl Connection {
    /// Whether the client must not be told any address yet.
    pub(crate) const fn must_log_in(&self) -> bool {
        self.before_login.hides_topology && !self.is_logged_in
    }

    /// Replaces the stand-in for a password that the peer has proved.
    pub(crate) fn resolved(&self, credentials: Credentials) -> Credentials {
        let is_stand_in =
            self.is_member && credentials.password.as_deref() == Some(PROVED_PASSWORD);
        match &self.options.cluster_user {
            Some(member) if is_stand_in && member.user == credentials.user => member.clone(),
            _ => credentials,
        }
    }

    /// Asks the host to check the credentials of a request.
    pub(crate) fn log_in(&mut self, request: Pending, sent: Credentials, out: &mut Outbound) {
        let credentials = self.resolved(sent);
        self.is_member_login = self.options.cluster_user.as_ref() == Some(&credentials);
        self.is_anonymous_login = credentials == Credentials::default();
        self.login = Some(request);
        out.login = Some(Login {
            credentials,
            exchanged: None,
            takes_over: None,
            ticket: LOGIN,
        });
    }

    /// The pending login has succeeded.
    pub(crate) fn login_succeeded(&mut self, identity: Identity, out: &mut Outbound) {
        let now = self.read_at;
        match self.login.take() {
            Some(Pending::Connect(check)) => {
                self.has_connected = true;
                self.reveal_topology(now, out);
                self.check_for_failover(now, &check, out);
            }
            Some(_) if self.is_passive() => {
                self.is_logged_in = true;
                self.send_to_active_broker(out);
            }
            request @ Some(_) => {
                self.login = request;
                self.route_or_open(identity, out);
            }
            None => {}
        }
    }

    /// The pending login has failed.
    pub(crate) fn login_refused(&mut self, refusal: &Refusal, out: &mut Outbound) {
        match (self.login.take(), refusal) {
            (None, _) => {}
            // After an exception the client would give up. After this it tries its next address, as often as it is set to.
            (Some(Pending::Connect(_)), Refusal::LoginUnavailable(_)) => {
                self.answer_failover_check(false, out);
            }
            (Some(request), _) => {
                self.refuse_session(refusal::exception(refusal), refusal.to_string(), out);
                if let Pending::Connect(_) = request {
                    self.is_closed = true;
                    out.close = Some(Close::Refused(refusal.to_string()));
                }
            }
        }
    }
}
