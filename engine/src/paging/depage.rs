// SPDX-License-Identifier: Apache-2.0
//! Depaging: chooses what each queue reads next from its address's pages, and decodes what the disk returns.
//!
//! A queue reads sequentially, for messages that have become due, or in search of messages for consumers with a filter
//! ([`Purpose`]). [`intake`](super::intake) decides which of the messages enter memory.

use bytes::Bytes;
use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::time::Instant;

use super::Depager;
use super::damage::report_lost;
use super::depage_limit::{
    depage_capacity, depage_window, has_prefetched, may_depage, note_reads_held,
};
use super::intake::{is_wanted, release_after};
use super::non_destructive::{leave_in_pages, reveal_up_to};
use super::store::stop_paging_if_done;
use crate::address::pages::{Page, Stage};
use crate::paging::Reader;
use crate::queue::depage_limit::Window;
use crate::queue::page_cursor::{Place, Purpose};
use crate::state::State;
use crate::storage::page::Entries;
use crate::storage::record::{LastAddress, MessageRecord};
use crate::store::Store;
use crate::turn::Turn;

/// Bytes read at once, unless a message is larger.
const CHUNK: u64 = 1024 * 1024;
/// The smallest read, however little capacity the queue has.
const CHUNK_MIN: u64 = 64 * 1024;
/// The most reads in progress for all queues together.
const READS_MAX: usize = 8;
/// The most messages taken at once from the unwritten part of a page.
const PORTION: usize = 512;

/// A message read from a page.
pub(crate) struct ReadMessage {
    pub index: u32,
    /// Its file offset; `None` if it was not written yet.
    pub offset: Option<u64>,
    pub record: MessageRecord,
}

/// The parameters of one pass over a part of a page.
#[derive(Clone, Copy)]
pub(crate) struct Pass {
    pub queue: QueueId,
    pub purpose: Purpose,
    /// Where the pass begins.
    pub from: Place,
    /// The queue's depage window.
    pub window: Window,
    /// The time, ms since 1970.
    pub wall: u64,
}

/// The result of [`decode_chunk`].
type DecodedChunk = (Vec<ReadMessage>, Vec<u32>, u32, Option<u64>);

impl Depager {
    /// How often a queue was checked for messages to depage.
    pub(crate) fn checks(&self) -> u64 {
        self.checks
    }

    /// Depages for the queues that were scheduled for it: from memory at once, or by requesting a read. Returns whether
    /// any queue read from memory.
    ///
    /// `other_reads` are those of browsers and bulk operations, which do not count against the queues' limit.
    pub(crate) fn depage(
        &mut self,
        store: &mut Store,
        other_reads: usize,
        turn: &mut Turn<'_>,
    ) -> bool {
        let reads_max = READS_MAX + other_reads;
        let mut given = false;
        for _ in 0..store.to_depage().len() {
            let Some(id) = store.next_to_depage() else {
                break;
            };
            store.spend(1);
            given |= self.depage_queue(store, id, false, reads_max, turn);

            if store.is_exhausted() {
                break;
            }
        }

        self.retry_reads(reads_max, turn);
        while self.reads.len() < reads_max
            && let Some(id) = self.waiting.next()
        {
            given |= self.depage_queue(store, id, true, reads_max, turn);
        }
        given
    }

    /// When a failed read is to be repeated. At the limit of reads, the retry waits for the next completion instead.
    pub(crate) fn retry_deadline(&self, other_reads: usize) -> Option<Instant> {
        let has_capacity = self.reads.len() < READS_MAX + other_reads;
        self.retries.deadline().filter(|_| has_capacity)
    }

    /// Depages for one queue. With `first`, it goes before the queues that wait to read.
    fn depage_queue(
        &mut self,
        store: &mut Store,
        id: QueueId,
        first: bool,
        reads_max: usize,
        turn: &mut Turn<'_>,
    ) -> bool {
        self.checks += 1;
        let Some(queue) = store.queue(id) else {
            return false;
        };
        let address = queue.address_id();
        if queue.cursor().reading.is_some() {
            return false;
        }
        leave_in_pages(store, id);
        let Some((purpose, place)) = next_read(store, id, turn.now.wall) else {
            if has_unread(store.state(), id) {
                note_reads_held(store, id, turn);
            } else {
                release_after(store, id, MessageId(u64::MAX), turn);
                reveal_up_to(store, id, None);
                stop_paging_if_done(store, address, turn);
            }
            return false;
        };
        if purpose == Purpose::Due
            && let Some(queue) = store.queue_mut(id)
        {
            queue.begin_due_page(place);
        }
        let window = depage_window(store, id);
        if purpose == Purpose::Search
            && let Some(queue) = store.queue_mut(id)
            && let Some(least) = queue.searched_least(window)
        {
            let from = least.max(queue.cursor().next);
            queue.skip_search_to(from, place, window);
        }
        let page = store.page(place.page);
        if page.is_some_and(|page| place.index >= page.in_file) {
            read_from_memory(store, id, purpose, place, turn);
            return true;
        }
        if first || self.waiting.is_empty() {
            self.read_from_disk(store, id, purpose, place, reads_max, turn);
        } else {
            self.waiting.wait(id);
        }
        false
    }

