// SPDX-License-Identifier: Apache-2.0
//! The result of routing a message: its journalled, volatile and paged queues, and putting it on them.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::split_fqqn;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::{Message, Value, properties};
use hind_model::time::Now;
use smallvec::SmallVec;

use crate::fate::Fate;
use crate::gate::{Gate, Held};
use crate::journal::Position;
use crate::journal::record::{
    DuplicateIdRecord, EntryContent, HistoryEntry, HistoryPlace, HistoryRecord, MessageRecord,
    PagePlace, PagedRecord, Record, Route,
};
use crate::keys::QueuedMessage;
use crate::paging::PageStore;
use crate::queue::Queue;
use crate::queue_operation::remove::remove_message;
use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::state::{Queues, State};
use crate::store::Store;
use crate::store::mirror_spans::note_span;
use crate::store::paged::page_for;
use crate::tracer::Tracer;
use crate::turn::{Turn, Unit};

/// Direct delivery stops at this many events in one turn, and messages are queued instead: a thousand messages for a
/// thousand subscribers would be a million events.
const DIRECT_EVENTS_MAX: usize = 65_536;

/// A message with its id and its queues, before it is stored or enqueued.
#[derive(Debug)]
pub(crate) struct Routed {
    pub message: Arc<Message>,
    /// Queues for which the message is journalled.
    pub logged: SmallVec<[QueueId; 1]>,
    /// Queues for which it is kept in memory only.
    pub volatile: SmallVec<[QueueId; 1]>,
    /// Queues that receive it through a page, grouped by address.
    pub paged: Vec<PagedTo>,
    pub scheduled: u64,
    /// Its failed deliveries at the site that it comes from.
    pub attempts: u32,
    pub duplicate: Option<SeenId>,
    /// Its place in the history of its address.
    pub history: Option<Box<HistoryPlace>>,
    /// The copies made by diverts, those for other nodes, and the events for mirrors.
    pub diverted: Vec<Routed>,
}

/// The duplicate id that a message adds to the cache of its address.
#[derive(Debug)]
pub(crate) struct SeenId {
    pub record: DuplicateIdRecord,
    /// `persist-id-cache`. Otherwise it is cached in memory only.
    pub is_journalled: bool,
}

/// The queues selected for a message, before those of paging addresses are split off.
#[derive(Debug, Default)]
pub(crate) struct Chosen {
    /// Queues for which the message is journalled.
    pub logged: SmallVec<[QueueId; 1]>,
    /// Queues for which it is kept in memory only.
    pub volatile: SmallVec<[QueueId; 1]>,
    /// The distinct addresses of these queues.
    addresses: SmallVec<[AddressId; 2]>,
    /// The cluster has accepted the message earlier, so a full address pages it.
    pub is_moved: bool,
    /// Those of the queues, sorted, on which a mirror's source has acknowledged the message already. Only further mirrors hear of them.
    pub settled: Option<Box<[QueueId]>>,
}

impl Chosen {
    /// Adds a queue.
    pub fn add(&mut self, queue: &Queue, message: &Message) {
        self.push(queue.id(), queue.address_id(), queue.logs(message));
    }

    /// Adds a queue of `address`, for which the message is journalled or not.
    pub fn push(&mut self, queue: QueueId, address: AddressId, is_logged: bool) {
        match is_logged {
            true => self.logged.push(queue),
            false => self.volatile.push(queue),
        }
        if !self.addresses.contains(&address) {
            self.addresses.push(address);
        }
    }

    /// Removes the queues in `unwanted`, which is sorted.
    pub fn remove(&mut self, unwanted: &[QueueId], queues: &Queues) {
        self.logged.retain(|id| unwanted.binary_search(id).is_err());
        self.volatile
            .retain(|id| unwanted.binary_search(id).is_err());
        let left = self.logged.iter().chain(&self.volatile);
        let left = left.filter_map(|id| queues.get(*id));
        self.addresses
            .retain(|address| left.clone().any(|it| it.address_id() == *address));
    }

    #[inline]
    pub fn leave_out_settled(&mut self, queues: &Queues) {
        if let Some(settled) = self.settled.take() {
            self.remove(&settled, queues);
        }
    }

    /// Replaces the queues of arriving MQTT sessions by their staging queues, which have the same addresses.
    #[inline]
    pub fn stage(&mut self, store: &Store) {
        if !store.staging().is_empty() {
            for id in self.logged.iter_mut().chain(&mut self.volatile) {
                let staging = store.staging().get(id).and_then(|it| store.queue(*it));
                *id = staging.map_or(*id, Queue::id);
            }
        }
    }

