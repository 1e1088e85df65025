// SPDX-License-Identifier: Apache-2.0
//! Reads a history in order, a portion at a time: from the files of its pages, and its newest messages from memory.
//!
//! A cursor holds no file and no message. If retention overtakes it, it goes on at the oldest message.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::history::stream::Start;
use hind_model::id::PageId;
use hind_model::message::Message;

use crate::address::histories::History;
use crate::journal::page::Entries;
use crate::journal::record::{HistoryId, LastAddress, StoredOffset};
use crate::notice::Notice;
use crate::notice::history::HistoryEvent;
use crate::paging::chunk::PageChunk;
use crate::paging::{Depager, Reader};
use crate::queue::page_cursor::Place;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The most bytes that a cursor reads at once, unless a message is larger.
pub(crate) const CHUNK: u64 = 256 * 1024;

/// A position in a history.
#[derive(Debug, Default)]
pub(crate) struct Cursor {
    history: HistoryId,
    /// The offset of the next message to examine.
    next: u64,
    /// Earlier messages are skipped, ms since 1970.
    not_before: u64,
    /// The offset from which no message is skipped for its time. A clock that is set back must not hide new messages.
    timed_end: u64,
    /// Where the last read of a file has ended.
    resume: Option<(PageId, u64)>,
    /// The minimum length of the next read, so that it contains a whole message.
    at_least: u64,
    read: Option<Read>,
    /// How many messages it has skipped as unreadable, and the offset after the last of them.
    damaged: (u64, u64),
    /// It also reads the messages that are not durable yet.
    reads_all: bool,
}

/// A read of a page's file.
#[derive(Debug)]
struct Read {
    page: PageId,
    byte: u64,
    /// Once it has ended: the bytes and whether the file is shorter than it should be, or why it cannot be read.
    result: Option<Result<(Bytes, bool), String>>,
}

/// What a reader wants next.
pub(crate) struct Wanted<'a> {
    /// Who gets a page read.
    pub reader: Reader,
    /// The offset at which it stops; `u64::MAX` to follow new messages.
    pub end: u64,
    /// About how many bytes are to be examined, at most [`CHUNK`].
    pub bytes: u64,
    /// The messages that it takes; `None` for all.
    pub filter: Option<&'a dyn Fn(&Message) -> bool>,
}

/// A message of a history.
#[derive(Debug)]
pub(crate) struct Found {
    pub offset: u64,
    /// When it was added, ms since 1970.
    pub time: u64,
    pub message: Arc<Message>,
}

/// The result of [`Cursor::advance`].
#[derive(Debug)]
pub(crate) enum HistoryRead {
    /// The next messages that the reader takes; there may be none among those examined. Only the last can have a large body,
    /// which the reader must acquire in this turn.
    Found(Vec<Found>),
    /// These offsets are skipped, because retention has deleted them.
    Deleted(Range<u64>),
    /// A read is in progress, and ends with [`Cursor::page_read`].
    Waiting,
    /// The cursor has reached the end, for now.
    End,
}

impl Cursor {
    /// A cursor at `start`. One at a deleted offset begins with [`HistoryRead::Deleted`]; one at a future offset begins at the end.
    pub fn new(state: &State, history: &History, start: Start, wall: WallTime) -> Self {
        let (first, end) = (history.bounds().first, history.end());
        let since = |time: u64| match offset_before(state, history, time) {
            offset if offset < history.bounds().next => (offset, time),
            // As with an offset, a time in the future is the end.
            offset if offset == end => (end, 0),
            _ => (end, history.bounds().time + 1),
        };
        let (next, not_before) = match start {
            Start::First => (first, 0),
            Start::Last => (end.saturating_sub(1).max(first), 0),
            Start::Next => (end, 0),
            Start::Offset(offset) => (offset, 0),
            Start::Time(time) => since(time),
            Start::Age(age) => since(
                wall.stamp()
                    .saturating_sub(age.as_millis().try_into().unwrap_or(wall.stamp())),
            ),
        };
        Self {
            history: history.bounds().id,
            next: next.min(end),
            not_before,
            timed_end: history.bounds().next,
            ..Self::default()
        }
    }

