// SPDX-License-Identifier: Apache-2.0
//! Depaging: chooses what each queue reads next from its address's pages, and decodes what the disk returns.
//!
//! A queue reads sequentially, for messages that have become due, or in search of messages for consumers with a filter
//! ([`Purpose`]). [`intake`](super::intake) decides which of the messages enter memory.

use bytes::Bytes;
use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::time::Instant;

use super::Depager;
use super::damage::{read_again, report_lost};
use super::depage_limit::{
    depage_capacity, depage_window, has_prefetched, may_depage, note_reads_held,
};
use super::intake::release_after;
use super::non_destructive::{leave_in_pages, reveal_up_to};
use super::pass_filter::{PassFilter, useful_length};
use super::search::skip_summarized;
use super::store::stop_paging_if_done;
use crate::address::pages::Page;
use crate::journal::page::Entries;
use crate::journal::record::{LastAddress, MessageRecord};
use crate::paging::Reader;
use crate::paging::chunk::PageChunk;
use crate::queue::page_cursor::{Place, Purpose};
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;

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

    /// The time, ms since 1970.
    pub wall: WallTime,
}

/// What [`decode_chunk`] has found.
struct Decoded {
    found: Vec<ReadMessage>,
    /// The indices that it has passed without an intact entry.
    missing: Vec<u32>,
    /// The index after the last entry that it has examined.
    next: u32,
    /// The offset of the entry before which it has stopped, if that is in the chunk.
    stopped_at: Option<u64>,
}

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

    /// Whether a read waits for its turn or for a retry.
    pub(crate) fn has_waiting_reads(&self) -> bool {
        !self.waiting.is_empty() || self.retries.deadline().is_some()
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
        let Some((purpose, mut place)) = next_read(store, id, turn.wall()) else {
            if has_unread(store.state(), id) {
                note_reads_held(store, id, turn);
            } else {
                release_after(store, id, MessageId(u64::MAX), turn);
                reveal_up_to(store, id, None);
                stop_paging_if_done(store, address, turn);
            }
            return false;
        };
        match purpose {
            Purpose::Next => {}
            Purpose::Due => place = begin_due_read(store, id, place.page, turn.wall()),
            Purpose::Search if skip_summarized(store, id, place) => return true,
            Purpose::Search => {}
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
            Purpose::Due | Purpose::Search => {
                let queue = store.queue(id);
                queue
                    .map_or(0, |it| useful_length(store.state(), it, purpose, place))
                    .clamp(CHUNK_MIN, CHUNK)
            }
        };
        let Some(queue) = store.queue_mut(id) else {
            return;
        };
        let length = capacity.max(queue.begin_read(purpose, place));
        self.request_read(
            store.state(),
            Reader::Queue(id, purpose),
            place,
            length,
            turn,
        );
    }

    /// Depages from a completed read.
    pub(crate) fn read_chunk(
        &mut self,
        store: &mut Store,
        id: QueueId,
        purpose: Purpose,
        chunk: PageChunk,
        bytes: &Bytes,
        turn: &mut Turn<'_>,
    ) {
        let PageChunk {
            page: page_id,
            offset,
            is_cut_short,
        } = chunk;
        let Some(from) = end_read(store, id, purpose) else {
            return;
        };
        store.mark_to_depage(id);
        let Some(page) = store.page(page_id).filter(|_| from.page == page_id) else {
            return;
        };
        let last = is_cut_short || offset + bytes.len() as u64 >= page.written;
        let end = page.in_file.min(page.visible());
        let pass = Pass {
            queue: id,
            purpose,
            from,

            wall: turn.wall(),
        };
        let mut entries = Entries::new(page_id, offset, bytes, last);
        let Some(mut filter) = PassFilter::new(store.state(), pass) else {
            return;
        };
        let Some(Decoded {
            found,
            mut missing,
            next: mut index,
            stopped_at,
        }) = decode_chunk(&mut filter, &mut entries)
        else {
            self.unknown_format = Some(page_id);
            return;
        };
        if last && stopped_at.is_none() {
            let end = end.min(filter.until());
            missing.extend(index..end);
            index = index.max(end);
        }
        let resume = entries.resume();
        let damaged = entries.damaged().first();
        let what = damaged
            .map(|range| format!("bytes {} to {} cannot be verified", range.start, range.end));
        let end = Place {
            page: page_id,
            index,
            offset: stopped_at.unwrap_or(resume.offset),
        };
        let is_damaged = what.is_some() || missing.iter().any(|it| filter.is_pending(*it));
        let summary = filter.finish(end);
        if is_damaged && read_again(store, id, (page_id, offset), turn) {
            return;
        }
        summary.record(store, id);
        if let Some(queue) = store.queue_mut(id) {
            let is_cut = !last && stopped_at.is_none();
            queue.read_at_least(if is_cut { resume.at_least as u64 } else { 0 });
        }
        let to = pass.take_in(store, found, turn).unwrap_or(end);
        missing.retain(|index| *index < to.index);
        report_lost(store, id, page_id, &missing, what, turn);
        pass.advance_cursor(store, to);
    }
}

/// Whether the queue will get more messages from its pages without any client action.
pub(crate) fn is_depaging(store: &Store, id: QueueId, wall: WallTime) -> bool {
    let queue = store.queue(id);
    let reading = queue.is_some_and(|queue| queue.cursor().reading.is_some());
    reading || store.to_depage().contains(id) || next_read(store, id, wall).is_some()
}