    /// Whether no queue was selected.
    pub fn is_empty(&self) -> bool {
        self.logged.is_empty() && self.volatile.is_empty()
    }

    /// Moves the queues of paging addresses out of `chosen`, and allocates a place in a page for each such address.
    pub(crate) fn take_paged(&mut self, store: &mut Store, turn: &mut Turn<'_>) -> Vec<PagedTo> {
        let mut paged = Vec::new();
        for address in std::mem::take(&mut self.addresses) {
            let Some(place) = page_for(store, address, self.is_moved, turn) else {
                continue;
            };
            let queues = store.queues();
            let elsewhere = |id: &QueueId| {
                let queue = queues.get(*id);
                queue.is_none_or(|queue| queue.address_id() != address)
            };
            let take = |from: &mut SmallVec<[QueueId; 1]>| {
                let (left, taken) = from.drain(..).partition(elsewhere);
                *from = left;
                taken
            };
            paged.push(PagedTo {
                place,
                address,
                logged: take(&mut self.logged),
                volatile: take(&mut self.volatile),
            });
        }
        paged
    }
}

/// The place of a message in a page of one address, and the queues that read it from there.
#[derive(Clone, Debug)]
pub(crate) struct PagedTo {
    /// The page and the index in it.
    pub place: PagePlace,
    /// The paging address.
    pub address: AddressId,
    /// Queues for which the message is journalled: both are durable.
    pub logged: SmallVec<[QueueId; 1]>,
    /// The other queues.
    pub volatile: SmallVec<[QueueId; 1]>,
}

impl Routed {
    /// A message for one queue, kept in memory even if the address is paging.
    pub(crate) fn in_memory(message: impl Into<Arc<Message>>, queue: QueueId, logs: bool) -> Self {
        Self {
            message: message.into(),
            logged: logs.then_some(queue).into_iter().collect(),
            volatile: (!logs).then_some(queue).into_iter().collect(),
            paged: Vec::new(),
            scheduled: 0,
            attempts: 0,
            duplicate: None,
            history: None,
            diverted: Vec::new(),
        }
    }

    /// Assigns an id to a message that the cluster has accepted earlier, and routes it to exactly this queue.
    pub(crate) fn moved(
        store: &mut Store,
        mut message: Message,
        queue: QueueId,
        scheduled: u64,
        turn: &mut Turn<'_>,
    ) -> Option<Self> {
        message.id = MessageId(store.new_id(turn));
        let mut chosen = Chosen {
            is_moved: true,
            ..Chosen::default()
        };
        chosen.add(store.queue(queue)?, &message);
        Some(Self {
            paged: chosen.take_paged(store, turn),
            message: Arc::new(message),
            logged: chosen.logged,
            volatile: chosen.volatile,
            scheduled,
            attempts: 0,
            duplicate: None,
            history: None,
            diverted: Vec::new(),
        })
    }

    /// Appends the records that make it durable.
    pub fn records(&self, unit: &mut Unit) {
        if let Some(seen) = self.duplicate.as_ref().filter(|it| it.is_journalled) {
            unit.push(Record::DuplicateId(seen.record.clone()));
        }
        let record = |queues: &[QueueId]| MessageRecord {
            message: self.message.clone(),
            routes: self.routes(queues),
        };
        if let Some(at) = self.history.as_deref().copied() {
            let content =
                match self.logged.is_empty() && self.paged.iter().all(|it| it.logged.is_empty()) {
                    true => EntryContent::Own(record(&[])),
                    false => EntryContent::Next(self.message.id),
                };
            unit.push(Record::History(HistoryRecord::Entry(HistoryEntry {
                at,
                content,
            })));
        }
        if !self.logged.is_empty() {
            unit.push(Record::Message(record(&self.logged)));
        }
        for paged in self.paged.iter().filter(|paged| !paged.logged.is_empty()) {
            unit.push(Record::Paged(PagedRecord {
                place: paged.place,
                address: paged.address,
                message: record(&paged.logged),
            }));
        }
        for copy in &self.diverted {
            copy.records(unit);
        }
    }

