// SPDX-License-Identifier: Apache-2.0
//! Chooses the next consumer and its next message: higher consumer priority first, round robin among equals.

use std::ops::Bound;

use hind_model::event::{Delivery, Event};
use hind_model::id::{ClientSessionId, ConnectionId, MessageId};
use hind_model::ordered::OrderedSet;
use hind_model::selector::Selector;

use super::consumer::Consumer;
use super::{Place, Queue};
use crate::client_session::ClientSessions;
use crate::consumer_key::ConsumerKey;
use crate::storage::record::Record;

/// The most deliveries in one round of dispatch.
const DELIVERIES_MAX: usize = 2_048;
/// The most messages and consumers that one round may examine.
const SCAN_BUDGET: usize = 16_384;

/// A delivery to a persistent MQTT session, which may have to wait at the gate.
#[derive(Debug)]
pub struct Guarded {
    pub session: ClientSessionId,
    pub to: ConnectionId,
    pub delivery: Delivery,
    /// The record of its packet id, if that id is new.
    pub record: Option<Record>,
}

/// The deliveries of one dispatch, with their connections: its events, and the packets that wait for the gate.
pub(crate) fn all_deliveries<'a>(
    events: &'a [(ConnectionId, Event)],
    packets: &'a [Guarded],
) -> impl Iterator<Item = (ConnectionId, &'a Delivery)> {
    let given = events.iter().filter_map(|(to, event)| match event {
        Event::Deliver(delivery) => Some((*to, delivery)),
        _ => None,
    });
    given.chain(packets.iter().map(|it| (it.to, &it.delivery)))
}

/// What a round of dispatching leaves for the engine.
#[derive(Debug, Default)]
pub struct Dispatched {
    /// Messages found expired. They are held for the engine to expire.
    pub expired: Vec<MessageId>,
    /// Messages that were settled by being sent.
    pub sent: Vec<MessageId>,
    /// Deliveries to persistent MQTT sessions. Each waits until its record is durable, and for the deliveries before
    /// it.
    pub packets: Vec<Guarded>,
    /// Records that free packet ids which are no longer valid.
    pub records: Vec<Record>,
    /// Messages replaced by newer ones. They are held for the engine to remove.
    pub replaced: Vec<MessageId>,
    /// Whether the round ended at its limit, so that there may be more to do.
    pub unfinished: bool,
    /// How many messages and consumers it examined.
    pub examined: usize,
}

/// The limits of a round of dispatching.
#[derive(Clone, Copy, Debug)]
pub(crate) struct RoundLimits {
    /// The deliveries that one consumer may leave unsettled.
    pub unsettled: usize,
    /// The deliveries of the round.
    pub deliveries: usize,
}

impl Queue {
    /// Delivers ready messages to consumers with credit until either runs out or the round reaches its limit.
    pub(crate) fn dispatch(
        &mut self,
        wall: u64,
        limits: RoundLimits,
        sessions: &mut ClientSessions,
        events: &mut Vec<(ConnectionId, Event)>,
    ) -> Dispatched {
        let mut dispatched = Dispatched::default();
        if !self.is_suspended() || self.try_end_dispatch_delay() {
            self.deliver_ready(wall, limits, sessions, events, &mut dispatched);
        }
        if self.replaces_messages() && !dispatched.unfinished {
            self.take_replaced(&mut dispatched.replaced);
            self.take_surplus(&mut dispatched.replaced);
        }
        dispatched
    }

    /// Whether [`Queue::dispatch`] has anything to do for a new message.
    pub(crate) fn needs_dispatch(&self) -> bool {
        !self.consumers.is_empty()
            || self.replaces_messages()
            || self.has_redistributor()
            || self.is_handed_over
    }

    fn replaces_messages(&self) -> bool {
        self.values.is_some() || self.options.ring_size.is_some()
    }

    fn deliver_ready(
        &mut self,
        wall: u64,
        limits: RoundLimits,
        sessions: &mut ClientSessions,
        events: &mut Vec<(ConnectionId, Event)>,
        dispatched: &mut Dispatched,
    ) {
        let mut budget = SCAN_BUDGET;
        for _ in 0..DELIVERIES_MAX.min(limits.deliveries) {
            if self.ready.is_empty() && self.cursor.ahead.is_empty() {
                return;
            }
            if budget <= 1 {
                dispatched.unfinished = true;
                return;
            }
            let next = self.next_pair(limits.unsettled, &mut budget);
            dispatched.examined = SCAN_BUDGET - budget;
            let Some((key, id)) = next else {
                dispatched.unfinished = budget == 0;
                return;
            };
            let entry = self.entries.get(id).expect("ready ids have entries");
            // [MQTT-4.3.3-7] A message that the client may already have does not expire for it.
            let was_sent = |of: &Consumer| {
                let owner = sessions.owner_of(self.record.id, id);
                owner.is_some() && owner == of.client_session
            };
            if entry.message.is_expired(wall) && !was_sent(&self.consumers[&key]) {
                self.hold(id);
                dispatched.expired.push(id);
                continue;
            }
            self.deliver(key, id, wall, sessions, events, dispatched);
        }
        dispatched.unfinished = true;
    }

