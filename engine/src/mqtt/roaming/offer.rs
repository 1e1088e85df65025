// SPDX-License-Identifier: Apache-2.0
//! A session as records for another node, and creating its subscriptions from them.

use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ClientSessionId, ConnectionId, MessageId, QueueId};
use hind_model::message::Qos;
use hind_model::time::Instant;

use super::exchange::Exchange;
use crate::bindings::{NewQueue, create_queue, ensure_address};
use crate::delivery::mqtt_subscription::make_queue_durable;
use crate::history::sessions::begin_after_move;
use crate::journal::record::{
    AddressRecord, ClientSessionRecord, Flight, QueueRecord, Record, SubscriptionRecord,
};
use crate::mqtt_state::sessions::ClientSession;
use crate::queue::Queue;
use crate::state::State;

/// A session with more subscriptions stays on its node, because its queues are retired and created in one turn.
const SUBSCRIPTIONS_MAX: usize = 1_000;

/// Whether a session is persistent, has not expired, and is within the limit.
pub(super) fn can_move(state: &State, session: &ClientSession, now: Instant) -> bool {
    let mut subscriptions = state.client_sessions().subscriptions_by_filter(session.id);
    session.kept
        && session.ends_at.is_none_or(|at| at > now)
        && subscriptions.nth(SUBSCRIPTIONS_MAX).is_none()
}

/// The queue of a subscription, unless that reads one that exists by itself.
pub(super) fn queue_of<'a>(
    state: &'a State,
    subscription: &SubscriptionRecord,
) -> Option<&'a Queue> {
    let queue = state.queues().named(&subscription.queue);
    queue.filter(|it| it.is_durable() && it.routing() == RoutingType::Multicast)
}

/// The records of [`Control::Offer`](super::control::Control::Offer). A message in flight has only its packet id, until the
/// message itself arrives.
pub(super) fn records(state: &State, session: &ClientSession) -> Vec<Record> {
    let mut record = session.record();
    for (_, flight) in &mut record.sent {
        *flight = without_message(flight.qos);
    }
    let mut all = vec![Record::ClientSession(record)];
    for subscription in state.client_sessions().subscriptions_of(session.id) {
        all.push(Record::Subscription(subscription.clone()));
        if let Some(queue) = queue_of(state, subscription)
            && let Some(address) = state.addresses().get(queue.address_id())
        {
            all.extend([
                Record::Address(address.record.clone()),
                Record::Queue(queue.record().clone()),
            ]);
        }
    }
    all
}

const fn without_message(qos: Qos) -> Flight {
    Flight {
        queue: QueueId(0),
        message: MessageId(0),
        qos,
        place: None,
    }
}

/// A session of another node.
pub(super) struct Offer<'a> {
    pub session: &'a ClientSessionRecord,
    subscriptions: Vec<(
        &'a SubscriptionRecord,
        Option<(&'a AddressRecord, &'a QueueRecord)>,
    )>,
}

impl<'a> Offer<'a> {
    /// `None` if the records are no offer, or one of its queues exists here on another address.
    pub fn read(records: &'a [Record], state: &State) -> Option<Self> {
        let (Record::ClientSession(session), mut rest) = records.split_first()? else {
            return None;
        };
        let mut subscriptions = Vec::new();
        while let [Record::Subscription(subscription), after @ ..] = rest {
            let queue;
            (queue, rest) = match after {
                [Record::Address(address), Record::Queue(queue), after @ ..] => {
                    (Some((address, queue)), after)
                }
                _ => (None, after),
            };
            subscriptions.push((subscription, queue));
        }
        let mut queues = subscriptions.iter().filter_map(|it| it.1);
        let fits = queues.all(|(address, queue)| {
            state
                .queues()
                .named(&queue.name)
                .is_none_or(|it| *it.address_name() == address.name)
        });
        (fits && rest.is_empty() && subscriptions.len() <= SUBSCRIPTIONS_MAX).then_some(Self {
            session,
            subscriptions,
        })
    }

