// SPDX-License-Identifier: Apache-2.0
//! Non-destructive queues: every consumer is given every message, and none takes it away (manual, chapter Non-Destructive
//! Queues).
//!
//! What consumers say of deliveries means nothing here, except that a message that is rejected goes to the dead-letter
//! address, for all of them. Of what came from pages only what somebody has yet to see stays in memory.

use hind_model::command::Outcome;
use hind_model::id::{MessageId, PageId, QueueId};

use super::consumer::{ConsumerKey, Settled};
use super::page_cursor::{Place as InPage, Purpose};
use super::{Place, Queue};
use crate::engine::Engine;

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
    pub(super) fn taken_of(&self, mut settled: Settled, outcome: Outcome) -> Settled {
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
    fn left_in_pages(&self, all: bool) -> Vec<MessageId> {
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

impl Engine {
    /// A consumer has come. If it is to see everything, reading in pages begins anew, and until that has come to them it
    /// sees no later messages.
    pub(super) fn read_anew(&mut self, id: QueueId) {
        let queue = self.state.queues.get_mut(id);
        let Some(queue) = queue.filter(|queue| queue.options.non_destructive) else {
            return;
        };
        let pages = self.state.pages.after(queue.address_id(), PageId(0));
        let mut pages = pages.filter(|(_, page)| page.left(id) > 0);
        let Some(first) = pages.next().map(|(_, page)| page.first) else {
            return;
        };
        drop(pages);
        queue.cursor.read_before = Some(first);
        queue.cursor.is_anew = true;
        for message in queue.left_in_pages(true) {
            self.state.take_off(id, message);
        }
    }

    /// Makes room for what consumers of a non-destructive queue have yet to see in pages: the rest stays there.
    pub(super) fn leave_in_pages(&mut self, id: QueueId) {
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        if std::mem::take(&mut queue.cursor.is_anew) {
            queue.cursor.next = InPage::default();
        }
        let stays = queue.options.non_destructive && queue.cursor.in_memory.messages > 0;
        if !stays || self.has_room(id, Purpose::Next) {
            return;
        }
        let queue = self.state.queues.get(id);
        let left = queue.map(|queue| queue.left_in_pages(false));
        for message in left.unwrap_or_default() {
            self.state.take_off(id, message);
        }
    }

    /// Reading anew has come to this message, or (`None`) to the end: consumers see so much.
    pub(super) fn show_up_to(&mut self, id: QueueId, message: Option<MessageId>) {
        let queue = self.state.queues.get_mut(id);
        let cursor = |queue: &Queue| queue.cursor.read_before.is_some() && !queue.cursor.is_anew;
        if let Some(queue) = queue.filter(|queue| cursor(queue)) {
            queue.cursor.read_before = message.map(|message| MessageId(message.0 + 1));
            self.mark_dirty(id);
        }
    }
}
