// SPDX-License-Identifier: Apache-2.0
//! A connection before login: passes its credentials on, keeps its deadline, and keeps its account in the login budget up to date.
//!
//! The JMS clients of OpenWire and Core can connect long before they log in. Such a client has no fixed deadline while it sends
//! heartbeats, but a new connection can [displace](crate::socket::displacement) it.

use std::sync::Arc;
use std::time::Duration;

use hind_ha::input::Input;
use hind_model::event::Event;
use hind_model::protocol::Login;
use hind_model::security::login::LoginStage;
use hind_model::time::{Instant, Now};

use super::throttled_login::{LoginSource, WAIT_MAX};
use super::{Connection, End, Protocol, gone};
use crate::socket::displacement::Protection;

/// What rustls buffers for a client that does not read, in bytes.
const TRANSPORT_BUFFER: usize = 64 << 10;
/// Before a login, a longer TTL counts as none.
const TTL_MAX: Duration = Duration::from_secs(3600);

/// How far a connection has come with its first login.
#[derive(Debug)]
pub(super) struct Admission {
    stage: LoginStage,
    /// When the client's input last ended with a whole frame.
    heartbeat: Instant,
    /// The logins that the client has tried.
    attempts: u32,
    /// Ended by [`Event::LoggedIn`] or [`Event::Refused`].
    awaits_verdict: bool,
    /// A login has waited for the throttle. That postpones the deadline only once.
    was_throttled: bool,
    /// The connection outlasts a refused login, and its machine keeps nothing of it.
    may_retry: bool,
}

impl Admission {
    pub fn new(protocol: Option<Protocol>, now: Instant) -> Self {
        Self {
            stage: LoginStage::Handshake,
            heartbeat: now,
            attempts: 0,
            awaits_verdict: false,
            was_throttled: false,
            may_retry: protocol.is_some_and(Protocol::opens_sessions_later),
        }
    }

    /// Whether the connection only waits for its client to begin a login.
    const fn is_idle(&self) -> bool {
        matches!(self.stage, LoginStage::Deferred(_))
            && !self.awaits_verdict
            && (self.attempts == 0 || self.may_retry)
    }
}

impl Connection {
    /// Has credentials checked; the verdict arrives as an event.
    pub(super) fn check_login(&mut self, login: Login) {
        let (turn, id) = (
            Arc::clone(&self.registration.context.turn),
            self.registration.id,
        );
        // Queued credentials can outlive the connection. They stay charged until the check ends.
        let account = self.wire.account().cloned();
        let rejected = move |user| {
            drop(account);
            turn.submit(Input::Rejected(id, user));
        };
        let proof = self.machine.login_proof();
        let admitted = self.await_verdict(&login, proof);
        let source = LoginSource {
            throttle: &self.registration.context.throttle,
            checker: &self.entrance.desk,
            peer: self.registration.observer.client.remote.map(|it| it.ip()),
            certificate: self.entrance.certificate.clone(),
        };
        let mailbox = Arc::clone(&self.registration.mailbox);
        let is_throttled = source.check((login, proof), mailbox, rejected, admitted);
        if let Some(admission) = &mut self.admission {
            admission.attempts = admission.attempts.saturating_add(1);
            admission.awaits_verdict = true;
            admission.was_throttled |= is_throttled;
        }
    }

    /// Looks for the result of the login among the events that the machine is about to get.
    pub(super) fn detect_login_result(&mut self) {
        let Some(admission) = self.admission.as_mut().filter(|it| it.awaits_verdict) else {
            return;
        };
        for event in &self.events {
            match event {
                Event::LoggedIn(..) => return self.admit(),
                Event::Refused(..) => admission.awaits_verdict = false,
                _ => {}
            }
        }
    }

    /// From here on only the protocol's own TTL or keep-alive applies.
    pub(super) fn admit(&mut self) {
        self.admission = None;
        self.wire.exempt();
    }

    /// Notes what the machine has made of its input.
    pub(super) fn follow_login_stage(&mut self, has_read: bool, now: Now) {
        let Some(admission) = &mut self.admission else {
            return;
        };
        admission.stage = match self.machine.login_stage() {
            LoginStage::Member => return self.admit(),
            LoginStage::Deferred(ttl) => LoginStage::Deferred(ttl.filter(|it| *it <= TTL_MAX)),
            LoginStage::Handshake => LoginStage::Handshake,
        };
        if has_read && self.input.is_empty() {
            admission.heartbeat = now.monotonic;
        }
        // Only the first attempt is protected, or wrong passwords would keep a connection from being displaced.
        let protection = match admission.attempts {
            1 if admission.awaits_verdict => Protection::Login,
            _ if admission.is_idle() => Protection::Idle,
            _ => return,
        };
        if let Some(account) = self.wire.account() {
            account.candidate.protect(protection);
        }
    }

    /// When the connection is closed unless its client has logged in.
    pub(super) fn login_deadline(&self) -> Option<Instant> {
        let (admission, handshake) = (self.admission.as_ref()?, self.entrance.handshake?);
        let until = match admission.stage {
            // Without security, a login would prove nothing.
            LoginStage::Deferred(_) if !self.registration.context.is_secured => return None,
            // The machine closes a silent client sooner. This ends one that never finishes its frame.
            LoginStage::Deferred(Some(ttl)) => {
                admission.heartbeat.after(ttl).after(handshake.timeout)
            }
            _ => handshake.until,
        };
        Some(match admission.was_throttled {
            true => until.after(WAIT_MAX),
            false => until,
        })
    }

    /// # Errors
    /// The deadline of the login has passed.
    pub(super) fn check_login_deadline(&self, now: Now) -> Result<(), End> {
        let is_due = self.login_deadline().is_some_and(|it| it <= now.monotonic);
        let Some(handshake) = self.entrance.handshake.filter(|_| is_due) else {
            return Ok(());
        };
        Err(match self.admission.as_ref().map(|it| it.stage) {
            Some(LoginStage::Deferred(None)) => End::Refused(format!(
                "the client has not logged in within the handshake-timeout of {:?}, and its TTL is off or above {TTL_MAX:?}, so \
                 the connection is closed; let the client log in at once or send heartbeats",
                handshake.timeout
            )),
            _ => End::HandshakeTimeout(handshake.timeout),
        })
    }

    /// Updates the account at the end of a step.
    ///
    /// # Errors
    /// The budget is exhausted.
    pub(super) fn account_for_step(&self, has_read: bool, is_flushed: bool) -> Result<(), End> {
        let Some(account) = self.wire.account() else {
            return Ok(());
        };
        // An idle machine keeps nothing of a heartbeat. Others keep parts of their handshake outside `input`.
        let holds_nothing =
            self.input.is_empty() && self.admission.as_ref().is_some_and(|it| it.is_idle());
        if has_read && holds_nothing {
            account.clear();
        }
        let unsent = match is_flushed {
            true => 0,
            false => self.outbox.bytes() + TRANSPORT_BUFFER,
        };
        account.set_output(unsent).map_err(gone)
    }
}
