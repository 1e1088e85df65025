// SPDX-License-Identifier: Apache-2.0
//! How far a queue has read in the pages of its address.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::sync::LazyLock;

use hind_model::id::{MessageId, PageId};
use hind_model::time::Instant;

use super::Queue;
use super::due_parts::DueParts;
use super::page_summary::PageSummaries;
use super::read_ahead::ReadAhead;
use super::reserved::Reserved;
use crate::address::ledger::Ledger;
use crate::journal::record::PagePlace;
use crate::keys::ConsumerKey;

/// A read position in the pages of an address.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Place {
    /// The page.
    pub page: PageId,
    /// The index of the next message in the page.
    pub index: u32,
    /// The file offset of that message, or of an earlier one.
    pub offset: u64,
}

/// What a read is for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Purpose {
    /// The next messages in order.
    Next,
    /// Messages that were left in their page and are now due or expired.
    Due,
    /// Messages for consumers with a filter, while unmatched messages fill the depage window.
    Search,
}

/// How far a queue has read in the pages of its address.
///
/// Every message before `next` is in memory, acknowledged, or left in its page until it is due.
///
/// *Invariants*: at most one read is in progress; `in_memory` is the sum over the queue's depaged entries; `ahead` has
/// those that a search found at or after `next`.
#[derive(Debug, Default)]
pub struct PageCursor {
    /// The position of the sequential read.
    pub next: Place,
    /// The position of the search for consumers with a filter; never before `next`.
    pub search: Place,
    /// The position of the read for due messages.
    pub due: Place,
    /// Whether the sequential read must restart, for a new consumer of a non-destructive queue.
    pub(crate) must_restart: bool,
    /// During that restart: consumers do not see this message or later ones.
    pub(crate) read_before: Option<MessageId>,
    /// The read in progress.
    pub reading: Option<Purpose>,
    /// The depaged messages in memory.
    pub in_memory: Ledger,
    /// The depaged messages that `next` has not reached.
    pub ahead: ReadAhead,
    /// The depaged messages that are reserved for disconnected clients.
    pub reserved: Reserved,
    /// Pages in which messages were left, with the earliest time at which one is due, ms since 1970.
    pub behind: BTreeMap<PageId, u64>,
    /// Pages with due messages that did not fit into the depage window.
    pub crowded: BTreeSet<PageId>,
    /// Unpaged messages from before a restart that are newer than paged ones. They are held until those are read.
    pub after: BTreeSet<MessageId>,
    /// When it was last logged that depaging waits for acknowledgements.
    pub(crate) held_warned: Option<Instant>,
    /// When it was last logged that a browser or an operation has skipped unreadable messages.
    pub(crate) unreadable_warned: Option<Instant>,
    /// The minimum length of the next read, so that it contains a whole message.
    pub(crate) at_least: u64,
    /// The page and offset of the last read that seemed damaged, until it has been repeated.
    pub(super) suspect: Option<(PageId, u64)>,
    pub(crate) parts: DueParts,
    pub(super) summaries: PageSummaries,
    /// The consumers that have stopped during the search's current read, with the message at which each continues.
    pub(super) stopped: Vec<(ConsumerKey, Place)>,
}

/// A [`PageCursor`] that takes memory only once it is changed. Most queues never read a page.
#[derive(Debug, Default)]
pub struct LazyCursor(Option<Box<PageCursor>>);

impl Deref for LazyCursor {
    type Target = PageCursor;

    fn deref(&self) -> &PageCursor {
        static UNUSED: LazyLock<PageCursor> = LazyLock::new(PageCursor::default);
        self.0.as_deref().unwrap_or_else(|| &UNUSED)
    }
}

impl DerefMut for LazyCursor {
    fn deref_mut(&mut self) -> &mut PageCursor {
        self.0.get_or_insert_default()
    }
}

impl PageCursor {
    /// When the earliest message left in a page is due, ms since 1970. `None` while a read is in progress or waiting,
    /// because depaging then continues without a timer.
    pub fn next_due(&self) -> Option<u64> {
        let due = self.behind.values().min().copied();
        let goes_on = self.reading.is_some() || self.due.page != PageId(0);
        due.filter(|_| !goes_on)
    }

    /// The first page with a message that is due.
    pub fn due_page(&self, until: u64) -> Option<PageId> {
        let mut behind = self.behind.iter();
        behind.find(|(_, at)| **at <= until).map(|(page, _)| *page)
    }
}

impl Queue {
    /// Marks a message as depaged: sequentially, or `ahead` of the cursor for a consumer. Returns its size, unless it
    /// was marked already.
    pub(crate) fn mark_paged(
        &mut self,
        id: MessageId,
        place: PagePlace,
        ahead: Option<ConsumerKey>,
    ) -> Option<u64> {
        let entry = self.entries.get_mut(id)?;
        if entry.paged.replace(place).is_some() {
            return None;
        }
        self.cursor.in_memory.add(entry.message.size());
        if let Some(finder) = ahead {
            self.cursor.ahead.insert(place, &entry.message, finder);
        }
        Some(entry.message.size())
    }
}
