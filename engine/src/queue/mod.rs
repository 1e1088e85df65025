// SPDX-License-Identifier: Apache-2.0
//! A queue: its messages, the delivery state of each, and its consumers.

mod accessors;
pub(crate) mod admission;
pub(crate) mod alarm;
pub(crate) mod browse;
pub(crate) mod collector;
pub mod consumer;
mod consumers;
pub(crate) mod cursor;
mod deliver;
mod delivery_range;
pub(crate) mod depage_limit;
mod departed_values;
mod direct_delivery;
pub mod dispatch;
mod dispatch_delay;
mod due_parts;
mod entry;
mod exclusive;
mod expiry;
pub mod group;
mod group_backlog;
mod hand_over;
mod invariants;
mod last_value;
mod lifetime;
mod listing;
pub(crate) mod message_counter;
mod message_index;
mod mirrored;
pub(crate) mod naming;
mod non_destructive;
pub mod page_cursor;
mod page_read;
mod page_search;
pub(crate) mod page_summary;
pub(crate) mod pause;
pub(crate) mod purge;
mod read_ahead;
pub mod ready;
pub(crate) mod redistributor;
mod replay;
mod reserved;
mod resume;
mod ring;
pub(crate) mod role_filter;
mod roster;
mod scan;
mod scanners;
pub(crate) mod scoped_name;
mod searches;
pub(crate) mod slow_consumer;
pub(crate) mod standby;
pub(crate) mod stream;
pub mod tally;
pub(crate) mod update;

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::address::queue_options;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::selector::Selector;
use hind_model::time::Instant;

use crate::address::usage::Usage;
use crate::compat::with_released_fields;
use crate::id_map::IdMap;
use crate::incident::Incidents;
use crate::journal::record::QueueRecord;
use crate::keys::ConsumerKey;
use crate::wall_time::WallTime;
use alarm::Alarm;
use browse::Browser;
use consumer::Consumer;
use dispatch_delay::DispatchDelay;
use group::GroupState;
use last_value::LastValues;
use message_index::MessageIndex;
use mirrored::Mirrored;
use page_cursor::LazyCursor;
use pause::Pauses;
use ready::Ready;
use redistributor::Redistributor;
use roster::{Roster, RoundRobin};
use scanners::Scanners;
use slow_consumer::LastCheck;
use tally::Tally;

#[doc(hidden)]
pub use crate::compat::queue::*;
pub(crate) use deliver::WithPublisher;
pub use entry::{Entry, Place};
pub use tally::Counters;
pub use update::QueueUpdate;

