// SPDX-License-Identifier: Apache-2.0
//! The histories of all addresses: which pages each has, and where its named consumers resume.
//!
//! A history belongs to the name of an address, so it outlasts the address's deletion.

use std::ops::Bound::{Excluded, Unbounded};
use std::ops::Range;
use std::sync::Arc;

use hind_model::history::settings::HistorySettings;
use hind_model::id::{MessageId, PageId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::{Instant, Now};

use super::offset_owners::OffsetOwners;
use super::pages::{Page, Pages};
use crate::journal::Liveness;
use crate::journal::record::{
    EntryContent, HistoryBounds, HistoryEntry, HistoryId, HistoryPage, HistoryPlace, HistoryRecord,
    Key, PagePlace, StoredOffset,
};
use crate::wall_time::WallTime;

/// A history whose newest time is at most this many ms ahead of the clock repeats that time, instead of going back.
const SETBACK_MIN: u64 = 1_000;

/// What an address has found out about its history. A change of its settings resets it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum HistoryLink {
    #[default]
    Unknown,
    Off,
    On(HistoryId),
}

/// The history of one address.
///
/// *Invariant*: its pages hold the offsets from `first` to `next`, without a gap unless the journal was salvaged. Its times
/// fall only at a setback, which is the start of a page.
#[derive(Debug, Default)]
pub struct History {
    bounds: HistoryBounds,
    /// Its pages, by their first offsets.
    pages: OrderedMap<u64, PageId>,
    bytes: u64,
    consumers: OrderedMap<Arc<str>, HistoryId>,
    /// The offsets at which the time falls, because the clock was set back; ascending. Known only while the engine serves.
    setbacks: Vec<u64>,
    /// The messages before this offset are durable.
    durable: u64,
    /// Its settings when retention last reviewed it.
    pub(crate) settings: HistorySettings,
    /// When retention reviews it next.
    pub(crate) due: Option<Instant>,
    /// The page that takes its new messages.
    pub(crate) open: Option<OpenPage>,
    /// The last name that the search for idle offsets has examined, while that takes several turns.
    pub(crate) examined: Option<Arc<str>>,
    /// The time of the last message that was deleted, if that was since the start or its record was replayed.
    pub(crate) deleted_until: Option<u64>,
    /// Its place in [`Histories::largest_first`].
    size_class: u32,
}

/// The newest page of a history, and when the next one begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenPage {
    pub id: PageId,
    pub bytes_max: u64,
    /// The time of the latest message that it takes, ms since 1970.
    pub time_max: u64,
}

impl History {
    /// Its id, address and extent. The newest messages may not be durable yet.
    pub fn bounds(&self) -> &HistoryBounds {
        &self.bounds
    }

    /// The offset after the last message that may be read.
    pub fn end(&self) -> u64 {
        self.durable.max(self.bounds.first)
    }

    /// The bytes of its pages and their large bodies.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Its pages with their first offsets, oldest first.
    pub fn pages(&self) -> impl Iterator<Item = (u64, PageId)> {
        self.pages.iter().map(|(first, id)| (*first, *id))
    }

    /// The last page that begins at or before an offset.
    pub(crate) fn page_at(&self, offset: u64) -> Option<PageId> {
        self.pages.range(..=offset).next_back().map(|(_, id)| *id)
    }

    /// The offset at which the first page after `offset` begins, or else the next message.
    pub(crate) fn next_page_start(&self, offset: u64) -> u64 {
        let later = self.pages.range((Excluded(offset), Unbounded)).next();
        later.map_or(self.bounds.next, |(first, _)| *first)
    }

    /// The offsets between its setbacks, oldest first. The times in each range ascend.
    pub(crate) fn ascending_ranges(&self) -> impl DoubleEndedIterator<Item = Range<u64>> {
        (0..=self.setbacks.len()).map(|at| {
            let start = at
                .checked_sub(1)
                .map_or(self.bounds.first, |it| self.setbacks[it]);
            start..self.setbacks.get(at).copied().unwrap_or(self.bounds.next)
        })
    }

    /// Whether the clock has been set back since its newest message. The next message must then begin a page.
    #[inline]
    pub(crate) fn is_ahead_of(&self, now: Now) -> bool {
        self.bounds.time.saturating_sub(WallTime::of(now).stamp()) > SETBACK_MIN
    }

    /// The number of consumers for which an offset is stored.
    pub(crate) fn consumer_count(&self) -> usize {
        self.consumers.len()
    }
}

