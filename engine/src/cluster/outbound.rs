// SPDX-License-Identifier: Apache-2.0
//! Tells the members of this node's bindings and consumers.
//!
//! A member subscribes with a temporary queue on the notification address, and then calls `sendQueueInfoToQueue`. Its
//! notifications are put straight on that queue, in memory. Routing them would let diverts, paging, expiry settings or a full
//! address drop or reorder them, and the member would then route wrongly until it reconnects.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Event;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use smallvec::SmallVec;

use super::Cluster;
use super::feed::{Feed, ListPosition};
use super::notification::{
    Announcement, BINDING_ADDED, BINDING_REMOVED, CHECKS_OWNERS, COMPLETENESS, CONSUMER_CREATED,
    LATEST_CLAIM, Lifetime, MAY_BE_SPLIT, MOVES_SESSIONS, RESET, RESET_COMPLETE, TYPE,
};
use super::precedence::allows_moves;
use super::reach::UPSTREAMS;
use crate::clients::Clients;
use crate::mqtt_state::STAGING;
use crate::queue::Queue;
use crate::queue::consumer::Consumer;
use crate::state::State;
use crate::store::Store;
use crate::store::commit::placement::Placement;
use crate::store::facts::{Binding, Subscriber};
use crate::store::mirrors::subscriptions::Completeness;
use crate::turn::Turn;

pub(crate) use crate::store::own_address::is_announced;

/// The list pauses while this many notifications wait on a feed's queue.
const LIST_WINDOW: usize = 4_096;
/// The connection of a member is closed when this many notifications wait for it. It gets a new list when it reconnects.
const BACKLOG_MAX: usize = 262_144;
/// The [work](crate::work) of filtering and enqueuing a notification for one feed.
pub(crate) const NOTIFICATION: u64 = 8;
/// The work of building a notification of a list, which no other feed shares.
const LIST_ENTRY: u64 = 20;

/// The queues of the feeds that get a notification.
pub(crate) type Recipients = SmallVec<[QueueId; 8]>;

/// The selector of a consumer, and whether it is known to have given an FQQN.
type ListedConsumer = (Arc<str>, bool);

/// The address of an anycast queue, and the name of a multicast one.
pub(crate) fn routing_name(queue: &Queue) -> &Arc<str> {
    match queue.routing() {
        RoutingType::Anycast => queue.address_name(),
        RoutingType::Multicast => queue.name(),
    }
}

/// The name of a local queue in the cluster.
pub(crate) fn cluster_name(store: &Store, queue: &str) -> Arc<str> {
    [queue, &**store.node_id()].concat().into()
}

impl Cluster {
    /// What the members are told of a local queue; `None` if it is not shared, or there is no feed.
    fn announcement_of(&self, store: &Store, queue: &Binding) -> Option<Announcement> {
        let record = &queue.record;
        if self.feeds.is_empty()
            || record.name.starts_with(STAGING)
            || !is_announced(store.settings(), &queue.address)
        {
            return None;
        }
        let lifetime = match queue.has_temporary_address {
            _ if queue.is_durable => Lifetime::Durable,
            true => Lifetime::Temporary,
            false => Lifetime::NonDurable,
        };
        Some(Announcement {
            address: queue.address.clone(),
            cluster_name: cluster_name(store, &record.name),
            routing_name: queue.routing_name().clone(),
            filter: record.filter.clone(),
            id: record.id.0,
            distance: 0,
            routing: Some(record.routing),
            lifetime: Some(lifetime),
            precedence: self.precedence_of(record),
            is_shared: store
                .queue(record.id)
                .is_some_and(|it| it.is_stored() && !it.is_durable()),
            is_from_mirror: store.queue(record.id).is_some_and(Queue::is_from_mirror),
            is_dropping: (self.dropping.get(&record.address))
                .is_some_and(|it| it.contains(&record.id)),
        })
    }

    /// Tells the members of the present state of a local queue.
    pub(crate) fn announce_queue(
        &mut self,
        store: &mut Store,
        id: QueueId,
        kind: &str,
        turn: &mut Turn<'_>,
    ) {
        if let Some(queue) = Binding::of(store.state(), id) {
            self.announce_binding(store, &queue, kind, turn);
        }
    }

    pub(crate) fn announce_binding(
        &mut self,
        store: &mut Store,
        queue: &Binding,
        kind: &str,
        turn: &mut Turn<'_>,
    ) {
        if let Some(announced) = self.announcement_of(store, queue) {
            let to = self.followers(ListPosition::Local(queue.record.id), 0);
            self.send_to_feeds(store, &to, kind, announced.binding_properties(), turn);
        }
    }

    /// Tells the members that a local queue was deleted, after the record of that: they must not stop routing to a queue that
    /// returns after a crash.
    pub(crate) fn announce_removal(
        &mut self,
        store: &mut Store,
        queue: &Binding,
        turn: &mut Turn<'_>,
    ) {
        self.feeds.retain(|feed| feed.queue != queue.record.id);
        self.announce_binding(store, queue, BINDING_REMOVED, turn);
    }

