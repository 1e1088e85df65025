// SPDX-License-Identifier: Apache-2.0
//! Choosing the next consumer and its next message: higher consumer priority first, in turn among equals.

use std::collections::BTreeSet;
use std::ops::Bound;

use hind_model::event::{Delivery, Event};
use hind_model::id::{ClientSessionId, ConnectionId, MessageId};

use super::consumer::Consumer;
use super::{Place, Queue};
use crate::client_session::ClientSessions;
use crate::consumer_key::ConsumerKey;
use crate::storage::record::Record;

/// How many messages of one queue are given out in one go.
const GIVEN: usize = 2_048;
/// How many looks at a message or a consumer one go may take.
const LOOKS: usize = 16_384;

/// A delivery for a client session that is kept.
#[derive(Debug)]
pub struct Guarded {
    pub session: ClientSessionId,
    pub to: ConnectionId,
    pub delivery: Delivery,
    /// What says which packet id it has, if that is new.
    pub record: Option<Record>,
}

/// What a round of dispatching leaves for the engine.
#[derive(Debug, Default)]
pub struct Dispatched {
    /// Messages found expired on the way; held, to be expired by the engine.
    pub expired: Vec<MessageId>,
    /// Messages that left with their delivery.
    pub sent: Vec<MessageId>,
    /// Deliveries of client sessions that are kept: not to be seen before these records are durable, nor before those
    /// in front of them.
    pub packets: Vec<Guarded>,
    /// Packets that have become void.
    pub records: Vec<Record>,
    /// Messages that have to make room for newer ones; held.
    pub replaced: Vec<MessageId>,
    /// It has done its portion, and there may be more to do.
    pub unfinished: bool,
}

impl Queue {
    /// Gives ready messages to consumers with credit until one or the other runs out, or a portion is done.
    pub(crate) fn dispatch(
        &mut self,
        wall: u64,
        unsettled_max: usize,
        sessions: &mut ClientSessions,
        events: &mut Vec<(ConnectionId, Event)>,
    ) -> Dispatched {
        let mut dispatched = Dispatched::default();
        if !self.is_still() || self.may_go_on() {
            self.hand_out(wall, unsettled_max, sessions, events, &mut dispatched);
        }
        let may_lose = self.values.is_some() || self.options.ring_size.is_some();
        if may_lose && !dispatched.unfinished {
            self.take_replaced(&mut dispatched.replaced);
            self.take_surplus(&mut dispatched.replaced);
        }
        dispatched
    }

    fn hand_out(
        &mut self,
        wall: u64,
        unsettled_max: usize,
        sessions: &mut ClientSessions,
        events: &mut Vec<(ConnectionId, Event)>,
        dispatched: &mut Dispatched,
    ) {
        let mut looks = LOOKS;
        for _ in 0..GIVEN {
            if self.ready.is_empty() && self.cursor.ahead.is_empty() {
                return;
            }
            let Some((key, id)) = self.next_pair(unsettled_max, &mut looks) else {
                dispatched.unfinished = looks == 0;
                return;
            };
            let entry = self.entries.get(&id).expect("ready ids have entries");
            // [MQTT-4.3.3-7] What the client may have does not expire for it.
            let was_sent = |of: &Consumer| {
                let owner = sessions.owner_of(self.record.id, id);
                owner.is_some() && owner == of.client_session
            };
            if entry.message.is_expired(wall) && !was_sent(&self.consumers[&key]) {
                self.hold(id);
                dispatched.expired.push(id);
                continue;
            }
            self.give(key, id, wall, sessions, events, dispatched);
        }
        dispatched.unfinished = true;
    }

    /// A consumer joins.
    pub(crate) fn add_consumer(&mut self, key: ConsumerKey, consumer: Consumer) {
        self.rebalance();
        if !consumer.takes_all() || self.is_looked_through() {
            self.choosy.insert(key);
        }
        self.consumers.insert(key, consumer);
        self.changed(key);
    }

