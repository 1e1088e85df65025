// SPDX-License-Identifier: Apache-2.0
//! A message with its queues on this node: its records, and putting the message on those queues.

use std::sync::Arc;

use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::time::Now;
use smallvec::SmallVec;

use super::fan_out::{FanOut, queues_at_once};
use super::mirror_send::MirroredSend;
use crate::gate::{Gate, Held};
use crate::journal::Position;
use crate::journal::record::{
    EntryContent, HistoryEntry, HistoryPlace, HistoryRecord, MessageRecord, PagePlace, PagedRecord,
    Record, Route,
};
use crate::state::Queues;
use crate::store::Store;
use crate::store::chosen::Chosen;
use crate::store::duplicate_id::SeenId;
use crate::store::mirrors::spans::note_span;
use crate::store::paged::page_for;
use crate::tracer::Tracer;
use crate::turn::{Turn, Unit};

/// Direct delivery stops at this many events in one turn, and messages are queued instead: a thousand messages for a
/// thousand subscribers would be a million events.
const DIRECT_EVENTS_MAX: usize = 65_536;

/// A message with its id and its queues on this node. A plan has one for each of its leaves.
#[derive(Debug)]
pub(crate) struct Placement {
    pub message: Arc<Message>,
    pub queues: Chosen,
    /// When the message becomes deliverable, ms since 1970; 0: at once.
    pub scheduled: u64,
    /// The failed deliveries of the message so far.
    pub attempts: u32,
    pub duplicate: Option<SeenId>,
    /// The place of the message in the history of its address.
    pub history: Option<Box<HistoryPlace>>,
    /// `None`: mirrors get no event for the message.
    pub mirrored: Option<MirroredSend>,
    /// Set for a publication at a site that may lack subscriptions: the sorted hashes of the names that it knows.
    pub known_subscriptions: Option<Box<[u64]>>,
    pub paging: WhenPaged,
    pub release: Release,
    /// The queue of an arriving MQTT session leaves the message to its staging queue.
    pub may_be_staged: bool,
    /// The queues that [`Placement::reserve`] has taken from `queues`, grouped by address.
    paged: Vec<PagedTo>,
}

/// When a message goes into a page.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WhenPaged {
    /// While its address pages.
    ByPolicy,
    /// Also at a full address with another policy, because the message was confirmed earlier.
    WhenFull,
    Never,
}

/// When a message in memory becomes deliverable.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Release {
    /// Once its change is durable.
    Durable,
    /// Likewise, but thousands of queues get the message [over several turns](super::fan_out).
    Gradual,
    /// The caller releases or reserves the message.
    Held,
}

/// The place of a message in a page of one address, and the queues that read it from there.
#[derive(Clone, Debug)]
struct PagedTo {
    /// The page and the index in it.
    pub place: PagePlace,
    /// The paging address.
    pub address: AddressId,
    /// Queues for which the message is journalled: both are durable.
    pub logged: SmallVec<[QueueId; 1]>,
    /// The other queues.
    pub volatile: SmallVec<[QueueId; 1]>,
}

impl Placement {
    /// For a message that has its id.
    #[inline]
    pub fn new(message: Arc<Message>, queues: Chosen) -> Self {
        Self {
            message,
            queues,
            scheduled: 0,
            attempts: 0,
            duplicate: None,
            history: None,
            mirrored: None,
            known_subscriptions: None,
            paging: WhenPaged::ByPolicy,
            release: Release::Durable,
            may_be_staged: false,
            paged: Vec::new(),
        }
    }

    /// Gives a message a new id, for exactly these queues.
    pub fn onto(
        store: &mut Store,
        mut message: Message,
        queues: &[QueueId],
        turn: &mut Turn<'_>,
    ) -> Self {
        message.id = MessageId(store.new_id(turn));
        let mut chosen = Chosen::default();
        for queue in queues.iter().filter_map(|id| store.queue(*id)) {
            chosen.add(queue, &message);
        }
        Self::new(message.into(), chosen)
    }

    /// [`Placement::onto`] one queue, for a message that was confirmed earlier; `None` if the queue is gone.
    pub fn moved(
        store: &mut Store,
        message: Message,
        queue: QueueId,
        scheduled: u64,
        turn: &mut Turn<'_>,
    ) -> Option<Self> {
        let placement = Self {
            scheduled,
            paging: WhenPaged::WhenFull,
            ..Self::onto(store, message, &[queue], turn)
        };
        (!placement.queues.is_empty()).then_some(placement)
    }

