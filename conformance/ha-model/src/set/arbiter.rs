// SPDX-License-Identifier: Apache-2.0
//! Rules of a set with an arbiter (§5, D4, R6). A request and its answer are one step.

use super::Policy;
use super::broker::{Broker, Role};
use super::identity::{BrokerId, IdSet};
use super::state::Register;
use super::step::Rule;
use super::successors::Successors;
use crate::mark::Mark;
use crate::mutant::Mutant;

impl Successors<'_> {
    pub(super) fn arbiter_rules(&mut self) {
        let own = self.own;
        match own.role {
            Role::Idle => self.claim(),
            // C3
            Role::Claiming => self.enter(Rule::Serve, None, self.state.register.epoch),
            Role::Active if own.is_suspended => self.renew(),
            Role::Active => self.lose_lease(),
            _ => {}
        }
        // C5
        if let (Some(lost), None) = (own.may_be_in, own.replica)
            && self.may_change_set()
        {
            self.enter(Rule::Shrink, Some(lost.host()), self.next_epoch());
        }
    }

    /// Whether the arbiter, if any, accepts a `Set` of this active broker.
    pub(super) fn may_change_set(&self) -> bool {
        self.model.policy != Policy::Arbiter || self.state.register.holder == self.own.id
    }

    pub(super) fn next_epoch(&self) -> u8 {
        self.own.epoch.max(self.state.register.epoch) + 1
    }

    pub(super) fn sole_register(&self, epoch: u8) -> Register {
        Register {
            epoch,
            holder: self.own.id,
            in_sync: IdSet::only(self.own.id),
        }
    }

    /// C8
    pub(super) fn register_with(&self, replica: BrokerId) -> Register {
        let register = self.state.register;
        let in_sync = IdSet::only(self.own.id).with(replica);
        Register {
            epoch: register.epoch + u8::from(register.in_sync == in_sync),
            in_sync,
            ..register
        }
    }

    /// C2, D4
    fn claim(&mut self) {
        let state = self.state;
        let holds_lease = |it: &Broker| it.serves() || it.role == Role::Claiming;
        if state.brokers.iter().any(holds_lease) {
            return;
        }
        let is_member = state.register.in_sync.contains(self.own.id);
        let replaced = (self.host.others()).find(|other| self.replaces(&state[*other]));
        let (rule, other) = match replaced {
            _ if is_member || self.has(Mutant::StaleCandidate) => (Rule::Claim, None),
            Some(_) => (Rule::ClaimBetterCopy, replaced),
            None => return,
        };
        let mut next = *state;
        next.register = self.sole_register(self.next_epoch());
        next[self.host].role = Role::Claiming;
        self.push(rule, other, next);
    }

    /// D4: the peer lacks the data that the register stands for.
    fn replaces(&self, peer: &Broker) -> bool {
        self.has_better_copy(peer)
            && (peer.log.end() == 0 || !self.state.register.in_sync.contains(peer.id))
            && !self.may_have_successor(peer)
    }

    /// L4: the lease expires only if neither the arbiter nor the replica renews it.
    fn lose_lease(&mut self) {
        if let Some(mut next) = self.spend(|faults| &mut faults.link_failures) {
            if let Some(replica) = self.own.replica {
                next.close_link(Policy::Arbiter, self.host, replica.id.host());
            }
            next[self.host].is_suspended = true;
            self.push(Rule::LoseLease, None, next);
        }
    }

    /// C7
    fn renew(&mut self) {
        if self.may_change_set() {
            return self.change(Rule::Renew, None, |own| own.is_suspended = false);
        }
        let mut next = *self.state;
        next.restart(Policy::Arbiter, self.host);
        next[self.host].mark = Mark::Out;
        self.push(Rule::GiveWay, None, next);
    }
}
