// SPDX-License-Identifier: Apache-2.0
//! Ring queues: when there are more messages than `ring-size`, the next to be delivered goes (manual, chapter Ring Queue).
//! Messages with consumers, scheduled ones and those in pages do not count until they may be delivered.

use std::collections::BTreeSet;

use hind_model::id::{AddressId, MessageId, PageId, QueueId};

use super::Queue;
use crate::engine::{Engine, Turn};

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

impl Engine {
    /// A page of the address takes no more: of the pages before it, those go that ring queues need no more, because what
    /// came after them fills the ring. So an address that pages without consumers does not fill the disk.
    pub(crate) fn let_rings_go(&mut self, address: AddressId, turn: &mut Turn<'_>) {
        let Some(of) = self.state.addresses.get(address) else {
            return;
        };
        for id in of.queues.clone() {
            let Some(queue) = self.state.queues.get(id) else {
                continue;
            };
            if let Some(size) = queue.options.ring_size
                && let Some(before) = self.first_needed(address, id, size)
            {
                // What has been read already goes in its turn.
                let read = queue.entries.values();
                let kept: BTreeSet<_> = read.filter_map(|entry| entry.paged).collect();
                let count = self.state.message_count(id);
                self.purge_pages(id, before, &kept, turn);
                let replaced = count.saturating_sub(self.state.message_count(id));
                if let Some(queue) = self.state.queues.get_mut(id) {
                    queue.counters.replaced += replaced;
                }
            }
        }
    }

    /// The first page without which fewer than `size` messages would be left.
    fn first_needed(&self, address: AddressId, queue: QueueId, size: u64) -> Option<PageId> {
        let pages = self.state.pages.after(address, PageId(0));
        let pages: Vec<(PageId, u32)> = pages.map(|(id, page)| (id, page.left(queue))).collect();
        let mut left = 0;
        for (id, of_page) in pages.into_iter().rev() {
            left += u64::from(of_page);
            if left >= size {
                return Some(id);
            }
        }
        None
    }
}
