// SPDX-License-Identifier: Apache-2.0
//! A queue: the messages on it, where each of them is in its life there, and who consumes.

mod ahead;
pub(crate) mod browse;
pub mod consumer;
mod credit;
pub(crate) mod depage_limit;
pub mod dispatch;
mod dispatch_delay;
mod exclusive;
mod give;
pub mod group;
mod hand_over;
mod invariants;
mod last_value;
mod line_up;
mod non_destructive;
pub(crate) mod overview;
pub mod page_cursor;
pub(crate) mod pause;
mod purge;
pub mod ready;
mod reserved;
mod resume;
mod ring;
pub(crate) mod slow_consumer;
pub mod tally;
pub(crate) mod update;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use hind_model::address::queue_options;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, MessageId, MessageMap, PageId, QueueId};
use hind_model::message::Message;
use hind_model::selector::Selector;

use crate::client_session::ClientSessions;
use crate::consumer_key::ConsumerKey;
use crate::storage::record::{PagePlace, QueueRecord};
use browse::Browser;
use consumer::Consumer;
use dispatch_delay::DispatchDelay;
use group::Groups;
use last_value::Values;
use page_cursor::PageCursor;
use pause::Pauses;
use ready::Ready;
use slow_consumer::Pace;
use tally::Tally;

#[doc(hidden)]
pub use crate::compat::queue::*;
pub use tally::Counters;
pub use update::QueueUpdate;

/// Where a message is in its life on a queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    /// Behind the gate, or in the hands of the engine; ends with [`Queue::release`].
    Held,
    /// May be delivered.
    Ready,
    /// May be delivered to those who chose it; to others in its turn. Ends with [`Queue::read_up_to`].
    Ahead,
    /// Not before its time.
    Scheduled,
    /// With a consumer or an open transaction.
    Delivering,
}

/// One message on one queue.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The message.
    pub message: Arc<Message>,
    /// Deliveries without success so far.
    pub attempts: u32,
    /// Not to be delivered before this, ms since 1970; 0 = at once.
    pub scheduled: u64,
    /// Where it is.
    pub place: Place,
    /// The connection that sent it, for `no-local`; unknown (0) after a restart.
    pub origin: ConnectionId,
    /// Where it stands in a page, if it came from there.
    pub paged: Option<PagePlace>,
    /// Other queues of the address hold it as well: they are charged for it together.
    pub shared: bool,
}

