// SPDX-License-Identifier: Apache-2.0
//! Messages that were read ahead of the page cursor for consumers with a filter. Other consumers get them only when the
//! cursor reaches them, which preserves each producer's order.

use hind_model::id::{MessageId, PageId};
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;

use super::page_cursor::Place as InPage;
use super::{Place, Queue};
use crate::address::ledger::Ledger;
use crate::journal::record::PagePlace;
use crate::keys::ConsumerKey;

/// The messages in memory that the page cursor has not reached. Only a consumer with a filter that has searched that
/// far may receive one.
///
/// *Invariants*: `memory` is the sum over `found`, and over `by_finder`, which has no empty entry.
#[derive(Debug, Default)]
pub struct ReadAhead {
    found: OrderedMap<(PageId, u32), Found>,
    memory: Ledger,
    by_finder: OrderedMap<Option<ConsumerKey>, Charge>,
    /// The number of open consumers whose charge has a delivered message.
    holders: usize,
}

/// The messages charged to one consumer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct Charge {
    all: Ledger,
    /// Those of them that it has received.
    delivered: Ledger,
}

/// One message that was read ahead.
#[derive(Clone, Copy, Debug)]
struct Found {
    message: MessageId,
    size: u64,
    /// The consumer that last received it, or else the one it was found for; `None`: that consumer has closed.
    finder: Option<ConsumerKey>,
    /// Whether that consumer has received it, and it has not become deliverable again.
    is_delivered: bool,
}

impl ReadAhead {
    /// The number and size of the messages, including those being delivered.
    pub fn memory(&self) -> Ledger {
        self.memory
    }

    /// The messages charged to a consumer, or (`None`) to closed consumers.
    pub(crate) fn found_for(&self, finder: Option<ConsumerKey>) -> Ledger {
        self.charge_of(finder).all
    }

    /// The messages that a consumer has received and not acknowledged.
    pub(super) fn held_by(&self, consumer: ConsumerKey) -> Ledger {
        self.charge_of(Some(consumer)).delivered
    }

    /// The number of open consumers to which a message is charged.
    pub(super) fn finders(&self) -> usize {
        self.by_finder.len() - usize::from(self.by_finder.contains_key(&None))
    }

    /// The number of those that have received one and not acknowledged it.
    pub(super) fn holders(&self) -> usize {
        self.holders
    }

    fn charge_of(&self, finder: Option<ConsumerKey>) -> Charge {
        self.by_finder.get(&finder).copied().unwrap_or_default()
    }

    /// Whether the message at this place was read ahead, and is not charged to this consumer.
    pub(super) fn is_charged_to_other(&self, place: PagePlace, consumer: ConsumerKey) -> bool {
        let found = self.found.get(&(place.page, place.index));
        found.is_some_and(|it| it.finder != Some(consumer))
    }

    /// Whether no message was read ahead.
    pub fn is_empty(&self) -> bool {
        self.found.is_empty()
    }

    /// The number of messages.
    pub(super) fn len(&self) -> usize {
        self.found.len()
    }

    /// Whether the message at this place was read ahead.
    pub(super) fn contains(&self, place: PagePlace) -> bool {
        self.found.contains_key(&(place.page, place.index))
    }

    pub(super) fn insert(&mut self, place: PagePlace, message: &Message, finder: ConsumerKey) {
        let found = Found {
            message: message.id,
            size: message.size(),
            finder: Some(finder),
            is_delivered: false,
        };
        self.count(found);
        self.found.insert((place.page, place.index), found);
    }

    /// Forgets a message that has left memory, if it was read ahead.
    pub(super) fn remove(&mut self, place: PagePlace) {
        if let Some(found) = self.found.remove(&(place.page, place.index)) {
            self.discount(found);
        }
    }

    /// Charges a message to the consumer that receives it, if it was read ahead.
    pub(super) fn delivered_to(&mut self, place: PagePlace, consumer: ConsumerKey) {
        self.update((place.page, place.index), |found| {
            (found.finder, found.is_delivered) = (Some(consumer), true);
        });
    }

    /// Notes that a message is deliverable again. It stays charged to the same consumer.
    pub(super) fn release(&mut self, place: PagePlace) {
        self.update((place.page, place.index), |it| it.is_delivered = false);
    }

    /// Charges the messages of a closing consumer to the closed consumers.
    pub(super) fn leave(&mut self, consumer: ConsumerKey) {
        if self.found_for(Some(consumer)).messages > 0 {
            let found = self.found.iter();
            let own = found.filter(|(_, found)| found.finder == Some(consumer));
            let own: Vec<(PageId, u32)> = own.map(|(place, _)| *place).collect();
            for place in own {
                self.update(place, |it| it.finder = None);
            }
        }
    }