    /// Tells the members that a consumer of a local queue was created or closed.
    pub(crate) fn announce_consumer(
        &mut self,
        store: &mut Store,
        consumer: &Subscriber,
        kind: &str,
        turn: &mut Turn<'_>,
    ) {
        if let Some(announced) = self.announcement_of(store, &consumer.queue) {
            let to = self.followers(ListPosition::Local(consumer.queue.record.id), 0);
            let is_qualified = consumer.is_qualified && kind == CONSUMER_CREATED;
            let properties =
                announced.consumer_properties(&consumer.announced_selector, is_qualified);
            self.send_to_feeds(store, &to, kind, properties, turn);
        }
    }

    /// Sends a notification that is about no binding to every member whose filter takes it. That needs the properties
    /// `_AMQ_Address` and `_AMQ_Distance`.
    pub(crate) fn notify_members(
        &mut self,
        store: &mut Store,
        kind: &str,
        properties: PropertiesBuilder,
        turn: &mut Turn<'_>,
    ) {
        let to = self.followers(ListPosition::START, 0);
        self.send_to_feeds(store, &to, kind, properties, turn);
    }

    /// Starts the list of all bindings and consumers on a queue (`sendQueueInfoToQueue`).
    pub(crate) fn begin_list(&mut self, store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
        // With security disabled, a member is known only by the name of its queue.
        let queue = store.queue(id);
        if queue.is_some_and(|it| it.name().starts_with("notif.")) {
            reserve_for_feed(store, id);
        }
        let Some(queue) = store.queue(id) else {
            return;
        };
        let feed = Feed::new(id, &queue.record().filter, queue.is_unroutable());
        self.feeds.retain(|feed| feed.queue != id);
        self.feeds.push(feed);
        send_mark(store, id, RESET, self, turn);
    }

    /// Tells the members of a change, behind the queues that have caused it. Other brokers ignore a repeated end of the list.
    pub(crate) fn announce_completeness(
        &mut self,
        store: &mut Store,
        completeness: Completeness,
        turn: &mut Turn<'_>,
    ) {
        if std::mem::replace(&mut self.completeness, completeness) != completeness {
            self.repeat_list_ends(store, turn);
        }
    }

    /// Tells the members that this node federates addresses from an upstream.
    pub(crate) fn announce_upstream(
        &mut self,
        store: &mut Store,
        node: &Arc<str>,
        turn: &mut Turn<'_>,
    ) {
        if self.upstreams.add(node) {
            self.repeat_list_ends(store, turn);
        }
    }

    /// Sends the message that ends a list again, with what it now states.
    pub(crate) fn repeat_list_ends(&self, store: &mut Store, turn: &mut Turn<'_>) {
        for feed in self
            .feeds
            .iter()
            .filter(|it| it.position == ListPosition::End)
        {
            send_mark(store, feed.queue, RESET_COMPLETE, self, turn);
        }
    }

    /// The index of a feed whose list can continue.
    fn next_to_list(&self, state: &State) -> Option<usize> {
        self.feeds.iter().position(|feed| {
            let queue = || state.queues().get(feed.queue);
            feed.position != ListPosition::End && queue().is_some_and(|it| it.len() < LIST_WINDOW)
        })
    }

    /// Whether [`Cluster::continue_lists`] has work.
    pub(crate) fn can_list(&self, state: &State) -> bool {
        self.next_to_list(state).is_some()
    }

    /// Continues the lists until they or the work budget end.
    pub(crate) fn continue_lists(
        &mut self,
        store: &mut Store,
        clients: &Clients,
        turn: &mut Turn<'_>,
    ) {
        while !store.is_exhausted()
            && let Some(index) = self.next_to_list(store.state())
        {
            store.spend(1);
            let position = self.next_position(store.state(), &self.feeds[index]);
            let feed = &mut self.feeds[index];
            feed.position = position;
            let (queue, follows_changes) = (feed.queue, feed.follows_changes);
            if let Some((announced, consumers)) = self.list_entry(store, clients, position) {
                store.spend(LIST_ENTRY);
                let to = [queue];
                self.send_to_feeds(
                    store,
                    &to,
                    BINDING_ADDED,
                    announced.binding_properties(),
                    turn,
                );
                for (selector, is_qualified) in consumers {
                    let properties = announced.consumer_properties(&selector, is_qualified);
                    self.send_to_feeds(store, &to, CONSUMER_CREATED, properties, turn);
                }
            } else if position == ListPosition::End {
                send_mark(store, queue, RESET_COMPLETE, self, turn);
                if !follows_changes {
                    self.feeds.retain(|feed| feed.queue != queue);
                }
            }
        }
    }

    fn next_position(&self, state: &State, feed: &Feed) -> ListPosition {
        let remote = |after| match self.bindings.next_after(after) {
            Some(binding) if feed.max_hops > 1 => ListPosition::Remote(binding.id),
            _ => ListPosition::End,
        };
        match feed.position {
            ListPosition::Local(after) => match state.queues().next_after(after) {
                Some(queue) => ListPosition::Local(queue.id()),
                None => remote(QueueId(0)),
            },
            ListPosition::Remote(after) => remote(after),
            ListPosition::End => ListPosition::End,
        }
    }

