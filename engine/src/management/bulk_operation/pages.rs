// SPDX-License-Identifier: Apache-2.0
//! A sweep through what a queue has in pages: read for it alone, a part at a time, and taken into memory for no longer than
//! something is done to it.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::message::Message;

use super::{BulkOperation, PORTION, Step, Task, visit};
use crate::context::Context;
use crate::management::Management;
use crate::paging::Depager;
use crate::paging::depage::next_place;
use crate::paging::intake::mark_of_absent;
use crate::paging::paged_message::{deliver_from_page, load_paged, unload_paged};
use crate::queue::page_cursor::Place;
use crate::routing::Router;
use crate::storage::page::Entries;
use crate::storage::record::{LastAddress, PagePlace};
use crate::turn::Turn;

/// Bytes read at once, unless a message is larger.
const CHUNK: u64 = 256 * 1024;

impl Management {
    /// A part of a page has been read: sweeps that wait for it go on.
    pub(crate) fn scan_chunk(
        &mut self,
        router: &mut Router,
        (page, offset, cut_short): (PageId, u64, bool),
        bytes: &Bytes,
        turn: &mut Turn<'_>,
    ) {
        let waiting = self.reading.remove(&(page, offset));
        for mut pending in waiting.unwrap_or_default() {
            let sweep = &mut pending.sweep;
            if let Step::Pages(place, _) = sweep.step {
                let found =
                    look_through_chunk(&router.cx, sweep, place, (offset, cut_short), bytes);
                visit_paged(router, sweep, page, &found, turn);
            }
            self.sweeps.push_back(pending);
        }
    }

    /// A part of a page cannot be read: sweeps go on behind what is in its file.
    pub(crate) fn skip_unreadable_chunk(&mut self, cx: &mut Context, page: PageId, offset: u64) {
        let end = cx.state.pages.get(page).map_or(u32::MAX, |of| of.in_file);
        let waiting = self.reading.remove(&(page, offset));
        for mut pending in waiting.unwrap_or_default() {
            let behind = Place {
                page,
                index: end,
                offset: 0,
            };
            pending.sweep.step = Step::Pages(behind, 0);
            self.sweeps.push_back(pending);
        }
    }
}

/// Whether a queue has something that a sweep through what is ready and scheduled does not see.
pub(super) fn has_paged_backlog(cx: &Context, id: QueueId) -> bool {
    let queue = cx.state.queues.get(id);
    let behind = queue.is_some_and(|queue| !queue.cursor.after.is_empty());
    behind || next_place(cx, id, Place::default()).is_some()
}

/// The next portion of what stands in pages. Which part of a page has to be read first, if one has.
pub(super) fn scan_pages(
    router: &mut Router,
    depager: &mut Depager,
    sweep: &mut BulkOperation,
    (place, at_least): (Place, u64),
    turn: &mut Turn<'_>,
) -> Option<(PageId, u64)> {
    let next = next_place(&router.cx, sweep.queue, place);
    let found = next.and_then(|place| Some((place, router.cx.state.pages.get(place.page)?)));
    let Some((place, page)) = found else {
        sweep.step = Step::Behind(MessageId(0));
        return None;
    };
    if place.index < page.in_file {
        sweep.step = Step::Pages(place, at_least);
        depager.request_read(&mut router.cx, place, at_least.max(CHUNK), turn);
        return Some((place.page, place.offset));
    }
    let visible = page.visible();
    let kept = page.unwritten.iter();
    let kept = kept.filter(|one| (place.index..visible).contains(&one.index));
    let kept = kept.take(PORTION);
    let kept: Vec<_> = kept
        .map(|one| (one.index, one.record.message.clone()))
        .collect();
    let index = kept.last().map_or(visible, |(last, _)| last + 1);
    sweep.step = Step::Pages(Place { index, ..place }, 0);
    visit_paged(router, sweep, place.page, &kept, turn);
    None
}

/// What a part of a page has for a sweep, which goes on behind it.
fn look_through_chunk(
    cx: &Context,
    sweep: &mut BulkOperation,
    from: Place,
    (offset, cut_short): (u64, bool),
    bytes: &Bytes,
) -> Vec<(u32, Arc<Message>)> {
    let mut found = Vec::new();
    let Some(page) = cx.state.pages.get(from.page) else {
        return found;
    };
    let last = cut_short || offset + bytes.len() as u64 >= page.written;
    let end = page.in_file.min(page.visible());
    let mut entries = Entries::new(from.page, offset, bytes, last);
    let mut addresses = LastAddress::default();
    let mut index = from.index;
    for entry in entries.by_ref() {
        let record = entry.decode_shared(&mut addresses);
        if !(from.index..end).contains(&entry.index) {
            continue;
        }
        index = entry.index + 1;
        if record.is_some_and(|record| sweep.concerns(&record.message)) {
            let record = entry.decode(&mut addresses);
            found.extend(record.map(|record| (entry.index, record.message)));
        }
    }
    let resume = entries.resume();
    let to = Place {
        page: from.page,
        index: if last { index.max(end) } else { index },
        offset: resume.offset,
    };
    sweep.step = Step::Pages(to, if last { 0 } else { resume.at_least as u64 });
    found
}

/// Does it to messages of a page, wherever they are by now: those that the sweep takes and no consumer has.
fn visit_paged(
    router: &mut Router,
    sweep: &mut BulkOperation,
    page: PageId,
    found: &[(u32, Arc<Message>)],
    turn: &mut Turn<'_>,
) {
    for (index, message) in found {
        if sweep.is_over() || !sweep.concerns(message) {
            continue;
        }
        let (queue, id, index) = (sweep.queue, message.id, *index);
        let place = PagePlace { page, index };
        let Some(mark) = mark_of_absent(&router.cx, queue, place, id) else {
            // It is in memory by now, or not on this queue.
            let of = router.cx.state.queues.get(queue);
            let entry = of.and_then(|queue| queue.entry(id));
            if entry.is_some_and(|entry| entry.paged.is_some()) {
                visit(router, sweep, id, turn);
            }
            continue;
        };
        match &mut sweep.task {
            Task::List(listing) => {
                listing.add(message, mark.count, mark.scheduled > turn.now.wall);
            }
            Task::Change(change) if change.delivers() => {
                deliver_from_page(&mut router.cx, queue, place, id, turn);
            }
            Task::Change(_) => {
                if load_paged(&mut router.cx, queue, place, message) {
                    visit(router, sweep, id, turn);
                    unload_paged(&mut router.cx, queue, id);
                }
            }
        }
    }
}

/// The next portion of what came after messages in pages.
pub(super) fn scan_after_pages(
    router: &mut Router,
    sweep: &mut BulkOperation,
    after: MessageId,
    turn: &mut Turn<'_>,
) {
    let queue = router.cx.state.queues.get(sweep.queue);
    let behind = queue.into_iter();
    let behind = behind.flat_map(|queue| queue.cursor.after.range(MessageId(after.0 + 1)..));
    let behind = behind.copied().take_while(|id| *id <= sweep.last);
    let behind: Vec<MessageId> = behind.take(PORTION).collect();
    sweep.step = behind.last().copied().map_or(Step::Over, Step::Behind);
    for id in behind {
        visit(router, sweep, id, turn);
    }
}