    fn update(&mut self, place: (PageId, u32), change: impl FnOnce(&mut Found)) {
        if let Some(found) = self.found.get_mut(&place) {
            let before = *found;
            change(found);
            let now = *found;
            self.discount(before);
            self.count(now);
        }
    }

    fn count(&mut self, found: Found) {
        self.memory.add(found.size);
        let of = self.by_finder.entry(found.finder).or_default();
        of.all.add(found.size);
        if found.is_delivered {
            self.holders += usize::from(found.finder.is_some() && of.delivered.messages == 0);
            of.delivered.add(found.size);
        }
    }

    fn discount(&mut self, found: Found) {
        self.memory.subtract(found.size);
        if let Some(of) = self.by_finder.get_mut(&found.finder) {
            of.all.subtract(found.size);
            if found.is_delivered {
                of.delivered.subtract(found.size);
                self.holders -= usize::from(found.finder.is_some() && of.delivered.messages == 0);
            }
            if of.all.messages == 0 {
                self.by_finder.remove(&found.finder);
            }
        }
    }

    /// Removes and returns the messages before `place`.
    fn take_before(&mut self, place: InPage) -> Vec<MessageId> {
        let mut before = Vec::new();
        while let Some(first) = self.found.first_entry()
            && *first.key() < (place.page, place.index)
        {
            let found = first.remove();
            self.discount(found);
            before.push(found.message);
        }
        before
    }

    /// The messages in `from..to`.
    pub(super) fn between(&self, from: InPage, to: InPage) -> Vec<MessageId> {
        let (from, to) = ((from.page, from.index), (to.page, to.index));
        if self.found.is_empty() || from >= to {
            return Vec::new();
        }
        let found = self.found.range(from..to);
        found.map(|(_, found)| found.message).collect()
    }

    /// The messages whose consumers have closed.
    pub(crate) fn left_behind(&self) -> Vec<(PagePlace, MessageId)> {
        let left = self.found.iter().filter(|(_, it)| it.finder.is_none());
        let place = |(page, index)| PagePlace { page, index };
        left.map(|(at, it)| (place(*at), it.message)).collect()
    }
}

impl Queue {
    /// Advances the page cursor, and makes the messages that it passes ready for all consumers.
    pub(crate) fn read_up_to(&mut self, to: InPage) {
        let next = self.cursor.next.max(to);
        self.cursor.next = next;
        for id in self.cursor.ahead.take_before(next) {
            let entry = self.entries.get(id);
            if entry.is_some_and(|entry| entry.place == Place::Ahead) {
                self.make_ready(id);
            }
        }
    }

    /// Offers a released read-ahead message to the consumers that have searched past its place.
    pub(super) fn offer_ahead(&mut self, id: MessageId, place: PagePlace) {
        let at = InPage {
            page: place.page,
            index: place.index,
            offset: 0,
        };
        for key in self.searched_past(&self.entries[id].message, at) {
            self.offer(key, id);
        }
    }

    /// Checks the invariants; for the simulator and tests.
    pub(super) fn check_ahead(&self) {
        let next = (self.cursor.next.page, self.cursor.next.index);
        let (ahead, mut counted) = (&self.cursor.ahead, ReadAhead::default());
        for (id, entry) in self.entries.iter() {
            let place = entry.paged.filter(|it| self.cursor.ahead.contains(*it));
            let Some(place) = place else {
                assert_ne!(
                    entry.place,
                    Place::Ahead,
                    "{}: {id} was not read ahead",
                    self.name()
                );
                continue;
            };
            assert_ne!(
                entry.place,
                Place::Ready,
                "{}: {id} is ready ahead of the cursor",
                self.name()
            );
            assert!(
                (place.page, place.index) >= next,
                "{}: the cursor has passed {id}",
                self.name()
            );
            let found = ahead.found[&(place.page, place.index)];
            assert!(
                !(found.is_delivered && entry.place == Place::Ahead),
                "{}: {id} is deliverable, but counts as delivered",
                self.name()
            );
            let size = entry.message.size();
            counted.count(Found { size, ..found });
        }
        assert_eq!(counted.holders, ahead.holders, "{}: holders", self.name());
        assert_eq!(counted.memory, ahead.memory, "{}: ahead", self.name());
        assert!(
            counted.by_finder.iter().eq(ahead.by_finder.iter()),
            "{}: the charges are {:?}, not {:?}",
            self.name(),
            ahead.by_finder,
            counted.by_finder
        );
        for finder in ahead.by_finder.keys().flatten() {
            let is_open = self
                .scanners
                .as_ref()
                .is_some_and(|it| it.contains(*finder));
            assert!(is_open, "{}: {finder:?} has left", self.name());
        }
    }
}