with_released_fields! {
    /// A queue with its messages and consumers.
    ///
    /// *Invariants*: an id is in `ready` exactly if its entry is [`Place::Ready`], and in `scheduled` exactly if it is
    /// [`Place::Scheduled`]; `held`, `delivering` and `waiting` agree with the entries; `ready_bytes` is the size of the
    /// ready messages; every entry with an expiration is in `expiring`; every consumer that [`Consumer::can_receive`] is in
/// `available` or `scanners`.
    #[derive(Debug)]
    pub struct Queue {
        released {
            /// The queue's journal record.
            record: QueueRecord,
            /// The name of its address.
            address: Arc<str>,
            /// Whether the queue and its durable messages are in the journal.
            durable: bool,
            /// Whether the queue is deleted with its last consumer.
            temporary: bool,
            /// The connection with which the queue is deleted.
            owner: Option<ConnectionId>,
            /// Whether the queue comes from the configuration.
            configured: bool,
            /// The parsed options.
            options: queue_options::QueueOptions,
            /// Parsed filter; `None`: everything enters.
            filter: Option<Selector>,
            /// The filter cannot be parsed: nothing enters.
            filter_broken: bool,
            /// Since when it has had no consumer, ms since 1970; `None`: never had one, or has one now.
            unused_since: Option<u64>,
            /// The connection of the only consumer, if that consumer is no-local. Messages from that connection do not enter,
            /// because they would never be consumed.
            no_local_of: Option<ConnectionId>,
            /// The client id of a no-local subscriber. Messages that this client publishes do not enter.
            excludes: Option<Arc<str>>,
            /// The message counters since the broker started.
            counters: Counters,
            /// The read position in the address's pages.
            cursor: LazyCursor,
            /// All messages in memory.
            held: Tally,
            /// The messages with consumers or in open transactions.
            delivering: Tally,
            /// The scheduled messages.
            waiting: Tally,
        }
        /// The first message in the journal, if the queue became durable when it already had messages. No page begun before
        /// it holds a later message.
        logged_from: MessageId,
        /// Whether it is in the journal only for the members of its shared subscription on other nodes.
        is_stored_for_others: bool,
        /// Whether management shows it as internal, until the broker stops.
        internal: bool,
        /// Whether only the broker puts messages on it: a store-and-forward queue, or a member's queue for notifications.
        is_unroutable: bool,
        /// Whether it is the reply queue of `hind backup`. Its messages then go only to its owner.
        carries_archive: bool,
        /// Whether its messages are being handed to another node.
        is_handed_over: bool,
        /// After a hand-over: [`Queue::reschedule`] has yet to examine the entries after the first id and up to the second.
        rescheduling: Option<Box<(MessageId, MessageId)>>,
        incidents: Incidents,
        usage: Usage,
        /// The newest connection that has had a consumer.
        newest_user: ConnectionId,
        /// Created by its first sample or listing.
        message_counter: Option<Box<message_counter::MessageCounter>>,
        /// When the queue's timer for scheduled messages fires, ms since 1970.
        alarm: Alarm,
/// The ends of pending redelivery delays, each with the delivery time that the message got.
redeliveries: OrderedMap<(Instant, MessageId), u64>,
        pauses: Pauses,
        dispatch_delay: DispatchDelay,
        /// The consumer that receives all messages.
        exclusive: Option<ConsumerKey>,
        groups: Option<Box<GroupState>>,
        values: Option<Box<LastValues>>,
        mirrored: Option<Box<Mirrored>>,
/// The hash of the node whose mirror has created the queue since the broker started, or 0.
created_via: u64,
        stream: Option<Box<stream::StreamProgress>>,
        /// The length that a ring queue may keep: its length when it was last trimmed.
        ring_len: usize,
        ring_ranks: Option<Box<ring::RingRanks>>,
        last_slow_check: Option<Box<LastCheck>>,
        /// Boxed, because most queues have one and a node of the map has space for eleven.
        // A B-tree finds one of a few keys in fewer instructions, and every delivery searches here.
        consumers: BTreeMap<ConsumerKey, Box<Consumer>>,
        redistributor: Option<Box<Redistributor>>,
        /// The number of termini whose links are attached or may resume.
        sources: usize,
        browsers: OrderedMap<ConsumerKey, Browser>,
        /// The consumers that can take a delivery now and do not scan. Maintained by [`Queue::consumer_changed`].
        available: Roster,
        /// `None` while no consumer scans.
        scanners: Option<Box<Scanners>>,
        round_robin: RoundRobin,
        /// The index outlasts the consumers that need it, because a client may open one for each message.
        message_index: Option<Box<MessageIndex>>,
        entries: IdMap<MessageId, Entry>,
        ready: Ready,
        /// Scheduled messages, collected during replay.
        scheduled_in_replay: Vec<MessageId>,
        expiring: OrderedSet<(u64, MessageId)>,
        scheduled: OrderedSet<(u64, MessageId)>,
        ready_bytes: u64,
    }
}

