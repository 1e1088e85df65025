// SPDX-License-Identifier: Apache-2.0
//! Ring queues: when there are more messages than `ring-size`, the next to be delivered goes (manual, chapter Ring Queue).
//! Messages with consumers, scheduled ones and those in pages do not count until they may be delivered.

use hind_model::id::MessageId;

use super::Queue;

impl Queue {
    /// Takes what is too much out of delivery, for the engine to remove. A queue that had more when its size was lowered
    /// does not lose them at once, but does not grow either.
    pub(super) fn take_surplus(&mut self, gone: &mut Vec<MessageId>) {
        let Some(size) = self.options.ring_size else {
            return;
        };
        let size = usize::try_from(size).unwrap_or(usize::MAX);
        while self.ready.len() > size.max(self.ring_len)
            && let Some(id) = self.ready.first()
        {
            self.hold(id);
            gone.push(id);
        }
        self.remember_ring();
    }

    /// So many messages may stay, whatever its size is now.
    pub(crate) fn remember_ring(&mut self) {
        self.ring_len = self.ready.len();
    }
}