    /// A cursor that also reads the messages which are not durable yet. A mirror's events wait for those anyway.
    pub fn of_mirror(history: HistoryId) -> Self {
        Self {
            history,
            reads_all: true,
            ..Self::default()
        }
    }

    pub fn history(&self) -> HistoryId {
        self.history
    }

    /// The offset of the next message to examine.
    pub fn offset(&self) -> u64 {
        self.next
    }

    /// The time before which it skips messages, ms since 1970.
    pub fn not_before(&self) -> u64 {
        self.not_before
    }

    /// Goes on where a named consumer has stopped.
    pub fn resume(&mut self, state: &State, stored: &StoredOffset) {
        let histories = state.histories();
        self.seek(
            stored
                .offset
                .min(histories.get(self.history).map_or(0, History::end)),
        );
        self.not_before = histories.owners.of(stored.id).not_before;
        // The stored time marks a position only while the times ascend.
        let history = histories.get(self.history).filter(|it| {
            it.ascending_ranges().nth(1).is_none() && self.not_before <= it.bounds().time + 1
        });
        self.timed_end = history.map_or(0, |it| it.bounds().next);
    }

    /// Goes on at another offset.
    pub fn seek(&mut self, offset: u64) {
        (self.next, self.resume, self.at_least, self.read) = (offset, None, 0, None);
    }

    /// The number of messages that it has skipped as unreadable.
    pub fn damaged(&self) -> u64 {
        self.damaged.0
    }

    /// Whether a read is in progress.
    pub fn is_waiting(&self) -> bool {
        self.read.as_ref().is_some_and(|it| it.result.is_none())
    }

    /// Whether it holds the result of a read, which the next step uses up.
    pub fn has_chunk(&self) -> bool {
        self.read.as_ref().is_some_and(|it| it.result.is_some())
    }

    /// Whether the next step may ask the disk for a read.
    pub fn needs_read(&self, state: &State) -> bool {
        let history = state.histories().get(self.history);
        let page = history.and_then(|it| state.pages().of_history(it.page_at(self.next)?));
        self.read.is_none()
            && page.is_some_and(|(page, part)| self.next < part.first + u64::from(page.in_file))
    }

    /// Takes the result of a page read, and returns whether the cursor has waited for it.
    pub fn page_read(&mut self, part: (PageId, u64), result: Result<(&Bytes, bool), &str>) -> bool {
        let is_awaited = |it: &&mut Read| (it.page, it.byte) == part && it.result.is_none();
        let Some(read) = self.read.as_mut().filter(is_awaited) else {
            return false;
        };
        let result = result.map(|(bytes, is_cut_short)| (bytes.clone(), is_cut_short));
        read.result = Some(result.map_err(str::to_owned));
        true
    }

