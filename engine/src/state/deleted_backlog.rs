// SPDX-License-Identifier: Apache-2.0
//! The messages of deleted queues, which leave memory a portion per turn so that no turn is long.

use hind_model::id::{AddressId, MessageId, QueueId};

use crate::queue::Queue;
use crate::state::State;
use crate::storage::Liveness;

/// Messages that leave in one turn.
const PORTION: usize = 2_048;

impl State {
    /// Takes over a deleted queue and removes the first portion of its messages.
    pub(crate) fn add_deleted_backlog(&mut self, mut queue: Box<Queue>, live: &mut Liveness) {
        let id = queue.id();
        queue.clear_consumers();
        self.deleted_queues.insert(id, queue);
        self.clear(id, PORTION, live);
    }

    /// Removes the next portion of messages.
    pub(crate) fn clear_deleted_backlog(&mut self, live: &mut Liveness) {
        if let Some(id) = self.deleted_queues.keys().next().copied() {
            self.clear(id, PORTION, live);
        }
    }

    /// Removes all messages of the deleted queues of one address, or of all addresses.
    pub(crate) fn clear_all_deleted_backlogs(
        &mut self,
        of: Option<AddressId>,
        live: &mut Liveness,
    ) {
        let deleted_queues = self.deleted();
        let wanted = deleted_queues.filter(|queue| of.is_none_or(|of| queue.address_id() == of));
        for id in wanted.map(Queue::id).collect::<Vec<_>>() {
            self.clear(id, usize::MAX, live);
        }
    }

    fn clear(&mut self, id: QueueId, limit: usize, live: &mut Liveness) {
        let Some(mut queue) = self.deleted_queues.remove(&id) else {
            return;
        };
        let messages: Vec<MessageId> = queue.entries().map(|(id, _)| id).take(limit).collect();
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
    pub(super) fn deleted(&self) -> impl Iterator<Item = &Queue> {
        self.deleted_queues.values().map(|queue| &**queue)
    }

    /// Whether messages of deleted queues are still in memory.
    pub(crate) fn has_deleted_backlog(&self) -> bool {
        !self.deleted_queues.is_empty()
    }

    /// Whether a deleted queue of this address still has messages in memory.
    pub(crate) fn has_deleted_backlog_of(&self, address: AddressId) -> bool {
        let mut deleted_queues = self.deleted_queues.values();
        deleted_queues.any(|queue| queue.address_id() == address)
    }
}
