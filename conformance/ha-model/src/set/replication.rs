// SPDX-License-Identifier: Apache-2.0
//! Rules for the replica's place: joining, the count-in, spares and displacement (A3, S3, S4, R3, R5).

use super::Policy;
use super::broker::{Broker, Message, Progress, Replica, Role};
use super::identity::Host;
use super::state::State;
use super::step::Rule;
use super::successors::Successors;
use crate::mark::Mark;
use crate::mutant::Mutant;

impl Successors<'_> {
    pub(super) fn replication_rules(&mut self) {
        for other in self.host.others() {
            self.join(other);
            self.send_vacancy(other);
        }
        if let Some(replica) = self.own.replica {
            self.replicate(replica.id.host());
            self.count_in(replica);
            self.displace(replica);
        }
    }

    /// A5. `Join` follows every earlier message of the link.
    pub(super) fn may_join(&self, other: Host) -> bool {
        let (own, active) = (self.own, &self.state[other]);
        own.role == Role::Idle
            && active.role == Role::Active
            && active.epoch >= own.epoch
            && own.message_to(other).is_none()
            && active.message_to(self.host).is_none()
    }

    /// S3, then `Join` and its answer as one step: `JoinAt`, or `Spare` (R5).
    fn join(&mut self, other: Host) {
        if !self.may_join(other) {
            return;
        }
        let (id, active) = (self.own.id, &self.state[other]);
        if !active.log.covers(self.own.log) {
            return self.change(Rule::Cut, Some(other), |own| {
                own.log = own.log.common(active.log);
                own.synced = own.synced.common(active.log);
            });
        }
        let mut next = *self.state;
        let own = &mut next[self.host];
        own.mark = Mark::Out;
        own.set_epoch(active.epoch);
        own.history = active.history;
        if !self.has_vacancy(active) && (active.replica.is_some() || active.may_be_in != Some(id)) {
            own.role = Role::Spare(other);
            own.send(other, Message::Leave);
            return self.push(Rule::JoinAsSpare, Some(other), next);
        }
        own.role = Role::Following(other);
        next[other].has_granted_right = false;
        next[other].replica = Some(Replica {
            id,
            progress: Progress::Following,
            durable: self.own.synced,
        });
        self.push(Rule::Join, Some(other), next);
    }

    /// R3
    fn has_vacancy(&self, active: &Broker) -> bool {
        let is_sole = active.may_be_in.is_none() || self.has(Mutant::ReplaceBeforeShrink);
        active.replica.is_none() && is_sole
    }

    /// R5. The delay is any number of steps.
    fn send_vacancy(&mut self, other: Host) {
        let is_due = self.has_vacancy(self.own) && !self.has(Mutant::NoVacancy);
        if is_due && self.state[other].role == Role::Spare(self.host) {
            let mut next = *self.state;
            next[other].role = Role::Idle;
            self.push(Rule::SendVacancy, Some(other), next);
        }
    }

    fn replicate(&mut self, to: Host) {
        let replica = &self.state[to];
        if replica.is_replica_of(self.host) && replica.log != self.own.log {
            let mut next = *self.state;
            next[to].log = self.own.log;
            self.push(Rule::Replicate, Some(to), next);
        }
    }

    /// A3 (2) to (4) as one step; then the register, if any, and `CountedIn`.
    fn count_in(&mut self, replica: Replica) {
        let to = replica.id.host();
        match replica.progress {
            Progress::Following if replica.durable.covers(self.state.acknowledged) => {
                self.change(Rule::MarkIn, Some(to), |own| {
                    own.mark = Mark::In;
                    own.history.count_in(own.epoch, replica.id);
                    own.may_be_in = Some(replica.id);
                    own.set_progress(Progress::Counting);
                });
            }
            Progress::Counting if self.may_change_set() => {
                let mut next = *self.state;
                if self.model.policy == Policy::Arbiter {
                    next.register = self.register_with(replica.id);
                }
                let own = &mut next[self.host];
                own.has_granted_right = true;
                own.set_progress(Progress::Told);
                own.send(to, Message::CountedIn);
                self.push(Rule::SendCountedIn, Some(to), next);
            }
            _ => {}
        }
    }

    /// S4, with the answer `Counted`.
    pub(super) fn receive_counted_in(&self, to: Host, next: &mut State) {
        let replica = &mut next[to];
        if replica.role == Role::Following(self.host) {
            replica.role = Role::Counted(self.host);
            replica.mark = Mark::In;
            replica.history = self.own.history;
            next[self.host].set_progress(Progress::In);
        }
    }

    /// R5: a spare has to become the replica, at any step of the present one's count-in.
    fn displace(&mut self, replica: Replica) {
        let (to, spare) = (replica.id.host(), Role::Spare(self.host));
        let has_spare = self.state.brokers.iter().any(|it| it.role == spare);
        let may_send = replica.progress != Progress::Displaced && self.own.message_to(to).is_none();
        if has_spare
            && may_send
            && let Some(mut next) = self.spend(|faults| &mut faults.displacements)
        {
            let own = &mut next[self.host];
            own.set_progress(Progress::Displaced);
            own.send(to, Message::Spare);
            if self.has(Mutant::DisplaceWithoutLeave) {
                release_replica(own);
            }
            self.push(Rule::Displace, Some(to), next);
        }
    }

    /// The replica drops its right and keeps its mark, as in S5.
    pub(super) fn receive_spare(&self, replica: &mut Broker) {
        if replica.is_replica_of(self.host) {
            replica.role = Role::Spare(self.host);
            replica.send(self.host, Message::Leave);
        }
    }

    /// S5. The `Leave` of a spare changes nothing.
    pub(super) fn receive_leave(&self, active: &mut Broker) {
        if active.replica_at(self.host).is_some() {
            release_replica(active);
        } else if self.has(Mutant::SpareLeaveCounts) && active.replica.is_none() {
            active.has_granted_right = false;
        }
    }
}

fn release_replica(active: &mut Broker) {
    active.replica = None;
    active.has_granted_right = false;
}
