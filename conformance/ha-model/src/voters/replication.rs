// SPDX-License-Identifier: Apache-2.0
//! Rules of the replication session and of changes to the in-sync set (§4, §7).

use super::state::{Channel, Role};
use super::step::Rule;
use super::successors::Successors;
use crate::mutant::Mutant;
use crate::side::SideSet;

/// A search starts no count-in after so many changes in one epoch, which keeps the state space finite.
const CHANGES_MAX: u8 = 3;

impl Successors<'_> {
    pub(super) fn write(&mut self) {
        if self.is_searching() && self.own.records < self.model.records_max {
            self.change(Rule::Write, |own| own.records += 1);
        }
    }

    pub(super) fn replicate(&mut self) {
        let (own, peer) = (self.own, self.peer);
        if own.in_session && peer.is_replicating() && peer.records < own.records {
            let mut next = *self.state;
            next[self.side.peer()].records = own.records;
            self.push(Rule::Replicate, next);
        }
    }

    /// A broker joins only an epoch at least as high as any it knows, and drops the records that the active lacks.
    pub(super) fn accept_join(&mut self) {
        let (own, peer) = (self.own, self.peer);
        let epoch_fits =
            peer.highest_epoch() <= own.epoch || self.model.has(Mutant::JoinLowerEpoch);
        if !own.in_session && !peer.in_session && peer.role == Role::Idle && epoch_fits {
            let mut next = *self.state;
            next[self.side].in_session = true;
            let replica = &mut next[self.side.peer()];
            replica.in_session = true;
            replica.highest_seen = replica.highest_seen.max(own.epoch);
            replica.records = replica.records.min(own.records);
            self.push(Rule::AcceptJoin, next);
        }
    }

    /// Shrink (C5) and count-in (A3), one change at a time.
    pub(super) fn change_in_sync_set(&mut self) {
        let (model, side, own, peer) = (self.model, self.side, self.own, self.peer);
        let is_request = |channel: &Channel| matches!(channel, Channel::Request(_));
        if own.proposed.is_some() || own.channels.iter().any(is_request) {
            return;
        }
        if !own.in_session && own.gated {
            self.change(Rule::Shrink, |own| {
                if model.has(Mutant::ShrinkUnvoted) {
                    own.gated = false;
                    own.in_sync = SideSet::only(side);
                } else {
                    model.propose(own, side, SideSet::only(side));
                }
            });
        }
        let caught_up = own.in_session && peer.in_session && peer.records == own.records;
        let within_scope = own.change < CHANGES_MAX || !self.is_searching();
        if caught_up && !own.in_sync.contains(side.peer()) && within_scope {
            self.change(Rule::CountIn, |own| {
                own.gated |= !model.has(Mutant::GrowUngated);
                model.propose(own, side, SideSet::BOTH);
            });
        }
    }

    /// A2: the session closed during a count-in that a majority may have accepted, so a shrink must supersede it.
    pub(super) fn abort_count_in(&mut self) {
        let (model, side, own) = (self.model, self.side, self.own);
        let within_scope = own.change <= CHANGES_MAX || !self.is_searching();
        if own.proposed == Some(SideSet::BOTH) && !own.in_session && within_scope {
            self.change(Rule::AbortCountIn, |own| {
                own.change += 1;
                model.propose(own, side, SideSet::only(side));
            });
        }
    }

    /// Each broker closes its own end: the first after a timeout, which is a fault, the second when it notices.
    pub(super) fn close_session(&mut self) {
        if !self.own.in_session {
            return;
        }
        let mut next = *self.state;
        next[self.side].in_session = false;
        if !self.peer.in_session {
            self.push(Rule::NoticeClose, next);
        } else if self.is_searching() && next.faults.link_failures > 0 {
            next.faults.link_failures -= 1;
            self.push(Rule::LosePeer, next);
        }
    }

    /// A5: an active broker steps down when its peer knows a higher epoch.
    pub(super) fn fence(&mut self) {
        let (own, peer) = (self.own, self.peer);
        let peer_connects = peer.role != Role::Down && !peer.in_session;
        if own.role == Role::Active && peer_connects && peer.highest_epoch() > own.epoch {
            self.change(Rule::Fence, |own| {
                own.highest_seen = own.highest_seen.max(peer.highest_epoch());
                own.step_down();
            });
        }
    }
}
