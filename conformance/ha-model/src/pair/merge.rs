// SPDX-License-Identifier: Apache-2.0
//! The merge of a set-aside tail into the log of the active broker (§8).

use super::broker::{Broker, Role};
use super::log::{Content, Record};
use super::step::{Detail, Rule};
use super::successors::Successors;
use crate::mutant::Mutant;
use crate::side::Side;

impl Successors<'_> {
    /// Merges the records in order, each after its predecessor has passed the gate; then deletes the tail (M6, M7).
    pub(super) fn merge(&mut self) {
        let Some(side) = self.merge_target() else {
            return;
        };
        let target = &self.state[side];
        for &record in self.own.set_aside.records() {
            let content = record.content();
            if self.has(Mutant::TailAcksDropped) && content.is_consumer_ack() {
                continue;
            }
            if !self.is_duplicate(record, target) {
                return self.inject(content, side);
            }
            if !self.has_passed_gate(content, target) {
                return;
            }
        }
        self.change(Rule::DeleteTail, |own| own.set_aside.truncate(0));
    }

    /// The serving broker that takes this broker's tail: the peer, or this broker itself (M8, M10).
    fn merge_target(&self) -> Option<Side> {
        let (own, peer) = (self.own, self.peer);
        let side = if own.set_aside.is_empty() {
            return None;
        } else if own.is_replicating() && peer.role == Role::Active && peer.in_session {
            self.side.peer()
        } else if own.role == Role::Active {
            self.side
        } else {
            return None;
        };
        self.model.serves(&self.state[side]).then_some(side)
    }

    /// M4. Every record of the model has a duplicate id, its [`Content`].
    fn is_duplicate(&self, record: Record, target: &Broker) -> bool {
        let content = record.content();
        target.log.records().iter().any(|present| {
            let same_content = present.content() == content;
            if self.has(Mutant::DedupWithoutHolder) {
                let same_type = present.content().is_consumer_ack() == content.is_consumer_ack();
                same_content || (same_type && present.epoch() == record.epoch())
            } else if self.has(Mutant::MergeNoDedup) {
                same_content && present.epoch() == target.epoch
            } else {
                same_content
            }
        })
    }

    fn has_passed_gate(&self, content: Content, target: &Broker) -> bool {
        let gate = if self.has(Mutant::AsideEarlyDelete) {
            target.log.len()
        } else {
            self.model.gate(target)
        };
        target.log.prefix_contains(gate, content) || self.has(Mutant::DedupWithoutHolder)
    }

    /// M6: a merged record is an ordinary record of the target's epoch.
    fn inject(&mut self, content: Content, side: Side) {
        let mut next = *self.state;
        let target = &mut next[side];
        if target.log.has_capacity_for(1) {
            target.log.push(Record::new(target.epoch, side, content));
            let rule = if side == self.side {
                Rule::MergeOwn
            } else {
                Rule::Merge
            };
            self.push_with(rule, Detail::Content(content), next);
        }
    }
}
