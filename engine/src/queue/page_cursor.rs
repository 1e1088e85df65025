// SPDX-License-Identifier: Apache-2.0
//! How far a queue has read in the pages of its address.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Deref, DerefMut};
use std::sync::LazyLock;

use hind_model::id::{ConnectionId, MessageId, PageId};
use hind_model::message::Message;
use hind_model::time::Instant;

use super::Queue;
use super::depage_limit::Window;
use super::read_ahead::ReadAhead;
use super::reserved::Reserved;
use crate::address::ledger::Ledger;
use crate::consumer_key::ConsumerKey;
use crate::storage::record::PagePlace;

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
    /// The minimum length of the next read, so that it contains a whole message.
    pub(crate) at_least: u64,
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
        due.filter(|at| *at != u64::MAX && !goes_on)
    }

    /// The first page with a message that is due.
    pub fn due_page(&self, wall: u64) -> Option<PageId> {
        let mut behind = self.behind.iter();
        behind.find(|(_, at)| **at <= wall).map(|(page, _)| *page)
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

    /// The earliest search position among the searching consumers.
    pub(crate) fn searched_least(&self, window: Window) -> Option<Place> {
        let searching = self.searching(window).into_iter();
        searching.map(|(_, searched)| searched).min()
    }

    /// Moves the searching consumers at or before `from` to `to`. No message lies between the two.
    pub(crate) fn skip_search_to(&mut self, from: Place, to: Place, window: Window) {
        self.move_searches(|searched| searched <= from, to, window);
    }

    /// A consumer that is searching at `place` and accepts this message from `origin`.
    pub(crate) fn searching_consumer(
        &self,
        message: &Message,
        origin: ConnectionId,
        place: Place,
        window: Window,
    ) -> Option<ConsumerKey> {
        self.receivers().find(|key| {
            self.scanner(*key).is_some_and(|consumer| {
                !consumer.takes_all()
                    && consumer.searched == place
                    && self.is_taken_by((*key, consumer), message, origin)
                    && self.may_search(*key, window)
            })
        })
    }

    /// Moves the searching consumers at `from` to `to`. A consumer that was opened during the read is not at `from`.
    pub(super) fn searched(&mut self, from: Place, to: Place, window: Window) {
        self.move_searches(|searched| searched == from, to, window);
    }

    /// Ends a consumer's search just after the message found for it, if its share of the window is used up.
    pub(crate) fn stop_search_if_full(
        &mut self,
        finder: ConsumerKey,
        behind: Place,
        window: Window,
    ) {
        if !self.may_search(finder, window) {
            self.set_search_position(vec![finder], behind);
        }
    }

    fn move_searches(&mut self, whose: impl Fn(Place) -> bool, to: Place, window: Window) {
        let searching = self.searching(window).into_iter();
        let moved = searching.filter(|(_, searched)| whose(*searched));
        let moved: Vec<ConsumerKey> = moved.map(|(key, _)| key).collect();
        self.set_search_position(moved, to);
    }

    fn set_search_position(&mut self, consumers: Vec<ConsumerKey>, to: Place) {
        for key in consumers {
            if let Some(consumer) = self.scanner_mut(key) {
                let from = std::mem::replace(&mut consumer.searched, to);
                self.offer_between(key, from, to);
            }
        }
    }

    /// The consumers with a filter that can take a delivery and may search further, with their search positions.
    fn searching(&self, window: Window) -> Vec<(ConsumerKey, Place)> {
        let available = self
            .receivers()
            .filter_map(|key| Some((key, self.scanner(key)?)));
        let searching =
            available.filter(|(key, of)| !of.takes_all() && self.may_search(*key, window));
        searching.map(|(key, of)| (key, of.searched)).collect()
    }
}
