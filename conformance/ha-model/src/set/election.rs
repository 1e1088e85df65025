// SPDX-License-Identifier: Apache-2.0
//! Rules by which an idle broker becomes active without an arbiter (S1, S2, D4, R1, R2, R6).

use super::Policy;
use super::broker::{Broker, Message, Role};
use super::identity::{BrokerId, Host, IdSet};
use super::state::State;
use super::step::Rule;
use super::successors::Successors;
use crate::mark::Mark;
use crate::mutant::Mutant;

impl Successors<'_> {
    pub(super) fn election_rules(&mut self) {
        if self.own.role != Role::Idle {
            return;
        }
        match self.own.mark {
            Mark::Sole => self.enter(Rule::Activate, None, self.own.epoch + 1),
            Mark::In => self.host.others().for_each(|other| self.ask(other)),
            Mark::Out => (self.host.others()).for_each(|other| self.claim_if_both_out(other)),
        }
    }

    /// R1
    fn relies_on(&self, candidate: &Broker, id: BrokerId) -> bool {
        candidate.is_last_peer(id) || self.has(Mutant::ReplacedReplicaElected)
    }

    /// `Ask` and S1 as one step, if the other broker consents. A repeated `Ask` gets the same epoch.
    fn ask(&mut self, other: Host) {
        let (own, asked) = (self.own, &self.state[other]);
        let may_send = own.message_to(other).is_none() && asked.message_to(self.host).is_none();
        if !may_send || !self.relies_on(own, asked.id) || !self.consents(asked) {
            return;
        }
        let mut next = *self.state;
        let asked = &mut next[other];
        if asked.mark != Mark::Out || asked.epoch <= own.epoch {
            asked.mark = Mark::Out;
            asked.set_epoch(asked.epoch.max(own.epoch) + 1);
            asked.promised_to = Some(own.id);
        }
        let epoch = asked.epoch;
        asked.send(self.host, Message::Consent { epoch });
        self.push(Rule::Ask, Some(other), next);
    }

    /// The guard of S1, with R2.
    fn consents(&self, asked: &Broker) -> bool {
        let own = self.own;
        let rank = |it: &Broker| (it.mark, it.epoch, it.log.end(), tie_breaker(it));
        let both = IdSet::only(own.id).with(asked.id);
        let knows_successor = asked.history.names_other_from(own.epoch + 1, both);
        let may_have_known = asked.history.is_empty()
            && asked.epoch > own.epoch
            && asked.promised_to != Some(own.id);
        asked.role == Role::Idle
            && rank(own) > rank(asked)
            && (!knows_successor || self.has(Mutant::ConsentIgnoresSuccessor))
            && (!may_have_known || self.has(Mutant::ConsentWithoutHistory))
    }

    /// S2
    pub(super) fn receive_consent(&self, to: Host, epoch: u8, next: &mut State) {
        let candidate = &self.state[to];
        let is_waiting = candidate.role == Role::Idle && candidate.mark == Mark::In;
        if is_waiting && self.relies_on(candidate, self.own.id) {
            next.enter(to, epoch.max(candidate.epoch + 1));
        }
    }

    /// D4
    fn claim_if_both_out(&mut self, other: Host) {
        let peer = &self.state[other];
        if peer.mark == Mark::Out && self.has_better_copy(peer) && !self.may_have_successor(peer) {
            let epoch = self.own.epoch.max(peer.epoch) + 1;
            self.enter(Rule::ClaimBetterCopy, Some(other), epoch);
        }
    }

    /// R6: whether a third broker may have been counted in since this broker last met `peer`.
    ///
    /// A peer without a history has given up its files to join some broker. If its epoch is this broker's, only a
    /// register can show that it was no third one.
    pub(super) fn may_have_successor(&self, peer: &Broker) -> bool {
        let (own, has_arbiter) = (self.own, self.model.policy == Policy::Arbiter);
        let names_third = own.history.last_peer(own.id).is_none_or(|(since, last)| {
            let known = IdSet::only(own.id).with(peer.id).with(last);
            own.history.names_other_from(since, known)
                || peer.history.names_other_from(since, known)
                || (has_arbiter && !self.state.register.in_sync.is_within(known))
        });
        let may_have_known =
            peer.history.is_empty() && peer.epoch >= own.epoch + u8::from(has_arbiter);
        (names_third || may_have_known) && !self.has(Mutant::SpareClaimsLostData)
    }

    /// D4: whether `peer` is the idle last peer and holds less. A broker that was never in sync holds nothing.
    pub(super) fn has_better_copy(&self, peer: &Broker) -> bool {
        let copy = |it: &Broker| {
            let epoch = it.log.last_epoch().filter(|_| it.history.names(it.id));
            epoch.map(|epoch| (epoch, it.log.end()))
        };
        let own = self.own;
        peer.role == Role::Idle
            && own.is_last_peer(peer.id)
            && copy(own).is_some()
            && (copy(own), tie_breaker(own)) > (copy(peer), tie_breaker(peer))
    }
}

/// The configured primary wins a tie, and then the higher broker id.
fn tie_breaker(broker: &Broker) -> (bool, BrokerId) {
    (broker.id.host() == Host::A, broker.id)
}
