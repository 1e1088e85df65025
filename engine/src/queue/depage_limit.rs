// SPDX-License-Identifier: Apache-2.0
//! How much a queue may take from pages into memory.

use hind_model::id::QueueId;

use super::Queue;
use super::consumer::ConsumerKey;
use super::page_cursor::Purpose;
use crate::engine::Engine;

/// Bytes of pages a queue may have in memory while addresses that page have no more room in memory.
const PRESSED: u64 = 256 * 1024;
/// All queues together may then have this part of `global-max-size`.
const PRESSED_PART: u64 = 8;

/// What a queue may have from pages in memory. One message is always allowed, whatever its size: who consumes gets on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Window {
    /// `max-read-page-bytes`, or less.
    pub bytes: u64,
    /// `max-read-page-messages`.
    pub messages: u64,
    /// Bytes that all queues together may still take.
    pub left: u64,
}

impl Engine {
    pub(super) fn window(&self, id: QueueId) -> Window {
        let queue = self.state.queues.get(id);
        let address = queue.and_then(|queue| self.state.addresses.get(queue.address_id()));
        let Some(settings) = address.map(|address| &address.settings) else {
            return Window {
                bytes: 0,
                messages: 0,
                left: 0,
            };
        };
        let bytes = settings.max_read_page_bytes.unwrap_or(u64::MAX);
        let messages = settings.max_read_page_messages.unwrap_or(u64::MAX);
        let free = self.left_for_pages();
        if free == u64::MAX {
            return Window {
                bytes,
                messages,
                left: free,
            };
        }
        let all = self.share_of_memory(PRESSED_PART, u64::MAX);
        Window {
            bytes: if free > 0 { bytes } else { bytes.min(PRESSED) },
            messages,
            left: free.max(all.saturating_sub(self.state.from_pages.bytes)),
        }
    }

    /// Whether a queue may take more from pages into memory, in order or because it is due.
    pub(super) fn has_room(&self, id: QueueId, purpose: Purpose) -> bool {
        self.room(id, purpose) > 0
    }

    /// Bytes that it may still take. What is found ahead for those who choose has a window of its own, and what waits for
    /// clients that are away has none: others cannot make room there, and do not wait for it. What is due has twice the usual.
    pub(super) fn room(&self, id: QueueId, purpose: Purpose) -> u64 {
        let Some(queue) = self.state.queues.get(id) else {
            return 0;
        };
        let window = self.window(id);
        let (all, ahead) = (queue.cursor.in_memory, queue.cursor.ahead.memory());
        let away = queue.cursor.reserved.memory();
        let messages = all.messages.saturating_sub(ahead.messages + away.messages);
        let bytes = all.bytes.saturating_sub(ahead.bytes + away.bytes);
        let times = if purpose == Purpose::Due { 2 } else { 1 };
        if messages == 0 {
            return window.bytes.min(window.left).max(1);
        }
        if messages >= window.messages.saturating_mul(times) {
            return 0;
        }
        let own = window.bytes.saturating_mul(times).saturating_sub(bytes);
        own.min(window.left)
    }

    /// Whether so much is ready for delivery that no more is to be read ahead (`prefetch-page-bytes`,
    /// `prefetch-page-messages`). A limit that is not below what may be in memory at all is none of its own.
    pub(super) fn has_prefetched(&self, id: QueueId) -> bool {
        let Some(queue) = self.state.queues.get(id) else {
            return false;
        };
        let address = self.state.addresses.get(queue.address_id());
        let Some(settings) = address.map(|address| &address.settings) else {
            return false;
        };
        let reached = |prefetch: Option<u64>, read: Option<u64>, ready: u64| {
            let below = |limit: &u64| read.is_none_or(|read| *limit < read);
            prefetch.filter(below).is_some_and(|limit| ready >= limit)
        };
        let (bytes, messages) = (queue.ready_bytes, queue.ready.len() as u64);
        reached(
            settings.prefetch_page_bytes,
            settings.max_read_page_bytes,
            bytes,
        ) || reached(
            settings.prefetch_page_messages,
            settings.max_read_page_messages,
            messages,
        )
    }
}

impl Queue {
    /// Whether more may be found ahead for a consumer that chooses. Each has an equal part of the window, less what those
    /// who left have left behind, and in any case one message: who does not acknowledge holds up nobody else.
    pub(super) fn may_search(&self, key: ConsumerKey, window: Window) -> bool {
        let ahead = &self.cursor.ahead;
        let (own, left) = (ahead.found_for(Some(key)), ahead.found_for(None));
        let consumers = self.choosy.len().max(1) as u64;
        own.messages == 0
            || (own.messages + left.messages < window.messages / consumers
                && own.bytes + left.bytes < window.bytes / consumers
                && window.left > 0)
    }
}
