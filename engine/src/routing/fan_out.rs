// SPDX-License-Identifier: Apache-2.0
//! A send to thousands of queues, over several turns.
//!
//! 1. The queues are matched against the message, a portion per turn. This changes only the counts of their filters.
//! 2. The send is carried out in one step like any other, but with those results: it is checked and admitted, and one
//!    journal record names all its queues. So a crash or failover leaves the message on all of them or on none.
//! 3. The message is put on the queues, a portion per turn. As always, it is deliverable once its record is durable.
//!
//! The producer's connection waits throughout, so its later messages cannot overtake this one.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId, SessionId};
use hind_model::message::Message;
use hind_model::time::Now;
use smallvec::IntoIter;

use super::plan::limit_expiration;
use super::stamp::stamp_with;
use crate::clients::Clients;
use crate::id_map::IdMap;
use crate::journal::Position;
use crate::keys::SessionKey;
use crate::queue::WithPublisher;
use crate::queue_operation::purge::purge_returned;
use crate::routed::{Chosen, Routed, deliver_directly};
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// The extra [work](crate::work) for a queue that is not in the processor's cache, and may have to allocate.
const COLD_QUEUE: u64 = 3;

/// The sends to thousands of queues that are in progress. Each phase takes them in order, so all queues get them in the
/// same order.
#[derive(Debug, Default)]
pub(crate) struct FanOuts {
    matching: VecDeque<Matching>,
    /// The results for the send that is being carried out, until routing takes them.
    matched: Option<Matches>,
    enqueuing: VecDeque<Enqueuing>,
}

/// A send that waits until its queues are matched.
#[derive(Debug)]
struct Matching {
    session: SessionId,
    send: Send,
    /// The message as filters will see it.
    stamped: Arc<Message>,
    queues: Arc<[QueueId]>,
    /// The index of the next queue.
    next: usize,
    matches: Matches,
}

/// Which multicast queues take a message. Queues that it lacks, such as newer ones, are matched when the message is routed.
#[derive(Debug)]
pub(crate) struct Matches {
    from: ConnectionId,
    address: Arc<str>,
    /// `None` for a queue that does not take the message.
    by_queue: IdMap<QueueId, Option<Match>>,
}

#[derive(Clone, Copy, Debug)]
struct Match {
    address: AddressId,
    is_logged: bool,
}

/// A stored message and the queues that it is not on yet.
#[derive(Debug)]
struct Enqueuing {
    from: ConnectionId,
    message: Arc<Message>,
    scheduled: u64,
    /// Must be durable before the message is delivered.
    position: Position,
    logged: IntoIter<[QueueId; 1]>,
    volatile: IntoIter<[QueueId; 1]>,
    /// The connections that continue after it.
    waiting: Vec<ConnectionId>,
}

impl FanOuts {
    /// Whether a send waits for its queues to be matched.
    pub(crate) fn is_matching(&self) -> bool {
        !self.matching.is_empty()
    }

    /// Discards the results for a queue that has become durable.
    pub(crate) fn rematch(&mut self, queue: QueueId) {
        for matching in &mut self.matching {
            matching.matches.by_queue.remove(queue);
        }
    }

    /// Whether the send that is being carried out was matched beforehand.
    pub(super) fn has_matches(&self) -> bool {
        self.matched.is_some()
    }

    /// Takes the results, if they are for this message and not for one that its send has caused.
    pub(super) fn take_matches(
        &mut self,
        from: Option<ConnectionId>,
        message: &Message,
    ) -> Option<Matches> {
        self.matched
            .take_if(|it| Some(it.from) == from && it.address == message.address)
    }

    /// Matches queues for the oldest postponed send until the work budget ends. After the last queue it returns the send,
    /// which the caller carries out and follows with [`FanOuts::end_matching`].
    pub(crate) fn continue_matching(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        wall: u64,
    ) -> Option<(ConnectionId, SessionId, Send)> {
        let job = self.matching.front_mut()?;
        let from = job.matches.from;
        while let Some(&id) = job.queues.get(job.next) {
            if store.is_exhausted() {
                return None;
            }
            store.spend(1);
            job.next += 1;
            let queue = store.queue_mut(id);
            let Some(queue) = queue.filter(|it| it.routing() == RoutingType::Multicast) else {
                continue;
            };
            let publisher = || clients.get(from)?.client_id();
            let exclusion = queue.exclusion(&job.stamped, job.send.routing, Some(from), publisher);
            if let Some(has_matched) = queue.filter_result(exclusion) {
                queue.count_filtered(has_matched, wall);
            }
            let found = exclusion.is_none().then(|| Match {
                address: queue.address_id(),
                is_logged: queue.logs(&job.stamped),
            });
            job.matches.by_queue.insert(id, found);
        }
        let job = self.matching.pop_front()?;
        // Storing the message touches no queue, but lists each a few times.
        store.spend_each(job.queues.len() / 16);
        self.matched = Some(job.matches);
        Some((from, job.session, job.send))
    }

    /// Lets the connection continue once all stored messages are on their queues: its own, or the one that made its send a
    /// duplicate.
    pub(crate) fn end_matching(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        self.matched = None;
        match self.enqueuing.back_mut() {
            Some(last) => last.waiting.push(from),
            None => clients.end_job(store, Some(from), turn),
        }
    }

    /// Takes over the queues of a message whose arrival has begun and whose records were committed.
    pub(super) fn begin_enqueuing(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        routed: &mut Routed,
        now: Now,
    ) {
        let position = store.last_position(from);
        if let Some((tracer, _, gate)) = store.tracer() {
            routed.trace(tracer, gate, position, now);
        }
        self.enqueuing.push_back(Enqueuing {
            from,
            message: routed.message.clone(),
            scheduled: routed.scheduled,
            position,
            logged: std::mem::take(&mut routed.logged).into_iter(),
            volatile: std::mem::take(&mut routed.volatile).into_iter(),
            waiting: Vec::new(),
        });
    }

