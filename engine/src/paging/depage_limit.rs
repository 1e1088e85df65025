// SPDX-License-Identifier: Apache-2.0
//! How much a queue may read from pages into memory.

use std::time::Duration;

use hind_model::id::QueueId;

use crate::context::Context;
use crate::notice::Notice;
use crate::queue::depage_limit::Window;
use crate::queue::page_cursor::Purpose;
use crate::turn::Turn;

/// Bytes of pages a queue may have in memory while addresses that page have no more room in memory.
const PRESSED: u64 = 256 * 1024;
/// All queues together may then have this part of `global-max-size`.
const PRESSED_PART: u64 = 8;
/// So often it is said of a queue, as in Artemis.
const SAID_EVERY: Duration = Duration::from_secs(60);

pub(super) fn depage_window(cx: &Context, id: QueueId) -> Window {
    let queue = cx.state.queues.get(id);
    let address = queue.and_then(|queue| cx.state.addresses.get(queue.address_id()));
    let Some(settings) = address.map(|address| &address.settings) else {
        return Window {
            bytes: 0,
            messages: 0,
            left: 0,
        };
    };
    let bytes = settings.max_read_page_bytes.unwrap_or(u64::MAX);
    let messages = settings.max_read_page_messages.unwrap_or(u64::MAX);
    let free = cx.left_for_pages();
    if free == u64::MAX {
        return Window {
            bytes,
            messages,
            left: free,
        };
    }
    let all = cx.share_of_memory(PRESSED_PART, u64::MAX);
    Window {
        bytes: if free > 0 { bytes } else { bytes.min(PRESSED) },
        messages,
        left: free.max(all.saturating_sub(cx.state.from_pages.bytes)),
    }
}

/// Whether a queue may take more from pages into memory, in order or because it is due.
pub(super) fn may_depage(cx: &Context, id: QueueId, purpose: Purpose) -> bool {
    depage_capacity(cx, id, purpose) > 0
}

/// Bytes that it may still take. What is found ahead for those who choose has a window of its own, and what waits for
/// clients that are away has none: others cannot make room there, and do not wait for it. What is due has twice the usual.
pub(super) fn depage_capacity(cx: &Context, id: QueueId, purpose: Purpose) -> u64 {
    let Some(queue) = cx.state.queues.get(id) else {
        return 0;
    };
    let window = depage_window(cx, id);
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
pub(super) fn has_prefetched(cx: &Context, id: QueueId) -> bool {
    let Some(queue) = cx.state.queues.get(id) else {
        return false;
    };
    let address = cx.state.addresses.get(queue.address_id());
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

/// The queue has something in pages that it does not read: said, if somebody would take it and all that has been
/// read is with consumers.
pub(super) fn note_reads_held(cx: &mut Context, id: QueueId, turn: &mut Turn<'_>) {
    let full = !may_depage(cx, id, Purpose::Next);
    let Some(queue) = cx.state.queues.get_mut(id) else {
        return;
    };
    let wanted = !queue.hungry.is_empty() && queue.ready.is_empty();
    let cursor = &mut queue.cursor;
    let now = turn.now.monotonic;
    let recently = cursor
        .held_said
        .is_some_and(|said| now.since(said) < SAID_EVERY);
    if !full || !wanted || recently || cursor.in_memory.messages == 0 {
        return;
    }
    cursor.held_said = Some(now);
    let in_memory = cursor.in_memory;
    let (address, queue) = (queue.address_id(), queue.name().clone());
    let Some(address) = cx.state.addresses.get(address) else {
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