    /// A consumer leaves.
    pub(crate) fn remove_consumer(&mut self, key: ConsumerKey) -> Option<Consumer> {
        let consumer = self.consumers.remove(&key)?;
        self.choosy.remove(&key);
        self.cursor.ahead.leave(key);
        self.list(key, consumer.priority, false);
        self.exclusive = self.exclusive.filter(|exclusive| *exclusive != key);
        self.free_groups(key);
        if self.consumers.is_empty() {
            self.disband();
        }
        Some(consumer)
    }

    /// What a consumer would take may have changed.
    pub(crate) fn changed(&mut self, key: ConsumerKey) {
        if let Some(consumer) = self.consumers.get(&key) {
            let (priority, hungry) = (consumer.priority, consumer.is_hungry());
            self.list(key, priority, hungry);
        }
    }

    fn list(&mut self, key: ConsumerKey, priority: i8, hungry: bool) {
        let keys = self.hungry.entry(priority).or_default();
        if hungry {
            keys.insert(key);
        } else {
            keys.remove(&key);
        }
        if keys.is_empty() {
            self.hungry.remove(&priority);
        }
    }

    /// The next consumer in turn that takes something, and what it takes; nothing either if the looks run out.
    fn next_pair(
        &mut self,
        unsettled_max: usize,
        looks: &mut usize,
    ) -> Option<(ConsumerKey, MessageId)> {
        if let Some(key) = self.exclusive {
            return self.next_of_exclusive(key, unsettled_max, looks);
        }
        let mut below = None;
        while *looks > 0 {
            let lower = match below {
                None => self.hungry.last_key_value(),
                Some(priority) => self.hungry.range(..priority).next_back(),
            };
            let priority = *lower?.0;
            if let Some(pair) = self.next_of(priority, unsettled_max, looks) {
                return Some(pair);
            }
            below = Some(priority);
        }
        None
    }

    /// The same among the consumers of one priority.
    fn next_of(
        &mut self,
        priority: i8,
        unsettled_max: usize,
        looks: &mut usize,
    ) -> Option<(ConsumerKey, MessageId)> {
        let keys = self.hungry.get(&priority)?;
        if let (Some(&key), 1) = (keys.first(), keys.len()) {
            // Alone, as most consumers are, it is always its turn.
            return Some((key, self.next_with_room(key, unsettled_max, looks)?));
        }
        let last = self.last_served;
        let mut at = last;
        let mut round = last.is_none();
        while *looks > 0 {
            let keys = self.hungry.get(&priority)?;
            let after = at.map_or(Bound::Unbounded, Bound::Excluded);
            let Some(&key) = keys.range((after, Bound::Unbounded)).next() else {
                if round {
                    return None;
                }
                (at, round) = (None, true);
                continue;
            };
            if round && last.is_some_and(|last| key > last) {
                return None;
            }
            at = Some(key);
            if let Some(id) = self.next_with_room(key, unsettled_max, looks) {
                return Some((key, id));
            }
        }
        None
    }

    /// The next message this consumer takes, unless it has as many as it may have.
    fn next_with_room(
        &mut self,
        key: ConsumerKey,
        unsettled_max: usize,
        looks: &mut usize,
    ) -> Option<MessageId> {
        *looks -= 1;
        let is_full = self.consumers[&key].unsettled.len() >= unsettled_max;
        match is_full {
            true => None,
            false => self.next_for(key, looks),
        }
    }

    /// The next message this consumer takes; remembers what it does not take, so that nothing is looked at twice.
    pub(super) fn next_for(&mut self, key: ConsumerKey, looks: &mut usize) -> Option<MessageId> {
        let looks_through = self.is_looked_through();
        let consumer = self.consumers.get_mut(&key)?;
        if !looks_through && consumer.takes_all() {
            return self.ready.first();
        }
        let mut seen = Seen {
            scanned: consumer.scanned,
            returned: std::mem::take(&mut consumer.returned),
            has_passed: false,
        };
        let next = self.look(key, &mut seen, looks);
        if let Some(consumer) = self.consumers.get_mut(&key) {
            consumer.scanned = seen.scanned;
            consumer.returned = seen.returned;
        }
        for (max, scanned) in self.scanned_max.iter_mut().zip(seen.scanned) {
            *max = scanned.max(*max);
        }
        if let Some(groups) = &mut self.groups {
            groups.has_passed |= seen.has_passed;
        }
        next
    }

