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
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::time::Now;

use super::plan::limit_expiration;
use super::stamp::stamp_with;
use crate::clients::Clients;
use crate::id_map::IdMap;
use crate::keys::SessionKey;
use crate::queue::WithPublisher;
use crate::store::Store;
use crate::store::chosen::Chosen;
use crate::store::commit::fan_out::queues_at_once;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The sends to thousands of queues that are in progress. Each phase takes them in order, so all queues get them in the
/// same order.
#[derive(Debug, Default)]
pub(crate) struct FanOuts {
    matching: VecDeque<Matching>,
}

/// A send that waits until its queues are matched.
#[derive(Debug)]
struct Matching {
    caller: SessionKey,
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
    /// `None` for a queue that does not take the message.
    by_queue: IdMap<QueueId, Option<Match>>,
}

#[derive(Clone, Copy, Debug)]
struct Match {
    address: AddressId,
    is_logged: bool,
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

    /// Matches queues for the oldest postponed send until the work budget ends. After the last queue it returns the send,
    /// which the caller carries out and follows with [`end_matching`].
    pub(crate) fn continue_matching(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        now: Now,
    ) -> Option<(SessionKey, Send, Matches)> {
        let job = self.matching.front_mut()?;
        let from = job.caller.connection;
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
                queue.count_filtered(has_matched, now.monotonic);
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
        Some((job.caller, job.send, job.matches))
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
        Some(address) => store.addresses_mut().matching_queues(address),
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

impl FanOuts {
    /// Postpones a send until `queues` are matched. Its connection waits until [`end_matching`].
    pub(crate) fn begin_matching(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        caller: SessionKey,
        send: Send,
        queues: Arc<[QueueId]>,
        now: Now,
    ) {
        let settings = store.settings_for(&send.message.address);
        let arrival = settings
            .enable_ingress_timestamp
            .then_some(WallTime::of(now).stamp());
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
        limit_expiration(own, &settings, WallTime::of(now));
        clients.begin_job(Some(caller.connection));
        self.matching.push_back(Matching {
            caller,
            send,
            stamped,
            queues,
            next: 0,
            matches: Matches {
                by_queue: IdMap::default(),
            },
        });
    }
}

/// Lets the connection continue once all stored messages are on their queues: its own, or the one that made its send a duplicate.
pub(crate) fn end_matching(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    turn: &mut Turn<'_>,
) {
    if !store.wait_for_fan_outs(from) {
        clients.end_job(store, Some(from), turn);
    }
}

/// Puts stored messages on their queues until the work budget ends.
pub(crate) fn continue_enqueuing(store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
    while let Some(waiting) = store.continue_fan_out(turn) {
        for client in waiting {
            clients.end_job(store, Some(client), turn);
        }
    }
}
