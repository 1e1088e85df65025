// SPDX-License-Identifier: Apache-2.0
//! Messages of a shared subscription that are reserved for a disconnected client, which may already have received them.

use hind_model::id::MessageId;
use hind_model::ordered::OrderedMap;

use super::{Place, Queue};
use crate::address::ledger::Ledger;

/// The reserved messages that came from pages. Other consumers cannot free their memory.
#[derive(Debug, Default)]
pub struct Reserved {
    sizes: OrderedMap<MessageId, u64>,
    memory: Ledger,
}

impl Reserved {
    fn insert(&mut self, id: MessageId, bytes: u64) {
        if self.sizes.insert(id, bytes).is_none() {
            self.memory.add(bytes);
        }
    }

    /// Removes a message because its client has reconnected or it has left the queue.
    pub(super) fn remove(&mut self, id: MessageId) {
        if let Some(bytes) = self.sizes.remove(&id) {
            self.memory.subtract(bytes);
        }
    }

    /// The number and size of the messages.
    pub fn memory(&self) -> Ledger {
        self.memory
    }
}

impl Queue {
    /// Reserves a message for a disconnected client that may already have it. No other consumer receives it.
    pub(crate) fn reserve(&mut self, id: MessageId) {
        self.hold(id);
        if let Some(entry) = self.entries.get_mut(id) {
            entry.place = Place::Delivering;
            self.delivering.add(&entry.message);
            if entry.paged.is_some() {
                self.cursor.reserved.insert(id, entry.message.size());
            }
        }
    }

    /// Ends the reservation when the client has reconnected.
    pub(crate) fn unreserve(&mut self, id: MessageId) {
        if self.cursor.reserved.memory.messages > 0 {
            self.cursor.reserved.remove(id);
        }
    }
}
