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

use super::Router;
use super::presence::Subject;
use super::retroactive::is_retroactive;
use crate::consumer_key::ConsumerKey;
use crate::flow_control::address_full::note_dropped;
use crate::queue::Queue;
use crate::storage::record::AddressRecord;
use crate::turn::{Turn, Unit};

/// A queue with this many messages gets no more advisories. No producer could be slowed down instead.
const BACKLOG_MAX: u64 = 10_000;

/// Handles a connection's command about advisories.
pub(crate) fn advisory_command(
    router: &mut Router,
    from: ConnectionId,
    command: AdvisoryCommand,
    turn: &mut Turn<'_>,
) {
    match command {
        AdvisoryCommand::Connection(id, presence) => {
            announce(router, (from, None), presence, turn);
            router.presences.name_connection(from, id);
        }
        AdvisoryCommand::Consumer(id, presence) => {
            if router.cx.queue_of((from, id)).is_some() {
                announce(router, (from, Some(id)), presence, turn);
            }
        }
        AdvisoryCommand::MarkInternal(id) => mark_internal(router, (from, id)),
        AdvisoryCommand::MarkTemporary(name) => {
            let queue = router.cx.state.queues.named(&name);
            if let Some(queue) = queue.filter(|queue| queue.record.auto_created) {
                advise_of_temporary(router, queue.id(), turn);
            }
        }
        AdvisoryCommand::Watch(name) => router.temporary.watch(from, name, turn.events),
        AdvisoryCommand::Unwatch(name) => router.temporary.unwatch(from, &name),
        AdvisoryCommand::WatchAll(ticket) => {
            router.temporary.watch_all(from, turn.events);
            router.cx.answer(from, ticket, Ok(()), turn);
        }
        AdvisoryCommand::Confirm(count) => router.temporary.confirm(from, count),
    }
}

/// Publishes the end of a closed connection, and ends its watches.
pub(crate) fn advise_of_disconnection(
    router: &mut Router,
    client: ConnectionId,
    turn: &mut Turn<'_>,
) {
    router.temporary.forget(client);
    withdraw(router, (client, None), turn);
}

/// Publishes the end of a consumer, if it was announced.
pub(crate) fn advise_of_closed_consumer(
    router: &mut Router,
    key: ConsumerKey,
    turn: &mut Turn<'_>,
) {
    withdraw(router, (key.0, Some(key.1)), turn);
}

/// Publishes that a consumer is slow, if it was announced.
pub(crate) fn advise_of_slow_consumer(router: &mut Router, key: ConsumerKey, turn: &mut Turn<'_>) {
    let presence = router.presences.get((key.0, Some(key.1)));
    if let Some(slow) = presence.and_then(|presence| presence.slow.clone()) {
        publish(router, slow, Some(key.0), turn);
    }
}

/// Sends the first consumer of a non-durable advisory subscription the connections, consumers and destinations that
/// exist, as ActiveMQ Classic does.
pub(crate) fn replay_advisories(router: &mut Router, id: QueueId, turn: &mut Turn<'_>) {
    let queue = router.cx.state.queues.get(id).filter(|queue| {
        queue.address.starts_with(PREFIX) && !queue.durable && queue.consumers.len() == 1
    });
    let Some(queue) = queue.filter(|_| !router.presences.is_empty()) else {
        return;
    };
    let syntax = &router.cx.settings.wildcard;
    let matches = |topic: &str| syntax.matches(&queue.address, topic);
    let present = router.presences.on(matches);
    let present = present.map(|(subject, presence)| {
        let advisory = counted(router, subject, presence.opened.clone());
        (advisory, Some(subject.0))
    });
    let existing = destinations(router, |kind| matches(destination_topic(kind)));
    let existing = existing.map(|(kind, name)| {
        let owner = router.cx.state.queues.named(&name).and_then(|it| it.owner);
        (
            destination_advisory(router, kind, &name, false, owner),
            owner,
        )
    });
    // One more than fits, so that the loss is logged.
    let all = present.chain(existing).take(BACKLOG_MAX as usize + 1);
    for (advisory, origin) in Vec::from_iter(all) {
        publish_to(router, &[id], advisory, origin, turn);
    }
}

