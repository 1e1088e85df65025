// SPDX-License-Identifier: Apache-2.0
//! The way back from pages: which messages a queue reads next, and what becomes of what was read.
//!
//! A queue reads in order (`Next`) while what it has in memory from pages leaves room (`max-read-page-bytes`,
//! `max-read-page-messages`) and somebody consumes. What is not to be delivered yet is left behind and read again in its
//! time (`Due`). While the memory is full of what nobody takes who has credit, those who choose look further ahead
//! (`Search`), each from where it has looked already, so that none of them waits for the others. What they find is theirs
//! alone until reading in order comes to it (`queue/ahead.rs`).

use std::collections::btree_map::Entry;

use bytes::Bytes;
use hind_model::id::{MessageId, PageId, QueueId};

use super::page_cursor::{Place, Purpose};
use crate::address::pages::{Page, Stage};
use crate::engine::{Engine, Turn};
use crate::queue::depage_limit::Window;
use crate::storage::page::Entries;
use crate::storage::record::{LastAddress, MessageRecord};
use crate::storage::request::{PageRequest, Request};

/// Bytes read at once, unless a message is larger.
const CHUNK: u64 = 1024 * 1024;
/// At least so many, however little room there is.
const CHUNK_MIN: u64 = 64 * 1024;
/// Reads under way for all queues together.
const READS: usize = 8;
/// Messages taken from a page's memory in one go.
const PORTION: usize = 512;

/// Something read from a page.
pub(super) struct Found {
    pub index: u32,
    /// Where in the file, if it comes from there.
    pub offset: Option<u64>,
    pub record: MessageRecord,
}

/// What is being looked at, for which queue and why.
#[derive(Clone, Copy)]
pub(super) struct Look {
    pub queue: QueueId,
    pub purpose: Purpose,
    /// From where on.
    pub from: Place,
    /// What may be in memory.
    pub window: Window,
    /// The time, ms since 1970.
    pub wall: u64,
}

/// What [`Engine::look_through`] finds.
type Looked = (Vec<Found>, Vec<u32>, u32, Option<u64>);

impl Engine {
    /// Queues that may want something of their pages read it, as far as it is in memory, or ask the disk for it.
    /// Whether any of them has been given something.
    pub(crate) fn read_pages(&mut self, turn: &mut Turn<'_>) -> bool {
        let mut given = false;
        for id in std::mem::take(&mut self.page_work.wanting) {
            given |= self.read_for(id, false, turn);
        }
        let reads_max = self.reads_max();
        self.ask_again(reads_max, turn);
        while self.page_work.reads.len() < reads_max
            && let Some(id) = self.page_work.waiting.next()
        {
            given |= self.read_for(id, true, turn);
        }
        given
    }

    /// Queues have so many reads for themselves, whatever browsers and operators read.
    pub(crate) fn reads_max(&self) -> usize {
        READS + self.browsing.reading + self.management.reading.len()
    }

    /// One queue reads; `first`: before all that wait for the disk.
    fn read_for(&mut self, id: QueueId, first: bool, turn: &mut Turn<'_>) -> bool {
        self.page_work.looks += 1;
        let Some(queue) = self.state.queues.get(id) else {
            return false;
        };
        let address = queue.address_id();
        if queue.cursor.reading.is_some() {
            return false;
        }
        self.leave_in_pages(id);
        let Some((purpose, place)) = self.next_read(id, turn.now.wall) else {
            if self.has_unread(id) {
                self.note_reads_held(id, turn);
            } else {
                self.release_after(id, MessageId(u64::MAX), turn);
                self.show_up_to(id, None);
                self.stop_paging_if_done(address, turn);
            }
            return false;
        };
        if purpose == Purpose::Due
            && let Some(queue) = self.state.queues.get_mut(id)
            && queue.cursor.due.page != place.page
        {
            // When it is due next is found out by looking.
            queue.cursor.behind.insert(place.page, u64::MAX);
            queue.cursor.crowded.remove(&place.page);
            queue.cursor.due = place;
        }
        let window = self.window(id);
        if purpose == Purpose::Search
            && let Some(queue) = self.state.queues.get_mut(id)
            && let Some(least) = queue.searched_least(window)
        {
            let from = least.max(queue.cursor.next);
            queue.look_on(from, place, window);
        }
        let page = self.state.pages.get(place.page);
        if page.is_some_and(|page| place.index >= page.in_file) {
            self.read_from_memory(id, purpose, place, turn);
            return true;
        }
        if first || self.page_work.waiting.is_empty() {
            self.ask_for(id, purpose, place, turn);
        } else {
            self.page_work.waiting.wait(id);
        }
        false
    }

    /// Whether a queue is to be given more from its pages without anybody doing anything.
    pub(super) fn reads_on(&self, id: QueueId, wall: u64) -> bool {
        let queue = self.state.queues.get(id);
        let reading = queue.is_some_and(|queue| queue.cursor.reading.is_some());
        reading || self.page_work.wanting.contains(&id) || self.next_read(id, wall).is_some()
    }