    /// Examines the next portion. Damage is logged and skipped.
    pub fn advance(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        wanted: &Wanted<'_>,
        turn: &mut Turn<'_>,
    ) -> HistoryRead {
        if self.is_waiting() {
            return HistoryRead::Waiting;
        }
        store.spend(1);
        let read = self.read.take();
        let Some(history) = store.histories().get(self.history) else {
            return HistoryRead::End;
        };
        let end = match self.reads_all {
            true => history.bounds().next,
            false => history.end(),
        };
        let (first, end) = (history.bounds().first, wanted.end.min(end));
        if self.next >= end {
            return HistoryRead::End;
        }
        if self.next < first {
            let to = first.min(end);
            return HistoryRead::Deleted(std::mem::replace(&mut self.next, to)..to);
        }
        let id = history.page_at(self.next).unwrap_or_default();
        let next_page = history.next_page_start(self.next);
        let page = store.pages().of_history(id);
        let page = page.filter(|(page, part)| self.next < part.first + u64::from(page.messages));
        let Some((page, part)) = page else {
            self.skip_to(store, id, next_page, "the journal does not list them", turn);
            return HistoryRead::Found(Vec::new());
        };
        let in_file = part.first + u64::from(page.in_file);
        if self.next >= in_file {
            return HistoryRead::Found(self.take_unwritten(store, id, end, wanted, turn));
        }
        match read
            .filter(|it| it.page == id)
            .map(|it| (it.byte, it.result))
        {
            Some((byte, Some(Ok((bytes, is_cut_short))))) => {
                let chunk = PageChunk {
                    page: id,
                    offset: byte,
                    is_cut_short,
                };
                let found = self.take_chunk(store, chunk, &bytes, end, wanted, turn);
                HistoryRead::Found(found.unwrap_or_else(|| {
                    depager.refuse_format(id);
                    Vec::new()
                }))
            }
            Some((_, Some(Err(why)))) => {
                self.skip_to(store, id, in_file, &why, turn);
                HistoryRead::Found(Vec::new())
            }
            _ => {
                let index = u32::try_from(self.next - part.first).unwrap_or(u32::MAX);
                let indexed = part.point(|it| it.index <= index).byte;
                let resumed = self.resume.filter(|(page, _)| *page == id);
                let byte = (indexed.max(page.offset_of(index))).max(resumed.map_or(0, |it| it.1));
                let place = Place {
                    page: id,
                    index,
                    offset: byte,
                };
                let length = wanted.bytes.max(self.at_least);
                depager.request_read(store.state(), wanted.reader, place, length, turn);
                self.read = Some(Read {
                    page: id,
                    byte,
                    result: None,
                });
                HistoryRead::Waiting
            }
        }
    }

    fn is_early(&self, offset: u64, time: u64) -> bool {
        time < self.not_before && offset < self.timed_end
    }

    /// Takes messages before `end` that are not in the page's file yet.
    fn take_unwritten(
        &mut self,
        store: &mut Store,
        id: PageId,
        end: u64,
        wanted: &Wanted<'_>,
        turn: &mut Turn<'_>,
    ) -> Vec<Found> {
        let (mut found, mut bytes, from) = (Vec::new(), 0, self.next);
        let Some((page, part)) = store.pages().of_history(id) else {
            return found;
        };
        let offset_of = |index: u32| part.first + u64::from(index);
        let start = (page.unwritten).partition_point(|it| offset_of(it.index) < from);
        for kept in page.unwritten.range(start..).take(store.portion()) {
            let (offset, message) = (offset_of(kept.index), &kept.record.message);
            if offset != self.next || offset >= end || bytes >= wanted.bytes {
                break;
            }
            (self.next, bytes) = (offset + 1, bytes + message.size());
            let time = part.time_of(kept.index);
            if !self.is_early(offset, time) && wanted.filter.is_none_or(|takes| takes(message)) {
                found.push(Found {
                    offset,
                    time,
                    message: Arc::clone(message),
                });
                if message.body.large().is_some() {
                    break;
                }
            }
        }
        let next = page
            .unwritten
            .get(start)
            .map_or(page.messages, |it| it.index);
        let next = offset_of(next);
        store.spend(self.next - from);
        self.skip_to(store, id, next, "the journal does not have them", turn);
        found
    }

