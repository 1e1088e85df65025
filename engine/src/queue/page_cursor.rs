// SPDX-License-Identifier: Apache-2.0
//! How far a queue has read in the pages of its address.

use std::collections::{BTreeMap, BTreeSet};

use hind_model::id::{ConnectionId, MessageId, PageId};
use hind_model::message::Message;
use hind_model::time::Instant;

use super::Queue;
use super::ahead::Ahead;
use super::depage_limit::Window;
use super::reserved::Reserved;
use crate::address::ledger::Ledger;
use crate::consumer_key::ConsumerKey;
use crate::storage::record::PagePlace;

/// A place in a page from which messages are read.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Place {
    /// The page.
    pub page: PageId,
    /// The next message of it.
    pub index: u32,
    /// Where in the file that message begins, or one before it.
    pub offset: u64,
}

/// What a read is for.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Purpose {
    /// The next messages in order.
    Next,
    /// Messages left behind whose time has come.
    Due,
    /// What consumers with a selector take, while what nobody takes fills the memory.
    Search,
}

/// How far a queue has read in the pages of its address.
///
/// Everything before `next` is in memory, acknowledged, or left behind until its time.
///
/// *Invariants*: at most one read is under way; `in_memory` is the sum over the entries of the queue that came from a
/// page; `ahead` has those of them that a search found at `next` or behind.
#[derive(Debug, Default)]
pub struct PageCursor {
    /// Where reading in order goes on.
    pub next: Place,
    /// Where searching for those who choose goes on; never before `next`.
    pub search: Place,
    /// Where reading what is due goes on, and in which page.
    pub due: Place,
    /// Reading in order begins anew: somebody has come who is to see everything.
    pub(crate) is_anew: bool,
    /// While it goes on: who looks through the queue sees nothing from this message on.
    pub(crate) read_before: Option<MessageId>,
    /// The read under way.
    pub reading: Option<Purpose>,
    /// Messages of pages that are in memory.
    pub in_memory: Ledger,
    /// Those of them whose turn has not come.
    pub ahead: Ahead,
    /// Those of them that wait for clients that are away.
    pub reserved: Reserved,
    /// Pages in which messages were left behind, with the earliest time at which one of them is due, ms since 1970.
    pub behind: BTreeMap<PageId, u64>,
    /// Pages in which messages are due that found no room.
    pub crowded: BTreeSet<PageId>,
    /// Messages that came after those in the pages and yet were not paged (before a restart): held until then.
    pub after: BTreeSet<MessageId>,
    /// When it was last said that it reads no more until something is settled.
    pub(crate) held_said: Option<Instant>,
    /// The next read has to be so long to show a whole message.
    pub(crate) at_least: u64,
}

impl PageCursor {
    /// When the earliest message left behind is due, ms since 1970; nothing is while a read is under way, or has to wait
    /// for others: it goes on by itself.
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

    /// A page that was looked through may have more by now: who looks for what has expired looks into it again.
    pub(crate) fn look_anew(&mut self, page: PageId) {
        if self.behind.get(&page) == Some(&u64::MAX) {
            self.behind.remove(&page);
        }
    }

    /// A message of a page is left behind until then.
    pub(crate) fn leave_behind(&mut self, page: PageId, at: u64) {
        let earliest = self.behind.entry(page).or_insert(at);
        *earliest = at.min(*earliest);
    }
}

impl Queue {
    /// A message on it came from a page: read in its turn, or found `ahead` of it for a consumer. Its size, if that was
    /// not known.
    pub(crate) fn mark_paged(
        &mut self,
        id: MessageId,
        place: PagePlace,
        ahead: Option<ConsumerKey>,
    ) -> Option<u64> {
        let entry = self.entries.get_mut(&id)?;
        if entry.paged.replace(place).is_some() {
            return None;
        }
        self.cursor.in_memory.add(entry.message.size());
        if let Some(finder) = ahead {
            self.cursor.ahead.insert(place, &entry.message, finder);
        }
        Some(entry.message.size())
    }

    /// The least place up to which a consumer has looked that searches.
    pub(crate) fn searched_least(&self, window: Window) -> Option<Place> {
        let searching = self.searching(window).into_iter();
        searching.map(|(_, searched)| searched).min()
    }

    /// Those that search and have looked no further than `from` look on from `to`: nothing is between.
    pub(crate) fn look_on(&mut self, from: Place, to: Place, window: Window) {
        self.move_on(|searched| searched <= from, to, window);
    }

    /// Which of them looks at `place` and takes this message, sent by `origin`.
    pub(crate) fn seeker(
        &self,
        message: &Message,
        origin: ConnectionId,
        place: Place,
        window: Window,
    ) -> Option<ConsumerKey> {
        let hungry = self.hungry.values().flatten().copied();
        let hungry = hungry.filter(|key| self.is_served(key));
        let mut seekers = hungry.filter(|key| {
            self.consumers.get(key).is_some_and(|consumer| {
                !consumer.takes_all()
                    && consumer.searched == place
                    && consumer.takes(message, origin, key.0)
                    && self.may_search(*key, window)
            })
        });
        seekers.next()
    }

    /// Those that search and looked on from there have looked to there. Who came while the disk was reading has not.
    pub(crate) fn searched(&mut self, from: Place, to: Place, window: Window) {
        self.move_on(|searched| searched == from, to, window);
    }

    /// Something was found for that consumer: if it may search no further it has looked to just behind it.
    pub(crate) fn stop_if_sated(&mut self, finder: ConsumerKey, behind: Place, window: Window) {
        if !self.may_search(finder, window) {
            self.look_to(vec![finder], behind);
        }
    }

    fn move_on(&mut self, whose: impl Fn(Place) -> bool, to: Place, window: Window) {
        let searching = self.searching(window).into_iter();
        let moved = searching.filter(|(_, searched)| whose(*searched));
        let moved: Vec<ConsumerKey> = moved.map(|(key, _)| key).collect();
        self.look_to(moved, to);
    }

    fn look_to(&mut self, consumers: Vec<ConsumerKey>, to: Place) {
        for key in consumers {
            if let Some(consumer) = self.consumers.get_mut(&key) {
                let from = std::mem::replace(&mut consumer.searched, to);
                self.offer_between(key, from, to);
            }
        }
    }

    /// Consumers that choose, would take something now, and may have more found for them; with how far they have looked.
    fn searching(&self, window: Window) -> Vec<(ConsumerKey, Place)> {
        let hungry = self.hungry.values().flatten().copied();
        let hungry = hungry.filter(|key| self.is_served(key));
        let hungry = hungry.filter_map(|key| Some((key, self.consumers.get(&key)?)));
        let searching = hungry.filter(|(key, of)| !of.takes_all() && self.may_search(*key, window));
        searching.map(|(key, of)| (key, of.searched)).collect()
    }
}