    /// Stores copies of a waiting message and removes it from its queue, atomically.
    pub(crate) fn replace(
        store: &mut Store,
        pages: &mut PageStore,
        queued: QueuedMessage,
        copies: SmallVec<[Self; 1]>,
        turn: &mut Turn<'_>,
    ) {
        /// The [work](crate::work) of copying a message with its new properties, beside storing the copy.
        const COPY: u64 = 8;
        store.spend(COPY * copies.len().max(1) as u64);
        let mut unit = Unit::new();
        copies.iter().for_each(|copy| copy.records(&mut unit));
        Self::remove_original(store, &copies, queued, Fate::Forwarded, &mut unit, turn);
        // A copy that left before this unit is durable would be moved again after a crash, with another duplicate id.
        store.write(None, &unit, true, turn);
        for copy in copies {
            copy.enqueue(store, pages, None, turn);
        }
    }

    /// Removes a message that these copies replace.
    pub(crate) fn remove_original(
        store: &mut Store,
        copies: &[Self],
        queued: QueuedMessage,
        fate: Fate,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) {
        // Only a Hind target is compared, which makes up for a removal that a restart has lost.
        let sources = &store.mirrors().sources;
        if sources.iter().any(|it| it.is_sync)
            && sources.iter().all(|it| it.is_extended)
            && store.mirrors().via.is_none()
        {
            store.mirrors_mut().moves.copy = copies.iter().find_map(|it| it.forwarded(store));
        }
        remove_message(store, queued.queue, queued.message, fate, unit, turn);
        store.mirrors_mut().moves.copy = None;
    }

    /// Itself or a copy of it on a store-and-forward queue.
    fn forwarded(&self, store: &Store) -> Option<QueuedMessage> {
        let queue = self
            .logged
            .iter()
            .chain(self.paged.iter().flat_map(|it| &it.logged))
            .next()
            .and_then(|it| store.queue(*it));
        let own = queue
            .filter(|it| is_store_and_forward(store.settings(), it.name()))
            .map(|it| QueuedMessage::new(it.id(), self.message.id));
        own.or_else(|| self.diverted.iter().find_map(|it| it.forwarded(store)))
    }

    fn routes(&self, queues: &[QueueId]) -> SmallVec<[Route; 1]> {
        let route = |queue: &QueueId| Route {
            queue: *queue,
            count: self.attempts,
            scheduled: self.scheduled,
        };
        queues.iter().map(route).collect()
    }

    /// Adds a message to a page after its records were committed, including the routes to volatile queues. It becomes
    /// visible once `position` is durable.
    pub(crate) fn put_in_page(
        &self,
        store: &mut Store,
        from: Option<ConnectionId>,
        paged: &PagedTo,
        position: Position,
        turn: &mut Turn<'_>,
    ) {
        let (place, address) = (paged.place, paged.address);
        for queue in paged.logged.iter().chain(&paged.volatile) {
            if let Some(queue) = store.queue_mut(*queue) {
                queue.count_paged();
            }
        }
        if !paged.volatile.is_empty() {
            let routes = self.routes(&paged.volatile);
            store.put_in_page(place, address, &self.message, &routes, false);
        }
        if let Some(from) = from.filter(|it| store.keeps_origin(*it))
            && let Some(page) = store.page_mut(place.page)
        {
            page.origins.set(place.index, from);
        }
        note_span(store, place.page, &self.message, turn);
        let visible = store.gate().is_open(position);
        store.add_to_page(place, visible, turn);
        if !visible {
            let until = store.hold(position, Held::Paged(place));
            if let Some(from) = from {
                store.wait_for(from, until);
            }
        }
    }

    /// Reports its queues to the tracer. Its records are durable at `position`.
    #[inline]
    pub(crate) fn trace(&self, tracer: &mut Tracer, gate: &Gate, position: Position, now: Now) {
        let queues = || {
            let paged = self
                .paged
                .iter()
                .map(|it| it.logged.len() + it.volatile.len());
            let count = self.logged.len() + self.volatile.len() + paged.sum::<usize>();
            let is_paged = self.paged.iter().any(|it| !it.logged.is_empty());
            let is_stored = (is_paged || !self.logged.is_empty()) && position > gate.durable();
            (count, is_stored.then_some((position, is_paged)))
        };
        tracer.routed(&self.message, queues, now);
    }