/// Records and publishes the creation of a queue that is a temporary destination.
pub(super) fn advise_of_temporary(router: &mut Router, id: QueueId, turn: &mut Turn<'_>) {
    let queue = router.cx.state.queues.get(id);
    let Some(queue) = queue.filter(|queue| *queue.name() == queue.address) else {
        return;
    };
    let kind = match queue.routing() {
        RoutingType::Anycast => ReplyKind::TemporaryQueue,
        RoutingType::Multicast => ReplyKind::TemporaryTopic,
    };
    let (name, owner) = (queue.name().clone(), queue.owner);
    if router.temporary.add(kind, &name, turn.events) {
        advise_of_destination(router, kind, &name, false, owner, turn);
    }
}

/// Publishes that a queue was created or is about to be deleted, if it is a destination.
pub(super) fn advise_of_queue(
    router: &mut Router,
    from: Option<ConnectionId>,
    id: QueueId,
    is_deleted: bool,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = router.cx.state.queues.get(id) else {
        return;
    };
    if is_deleted && let Some(kind) = router.temporary.remove(queue.name(), turn.events) {
        let name = queue.name().clone();
        advise_of_destination(router, kind, &name, true, from, turn);
    } else if !router.presences.is_empty()
        && let Some(name) = queue_destination(queue)
    {
        advise_of_destination(router, ReplyKind::Queue, &name, is_deleted, from, turn);
    }
}

/// Publishes that an address was created or deleted, if it is a topic.
pub(super) fn advise_of_address(
    router: &mut Router,
    from: Option<ConnectionId>,
    address: &AddressRecord,
    is_deleted: bool,
    turn: &mut Turn<'_>,
) {
    if is_topic(address) {
        advise_of_destination(
            router,
            ReplyKind::Topic,
            &address.name,
            is_deleted,
            from,
            turn,
        );
    }
}

fn advise_of_destination(
    router: &mut Router,
    kind: ReplyKind,
    name: &str,
    is_deleted: bool,
    from: Option<ConnectionId>,
    turn: &mut Turn<'_>,
) {
    let addresses = &router.cx.state.addresses;
    if !router.presences.is_empty() && addresses.has_queues_for(destination_topic(kind)) {
        let advisory = destination_advisory(router, kind, name, is_deleted, from);
        publish(router, advisory, from, turn);
    }
}

fn destination_advisory(
    router: &Router,
    kind: ReplyKind,
    name: &str,
    is_deleted: bool,
    from: Option<ConnectionId>,
) -> Message {
    let mut properties = PropertiesBuilder::default();
    let destination = format!("{}{name}", kind.prefix());
    properties.push(advisory::DESTINATION, Value::Text(&destination));
    properties.push(advisory::DELETED, Value::Boolean(is_deleted));
    if let Some(id) = from.and_then(|from| router.presences.connection_id(from)) {
        properties.push(CONNECTION_CLIENT_ID, Value::Text(id));
    }
    let mut message = Message::new(destination_topic(kind).into(), Kind::Default, Bytes::new());
    message.priority = 0;
    message.properties = properties.finish();
    message
}

/// The existing destinations of the wanted kinds.
fn destinations(
    router: &Router,
    is_wanted: impl Fn(ReplyKind) -> bool,
) -> impl Iterator<Item = (ReplyKind, Arc<str>)> {
    let state = &router.cx.state;
    let queues = is_wanted(ReplyKind::Queue).then(|| state.queues.iter());
    let queues = queues.into_iter().flatten().filter_map(queue_destination);
    let topics = is_wanted(ReplyKind::Topic).then(|| state.addresses.iter());
    let topics = topics.into_iter().flatten().map(|address| &address.record);
    let topics = topics.filter(|address| is_topic(address));
    let kinds = [ReplyKind::TemporaryQueue, ReplyKind::TemporaryTopic];
    let temporary = kinds.into_iter().filter(move |kind| is_wanted(*kind));
    let temporary = temporary.flat_map(|kind| {
        router
            .temporary
            .destinations()
            .filter(move |it| it.0 == kind)
    });
    (queues.map(|name| (ReplyKind::Queue, name)))
        .chain(topics.map(|address| (ReplyKind::Topic, address.name.clone())))
        .chain(temporary.map(|(kind, name)| (kind, name.clone())))
}

