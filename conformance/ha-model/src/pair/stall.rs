// SPDX-License-Identifier: Apache-2.0
//! Rules of a broker whose disk hangs (§19).
//!
//! The stall itself needs no rule: the search may put off an fsync or a durable step for as long as it likes.

use super::Kind;
use super::broker::{Message, Role};
use super::step::Rule;
use super::successors::Successors;
use crate::mutant::Mutant;

impl Successors<'_> {
    /// H4, in any state: H2 and H3 only decide whether it helps. Unlike a crash, it keeps every record and frees the lock at once.
    pub(super) fn withdraw(&mut self) {
        let may_withdraw = self.is_searching() && self.state.faults.withdrawals > 0;
        if !may_withdraw || self.own.role == Role::Down {
            return;
        }
        let mut next = *self.state;
        next.faults.withdrawals -= 1;
        if self.model.kind == Kind::Lock && next.arbiter.register.holder == self.side {
            next.arbiter.lease_ticks = 0;
        }
        let own = &mut next[self.side];
        if self.has(Mutant::ServesAfterWithdrawal) && own.is_active() {
            own.port_closed = true;
            return self.push(Rule::Withdraw, next);
        }
        if self.model.kind.uses_marks() && own.is_replicating() && own.message.is_none() {
            own.send(Message::Leave, own.epoch);
        }
        own.step_down();
        own.role = Role::Down;
        own.port_closed = self.model.closes_port;
        own.late_request = own.request.take().or(own.late_request);
        own.reply = None;
        next[self.side.peer()].drop_session_message();
        self.push(Rule::Withdraw, next);
    }

    /// H5: the replica has received `CountedIn`, and its disk has yet to store the mark.
    pub(super) fn peer_stores_count_in(&self) -> bool {
        let is_in_flight = self.own.message == Some(Message::CountedIn);
        self.model.faults.withdrawals > 0 && is_in_flight && self.peer.is_replicating()
    }
}