    /// What a queue reads next.
    fn next_read(&self, id: QueueId, wall: u64) -> Option<(Purpose, Place)> {
        let queue = self.state.queues.get(id)?;
        let cursor = &queue.cursor;
        if cursor.due.page != PageId(0) {
            let due = cursor.due;
            let there = self.state.pages.get(due.page);
            if there.is_some_and(|page| due.index < page.visible()) {
                return Some((Purpose::Due, due));
            }
        }
        let crowded = cursor.crowded.first().copied();
        let crowded = crowded.filter(|_| self.has_room(id, Purpose::Next));
        if let Some(page) = cursor.due_page(wall).or(crowded) {
            let place = Place {
                page,
                ..Place::default()
            };
            return Some((Purpose::Due, place));
        }
        if queue.consumers.is_empty() || queue.is_still() {
            return None;
        }
        if self.has_room(id, Purpose::Next) && !self.has_prefetched(id) {
            return Some((Purpose::Next, self.next_place(id, cursor.next)?));
        }
        let from = queue.searched_least(self.window(id))?.max(cursor.next);
        Some((Purpose::Search, self.next_place(id, from)?))
    }

    /// The first place from this one on at which something is left for the queue that may be seen.
    pub(crate) fn next_place(&self, id: QueueId, from: Place) -> Option<Place> {
        let address = self.state.queues.get(id)?.address_id();
        for (page_id, page) in self.state.pages.after(address, from.page) {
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

    /// Whether there is anything in pages that reading in order has not come to.
    fn has_unread(&self, id: QueueId) -> bool {
        let Some(queue) = self.state.queues.get(id) else {
            return false;
        };
        let next = queue.cursor.next;
        let pages = self.state.pages.after(queue.address_id(), next.page);
        let mut unread = pages.filter(|(page_id, page)| {
            let pending = page.share(id).and_then(|share| share.pending.last());
            pending.is_some_and(|last| *page_id > next.page || last >= next.index)
        });
        unread.next().is_some()
    }

    /// What is not in the file yet is taken from where it waits to be written.
    fn read_from_memory(
        &mut self,
        id: QueueId,
        purpose: Purpose,
        place: Place,
        turn: &mut Turn<'_>,
    ) {
        let Some(page) = self.state.pages.get(place.page) else {
            return;
        };
        let visible = page.visible();
        let kept = page.unwritten.iter();
        let from = kept.skip_while(|one| one.index < place.index);
        let found: Vec<Found> = from
            .take_while(|one| one.index < visible)
            .take(PORTION)
            .map(|one| Found {
                index: one.index,
                offset: None,
                record: one.record.clone(),
            })
            .collect();
        let end = found.last().map_or(visible, |last| last.index + 1);
        let look = Look {
            queue: id,
            purpose,
            from: place,
            window: self.window(id),
            wall: turn.now.wall,
        };
        let to = self.take_in(look, found, turn).unwrap_or(Place {
            index: end,
            ..place
        });
        self.advance(look, to);
        self.page_work.wanting.insert(id);
    }

    fn ask_for(&mut self, id: QueueId, purpose: Purpose, place: Place, turn: &mut Turn<'_>) {
        let key = (place.page, place.offset);
        let fails = self.page_work.retries.get_mut(key).is_some();
        let asked = fails || self.page_work.reads.contains_key(&key);
        if !asked && self.page_work.reads.len() >= self.reads_max() {
            self.page_work.waiting.wait(id);
            return;
        }
        let room = match purpose {
            Purpose::Next => self.room(id, purpose).clamp(CHUNK_MIN, CHUNK),
            Purpose::Due | Purpose::Search => CHUNK,
        };
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        queue.cursor.reading = Some(purpose);
        match purpose {
            Purpose::Next => queue.read_up_to(place),
            Purpose::Search => queue.cursor.search = place,
            Purpose::Due => queue.cursor.due = place,
        }
        let length = room.max(queue.cursor.at_least);
        let page = self.state.pages.get(place.page);
        let written = page.map_or(0, |page| page.written);
        let read = match self.page_work.retries.get_mut(key) {
            Some(read) => read,
            None => self.page_work.reads.entry(key).or_default(),
        };
        read.readers.push((id, purpose));
        if !asked {
            read.until = written.min(place.offset + length);
            turn.storage.ask(Request::Page(PageRequest::Read {
                page: place.page,
                offset: place.offset,
                length: u32::try_from(length).unwrap_or(u32::MAX),
            }));
        }
    }

    /// A part of a page has been read.
    pub(crate) fn page_read(
        &mut self,
        page: PageId,
        offset: u64,
        bytes: &Bytes,
        turn: &mut Turn<'_>,
    ) {
        let read = self.page_work.reads.remove(&(page, offset));
        let read = read.unwrap_or_default();
        let cut_short = offset + (bytes.len() as u64) < read.until;
        self.let_browsers_read(read.browsers.len());
        for browser in read.browsers {
            self.browse_chunk(browser, (page, offset, cut_short), bytes, turn);
        }
        self.sweep_chunk((page, offset, cut_short), bytes, turn);
        for (id, purpose) in read.readers {
            self.read_chunk(id, purpose, (page, offset, cut_short), bytes, turn);
        }
    }

    fn read_chunk(
        &mut self,
        id: QueueId,
        purpose: Purpose,
        chunk: (PageId, u64, bool),
        bytes: &Bytes,
        turn: &mut Turn<'_>,
    ) {
        let (page_id, offset, cut_short) = chunk;
        let Some(from) = self.end_read(id, purpose) else {
            return;
        };
        self.page_work.wanting.insert(id);
        let Some(page) = self
            .state
            .pages
            .get(page_id)
            .filter(|_| from.page == page_id)
        else {
            return;
        };
        let last = cut_short || offset + bytes.len() as u64 >= page.written;
        let end = page.in_file.min(page.visible());
        let look = Look {
            queue: id,
            purpose,
            from,
            window: self.window(id),
            wall: turn.now.wall,
        };
        let mut entries = Entries::new(page_id, offset, bytes, last);
        let Some((found, mut missing, mut index, unseen)) = self.look_through(look, &mut entries)
        else {
            self.page_work.unknown_format = Some(page_id);
            return;
        };
        if last {
            missing.extend(index..end);
            index = index.max(end);
        }
        let resume = entries.resume();
        if let Some(queue) = self.state.queues.get_mut(id) {
            queue.cursor.at_least = if last { 0 } else { resume.at_least as u64 };
        }
        let damaged = entries.damaged().first();
        let what = damaged
            .map(|range| format!("bytes {} to {} cannot be verified", range.start, range.end));
        let end = Place {
            page: page_id,
            index,
            offset: unseen.unwrap_or(resume.offset),
        };
        let to = self.take_in(look, found, turn).unwrap_or(end);
        missing.retain(|index| *index < to.index);
        self.lose(id, page_id, &missing, what, turn);
        self.advance(look, to);
    }

    /// Decodes what a chunk has for a queue; which messages are missing in it, which one comes next, and where the first
    /// one is that may not be seen yet. `None`: an entry is intact but of an unknown form, and must not be given up.
    fn look_through(&self, look: Look, entries: &mut Entries<'_>) -> Option<Looked> {
        let (mut found, mut missing, mut next) = (Vec::new(), Vec::new(), look.from.index);
        let mut unseen = None;
        let page = self.state.pages.get(look.from.page);
        let share = page.and_then(|page| page.share(look.queue));
        let visible = page.map_or(0, Page::visible);
        let mut addresses = LastAddress::default();
        for entry in entries {
            if entry.index < look.from.index {
                continue;
            }
            if entry.index >= visible {
                unseen = unseen.or(Some(entry.offset));
                continue;
            }
            missing.extend(next..entry.index);
            next = entry.index + 1;
            let pending = share.is_some_and(|share| share.pending.contains(entry.index));
            if !pending || !self.is_worth_a_copy(look, &entry, &mut addresses) {
                continue;
            }
            found.push(Found {
                index: entry.index,
                offset: Some(entry.offset),
                record: entry.decode(&mut addresses)?,
            });
        }
        Some((found, missing, next, unseen))
    }

    /// The read under way for the queue has ended; where it was meant to begin.
    pub(super) fn end_read(&mut self, id: QueueId, purpose: Purpose) -> Option<Place> {
        let queue = self.state.queues.get_mut(id)?;
        queue.cursor.reading = None;
        Some(match purpose {
            Purpose::Next => queue.cursor.next,
            Purpose::Search => queue.cursor.search,
            Purpose::Due => queue.cursor.due,
        })
    }

    /// Reading goes on there.
    pub(super) fn advance(&mut self, look: Look, to: Place) {
        let page = self.state.pages.get(to.page);
        let ends = page.is_none_or(|page| to.index >= page.visible());
        // What comes to it, or may not be seen yet, may expire, too.
        let is_final = page.is_none_or(|page| page.stage > Stage::Open && page.held.is_empty());
        let Some(queue) = self.state.queues.get_mut(look.queue) else {
            return;
        };
        match look.purpose {
            Purpose::Next => queue.read_up_to(to),
            Purpose::Search => {
                queue.cursor.search = to;
                queue.searched(look.from, to, look.window);
            }
            Purpose::Due => {
                queue.cursor.due = if ends { Place::default() } else { to };
                if ends && !is_final {
                    queue.cursor.look_anew(to.page);
                }
            }
        }
        self.set_alarm(look.queue);
        self.mark_dirty(look.queue);
    }

    /// Messages in pages that expire are dealt with without waiting to be consumed.
    pub(crate) fn scan_expired_pages(&mut self, wall: u64) {
        let expired = |page: &Page| page.expires != 0 && page.expires <= wall;
        let pages = self.state.pages.iter().filter(|(_, page)| expired(page));
        let due: Vec<_> = pages
            .flat_map(|(id, page)| page.shares().map(move |(queue, _)| (id, *queue)))
            .collect();
        for (page, queue) in due {
            let Some(of) = self.state.queues.get_mut(queue) else {
                continue;
            };
            if let Entry::Vacant(unknown) = of.cursor.behind.entry(page) {
                unknown.insert(wall);
                self.page_work.wanting.insert(queue);
            }
        }
    }
}
