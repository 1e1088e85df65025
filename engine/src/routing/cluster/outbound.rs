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
use hind_model::advisory;
use hind_model::event::Event;
use hind_model::id::{MessageId, QueueId};
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use smallvec::SmallVec;

use super::redistribute::note_local_change;
use crate::cluster::feed::{Feed, ListPosition};
use crate::cluster::notification::{
    Announcement, BINDING_ADDED, BINDING_REMOVED, BINDING_UPDATED, CONSUMER_CREATED, Lifetime,
    RESET, RESET_COMPLETE, TYPE,
};
use crate::context::Context;
use crate::queue::Queue;
use crate::queue::consumer::Consumer;
use crate::routing::bindings::RESERVED;
use crate::routing::{Routed, Router};
use crate::settings::ClusteredSettings;
use crate::turn::Turn;

/// The list pauses while this many notifications wait on a feed's queue.
const LIST_WINDOW: usize = 4_096;
/// The connection of a member is closed when this many notifications wait for it. It gets a new list when it reconnects.
const BACKLOG_MAX: usize = 262_144;
/// The [work](crate::work) of filtering and enqueuing a notification for one feed.
const NOTIFICATION: u64 = 8;
/// The work of building a notification of a list, which no other feed shares.
const LIST_ENTRY: u64 = 20;

/// The queues of the feeds that get a notification.
type Recipients = SmallVec<[QueueId; 8]>;

/// Whether the queues of an address are shared in the cluster. The broker's own addresses exist on each node by themselves.
pub(super) fn is_announced(settings: &ClusteredSettings, address: &str) -> bool {
    let management = &settings.management;
    let own: [&str; 5] = [
        &settings.cluster.internal_prefix,
        &management.address,
        &management.notification_address,
        advisory::PREFIX,
        RESERVED,
    ];
    !own.iter()
        .any(|own| !own.is_empty() && address.starts_with(own))
}

/// The address of an anycast queue, and the name of a multicast one.
pub(crate) fn routing_name(queue: &Queue) -> &Arc<str> {
    match queue.routing() {
        RoutingType::Anycast => &queue.address,
        RoutingType::Multicast => queue.name(),
    }
}

/// The name of a local queue in the cluster.
pub(crate) fn cluster_name(cx: &Context, queue: &Queue) -> Arc<str> {
    [&**queue.name(), &*cx.node_id].concat().into()
}

/// What the members are told of a local queue; `None` if it is not shared, or there is no feed.
pub(crate) fn announcement_of(router: &Router, id: QueueId) -> Option<Announcement> {
    if router.cluster.feeds.is_empty() {
        return None;
    }
    let cx = &router.cx;
    let queue = cx.state.queues.get(id);
    let queue = queue.filter(|queue| is_announced(&cx.settings, &queue.address))?;
    let lifetime = match cx.state.addresses.get(queue.address_id())?.record.temporary {
        _ if queue.durable => Lifetime::Durable,
        true => Lifetime::Temporary,
        false => Lifetime::NonDurable,
    };
    Some(Announcement {
        address: queue.address.clone(),
        cluster_name: cluster_name(cx, queue),
        routing_name: routing_name(queue).clone(),
        filter: queue.record.filter.clone(),
        id: id.0,
        distance: 0,
        routing: Some(queue.routing()),
        lifetime: Some(lifetime),
    })
}

/// Tells the members that the filter, routing type or durability of a local queue may have changed.
pub(crate) fn announce_update(router: &mut Router, id: QueueId, turn: &mut Turn<'_>) {
    note_local_change(router, id, false);
    announce_queue(router, id, BINDING_UPDATED, turn);
}

/// Tells the members that a local queue was added or updated.
pub(crate) fn announce_queue(router: &mut Router, id: QueueId, kind: &str, turn: &mut Turn<'_>) {
    if let Some(announced) = announcement_of(router, id) {
        let to = followers(router, ListPosition::Local(id), 0);
        send(router, &to, kind, announced.binding_properties(), turn);
    }
}

/// Tells the members that a local queue was deleted, after the record of that: they must not stop routing to a queue that
/// returns after a crash. `announced` is from before the deletion.
pub(crate) fn announce_removal(
    router: &mut Router,
    id: QueueId,
    announced: Option<Announcement>,
    turn: &mut Turn<'_>,
) {
    router.cluster.feeds.retain(|feed| feed.queue != id);
    if let Some(announced) = announced {
        let to = followers(router, ListPosition::Local(id), 0);
        send(
            router,
            &to,
            BINDING_REMOVED,
            announced.binding_properties(),
            turn,
        );
    }
}

/// Tells the members that a consumer of a local queue was created or closed. `selector` is empty for none.
pub(crate) fn announce_consumer(
    router: &mut Router,
    queue: QueueId,
    kind: &str,
    selector: &str,
    turn: &mut Turn<'_>,
) {
    if let Some(announced) = announcement_of(router, queue) {
        let to = followers(router, ListPosition::Local(queue), 0);
        send(
            router,
            &to,
            kind,
            announced.consumer_properties(selector),
            turn,
        );
    }
}