    /// Whether a stored message is not on all its queues yet.
    pub(crate) fn is_enqueuing(&self) -> bool {
        !self.enqueuing.is_empty()
    }
}

impl Matches {
    /// Adds the queues of `reach` that take the message to `chosen`, and returns those that were not matched.
    pub(super) fn choose(&self, reach: &[QueueId], chosen: &mut Chosen) -> Vec<QueueId> {
        let mut unmatched = Vec::new();
        for queue in reach {
            match self.by_queue.get(*queue) {
                Some(Some(found)) => chosen.push(*queue, found.address, found.is_logged),
                Some(None) => {}
                None => unmatched.push(*queue),
            }
        }
        unmatched
    }
}

/// The most queues that one turn routes this message to. Without a journal record, a queue costs much less.
fn queues_at_once(state: &State, message: &Message) -> usize {
    let portions = if message.durable { 2 } else { 16 };
    state.work().portion().saturating_mul(portions)
}

/// The queues that a send may reach, if they are too many for one turn.
pub(crate) fn wide_reach(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    send: &Send,
) -> Option<Arc<[QueueId]>> {
    let (name, most) = (
        &send.message.address,
        queues_at_once(store.state(), &send.message),
    );
    if store.queues().count() <= most
        || send.transaction.is_some()
        || *name == store.settings().management.address
    {
        return None;
    }
    let last = clients.get(from)?.last_address.as_ref();
    let last = last.filter(|(last, id)| last == name && store.addresses().get(*id).is_some());
    let reach = match last
        .map(|(_, id)| *id)
        .or_else(|| store.addresses().id(name))
    {
        Some(address) => store.reach(address),
        None if split_fqqn(name).1.is_some() => return None,
        // The send will create its address.
        None => {
            let wildcards = store.addresses().matching(name);
            wildcards.flat_map(|it| &it.queues).copied().collect()
        }
    };
    let is_narrow = |queues: &[QueueId]| queues.len() <= most;
    let publisher = || clients.get(from)?.client_id();
    let message = WithPublisher {
        message: &send.message,
        publisher,
    };
    let candidates = || store.state().candidates(&reach, &message, &mut Vec::new());
    (!is_narrow(&reach) && !candidates().is_some_and(|it| is_narrow(&it))).then_some(reach)
}

/// Whether a message has too many queues for one turn, and none that takes it through a page.
pub(super) fn is_wide(state: &State, routed: &Routed) -> bool {
    let queues = routed.logged.len() + routed.volatile.len();
    routed.paged.is_empty() && queues > queues_at_once(state, &routed.message)
}

impl FanOuts {
    /// Postpones a send until `queues` are matched. Its connection waits until [`FanOuts::end_matching`].
    pub(crate) fn begin_matching(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        caller: SessionKey,
        send: Send,
        queues: Arc<[QueueId]>,
        wall: u64,
    ) {
        let address = send.message.address.clone();
        let settings = store.settings_for(&address);
        let arrival = settings.enable_ingress_timestamp.then_some(wall);
        let mut stamped = stamp_with(
            store,
            clients,
            send.message.clone(),
            caller.connection,
            caller.session,
            arrival,
        );
        let own = Arc::make_mut(&mut stamped);
        // Its id will be higher than that at which any queue became durable.
        own.id = MessageId(u64::MAX);
        limit_expiration(own, &settings, wall);
        clients.begin_job(Some(caller.connection));
        self.matching.push_back(Matching {
            session: caller.session,
            send,
            stamped,
            queues,
            next: 0,
            matches: Matches {
                from: caller.connection,
                address,
                by_queue: IdMap::default(),
            },
        });
    }

    /// Puts stored messages on their queues until the work budget ends.
    pub(crate) fn continue_enqueuing(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        while let Some(mut job) = self.enqueuing.pop_front() {
            if !job.enqueue_portion(store, turn) {
                return self.enqueuing.push_front(job);
            }
            store.end_arrival(job.message.id);
            for client in job.waiting {
                if client != job.from {
                    // Some queues may still wait at the gate, which that client's next messages must not pass.
                    store.wait_for_everything(client, turn);
                }
                clients.end_job(store, Some(client), turn);
            }
        }
    }
}

impl Enqueuing {
    /// Returns whether the message has reached its last queue.
    fn enqueue_portion(&mut self, store: &mut Store, turn: &mut Turn<'_>) -> bool {
        while !store.is_exhausted() {
            store.spend(COLD_QUEUE);
            if let Some(queue) = self.logged.next() {
                if !self.enqueue_on(store, queue, turn) {
                    let id = self.message.id;
                    store.unlog(queue, id, turn.storage.live());
                }
            } else if let Some(queue) = self.volatile.next() {
                let is_due = self.scheduled == 0 && store.gate().is_open(self.position);
                if !is_due || !deliver_directly(store, queue, &self.message, turn) {
                    self.enqueue_on(store, queue, turn);
                }
            } else {
                return true;
            }
        }
        false
    }

    /// Puts the message on one queue. Returns false if the queue has been deleted.
    fn enqueue_on(&self, store: &mut Store, queue: QueueId, turn: &mut Turn<'_>) -> bool {
        let id = self.message.id;
        store.put_on(queue, &self.message, 0, self.scheduled);
        let found = store.queue_mut(queue);
        if !found.is_some_and(|queue| queue.set_origin(id, self.from)) {
            return false;
        }
        store.enqueue(Some(self.from), queue, id, self.position, turn.now);
        // The queue may have lost its last consumer since it was matched.
        purge_returned(store, queue, &[id], turn);
        true
    }
}