    fn look(&self, key: ConsumerKey, seen: &mut Seen, looks: &mut usize) -> Option<MessageId> {
        let consumer = self.consumers.get(&key)?;
        for level in (0..10u8).rev() {
            let returned = self.returned_to(key, 9 - level, seen);
            let level = usize::from(level);
            let scanned = &mut seen.scanned[level];
            if returned.is_some_and(|id| id <= *scanned) {
                return returned;
            }
            let mut found = None;
            // What was found ahead in pages comes after what has not been looked at.
            let before = returned.or(self.cursor.read_before);
            let before = before.unwrap_or(MessageId(u64::MAX));
            let unseen = self.ready.after(level, *scanned);
            for id in unseen.take_while(|id| *id < before) {
                let entry = self.entries.get(&id).expect("ready ids have entries");
                let takes = *looks > 0 && consumer.takes(&entry.message, entry.origin, key.0);
                if *looks == 0 || takes && self.has_group(key, entry) {
                    found = Some(id);
                    break;
                }
                seen.has_passed |= takes;
                *looks -= 1;
                *scanned = id;
            }
            if *looks == 0 {
                return None;
            }
            if found.is_some() || returned.is_some() {
                return found.or(returned);
            }
        }
        None
    }

    /// The first message of a rank that the consumer has looked past and may have now; forgets those before it.
    fn returned_to(&self, key: ConsumerKey, rank: u8, seen: &mut Seen) -> Option<MessageId> {
        let of_rank = (rank, MessageId(0))..=(rank, MessageId(u64::MAX));
        while let Some(&(_, id)) = seen.returned.range(of_rank.clone()).next() {
            let entry = self.entries.get(&id).filter(|entry| is_there(entry));
            if entry.is_some_and(|entry| self.has_group(key, entry)) {
                return Some(id);
            }
            seen.has_passed |= entry.is_some();
            seen.returned.remove(&(rank, id));
        }
        None
    }

    /// A message has (again) become ready: consumers that have looked past its place, and take it, are told.
    pub(super) fn look_again(&mut self, id: MessageId, priority: u8) {
        let level = usize::from(priority.min(9));
        if id > self.scanned_max[level] {
            return;
        }
        let mut past = Vec::new();
        for key in &self.choosy {
            let scanned = self.consumers.get(key).map(|of| of.scanned[level]);
            if scanned.is_some_and(|scanned| scanned >= id) {
                past.push(*key);
            }
        }
        past.into_iter().for_each(|key| self.offer(key, id));
    }

    /// A consumer that chooses is told of a message it will not come to by looking, if it takes it.
    pub(super) fn offer(&mut self, key: ConsumerKey, id: MessageId) {
        let Some(entry) = self.entries.get(&id) else {
            return;
        };
        let looks_through = self.is_looked_through();
        let Some(consumer) = self.consumers.get_mut(&key) else {
            return;
        };
        let takes_first = consumer.takes_all() && !looks_through;
        if takes_first || !consumer.takes(&entry.message, entry.origin, key.0) {
            return;
        }
        let priority = entry.message.priority.min(9);
        consumer.returned.insert((9 - priority, id));
        let there = self.ready.len() + self.cursor.ahead.len();
        if consumer.returned.len() > 64 && consumer.returned.len() > 2 * there {
            let entries = &self.entries;
            consumer
                .returned
                .retain(|(_, id)| entries.get(id).is_some_and(is_there));
        }
    }
}

/// How far a consumer has looked, while it looks on.
struct Seen {
    scanned: [MessageId; 10],
    returned: BTreeSet<(u8, MessageId)>,
    /// It has left something to the consumer of its group.
    has_passed: bool,
}

fn is_there(entry: &super::Entry) -> bool {
    matches!(entry.place, Place::Ready | Place::Ahead)
}