    fn read_from_disk(
        &mut self,
        store: &mut Store,
        id: QueueId,
        purpose: Purpose,
        place: Place,
        reads_max: usize,
        turn: &mut Turn<'_>,
    ) {
        let key = (place.page, place.offset);
        let fails = self.retries.get_mut(key).is_some();
        let asked = fails || self.reads.contains_key(&key);
        if !asked && self.reads.len() >= reads_max {
            self.waiting.wait(id);
            return;
        }
        let capacity = match purpose {
            Purpose::Next => depage_capacity(store, id, purpose).clamp(CHUNK_MIN, CHUNK),
            Purpose::Due | Purpose::Search => CHUNK,
        };
        let Some(queue) = store.queue_mut(id) else {
            return;
        };
        let length = capacity.max(queue.begin_read(purpose, place));
        self.request_read(
            store.state(),
            Reader::Queue(id, purpose),
            (place, length),
            turn,
        );
    }

    /// Depages from a completed read. `chunk` is the page, the file offset, and whether the file was truncated.
    pub(crate) fn read_chunk(
        &mut self,
        store: &mut Store,
        id: QueueId,
        purpose: Purpose,
        chunk: (PageId, u64, bool),
        bytes: &Bytes,
        turn: &mut Turn<'_>,
    ) {
        let (page_id, offset, cut_short) = chunk;
        let Some(from) = end_read(store, id, purpose) else {
            return;
        };
        store.mark_to_depage(id);
        let Some(page) = store.page(page_id).filter(|_| from.page == page_id) else {
            return;
        };
        let last = cut_short || offset + bytes.len() as u64 >= page.written;
        let end = page.in_file.min(page.visible());
        let pass = Pass {
            queue: id,
            purpose,
            from,
            window: depage_window(store, id),
            wall: turn.now.wall,
        };
        let mut entries = Entries::new(page_id, offset, bytes, last);
        let Some((found, mut missing, mut index, unseen)) =
            decode_chunk(store.state(), pass, &mut entries)
        else {
            self.unknown_format = Some(page_id);
            return;
        };
        if last {
            missing.extend(index..end);
            index = index.max(end);
        }
        let resume = entries.resume();
        if let Some(queue) = store.queue_mut(id) {
            queue.read_at_least(if last { 0 } else { resume.at_least as u64 });
        }
        let damaged = entries.damaged().first();
        let what = damaged
            .map(|range| format!("bytes {} to {} cannot be verified", range.start, range.end));
        let end = Place {
            page: page_id,
            index,
            offset: unseen.unwrap_or(resume.offset),
        };
        let to = pass.take_in(store, found, turn).unwrap_or(end);
        missing.retain(|index| *index < to.index);
        report_lost(store, id, page_id, &missing, what, turn);
        pass.advance_cursor(store, to);
    }
}

/// Whether the queue will get more messages from its pages without any client action.
pub(crate) fn is_depaging(store: &Store, id: QueueId, wall: u64) -> bool {
    let queue = store.queue(id);
    let reading = queue.is_some_and(|queue| queue.cursor().reading.is_some());
    reading || store.to_depage().contains(id) || next_read(store, id, wall).is_some()
}

/// What a queue reads next.
fn next_read(store: &Store, id: QueueId, wall: u64) -> Option<(Purpose, Place)> {
    let queue = store.queue(id)?;
    let cursor = queue.cursor();
    if cursor.due.page != PageId(0) {
        let due = cursor.due;
        let there = store.page(due.page);
        if there.is_some_and(|page| due.index < page.visible()) {
            return Some((Purpose::Due, due));
        }
    }
    let crowded = cursor.crowded.first().copied();
    let crowded = crowded.filter(|_| may_depage(store, id, Purpose::Next));
    if let Some(page) = cursor.due_page(queue.due_until(wall)).or(crowded) {
        let place = Place {
            page,
            ..Place::default()
        };
        return Some((Purpose::Due, place));
    }
    let is_unread = queue.consumers().is_empty() && !queue.is_handed_over();
    if (is_unread || queue.is_suspended()) && !queue.is_redistributing() {
        return None;
    }
    if may_depage(store, id, Purpose::Next) && !has_prefetched(store.state(), id) {
        return Some((Purpose::Next, next_place(store.state(), id, cursor.next)?));
    }
    let from = queue
        .searched_least(depage_window(store, id))?
        .max(cursor.next);
    Some((Purpose::Search, next_place(store.state(), id, from)?))
}

/// The first position at or after `from` in a page that has visible messages and pending ones for the queue.
pub(crate) fn next_place(state: &State, id: QueueId, from: Place) -> Option<Place> {
    let address = state.queues().get(id)?.address_id();
    for (page_id, page) in state.pages().after(address, from.page) {
        let index = if page_id == from.page { from.index } else { 0 };
        let pending = page.share(id).and_then(|share| share.pending.last());
        if pending.is_none_or(|last| last < index) {
            continue;
        }
        if index >= page.visible() {
            return None;
        }
        let known = if page_id == from.page { from.offset } else { 0 };
        return Some(Place {
            page: page_id,
            index,
            offset: known.max(page.offset_of(index)),
        });
    }
    None
}

