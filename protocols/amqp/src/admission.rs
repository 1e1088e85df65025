// SPDX-License-Identifier: Apache-2.0
//! The admission of a broker connection whose open frame states a [run](hind_model::run).

use hind_model::protocol::Outbound;
use hind_model::run::{self, RunOrder};
use hind_model::time::Now;

use crate::connection::{Connection, State};
use crate::fault::{Fault, Scope, condition};
use crate::handshake::open_session;

/// The condition with which a copy's connection is closed.
pub(crate) const REFUSED: &str = "hind:duplicate-node-id";

impl Connection {
    pub(crate) fn run_order(&mut self, now: Now, order: RunOrder, out: &mut Outbound) {
        let condition = match (order, &mut self.state) {
            (RunOrder::Admit(_), State::AwaitingContainer(channels)) => {
                if let Some(identity) = self.routing.admit(channels.identity.clone()) {
                    open_session(identity, &channels.remote_open, out);
                }
                return;
            }
            (RunOrder::Admit(_), _) => return,
            (RunOrder::Ask, state) => {
                // Any input counts as the answer. A connection without a session is still in its handshake.
                self.is_asked = true;
                if let State::Open(channels) = state {
                    channels.ask_for_echo(now, out);
                }
                return;
            }
            (RunOrder::Refuse, _) => REFUSED,
            (RunOrder::Drop, _) => condition::FORCED,
        };
        let fault = Fault::refused(Scope::Connection, condition, run::NOT_KEPT.to_owned());
        self.fail(now, &fault, out);
    }
}
