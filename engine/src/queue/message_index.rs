// SPDX-License-Identifier: Apache-2.0
//! Finds the ready messages that may match a selector without examining the others.
//!
//! The scans that use the index also build it, within their budgets. A new message costs nothing until a scan needs it.

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use smallvec::SmallVec;

use super::ready::Ready;
use super::{Entry, Queue};
use crate::id_map::IdMap;
use crate::selector_index::{Idleness, IndexedFields, Key, Keys, Term};

/// A queue is indexed by the terms of a selector once that has rejected so many messages in a row.
pub(super) const INDEXED_AFTER: usize = 32;

/// What the index reads of its queue.
#[derive(Clone, Copy)]
pub(super) struct ReadyMessages<'a> {
    pub ids: &'a Ready,
    pub entries: &'a IdMap<MessageId, Entry>,
}

/// The ready messages of a queue by the values of some fields.
///
/// *Invariant*: `ids` lists exactly the ready messages up to `covered`, under each of their keys.
#[derive(Debug, Default)]
pub(super) struct MessageIndex {
    fields: IndexedFields,
    /// Per priority level.
    covered: [MessageId; 10],
    ids: OrderedSet<(Key, u8, MessageId)>,
    pub idleness: Idleness,
}

impl MessageIndex {
    /// Whether it has the fields of all these terms.
    pub fn covers(&self, terms: &[Term]) -> bool {
        terms.iter().all(|it| self.fields.covers(it))
    }

    /// Notes that a message has become ready, or has ceased to be.
    pub fn set_ready(&mut self, message: &Message, is_ready: bool) {
        let priority = message.priority.min(9);
        if message.id > self.covered[usize::from(priority)] {
            return;
        }
        for key in self.fields.keys_of(message) {
            match is_ready {
                true => self.ids.insert((key, priority, message.id)),
                false => self.ids.remove(&(key, priority, message.id)),
            };
        }
    }

    /// An id from `after` on, such that no ready message of the level between the two meets all terms. It is the highest such
    /// id unless the budget runs out.
    pub fn skip(
        &mut self,
        ready: ReadyMessages<'_>,
        terms: &[Term],
        level: usize,
        after: MessageId,
        budget: &mut usize,
    ) -> MessageId {
        if self.fields.add(terms) {
            (self.covered, self.ids) = Default::default();
        }
        let terms = terms.iter().filter(|it| self.fields.covers(it));
        let terms: SmallVec<[&Term; 4]> = terms.collect();
        if terms.is_empty() {
            return after;
        }
        self.idleness.note_use();
        if let Some(skipped) = self.skip_covered(&terms, level, after, budget) {
            return skipped;
        }
        for id in ready.ids.after(level, self.covered[level]) {
            if *budget == 0 {
                break;
            }
            let keys = self.cover(&ready.entries[id].message);
            *budget = budget.saturating_sub(1 + 2 * keys.len());
            if id > after && terms.iter().all(|it| it.has_any(&keys)) {
                return MessageId(id.0 - 1);
            }
        }
        after.max(self.covered[level])
    }

    /// [`MessageIndex::skip`] among the covered messages. `None`: none of those meets the terms.
    fn skip_covered(
        &self,
        terms: &[&Term],
        level: usize,
        mut after: MessageId,
        budget: &mut usize,
    ) -> Option<MessageId> {
        loop {
            let (mut earliest, mut latest) = (MessageId(u64::MAX), after);
            for term in terms {
                *budget = budget.saturating_sub(term.keys.len());
                let firsts = term.keys.iter();
                let first = (firsts.filter_map(|it| self.first(*it, level as u8, after))).min()?;
                (earliest, latest) = (earliest.min(first), latest.max(first));
            }
            after = MessageId(latest.0 - 1);
            if earliest == latest || *budget == 0 {
                return Some(after);
            }
        }
    }

    fn first(&self, key: Key, priority: u8, after: MessageId) -> Option<MessageId> {
        let from = (key, priority, MessageId(after.0 + 1));
        let first = self.ids.range(from..).next()?;
        ((first.0, first.1) == (key, priority)).then_some(first.2)
    }

    /// Adds the next message of its level, and returns its keys.
    fn cover(&mut self, message: &Message) -> Keys {
        let (priority, keys) = (message.priority.min(9), self.fields.keys_of(message));
        self.covered[usize::from(priority)] = message.id;
        let entries = keys.iter().map(|it| (*it, priority, message.id));
        self.ids.extend(entries);
        keys
    }

    /// Checks the invariant; for the simulator and tests.
    pub fn check(&self, queue: &Queue) {
        let mut expected = Self::default();
        for message in queue.ready_entries().map(|it| &*it.message) {
            let priority = message.priority.min(9);
            if message.id <= self.covered[usize::from(priority)] {
                let keys = self.fields.keys_of(message).into_iter();
                (expected.ids).extend(keys.map(|it| (it, priority, message.id)));
            }
        }
        let is_right = self.ids.iter().eq(&expected.ids);
        assert!(is_right, "{}: the index of messages", queue.name());
    }
}
