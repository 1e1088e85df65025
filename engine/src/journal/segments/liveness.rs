// SPDX-License-Identifier: Apache-2.0
//! Tracks which records are live, where they are, and which segment can be released. FORMAT.md, "Compaction".

use std::collections::VecDeque;

use hind_model::id::PageId;
use hind_model::ordered::OrderedMap;

use super::locations::{Location, Locations};
use crate::journal::Position;
use crate::journal::record::Key;
use crate::journal::record::{HistoryRecord, Record};
use crate::journal::request::Segment;

/// The live records of the journal, per key and per segment.
///
/// An unsealed page has no location. It *pins* every segment that holds one of its messages; compaction has the page sealed,
/// or rewrites all messages of a small page of a history.
///
/// *Invariants*: a key has at most one location, the segment of its latest record; a segment's live bytes are the total size of
/// the records located in it or pinning it; segments ascend.
#[derive(Debug, Default)]
pub struct Liveness {
    locations: Locations,
    /// Per open page, bytes per segment.
    pins: OrderedMap<PageId, OrderedMap<Segment, u64>>,
    segments: VecDeque<Usage>,
    live_bytes: u64,
    total_bytes: u64,
}

#[derive(Debug)]
struct Usage {
    segment: Segment,
    /// The position of the first record in it.
    first: Position,
    file_size: u64,
    live_bytes: u64,
    live_keys: usize,
    /// Every key that was ever located here, in order of arrival.
    keys: Vec<Key>,
    /// How many of `keys` have been handed out for compaction.
    handed_out: usize,
    /// Set once nothing is live: the segment can be released when this position is synced.
    needs: Option<Position>,
}

/// The disk space that the journal takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Footprint {
    /// Files.
    pub segments: usize,
    /// Bytes of records that are still needed.
    pub live_bytes: u64,
    /// Bytes of all files.
    pub total_bytes: u64,
}

impl Liveness {
    /// Marks a key as dead, for example when a message has left its last durable queue. Call it when the record that ends the
    /// key has been applied. Unknown keys are ignored.
    pub fn dead(&mut self, key: Key) {
        if let Key::OpenPage(page) = key {
            self.unpin(page);
        } else if let Some(location) = self.locations.remove(key) {
            self.vacate(location);
        }
    }

    /// Whether the key has a record that is still needed.
    pub fn is_live(&self, key: Key) -> bool {
        match key {
            Key::OpenPage(page) => self.pins.contains_key(&page),
            key => self.locations.get(key).is_some(),
        }
    }

    /// How many keys are live.
    pub fn len(&self) -> usize {
        self.locations.len() + self.pins.len()
    }

    /// Whether nothing is live.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Bytes of the journal records of an unsealed page.
    pub fn pinned_by(&self, page: PageId) -> u64 {
        self.pins.get(&page).map_or(0, |pins| pins.values().sum())
    }

    /// The segment of the key's latest record, if it is live.
    pub fn location(&self, key: Key) -> Option<Segment> {
        self.locations.get(key).map(|location| location.segment)
    }

    pub(super) fn footprint(&self) -> Footprint {
        Footprint {
            segments: self.segments.len(),
            live_bytes: self.live_bytes,
            total_bytes: self.total_bytes,
        }
    }

    /// Adds a segment after the last one.
    pub(super) fn open(&mut self, segment: Segment, first: Position, file_size: u64) {
        assert!(
            self.segments
                .back()
                .is_none_or(|last| last.segment < segment)
        );
        if let Some(last) = self.segments.back_mut() {
            last.keys.shrink_to_fit();
        }
        self.total_bytes += file_size;
        self.segments.push_back(Usage {
            segment,
            first,
            file_size,
            live_bytes: 0,
            live_keys: 0,
            keys: Vec::new(),
            handed_out: 0,
            needs: None,
        });
    }

    /// The segments of the log, each with the position of its first record, ascending.
    pub(super) fn firsts(&self) -> impl Iterator<Item = (Segment, Position)> {
        let segments = self.segments.iter();
        segments.map(|usage| (usage.segment, usage.first))
    }

    /// The segments of the log with the sizes of their files, ascending.
    pub(super) fn sizes(&self) -> impl Iterator<Item = (Segment, u64)> {
        self.segments.iter().map(|it| (it.segment, it.file_size))
    }

    /// The newest segment that begins at or before the position, with the size of its file.
    pub(super) fn newest(&self, position: Position) -> Option<(Segment, u64)> {
        let usage = self.segments.iter().rfind(|it| it.first <= position)?;
        Some((usage.segment, usage.file_size))
    }

    /// Removes the segments after this one, in which no key is located. Returns each with its file's size.
    pub(super) fn detach_after(&mut self, segment: Segment) -> Vec<(Segment, u64)> {
        let from = self
            .segments
            .partition_point(|usage| usage.segment <= segment);
        let detached: Vec<_> = self.segments.drain(from..).collect();
        assert!(detached.iter().all(|usage| usage.keys.is_empty()));
        self.total_bytes -= detached.iter().map(|usage| usage.file_size).sum::<u64>();
        detached
            .into_iter()
            .map(|usage| (usage.segment, usage.file_size))
            .collect()
    }

