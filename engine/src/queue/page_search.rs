// SPDX-License-Identifier: Apache-2.0
//! What a queue contributes to a [search](super::searches) of its pages: who searches, and for which messages.

use hind_model::id::{ConnectionId, PageId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::Queue;
use super::depage_limit::Window;
use super::page_cursor::Place;
use super::page_summary::{Block, PageSummaries};
use super::redistributor::REDISTRIBUTOR;
use super::scan::charge_selector;
use super::searches::Search;
use crate::keys::ConsumerKey;

/// The most consumers of a search for which summaries are checked. For more, it is cheaper to read the block.
const CHECKED_MAX: usize = 1_024;
/// The most consumers of a search whose selectors decide which fields are summarized.
const SUMMARIZED_MAX: usize = 16;

impl Queue {
    /// The position of each search, in no order.
    pub(crate) fn search_positions(&self) -> impl Iterator<Item = Place> {
        self.searches().map(|it| it.at)
    }

    /// The result of `next_place` for the search that runs next: the oldest that has one, and a consumer that can go on.
    pub(crate) fn next_search(
        &self,
        window: Window,
        next_place: impl Fn(Place) -> Option<Place>,
    ) -> Option<Place> {
        let unfinished = self.searches().filter_map(|search| {
            let (place, mut members) = (next_place(search.at)?, search.members.iter());
            let goes_on = members.any(|it| self.can_search(*it, window));
            goes_on.then_some((search.order, place))
        });
        unfinished.min().map(|(_, place)| place)
    }

    /// Whether a consumer can take a delivery, or the redistributor is at work, and more may be read ahead for it.
    pub(crate) fn can_search(&self, key: ConsumerKey, window: Window) -> bool {
        let is_receiving = match self.consumers.get(&key) {
            Some(consumer) => consumer.can_receive() && self.is_served(&key),
            None => key == REDISTRIBUTOR && self.is_redistributing(),
        };
        is_receiving && self.may_search(key, window)
    }

    /// The consumers of the search at `at` that accept a message from `origin`. Each evaluation is taken from `budget`.
    pub(crate) fn searching_for(
        &self,
        at: Place,
        message: &Message,
        origin: ConnectionId,
        budget: &mut usize,
    ) -> SmallVec<[ConsumerKey; 2]> {
        let Some((scanners, search)) = self.scanners.as_ref().zip(self.search_at(at)) else {
            return SmallVec::new();
        };
        let accepts = |key: &ConsumerKey| {
            let takes = self.is_taken_by(*key, message, origin);
            let (selector, cost) = match self.consumers.get(key) {
                Some(consumer) => (consumer.selector.as_ref(), 1),
                None => (None, 1 + self.redistribution_cost() / 4),
            };
            charge_selector(selector, budget);
            *budget = budget.saturating_sub(cost);
            takes
        };
        let (index, members) = (scanners.index(), &search.members);
        if members.len() <= index.unkeyed() + 2 {
            return members.iter().copied().filter(accepts).collect();
        }
        let candidates = index.candidates(message).filter(|it| members.contains(it));
        candidates.filter(accepts).collect()
    }

    /// The evaluations that the search at `at` may need for one message.
    pub(crate) fn search_cost(&self, at: Place) -> usize {
        let members = self.search_at(at).map_or(0, |it| it.members.len());
        members.min(1 + self.unkeyed_scanners())
    }

    /// Moves the search at `from` to `to`, and offers its consumers the messages between that were read ahead.
    pub(crate) fn move_search(&mut self, from: Place, to: Place) {
        for id in self.cursor.ahead.between(from, to) {
            let (entry, budget) = (&self.entries[id], &mut { usize::MAX });
            for key in self.searching_for(from, &entry.message, entry.origin, budget) {
                self.offer(key, id);
            }
        }
        if let Some(scanners) = &mut self.scanners {
            scanners.searches.advance(from, to);
        }
    }

    /// Takes a consumer out of its search during a read. [`Queue::end_search_step`] must put it back.
    pub(crate) fn stop_searching(&mut self, key: ConsumerKey, at: Place) {
        if let Some(scanners) = &mut self.scanners {
            scanners.searches.leave(key);
            self.cursor.stopped.push((key, at));
        }
    }

    /// Ends a read for the search at `from`. See [`Searches::note_progress`](super::searches::Searches::note_progress).
    pub(crate) fn end_search_step(
        &mut self,
        from: Place,
        to: Place,
        newest: PageId,
        has_ended: bool,
    ) {
        self.cursor.search = to;
        self.move_search(from, to);
        if let Some(scanners) = &mut self.scanners {
            scanners.searches.note_progress(to, newest, has_ended);
        }
        for (key, at) in std::mem::take(&mut self.cursor.stopped) {
            for id in self.cursor.ahead.between(from, at) {
                self.offer(key, id);
            }
            if let Some(scanners) = &mut self.scanners {
                scanners.searches.join(key, at);
            }
        }
    }

    /// Makes the consumers that have searched past a message in a page, and may accept it, search from it again.
    pub(crate) fn search_again(&mut self, message: &Message, origin: ConnectionId, at: Place) {
        for key in self.searched_past(message, at) {
            if self.is_taken_by(key, message, origin)
                && let Some(scanners) = &mut self.scanners
            {
                scanners.searches.rewind(key, at);
            }
        }
    }

    /// The consumers that may accept the message at `at`, and have searched past it.
    pub(super) fn searched_past(&self, message: &Message, at: Place) -> Vec<ConsumerKey> {
        let Some(scanners) = &self.scanners else {
            return Vec::new();
        };
        let candidates = scanners.index().candidates(message);
        Vec::from_iter(candidates.filter(|it| scanners.searches.is_past(*it, at)))
    }

    pub(crate) fn summaries(&self) -> &PageSummaries {
        &self.cursor.summaries
    }

    /// Has the pages summarized by the fields that the search at `at` asks for.
    pub(crate) fn summarize_for(&mut self, at: Place) {
        let Some(scanners) = &self.scanners else {
            return;
        };
        let members = scanners.searches.at(at).into_iter();
        for key in members.flat_map(|it| &it.members).take(SUMMARIZED_MAX) {
            if let Some(scan) = scanners.scan(*key).filter(|it| !it.terms.is_empty()) {
                self.cursor.summaries.add_fields(&scan.terms);
                self.cursor.summaries.idleness.note_use();
            }
        }
    }

    pub(crate) fn add_summaries(&mut self, blocks: Vec<Block>) {
        self.cursor.summaries.insert(blocks);
    }

    /// Whether the summary of a block shows that it has nothing for the search at `at`. The checks are taken from `budget`.
    pub(crate) fn rules_out(&self, at: Place, block: &Block, budget: &mut usize) -> bool {
        let Some((scanners, search)) = self.scanners.as_ref().zip(self.search_at(at)) else {
            return false;
        };
        let mut scans = search.members.iter().filter_map(|it| scanners.scan(*it));
        search.members.len() <= CHECKED_MAX
            && !scans.any(|scan| {
                let keys: usize = scan.terms.iter().map(|it| it.keys.len().min(512)).sum();
                *budget = budget.saturating_sub(1 + keys / 4);
                self.cursor.summaries.may_match(block, &scan.terms)
            })
    }

    fn searches(&self) -> impl Iterator<Item = &Search> {
        self.scanners.iter().flat_map(|it| it.searches.iter())
    }

    fn search_at(&self, at: Place) -> Option<&Search> {
        self.scanners.as_ref()?.searches.at(at)
    }
}
