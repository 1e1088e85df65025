// SPDX-License-Identifier: Apache-2.0
//! `acknowledgement-timeout`: closes the connection of a consumer that holds a message for too long.
//!
//! The time counts from when a message is the oldest that its consumer holds, so the messages that wait in a prefetch buffer behind
//! it do not count. The checks only compare that message with the one of the last check, so deliveries cost nothing.

use std::time::Duration;

use hind_model::event::Event;
use hind_model::id::{DeliveryId, MessageId, QueueId, TransactionId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use crate::clients::Clients;
use crate::keys::ConsumerKey;
use crate::notice::Notice;
use crate::queue::consumer::Consumer;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::turn::Turn;

const OVERDUE: &str = "the broker has closed this connection, because a consumer has held a message beyond the acknowledgement-timeout";
/// A queue is checked this often within its timeout.
const CHECKS: u32 = 8;
const PERIOD_MIN: Duration = Duration::from_millis(10);
/// The operations of one transaction that are searched for an acknowledgement.
const OPERATIONS_MAX: usize = 1_000;

#[derive(Debug, Default)]
pub(crate) struct AcknowledgementChecks {
    due: OrderedSet<(Instant, QueueId)>,
    /// The queues that have a timeout and a consumer.
    watched: OrderedMap<QueueId, Watch>,
    /// After a reload: the queue behind which the search for new timeouts continues.
    review: Option<QueueId>,
}

#[derive(Debug, Default)]
struct Watch {
    /// The oldest message of each consumer, and the check that first saw it.
    held: OrderedMap<ConsumerKey, (Held, Instant)>,
    /// The consumers that a check in progress has still to visit, and what it has found so far.
    left: Vec<ConsumerKey>,
    found: OrderedMap<ConsumerKey, (Held, Instant)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Held {
    /// Acknowledged in an open local transaction. An XA branch has a timeout of its own.
    InTransaction(TransactionId, Option<MessageId>),
    Delivery(DeliveryId),
    Packet(MessageId),
}

impl AcknowledgementChecks {
    pub fn deadline(&self, now: Instant) -> Option<Instant> {
        self.review
            .map(|_| now)
            .or_else(|| Some(self.due.first()?.0))
    }

    /// Starts to check a queue that has a consumer, if its address has a timeout.
    pub fn watch(&mut self, store: &Store, id: QueueId, now: Instant) {
        if let Some(timeout) = timeout_of(store, id).filter(|_| !self.watched.contains_key(&id)) {
            self.watched.insert(id, Watch::default());
            self.due.insert((next_check(now, timeout), id));
        }
    }

    /// The settings have changed, which concerns the open consumers too.
    pub fn review(&mut self, store: &Store) {
        let due = std::mem::take(&mut self.due).into_iter();
        self.due = due.map(|(_, id)| (Instant::from_nanos(0), id)).collect();
        self.review = store
            .settings()
            .address_settings
            .has_acknowledgement_timeouts()
            .then_some(QueueId(0));
    }

    /// Runs the checks that are due.
    pub fn run(&mut self, store: &mut Store, clients: &Clients, turn: &mut Turn<'_>) {
        let now = turn.now.monotonic;
        while let Some(after) = self.review.filter(|_| !store.is_exhausted()) {
            store.spend(1);
            self.review = store.queues().next_after(after).map(|it| it.id());
            self.review
                .into_iter()
                .for_each(|id| self.watch(store, id, now));
        }
        while let Some(&(at, id)) = self
            .due
            .first()
            .filter(|it| it.0 <= now && !store.is_exhausted())
        {
            store.spend(2);
            let timeout = timeout_of(store, id);
            let watch = self.watched.get_mut(&id).zip(timeout);
            if watch.is_some_and(|(it, timeout)| !it.check(store, clients, id, timeout, turn)) {
                return;
            }
            self.due.remove(&(at, id));
            match timeout {
                Some(timeout) => drop(self.due.insert((next_check(now, timeout), id))),
                None => drop(self.watched.remove(&id)),
            }
        }
    }
}

impl Watch {
    /// Returns whether it has visited all consumers.
    fn check(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        id: QueueId,
        timeout: Duration,
        turn: &mut Turn<'_>,
    ) -> bool {
        let now = turn.now.monotonic;
        if self.left.is_empty() {
            self.left.extend(
                store
                    .queue(id)
                    .into_iter()
                    .flat_map(|it| it.consumers().keys()),
            );
        }
        while let Some(key) = self.left.pop() {
            let mut units = 1;
            let found = store
                .queue(id)
                .and_then(|it| Some((it.name(), it.consumers().get(&key)?)));
            if let Some((queue, consumer)) = found.filter(|(_, it)| is_client(clients, key, it))
                && let Some(held) = oldest(store, clients, key, id, consumer, &mut units)
            {
                let since = self
                    .held
                    .get(&key)
                    .filter(|it| it.0 == held)
                    .map_or(now, |it| it.1);
                if now.since(since) < timeout {
                    self.found.insert(key, (held, since));
                } else {
                    let (queue, client) = (queue.clone(), describe(clients, key));
                    turn.notices.push(Notice::AcknowledgementOverdue {
                        queue,
                        client,
                        timeout,
                    });
                    // Every protocol closes the connection on these events, in the way after which its clients reconnect.
                    turn.events
                        .extend([(key.0, Event::Dismissed(OVERDUE)), (key.0, Event::Stopping)]);
                }
            }
            store.spend(units);
            if store.is_exhausted() && !self.left.is_empty() {
                return false;
            }
        }
        self.held = std::mem::take(&mut self.found);
        true
    }
}

/// `None` also if the queue has no consumer.
fn timeout_of(store: &Store, id: QueueId) -> Option<Duration> {
    let settings = store.settings();
    let queue = store.queue(id).filter(|it| {
        settings.address_settings.has_acknowledgement_timeouts() && !it.consumers().is_empty()
    })?;
    settings
        .address_settings
        .acknowledgement_timeout_for(&settings.lookup_name(queue.address_name()))
}

fn next_check(now: Instant, timeout: Duration) -> Instant {
    now.after((timeout / CHECKS).max(PERIOD_MIN))
}

/// Another broker holds messages while its own addresses are full, and closing its link would not help.
fn is_client(clients: &Clients, key: ConsumerKey, consumer: &Consumer) -> bool {
    !clients.role_of(key.0, consumer.session).is_link()
        && !clients.is_member(key.0, consumer.session)
}

fn oldest(
    store: &Store,
    clients: &Clients,
    key: ConsumerKey,
    id: QueueId,
    consumer: &Consumer,
    units: &mut u64,
) -> Option<Held> {
    if let Some(session) = consumer
        .client_session
        .and_then(|it| store.client_sessions().get(it))
    {
        let packets = session.packets.unacknowledged().inspect(|_| *units += 1);
        let first = packets
            .filter(|it| it.queue == id)
            .map(|it| it.message)
            .min();
        *units = units.div_ceil(16);
        return first.map(Held::Packet);
    }
    let transactions = clients.get(key.0)?.transactions.iter();
    for (number, transaction) in transactions {
        *units += 1 + transaction.operations.len().min(OPERATIONS_MAX) as u64 / 16;
        for operation in transaction.operations.iter().take(OPERATIONS_MAX) {
            if let Operation::Settle {
                queue, messages, ..
            } = operation
                && *queue == id
            {
                return Some(Held::InTransaction(*number, messages.first().copied()));
            }
        }
    }
    consumer.unsettled.deliveries().next().map(Held::Delivery)
}

fn describe(clients: &Clients, key: ConsumerKey) -> String {
    let facts = clients.get(key.0).map(|it| {
        let user = it
            .sessions
            .values()
            .next()
            .map_or("", |it| &it.identity.user);
        let id = it
            .client_id()
            .map(|it| format!(", client id {it}"))
            .unwrap_or_default();
        format!(
            "{} from {}, user {user}{id}",
            it.facts.protocol,
            it.facts.remote()
        )
    });
    format!("{}:{} ({})", key.0, key.1, facts.unwrap_or_default())
}
