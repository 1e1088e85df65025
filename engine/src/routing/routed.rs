// SPDX-License-Identifier: Apache-2.0
//! A message on its way to its queues: which of them the log knows of, and which are reached through a page.

use std::sync::Arc;

use hind_model::id::{AddressId, ConnectionId, QueueId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::Router;
use crate::gate::Held;
use crate::paging::store::page_for;
use crate::queue::Queue;
use crate::state::State;
use crate::storage::Position;
use crate::storage::record::{
    DuplicateIdRecord, MessageRecord, PagePlace, PagedRecord, Record, Route,
};
use crate::turn::{Turn, Unit};

/// From so many events of a turn on messages wait on their queues: a thousand messages for a thousand subscribers are a
/// million deliveries.
const EVENTS: usize = 65_536;

impl Routed {
    /// A message for one queue, also if the queue's address is paging.
    pub(crate) fn in_memory(message: Message, queue: QueueId, logs: bool) -> Self {
        Self {
            message: Arc::new(message),
            logged: logs.then_some(queue).into_iter().collect(),
            volatile: (!logs).then_some(queue).into_iter().collect(),
            paged: Vec::new(),
            scheduled: 0,
            duplicate: None,
            diverted: Vec::new(),
        }
    }
}

/// A message with its id and the queues it goes to; nothing has changed yet.
#[derive(Debug)]
pub(crate) struct Routed {
    pub message: Arc<Message>,
    /// Queues on which it stands in the log.
    pub logged: SmallVec<[QueueId; 1]>,
    /// Queues on which it does not.
    pub volatile: SmallVec<[QueueId; 1]>,
    /// Pages in which it stands for other queues.
    pub paged: Vec<PagedTo>,
    pub scheduled: u64,
    pub duplicate: Option<DuplicateIdRecord>,
    /// Copies that diverts have made.
    pub diverted: Vec<Routed>,
}

/// The queues for a message, before it is known which of them are reached through a page.
#[derive(Debug, Default)]
pub(super) struct Chosen {
    /// Queues on which it stands in the log.
    pub logged: SmallVec<[QueueId; 1]>,
    /// Queues on which it does not.
    pub volatile: SmallVec<[QueueId; 1]>,
    /// The addresses of all of them.
    addresses: SmallVec<[AddressId; 2]>,
}

impl Chosen {
    /// One more.
    pub fn add(&mut self, queue: &Queue, message: &Message) {
        match queue.logs(message) {
            true => self.logged.push(queue.id()),
            false => self.volatile.push(queue.id()),
        }
        let address = queue.address_id();
        if !self.addresses.contains(&address) {
            self.addresses.push(address);
        }
    }

    /// No queue wants it.
    pub fn is_empty(&self) -> bool {
        self.addresses.is_empty()
    }
}

/// The message as a page of this address has it.
#[derive(Clone, Debug)]
pub(crate) struct PagedTo {
    /// Where it goes.
    pub place: PagePlace,
    /// The address.
    pub address: AddressId,
    /// Durable queues it is for, if it is durable.
    pub logged: SmallVec<[QueueId; 1]>,
    /// Other queues it is for.
    pub volatile: SmallVec<[QueueId; 1]>,
}

impl Routed {
    /// Appends the records that make it durable.
    pub fn records(&self, unit: &mut Unit) {
        if let Some(duplicate) = &self.duplicate {
            unit.push(Record::DuplicateId(duplicate.clone()));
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

    /// The message as it was sent to its address, wherever it has gone instead.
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
    /// Gives a message to the one consumer of a queue on which nothing stands, if nobody will ask for it again: it is
    /// settled by sending, or under a packet id of a session that ends with its connection, as its queue does. Whether it
    /// has been given.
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
        let has_room = turn.events.len() < EVENTS;
        let is_ready = message.body.large().is_none() && !message.is_expired(turn.now.wall);
        let is_ready = is_ready && has_room;
        let given = is_ready
            .then(|| queue.pass(message, turn.now.wall, client_sessions))
            .flatten();
        let is_given = given.is_some();
        turn.events.extend(given);
        is_given
    }

    /// Takes from a message's queues those whose address pages: a place in a page for each such address.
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

    /// After its record is in the log: puts a message into a page for the queues that the log says nothing of, and lets
    /// it be seen when `position` is durable.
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