impl Queue {
    /// An empty queue.
    pub fn new(record: QueueRecord, address: Arc<str>, durable: bool) -> Self {
        let (filter, filter_broken) = match Selector::parse(&record.filter) {
            Ok(filter) => (filter, false),
            Err(_) => (None, true),
        };
        let mut queue = Self {
            address,
            durable,
            logged_from: MessageId(0),
            is_stored_for_others: false,
            temporary: false,
            owner: None,
            configured: false,
            internal: false,
            is_handed_over: false,
            rescheduling: None,
            is_unroutable: false,
            carries_archive: false,
            options: queue_options::QueueOptions::from_record(&record.options),
            filter,
            filter_broken,
            unused_since: None,
            usage: Usage::default(),
            newest_user: ConnectionId::default(),
            no_local_of: None,
            excludes: None,
            counters: Counters::default(),
            incidents: Incidents::default(),
            message_counter: None,
            alarm: Alarm::default(),
            redeliveries: OrderedMap::new(),
            cursor: LazyCursor::default(),
            pauses: Pauses::default(),
            dispatch_delay: DispatchDelay::default(),
            exclusive: None,
            groups: None,
            values: None,
            mirrored: None,
            created_via: 0,
            stream: None,
            ring_len: 0,
            ring_ranks: None,
            last_slow_check: None,
            consumers: BTreeMap::new(),
            redistributor: None,
            sources: 0,
            browsers: OrderedMap::new(),
            available: Roster::default(),
            scanners: None,
            round_robin: RoundRobin::default(),
            message_index: None,
            entries: IdMap::default(),
            ready: Ready::default(),
            scheduled_in_replay: Vec::new(),
            expiring: OrderedSet::new(),
            scheduled: OrderedSet::new(),
            held: Tally::default(),
            delivering: Tally::default(),
            waiting: Tally::default(),
            ready_bytes: 0,
            record,
        };
        queue.apply_options();
        queue
    }

    /// A placeholder for a queue whose messages precede its record in the journal.
    pub(crate) fn unnamed(id: QueueId) -> Self {
        let record = QueueRecord {
            id,
            name: Arc::from(""),
            address: AddressId(0),
            routing: RoutingType::Anycast,
            filter: Arc::from(""),
            user: Arc::from(""),
            options: Vec::new(),
            auto_created: false,
            paused: false,
        };
        Self::new(record, Arc::from(""), true)
    }

    /// Replaces the queue's record. Messages and consumers stay.
    pub(crate) fn replace_record(&mut self, record: QueueRecord) {
        if self.options.ring_size.is_none() {
            // A queue that becomes a ring keeps its backlog.
            self.record_ring_len();
        }
        self.options = queue_options::QueueOptions::from_record(&record.options);
        if record.filter != self.record.filter {
            let parsed = Selector::parse(&record.filter);
            self.filter_broken = parsed.is_err();
            self.filter = parsed.unwrap_or(None);
        }
        self.record = record;
        self.apply_options();
    }

    /// Adapts the dispatch state to new options.
    fn apply_options(&mut self) {
        if self.consumers.is_empty() {
            self.pauses.dispatch_delay = self.options.consumers_before_dispatch > 0;
        }
        self.end_exclusive_option();
        self.forget_group_backlog();
        let by_message = !self.options.exclusive && !self.options.non_destructive;
        if !by_message || self.options.group_buckets == Some(0) {
            self.groups = None;
        }
        for key in Vec::from_iter(self.consumers.keys().copied()) {
            self.classify(key);
        }
        match self.options.last_value {
            true if self.values.is_none() => self.values = Some(Box::default()),
            true => {}
            false => self.values = None,
        }
    }

    /// Makes a message ready for all consumers.
    fn make_ready(&mut self, id: MessageId) {
        let Some(entry) = self.entries.get_mut(id) else {
            return;
        };
        let is_from_page = entry.paged.is_some() && entry.scheduled == 0;
        let priority = entry.message.priority;
        entry.place = Place::Ready;
        self.ready.insert(priority, id);
        self.ready_bytes += entry.message.size();
        if self.message_index.is_some() || self.groups.is_some() {
            let message = entry.message.clone();
            self.update_indexes(&message, true);
        }
        if self.scanners.is_some() {
            self.offer_to_scanners(id, !(self.options.non_destructive && is_from_page));
        }
        if self.options.ring_size.is_some() {
            self.track_ring_rank(id);
        }
        if self.values.is_some() {
            self.track_value(id);
        }
    }

    /// Adds a message in the held state. Returns `false` if it was present: then only its delivery count and scheduled
    /// time are replaced.
    pub(crate) fn put(&mut self, message: Arc<Message>, attempts: u32, scheduled: u64) -> bool {
        let id = message.id;
        if !self.entries.is_beyond(id)
            && let Some(entry) = self.entries.get_mut(id)
        {
            entry.attempts = attempts;
            entry.scheduled = scheduled;
            return false;
        }
        self.note_group(&message);
        self.note_mirrored(&message);
        self.held.add(&message);
        if message.expiration != 0 {
            self.expiring.insert((message.expiration, id));
        }
        self.counters.added += 1;
        self.entries.insert(
            id,
            Entry {
                message,
                attempts,
                scheduled,
                place: Place::Held,
                origin: ConnectionId::default(),
                paged: None,
                shared: false,
            },
        );
        true
    }

