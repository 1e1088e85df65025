// SPDX-License-Identifier: Apache-2.0
//! The messages of deleted queues, which leave memory a portion per turn so that no turn is long.

use hind_model::id::{MessageId, QueueId};

use crate::journal::Liveness;
use crate::queue::Queue;
use crate::store::state::State;

/// Messages that leave at a time.
const PORTION: usize = 2_048;

impl State {
    /// Takes over a deleted queue and removes the first portion of its messages.
    pub(crate) fn add_deleted_backlog(&mut self, mut queue: Box<Queue>, live: &mut Liveness) {
        let id = queue.id();
        queue.clear_consumers();
        self.deleted_queues.insert(id, queue);
        // Recovery runs no job that would remove the rest. A backup must not hold on to large bodies, because it would ask
        // the active broker for files that are deleted there.
        match self.counting || self.is_replica && self.large.is_unused() {
            true => self.clear(id, self.portion(), live),
            false => self.clear(id, usize::MAX, live),
        }
    }

    /// Removes the next messages: one portion of a long queue, or those of many short ones.
    pub(crate) fn clear_deleted_backlog(&mut self, live: &mut Liveness) {
        while let Some(id) = self.deleted_queues.keys().next().copied() {
            self.clear(id, self.portion(), live);
            if self.work.is_exhausted() || self.deleted_queues.contains_key(&id) {
                return;
            }
        }
    }

    /// Removes all messages of the deleted queues.
    pub(crate) fn clear_all_deleted_backlogs(&mut self, live: &mut Liveness) {
        while let Some(id) = self.deleted_queues.keys().next().copied() {
            self.clear(id, usize::MAX, live);
        }
    }

    fn portion(&self) -> usize {
        PORTION.min(self.work.portion())
    }

    fn clear(&mut self, id: QueueId, limit: usize, live: &mut Liveness) {
        let Some(mut queue) = self.deleted_queues.remove(&id) else {
            return;
        };
        let messages: Vec<MessageId> = queue.entries().map(|(id, _)| id).take(limit).collect();
        self.work.spend_each(messages.len());
        for message in messages {
            let Some(entry) = queue.take(message) else {
                continue;
            };
            self.large.release_of(&entry.message);
            self.uncharge(queue.address_id(), message, &entry);
            if entry.paged.is_none() && queue.logs(&entry.message) {
                self.unlog(id, message, live);
            }
        }
        if !queue.is_empty() {
            self.deleted_queues.insert(id, queue);
        }
    }

    /// The deleted queues that still have messages in memory.
    #[doc(hidden)]
    pub fn deleted(&self) -> impl Iterator<Item = &Queue> {
        self.deleted_queues.values().map(|queue| &**queue)
    }

    /// Whether messages of deleted queues are still in memory.
    pub(crate) fn has_deleted_backlog(&self) -> bool {
        !self.deleted_queues.is_empty()
    }
}