    /// Completes a send after [`Routed::records`] were committed: adds the message to its pages and volatile queues, and
    /// makes it deliverable once its producer's records are durable.
    pub(crate) fn enqueue(
        self,
        store: &mut Store,
        pages: &mut PageStore,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) {
        let position = from
            .and_then(|it| store.known_position(it))
            .unwrap_or(turn.storage.appended());
        if let Some((tracer, _, gate)) = store.tracer() {
            self.trace(tracer, gate, position, turn.now);
        }
        let id = self.message.id;
        for paged in &self.paged {
            self.put_in_page(store, from, paged, position, turn);
        }
        let mut volatile = self.volatile;
        if self.scheduled == 0 && self.attempts == 0 && store.gate().is_open(position) {
            volatile.retain(|queue| !deliver_directly(store, *queue, &self.message, turn));
        }
        for queue in &volatile {
            store.put_on(*queue, &self.message, self.attempts, self.scheduled);
        }
        for queue in self.logged.into_iter().chain(volatile) {
            if let Some(queue) = store.queue_mut(queue) {
                queue.set_origin(id, from.unwrap_or_default());
            }
            store.enqueue(from, queue, id, position, turn.now);
        }
        if let Some(seen) = self.duplicate.filter(|it| !it.is_journalled) {
            let record = Record::DuplicateId(seen.record);
            store.apply(&record, turn.storage.live());
        }
        for copy in self.diverted {
            copy.enqueue(store, pages, from, turn);
        }
    }
}

/// Delivers a message straight to the only consumer of an empty queue, if it can never be redelivered: it is
/// pre-settled, or has a packet id of a session that ends with its connection, as its queue does. Returns whether it
/// was delivered.
pub(crate) fn deliver_directly(
    store: &mut Store,
    queue: QueueId,
    message: &Arc<Message>,
    turn: &mut Turn<'_>,
) -> bool {
    let has_capacity = turn.events.len() < DIRECT_EVENTS_MAX;
    let is_ready = message.body.large().is_none() && !message.is_expired(turn.now.wall);
    // Plugins and the tracer report the deliveries of dispatch.
    let is_ready = is_ready && has_capacity && !store.plugins().reports_deliveries();
    let is_ready = is_ready
        && !store
            .tracer()
            .is_some_and(|(it, ..)| it.is_sampled(message));
    let given = is_ready
        .then(|| store.deliver_directly(queue, message, turn.now.wall))
        .flatten();
    let is_given = given.is_some();
    turn.events.extend(given);
    is_given
}

/// Assigns an id to a message and routes it to exactly these queues, without filters or diverts.
pub(crate) fn route_onto(
    store: &mut Store,
    mut message: Message,
    queues: &[QueueId],
    scheduled: u64,
    turn: &mut Turn<'_>,
) -> Routed {
    message.id = MessageId(store.new_id(turn));
    let mut chosen = Chosen::default();
    let queues = queues.iter().filter_map(|id| store.queue(*id));
    queues.for_each(|queue| chosen.add(queue, &message));
    Routed {
        duplicate: duplicate_record(store.settings(), &message),
        paged: chosen.take_paged(store, turn),
        message: Arc::new(message),
        logged: chosen.logged,
        volatile: chosen.volatile,
        scheduled,
        attempts: 0,
        diverted: Vec::new(),
        history: None,
    }
}

/// Whether the message's duplicate id is in the cache of its address.
pub(crate) fn is_duplicate(state: &State, message: &Message) -> bool {
    checked_duplicate_id(message)
        .is_some_and(|id| state.duplicates().contains(address_of(message), &id))
}

/// The message's duplicate id, if it has one that counts.
pub(crate) fn duplicate_record(settings: &ClusteredSettings, message: &Message) -> Option<SeenId> {
    let record = DuplicateIdRecord {
        id: checked_duplicate_id(message)?,
        address: address_of(message).into(),
        sequence: message.id.0,
    };
    let is_journalled = settings.persist_id_cache;
    Some(SeenId {
        record,
        is_journalled,
    })
}

/// The address a message was sent to, without the queue of an FQQN.
pub(crate) fn address_of(message: &Message) -> &str {
    split_fqqn(&message.address).0
}

/// The duplicate id a message carries, as bytes.
pub(crate) fn duplicate_id(message: &Message) -> Option<Bytes> {
    if message.properties.is_empty() {
        return None;
    }
    match message.properties.get(properties::DUPLICATE_ID)? {
        Value::Bytes(bytes) => Some(Bytes::copy_from_slice(bytes)),
        Value::Null => None,
        other => Some(Bytes::copy_from_slice(other.to_text().as_bytes())),
    }
}

/// The producer's duplicate id, unless a bridge has added its own. As in Artemis, only that one counts then.
fn checked_duplicate_id(message: &Message) -> Option<Bytes> {
    let of_bridge = || message.properties.get(properties::BRIDGE_DUPLICATE_ID);
    duplicate_id(message).filter(|_| !matches!(of_bridge(), Some(Value::Bytes(_))))
}