/// All histories.
///
/// *Invariants*: `bytes` is the sum over the histories; `by_name` has those whose bounds have been applied.
#[derive(Debug, Default)]
pub struct Histories {
    by_id: OrderedMap<HistoryId, Box<History>>,
    by_name: OrderedMap<Arc<str>, HistoryId>,
    offsets: OrderedMap<HistoryId, StoredOffset>,
    bytes: u64,
    /// What the files of sealed pages take beyond that, in their last blocks.
    padding: u64,
    /// Those that have pages.
    by_size: OrderedSet<(u32, HistoryId)>,
    /// The bytes of the names of all histories, and of all stored offsets.
    names: u64,
    offset_names: u64,
    pub(crate) owners: OffsetOwners,
    /// The entry whose message the next record holds.
    awaited: Option<(MessageId, HistoryPlace)>,
    /// The histories whose readers can go on.
    pub(crate) grown: Vec<HistoryId>,
}

impl Histories {
    /// Whether there is no history.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// The number of histories.
    pub(crate) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// The history with this id.
    pub fn get(&self, id: HistoryId) -> Option<&History> {
        Some(self.by_id.get(&id)?)
    }

    pub(crate) fn get_mut(&mut self, id: HistoryId) -> Option<&mut History> {
        Some(self.by_id.get_mut(&id)?)
    }

    /// The history of the address with this name.
    pub fn named(&self, address: &str) -> Option<&History> {
        self.get(*self.by_name.get(address)?)
    }

    /// The histories after this id, oldest first.
    pub fn after(&self, id: HistoryId) -> impl Iterator<Item = &History> {
        let later = self.by_id.range((Excluded(id), Unbounded));
        later.map(|(_, history)| &**history)
    }

    /// The bytes of all histories on the disk.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The same in whole blocks of the disk.
    pub fn disk_bytes(&self) -> u64 {
        self.bytes + self.padding
    }

    /// Those that have pages, by their size to within an eighth.
    pub(crate) fn largest_first(&self) -> impl Iterator<Item = &History> {
        self.by_size
            .iter()
            .rev()
            .filter_map(|(_, id)| self.get(*id))
    }

    /// About how much memory the histories take without their pages, in bytes.
    pub(crate) fn weight(&self) -> u64 {
        self.names + 512 * self.by_id.len() as u64
    }

    /// The same for the stored offsets.
    pub(crate) fn offsets_weight(&self) -> u64 {
        self.offset_names + 256 * self.offsets.len() as u64
    }

    /// The stored offset with this id.
    pub(crate) fn stored(&self, id: HistoryId) -> Option<&StoredOffset> {
        self.offsets.get(&id)
    }

    /// All stored offsets, oldest first.
    pub(crate) fn all_offsets(&self) -> impl Iterator<Item = &StoredOffset> {
        self.offsets.values()
    }

    /// The stored offset of a history that follows this name.
    pub(crate) fn next_offset(
        &self,
        history: &History,
        after: Option<&str>,
    ) -> Option<&StoredOffset> {
        let (_, id) = history
            .consumers
            .range::<str, _>((after.map_or(Unbounded, Excluded), Unbounded))
            .next()?;
        self.offsets.get(id)
    }

    /// The offsets that are stored for the consumers of a history, by name.
    pub fn offsets<'a>(&'a self, history: &'a History) -> impl Iterator<Item = &'a StoredOffset> {
        (history.consumers.values()).filter_map(|id| self.offsets.get(id))
    }

    /// The offset that is stored for a consumer of a history.
    pub fn offset(&self, history: &History, consumer: &str) -> Option<&StoredOffset> {
        self.offsets.get(history.consumers.get(consumer)?)
    }

    /// The record of a history or a stored offset, with its current state.
    pub(crate) fn record(&self, id: HistoryId) -> Option<HistoryRecord> {
        match self.get(id) {
            Some(history) => Some(HistoryRecord::Bounds(history.bounds.clone())),
            None if let Some(owner) = self.owners.get(id.counterpart()) => {
                Some(HistoryRecord::Owner(owner.clone()))
            }
            None => self.offsets.get(&id).cloned().map(HistoryRecord::Offset),
        }
    }

