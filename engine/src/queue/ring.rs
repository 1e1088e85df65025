// SPDX-License-Identifier: Apache-2.0
//! Ring queues: above `ring-size`, the message at the head is removed (manual, chapter Ring Queue). Delivering,
//! scheduled and paged messages do not count until they are ready.

use hind_model::id::MessageId;

use super::Queue;
use super::standby::Standby;

impl Queue {
    /// Holds the surplus messages for the engine to remove. A queue that was longer when its size was lowered does not
    /// shrink at once, but does not grow either.
    pub(super) fn take_surplus(&mut self, standby: Option<&Standby>, gone: &mut Vec<MessageId>) {
        let Some(size) = self.options.ring_size else {
            return;
        };
        let size = usize::try_from(size).unwrap_or(usize::MAX);
        // Only its own clients' messages displace others at a standby.
        let newest = self.entries.last();
        let is_kept = standby
            .zip(newest)
            .is_some_and(|(it, entry)| it.covers(&entry.message));
        while !is_kept
            && self.ready.len() > size.max(self.ring_len)
            && let Some(id) = self.ready.first()
        {
            self.hold(id);
            gone.push(id);
        }
        self.record_ring_len();
    }

    /// Records the current length, which the queue may keep whatever its `ring-size`.
    pub(crate) fn record_ring_len(&mut self) {
        self.ring_len = self.ready.len();
    }
}