    /// Takes messages before `end` from a chunk of a page's file. `None`: an intact entry has an unknown format.
    fn take_chunk(
        &mut self,
        store: &mut Store,
        chunk: PageChunk,
        bytes: &Bytes,
        end: u64,
        wanted: &Wanted<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<Vec<Found>> {
        const DAMAGED: &str = "their entries cannot be verified";
        let id = chunk.page;
        let (page, part) = store.pages().of_history(id)?;
        let (first, in_file) = (part.first, part.first + u64::from(page.in_file));
        let is_last = chunk.is_cut_short || chunk.offset + bytes.len() as u64 >= page.written;
        let mut entries = Entries::new(id, chunk.offset, bytes, is_last);
        let (mut found, mut addresses) = (Vec::<Found>::new(), LastAddress::default());
        let mut left = store.portion();
        self.at_least = 0;
        for entry in entries.by_ref() {
            let offset = first + u64::from(entry.index);
            if offset < self.next {
                continue;
            }
            self.skip_to(store, id, offset.min(in_file), DAMAGED, turn);
            let has_body = found
                .last()
                .is_some_and(|it| it.message.body.large().is_some());
            if offset >= end.min(in_file) || has_body || left == 0 {
                self.resume = Some((id, entry.offset));
                return Some(found);
            }
            store.spend(1);
            (self.next, left) = (offset + 1, left - 1);
            let time = entry.time()?;
            let is_taken = match wanted.filter {
                _ if self.is_early(offset, time) => false,
                Some(takes) => takes(&entry.decode_shared(&mut addresses)?.message),
                None => true,
            };
            if is_taken {
                // A copy, because a message that shared the chunk would keep all of it in memory.
                let message = entry.decode(&mut addresses)?.message;
                found.push(Found {
                    offset,
                    time,
                    message,
                });
            }
        }
        let resume = entries.resume();
        self.resume = Some((id, resume.offset));
        match is_last {
            true => self.skip_to(store, id, in_file, DAMAGED, turn),
            false => self.at_least = resume.at_least as u64,
        }
        Some(found)
    }

    /// Skips the messages before `to` as unreadable, if there are any. Each range is logged once.
    #[inline]
    fn skip_to(
        &mut self,
        store: &mut Store,
        page: PageId,
        to: u64,
        why: &str,
        turn: &mut Turn<'_>,
    ) {
        if self.next >= to {
            return;
        }
        let offsets = std::mem::replace(&mut self.next, to)..to;
        let (count, counted) = self.damaged;
        self.damaged = (
            count + to.saturating_sub(counted.max(offsets.start)),
            to.max(counted),
        );
        let part = store.page_mut(page).and_then(|it| it.history.as_mut());
        let is_new = part.is_none_or(|part| {
            let index = u32::try_from(offsets.start - part.first);
            index.is_ok_and(|index| part.reported.insert(index))
        });
        if let Some(history) = store.histories().get(self.history).filter(|_| is_new) {
            let event = HistoryEvent::Damaged {
                address: Arc::clone(&history.bounds().address),
                page,
                offsets,
                why: why.to_owned(),
            };
            turn.notices.push(Notice::History(event.into()));
        }
    }
}

/// An offset shortly before the first message of `time` or later, or else that of the next message.
pub(crate) fn offset_before(state: &State, history: &History, time: u64) -> u64 {
    let found = history
        .ascending_ranges()
        .find_map(|it| Some(bisect(state, history, &it, time)).filter(|offset| *offset < it.end));
    found.unwrap_or(history.bounds().next)
}

/// [`offset_before`] among offsets whose times ascend, or else their end. It reads no file.
fn bisect(state: &State, history: &History, offsets: &Range<u64>, time: u64) -> u64 {
    let part_at = |offset| Some(state.pages().of_history(history.page_at(offset)?)?.1);
    let (mut low, mut high) = (offsets.start, offsets.end);
    while low < high {
        let middle = low + (high - low) / 2;
        match part_at(middle).is_none_or(|part| part.last_time < time) {
            true => low = middle + 1,
            false => high = middle,
        }
    }
    let part = part_at(low).filter(|part| low < offsets.end && part.last_time >= time);
    part.map_or(low, |part| {
        part.first + u64::from(part.point(|it| it.time < time).index)
    })
}

/// An offset shortly after the last message of `time` or earlier.
pub(crate) fn offset_after(state: &State, history: &History, time: u64) -> u64 {
    let first_time = |offset| {
        Some(
            state
                .pages()
                .of_history(history.page_at(offset)?)?
                .1
                .first_time,
        )
    };
    let Some(offsets) = history
        .ascending_ranges()
        .rfind(|it| first_time(it.start).is_none_or(|first| first <= time))
    else {
        return history.bounds().first;
    };
    let before = bisect(state, history, &offsets, time.saturating_add(1));
    if before == offsets.end {
        return before;
    }
    let page = history
        .page_at(before)
        .and_then(|id| state.pages().of_history(id));
    let point = page.and_then(|(_, part)| {
        let point = part
            .index
            .get(part.index.partition_point(|it| it.time <= time))?;
        Some(part.first + u64::from(point.index))
    });
    point.unwrap_or_else(|| history.next_page_start(before))
}