/// What a queue reads next.
fn next_read(store: &Store, id: QueueId, wall: WallTime) -> Option<(Purpose, Place)> {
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
    let next_place = |at: Place| next_place(store.state(), id, at.max(cursor.next));
    Some((
        Purpose::Search,
        queue.next_search(depage_window(store, id), next_place)?,
    ))
}

/// Returns where the read for the due messages of a page continues.
fn begin_due_read(store: &mut Store, id: QueueId, page: PageId, wall: WallTime) -> Place {
    let place = store.queue_mut(id).map(|it| it.begin_due_read(page, wall));
    let place = place.unwrap_or_default();
    let known = store.page(page).map_or(0, |it| it.offset_of(place.index));
    Place {
        offset: place.offset.max(known),
        ..place
    }
}

/// The first position at or after `from` in a page that has visible messages and pending ones for the queue.
pub(super) fn next_place(state: &State, id: QueueId, from: Place) -> Option<Place> {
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
    let pass = Pass {
        queue: id,
        purpose,
        from: place,
        wall: turn.wall(),
    };
    let Some((page, mut filter)) = store
        .page(place.page)
        .zip(PassFilter::new(store.state(), pass))
    else {
        return;
    };
    let first = page.unwritten.partition_point(|it| it.index < place.index);
    let (mut found, mut end) = (
        Vec::new(),
        Place {
            index: filter.until().max(place.index),
            ..place
        },
    );
    for (count, one) in page.unwritten.range(first..).enumerate() {
        if count == PORTION || filter.ends_before(one.index) {
            end.index = end.index.min(one.index);
            break;
        }
        let at = Place {
            index: one.index,
            ..place
        };
        if filter.is_pending(one.index) && filter.passes(at, &one.record.message) {
            found.push(ReadMessage {
                index: one.index,
                offset: None,
                record: one.record.clone(),
            });
        }
    }
    filter.finish(end).record(store, id);
    let to = pass.take_in(store, found, turn).unwrap_or(end);
    pass.advance_cursor(store, to);
    store.mark_to_depage(id);
}

/// Decodes a chunk for a queue. `None`: an entry is intact but has an unknown format, and must not be discarded.
fn decode_chunk(filter: &mut PassFilter<'_>, entries: &mut Entries<'_>) -> Option<Decoded> {
    let from = filter.pass().from;
    let (mut found, mut missing, mut next) = (Vec::new(), Vec::new(), from.index);
    let (mut addresses, mut stopped_at) = (LastAddress::default(), None);
    for entry in entries.filter(|it| it.index >= from.index) {
        let reached = entry.index.min(filter.until());
        missing.extend(next..reached);
        next = next.max(reached);
        if filter.ends_before(entry.index) {
            stopped_at = Some(entry.offset);
            break;
        }
        next = entry.index + 1;
        let at = Place {
            index: entry.index,
            offset: entry.offset,
            ..from
        };
        // Only a message that passes is worth copying out of the read buffer.
        if filter.is_pending(entry.index)
            && (filter.passes_all()
                || filter.passes(at, &entry.decode_shared(&mut addresses)?.message))
        {
            found.push(ReadMessage {
                index: entry.index,
                offset: Some(entry.offset),
                record: entry.decode(&mut addresses)?,
            });
        }
    }
    Some(Decoded {
        found,
        missing,
        next,
        stopped_at,
    })
}

/// Ends the queue's read, and returns the position at which it began.
pub(super) fn end_read(store: &mut Store, id: QueueId, purpose: Purpose) -> Option<Place> {
    let from = store.queue_mut(id)?.end_read(purpose);
    // The timer for due messages is off during a read, and a read whose page was deleted moves no cursor.
    store.set_alarm(id);
    Some(from)
}

impl Pass {
    /// Moves the cursor of the pass's purpose to `to`.
    pub(super) fn advance_cursor(self, store: &mut Store, to: Place) {
        let is_at_end = match self.purpose {
            Purpose::Next => false,
            Purpose::Search => next_place(store.state(), self.queue, to).is_none(),
            Purpose::Due => store
                .page(to.page)
                .is_none_or(|it| to.index >= it.visible()),
        };
        let newest = PageId(store.last_id().0);
        let Some(queue) = store.queue_mut(self.queue) else {
            return;
        };
        match self.purpose {
            Purpose::Next => queue.read_up_to(to),
            Purpose::Search => queue.end_search_step(self.from, to, newest, is_at_end),
            Purpose::Due => {
                let goes_on = !is_at_end && to.index < queue.cursor().parts.until;
                queue.advance_due(goes_on.then_some(to));
            }
        }
        store.set_alarm(self.queue);
        store.mark_dirty(self.queue);
    }
}

/// Schedules reads of pages with expired messages, so that these expire without being consumed.
pub(crate) fn scan_expired_pages(store: &mut Store, wall: WallTime) {
    let expired = |page: &Page| page.expires != 0 && page.expires <= wall.stamp();

    let pages = store.pages().iter().filter(|(_, page)| expired(page));
    let due: Vec<_> = pages
        .flat_map(|(id, page)| page.shares().map(move |(queue, _)| (id, *queue)))
        .collect();
    for (page, id) in due {
        let (Some(queue), Some(of)) = (store.queue(id), store.page(page)) else {
            continue;
        };
        if store.leaves_page_to_other_site(id, page, of, wall) {
            continue;
        }
        let (index, end) = (queue.cursor().parts.unscanned(page), of.visible());
        let from = Place {
            page,
            index,
            offset: of.offset_of(index),
        };
        if let Some(queue) = store.queue_mut(id).filter(|_| index < end) {
            queue.scan_for_expiry(from, end, wall);
            store.mark_to_depage(id);
        }
    }
}
