// SPDX-License-Identifier: Apache-2.0
//! The paged part of a bulk operation. Pages are read in chunks for the operation alone, and a message is loaded into its queue
//! only while it is changed.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::message::Message;

use super::{BulkOperation, PORTION, ScanPosition, Step, Task};
use crate::journal::page::Entries;
use crate::journal::record::{LastAddress, PagePlace};
use crate::management::Management;
use crate::paging::chunk::PageChunk;
use crate::paging::depage::next_place;
use crate::paging::intake::mark_of_absent;
use crate::paging::paged_message::{deliver_from_page, load_paged, unload_paged};
use crate::paging::{Depager, Reader};
use crate::queue::page_cursor::Place;
use crate::routing::Router;
use crate::state::State;
use crate::turn::Turn;

/// Bytes read at once, unless a message is larger.
const CHUNK: u64 = 256 * 1024;

impl Management {
    /// Continues the bulk operations that wait for this chunk of a page.
    pub(crate) fn scan_chunk(
        &mut self,
        router: &mut Router<'_>,
        chunk: PageChunk,
        bytes: &Bytes,
        turn: &mut Turn<'_>,
    ) {
        let waiting = self.awaiting_read.remove(&(chunk.page, chunk.offset));
        for mut pending in waiting.unwrap_or_default() {
            let bulk = &mut pending.bulk;
            if let Step::Pages(place, _) = bulk.step {
                if bulk.position().is_some() {
                    self.body_reads.note_chunk(place);
                }
                let found = decode_chunk(
                    router.store.state(),
                    bulk,
                    place,
                    chunk.offset,
                    chunk.is_cut_short,
                    bytes,
                );
                bulk.visit_paged(router, chunk.page, &found, turn);
            }
            self.bulk_operations.push_back(pending);
        }
    }

    /// A chunk cannot be read: the bulk operations that wait for it skip the rest of the page's file.
    pub(crate) fn skip_unreadable_chunk(&mut self, state: &State, page: PageId, offset: u64) {
        let end = state.pages().get(page).map_or(u32::MAX, |of| of.in_file);
        let waiting = self.awaiting_read.remove(&(page, offset));
        for mut pending in waiting.unwrap_or_default() {
            let behind = Place {
                page,
                index: end,
                offset: 0,
            };
            pending.bulk.step = Step::Pages(behind, 0);
            self.bulk_operations.push_back(pending);
        }
    }
}

/// Whether a queue has messages in pages, or in memory behind paged ones. A scan of ready and scheduled messages misses both.
pub(super) fn has_paged_backlog(state: &State, id: QueueId) -> bool {
    let queue = state.queues().get(id);
    let behind = queue.is_some_and(|queue| !queue.cursor().after.is_empty());
    behind || next_place(state, id, Place::default()).is_some()
}

impl BulkOperation {
    /// Visits the next portion of the paged messages, or returns the page and offset that must be read first.
    pub(super) fn scan_pages(
        &mut self,
        router: &mut Router<'_>,
        depager: &mut Depager,
        place: Place,
        at_least: u64,
        turn: &mut Turn<'_>,
    ) -> Option<(PageId, u64)> {
        let next = next_place(router.store.state(), self.queue, place);
        let found = next.and_then(|place| Some((place, router.store.page(place.page)?)));
        let Some((place, page)) = found else {
            self.step = match self.position() {
                Some(_) => Step::Done,
                None => Step::AfterPages(MessageId(0)),
            };
            return None;
        };
        if place.index < page.in_file {
            self.step = Step::Pages(place, at_least);
            depager.request_read(
                router.store.state(),
                Reader::BulkOperation,
                place,
                at_least.max(CHUNK),
                turn,
            );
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
        self.step = Step::Pages(Place { index, ..place }, 0);
        self.visit_paged(router, place.page, &kept, turn);
        None
    }

    /// Applies the task to messages of a page, whether or not they have been depaged since. Skips those that a consumer holds.
    fn visit_paged(
        &mut self,
        router: &mut Router<'_>,
        page: PageId,
        found: &[(u32, Arc<Message>)],
        turn: &mut Turn<'_>,
    ) {
        for (index, message) in found {
            if self.is_done() || !self.concerns(message) {
                continue;
            }
            let (queue, id, index) = (self.queue, message.id, *index);
            let place = PagePlace { page, index };
            let mark = mark_of_absent(router.store.state(), queue, place, id);
            if let Task::List(listing) = &mut self.task
                && listing.position.is_some()
            {
                let entry = router.store.queue(queue).and_then(|it| it.entry(id));
                let loaded = entry.filter(|it| it.paged.is_some()).map(|it| it.attempts);
                if let Some(attempts) = loaded.or(mark.map(|it| it.count)) {
                    listing.add_at(ScanPosition::Paged(page, index), message, attempts);
                }
                continue;
            }
            let Some(mark) = mark else {
                // It is in memory by now, or not on this queue.
                let of = router.store.queue(queue);
                let entry = of.and_then(|queue| queue.entry(id));
                if entry.is_some_and(|entry| entry.paged.is_some()) {
                    self.visit(router, id, turn);
                }
                continue;
            };
            match &mut self.task {
                Task::List(listing) => {
                    listing.add(message, mark.count, mark.scheduled > turn.now.wall);
                }
                Task::Change(change) if change.delivers() => {
                    deliver_from_page(router.store, queue, place, id, turn);
                }
                Task::Change(_) => {
                    if load_paged(router.store, queue, place, message) {
                        self.visit(router, id, turn);
                        unload_paged(router.store, queue, id);
                    }
                }
            }
        }
    }

    /// Visits the next portion of the messages in memory that wait behind paged ones.
    pub(super) fn scan_after_pages(
        &mut self,
        router: &mut Router<'_>,
        after: MessageId,
        turn: &mut Turn<'_>,
    ) {
        let queue = router.store.queue(self.queue);
        let behind = queue.into_iter();
        let behind = behind.flat_map(|queue| queue.cursor().after.range(MessageId(after.0 + 1)..));
        let behind = behind.copied().take_while(|id| *id <= self.last);
        let behind: Vec<MessageId> = behind.take(PORTION).collect();
        self.step = behind.last().copied().map_or(Step::Done, Step::AfterPages);
        for id in behind {
            self.visit(router, id, turn);
        }
    }
}

/// Decodes the messages of a chunk that concern the operation, and advances the operation past the chunk.
fn decode_chunk(
    state: &State,
    bulk: &mut BulkOperation,
    from: Place,
    offset: u64,
    cut_short: bool,
    bytes: &Bytes,
) -> Vec<(u32, Arc<Message>)> {
    let mut found = Vec::new();
    let Some(page) = state.pages().get(from.page) else {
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
        if record.is_some_and(|record| bulk.concerns(&record.message)) {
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
    bulk.step = Step::Pages(to, if last { 0 } else { resume.at_least as u64 });
    found
}
