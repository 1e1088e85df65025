// SPDX-License-Identifier: Apache-2.0
//! Depaging for non-destructive queues, whose new consumers read the pages from the start.

use hind_model::id::{MessageId, PageId, QueueId};

use super::depage_limit::may_depage;
use super::intake::evict;
use crate::queue::page_cursor::Purpose;
use crate::store::Store;

/// Restarts the sequential read for a new consumer of a non-destructive queue. Later messages stay hidden until the
/// read reaches them.
pub(crate) fn restart_depaging(store: &mut Store, id: QueueId) {
    let queue = store.queue(id);
    let Some(queue) = queue.filter(|queue| queue.options().non_destructive) else {
        return;
    };
    let pages = store.pages().after(queue.address_id(), PageId(0));
    let mut pages = pages.filter(|(_, page)| page.left(id) > 0);
    let Some(first) = pages.next().map(|(_, page)| page.first) else {
        return;
    };
    drop(pages);
    let Some(queue) = store.queue_mut(id) else {
        return;
    };
    queue.request_restart(first);
    for message in queue.left_in_pages(true) {
        evict(store, id, message);
    }
}

/// Evicts the depaged messages that all consumers of a non-destructive queue have received, if the window is full.
pub(super) fn leave_in_pages(store: &mut Store, id: QueueId) {
    let Some(queue) = store.queue_mut(id) else {
        return;
    };
    queue.restart_if_requested();
    let stays = queue.options().non_destructive && queue.cursor().in_memory.messages > 0;
    if !stays || may_depage(store, id, Purpose::Next) {
        return;
    }
    let queue = store.queue(id);
    let left = queue.map(|queue| queue.left_in_pages(false));
    for message in left.unwrap_or_default() {
        evict(store, id, message);
    }
}

/// Lets consumers see the messages up to `message`, which the restarted read has reached; `None`: all messages.
pub(super) fn reveal_up_to(store: &mut Store, id: QueueId, message: Option<MessageId>) {
    let queue = store.queue_mut(id);
    if queue.is_some_and(|queue| queue.reveal_up_to(message)) {
        store.mark_dirty(id);
    }
}