    /// Adds a consumer, and rebalances the groups if so configured.
    pub(crate) fn add_consumer(&mut self, key: ConsumerKey, consumer: Consumer) {
        self.rebalance();
        if !consumer.takes_all() || self.is_scanned_by_all() {
            self.scanning.insert(key);
        }
        self.consumers.insert(key, Box::new(consumer));
        self.consumer_changed(key);
    }

    /// Removes a consumer, and frees its groups and its exclusive status.
    pub(crate) fn remove_consumer(&mut self, key: ConsumerKey) -> Option<Consumer> {
        let consumer = self.consumers.remove(&key)?;
        self.scanning.remove(&key);
        // The messages that this consumer selected stay for `redistribution-delay`.
        self.stop_redistribution();
        if !self.cursor.ahead.is_empty() {
            self.cursor.ahead.leave(key);
        }
        self.set_available(key, consumer.priority, false);
        if self.exclusive == Some(key) {
            self.choose_exclusive();
        }
        self.free_groups(key);
        if self.consumers.is_empty() {
            self.clear_consumers();
            self.delay_after_last_consumer();
        }
        Some(*consumer)
    }

    /// Removes all consumers without settling their deliveries, and frees the maps' nodes, which outlast the last removal.
    pub(crate) fn clear_consumers(&mut self) {
        self.consumers.clear();
        self.stop_redistribution();
        self.available.clear();
        self.scanning.clear();
        self.scanned_max = None;
    }

    /// Whether a consumer could take a delivery and no message is ready.
    pub(crate) fn is_starved(&self) -> bool {
        !self.available.is_empty() && self.ready.is_empty()
    }

    /// Updates the index of available consumers after a change to this one's credit or state.
    pub(crate) fn consumer_changed(&mut self, key: ConsumerKey) {
        if let Some(consumer) = self.consumers.get(&key) {
            let (priority, available) = (consumer.priority, consumer.can_receive());
            self.set_available(key, priority, available);
        }
    }

    fn set_available(&mut self, key: ConsumerKey, priority: i8, available: bool) {
        let keys = self.available.entry(priority).or_default();
        if available {
            keys.insert(key);
        } else {
            keys.remove(&key);
        }
        if keys.is_empty() {
            self.available.remove(&priority);
        }
    }

    /// The next consumer that can take a message, with that message. `None` also if the budget runs out.
    fn next_pair(
        &mut self,
        unsettled_max: usize,
        budget: &mut usize,
    ) -> Option<(ConsumerKey, MessageId)> {
        if let Some(key) = self.exclusive {
            return self.next_of_exclusive(key, unsettled_max, budget);
        }
        let mut below = None;
        while *budget > 0 {
            let lower = match below {
                None => self.available.last_key_value(),
                Some(priority) => self.available.range(..priority).next_back(),
            };
            let priority = *lower?.0;
            if let Some(pair) = self.next_of(priority, unsettled_max, budget) {
                return Some(pair);
            }
            below = Some(priority);
        }
        None
    }

    /// Like [`Self::next_pair`], among the consumers of one priority.
    fn next_of(
        &mut self,
        priority: i8,
        unsettled_max: usize,
        budget: &mut usize,
    ) -> Option<(ConsumerKey, MessageId)> {
        let keys = self.available.get(&priority)?;
        if let (Some(&key), 1) = (keys.first(), keys.len()) {
            // The common case: a single consumer needs no round robin.
            return Some((key, self.next_within_limit(key, unsettled_max, budget)?));
        }
        let last = self.last_served;
        let mut at = last;
        let mut round = last.is_none();
        while *budget > 0 {
            let keys = self.available.get(&priority)?;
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
            if let Some(id) = self.next_within_limit(key, unsettled_max, budget) {
                return Some((key, id));
            }
        }
        None
    }

    /// The consumer's next message, unless it has reached the limit of unsettled deliveries.
    fn next_within_limit(
        &mut self,
        key: ConsumerKey,
        unsettled_max: usize,
        budget: &mut usize,
    ) -> Option<MessageId> {
        *budget -= 1;
        let is_full = self.consumers[&key].unsettled.len() >= unsettled_max;
        match is_full {
            true => None,
            false => self.next_for(key, budget),
        }
    }

    /// The consumer's next message. Records how far it has scanned, so that no message is examined twice.
    pub(super) fn next_for(&mut self, key: ConsumerKey, budget: &mut usize) -> Option<MessageId> {
        let scans = self.is_scanned_by_all();
        let consumer = self.scanner_mut(key)?;
        if !scans && consumer.takes_all() {
            return self.ready.first();
        }
        let mut scan = Scan {
            scanned: consumer.scanned,
            returned: std::mem::take(&mut consumer.returned),
            has_skipped: false,
        };
        let next = self.scan_ready(key, &mut scan, budget);
        if let Some(consumer) = self.scanner_mut(key) {
            consumer.scanned = scan.scanned;
            consumer.returned = scan.returned;
        }
        let scanned_max = self.scanned_max.get_or_insert_default();
        for (max, scanned) in scanned_max.iter_mut().zip(scan.scanned) {
            *max = scanned.max(*max);
        }
        if let Some(groups) = &mut self.groups {
            groups.has_skipped |= scan.has_skipped;
        }
        next
    }