fn announce(router: &mut Router, subject: Subject, presence: Box<Presence>, turn: &mut Turn<'_>) {
    withdraw(router, subject, turn);
    let opened = presence.opened.clone();
    router.presences.insert(subject, presence);
    publish(
        router,
        counted(router, subject, opened),
        Some(subject.0),
        turn,
    );
}

fn withdraw(router: &mut Router, subject: Subject, turn: &mut Turn<'_>) {
    if let Some(presence) = router.presences.remove(subject) {
        let closed = counted(router, subject, presence.closed);
        publish(router, closed, Some(subject.0), turn);
    }
}

/// Adds the number of consumers to an advisory about one of them.
fn counted(router: &Router, subject: Subject, mut advisory: Message) -> Message {
    if subject.1.is_some() {
        let count = router.presences.count(&advisory.address);
        let count = Value::Int(i32::try_from(count).unwrap_or(i32::MAX));
        let mut properties = advisory.properties.without(&[advisory::CONSUMER_COUNT]);
        properties.push(advisory::CONSUMER_COUNT, count);
        advisory.properties = properties.finish();
    }
    advisory
}

fn publish(
    router: &mut Router,
    advisory: Message,
    origin: Option<ConnectionId>,
    turn: &mut Turn<'_>,
) {
    let addresses = router.cx.state.addresses.matching(&advisory.address);
    let addresses = addresses.filter(|address| address.record.name.starts_with(PREFIX));
    let queues = Vec::from_iter(addresses.flat_map(|address| &address.queues).copied());
    publish_to(router, &queues, advisory, origin, turn);
}

/// Puts an advisory on those of the queues that accept it and have room.
fn publish_to(
    router: &mut Router,
    queues: &[QueueId],
    mut advisory: Message,
    origin: Option<ConnectionId>,
    turn: &mut Turn<'_>,
) {
    advisory.durable = false;
    advisory.timestamp = turn.now.wall;
    let mut chosen = Vec::new();
    for id in queues {
        let Some(queue) = router.cx.state.queues.get(*id) else {
            continue;
        };
        let is_local = origin.is_some() && queue.no_local_of == origin;
        let is_subscription = queue.routing() == RoutingType::Multicast;
        if is_local || !is_subscription || !queue.accepts(&advisory, || None) {
            continue;
        }
        let address = queue.address_id();
        if router.cx.state.message_count(*id) < BACKLOG_MAX {
            chosen.push(*id);
        } else {
            note_dropped(&mut router.cx, address, None, turn);
        }
    }
    if chosen.is_empty() {
        return;
    }
    let routed = router.route_onto(advisory, &chosen, 0, turn);
    let mut unit = Unit::new();
    routed.records(&mut unit);
    router.cx.commit(None, &unit, false, turn);
    router.enqueue_routed(None, routed, turn);
}

fn mark_internal(router: &mut Router, key: ConsumerKey) {
    let queue = router.cx.queue_of(key);
    let queue = queue.and_then(|id| router.cx.state.queues.get_mut(id));
    let Some(queue) = queue.filter(|queue| queue.address.starts_with(PREFIX)) else {
        return;
    };
    queue.internal = true;
    if let Some(address) = router.cx.state.addresses.get_mut(queue.address_id()) {
        address.internal = true;
    }
}

/// The name under which clients reach a durable anycast queue.
fn queue_destination(queue: &Queue) -> Option<Arc<str>> {
    let is_destination = queue.durable && queue.routing() == RoutingType::Anycast;
    (is_destination && !is_retroactive(queue.name())).then(|| {
        match *queue.name() == queue.address {
            true => queue.name().clone(),
            false => format!("{}{QUALIFIER}{}", queue.address, queue.name()).into(),
        }
    })
}

/// Whether an address is a topic that clients use: multicast, and neither temporary nor the broker's own.
fn is_topic(address: &AddressRecord) -> bool {
    let name = &address.name;
    address.multicast && !address.temporary && !name.starts_with(PREFIX) && !is_retroactive(name)
}
