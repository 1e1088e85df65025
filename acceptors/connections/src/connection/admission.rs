// SPDX-License-Identifier: Apache-2.0
//! A connection before login: passes its credentials on, and keeps its account in the login budget up to date.

use std::sync::Arc;

use hind_ha::input::Input;
use hind_model::event::Event;
use hind_model::protocol::Login;

use super::throttled_login::{LoginSource, WAIT_MAX};
use super::{Connection, End, gone};

/// What rustls buffers for a client that does not read, in bytes.
const TRANSPORT_BUFFER: usize = 64 << 10;

/// How far a connection has come with its first login.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Admission {
    /// Ended by the machine's request to check credentials.
    AwaitingCredentials,
    /// Ended by [`Event::LoggedIn`] or [`Event::Refused`].
    AwaitingVerdict,
    /// The client has logged in, and the budget no longer applies.
    Admitted,
}

impl Connection {
    /// Has credentials checked; the verdict arrives as an event.
    pub(super) fn check_login(&mut self, login: Login) {
        if self.admission == Admission::AwaitingCredentials {
            self.admission = Admission::AwaitingVerdict;
        }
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
            peer: self.source,
            certificate: self.entrance.certificate.clone(),
        };
        let mailbox = Arc::clone(&self.registration.mailbox);
        if source.check((login, proof), mailbox, rejected, admitted)
            && let Some(handshake) = self.entrance.handshake.as_mut()
        {
            handshake.until = handshake.until.after(WAIT_MAX);
        }
    }

    /// Looks for the result of the login among the events that the machine is about to get.
    pub(super) fn detect_login_result(&mut self) {
        if self.admission != Admission::AwaitingVerdict {
            return;
        }
        for event in &self.events {
            match event {
                Event::LoggedIn(..) => {
                    self.admission = Admission::Admitted;
                    // From here on the protocol's own TTL or keep-alive applies.
                    self.entrance.handshake = None;
                    return self.wire.exempt();
                }
                Event::Refused(..) => self.admission = Admission::AwaitingCredentials,
                _ => {}
            }
        }
    }

    /// Updates the account at the end of a step.
    ///
    /// # Errors
    /// The budget is exhausted.
    pub(super) fn account_for_step(&self, has_read: bool, is_flushed: bool) -> Result<(), End> {
        let Some(account) = self.wire.account() else {
            return Ok(());
        };
        // A Core connection may exchange pings for ever without a login. Its machine keeps nothing of a whole frame except
        // credentials; the other protocols keep parts of their handshake outside `input`.
        let holds_nothing = self.may_stay_anonymous
            && self.input.is_empty()
            && self.admission == Admission::AwaitingCredentials;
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
