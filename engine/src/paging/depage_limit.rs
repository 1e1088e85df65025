// SPDX-License-Identifier: Apache-2.0
//! How much a queue may read from pages into memory.

use std::time::Duration;

use hind_model::id::QueueId;

use crate::notice::Notice;
use crate::queue::depage_limit::Window;
use crate::queue::page_cursor::Purpose;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// The depage window of a queue, in bytes, while paging addresses have no memory left.
const WINDOW_UNDER_PRESSURE: u64 = 256 * 1024;
/// Under memory pressure, all queues together may depage `global-max-size` divided by this.
const SHARE_UNDER_PRESSURE: u64 = 8;
/// The interval between warnings for one queue, as in Artemis.
const WARN_EVERY: Duration = Duration::from_secs(60);

pub(crate) fn depage_window(store: &Store, id: QueueId) -> Window {
    let queue = store.queue(id);
    let address = queue.and_then(|queue| store.address(queue.address_id()));
    let Some(settings) = address.map(|address| &address.settings) else {
        return Window {
            bytes: 0,
            messages: 0,
            left: 0,
        };
    };
    let bytes = settings.max_read_page_bytes.unwrap_or(u64::MAX);
    let messages = settings.max_read_page_messages.unwrap_or(u64::MAX);
    let free = store.left_for_pages();
    if free == u64::MAX {
        return Window {
            bytes,
            messages,
            left: free,
        };
    }
    let all = store.share_of_memory(SHARE_UNDER_PRESSURE, u64::MAX);
    Window {
        bytes: if free > 0 {
            bytes
        } else {
            bytes.min(WINDOW_UNDER_PRESSURE)
        },
        messages,
        left: free.max(all.saturating_sub(store.state().depaged_memory().bytes)),
    }
}

/// Whether a queue may take more from pages into memory, in order or because it is due.
pub(super) fn may_depage(store: &Store, id: QueueId, purpose: Purpose) -> bool {
    depage_capacity(store, id, purpose) > 0
}

/// The bytes that a queue may still depage. Read-ahead messages have a window of their own and reserved ones have none,
/// because other consumers cannot free them and must not wait for them. Due messages get twice the window.
pub(super) fn depage_capacity(store: &Store, id: QueueId, purpose: Purpose) -> u64 {
    let Some(queue) = store.queue(id) else {
        return 0;
    };
    let window = depage_window(store, id);
    let (all, ahead) = (queue.cursor().in_memory, queue.cursor().ahead.memory());
    let away = queue.cursor().reserved.memory();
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

/// Whether the ready messages have reached `prefetch-page-bytes` or `prefetch-page-messages`. A prefetch limit applies
/// only if it is below the corresponding read limit.
pub(super) fn has_prefetched(state: &State, id: QueueId) -> bool {
    let Some(queue) = state.queues().get(id) else {
        return false;
    };
    let address = state.addresses().get(queue.address_id());
    let Some(settings) = address.map(|address| &address.settings) else {
        return false;
    };
    let reached = |prefetch: Option<u64>, read: Option<u64>, ready: u64| {
        let below = |limit: &u64| read.is_none_or(|read| *limit < read);
        prefetch.filter(below).is_some_and(|limit| ready >= limit)
    };
    let (bytes, messages) = (queue.ready_bytes(), queue.ready_len() as u64);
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

/// Warns if a consumer is waiting while depaging is stopped, because unacknowledged messages fill the window.
pub(super) fn note_reads_held(store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
    let full = !may_depage(store, id, Purpose::Next);
    let Some(queue) = store.queue_mut(id) else {
        return;
    };
    if !full || !queue.take_starvation_warning(turn.now.monotonic, WARN_EVERY) {
        return;
    }
    let in_memory = queue.cursor().in_memory;
    let (address, queue) = (queue.address_id(), queue.name().clone());
    let Some(address) = store.address(address) else {
        return;
    };
    turn.notices.push(Notice::PageReadsHeld {
        address: address.record.name.clone(),
        queue,
        messages: in_memory.messages,
        bytes: in_memory.bytes,
        messages_max: address.settings.max_read_page_messages,
        bytes_max: address.settings.max_read_page_bytes,
    });
}