    /// The binding at a position and its consumers, if the list includes it.
    fn list_entry(
        &self,
        store: &Store,
        clients: &Clients,
        position: ListPosition,
    ) -> Option<(Announcement, Vec<ListedConsumer>)> {
        match position {
            ListPosition::Local(id) => {
                let announced = self.announcement_of(store, &*Binding::of(store.state(), id)?)?;
                let consumers = store.queue(id)?.consumers().iter();
                // As in Artemis, a bridge is not announced.
                let consumers = consumers.filter(|(key, _)| !clients.role(key.0).is_outgoing());
                Some((
                    announced,
                    consumers
                        .map(|(_, it)| (selector_of(it), it.is_qualified))
                        .collect(),
                ))
            }
            ListPosition::Remote(id) => {
                let bindings = &self.bindings;
                let binding = bindings.get(id).filter(|it| bindings.is_nearest(it))?;
                let consumers = binding.consumers.selectors().map(|it| (it, false));
                Some((binding.passed_on(), consumers.collect()))
            }
            ListPosition::End => None,
        }
    }

    /// The queues of the feeds that follow the binding at this position and distance.
    pub(crate) fn followers(&self, position: ListPosition, distance: u32) -> Recipients {
        let feeds = self.feeds.iter();
        let feeds = feeds.filter(|feed| feed.follows(position, distance));
        feeds.map(|feed| feed.queue).collect()
    }

    /// Puts a notification on those of the queues whose filter takes it.
    pub(crate) fn send_to_feeds(
        &mut self,
        store: &mut Store,
        queues: &[QueueId],
        kind: &str,
        mut properties: PropertiesBuilder,
        turn: &mut Turn<'_>,
    ) {
        if queues.is_empty() {
            return;
        }
        properties.push(TYPE, Value::Text(kind));
        let message = new_message(store, properties, turn);
        for id in queues {
            store.spend(NOTIFICATION);
            let Some(queue) = store.queue(*id) else {
                continue;
            };
            if queue.len() >= BACKLOG_MAX {
                let owner = queue.owner().map(|owner| (owner, Event::Stopping));
                turn.events.extend(owner);
                self.feeds.retain(|feed| feed.queue != *id);
            } else if queue.filter().is_none_or(|it| it.matches(&*message)) {
                store.commit_placement(Placement::volatile(message.clone(), *id), false, turn);
            }
        }
    }
}

/// Makes a member's new queue on the notification address one that only its feed writes to, without the queue defaults of
/// the address settings.
pub(crate) fn reserve_for_feed(store: &mut Store, id: QueueId) {
    let notifications = Arc::clone(&store.settings().management.notification_address);
    let queue = store.queue_mut(id);
    let Some(queue) = queue.filter(|it| !it.is_durable() && *it.address_name() == notifications)
    else {
        return;
    };
    queue.close_to_routing();
    let mut record = queue.record().clone();
    record.options = QueueOptions::default().to_record();
    store.state_mut().put_queue(record, false);
}

/// The text of the selector that other brokers are told for a consumer; empty for none.
pub(crate) fn selector_of(consumer: &Consumer) -> Arc<str> {
    let selector = consumer.announced_selector();
    selector.map(|it| it.text().into()).unwrap_or_default()
}

/// Puts the message that begins or ends a list on a queue, whatever its filter.
fn send_mark(
    store: &mut Store,
    queue: QueueId,
    mark: &str,
    cluster: &Cluster,
    turn: &mut Turn<'_>,
) {
    let mut properties = PropertiesBuilder::default();
    properties.push(mark, Value::Boolean(true));
    if cluster.completeness > Completeness::Complete {
        properties.push(COMPLETENESS, Value::Byte(cluster.completeness as i8));
    }
    if cluster.split.is_keeping() {
        properties.push(MAY_BE_SPLIT, Value::Boolean(true));
    }
    // The member may have missed claims. If its clock is behind, its own claims would then lose against those older ones.
    if let latest @ 1.. = cluster.mqtt.latest_claim.max(cluster.mqtt.latest_own_claim) {
        properties.push(LATEST_CLAIM, Value::Long(latest.cast_signed()));
    }
    if allows_moves(store.settings()) {
        properties.push(UPSTREAMS, Value::Text(&cluster.upstreams.text()));
        properties.push(MOVES_SESSIONS, Value::Boolean(true));
        properties.push(CHECKS_OWNERS, Value::Boolean(true));
    }
    let message = new_message(store, properties, turn);
    store.commit_placement(Placement::volatile(message, queue), false, turn);
}

fn new_message(
    store: &mut Store,
    properties: PropertiesBuilder,
    turn: &mut Turn<'_>,
) -> Arc<Message> {
    let address = store.settings().management.notification_address.clone();
    let mut message = Message::new(address, Kind::Default, Bytes::new());
    message.id = MessageId(store.new_id(turn));
    message.durable = false;
    message.priority = 0;
    message.timestamp = turn.wall().stamp();
    message.properties = properties.finish();
    message.into()
}