/// Whether the pages hold pending messages that the sequential read has not reached.
fn has_unread(state: &State, id: QueueId) -> bool {
    let Some(queue) = state.queues().get(id) else {
        return false;
    };
    let next = queue.cursor().next;
    let pages = state.pages().after(queue.address_id(), next.page);
    let mut unread = pages.filter(|(page_id, page)| {
        let pending = page.share(id).and_then(|share| share.pending.last());
        pending.is_some_and(|last| *page_id > next.page || last >= next.index)
    });
    unread.next().is_some()
}

/// Depages messages that have not been written to their file yet.
fn read_from_memory(
    store: &mut Store,
    id: QueueId,
    purpose: Purpose,
    place: Place,
    turn: &mut Turn<'_>,
) {
    let Some(page) = store.page(place.page) else {
        return;
    };
    let visible = page.visible();
    let kept = page.unwritten.iter();
    let from = kept.skip_while(|one| one.index < place.index);
    let found: Vec<ReadMessage> = from
        .take_while(|one| one.index < visible)
        .take(PORTION)
        .map(|one| ReadMessage {
            index: one.index,
            offset: None,
            record: one.record.clone(),
        })
        .collect();
    let end = found.last().map_or(visible, |last| last.index + 1);
    let pass = Pass {
        queue: id,
        purpose,
        from: place,
        window: depage_window(store, id),
        wall: turn.now.wall,
    };
    let to = pass.take_in(store, found, turn).unwrap_or(Place {
        index: end,
        ..place
    });
    pass.advance_cursor(store, to);
    store.mark_to_depage(id);
}

/// Decodes a chunk for a queue. Returns its messages, the missing indices, the next index, and the offset of the first
/// message that is not visible yet. `None`: an entry is intact but has an unknown format, and must not be discarded.
fn decode_chunk(state: &State, pass: Pass, entries: &mut Entries<'_>) -> Option<DecodedChunk> {
    let (mut found, mut missing, mut next) = (Vec::new(), Vec::new(), pass.from.index);
    let mut unseen = None;
    let page = state.pages().get(pass.from.page);
    let share = page.and_then(|page| page.share(pass.queue));
    let visible = page.map_or(0, Page::visible);
    let mut addresses = LastAddress::default();
    for entry in entries {
        if entry.index < pass.from.index {
            continue;
        }
        if entry.index >= visible {
            unseen = unseen.or(Some(entry.offset));
            continue;
        }
        missing.extend(next..entry.index);
        next = entry.index + 1;
        let pending = share.is_some_and(|share| share.pending.contains(entry.index));
        if !pending || !is_wanted(state, pass, &entry, &mut addresses) {
            continue;
        }
        found.push(ReadMessage {
            index: entry.index,
            offset: Some(entry.offset),
            record: entry.decode(&mut addresses)?,
        });
    }
    Some((found, missing, next, unseen))
}

/// Ends the queue's read, and returns the position at which it began.
pub(super) fn end_read(store: &mut Store, id: QueueId, purpose: Purpose) -> Option<Place> {
    Some(store.queue_mut(id)?.end_read(purpose))
}

impl Pass {
    /// Moves the cursor of the pass's purpose to `to`.
    pub(super) fn advance_cursor(self, store: &mut Store, to: Place) {
        let page = store.page(to.page);
        let ends = page.is_none_or(|page| to.index >= page.visible());
        // Messages that are added or become visible later may expire too.
        let is_final = page.is_none_or(|page| page.stage > Stage::Open && page.held.is_empty());
        let Some(queue) = store.queue_mut(self.queue) else {
            return;
        };
        match self.purpose {
            Purpose::Next => queue.read_up_to(to),
            Purpose::Search => queue.advance_search(self.from, to, self.window),
            Purpose::Due => {
                queue.advance_due((!ends).then_some(to));
                if ends && !is_final {
                    queue.rescan_for_expiry(to.page);
                }
            }
        }
        store.set_alarm(self.queue);
        store.mark_dirty(self.queue);
    }
}

/// Schedules reads of pages with expired messages, so that these expire without being consumed.
pub(crate) fn scan_expired_pages(store: &mut Store, wall: u64) {
    let expired = |page: &Page| page.expires != 0 && page.expires <= wall;
    let pages = store.pages().iter().filter(|(_, page)| expired(page));
    let due: Vec<_> = pages
        .flat_map(|(id, page)| page.shares().map(move |(queue, _)| (id, *queue)))
        .collect();
    for (page, queue) in due {
        let Some(of) = store.queue_mut(queue) else {
            continue;
        };
        if of.scan_for_expiry(page, wall) {
            store.mark_to_depage(queue);
        }
    }
}
