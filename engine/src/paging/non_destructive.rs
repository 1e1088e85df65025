// SPDX-License-Identifier: Apache-2.0
//! Depaging for non-destructive queues, whose new consumers read the pages from the start.

use hind_model::id::{MessageId, PageId, QueueId};

use super::depage_limit::may_depage;
use crate::context::Context;
use crate::queue::Queue;
use crate::queue::page_cursor::{Place as InPage, Purpose};

/// Restarts the sequential read for a new consumer of a non-destructive queue. Later messages stay hidden until the
/// read reaches them.
pub(crate) fn restart_depaging(cx: &mut Context, id: QueueId) {
    let queue = cx.state.queues.get_mut(id);
    let Some(queue) = queue.filter(|queue| queue.options.non_destructive) else {
        return;
    };
    let pages = cx.state.pages.after(queue.address_id(), PageId(0));
    let mut pages = pages.filter(|(_, page)| page.left(id) > 0);
    let Some(first) = pages.next().map(|(_, page)| page.first) else {
        return;
    };
    drop(pages);
    queue.cursor.read_before = Some(first);
    queue.cursor.must_restart = true;
    for message in queue.left_in_pages(true) {
        cx.state.take_off(id, message);
    }
}

/// Evicts the depaged messages that all consumers of a non-destructive queue have received, if the window is full.
pub(super) fn leave_in_pages(cx: &mut Context, id: QueueId) {
    let Some(queue) = cx.state.queues.get_mut(id) else {
        return;
    };
    if std::mem::take(&mut queue.cursor.must_restart) {
        queue.cursor.next = InPage::default();
    }
    let stays = queue.options.non_destructive && queue.cursor.in_memory.messages > 0;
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
    let cursor = |queue: &Queue| queue.cursor.read_before.is_some() && !queue.cursor.must_restart;
    if let Some(queue) = queue.filter(|queue| cursor(queue)) {
        queue.cursor.read_before = message.map(|message| MessageId(message.0 + 1));
        cx.mark_dirty(id);
    }
}