/// Sends a notification that is about no binding to every member whose filter takes it. That needs the properties
/// `_AMQ_Address` and `_AMQ_Distance`.
pub(crate) fn notify_members(
    router: &mut Router,
    kind: &str,
    properties: PropertiesBuilder,
    turn: &mut Turn<'_>,
) {
    let to = followers(router, ListPosition::START, 0);
    send(router, &to, kind, properties, turn);
}

/// Passes on a change of a remote binding or, with a selector, of one of its consumers.
pub(super) fn pass_on(
    router: &mut Router,
    id: QueueId,
    kind: &str,
    selector: Option<&str>,
    turn: &mut Turn<'_>,
) {
    router.cx.spend(1);
    let Some(binding) = router.cluster.bindings.get(id) else {
        return;
    };
    let to = followers(router, ListPosition::Remote(id), binding.distance());
    let observed = router.cx.notification_address();
    if to.is_empty() && observed.is_none() || !router.cluster.bindings.is_nearest(binding) {
        return;
    }
    let announced = binding.passed_on();
    let properties = || match selector {
        Some(selector) => announced.consumer_properties(selector),
        None => announced.binding_properties(),
    };
    send(router, &to, kind, properties(), turn);
    if let Some(address) = observed {
        router.cx.spend(NOTIFICATION);
        router.notify(address, kind, properties(), turn);
    }
}

/// Passes on that a remote queue has appeared, has vanished, or is reached by another path than `former`. A receiver
/// replaces a binding by the next one of its cluster name, so it routes to the queue throughout.
pub(super) fn pass_on_path_change(
    router: &mut Router,
    cluster_name: &str,
    former: Option<Announcement>,
    turn: &mut Turn<'_>,
) {
    let nearest = router.cluster.bindings.nearest(cluster_name);
    if nearest.map(|it| it.id.0) == former.as_ref().map(|it| it.id) {
        return;
    }
    let mut replaced = Recipients::new();
    let has_vanished = nearest.is_none();
    if let Some(nearest) = nearest {
        let (id, selectors) = (nearest.id, Vec::from_iter(nearest.consumers.selectors()));
        replaced = followers(router, ListPosition::Remote(id), nearest.distance());
        pass_on(router, id, BINDING_ADDED, None, turn);
        for selector in selectors {
            pass_on(router, id, CONSUMER_CREATED, Some(&selector), turn);
        }
    }
    let Some(former) = former else {
        return;
    };
    let mut to = followers(
        router,
        ListPosition::Remote(QueueId(former.id)),
        former.distance,
    );
    to.retain(|queue| !replaced.contains(queue));
    send(
        router,
        &to,
        BINDING_REMOVED,
        former.binding_properties(),
        turn,
    );
    if let Some(address) = router.cx.notification_address().filter(|_| has_vanished) {
        router.notify(address, BINDING_REMOVED, former.binding_properties(), turn);
    }
}

/// Makes a member's new queue on the notification address one that only its feed writes to, without the queue defaults of
/// the address settings.
pub(crate) fn reserve_for_feed(cx: &mut Context, id: QueueId) {
    let notifications = &cx.settings.management.notification_address;
    let queue = cx.state.queues.get_mut(id);
    let Some(queue) = queue.filter(|it| !it.durable && it.address == *notifications) else {
        return;
    };
    queue.is_unroutable = true;
    let mut record = queue.record.clone();
    record.options = QueueOptions::default().to_record();
    cx.state.put_queue(record, false);
}

/// Starts the list of all bindings and consumers on a queue (`sendQueueInfoToQueue`).
pub(crate) fn begin_list(router: &mut Router, id: QueueId, turn: &mut Turn<'_>) {
    // With security disabled, a member is known only by the name of its queue.
    let queue = router.cx.state.queues.get(id);
    if queue.is_some_and(|it| it.name().starts_with("notif.")) {
        reserve_for_feed(&mut router.cx, id);
    }
    let Some(queue) = router.cx.state.queues.get(id) else {
        return;
    };
    let feed = Feed::new(id, &queue.record.filter, queue.is_unroutable);
    router.cluster.feeds.retain(|feed| feed.queue != id);
    router.cluster.feeds.push(feed);
    send_mark(router, id, RESET, turn);
}

/// The index of a feed whose list can continue.
fn next_to_list(router: &Router) -> Option<usize> {
    router.cluster.feeds.iter().position(|feed| {
        let queue = || router.cx.state.queues.get(feed.queue);
        feed.position != ListPosition::End && queue().is_some_and(|it| it.len() < LIST_WINDOW)
    })
}

/// Whether [`continue_lists`] has work.
pub(crate) fn can_list(router: &Router) -> bool {
    next_to_list(router).is_some()
}

