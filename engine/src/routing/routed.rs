// SPDX-License-Identifier: Apache-2.0
//! The result of routing a message: its journalled, volatile and paged queues.

use std::sync::Arc;

use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::Router;
use crate::gate::Held;
use crate::paging::store::page_for;
use crate::queue::Queue;
use crate::state::{Queues, State};
use crate::storage::Position;
use crate::storage::record::{
    DuplicateIdRecord, MessageRecord, PagePlace, PagedRecord, Record, Route,
};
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
    pub duplicate: Option<SeenId>,
    /// The copies made by diverts, and those for other nodes.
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
pub(super) struct Chosen {
    /// Queues for which the message is journalled.
    pub logged: SmallVec<[QueueId; 1]>,
    /// Queues for which it is kept in memory only.
    pub volatile: SmallVec<[QueueId; 1]>,
    /// The distinct addresses of these queues.
    addresses: SmallVec<[AddressId; 2]>,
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

    /// Whether no queue was selected.
    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty()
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
            duplicate: None,
            diverted: Vec::new(),
        }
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

    /// The message for its original address with its new id, even if it was dead-lettered instead.
    pub fn original(&self, mut sent: Arc<Message>) -> Arc<Message> {
        if sent.address == self.message.address {
            return self.message.clone();
        }
        Arc::make_mut(&mut sent).id = self.message.id;
        sent
    }

    /// Whether any queue takes it.
    pub fn reaches_a_queue(&self) -> bool {
        let has_own =
            !(self.logged.is_empty() && self.volatile.is_empty() && self.paged.is_empty());
        has_own || self.diverted.iter().any(Self::reaches_a_queue)
    }

    fn routes(&self, queues: &[QueueId]) -> SmallVec<[Route; 1]> {
        let route = |queue: &QueueId| Route {
            queue: *queue,
            count: 0,
            scheduled: self.scheduled,
        };
        queues.iter().map(route).collect()
    }
}

impl Router {
    /// Delivers a message straight to the only consumer of an empty queue, if it can never be redelivered: it is
    /// pre-settled, or has a packet id of a session that ends with its connection, as its queue does. Returns whether it
    /// was delivered.
    pub(super) fn deliver_directly(
        &mut self,
        queue: QueueId,
        message: &Arc<Message>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let State {
            queues,
            client_sessions,
            ..
        } = &mut self.cx.state;
        let Some(queue) = queues.get_mut(queue) else {
            return false;
        };
        let has_capacity = turn.events.len() < DIRECT_EVENTS_MAX;
        let is_ready = message.body.large().is_none() && !message.is_expired(turn.now.wall);
        // Plugins report the deliveries of dispatch.
        let is_ready = is_ready && has_capacity && !self.cx.plugins.reports_deliveries();
        let given = is_ready
            .then(|| queue.deliver_directly(message, turn.now.wall, client_sessions))
            .flatten();
        let is_given = given.is_some();
        turn.events.extend(given);
        is_given
    }

    /// Moves the queues of paging addresses out of `chosen`, and allocates a place in a page for each such address.
    pub(super) fn take_paged(&mut self, chosen: &mut Chosen, turn: &mut Turn<'_>) -> Vec<PagedTo> {
        let mut paged = Vec::new();
        for address in std::mem::take(&mut chosen.addresses) {
            let Some(place) = page_for(&mut self.cx, address, turn) else {
                continue;
            };
            let queues = &self.cx.state.queues;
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
                logged: take(&mut chosen.logged),
                volatile: take(&mut chosen.volatile),
            });
        }
        paged
    }

    /// Adds a message to a page after its records were committed, including the routes to volatile queues. It becomes
    /// visible once `position` is durable.
    pub(super) fn put_in_page(
        &mut self,
        from: Option<ConnectionId>,
        routed: &Routed,
        paged: &PagedTo,
        position: Position,
        turn: &mut Turn<'_>,
    ) {
        let (place, address) = (paged.place, paged.address);
        for queue in paged.logged.iter().chain(&paged.volatile) {
            if let Some(queue) = self.cx.state.queues.get_mut(*queue) {
                queue.counters.added += 1;
            }
        }
        if !paged.volatile.is_empty() {
            let routes = routed.routes(&paged.volatile);
            self.cx
                .state
                .pages
                .put(place, address, &routed.message, &routes, false);
        }
        let client = from.and_then(|from| Some((from, self.cx.clients.get(from)?)));
        if let Some((from, _)) = client.filter(|(_, client)| client.no_local)
            && let Some(page) = self.cx.state.pages.get_mut(place.page)
        {
            page.origins.set(place.index, from);
        }
        let visible = self.cx.gate.is_open(position);
        self.pages.add_to_page(&mut self.cx, place, visible, turn);
        if !visible {
            let until = self.cx.gate.hold(position, Held::Paged(place));
            if let Some(from) = from {
                self.cx.wait_for(from, until);
            }
        }
    }
}