    /// Records that the key's latest record is in `segment` and `size` bytes long.
    pub(super) fn set_location(&mut self, key: Key, segment: Segment, size: u64) {
        if let Key::OpenPage(page) = key {
            self.pin(page, segment, size);
            return;
        }
        let before = self.locations.insert(key, Location { segment, size });
        if let Some(location) = before {
            self.vacate(location);
        }
        self.live_bytes += size;
        let usage = self.usage(segment);
        usage.live_bytes += size;
        usage.live_keys += 1;
        if before.is_none_or(|location| location.segment != segment) {
            usage.keys.push(key);
        }
    }

    fn pin(&mut self, page: PageId, segment: Segment, size: u64) {
        let pins = self.pins.entry(page).or_default();
        let new = !pins.contains_key(&segment);
        *pins.entry(segment).or_default() += size;
        self.live_bytes += size;
        let usage = self.usage(segment);
        usage.live_bytes += size;
        if new {
            usage.live_keys += 1;
            usage.keys.push(Key::OpenPage(page));
        }
    }

    /// Notes a record at `position` that has no key. One that ends the rewriting of a page frees the segments before its entries.
    #[inline]
    pub(super) fn note_unkeyed(&mut self, record: &Record, position: Position) {
        if let Record::History(HistoryRecord::Rewritten { page, entries }) = record {
            self.unpin_before(
                *page,
                Position(position.0.saturating_sub(u64::from(*entries))),
            );
        }
    }

    fn unpin_before(&mut self, page: PageId, position: Position) {
        let Some((kept, _)) = self.newest(position) else {
            return;
        };
        while let Some(pins) = self.pins.get_mut(&page)
            && pins.len() > 1
            && let Some(oldest) = pins.first_entry().filter(|it| *it.key() < kept)
        {
            let (segment, size) = (*oldest.key(), oldest.remove());
            self.vacate(Location { segment, size });
        }
    }

    fn unpin(&mut self, page: PageId) {
        for (segment, size) in self.pins.remove(&page).unwrap_or_default() {
            self.vacate(Location { segment, size });
        }
    }

    fn vacate(&mut self, location: Location) {
        self.live_bytes -= location.size;
        let usage = self.usage(location.segment);
        usage.live_bytes -= location.size;
        usage.live_keys -= 1;
    }

    fn usage(&mut self, segment: Segment) -> &mut Usage {
        let last = self.segments.len() - 1;
        let at = if self.segments[last].segment == segment {
            last
        } else {
            self.segments
                .partition_point(|usage| usage.segment < segment)
        };
        let usage = &mut self.segments[at];
        assert_eq!(usage.segment, segment, "a location is a segment of the log");
        usage
    }

    /// Whether the segment has not been released.
    pub(super) fn holds(&self, segment: Segment) -> bool {
        let oldest = self.segments.front();
        oldest.is_some_and(|oldest| oldest.segment <= segment)
    }

    /// The oldest segment, if a live key prevents its release.
    pub(super) fn oldest_in_use(&self) -> Option<Segment> {
        let oldest = self.segments.front()?;
        (oldest.live_keys > 0).then_some(oldest.segment)
    }

    /// The next keys to rewrite from the oldest segment, until their records make up `budget` bytes.
    pub(super) fn portion(&mut self, budget: u64) -> Vec<Key> {
        let mut portion = Vec::new();
        let Some(oldest) = self.segments.front_mut() else {
            return portion;
        };
        if oldest.live_keys == 0 {
            // The segment waits for a sync, or for a replica that reads it.
            return portion;
        }
        if oldest.handed_out == oldest.keys.len() {
            // The keys that are still located here were handed out but not rewritten: start again.
            oldest.handed_out = 0;
        }
        let mut bytes = 0;
        while bytes < budget && oldest.handed_out < oldest.keys.len() {
            let key = oldest.keys[oldest.handed_out];
            oldest.handed_out += 1;
            if let Key::OpenPage(page) = key {
                let pins = self.pins.get(&page);
                let pinned = pins.and_then(|pins| pins.get(&oldest.segment));
                if let Some(size) = pinned {
                    bytes += size;
                    portion.push(key);
                }
                continue;
            }
            let location = self.locations.get(key);
            if let Some(location) = location.filter(|location| location.segment == oldest.segment) {
                bytes += location.size;
                portion.push(key);
            }
        }
        portion
    }

    /// At the end of a turn: marks the oldest segments without live keys for release once `appended` is synced. Returns the
    /// position that all marked segments wait for, if there are any.
    pub(super) fn retire(&mut self, appended: Position) -> Option<Position> {
        let older = self.segments.len().saturating_sub(1);
        let mut needed = None;
        for usage in self.segments.iter_mut().take(older) {
            if usage.live_keys > 0 {
                break;
            }
            needed = Some(*usage.needs.get_or_insert(appended));
        }
        needed
    }

    /// The oldest segment, if it is marked for release.
    pub(super) fn oldest_retired(&self) -> Option<Segment> {
        let oldest = self.segments.front()?;
        oldest.needs.map(|_| oldest.segment)
    }

    /// Releases the oldest segment if it waits for no position after `synced` and holds no position from `keep` on.
    pub(super) fn release(&mut self, synced: Position, keep: Option<Position>) -> Option<Segment> {
        let oldest = self.segments.front()?;
        let next = self.segments.get(1)?;
        if oldest.needs.is_none_or(|needs| needs > synced)
            || keep.is_some_and(|keep| next.first > keep)
        {
            return None;
        }
        assert_eq!(oldest.live_keys, 0, "a released segment holds no live key");
        let gone = self.segments.pop_front()?;
        self.total_bytes -= gone.file_size;
        Some(gone.segment)
    }
}