/// Continues the lists until they or the work budget end.
pub(crate) fn continue_lists(router: &mut Router, turn: &mut Turn<'_>) {
    while !router.cx.is_exhausted()
        && let Some(index) = next_to_list(router)
    {
        router.cx.spend(1);
        let position = next_position(router, &router.cluster.feeds[index]);
        let feed = &mut router.cluster.feeds[index];
        feed.position = position;
        let (queue, follows_changes) = (feed.queue, feed.follows_changes);
        if let Some((announced, selectors)) = list_entry(router, position) {
            router.cx.spend(LIST_ENTRY);
            let to = [queue];
            send(
                router,
                &to,
                BINDING_ADDED,
                announced.binding_properties(),
                turn,
            );
            for selector in selectors {
                let properties = announced.consumer_properties(&selector);
                send(router, &to, CONSUMER_CREATED, properties, turn);
            }
        } else if position == ListPosition::End {
            send_mark(router, queue, RESET_COMPLETE, turn);
            if !follows_changes {
                router.cluster.feeds.retain(|feed| feed.queue != queue);
            }
        }
    }
}

fn next_position(router: &Router, feed: &Feed) -> ListPosition {
    let remote = |after| match router.cluster.bindings.next_after(after) {
        Some(binding) if feed.max_hops > 1 => ListPosition::Remote(binding.id),
        _ => ListPosition::End,
    };
    match feed.position {
        ListPosition::Local(after) => match router.cx.state.queues.next_after(after) {
            Some(queue) => ListPosition::Local(queue.id()),
            None => remote(QueueId(0)),
        },
        ListPosition::Remote(after) => remote(after),
        ListPosition::End => ListPosition::End,
    }
}

/// The binding at a position and the selectors of its consumers, if the list includes it.
fn list_entry(router: &Router, position: ListPosition) -> Option<(Announcement, Vec<Arc<str>>)> {
    match position {
        ListPosition::Local(id) => {
            let announced = announcement_of(router, id)?;
            let consumers = router.cx.state.queues.get(id)?.consumers.iter();
            // As in Artemis, a bridge is not announced.
            let consumers = consumers.filter(|(key, _)| !router.cx.is_outgoing(key.0));
            Some((
                announced,
                consumers.map(|(_, it)| selector_of(it)).collect(),
            ))
        }
        ListPosition::Remote(id) => {
            let bindings = &router.cluster.bindings;
            let binding = bindings.get(id).filter(|it| bindings.is_nearest(it))?;
            Some((binding.passed_on(), binding.consumers.selectors().collect()))
        }
        ListPosition::End => None,
    }
}

/// The text of a consumer's selector; empty for none.
pub(crate) fn selector_of(consumer: &Consumer) -> Arc<str> {
    let selector = consumer.selector.as_ref();
    selector.map(|it| it.text().into()).unwrap_or_default()
}

/// The queues of the feeds that follow the binding at this position and distance.
fn followers(router: &Router, position: ListPosition, distance: u32) -> Recipients {
    let feeds = router.cluster.feeds.iter();
    let feeds = feeds.filter(|feed| feed.follows(position, distance));
    feeds.map(|feed| feed.queue).collect()
}

/// Puts a notification on those of the queues whose filter takes it.
fn send(
    router: &mut Router,
    queues: &[QueueId],
    kind: &str,
    mut properties: PropertiesBuilder,
    turn: &mut Turn<'_>,
) {
    if queues.is_empty() {
        return;
    }
    properties.push(TYPE, Value::Text(kind));
    let message = new_message(&mut router.cx, properties, turn);
    for id in queues {
        router.cx.spend(NOTIFICATION);
        let Some(queue) = router.cx.state.queues.get(*id) else {
            continue;
        };
        if queue.len() >= BACKLOG_MAX {
            let owner = queue.owner.map(|owner| (owner, Event::Stopping));
            turn.events.extend(owner);
            router.cluster.feeds.retain(|feed| feed.queue != *id);
        } else if queue.filter.as_ref().is_none_or(|it| it.matches(&*message)) {
            router.enqueue_routed(None, Routed::in_memory(message.clone(), *id, false), turn);
        }
    }
}

/// Puts the message that begins or ends a list on a queue, whatever its filter.
fn send_mark(router: &mut Router, queue: QueueId, mark: &str, turn: &mut Turn<'_>) {
    let mut properties = PropertiesBuilder::default();
    properties.push(mark, Value::Boolean(true));
    let message = new_message(&mut router.cx, properties, turn);
    router.enqueue_routed(None, Routed::in_memory(message, queue, false), turn);
}

fn new_message(
    cx: &mut Context,
    properties: PropertiesBuilder,
    turn: &mut Turn<'_>,
) -> Arc<Message> {
    let address = cx.settings.management.notification_address.clone();
    let mut message = Message::new(address, Kind::Default, Bytes::new());
    message.id = MessageId(cx.new_id(turn));
    message.durable = false;
    message.priority = 0;
    message.timestamp = turn.now.wall;
    message.properties = properties.finish();
    message.into()
}
