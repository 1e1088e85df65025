// SPDX-License-Identifier: Apache-2.0
//! Where the consumers with a filter are in their search of the pages.
//!
//! Consumers at one position search together, so a page is read once for all of them. The search that has waited longest runs until
//! it has read the pages that existed when it began.

use hind_model::id::PageId;
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::page_cursor::Place;
use crate::keys::ConsumerKey;

/// The consumers at one position.
#[derive(Debug)]
pub(super) struct Search {
    pub at: Place,
    pub members: OrderedSet<ConsumerKey>,
    /// The search with the lowest runs first.
    pub order: u64,
    /// While it runs: no later page existed when it began.
    last_page: Option<PageId>,
}

/// The searches of one queue.
///
/// *Invariants*: no search is empty; no two are at the same message; `by_position` and `by_member` agree with `all`.
#[derive(Debug, Default)]
pub(super) struct Searches {
    all: OrderedMap<u64, Search>,
    by_position: OrderedMap<(PageId, u32), u64>,
    by_member: OrderedMap<ConsumerKey, u64>,
    /// The last id or order.
    counter: u64,
}

fn position(place: Place) -> (PageId, u32) {
    (place.page, place.index)
}

impl Searches {
    pub fn iter(&self) -> impl Iterator<Item = &Search> {
        self.all.values()
    }

    pub fn at(&self, place: Place) -> Option<&Search> {
        self.all.get(self.by_position.get(&position(place))?)
    }

    pub fn contains(&self, key: ConsumerKey) -> bool {
        self.by_member.contains_key(&key)
    }

    /// Whether a consumer has searched the message at this place.
    pub fn is_past(&self, key: ConsumerKey, place: Place) -> bool {
        let search = self.by_member.get(&key).and_then(|it| self.all.get(it));
        search.is_some_and(|it| position(it.at) > position(place))
    }

    /// Puts a consumer at a position.
    pub fn join(&mut self, key: ConsumerKey, at: Place) {
        self.leave(key);
        self.counter += 1;
        let id = *self.by_position.entry(position(at)).or_insert(self.counter);
        let search = self.all.entry(id).or_insert_with(|| Search {
            at,
            members: OrderedSet::new(),
            order: id,
            last_page: None,
        });
        search.members.insert(key);
        self.by_member.insert(key, id);
    }

    pub fn leave(&mut self, key: ConsumerKey) {
        let Some(id) = self.by_member.remove(&key) else {
            return;
        };
        if let Some(search) = self.all.get_mut(&id)
            && search.members.remove(&key)
            && search.members.is_empty()
        {
            self.by_position.remove(&position(search.at));
            self.all.remove(&id);
        }
    }

    /// Moves a consumer back to a message that it has passed.
    pub fn rewind(&mut self, key: ConsumerKey, to: Place) {
        if self.is_past(key, to) {
            self.join(key, to);
        }
    }

    /// Moves all consumers to the start.
    pub fn restart(&mut self) {
        for key in std::mem::take(self).by_member.into_keys() {
            self.join(key, Place::default());
        }
    }

    /// Moves the search at `from` to `to`, where it merges with any other.
    pub fn advance(&mut self, from: Place, to: Place) {
        let Some(id) = self.by_position.remove(&position(from)) else {
            return;
        };
        let id = match self.by_position.get(&position(to)) {
            Some(other) => self.merge(id, *other),
            None => id,
        };
        self.by_position.insert(position(to), id);
        if let Some(search) = self.all.get_mut(&id) {
            search.at = to;
        }
    }

    /// Moves the members of the smaller search to the larger one, and returns its id.
    fn merge(&mut self, one: u64, other: u64) -> u64 {
        let mut ids = [one, other];
        ids.sort_by_key(|id| self.all[id].members.len());
        let [smaller, larger] = ids;
        if let Some(gone) = self.all.remove(&smaller)
            && let Some(search) = self.all.get_mut(&larger)
        {
            if gone.order < search.order {
                (search.order, search.last_page) = (gone.order, gone.last_page);
            }
            (self.by_member).extend(gone.members.iter().map(|it| (*it, larger)));
            search.members.extend(gone.members);
        }
        larger
    }

    /// Notes that the search at `at` has run. It waits behind the others if it has passed its last page, or if `has_ended`. No
    /// page is newer than `newest`.
    pub fn note_progress(&mut self, at: Place, newest: PageId, has_ended: bool) {
        let id = self.by_position.get(&position(at));
        if let Some(search) = id.and_then(|it| self.all.get_mut(it))
            && (at.page > *search.last_page.get_or_insert(newest) || has_ended)
        {
            self.counter += 1;
            (search.order, search.last_page) = (self.counter, None);
        }
    }
}
