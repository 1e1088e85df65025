// SPDX-License-Identifier: Apache-2.0
//! When the messages that a queue has left in its pages become due or expire, so that it reads only the parts that hold them.

use hind_model::id::PageId;
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::page_cursor::{PageCursor, Place};

/// A part ends after so many messages, or bytes of its file. All of it is read when one of them is due.
const PART_MESSAGES: u32 = 32;
const PART_BYTES: u64 = 32 * 1024;
const NEVER: u64 = u64::MAX;

/// Consecutive messages of a page, of which some were left there.
#[derive(Clone, Copy, Debug)]
struct Part {
    /// The file offset of the first message, or of an earlier one.
    offset: u64,
    /// The index after the last message.
    end: u32,
    /// When the first of them is due, ms since 1970.
    due: u64,
    /// Whether one is due and did not fit into the depage window.
    is_crowded: bool,
}

/// The detail behind [`PageCursor::behind`] and [`PageCursor::crowded`].
#[derive(Debug, Default)]
pub(crate) struct DueParts {
    /// By page and first index.
    parts: OrderedMap<(PageId, u32), Part>,
    /// The expiry scan has asked for the messages of a page before this index.
    scanned: OrderedMap<PageId, u32>,
    /// The pages of which messages were left because the file was unavailable. Searches may not have seen them.
    passed_over: OrderedSet<PageId>,
    /// The index at which the read for due messages ends.
    pub until: u32,
}

impl DueParts {
    fn of(&self, page: PageId) -> impl Iterator<Item = (u32, &Part)> {
        let parts = self.parts.range((page, 0)..=(page, u32::MAX));
        parts.map(|((_, index), part)| (*index, part))
    }

    /// Whether messages of the page were left because its file was unavailable.
    pub fn has_passed_over(&self, page: PageId) -> bool {
        self.passed_over.contains(&page)
    }

    /// The first message of a page that the expiry scan has not asked for.
    pub fn unscanned(&self, page: PageId) -> u32 {
        self.scanned.get(&page).copied().unwrap_or(0)
    }
}

impl PageCursor {
    /// Records that the message at `place` is due at `at`.
    pub(super) fn leave(&mut self, place: Place, at: u64) {
        let part = self.part_for(place);
        part.due = at.min(part.due);
        let earliest = self.behind.entry(place.page).or_insert(at);
        *earliest = at.min(*earliest);
    }

    /// Records that the message at `place` is due, and waits for capacity in the depage window.
    pub(super) fn crowd(&mut self, place: Place) {
        self.part_for(place).is_crowded = true;
        self.crowded.insert(place.page);
    }

    /// Whether an earlier message of the same page waits for capacity.
    pub(crate) fn is_crowded_before(&self, place: Place) -> bool {
        let mut before = (self.parts.of(place.page)).take_while(|(index, _)| *index < place.index);
        self.crowded.contains(&place.page) && before.any(|(_, part)| part.is_crowded)
    }

    /// Makes the messages of a page from `from` to `end` due at `until`, so that the read finds when each expires.
    pub(super) fn scan_for_expiry(&mut self, from: Place, end: u32, until: u64) {
        self.leave_range(from, end, until);
        self.parts.scanned.insert(from.page, end);
    }

    /// Makes the messages of an unavailable page from `from` to `end` due at `at`.
    pub(super) fn pass_over(&mut self, from: Place, end: u32, at: u64) {
        self.leave_range(from, end, at);
        self.parts.passed_over.insert(from.page);
    }

    fn leave_range(&mut self, from: Place, end: u32, at: u64) {
        self.leave(from, at);
        let part = self.part_for(from);
        part.end = end.max(part.end);
    }

    /// Makes the expiry scan examine all pages again.
    pub(super) fn forget_expiry_scans(&mut self) {
        self.parts.scanned.clear();
    }

    fn part_for(&mut self, place: Place) -> &mut Part {
        let (parts, page) = (&mut self.parts.parts, place.page);
        let before = parts.range((page, 0)..=(page, place.index)).next_back();
        let has_room = |start: u32, part: &Part| {
            place.index - start < PART_MESSAGES
                && place.offset.saturating_sub(part.offset) < PART_BYTES
        };
        let before = before.filter(|((_, start), part)| has_room(*start, part));
        let start = before.map_or(place.index, |((_, start), _)| *start);
        let part = parts.entry((page, start)).or_insert(Part {
            offset: place.offset,
            end: 0,
            due: NEVER,
            is_crowded: false,
        });
        part.end = part.end.max(place.index + 1);
        part
    }

    /// Begins to read the first parts of a page that are due by `until`, or else the first crowded one. The read determines when
    /// their messages are due next.
    pub(super) fn begin_due(&mut self, page: PageId, until: u64) {
        let first = |is_wanted: &dyn Fn(&Part) -> bool| {
            let found = self.parts.of(page).find(|(_, part)| is_wanted(part));
            found.map(|(index, part)| (index, part.offset))
        };
        let first = first(&|it| it.due <= until).or_else(|| first(&|it| it.is_crowded));
        let (index, offset) = first.unwrap_or_default();
        let (parts, mut end) = (&mut self.parts.parts, index);
        while let Some((&at, &part)) = parts.range((page, index)..=(page, u32::MAX)).next()
            && (at.1 == index || part.due <= until && at.1 < end.saturating_add(PART_MESSAGES))
        {
            parts.remove(&at);
            end = end.max(part.end);
        }
        self.parts.until = end;
        self.due = Place {
            page,
            index,
            offset,
        };
        self.sum_up(page);
    }

    /// Forgets a deleted page.
    pub(super) fn forget_due(&mut self, page: PageId) {
        let starts = Vec::from_iter(self.parts.of(page).map(|(index, _)| index));
        for index in starts {
            self.parts.parts.remove(&(page, index));
        }
        self.parts.scanned.remove(&page);
        self.parts.passed_over.remove(&page);
        self.sum_up(page);
        if self.due.page == page {
            self.due = Place::default();
        }
    }

    fn sum_up(&mut self, page: PageId) {
        let (mut due, mut is_crowded) = (NEVER, false);
        for (_, part) in self.parts.of(page) {
            (due, is_crowded) = (due.min(part.due), is_crowded || part.is_crowded);
        }
        match due {
            NEVER => self.behind.remove(&page),
            due => self.behind.insert(page, due),
        };
        if !is_crowded {
            self.crowded.remove(&page);
        }
    }
}