/// A queue.
///
/// *Invariants*: an id is in `ready` exactly if its entry says [`Place::Ready`], in `scheduled` exactly if it says
/// [`Place::Scheduled`]; `held`, `delivering` and `waiting` count what their places say, `ready_bytes` is the size of what is ready; every entry with an expiration is in `expiring`; a
/// consumer that [`Consumer::is_hungry`] says is hungry is in `hungry`.
#[derive(Debug)]
pub struct Queue {
    /// What the log says of it.
    pub record: QueueRecord,
    /// The name of its address.
    pub address: Arc<str>,
    /// Is in the log, and so are its durable messages.
    pub durable: bool,
    /// The first of them: it became durable when it had messages already. No page begun before it has a later one.
    pub(crate) logged_from: MessageId,
    /// Goes with its last consumer.
    pub temporary: bool,
    /// Goes with this connection.
    pub owner: Option<ConnectionId>,
    /// Comes from the configuration.
    pub configured: bool,
    /// Options, typed.
    pub options: queue_options::QueueOptions,
    /// Parsed filter; `None`: everything enters.
    pub filter: Option<Selector>,
    /// The filter cannot be parsed: nothing enters.
    pub filter_broken: bool,
    /// Since when it has had no consumer, ms since 1970; `None`: never had one, or has one now.
    pub unused_since: Option<u64>,
    /// The connection of its one consumer, if that does not want what it sends itself: such messages do not enter,
    /// because nobody would take them.
    pub no_local_of: Option<ConnectionId>,
    /// What the client of this id publishes does not enter: the one that subscribes does not want its own messages.
    pub excludes: Option<Arc<str>>,
    /// Counted since start.
    pub counters: Counters,
    /// When the engine looks at it next for scheduled messages.
    pub(crate) alarm: Option<u64>,
    /// How far it has read in pages.
    pub cursor: PageCursor,
    pub(crate) pauses: Pauses,
    muster: DispatchDelay,
    /// The consumer that is given everything.
    exclusive: Option<ConsumerKey>,
    pub(crate) groups: Option<Box<Groups>>,
    values: Option<Box<Values>>,
    /// Messages there were when the last one went for want of room in the ring, or might have.
    ring_len: usize,
    pub(crate) pace: Option<Pace>,
    pub(crate) consumers: BTreeMap<ConsumerKey, Consumer>,
    /// Termini whose consumers are here, or expected back.
    pub(crate) sources: usize,
    pub(crate) browsers: BTreeMap<ConsumerKey, Browser>,
    /// Those of them that would take something now, by priority, lowest first. Kept by [`Queue::changed`].
    pub(crate) hungry: BTreeMap<i8, BTreeSet<ConsumerKey>>,
    /// Those of them that do not take everything.
    pub(crate) choosy: BTreeSet<ConsumerKey>,
    /// Per priority level: no consumer has looked past this id.
    scanned_max: [MessageId; 10],
    last_served: Option<ConsumerKey>,
    pub(crate) entries: MessageMap<Entry>,
    pub(crate) ready: Ready,
    /// Messages that wait for their time, while the log is read.
    asleep: Vec<MessageId>,
    expiring: BTreeSet<(u64, MessageId)>,
    scheduled: BTreeSet<(u64, MessageId)>,
    /// What is on it, in memory.
    pub held: Tally,
    /// What of that is with consumers and open transactions.
    pub delivering: Tally,
    /// What of that waits for its time.
    pub waiting: Tally,
    pub(crate) ready_bytes: u64,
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
            temporary: false,
            owner: None,
            configured: false,
            options: queue_options::QueueOptions::from_record(&record.options),
            filter,
            filter_broken,
            unused_since: None,
            no_local_of: None,
            excludes: None,
            counters: Counters::default(),
            alarm: None,
            cursor: PageCursor::default(),
            pauses: Pauses::default(),
            muster: DispatchDelay::default(),
            exclusive: None,
            groups: None,
            values: None,
            ring_len: 0,
            pace: None,
            consumers: BTreeMap::new(),
            sources: 0,
            browsers: BTreeMap::new(),
            hungry: BTreeMap::new(),
            choosy: BTreeSet::new(),
            scanned_max: Default::default(),
            last_served: None,
            entries: MessageMap::default(),
            ready: Ready::default(),
            asleep: Vec::new(),
            expiring: BTreeSet::new(),
            scheduled: BTreeSet::new(),
            held: Tally::default(),
            delivering: Tally::default(),
            waiting: Tally::default(),
            ready_bytes: 0,
            record,
        };
        queue.begin();
        queue
    }

    /// A queue of which only the number is known: its messages stand before it in the log.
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

    /// Replaces what the log says of it; messages and consumers stay.
    pub(crate) fn replace_record(&mut self, record: QueueRecord) {
        self.options = queue_options::QueueOptions::from_record(&record.options);
        if record.filter != self.record.filter {
            let parsed = Selector::parse(&record.filter);
            self.filter_broken = parsed.is_err();
            self.filter = parsed.unwrap_or(None);
        }
        self.record = record;
        self.begin();
    }

    /// Its options are new.
    fn begin(&mut self) {
        if self.consumers.is_empty() {
            self.pauses.muster = self.options.consumers_before_dispatch > 0;
        }
        self.exclusive = self.exclusive.filter(|_| self.options.exclusive);
        let by_message = !self.options.exclusive && !self.options.non_destructive;
        if !by_message || self.options.group_buckets == Some(0) {
            self.groups = None;
        }
        if self.is_looked_through() {
            self.choosy.extend(self.consumers.keys());
        }
        match self.options.last_value {
            true if self.values.is_none() => self.values = Some(Box::default()),
            true => {}
            false => self.values = None,
        }
    }

    /// Puts a message among those that may be delivered.
    fn offer_to_all(&mut self, id: MessageId) {
        let Some(entry) = self.entries.get_mut(&id) else {
            return;
        };
        let is_from_page = entry.paged.is_some() && entry.scheduled == 0;
        let priority = entry.message.priority;
        entry.place = Place::Ready;
        self.ready.insert(priority, id);
        self.ready_bytes += entry.message.size();
        // What comes from a page again has been seen by whoever has looked past it.
        if !(self.options.non_destructive && is_from_page) {
            self.look_again(id, priority);
        }
        if self.values.is_some() {
            self.track_value(id);
        }
    }

    /// Its number.
    pub fn id(&self) -> QueueId {
        self.record.id
    }

    /// Its name.
    pub fn name(&self) -> &Arc<str> {
        &self.record.name
    }

    /// Its address's number.
    pub fn address_id(&self) -> AddressId {
        self.record.address
    }

    /// Its routing type.
    pub fn routing(&self) -> RoutingType {
        self.record.routing
    }

    /// Whether a durable message on it stands in the log.
    pub fn logs(&self, message: &Message) -> bool {
        self.durable && message.durable && message.id >= self.logged_from
    }

    /// Whether the log says what that page has for it.
    pub fn logs_page(&self, page: PageId) -> bool {
        self.durable && page.0 >= self.logged_from.0
    }

    /// Messages on it, wherever they are.
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    /// Nothing is on it.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Messages ready for delivery.
    pub fn ready_len(&self) -> usize {
        self.ready.len()
    }

    /// Bytes of all messages on it.
    pub fn bytes(&self) -> u64 {
        self.held.all.bytes
    }

    /// A message on it.
    pub fn entry(&self, id: MessageId) -> Option<&Entry> {
        self.entries.get(&id)
    }

    /// Every message on it, in no order.
    pub fn entries(&self) -> impl Iterator<Item = (MessageId, &Entry)> {
        self.entries.iter().map(|(id, entry)| (*id, entry))
    }

    /// Every message on it, oldest first. For scans and tests, not for the turn: it sorts.
    pub fn sorted(&self) -> Vec<(MessageId, &Entry)> {
        let mut all: Vec<_> = self.entries().collect();
        all.sort_unstable_by_key(|(id, _)| *id);
        all
    }

    /// Puts a message on the queue, held. `false`: it was there; what the log said of it before is replaced.
    pub(crate) fn put(&mut self, message: Arc<Message>, attempts: u32, scheduled: u64) -> bool {
        let id = message.id;
        if let Some(entry) = self.entries.get_mut(&id) {
            entry.attempts = attempts;
            entry.scheduled = scheduled;
            return false;
        }
        self.note_group(&message);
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

    /// Takes a message off the queue for good.
    pub(crate) fn take(&mut self, id: MessageId) -> Option<Entry> {
        let entry = self.entries.remove(&id)?;
        if self.values.is_some() {
            self.forget_value(&entry.message);
        }
        self.leave(entry.place, &entry.message, entry.scheduled);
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

    pub(crate) fn entry_mut(&mut self, id: MessageId) -> Option<&mut Entry> {
        self.entries.get_mut(&id)
    }

    /// Lets a held or scheduled message be delivered: at once, or (`Some`) not before its time.
    pub(crate) fn release(&mut self, id: MessageId, wall: u64) -> Option<u64> {
        let entry = self.entries.get_mut(&id)?;
        if matches!(entry.place, Place::Ready | Place::Ahead | Place::Delivering) {
            return None;
        }
        if entry.scheduled > wall {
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
            self.offer_ahead(id, place);
            return None;
        }
        self.offer_to_all(id);
        None
    }

    /// Lets at most `limit` scheduled messages whose time has come be delivered.
    pub(crate) fn release_due(&mut self, wall: u64, limit: usize) {
        self.end_muster(wall);
        let due = self.scheduled.range(..=(wall, MessageId(u64::MAX)));
        let due: Vec<MessageId> = due.map(|(_, id)| *id).take(limit).collect();
        for id in due {
            self.release(id, wall);
        }
    }

    /// Takes a message out of delivery without deciding anything: it is held until [`Queue::release`].
    pub(crate) fn hold(&mut self, id: MessageId) {
        if let Some(entry) = self.entries.get_mut(&id) {
            let place = std::mem::replace(&mut entry.place, Place::Held);
            let (message, scheduled) = (entry.message.clone(), entry.scheduled);
            self.leave(place, &message, scheduled);
        }
    }

    /// The list of messages in that place forgets one.
    fn leave(&mut self, place: Place, message: &Message, scheduled: u64) {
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
    }

    /// Messages that have expired by `wall` and are with nobody, at most `limit`; what a client of `sessions` was sent and
    /// has not answered is with that client, whether it is here or not.
    pub(crate) fn expired(
        &self,
        wall: u64,
        limit: usize,
        sessions: &ClientSessions,
    ) -> Vec<MessageId> {
        let due = self.expiring.range(..=(wall, MessageId(u64::MAX)));
        let idle = due.filter(|(_, id)| {
            let entry = self.entries.get(id);
            entry.is_some_and(|entry| entry.place != Place::Delivering)
                && !sessions.is_away(self.id(), *id)
        });
        idle.map(|(_, id)| *id).take(limit).collect()
    }
}