    /// Removes a message from the queue.
    pub(crate) fn take(&mut self, id: MessageId) -> Option<Entry> {
        let entry = self.entries.remove(id)?;
        if self.values.is_some() {
            self.forget_value(&entry.message);
        }
        if let Some(ranks) = &mut self.ring_ranks {
            ranks.remove(&entry.message);
        }
        self.forget_mirrored(&entry.message);
        self.leave_place(entry.place, &entry.message, entry.scheduled);
        if entry.place == Place::Held && !self.cursor.after.is_empty() {
            self.cursor.after.remove(&id);
        }
        if entry.message.expiration != 0 {
            self.expiring.remove(&(entry.message.expiration, id));
        }
        self.held.subtract(&entry.message);
        if let Some(place) = entry.paged {
            self.cursor.in_memory.subtract(entry.message.size());
            self.cursor.reserved.remove(id);
            self.cursor.ahead.remove(place);
        }
        Some(entry)
    }

    /// Makes a held or scheduled message ready, or schedules it and returns its delivery time.
    pub(crate) fn release(&mut self, id: MessageId, wall: WallTime) -> Option<u64> {
        let until = self.due_until(wall);
        let entry = self.entries.get_mut(id)?;
        if matches!(entry.place, Place::Ready | Place::Ahead | Place::Delivering) {
            return None;
        }
        if entry.scheduled > until {
            if entry.place != Place::Scheduled {
                self.waiting.add(&entry.message);
            }
            entry.place = Place::Scheduled;
            self.scheduled.insert((entry.scheduled, id));
            return Some(entry.scheduled);
        }
        if entry.place == Place::Scheduled {
            self.scheduled.remove(&(entry.scheduled, id));
            self.waiting.subtract(&entry.message);
        }
        if let Some(place) = entry.paged
            && self.cursor.ahead.contains(place)
        {
            entry.place = Place::Ahead;
            self.cursor.ahead.release(place);
            self.offer_ahead(id, place);
            return None;
        }
        self.make_ready(id);
        None
    }

    /// Releases at most `limit` scheduled messages that are due, and returns their number.
    pub(crate) fn release_due(&mut self, wall: WallTime, limit: usize) -> usize {
        let until = self.due_until(wall);
        let due = self.scheduled.range(..=(until, MessageId(u64::MAX)));
        let due: Vec<MessageId> = due.map(|(_, id)| *id).take(limit).collect();
        for id in &due {
            self.release(*id, wall);
        }
        due.len()
    }

    /// Withdraws a message from delivery until [`Queue::release`].
    pub(crate) fn hold(&mut self, id: MessageId) {
        if let Some(entry) = self.entries.get_mut(id) {
            let place = std::mem::replace(&mut entry.place, Place::Held);
            let (message, scheduled) = (entry.message.clone(), entry.scheduled);
            self.leave_place(place, &message, scheduled);
        }
    }

    /// Removes a message from the index and tally of its former state.
    fn leave_place(&mut self, place: Place, message: &Message, scheduled: u64) {
        match place {
            Place::Ready => {
                self.ready.remove(message.priority, message.id);
                self.ready_bytes -= message.size();
            }
            Place::Scheduled => {
                self.scheduled.remove(&(scheduled, message.id));
                self.waiting.subtract(message);
            }
            Place::Delivering => self.delivering.subtract(message),
            Place::Held | Place::Ahead => {}
        }
        if matches!(place, Place::Ready | Place::Ahead) {
            self.update_indexes(message, false);
        }
    }

    /// Notes that a message has become ready, or can no longer be delivered.
    #[inline]
    fn update_indexes(&mut self, message: &Message, is_ready: bool) {
        if let Some(index) = &mut self.message_index {
            index.set_ready(message, is_ready);
        }
        if self.groups.is_some() {
            self.update_groups(message, is_ready);
        }
    }
}
