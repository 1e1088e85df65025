// SPDX-License-Identifier: Apache-2.0
//! Non-destructive queues: every consumer is given every message, and none takes it away (manual, chapter Non-Destructive
//! Queues).
//!
//! What consumers say of deliveries means nothing here, except that a message that is rejected goes to the dead-letter
//! address, for all of them. Of what came from pages only what somebody has yet to see stays in memory.

use hind_model::command::Outcome;
use hind_model::id::MessageId;

use super::consumer::Settled;
use super::{Place, Queue};
use crate::consumer_key::ConsumerKey;

impl Queue {
    /// Whether each consumer looks through the queue for what it is to be given, whatever it takes.
    pub(super) fn is_looked_through(&self) -> bool {
        self.groups.is_some() || self.options.non_destructive
    }

    /// A consumer is shown a message that stays: it has looked past it.
    pub(super) fn pass_by(&mut self, key: ConsumerKey, id: MessageId) {
        let Some(entry) = self.entries.get(&id) else {
            return;
        };
        let priority = entry.message.priority.min(9);
        let level = usize::from(priority);
        if let Some(consumer) = self.consumers.get_mut(&key) {
            consumer.returned.remove(&(9 - priority, id));
            consumer.scanned[level] = id.max(consumer.scanned[level]);
        }
        self.scanned_max[level] = id.max(self.scanned_max[level]);
    }

    /// Of deliveries that a consumer has settled so, those that this changes anything about.
    pub(crate) fn taken_of(&self, mut settled: Settled, outcome: Outcome) -> Settled {
        if self.options.non_destructive && outcome != Outcome::Rejected {
            let is_taken = |id: &MessageId| {
                let entry = self.entries.get(id);
                entry.is_some_and(|entry| entry.place == Place::Delivering)
            };
            settled.retain(|id| is_taken(id));
        }
        settled
    }

    /// Messages that came from pages and that every consumer has looked past; with `all`, also those that one has not.
    pub(crate) fn left_in_pages(&self, all: bool) -> Vec<MessageId> {
        let mut left = Vec::new();
        for level in 0..10 {
            let consumers = self.consumers.values();
            let least = consumers.map(|consumer| consumer.scanned[level]).min();
            let ready = self.ready.after(level, MessageId(0));
            let passed = ready.take_while(|id| all || Some(*id) <= least);
            left.extend(passed.filter(|id| self.entries[id].paged.is_some()));
        }
        let is_offered = |id: &MessageId| {
            let mut consumers = self.consumers.values();
            consumers.any(|consumer| consumer.returned.iter().any(|(_, other)| other == id))
        };
        left.retain(|id| !is_offered(id));
        left
    }
}