    fn scan_ready(
        &self,
        key: ConsumerKey,
        scan: &mut Scan,
        budget: &mut usize,
    ) -> Option<MessageId> {
        let scanner = (key, self.scanner(key)?);
        for level in (0..10u8).rev() {
            let returned = self.returned_to(key, 9 - level, scan);
            let level = usize::from(level);
            let scanned = &mut scan.scanned[level];
            if returned.is_some_and(|id| id <= *scanned) {
                return returned;
            }
            let mut found = None;
            // Messages read ahead from pages come after those that have not been scanned.
            let before = returned.or(self.cursor.read_before);
            let before = before.unwrap_or(MessageId(u64::MAX));
            let unseen = self.ready.after(level, *scanned);
            for id in unseen.take_while(|id| *id < before) {
                let entry = self.entries.get(id).expect("ready ids have entries");
                let takes = *budget > 0 && self.is_taken_by(scanner, &entry.message, entry.origin);
                charge_selector(scanner.1.selector.as_ref(), budget);
                if *budget == 0 || takes && self.has_group(key, entry) {
                    found = Some(id);
                    break;
                }
                scan.has_skipped |= takes;
                *budget -= 1;
                *scanned = id;
            }
            if *budget == 0 {
                return None;
            }
            if found.is_some() || returned.is_some() {
                return found.or(returned);
            }
        }
        None
    }

    /// The first available message of a rank that the consumer's scan has passed. Forgets the entries before it.
    fn returned_to(&self, key: ConsumerKey, rank: u8, scan: &mut Scan) -> Option<MessageId> {
        let of_rank = (rank, MessageId(0))..=(rank, MessageId(u64::MAX));
        while let Some(&(_, id)) = scan.returned.range(of_rank.clone()).next() {
            let entry = self.entries.get(id).filter(|entry| is_deliverable(entry));
            if entry.is_some_and(|entry| self.has_group(key, entry)) {
                return Some(id);
            }
            scan.has_skipped |= entry.is_some();
            scan.returned.remove(&(rank, id));
        }
        None
    }

    /// Offers a message that has become ready to the consumers whose scan has passed it.
    pub(super) fn offer_to_scanners(&mut self, id: MessageId, priority: u8) {
        let level = usize::from(priority.min(9));
        if self.scanned_max.as_ref().is_none_or(|max| id > max[level]) {
            return;
        }
        let mut past = Vec::new();
        for key in &self.scanning {
            let scanned = self.scanner(*key).map(|of| of.scanned[level]);
            if scanned.is_some_and(|scanned| scanned >= id) {
                past.push(*key);
            }
        }
        past.into_iter().for_each(|key| self.offer(key, id));
    }

    /// Adds a message that a consumer's scan will not reach to its `returned`, if the consumer accepts it.
    pub(super) fn offer(&mut self, key: ConsumerKey, id: MessageId) {
        let (Some(entry), Some(consumer)) = (self.entries.get(id), self.scanner(key)) else {
            return;
        };
        let takes_first = consumer.takes_all() && !self.is_scanned_by_all();
        if takes_first || !self.is_taken_by((key, consumer), &entry.message, entry.origin) {
            return;
        }
        let rank = 9 - entry.message.priority.min(9);
        let there = self.ready.len() + self.cursor.ahead.len();
        let compacted = (consumer.returned.len() >= 64.max(2 * there)).then(|| {
            let is_there = |(_, id): &_| self.entries.get(*id).is_some_and(is_deliverable);
            consumer.returned.iter().copied().filter(is_there).collect()
        });
        if let Some(consumer) = self.scanner_mut(key) {
            if let Some(compacted) = compacted {
                consumer.returned = compacted;
            }
            consumer.returned.insert((rank, id));
        }
    }
}

/// A consumer's scan position, taken out of the consumer during the scan.
struct Scan {
    scanned: [MessageId; 10],
    returned: OrderedSet<(u8, MessageId)>,
    /// Whether the scan skipped a message of another consumer's group.
    has_skipped: bool,
}

fn is_deliverable(entry: &super::Entry) -> bool {
    matches!(entry.place, Place::Ready | Place::Ahead)
}

/// Takes the work of a costly selector from a scan's budget, but for the unit of the message that it has just examined.
#[inline]
pub(super) fn charge_selector(selector: Option<&Selector>, budget: &mut usize) {
    let work = selector.map_or(0, Selector::take_work);
    *budget = budget.saturating_sub(work).max((*budget).min(1));
}
