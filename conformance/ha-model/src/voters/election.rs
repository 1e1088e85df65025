// SPDX-License-Identifier: Apache-2.0
//! Rules of the two-phase vote (§7), on the broker's side.

use super::Voters;
use super::state::{Broker, Channel, Role};
use super::step::Rule;
use super::successors::Successors;
use super::voter::{Register, Reply, Request, VOTERS};
use crate::mutant::Mutant;
use crate::side::{Side, SideSet};

impl Voters {
    /// The voters that the broker at `side` asks, and how many of their votes it needs.
    fn quorum(&self, side: Side) -> (std::ops::Range<usize>, u32) {
        if self.has(Mutant::SizeTwoOwnSeat) {
            (0..2, 1)
        } else if self.has(Mutant::DynamicElectorate) && side == Side::Backup {
            (1..2, 1)
        } else if self.has(Mutant::OneVoteEnough) {
            (0..VOTERS, 1)
        } else {
            (0..VOTERS, 2)
        }
    }

    fn broadcast(&self, broker: &mut Broker, side: Side, request: Request) {
        let (voters, _) = self.quorum(side);
        broker.granted_by = 0;
        broker.channels[voters].fill(Channel::Request(request));
    }

    /// Asks the voters to accept `in_sync` as the next change of the active broker's epoch.
    pub(super) fn propose(&self, broker: &mut Broker, side: Side, in_sync: SideSet) {
        let value = Register {
            epoch: broker.epoch,
            change: broker.change + 1,
            in_sync,
        };
        broker.proposed = Some(in_sync);
        self.broadcast(broker, side, Request::Accept(value));
    }
}

impl Successors<'_> {
    /// A broker without a session may campaign at any time; while healing, only if its peer is not active.
    pub(super) fn campaign(&mut self) {
        let may_campaign = self.state.faults.campaigns > 0
            && (self.is_searching() || self.peer.role != Role::Active);
        if self.own.role != Role::Idle || self.own.in_session || !may_campaign {
            return;
        }
        let mut next = *self.state;
        if self.is_searching() {
            next.faults.campaigns -= 1;
        }
        let own = &mut next[self.side];
        let epoch = (own.highest_epoch() / 2 + 1) * 2 + self.side as u8;
        own.role = Role::Preparing;
        own.epoch = epoch;
        own.newest_accepted = Register::default();
        self.model
            .broadcast(own, self.side, Request::Prepare { epoch });
        self.push(Rule::Campaign, next);
    }

    /// A candidate may time out at any time; while healing, only if no message is in flight.
    pub(super) fn withdraw(&mut self) {
        if matches!(self.own.role, Role::Preparing | Role::Proposing)
            && (self.is_searching() || self.own.channels == [Channel::Empty; VOTERS])
        {
            self.change(Rule::Withdraw, Broker::step_down);
        }
    }

    /// The message between this broker and `voter` arrives.
    pub(super) fn deliver(&mut self, voter: usize) {
        match self.own.channels[voter] {
            Channel::Request(request) if self.state.voters[voter].is_up => {
                let mut next = *self.state;
                let reply = next.voters[voter].handle(self.side, request, self.model.mutants);
                next[self.side].channels[voter] = Channel::Reply(reply);
                self.push_with(Rule::HandleRequest, Some(voter), next);
            }
            Channel::Reply(reply) => {
                let mut next = *self.state;
                next[self.side].channels[voter] = Channel::Empty;
                self.apply_reply(&mut next[self.side], voter, reply);
                self.push_with(Rule::ReceiveReply, Some(voter), next);
            }
            Channel::Request(_) | Channel::Empty => {}
        }
    }

    fn apply_reply(&self, own: &mut Broker, voter: usize, reply: Reply) {
        own.highest_seen = own.highest_seen.max(reply.epoch());
        let is_current = reply.epoch() == own.epoch;
        match (own.role, reply) {
            (Role::Preparing, Reply::Promised { accepted, .. }) if is_current => {
                if !accepted.is_older_than(own.newest_accepted) {
                    own.newest_accepted = accepted;
                }
                self.count_vote(own, voter);
            }
            (Role::Proposing, Reply::Accepted { change: 0, .. }) if is_current => {
                self.count_vote(own, voter);
            }
            (Role::Active, Reply::Accepted { change, .. })
                if is_current && own.proposed.is_some() && change == own.change + 1 =>
            {
                self.count_vote(own, voter);
            }
            (Role::Preparing | Role::Proposing, Reply::Refused { .. }) => own.step_down(),
            (Role::Active, Reply::Refused { epoch }) if epoch > own.epoch => own.step_down(),
            _ => {}
        }
    }

    /// Counts the vote; a majority completes the phase that the broker is in.
    fn count_vote(&self, own: &mut Broker, voter: usize) {
        let (_, majority) = self.model.quorum(self.side);
        own.granted_by |= 1 << voter;
        if own.granted_by.count_ones() < majority {
            return;
        }
        match own.role {
            Role::Preparing => self.complete_prepare(own),
            Role::Proposing => self.activate(own),
            _ => {
                own.in_sync = own
                    .proposed
                    .take()
                    .expect("votes are counted for a proposal");
                own.change += 1;
                own.gated = own.in_sync.contains(self.side.peer());
            }
        }
    }

    /// C4: a candidate outside the newest in-sync set gives up.
    fn complete_prepare(&self, own: &mut Broker) {
        let is_eligible = own.newest_accepted.in_sync.contains(self.side);
        if !is_eligible && !self.model.has(Mutant::StaleCandidate) {
            own.step_down();
        } else if self.model.has(Mutant::PromiseBinds) {
            self.activate(own);
        } else {
            let value = Register {
                epoch: own.epoch,
                change: 0,
                in_sync: SideSet::only(self.side),
            };
            own.role = Role::Proposing;
            self.model.broadcast(own, self.side, Request::Accept(value));
        }
    }

    /// A4: a new active broker is alone in the in-sync set.
    fn activate(&self, own: &mut Broker) {
        own.role = Role::Active;
        own.in_sync = SideSet::only(self.side);
    }
}
