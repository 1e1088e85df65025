// SPDX-License-Identifier: Apache-2.0
//! Rules for the loss of the replica or of the active broker without an arbiter (§6, R4), and the hand-over (S7, C9).

use super::Policy;
use super::broker::{Message, Progress, Role};
use super::identity::Host;
use super::state::{Register, State};
use super::step::Rule;
use super::successors::Successors;
use crate::mark::Mark;
use crate::mutant::Mutant;

impl Successors<'_> {
    pub(super) fn failover_rules(&mut self) {
        if let (Some(lost), None) = (self.own.may_be_in, self.own.replica) {
            self.shrink(lost.host());
            self.stop_serving();
        }
        if let Role::Probing(lost) = self.own.role {
            self.take_over(lost);
            self.end_wait(lost);
        }
    }

    /// Under `safe` the active broker waits out the lost replica's right; under `safe-standby` it needs a proof of death.
    fn shrink(&mut self, lost: Host) {
        let role = self.state[lost].role;
        let is_over = match self.model.policy {
            Policy::Standby => role == Role::Down,
            _ => role != Role::Probing(self.host) || self.has(Mutant::ClosedPortIsDeath),
        };
        if is_over || !self.own.has_granted_right {
            self.enter(Rule::Shrink, Some(lost), self.own.epoch + 1);
        }
    }

    fn stop_serving(&mut self) {
        if self.model.policy == Policy::Standby && self.own.has_granted_right {
            let mut next = *self.state;
            next.restart(self.model.policy, self.host);
            self.push(Rule::StopServing, None, next);
        }
    }

    /// Under `safe` any broker that is not active may refuse a connection (§18). Under `safe-standby` the replica waits
    /// only for the lease that it has granted.
    fn take_over(&mut self, lost: Host) {
        let active = &self.state[lost];
        let has_right = match self.model.policy {
            Policy::Standby => !active.has_granted_right || active.may_be_in != Some(self.own.id),
            _ => active.role != Role::Active,
        };
        if has_right {
            self.enter(Rule::TakeOver, Some(lost), self.own.epoch + 1);
        }
    }

    /// R4. Under `safe` the right also expires.
    fn end_wait(&mut self, lost: Host) {
        for other in self.host.others() {
            let role = self.state[other].role;
            let counts = other == lost || role == Role::Active || self.has(Mutant::SpareEndsWait);
            if counts && role != Role::Down {
                self.change(Rule::EndWait, Some(other), |own| own.role = Role::Idle);
            }
        }
        if self.model.policy == Policy::Safe {
            self.change(Rule::LoseRight, None, |own| own.role = Role::Idle);
        }
    }

    /// The spares become idle with the active broker.
    pub(super) fn hand_over(&mut self) {
        let (host, own) = (self.host, self.own);
        if let Some(replica) = own.replica
            && replica.progress == Progress::In
            && replica.durable == own.log
            && own.synced == own.log
            && self.may_change_set()
            && let Some(mut next) = self.spend(|faults| &mut faults.hand_overs)
        {
            let (to, epoch) = (replica.id.host(), self.next_epoch());
            if self.model.policy == Policy::Arbiter {
                next.register = Register {
                    epoch,
                    holder: replica.id,
                    ..next.register
                };
            }
            for other in host.others().filter(|other| *other != to) {
                next.close_link(self.model.policy, host, other);
            }
            let own = &mut next[host];
            own.step_down();
            own.mark = Mark::Out;
            own.set_epoch(epoch);
            own.send(to, Message::HandOver { epoch });
            self.push(Rule::HandOver, Some(to), next);
        }
    }

    /// With an arbiter, the receiver has yet to claim.
    pub(super) fn receive_hand_over(&self, to: Host, epoch: u8, next: &mut State) {
        if next[to].role == Role::Counted(self.host) {
            match self.model.policy {
                Policy::Arbiter => next[to].role = Role::Idle,
                Policy::Safe | Policy::Standby => next.enter(to, epoch),
            }
        }
    }
}
