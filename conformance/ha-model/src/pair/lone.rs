// SPDX-License-Identifier: Apache-2.0
//! Rules of a lone pair with the policy `safe` or `safe-standby` (§6).
//!
//! Under `safe` the replica holds a lease, granted by the active broker: the right to take over on a proof of death.
//! Under `safe-standby` the active broker holds one, granted by the replica: the right to serve.

use super::Kind;
use super::broker::{Broker, Check, Message, Role};
use super::lease::{Exchange, GRANTOR_TICKS};
use super::step::{Detail, Rule};
use super::successors::Successors;
use crate::mark::Mark;
use crate::mutant::Mutant;
use crate::side::Side;

impl Successors<'_> {
    pub(super) fn lone_rules(&mut self) {
        self.renew_right();
        self.send_counted_in();
        self.mark_late();
        self.shrink();
        self.prove_death();
        self.take_over();
        self.open_port();
        self.start_and_stop_rules();
    }

    /// The rules that need no lease.
    pub(super) fn mark_rules(&mut self) {
        self.send_counted_in();
        self.start_and_stop_rules();
    }

    fn start_and_stop_rules(&mut self) {
        self.activate_or_ask();
        self.hand_over();
        self.leave();
        self.deliver_message();
        self.deliver_consent();
    }

    fn standby_wins(&self) -> bool {
        self.model.kind == Kind::SafeStandby
    }

    fn renew_right(&mut self) {
        let is_counted = |broker: &Broker| is_in_sync_replica(broker) && broker.counted;
        if self.standby_wins() {
            let may_grant = is_counted(self.peer) || self.peer_stores_count_in();
            self.exchange_lease(is_in_sync_active(self.own), may_grant);
        } else {
            self.exchange_lease(is_counted(self.own), is_in_sync_active(self.peer));
        }
    }

    /// S4. A replica that rejoins before the set has shrunk is counted in again, too.
    fn send_counted_in(&mut self) {
        let own = self.own;
        let has_rejoined = self.has_replica() && own.peer_may_be_in && own.is_drained();
        if (self.may_count_in() || has_rejoined) && own.message.is_none() && !own.sent_counted_in {
            let marks_first = !self.has(Mutant::GrantBeforeMark);
            self.change(Rule::SendCountedIn, |own| {
                if marks_first {
                    own.mark = Mark::In;
                }
                own.peer_may_be_in = true;
                own.sent_counted_in = true;
                own.send(Message::CountedIn, own.epoch);
            });
        }
    }

    /// What S4 forbids.
    fn mark_late(&mut self) {
        let own = self.own;
        if self.has(Mutant::GrantBeforeMark) && is_in_sync_active(own) && own.mark == Mark::Sole {
            self.change(Rule::MarkLate, |own| own.mark = Mark::In);
        }
    }

    /// The active broker continues alone once the lost replica can no longer take over.
    fn shrink(&mut self) {
        let own = self.own;
        let peer_has_no_right = if self.standby_wins() {
            own.has_proof || self.has(Mutant::ShrinkLocalOnly)
        } else {
            self.grant_is_over() || own.has_proof
        };
        if is_in_sync_active(own) && !own.in_session && peer_has_no_right {
            self.change(Rule::Shrink, |own| {
                own.mark = Mark::Sole;
                own.continue_alone();
                own.has_proof = false;
            });
        }
    }

    fn grant_is_over(&self) -> bool {
        self.own.lease.granted_ticks == 0 || self.has(Mutant::ShrinkNoWait)
    }

    /// S6: the peer's process is gone while the session is open and this broker's lease still runs.
    fn prove_death(&mut self) {
        let own = self.own;
        if own.has_proof {
            return;
        }
        let is_holder = if self.standby_wins() {
            is_in_sync_active(own)
        } else {
            is_in_sync_replica(own)
        };
        let peer_is_down = self.peer.role == Role::Down;
        let is_reset = own.in_session && (self.is_refused() || self.has(Mutant::FalseReset));
        let ends_grant =
            self.has(Mutant::ClosedPortIsDeath) && !self.standby_wins() && is_in_sync_active(own);
        let has_use = (is_holder && own.lease.held.is_running()) || ends_grant;
        if is_reset && has_use && self.trusts_refusal() {
            self.change(Rule::ProveDeath, |own| {
                own.has_proof = true;
                own.in_session = false;
                own.lease.cancel_exchange();
                if own.role == Role::Replica {
                    own.role = Role::Idle;
                }
            });
        }
        let is_refused = peer_is_down && own.role != Role::Down && !own.in_session;
        if self.has(Mutant::ProofAnyTime) && is_refused && own.mark == Mark::In {
            self.change(Rule::ProveDeath, |own| own.has_proof = true);
        }
    }

    fn take_over(&mut self) {
        let own = self.own;
        let has_right = if self.standby_wins() {
            let counted = own.counted || self.has(Mutant::StandbyRestartCounts);
            (counted && self.grant_is_over()) || (self.has(Mutant::ProofAnyTime) && own.has_proof)
        } else {
            own.has_proof || (self.has(Mutant::TimeoutIsDeath) && own.counted)
        };
        if own.is_unattached() && own.mark == Mark::In && has_right {
            self.activate(Rule::TakeOver);
        }
    }

    /// The mark rules of a start: `SOLE` activates, `IN` asks the peer, `OUT` waits.
    fn activate_or_ask(&mut self) {
        let (own, peer) = (self.own, self.peer);
        if !own.is_unattached() {
            return;
        }
        if own.mark == Mark::Sole || (own.mark == Mark::In && self.has(Mutant::StaleStart)) {
            self.activate(Rule::Activate);
        }
        let is_asking = own.message.is_some() || peer.consent.is_some();
        let may_ask = peer.role != Role::Down && (self.is_searching() || !peer.is_active());
        if own.mark == Mark::In && !is_asking && may_ask && self.may_connect() {
            self.change(Rule::Ask, |own| own.send(Message::Ask, own.epoch));
        }
    }

    /// S7
    fn hand_over(&mut self) {
        let own = self.own;
        let may_send = own.in_session && own.message.is_none() && own.sent_counted_in;
        let caught_up = (own.peer_may_be_in && own.is_drained() && self.peer.mark == Mark::In)
            || self.has(Mutant::HandoverNoCatchUp);
        if own.role == Role::Frozen && may_send && caught_up {
            let resigns = !self.has(Mutant::HandoverResume);
            self.change(Rule::HandOver, |own| {
                own.send(Message::HandOver, own.epoch + 1);
                if resigns {
                    own.step_down();
                    own.mark = Mark::Out;
                    own.epoch += 1;
                }
            });
        }
    }

    /// S5: the replica drops its right and stops, but keeps its mark.
    fn leave(&mut self) {
        let may_leave = self.is_searching() && self.state.faults.leaves > 0;
        if !may_leave || !self.own.is_replicating() || self.own.message.is_some() {
            return;
        }
        let mut next = *self.state;
        next.faults.leaves -= 1;
        let own = &mut next[self.side];
        if !self.has(Mutant::LeaveKeepsRight) {
            own.step_down();
            own.role = Role::Down;
        }
        if self.has(Mutant::LeaveOutEarly) {
            own.mark = Mark::Out;
        }
        own.send(Message::Leave, own.epoch);
        if matches!(
            self.peer.message,
            Some(Message::CountedIn | Message::HandOver)
        ) {
            next[self.side.peer()].drop_message();
        }
        self.push(Rule::Leave, next);
    }

    /// This broker's message reaches the peer, which ignores it unless its state fits.
    fn deliver_message(&mut self) {
        let Some(message) = self.own.message else {
            return;
        };
        let epoch = self.own.message_epoch;
        let mut next = *self.state;
        next[self.side].drop_message();
        let peer = &mut next[self.side.peer()];
        match message {
            Message::CountedIn if peer.is_replicating() => self.receive_counted_in(peer, epoch),
            Message::HandOver if peer.is_replicating() && epoch > peer.epoch => {
                self.model.activate(peer, epoch);
            }
            Message::Leave if peer.is_active() && peer.in_session => receive_leave(peer),
            Message::Ask if self.peer_consents() => self.consent(peer, epoch),
            _ => {}
        }
        self.push_with(Rule::Deliver, Detail::Message(message), next);
    }

    /// S4. Under `safe-standby` the active broker may hold a lease from now on, so the replica's grant starts.
    fn receive_counted_in(&self, replica: &mut Broker, epoch: u8) {
        replica.mark = Mark::In;
        replica.epoch = replica.epoch.max(epoch);
        replica.counted = true;
        if self.standby_wins() && !self.has(Mutant::CountInNoGrace) {
            replica.lease.granted_ticks = GRANTOR_TICKS;
        }
    }

    /// The guard of S1.
    fn peer_consents(&self) -> bool {
        let rank = |side: Side| {
            let broker = &self.state[side];
            (
                broker.mark,
                broker.epoch,
                broker.log.len(),
                side == Side::Primary,
            )
        };
        let peer = self.peer;
        peer.is_unattached()
            && peer.mark != Mark::Sole
            && peer.message != Some(Message::HandOver)
            && (rank(self.side) > rank(self.side.peer()) || self.has(Mutant::AskNoRank))
    }

    /// The effect of S1. A repeated `Ask` gets the same epoch.
    fn consent(&self, broker: &mut Broker, asker_epoch: u8) {
        let is_repeated = broker.mark == Mark::Out && broker.epoch > asker_epoch;
        let epoch = broker.epoch.max(asker_epoch) + u8::from(!is_repeated);
        if !self.has(Mutant::AskNoPromise) {
            broker.mark = Mark::Out;
            broker.epoch = epoch;
        }
        broker.has_proof = false;
        broker.counted = false;
        broker.check = Check::None;
        broker.lease.granted_ticks = 0;
        broker.consent = Some(epoch);
    }

    /// S2: this broker's consent reaches the peer.
    fn deliver_consent(&mut self) {
        if let Some(epoch) = self.own.consent {
            let mut next = *self.state;
            next[self.side].consent = None;
            if self.peer.is_unattached() && self.peer.mark == Mark::In {
                self.model.activate(&mut next[self.side.peer()], epoch);
            }
            self.push_with(Rule::Deliver, Detail::Consent, next);
        }
    }
}

fn is_in_sync_active(broker: &Broker) -> bool {
    broker.is_active() && broker.peer_may_be_in
}

fn is_in_sync_replica(broker: &Broker) -> bool {
    broker.role == Role::Replica && broker.mark == Mark::In
}

/// S5: the replica has dropped its right, so the active broker continues alone at once.
fn receive_leave(active: &mut Broker) {
    active.mark = Mark::Sole;
    active.continue_alone();
    active.in_session = false;
    active.sent_counted_in = false;
    active.replica_durable = 0;
    active.lease.exchange = Exchange::None;
}