    /// Gives a local session the subscriptions that it lacks, and returns whether there were any.
    pub fn add_subscriptions(
        &self,
        session: ClientSessionId,
        exchange: &mut Exchange<'_, '_>,
    ) -> bool {
        let mut has_added = false;
        let (router, turn) = (&mut exchange.router, &mut *exchange.turn);
        let left = Some(self.session.left).filter(|it| *it > 0);
        let left = left.unwrap_or(turn.wall().stamp());
        for (other, _) in &self.subscriptions {
            if let Some(record) = router.store.gained_subscription(session, other, turn) {
                begin_after_move(router.store, router.pages, &record, left, turn);
                (router.store).write(None, &[Record::Subscription(record)], true, turn);
                has_added = true;
            }
        }
        has_added
    }

    /// Settles the QoS 2 packet ids of a local session that this one is merged into. Returns whether the client needs a PUBREL.
    ///
    /// The client may have used the two in any order, so a doubt is decided for a duplicate and against a loss.
    pub fn merge_packets(&self, exchange: &mut Exchange<'_, '_>) -> bool {
        let Some(own) = exchange.session() else {
            return false;
        };
        let (session, packets) = (own.id, &own.packets);
        // Until its PUBREL, the client takes any message with such an id for a repetition [MQTT-4.3.3-10].
        let sent = self.session.sent.iter();
        let sent = sent
            .filter(|it| it.1.qos == Qos::ExactlyOnce)
            .map(|it| &it.0);
        let unreleased = self.session.received.iter().chain(sent).copied();
        let unknown =
            unreleased.filter(|it| packets.flight(*it).is_none() && !packets.is_received(*it));
        let mut records = Vec::from_iter(unknown.map(|packet| Record::PacketAcknowledged {
            session,
            packet,
            flight: without_message(Qos::ExactlyOnce),
            received: true,
        }));
        let needs_release = !records.is_empty();
        // The client may have released these at the other node, and would then use them for new messages.
        let doubtful = match own.connection {
            Some(_) => packets.earlier_inbound(),
            None => packets.all_inbound(),
        };
        records.extend(
            doubtful
                .into_iter()
                .map(|packet| Record::PacketReleased { session, packet }),
        );
        exchange
            .router
            .store
            .write(None, &records, true, exchange.turn);
        needs_release
    }

    /// Creates the queues that are missing here.
    pub fn create_queues(&self, exchange: &mut Exchange<'_, '_>) {
        for (record, queue) in &self.subscriptions {
            let Some((address, queue)) = queue else {
                continue;
            };
            let (router, types) = (&mut exchange.router, [RoutingType::Multicast]);
            let address = ensure_address(
                router.store,
                None,
                &address.name,
                &types,
                address.auto_created,
                exchange.turn,
            );
            let id = ensure_queue(
                &QueueRecord {
                    address,
                    ..QueueRecord::clone(queue)
                },
                exchange,
            );
            let excluded = record
                .subscription
                .no_local
                .then(|| exchange.client_id.clone());
            if let Some(queue) = exchange.queue_mut(id).filter(|_| !record.shared) {
                queue.exclude_publisher(excluded);
            }
        }
    }
}

/// The durable queue with the record's name, which is created if it is missing.
pub(super) fn ensure_queue(record: &QueueRecord, exchange: &mut Exchange<'_, '_>) -> QueueId {
    let router = &mut exchange.router;
    if let Some(id) = router.store.queues().named(&record.name).map(Queue::id) {
        router.cluster.adopt_queue(router.store, id, exchange.turn);
        make_queue_durable(router, ConnectionId::default(), id, exchange.turn);
        return id;
    }
    let new = NewQueue {
        name: Arc::clone(&record.name),
        address: record.address,
        routing: RoutingType::Multicast,
        filter: Arc::clone(&record.filter),
        user: Arc::clone(&record.user),
        options: QueueOptions::from_record(&record.options),
        durable: true,
        auto_created: false,
    };
    let id = create_queue(router.store, None, new, exchange.turn);
    // The subscription is not new, and has had those messages.
    router.store.facts_mut().mark_moved();
    id
}
