// SPDX-License-Identifier: Apache-2.0
//! Depaging for non-destructive queues, whose new consumers read the pages from the start.

use hind_model::id::{MessageId, PageId, QueueId};

use super::depage_limit::may_depage;
use crate::context::Context;
use crate::queue::page_cursor::Purpose;
use crate::state::State;

/// Restarts the sequential read for a new consumer of a non-destructive queue. Later messages stay hidden until the
/// read reaches them.
pub(crate) fn restart_depaging(state: &mut State, id: QueueId) {
    let queue = state.queues.get_mut(id);
    let Some(queue) = queue.filter(|queue| queue.options().non_destructive) else {
        return;
    };
    let pages = state.pages.after(queue.address_id(), PageId(0));
    let mut pages = pages.filter(|(_, page)| page.left(id) > 0);
    let Some(first) = pages.next().map(|(_, page)| page.first) else {
        return;
    };
    drop(pages);
    queue.request_restart(first);
    for message in queue.left_in_pages(true) {
        state.take_off(id, message);
    }
}

/// Evicts the depaged messages that all consumers of a non-destructive queue have received, if the window is full.
pub(super) fn leave_in_pages(cx: &mut Context, id: QueueId) {
    let Some(queue) = cx.state.queues.get_mut(id) else {
        return;
    };
    queue.restart_if_requested();
    let stays = queue.options().non_destructive && queue.cursor().in_memory.messages > 0;
    if !stays || may_depage(cx, id, Purpose::Next) {
        return;
    }
    let queue = cx.state.queues.get(id);
    let left = queue.map(|queue| queue.left_in_pages(false));
    for message in left.unwrap_or_default() {
        cx.state.take_off(id, message);
    }
}

/// Lets consumers see the messages up to `message`, which the restarted read has reached; `None`: all messages.
pub(super) fn reveal_up_to(cx: &mut Context, id: QueueId, message: Option<MessageId>) {
    let queue = cx.state.queues.get_mut(id);
    if queue.is_some_and(|queue| queue.reveal_up_to(message)) {
        cx.mark_dirty(id);
    }
}
