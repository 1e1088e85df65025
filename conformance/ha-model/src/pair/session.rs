// SPDX-License-Identifier: Apache-2.0
//! Rules of the replication session that hold for every kind (§4).

use super::Kind;
use super::broker::{Broker, Check, Role};
use super::lease::Exchange;
use super::register::Operation;
use super::step::{Detail, Rule};
use super::successors::Successors;
use crate::mark::Mark;
use crate::mutant::Mutant;

impl Successors<'_> {
    /// Each broker closes its own end: the first after a timeout, which is a fault unless a broker is isolated,
    /// the second when it notices.
    pub(super) fn close_session(&mut self) {
        let is_fault = self.peer.in_session && self.state.is_connected();
        let may_fail = self.is_searching() && self.state.faults.link_failures > 0;
        if !self.own.in_session || (is_fault && !may_fail) {
            return;
        }
        let mut next = *self.state;
        let own = &mut next[self.side];
        own.in_session = false;
        own.sent_counted_in = false;
        // A lease that is requested from the arbiter does not depend on the session.
        if self.model.kind.uses_marks() || own.lease.exchange != Exchange::None {
            own.lease.cancel_exchange();
        }
        if own.role == Role::Replica {
            own.role = Role::Idle;
        }
        if self.has(Mutant::ShrinkLocalOnly) && own.is_active() {
            own.peer_may_be_in = false;
            own.gated = false;
        }
        next[self.side.peer()].drop_session_message();
        if is_fault {
            next.faults.link_failures -= 1;
            self.push(Rule::LosePeer, next);
        } else {
            self.push(Rule::NoticeClose, next);
        }
    }

    /// Whether this broker is active and both ends of the session with its replica are open.
    pub(super) fn has_replica(&self) -> bool {
        self.own.is_active() && self.own.in_session && self.peer.is_replicating()
    }

    /// A record may leave before the local fsync (§3).
    pub(super) fn replicate(&mut self) {
        if self.has_replica()
            && let Some(record) = self.own.log.records().get(usize::from(self.peer.log.len()))
        {
            let mut next = *self.state;
            next[self.side.peer()].log.push(*record);
            self.push(Rule::Replicate, next);
        }
    }

    /// `Join` and `JoinAt` as one step (§3, S3, M1).
    pub(super) fn join(&mut self) {
        if !self.may_join() {
            return;
        }
        let (own, peer) = (self.own, self.peer);
        let fork = own.log.common_len(&peer.log);
        if !own.set_aside.has_capacity_for(own.log.len() - fork) {
            return;
        }
        // Only after a split brain may a broker with a higher epoch join; the winner takes one above it (§6).
        let epoch = if own.epoch > peer.epoch {
            own.epoch + 1
        } else {
            peer.epoch
        };
        let mut next = *self.state;
        for broker in &mut next.brokers {
            broker.epoch = epoch;
            broker.in_session = true;
            broker.drop_message();
            broker.consent = None;
        }
        self.become_replica(&mut next[self.side], fork);
        let active = &mut next[self.side.peer()];
        active.replica_durable = fork;
        active.sent_counted_in = false;
        active.has_proof &= self.has(Mutant::ProofOutlivesJoin);
        if !self.has(Mutant::CheckOutlivesJoin) {
            next.brokers
                .iter_mut()
                .for_each(|broker| broker.check = Check::None);
        }
        self.push(Rule::Join, next);
    }

    fn may_join(&self) -> bool {
        let (own, peer) = (self.own, self.peer);
        let is_claiming = own
            .request
            .is_some_and(|request| request.operation.activates())
            || own.reply.is_some_and(|reply| reply.operation.activates());
        own.is_unattached()
            && peer.role == Role::Active
            && !peer.in_session
            && self.may_connect()
            && (peer.epoch >= own.epoch || self.model.kind.may_split())
            && (!is_claiming || self.has(Mutant::JoinWhileClaiming))
    }

    fn become_replica(&self, broker: &mut Broker, fork: u8) {
        if !self.has(Mutant::TailDiscarded) {
            for record in &broker.log.records()[usize::from(fork)..] {
                broker.set_aside.push(*record);
            }
        }
        broker.log.truncate(fork);
        broker.synced = fork;
        broker.role = Role::Replica;
        broker.port_closed = self.model.closes_port;
        broker.has_proof = false;
        broker.counted = false;
        broker.lease.exchange = Exchange::None;
        if !self.model.kind.has_arbiter() {
            broker.lease.held.ticks = 0;
        }
        if !self.has(Mutant::JoinKeepsMark) {
            broker.mark = Mark::Out;
        }
    }

    /// A5: an active broker that sees a higher epoch steps down.
    pub(super) fn fence(&mut self) {
        let peer = self.peer;
        let peer_fences = match self.model.kind {
            Kind::Lock | Kind::Witness => peer.is_active() || peer.role == Role::Idle,
            Kind::SafeActive | Kind::SafeStandby => peer.is_active(),
            Kind::Available | Kind::NetworkCheck => false,
        };
        if self.own.is_active() && peer_fences && peer.epoch > self.own.epoch {
            self.change(Rule::Fence, Broker::step_down);
        }
    }

    /// A hand-over (C9, S7) starts with a freeze, which ends if the session closes.
    pub(super) fn freeze(&mut self) {
        let own = self.own;
        let may_hand_over = self.is_searching()
            && self.state.faults.hand_overs > 0
            && self.model.kind != Kind::Available;
        if may_hand_over && own.role == Role::Active && own.in_session {
            let mut next = *self.state;
            next.faults.hand_overs -= 1;
            next[self.side].role = Role::Frozen;
            self.push(Rule::Freeze, next);
        }
        if own.role == Role::Frozen && !own.in_session {
            self.change(Rule::Unfreeze, |own| own.role = Role::Active);
        }
    }

    /// A3 (2): acknowledgements wait for a replica from its join on, and no longer if it leaves before its count-in.
    pub(super) fn switch_gate(&mut self) {
        let own = self.own;
        if !own.is_active() || own.peer_may_be_in || own.gated == own.in_session {
            return;
        }
        let enabled = if own.in_session {
            !self.has(Mutant::GrowUngated)
        } else {
            own.request
                .is_none_or(|request| request.operation != Operation::CountIn)
        };
        if enabled {
            let mut next = *self.state;
            next[self.side].gated = own.in_session;
            self.push_with(Rule::SwitchGate, Detail::Gated(own.in_session), next);
        }
    }

    /// A3 (1) to (3): the replica has joined, acknowledgements wait for it, and it has caught up.
    pub(super) fn may_count_in(&self) -> bool {
        let own = self.own;
        let caught_up = own.is_synced() && own.replica_durable >= own.synced;
        self.has_replica()
            && !own.peer_may_be_in
            && (own.gated || self.has(Mutant::GrowUngated))
            && (caught_up || self.has(Mutant::GrowEarly))
    }
}
