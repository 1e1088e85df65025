// SPDX-License-Identifier: Apache-2.0
//! Changes to one message on a queue that leave it in its place.

use hind_model::id::{ConnectionId, MessageId};

use super::Queue;

impl Queue {
    /// Records the connection that sent a message. Returns false if the message is not on the queue.
    pub(crate) fn set_origin(&mut self, id: MessageId, origin: ConnectionId) -> bool {
        let entry = self.entries.get_mut(id);
        entry.map(|entry| entry.origin = origin).is_some()
    }

    /// Sets the number of a message's failed deliveries.
    pub(crate) fn set_attempts(&mut self, id: MessageId, attempts: u32) {
        if let Some(entry) = self.entries.get_mut(id) {
            entry.attempts = attempts;
        }
    }

    /// Counts a failed delivery of a message that stays with its consumer.
    pub(crate) fn count_attempt(&mut self, id: MessageId) {
        if let Some(entry) = self.entries.get_mut(id) {
            // Far from the end of the range, to which redelivery adds.
            entry.attempts = (entry.attempts + 1).min(u32::MAX / 2);
        }
    }

    /// Sets the time before which a message is not delivered. It takes effect with [`Queue::release`].
    pub(crate) fn set_delivery_time(&mut self, id: MessageId, at: u64) {
        if let Some(entry) = self.entries.get_mut(id) {
            entry.scheduled = at;
        }
    }

    /// Records that other queues of the address hold the message too.
    pub(crate) fn mark_shared(&mut self, id: MessageId) {
        if let Some(entry) = self.entries.get_mut(id) {
            entry.shared = true;
        }
    }
}
