// SPDX-License-Identifier: Apache-2.0
//! Rules of one broker's process, disk and links: the clients' messages and the faults.

use super::broker::{Broker, Message, Role};
use super::history::Log;
use super::identity::Host;
use super::step::Rule;
use super::successors::Successors;

impl Successors<'_> {
    pub(super) fn process_rules(&mut self) {
        if self.own.role == Role::Down {
            return self.change(Rule::Start, None, |own| own.role = Role::Idle);
        }
        self.accept_message();
        self.stall_or_fsync();
        self.crash();
        self.give_up_files();
        for other in self.host.others() {
            self.break_link(other);
        }
    }

    fn accept_message(&mut self) {
        let message = Log::message_of(self.own.epoch);
        let may_send = self.is_searching() && self.state.messages > 0;
        if may_send && self.own.serves() && !self.own.log.covers(message) {
            let mut next = *self.state;
            next.messages -= 1;
            next[self.host].log.add(message);
            self.push(Rule::Send, None, next);
        }
    }

    fn stall_or_fsync(&mut self) {
        if self.own.is_stalled {
            self.change(Rule::Fsync, None, |own| own.is_stalled = false);
        } else if let Some(mut next) = self.spend(|faults| &mut faults.stalls) {
            next[self.host].is_stalled = true;
            self.push(Rule::Stall, None, next);
        }
    }

    fn crash(&mut self) {
        if let Some(mut next) = self.spend(|faults| &mut faults.crashes) {
            next.crash(self.model.policy, self.host);
            self.push(Rule::Crash, None, next);
        }
    }

    /// M1: a broker that is about to join cannot cut its log, or is too far behind. D7: a replica finds damage, and
    /// sends `Leave` first. Each takes a new id, and keeps only its epoch and its promise.
    fn give_up_files(&mut self) {
        let (host, own) = (self.host, self.own);
        let active = host.others().find(|other| own.is_replica_of(*other));
        if (active.is_some() || host.others().any(|other| self.may_join(other)))
            && let Some(id) = own.id.renewed()
            && let Some(mut next) = self.spend(|faults| &mut faults.give_ups)
        {
            next[host] = Broker {
                role: Role::Idle,
                id,
                epoch: own.epoch,
                promised_to: own.promised_to,
                ..Broker::default()
            };
            if let Some(active) = active {
                next[host].send(active, Message::Leave);
            }
            self.push(Rule::GiveUp, None, next);
        }
    }

    /// Only a link on which something depends can fail noticeably.
    fn break_link(&mut self, other: Host) {
        if (self.host as u8) < other as u8
            && let Some(mut next) = self.spend(|faults| &mut faults.link_failures)
        {
            next.close_link(self.model.policy, self.host, other);
            if next.brokers != self.state.brokers {
                self.push(Rule::BreakLink, Some(other), next);
            }
        }
    }
}
