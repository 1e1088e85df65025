// SPDX-License-Identifier: Apache-2.0
//! Non-destructive queues: every consumer receives every message, and the message stays (manual, chapter
//! Non-Destructive Queues).
//!
//! Outcomes are ignored, except that a rejected message goes to the dead-letter address and so leaves for all
//! consumers. A depaged message stays in memory only while some consumer has yet to receive it.

use hind_model::command::Outcome;
use hind_model::id::MessageId;

use super::consumer::Settled;
use super::{Place, Queue};
use crate::consumer_key::ConsumerKey;

impl Queue {
    /// Whether every consumer scans the queue, even one without a filter.
    pub(super) fn is_scanned_by_all(&self) -> bool {
        self.groups.is_some() || self.options.non_destructive
    }

    /// Moves a consumer's scan past a message that it has received and that stays on the queue.
    pub(super) fn scan_past(&mut self, key: ConsumerKey, id: MessageId) {
        let Some(entry) = self.entries.get(id) else {
            return;
        };
        let priority = entry.message.priority.min(9);
        let level = usize::from(priority);
        if let Some(consumer) = self.consumers.get_mut(&key) {
            consumer.returned.remove(&(9 - priority, id));
            consumer.scanned[level] = id.max(consumer.scanned[level]);
        }
        let scanned_max = self.scanned_max.get_or_insert_default();
        scanned_max[level] = id.max(scanned_max[level]);
    }

    /// The settled messages that the outcome applies to.
    pub(crate) fn taken_of(&self, mut settled: Settled, outcome: Outcome) -> Settled {
        if self.options.non_destructive && outcome != Outcome::Rejected {
            let is_taken = |id: &MessageId| {
                let entry = self.entries.get(*id);
                entry.is_some_and(|entry| entry.place == Place::Delivering)
            };
            settled.retain(|id| is_taken(id));
        }
        settled
    }

    /// The depaged messages that every consumer has scanned past; with `all`, also the other ready ones.
    pub(crate) fn left_in_pages(&self, all: bool) -> Vec<MessageId> {
        let mut left = Vec::new();
        for level in 0..10 {
            let consumers = self.consumers.values();
            let least = consumers.map(|consumer| consumer.scanned[level]).min();
            let ready = self.ready.after(level, MessageId(0));
            let passed = ready.take_while(|id| all || Some(*id) <= least);
            left.extend(passed.filter(|id| self.entries[*id].paged.is_some()));
        }
        let is_offered = |id: &MessageId| {
            let mut consumers = self.consumers.values();
            consumers.any(|consumer| consumer.returned.iter().any(|(_, other)| other == id))
        };
        left.retain(|id| !is_offered(id));
        left
    }
}
