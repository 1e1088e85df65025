// SPDX-License-Identifier: Apache-2.0
//! Rules of one broker's process: client commands, fsync, crash and start.

use super::broker::Role;
use super::lease::GRANTOR_TICKS;
use super::log::{Content, Record};
use super::state::State;
use super::step::{Detail, Rule};
use super::successors::Successors;
use crate::mutant::Mutant;

impl Successors<'_> {
    /// A producer sends its messages in order and repeats each until it is acknowledged. A consumer acknowledges
    /// a message that has passed the gate. Duplicate detection keeps a repeated command out of the log.
    pub(super) fn accept_commands(&mut self) {
        let (model, state, own) = (self.model, self.state, self.own);
        let accepts = own.role == Role::Active && model.serves(own) && own.log.has_capacity_for(1);
        if !self.is_searching() || !accepts {
            return;
        }
        for message in 0..model.messages {
            let send = Content::send(message);
            let in_order = message == 0 || state.sent.contains(Content::send(message - 1));
            if in_order && !state.acknowledged.contains(send) && !own.log.contains(send) {
                let mut next = self.with_record(send);
                next.sent.insert(send);
                self.push_with(Rule::Send, Detail::Content(send), next);
            }
        }
        for message in 0..model.consumer_acks {
            let ack = Content::consumer_ack(message);
            let delivered = own
                .log
                .prefix_contains(model.gate(own), Content::send(message));
            if delivered && !own.log.contains(ack) {
                self.push_with(Rule::Consume, Detail::Content(ack), self.with_record(ack));
            }
        }
    }

    fn with_record(&self, content: Content) -> State {
        let record = Record::new(self.own.epoch, self.side, content);
        let mut next = *self.state;
        next[self.side].log.push(record);
        next
    }

    pub(super) fn fsync(&mut self) {
        if self.own.role != Role::Down && !self.own.is_synced() {
            self.change(Rule::Fsync, |own| own.synced = own.log.len());
        }
    }

    /// Any prefix of the unsynced records survives and stays unsynced (A6). A request may still reach the arbiter.
    pub(super) fn crash(&mut self) {
        if !self.is_searching() || self.own.role == Role::Down || self.state.faults.crashes == 0 {
            return;
        }
        for kept in self.own.synced..=self.own.log.len() {
            let mut next = *self.state;
            next.faults.crashes -= 1;
            let own = &mut next[self.side];
            own.log.truncate(kept);
            own.step_down();
            own.role = Role::Down;
            own.port_closed = self.model.closes_port;
            own.late_request = own.request.take().or(own.late_request);
            own.reply = None;
            next[self.side.peer()].drop_session_message();
            self.push_with(Rule::Crash, Detail::RecordsKept(kept), next);
        }
    }

    /// L4: a restarted broker assumes that it has just granted a lease. P1: an isolated broker does not start.
    pub(super) fn start(&mut self) {
        if self.own.role != Role::Down || self.own.isolated {
            return;
        }
        let assumes_grant = self.model.peer_lease && !self.has(Mutant::RestartForgetsGrant);
        self.change(Rule::Start, |own| {
            own.role = Role::Idle;
            if assumes_grant {
                own.lease.granted_ticks = GRANTOR_TICKS;
            }
        });
    }

    /// What P1 forbids.
    pub(super) fn activate_on_ping(&mut self) {
        if self.is_searching() && self.has(Mutant::PingerPermits) && self.own.is_unattached() {
            let model = self.model;
            self.change(Rule::ActivateOnPing, |own| {
                model.activate(own, own.epoch + 1);
                own.lease.held.ticks = model.full_lease().ticks;
            });
        }
    }
}