    /// For a message that has its id, and is neither journalled nor paged.
    pub fn volatile(message: impl Into<Arc<Message>>, queue: QueueId) -> Self {
        let mut queues = Chosen::default();
        queues.volatile.push(queue);
        Self::new(message.into(), queues).in_memory()
    }

    /// Keeps the message in memory even if its address pages.
    pub const fn in_memory(mut self) -> Self {
        self.paging = WhenPaged::Never;
        self
    }

    /// Keeps the message in memory, and leaves its release to the caller.
    pub const fn held(mut self) -> Self {
        self.release = Release::Held;
        self.in_memory()
    }

    /// Gives mirrors an event for a message that the broker moves onto one queue.
    pub fn mirrored_as_moved(mut self) -> Self {
        self.mirrored = self
            .queues
            .addresses
            .first()
            .copied()
            .map(MirroredSend::moved);
        self
    }

    /// Decides which queues get the message in memory, and reserves a place in a page for each address that pages.
    #[inline]
    pub(super) fn reserve(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        if let Some(settled) = self.queues.settled.take() {
            self.queues.remove(&settled, store.queues());
        }
        if self.may_be_staged {
            self.queues.stage(store);
        }
        for index in 0..self.queues.addresses.len() {
            let address = self.queues.addresses[index];
            if self.paging != WhenPaged::Never
                && let Some(place) =
                    page_for(store, address, self.paging == WhenPaged::WhenFull, turn)
            {
                self.page(store.queues(), address, place);
            }
        }
        if self.release == Release::Gradual {
            match self.paged.is_empty()
                && self.queues.len() > queues_at_once(store.state(), &self.message)
            {
                true => store.state.begin_arrival(&self.message, self.scheduled),
                false => self.release = Release::Durable,
            }
        }
    }

    /// Lets the queues of an address read the message from a page.
    pub(super) fn page(&mut self, queues: &Queues, address: AddressId, place: PagePlace) {
        let is_elsewhere =
            |id: &QueueId| queues.get(*id).is_none_or(|it| it.address_id() != address);
        let take = |from: &mut SmallVec<[QueueId; 1]>| {
            let (left, taken) = from.drain(..).partition(is_elsewhere);
            *from = left;
            taken
        };
        self.paged.push(PagedTo {
            place,
            address,
            logged: take(&mut self.queues.logged),
            volatile: take(&mut self.queues.volatile),
        });
    }

    /// Whether a record has the message. Valid after [`Placement::reserve`].
    pub(super) fn is_stored(&self) -> bool {
        self.history.is_some()
            || !self.queues.logged.is_empty()
            || self.paged.iter().any(|it| !it.logged.is_empty())
    }

    /// Appends the records that make the message durable.
    pub(super) fn add_records(&self, unit: &mut Unit) {
        if let Some(seen) = self.duplicate.as_ref().filter(|it| it.is_journalled) {
            unit.push(Record::DuplicateId(seen.record.clone()));
        }
        let record = |queues: &[QueueId]| MessageRecord {
            message: self.message.clone(),
            routes: self.routes(queues),
        };
        if let Some(at) = self.history.as_deref().copied() {
            let content = match self.queues.logged.is_empty()
                && self.paged.iter().all(|it| it.logged.is_empty())
            {
                true => EntryContent::Own(record(&[])),
                false => EntryContent::Next(self.message.id),
            };
            unit.push(Record::History(HistoryRecord::Entry(HistoryEntry {
                at,
                content,
            })));
        }
        if !self.queues.logged.is_empty() {
            unit.push(Record::Message(record(&self.queues.logged)));
        }
        for paged in self.paged.iter().filter(|paged| !paged.logged.is_empty()) {
            unit.push(Record::Paged(PagedRecord {
                place: paged.place,
                address: paged.address,
                message: record(&paged.logged),
            }));
        }
    }

    fn routes(&self, queues: &[QueueId]) -> SmallVec<[Route; 1]> {
        let route = |queue: &QueueId| Route {
            queue: *queue,
            count: self.attempts,
            scheduled: self.scheduled,
        };
        match queues {
            [only] => [route(only)].into(),
            _ => queues.iter().map(route).collect(),
        }
    }

