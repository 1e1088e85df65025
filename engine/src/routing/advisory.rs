// SPDX-License-Identifier: Apache-2.0
//! Publishes advisories about connections, consumers and destinations (manual, chapter OpenWire).
//!
//! An advisory goes straight to the queues of advisory addresses. It creates no address, passes no divert, and does not
//! reach wider wildcards such as `#`.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::address::name::QUALIFIER;
use hind_model::address::routing_type::RoutingType;
use hind_model::advisory::{self, AdvisoryCommand, PREFIX, Presence, destination_topic};
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::properties::CONNECTION_CLIENT_ID;
use hind_model::message::reply_to::ReplyKind;
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};

use super::presence::{Presences, Subject};
use super::retroactive::is_retroactive;
use super::temporary_watch::TemporaryWatch;
use crate::clients::Clients;
use crate::flow_control::address_full::note_dropped;
use crate::journal::record::{AddressRecord, QueueRecord};
use crate::keys::ConsumerKey;
use crate::state::State;
use crate::store::Store;
use crate::store::commit::placement::Placement;
use crate::store::facts::Binding;
use crate::turn::Turn;

/// A queue with this many messages gets no more advisories. No producer could be slowed down instead.
const BACKLOG_MAX: u64 = 10_000;

/// The connections, consumers and temporary destinations that advisories tell of.
#[derive(Debug, Default)]
pub(crate) struct Advisories {
    presences: Presences,
    pub(super) temporary: TemporaryWatch,
}

/// A queue or topic, as OpenWire names it.
#[derive(Clone, Copy)]
struct Destination<'a> {
    kind: ReplyKind,
    name: &'a str,
}

impl Advisories {
    /// Handles a connection's command about advisories.
    pub(crate) fn handle(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        command: AdvisoryCommand,
        turn: &mut Turn<'_>,
    ) {
        match command {
            AdvisoryCommand::Connection(id, presence) => {
                self.announce(store, (from, None), presence, turn);
                self.presences.name_connection(from, id);
            }
            AdvisoryCommand::Consumer(id, presence) => {
                if clients.queue_of((from, id)).is_some() {
                    self.announce(store, (from, Some(id)), presence, turn);
                }
            }
            AdvisoryCommand::MarkInternal(id) => mark_internal(store, clients, (from, id)),
            AdvisoryCommand::MarkTemporary(name) => {
                let queue = store.queues().named(&name);
                if let Some(queue) = queue.filter(|queue| queue.record().auto_created) {
                    self.advise_of_temporary(store, queue.id(), turn);
                }
            }
            AdvisoryCommand::Watch(name) => self.temporary.watch(from, name, turn.events),
            AdvisoryCommand::Unwatch(name) => self.temporary.unwatch(from, &name),
            AdvisoryCommand::WatchAll(ticket) => {
                self.temporary.watch_all(from, turn.events);
                clients.answer(store, from, ticket, Ok(()), turn);
            }
            AdvisoryCommand::Confirm(count) => self.temporary.confirm(from, count),
        }
    }

    /// Publishes the end of a closed connection, and ends its watches.
    pub(crate) fn advise_of_disconnection(
        &mut self,
        store: &mut Store,
        client: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        self.temporary.forget(client);
        self.withdraw(store, (client, None), turn);
    }

    /// Publishes the end of a consumer, if it was announced.
    pub(crate) fn advise_of_closed_consumer(
        &mut self,
        store: &mut Store,
        key: ConsumerKey,
        turn: &mut Turn<'_>,
    ) {
        self.withdraw(store, (key.0, Some(key.1)), turn);
    }

    /// Publishes that a consumer is slow, if it was announced.
    pub(crate) fn advise_of_slow_consumer(
        &self,
        store: &mut Store,
        key: ConsumerKey,
        turn: &mut Turn<'_>,
    ) {
        let presence = self.presences.get((key.0, Some(key.1)));
        if let Some(slow) = presence.and_then(|presence| presence.slow.clone()) {
            publish(store, slow, Some(key.0), turn);
        }
    }