    /// Assigns the next offset of a history to a place in `page`, which is created if necessary.
    pub(crate) fn reserve<'p>(
        &mut self,
        (id, page): (HistoryId, PageId),
        time: u64,
        now: Now,
        pages: &'p mut Pages,
    ) -> (HistoryPlace, &'p mut Page) {
        let history = self.by_id.entry(id).or_default();
        let index = pages.get(page).map_or(0, |it| it.messages);
        let is_setback = history.is_ahead_of(now);
        if is_setback {
            debug_assert_eq!(index, 0, "the times in a page ascend");
            history.setbacks.push(history.bounds.next);
        }
        let at = HistoryPlace {
            history: id,
            place: PagePlace { page, index },
            offset: history.bounds.next,
            time: if is_setback {
                time
            } else {
                time.max(history.bounds.time)
            },
        };
        history.extend_to(&at);
        let page = pages.history_page(&at);
        if let Some(part) = &mut page.history {
            part.extended = Some(now);
        }
        (at, page)
    }

    /// Lets readers have the messages before `end`.
    pub(crate) fn make_durable(&mut self, id: HistoryId, end: u64) {
        if let Some(history) = self.by_id.get_mut(&id) {
            history.durable = history.durable.max(end);
            self.grown.push(id);
        }
    }

    /// After replay: makes every message durable, and finds the setbacks.
    pub(crate) fn resume(&mut self, pages: &Pages) {
        for history in self.by_id.values_mut() {
            history.durable = history.bounds.next;
            let parts = history
                .pages()
                .filter_map(|(_, id)| Some(pages.of_history(id)?.1));
            let mut before = 0;
            let falling =
                parts.filter(|it| it.first_time < std::mem::replace(&mut before, it.last_time));
            history.setbacks = falling.map(|it| it.first).collect();
        }
    }

    /// Applies a record.
    pub(crate) fn apply(&mut self, record: &HistoryRecord, pages: &mut Pages, live: &mut Liveness) {
        match record {
            HistoryRecord::Bounds(bounds) => self.apply_bounds(bounds, pages, live),
            HistoryRecord::Entry(entry) => self.apply_entry(entry, pages),
            HistoryRecord::Page(page) => self.apply_page(page, pages, live),
            HistoryRecord::Offset(offset) => {
                if self.offsets.insert(offset.id, offset.clone()).is_none() {
                    self.offset_names += offset.name.len() as u64;
                    let history = self.history(offset.history);
                    history.consumers.insert(offset.name.clone(), offset.id);
                }
            }
            HistoryRecord::Owner(owner) => self.owners.put(owner),
            HistoryRecord::Removed(id) => self.remove(*id, pages, live),
            HistoryRecord::Rewritten { .. } => {}
        }
    }

    /// Completes the entry that precedes the record of this message, if there is one.
    #[inline]
    pub(crate) fn apply_message(&mut self, message: &Arc<Message>, pages: &mut Pages) {
        if let Some((awaited, at)) = self.awaited {
            self.awaited = None;
            if awaited == message.id {
                self.put(&at, message, pages);
            }
        }
    }

    /// After replay: removes the histories whose own record is missing, as it may be in a salvaged journal.
    pub(crate) fn remove_unnamed(&mut self, pages: &mut Pages, live: &mut Liveness) {
        let unnamed = self.by_id.iter();
        let unnamed = unnamed.filter(|(_, it)| it.bounds.address.is_empty());
        for id in Vec::from_iter(unnamed.map(|(id, _)| *id)) {
            self.remove(id, pages, live);
        }
    }

    /// A history, whose own record may come later: compaction can move it behind the others.
    fn history(&mut self, id: HistoryId) -> &mut History {
        let history = self.by_id.entry(id).or_default();
        history.bounds.id = id;
        history
    }

    fn apply_bounds(&mut self, bounds: &HistoryBounds, pages: &mut Pages, live: &mut Liveness) {
        let (id, name) = (bounds.id, &bounds.address);
        if self.by_name.insert(name.clone(), id).is_none() {
            self.names += name.len() as u64;
        }
        let known = &mut self.history(id).bounds;
        known.address = name.clone();
        known.first = known.first.max(bounds.first);
        extend_bounds(known, bounds.next, bounds.time);
        self.delete_pages(id, bounds.first, pages, live);
    }

    fn apply_entry(&mut self, entry: &HistoryEntry, pages: &mut Pages) {
        match &entry.content {
            EntryContent::Own(record) => self.put(&entry.at, &record.message, pages),
            EntryContent::Next(message) => self.awaited = Some((*message, entry.at)),
        }
    }

    fn put(&mut self, at: &HistoryPlace, message: &Arc<Message>, pages: &mut Pages) {
        let bytes = pages.put_in_history(at, message);
        let history = self.history(at.history);
        history.extend_to(at);
        history.bytes += bytes;
        let has_grown = history.size_class != size_class(history.bytes);
        self.bytes += bytes;
        if has_grown {
            self.classify(at.history);
        }
    }

    fn classify(&mut self, id: HistoryId) {
        if let Some(history) = self.by_id.get_mut(&id) {
            self.by_size.remove(&(history.size_class, id));
            history.size_class = size_class(history.bytes);
            self.by_size
                .extend((!history.pages.is_empty()).then_some((history.size_class, id)));
        }
    }

    fn apply_page(&mut self, record: &HistoryPage, pages: &mut Pages, live: &mut Liveness) {
        let before = pages.get(record.id).map_or(0, Page::history_bytes);
        self.padding -= pages.get(record.id).map_or(0, Page::history_padding);
        pages.seal_history_page(record, live);
        self.padding += pages.get(record.id).map_or(0, Page::history_padding);
        let now = record.size + record.large_bytes;
        let history = self.history(record.history);
        history.pages.insert(record.first, record.id);
        let end = record.first + u64::from(record.messages);
        extend_bounds(&mut history.bounds, end, record.time);
        history.bytes = history.bytes + now - before;
        self.bytes = self.bytes + now - before;
        self.classify(record.history);
    }

    /// Deletes the pages that begin before `first`.
    fn delete_pages(&mut self, id: HistoryId, first: u64, pages: &mut Pages, live: &mut Liveness) {
        let Some(history) = self.by_id.get_mut(&id) else {
            return;
        };
        while (history.pages.first_key_value()).is_some_and(|(start, _)| *start < first)
            && let Some((_, page)) = history.pages.pop_first()
        {
            let bytes = pages.get(page).map_or(0, Page::history_bytes);
            history.deleted_until = pages.of_history(page).map(|it| it.1.last_time);
            history.bytes -= bytes;
            self.bytes -= bytes;
            self.padding -= pages.get(page).map_or(0, Page::history_padding);
            pages.drop_page(page, live);
        }
        history.setbacks.retain(|it| *it >= first);
        self.classify(id);
    }

    fn remove(&mut self, id: HistoryId, pages: &mut Pages, live: &mut Liveness) {
        live.dead(Key::History(id));
        live.dead(Key::History(id.counterpart()));
        self.owners.remove(id);
        if let Some(offset) = self.offsets.remove(&id) {
            self.offset_names -= offset.name.len() as u64;
            let history = self.by_id.get_mut(&offset.history);
            // After compaction, a newer offset of that name may have come first.
            if let Some(history) = history.filter(|it| it.consumers.get(&offset.name) == Some(&id))
            {
                history.consumers.remove(&offset.name);
            }
        }
        self.delete_pages(id, u64::MAX, pages, live);
        let Some(history) = self.by_id.remove(&id) else {
            return;
        };
        if self.by_name.get(&history.bounds.address) == Some(&id) {
            self.by_name.remove(&history.bounds.address);
            self.names -= history.bounds.address.len() as u64;
        }
        for offset in history.consumers.into_values() {
            self.remove(offset, pages, live);
        }
    }

    /// The durable state, one line for each history, page and stored offset.
    pub fn lines(&self, pages: &Pages) -> Vec<String> {
        let mut lines = Vec::new();
        for history in self.by_id.values() {
            lines.push(format!("{:?}", history.bounds));
            for (first, id) in history.pages() {
                let messages = pages.get(id).map(|it| it.messages);
                lines.push(format!("{id} {first} {messages:?}"));
            }
            lines.extend(self.offsets(history).map(|it| format!("{it:?}")));
        }
        lines
    }

    /// Checks the invariants; for the simulator and tests.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self, pages: &Pages) {
        let (mut all, mut count) = (0, 0);
        for history in self.by_id.values() {
            let page = |(_, id)| pages.get(id).expect("a history's page exists");
            let bytes: u64 = history.pages().map(page).map(Page::history_bytes).sum();
            assert_eq!(bytes, history.bytes, "the bytes of {:?}", history.bounds);
            (all, count) = (all + bytes, count + history.pages.len());
        }
        assert_eq!(all, self.bytes, "the bytes of all histories");
        assert_eq!(count, pages.of_histories().count(), "pages of no history");
        assert_eq!(
            self.padding,
            pages
                .of_histories()
                .map(|it| it.1.history_padding())
                .sum::<u64>(),
            "the padding of all histories"
        );
    }
}

impl History {
    fn extend_to(&mut self, at: &HistoryPlace) {
        let newest = self.pages.last_key_value();
        if newest.is_none_or(|(_, page)| *page != at.place.page) {
            let first = at.offset - u64::from(at.place.index);
            self.pages.insert(first, at.place.page);
        }
        extend_bounds(&mut self.bounds, at.offset.saturating_add(1), at.time);
    }
}

/// Notes the time of the message before the offset `end`, if no later one is known. Compaction can reorder the records.
fn extend_bounds(bounds: &mut HistoryBounds, end: u64, time: u64) {
    if end >= bounds.next {
        (bounds.next, bounds.time) = (end, time);
    }
}

/// A number that rises with every eighth by which the bytes rise.
fn size_class(bytes: u64) -> u32 {
    let shift = bytes.max(8).ilog2() - 3;
    8 * shift + (bytes >> shift) as u32
}
