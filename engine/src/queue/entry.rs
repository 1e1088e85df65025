// SPDX-License-Identifier: Apache-2.0
//! One message on a queue, and the changes that leave it in its place.

use std::sync::Arc;

use hind_model::id::{ConnectionId, MessageId};
use hind_model::message::Message;

use super::Queue;
use crate::journal::record::PagePlace;

/// The delivery state of a message on a queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    /// Waiting at the gate, or being processed by the engine. Ends with `Queue::release`.
    Held,
    /// Ready for delivery.
    Ready,
    /// Read ahead of the page cursor, and available only to consumers with a filter. Ends with `Queue::read_up_to`.
    Ahead,
    /// Waiting for its scheduled delivery time.
    Scheduled,
    /// With a consumer or an open transaction.
    Delivering,
}

/// One message on one queue.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The message.
    pub message: Arc<Message>,
    /// The number of failed deliveries.
    pub attempts: u32,
    /// Not to be delivered before this, ms since 1970; 0 = at once.
    pub scheduled: u64,
    /// The delivery state.
    pub place: Place,
    /// The connection that sent it, for `no-local`; unknown (0) after a restart.
    pub origin: ConnectionId,
    /// Its place in a page, if it was depaged.
    pub paged: Option<PagePlace>,
    /// Whether other queues of the address hold it too. Its memory is then charged once for all of them.
    pub shared: bool,
}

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