    /// Sends the first consumer of a non-durable advisory subscription the connections, consumers and destinations that
    /// exist, as ActiveMQ Classic does.
    pub(crate) fn replay(&self, store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
        let queue = store.queue(id).filter(|queue| {
            queue.address_name().starts_with(PREFIX)
                && !queue.is_durable()
                && queue.consumers().len() == 1
        });
        let Some(queue) = queue.filter(|_| !self.presences.is_empty()) else {
            return;
        };
        let syntax = &store.settings().wildcard;
        let matches = |topic: &str| syntax.matches(queue.address_name(), topic);
        let present = self.presences.on(matches);
        let present = present.map(|(subject, presence)| {
            let advisory = self.counted(subject, presence.opened.clone());
            (advisory, Some(subject.0))
        });
        let existing = self.destinations(store.state(), |kind| matches(destination_topic(kind)));
        let existing = existing.map(|(kind, name)| {
            let owner = store.queues().named(&name).and_then(|it| it.owner());
            (self.destination_advisory(kind, &name, false, owner), owner)
        });
        // One more than fits, so that the loss is logged.
        let all = present.chain(existing).take(BACKLOG_MAX as usize + 1);
        for (advisory, origin) in Vec::from_iter(all) {
            publish_to(store, &[id], advisory, origin, turn);
        }
    }

    /// Records and publishes the creation of a queue that is a temporary destination.
    pub(super) fn advise_of_temporary(
        &mut self,
        store: &mut Store,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) {
        let queue = store.queue(id);
        let Some(queue) = queue.filter(|queue| *queue.name() == *queue.address_name()) else {
            return;
        };
        let kind = match queue.routing() {
            RoutingType::Anycast => ReplyKind::TemporaryQueue,
            RoutingType::Multicast => ReplyKind::TemporaryTopic,
        };
        let (name, owner) = (queue.name().clone(), queue.owner());
        if self.temporary.add(kind, &name, turn.events) {
            self.advise_of_destination(
                store,
                Destination { kind, name: &name },
                false,
                owner,
                turn,
            );
        }
    }

    /// Publishes that a queue was created or deleted, if it is a destination.
    pub(super) fn advise_of_queue(
        &mut self,
        store: &mut Store,
        from: Option<ConnectionId>,
        queue: &Binding,
        is_deleted: bool,
        turn: &mut Turn<'_>,
    ) {
        let name = &queue.record.name;
        if is_deleted && let Some(kind) = self.temporary.remove(name, turn.events) {
            self.advise_of_destination(store, Destination { kind, name }, true, from, turn);
        } else if !self.presences.is_empty()
            && let Some(name) = queue_destination(store.state(), &queue.record, &queue.address)
                .filter(|_| queue.is_durable)
        {
            self.advise_of_destination(
                store,
                Destination {
                    kind: ReplyKind::Queue,
                    name: &name,
                },
                is_deleted,
                from,
                turn,
            );
        }
    }

    /// Publishes that an address was created or deleted, if it is a topic.
    pub(super) fn advise_of_address(
        &self,
        store: &mut Store,
        from: Option<ConnectionId>,
        address: &AddressRecord,
        is_deleted: bool,
        turn: &mut Turn<'_>,
    ) {
        if is_topic(store.state(), address) {
            self.advise_of_destination(
                store,
                Destination {
                    kind: ReplyKind::Topic,
                    name: &address.name,
                },
                is_deleted,
                from,
                turn,
            );
        }
    }

    fn advise_of_destination(
        &self,
        store: &mut Store,
        destination: Destination<'_>,
        is_deleted: bool,
        from: Option<ConnectionId>,
        turn: &mut Turn<'_>,
    ) {
        let addresses = store.addresses();
        if !self.presences.is_empty()
            && addresses.has_queues_for(destination_topic(destination.kind))
        {
            let advisory =
                self.destination_advisory(destination.kind, destination.name, is_deleted, from);
            publish(store, advisory, from, turn);
        }
    }

    fn destination_advisory(
        &self,
        kind: ReplyKind,
        name: &str,
        is_deleted: bool,
        from: Option<ConnectionId>,
    ) -> Message {
        let mut properties = PropertiesBuilder::default();
        let destination = format!("{}{name}", kind.prefix());
        properties.push(advisory::DESTINATION, Value::Text(&destination));
        properties.push(advisory::DELETED, Value::Boolean(is_deleted));
        if let Some(id) = from.and_then(|from| self.presences.connection_id(from)) {
            properties.push(CONNECTION_CLIENT_ID, Value::Text(id));
        }
        let mut message = Message::new(destination_topic(kind).into(), Kind::Default, Bytes::new());
        message.priority = 0;
        message.properties = properties.finish();
        message
    }