    /// Adds a message to a page after its records were committed, including the routes to volatile queues. The message becomes
    /// visible once `position` is durable.
    fn put_in_page(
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
            store
                .state
                .pages
                .put(place, address, &self.message, &routes, false);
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
            let until = store.gate_mut().hold(position, Held::Paged(place));
            if let Some(from) = from {
                store.wait_for(from, until);
            }
        }
    }

    /// Reports its queues to the tracer. Its records are durable at `position`.
    #[inline]
    fn trace(&self, tracer: &mut Tracer, gate: &Gate, position: Position, now: Now) {
        let queues = || {
            let paged = self
                .paged
                .iter()
                .map(|it| it.logged.len() + it.volatile.len());
            let count =
                self.queues.logged.len() + self.queues.volatile.len() + paged.sum::<usize>();
            let is_paged = self.paged.iter().any(|it| !it.logged.is_empty());
            let is_stored =
                (is_paged || !self.queues.logged.is_empty()) && position > gate.durable();
            (count, is_stored.then_some((position, is_paged)))
        };
        tracer.routed(&self.message, queues, now);
    }

    /// After the records were applied: adds the message to its pages and volatile queues, and makes it deliverable once its
    /// producer's records are durable.
    pub(super) fn enqueue(
        &mut self,
        store: &mut Store,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) {
        if let Some(seen) = self.duplicate.take_if(|it| !it.is_journalled) {
            store
                .state
                .apply(&Record::DuplicateId(seen.record), turn.storage.live());
        }
        if self.release == Release::Held {
            return self.put_on_volatile(store);
        }
        let position = from
            .and_then(|it| store.known_position(it))
            .unwrap_or(turn.storage.appended());
        if let Some((tracer, _, gate)) = store.tracer() {
            self.trace(tracer, gate, position, turn.now);
        }
        if self.release == Release::Gradual {
            return store
                .fan_outs
                .push_back(FanOut::new(self, from.unwrap_or_default(), position));
        }
        for paged in &self.paged {
            self.put_in_page(store, from, paged, position, turn);
        }
        if self.scheduled == 0 && self.attempts == 0 && store.gate().is_open(position) {
            self.queues
                .volatile
                .retain(|queue| !deliver_directly(store, *queue, &self.message, turn));
        }
        self.put_on_volatile(store);
        for id in self.queues.iter() {
            if let Some(queue) = store.queue_mut(id) {
                queue.set_origin(self.message.id, from.unwrap_or_default());
            }
            store.enqueue(from, id, self.message.id, position, turn.now);
        }
    }

    #[inline]
    fn put_on_volatile(&self, store: &mut Store) {
        for queue in &self.queues.volatile {
            store
                .state
                .put_on(*queue, &self.message, self.attempts, self.scheduled);
        }
    }
}

impl Store {
    /// Makes a message deliverable once `position` is durable. Later messages of its producer stay behind it.
    pub(super) fn enqueue(
        &mut self,
        from: Option<ConnectionId>,
        queue: QueueId,
        message: MessageId,
        position: Position,
        now: Now,
    ) {
        if self.gate.is_open(position) {
            self.make_ready(queue, message, now);
            return;
        }
        let until = self.gate.hold(position, Held::Enqueue(queue, message));
        if let Some(from) = from {
            self.wait_for(from, until);
        }
    }
}

/// Delivers a message straight to the only consumer of an empty queue, if it can never be redelivered: it is
/// pre-settled, or has a packet id of a session that ends with its connection, as its queue does. Returns whether it
/// was delivered.
pub(super) fn deliver_directly(
    store: &mut Store,
    queue: QueueId,
    message: &Arc<Message>,
    turn: &mut Turn<'_>,
) -> bool {
    let has_capacity = turn.events.len() < DIRECT_EVENTS_MAX;
    let is_ready = message.body.large().is_none() && !message.is_expired(turn.wall().stamp());
    let is_ready = is_ready && !store.must_note_consumption(message);
    // Plugins and the tracer report the deliveries of dispatch.
    let is_ready = is_ready && has_capacity && !store.plugins().reports_deliveries();
    let is_ready = is_ready
        && !store
            .tracer()
            .is_some_and(|(it, ..)| it.is_sampled(message));
    let given = is_ready
        .then(|| {
            let state = &mut store.state;
            state.queues.get_mut(queue)?.deliver_directly(
                message,
                turn.now,
                &mut state.client_sessions,
            )
        })
        .flatten();
    let is_given = given.is_some();
    turn.events.extend(given);
    is_given
}