    /// The existing destinations of the wanted kinds.
    fn destinations(
        &self,
        state: &State,
        is_wanted: impl Fn(ReplyKind) -> bool,
    ) -> impl Iterator<Item = (ReplyKind, Arc<str>)> {
        let queues = is_wanted(ReplyKind::Queue).then(|| state.queues().iter());
        let queues = queues.into_iter().flatten().filter(|it| it.is_durable());
        let queues =
            queues.filter_map(move |it| queue_destination(state, it.record(), it.address_name()));
        let topics = is_wanted(ReplyKind::Topic).then(|| state.addresses().iter());
        let topics = topics.into_iter().flatten().map(|address| &address.record);
        let topics = topics.filter(move |address| is_topic(state, address));
        let kinds = [ReplyKind::TemporaryQueue, ReplyKind::TemporaryTopic];
        let temporary = kinds.into_iter().filter(move |kind| is_wanted(*kind));
        let temporary =
            temporary.flat_map(|kind| self.temporary.destinations().filter(move |it| it.0 == kind));
        (queues.map(|name| (ReplyKind::Queue, name)))
            .chain(topics.map(|address| (ReplyKind::Topic, address.name.clone())))
            .chain(temporary.map(|(kind, name)| (kind, name.clone())))
    }

    fn announce(
        &mut self,
        store: &mut Store,
        subject: Subject,
        presence: Box<Presence>,
        turn: &mut Turn<'_>,
    ) {
        self.withdraw(store, subject, turn);
        let opened = presence.opened.clone();
        self.presences.insert(subject, presence);
        publish(store, self.counted(subject, opened), Some(subject.0), turn);
    }

    fn withdraw(&mut self, store: &mut Store, subject: Subject, turn: &mut Turn<'_>) {
        if let Some(presence) = self.presences.remove(subject) {
            let closed = self.counted(subject, presence.closed);
            publish(store, closed, Some(subject.0), turn);
        }
    }

    /// Adds the number of consumers to an advisory about one of them.
    fn counted(&self, subject: Subject, mut advisory: Message) -> Message {
        if subject.1.is_some() {
            let count = self.presences.count(&advisory.address);
            let count = Value::Int(i32::try_from(count).unwrap_or(i32::MAX));
            let mut properties = advisory.properties.without(&[advisory::CONSUMER_COUNT]);
            properties.push(advisory::CONSUMER_COUNT, count);
            advisory.properties = properties.finish();
        }
        advisory
    }
}

fn publish(
    store: &mut Store,
    advisory: Message,
    origin: Option<ConnectionId>,
    turn: &mut Turn<'_>,
) {
    let addresses = store.addresses().matching(&advisory.address);
    let addresses = addresses.filter(|address| address.record.name.starts_with(PREFIX));
    let queues = Vec::from_iter(addresses.flat_map(|address| &address.queues).copied());
    publish_to(store, &queues, advisory, origin, turn);
}

/// Puts an advisory on those of the queues that accept it and have room.
fn publish_to(
    store: &mut Store,
    queues: &[QueueId],
    mut advisory: Message,
    origin: Option<ConnectionId>,
    turn: &mut Turn<'_>,
) {
    advisory.durable = false;
    advisory.timestamp = turn.wall().stamp();
    let mut chosen = Vec::new();
    for id in queues {
        let Some(queue) = store.queue(*id) else {
            continue;
        };
        let is_local = origin.is_some() && queue.no_local_of() == origin;
        let is_subscription = queue.routing() == RoutingType::Multicast;
        if is_local || !is_subscription || !queue.accepts(&advisory, || None) {
            continue;
        }
        let address = queue.address_id();
        if store.message_count(*id) < BACKLOG_MAX {
            chosen.push(*id);
        } else {
            note_dropped(store, address, None, turn);
        }
    }
    if chosen.is_empty() {
        return;
    }
    let placement = Placement::onto(store, advisory, &chosen, turn);
    store.commit_placement(placement, false, turn);
}

fn mark_internal(store: &mut Store, clients: &Clients, key: ConsumerKey) {
    let queue = clients.queue_of(key);
    let queue = queue.and_then(|id| store.queue_mut(id));
    let Some(queue) = queue.filter(|queue| queue.address_name().starts_with(PREFIX)) else {
        return;
    };
    queue.mark_internal();
    let address = queue.address_id();
    if let Some(address) = store.address_mut(address) {
        address.internal = true;
    }
}

/// The name under which clients reach an anycast queue.
fn queue_destination(state: &State, queue: &QueueRecord, address: &str) -> Option<Arc<str>> {
    let is_destination =
        queue.routing == RoutingType::Anycast && !is_retroactive(state, &queue.name);
    is_destination.then(|| match *queue.name == *address {
        true => queue.name.clone(),
        false => format!("{address}{QUALIFIER}{}", queue.name).into(),
    })
}

/// Whether an address is a topic that clients use: multicast, and neither temporary nor the broker's own.
fn is_topic(state: &State, address: &AddressRecord) -> bool {
    let name = &address.name;
    address.multicast
        && !address.temporary
        && !name.starts_with(PREFIX)
        && !is_retroactive(state, name)
}
