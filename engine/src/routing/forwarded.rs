// SPDX-License-Identifier: Apache-2.0
//! Messages with forwarding headers: from a cluster member, a bridge, a node that scales down, or `artemis data imp`.
//!
//! This module decides which headers count, and leaves in [`ROUTE_TO`] only ids that [routing](super::named) may follow.
//! A member's message has been acknowledged to its producer, so it is not refused or dropped because a queue is gone.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, QueueId, SessionId};
use hind_model::message::properties::{
    ACKNOWLEDGE_ON, BRIDGE_DUPLICATE_ID, FEDERATED_FROM, MOVED, ROUTE_TO, ROUTED_ANYCAST,
    SCALE_DOWN_TO, is_forwarding_header,
};
use hind_model::message::{Message, PropertiesBuilder, Value};
use hind_model::ordered::OrderedMap;
use hind_model::site::LinkStamp;
use hind_model::time::Instant;

use super::cluster::delivery_count;
use super::cluster::relay::{relay, relayed_from};
use super::named::{ids_in, reaches};
use super::origin::{Duplicates, Origin};
use super::plan::Plan;
use super::plan::choose::takes;
use super::sender::Sender;
use super::target::check_sender;
use super::undelivered::{Undeliverable, dead_copy_of};
use super::{Router, Target, bridge_id, link_id};
use crate::bindings::ensure_address;
use crate::cluster::Cluster;
use crate::fate::DeadReason;
use crate::incident::Incident;
use crate::journal::record::Record;
use crate::keys::SessionKey;
use crate::notice::Notice;
use crate::queue::Queue;
use crate::queue::naming::former_name;
use crate::state::State;
use crate::store::Store;
use crate::store::chosen::Named;
use crate::store::commit::Change;
use crate::store::received_sends::SendId;
use crate::turn::{Turn, Unit};

/// Whether a message must pass through this module.
#[inline]
pub(crate) fn has_headers(message: &Message) -> bool {
    message.properties.has_forwarding_headers()
}

/// Checks, routes and stores a message that [`has_headers`] and is not part of a transaction. The reply to a duplicate waits
/// until the original is as safe as a confirmed message.
pub(crate) fn receive(
    router: &mut Router<'_>,
    mut sender: Sender<'_>,
    mut send: Send,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let Sender { from, session, .. } = sender;
    check_sender(router.store, router.clients, from, session, &send)?;
    if LinkStamp::of(&send.message).is_some() {
        return receive_from_site(router, sender, send, turn);
    }
    let Some(mut unit) = bridge_id::remember(
        router.store,
        router.clients,
        from,
        session,
        &send.message,
        turn,
    )?
    else {
        router.store.wait_for_original(from, turn);
        return Ok(());
    };
    if sender.origin == Origin::Bridge {
        check_routing_type(router, &send)?;
    }
    if !router.clients.acts_as_member(router.store, from, session) {
        restrict(router.store.state(), &mut send.message, true);
        return router.send(&sender, send, &mut unit, turn);
    }
    if let Some(source) = relayed_from(router.store.settings(), &send.message) {
        relay(router, from, &send.message, source, unit, turn);
        return Ok(());
    }
    sender.attempts = delivery_count::arriving(router.store, &send.message);
    sender.is_moved = send.message.properties.get(MOVED).is_some();
    sender.send_id = SendId::of(&send.message);
    let former = sender
        .is_moved
        .then(|| former_name(&send.message))
        .flatten();
    let mut sender = Sender {
        former_name: former.as_ref(),
        ..sender
    };
    let Some(named) = resolve(router, from, session, &mut send, turn) else {
        return router.send(&sender, send, &mut unit, turn);
    };
    let address = match named {
        Resolved::Queues => address_of(router, &send.message, turn),
        Resolved::Federated => {
            router.store.write(Some(from), &unit, true, turn);
            return Ok(());
        }
        Resolved::Unwanted => {
            count_unrouted(router.store, &send.message, turn.now.monotonic);
            router.store.write(Some(from), &unit, true, turn);
            return Ok(());
        }
        Resolved::Nowhere => {
            dead_letter(router, from, &send, unit, turn);
            return Ok(());
        }
    };
    if router.store.drops(address) {
        let named = ids_in(&send.message, ROUTE_TO).unwrap_or_default();
        (router.cluster).announce_dropping(router.store, &named, turn);
    }
    // The first node has checked the producer's duplicate id.
    sender.duplicates = Duplicates::Remember;
    router.send_to(Target::address(address), &sender, send, &mut unit, turn)
}

/// As [`receive`], for a message that has a [`LinkStamp`].
fn receive_from_site(
    router: &mut Router<'_>,
    mut sender: Sender<'_>,
    send: Send,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let caller = SessionKey::new(sender.from, sender.session);
    let stamp = LinkStamp::of(&send.message).ok_or(Refusal::Unknown("stamp of a link"))?;
    let Some(mut unit) = link_id::remember(
        router.store,
        router.clients,
        caller,
        &send.message,
        stamp,
        turn,
    ) else {
        router.store.wait_for_original(caller.connection, turn);
        return Ok(());
    };
    // Far from the end of the range, to which redelivery adds.
    sender.attempts = stamp.attempts.min(u32::MAX / 2);
    if send.message.durable {
        return router.send_from_site(sender, send, &mut unit, turn);
    }
    // A restart loses the message, so its id needs no journal.
    router.send_from_site(sender, send, &mut Unit::new(), turn)?;
    for record in &unit {
        match record {
            Record::DuplicateId(_) => router.store.state_mut().apply(record, turn.storage.live()),
            _ => router
                .store
                .write(None, std::slice::from_ref(record), false, turn),
        }
    }
    Ok(())
}

/// Refuses a link's multicast message for an anycast address. It would add that routing type to the address, and reach no queue.
fn check_routing_type(router: &Router<'_>, send: &Send) -> Result<(), Refusal> {
    let address = router.store.addresses().named(&send.message.address);
    let anycast = address.filter(|it| it.record.anycast && !it.record.multicast);
    let Some(address) = anycast.filter(|_| send.routing == Some(RoutingType::Multicast)) else {
        return Ok(());
    };
    let (name, settings) = (&address.record.name, &address.settings);
    let is_dead_lettered =
        settings.send_to_dla_on_no_route && settings.dead_letter_address.is_some();
    match is_dead_lettered
        || router
            .own
            .diverts
            .of(name)
            .iter()
            .any(|it| it.accepts(&send.message))
    {
        true => Ok(()),
        false => Err(Refusal::RoutingTypeMismatch(Arc::clone(name))),
    }
}

/// Prepares a message that [`has_headers`] for its transaction. No bridge sends in one, so its duplicate id is ignored.
///
/// Returns the local queues in [`ACKNOWLEDGE_ON`], which the message no longer names, and whether it goes anywhere else.
pub(crate) fn prepare_for_transaction(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    send: &mut Send,
    turn: &mut Turn<'_>,
) -> (Named, bool) {
    if !router.clients.acts_as_member(router.store, from, session) {
        restrict(router.store.state(), &mut send.message, false);
        return (Named::new(), true);
    }
    let mut acknowledged = ids_in(&send.message, ACKNOWLEDGE_ON).unwrap_or_default();
    resolve(router, from, session, send, turn);
    let mut named = ids_in(&send.message, ROUTE_TO);
    let is_named = |id: &QueueId| {
        named
            .as_ref()
            .is_some_and(|it| it.binary_search(id).is_ok())
    };
    acknowledged.retain(|id| is_named(id) && router.store.queue(*id).is_some());
    if let Some(named) = &mut named {
        named.retain(|id| acknowledged.binary_search(id).is_err());
    }
    set_headers(&mut send.message, named.as_deref(), false);
    let is_sent = acknowledged.is_empty() || named.is_some_and(|named| !named.is_empty());
    (acknowledged, is_sent)
}

/// Removes what an ordinary user may not ask for. Such a user may name queues of the message's own address.
fn restrict(state: &State, message: &mut Arc<Message>, keeps_id: bool) {
    let is_other =
        |name: &[u8]| name != BRIDGE_DUPLICATE_ID.as_bytes() && is_forwarding_header(name);
    if keeps_id && !message.properties.has_name(is_other) {
        return;
    }
    let mut named = ids_in(message, ROUTE_TO);
    if let Some(named) = &mut named {
        let address = split_fqqn(&message.address).0;
        named.retain(|id| {
            state
                .queues()
                .get(*id)
                .is_some_and(|it| **it.address_name() == *address)
        });
    }
    set_headers(message, named.as_deref(), keeps_id);
}

/// Replaces the forwarding headers by these queue ids and, with `keeps_id`, the duplicate id.
pub(super) fn set_headers(message: &mut Arc<Message>, named: Option<&[QueueId]>, keeps_id: bool) {
    let mut properties = PropertiesBuilder::with_capacity(message.properties.encoded().len());
    if let Some(named) = named {
        let ids: Vec<u8> = named.iter().flat_map(|id| id.0.to_be_bytes()).collect();
        properties.push(ROUTE_TO, Value::Bytes(&ids));
    }
    properties.extend(&message.properties, |name| {
        !is_forwarding_header(name) || keeps_id && name == BRIDGE_DUPLICATE_ID.as_bytes()
    });
    Arc::make_mut(message).properties = properties.finish();
}

/// What has become of the queues that a member has named.
#[derive(Clone, Copy, Debug)]
enum Resolved {
    /// The message names at least one queue that exists.
    Queues,
    /// They were subscriptions or temporary queues, and have ended. Or they have a newer last value.
    Unwanted,
    /// Each gets the message by a federation of this node.
    Federated,
    /// An anycast queue is gone, and no other can take its place.
    Nowhere,
}

/// Makes [`ROUTE_TO`] name the queues that get a member's message. `None`: the member has named none.
fn resolve(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    send: &mut Send,
    turn: &mut Turn<'_>,
) -> Option<Resolved> {
    let message = &*send.message;
    let (mut found, is_complete) = match ids_in(message, ROUTE_TO) {
        Some(mut named) => {
            let count = named.len();
            router.store.spend_each(count);
            named.retain(|id| routing_of(router.store, router.cluster, message, *id).is_some());
            if named.len() == count && count > 0 {
                if is_outdated(router.store.state(), message, &named) {
                    return Some(Resolved::Unwanted);
                }
                named.retain(|id| !is_federated_here(router, message, *id));
                if named.len() < count {
                    set_headers(&mut send.message, Some(&named), true);
                }
                return Some(if named.is_empty() {
                    Resolved::Federated
                } else {
                    Resolved::Queues
                });
            }
            let all = ids_in(message, ROUTE_TO).into_iter().flatten();
            let (state, mut unknown) = (router.store.state(), Vec::new());
            for id in all.filter(|id| {
                state.queues().get(*id).is_none() && router.cluster.bindings.get(*id).is_none()
            }) {
                match router.cluster.substitute_for_drained(state, id, message) {
                    Some(other) => named.push(other),
                    None => unknown.push(id),
                }
            }
            router.keep_forwarded(from, message, unknown, turn);
            (named, false)
        }
        None => bindings_of_third_node(router.cluster, message, &ids_in(message, SCALE_DOWN_TO)?),
    };
    let is_anycast = |id: &QueueId| {
        routing_of(router.store, router.cluster, message, *id) == Some(RoutingType::Anycast)
    };
    let needs_queue =
        !is_complete && !found.iter().any(is_anycast) && was_anycast(router.store.state(), send);
    if needs_queue {
        found.extend(substitute(router, from, session, send, turn));
    }
    set_headers(&mut send.message, Some(&found), true);
    Some(match (found.is_empty(), needs_queue) {
        (false, _) => Resolved::Queues,
        (true, false) => Resolved::Unwanted,
        (true, true) => Resolved::Nowhere,
    })
}

/// Whether a subscription gets a message that another node has federated by a link of this node too. One that is shared with other
/// nodes keeps both: this node may give its own copy to one of them.
fn is_federated_here(router: &Router<'_>, message: &Message, id: QueueId) -> bool {
    let header = (!router.clients.federated.is_empty())
        .then(|| message.properties.get(FEDERATED_FROM))
        .flatten();
    let is_alone = |it: &Queue| {
        router
            .cluster
            .bindings
            .namesakes(it.address_name(), it.name())
            .is_none()
    };
    matches!(header, Some(Value::Bytes(header)) if router.clients.federated.brings_too(header, id))
        && router.store.queue(id).is_some_and(is_alone)
}

/// Whether a message has waited on another node while each of its queues here has got a newer last value.
fn is_outdated(state: &State, message: &Message, queues: &[QueueId]) -> bool {
    let is_newer = |current: &Message| match (current.timestamp, message.timestamp) {
        // Without timestamps, a queue that scales down leaves the value here. A store-and-forward queue may bring a series.
        (0, _) | (_, 0) => message.properties.get(ROUTED_ANYCAST).is_none(),
        (here, moved) => here > moved,
    };
    let current = |id: &QueueId| state.queues().get(*id)?.last_value_of(message);
    let has_newer = |id| current(id).is_some_and(is_newer);
    queues.iter().all(has_newer) && message.properties.get(MOVED).is_some()
}

/// The routing type of the local or remote queue with this id, if the message's address reaches it. Artemis does not
/// announce that of its queues; they count as anycast, so that the message gets no second queue.
fn routing_of(
    store: &Store,
    cluster: &Cluster,
    message: &Message,
    id: QueueId,
) -> Option<RoutingType> {
    let local = store.queue(id);
    // Other nodes do not know that a subscription takes no messages at present. One that it already had on another node stays in it.
    let is_moved = || message.properties.get(MOVED).is_some();
    let local = local.filter(|it| {
        it.is_open() || it.routing() == RoutingType::Anycast || !it.is_unroutable() && is_moved()
    });
    let (address, routing) = local
        .map(|it| (it.address_name(), Some(it.routing())))
        .or_else(|| {
            let announced = &cluster.bindings.get(id)?.announced;
            Some((&announced.address, announced.routing))
        })?;
    reaches(store.settings(), message, address).then(|| routing.unwrap_or(RoutingType::Anycast))
}

/// The remote bindings for the ids that a third node has given its queues, and whether each id has one. Artemis does
/// not name that node, so the first queue with the id that the address reaches is taken.
fn bindings_of_third_node(cluster: &Cluster, message: &Message, ids: &[QueueId]) -> (Named, bool) {
    let (bindings, address) = (&cluster.bindings, split_fqqn(&message.address).0.into());
    let mut found = OrderedMap::new();
    for binding in bindings
        .matching_queues(&address)
        .flat_map(|(_, it)| bindings.of(it))
    {
        let theirs = QueueId(binding.announced.id);
        if ids.binary_search(&theirs).is_ok() {
            found.entry(theirs).or_insert(binding.id);
        }
    }
    let is_complete = found.len() == ids.len();
    (found.into_values().collect(), is_complete)
}

/// Whether a queue that is gone was anycast. Hind says so; for Artemis the message and the address must tell.
fn was_anycast(state: &State, send: &Send) -> bool {
    let message = &*send.message;
    if let Some(Value::Boolean(is_anycast)) = message.properties.get(ROUTED_ANYCAST) {
        return is_anycast;
    }
    let address = state.addresses().named(split_fqqn(&message.address).0);
    match send.routing {
        Some(routing) => routing == RoutingType::Anycast,
        None => address.map_or(message.published.is_none(), |it| it.record.anycast),
    }
}

/// A local anycast queue for the message's address, auto-created as for a send. One with consumers is preferred.
fn substitute(
    router: &mut Router<'_>,
    from: ConnectionId,
    session: SessionId,
    send: &Send,
    turn: &mut Turn<'_>,
) -> Option<QueueId> {
    let routing = Some(RoutingType::Anycast);
    let send = Send {
        routing,
        ..send.clone()
    };
    let target = router.target(from, session, &send, turn).ok()?;
    let queues = router.store.address(target.address)?.queues.iter();
    let queues = queues.filter(|id| target.queue.is_none_or(|only| only == **id));
    let queues = queues.filter_map(|id| router.store.queue(*id));
    let queues = queues.filter(|queue| takes(router.clients, queue, &send.message, routing, None));
    Some(queues.min_by_key(|it| it.consumers().is_empty())?.id())
}

/// The address of a message whose queues exist. It is missing if those are wildcard queues.
pub(super) fn address_of(
    router: &mut Router<'_>,
    message: &Message,
    turn: &mut Turn<'_>,
) -> AddressId {
    let name = split_fqqn(&message.address).0;
    router
        .decide(None, turn, |view| view.bound_address(name))
        .unwrap_or_else(|| {
            ensure_address(
                router.store,
                None,
                &name.into(),
                &[RoutingType::Multicast],
                true,
                turn,
            )
        })
}

/// Routes a message that has lost its queue to the dead-letter address, or else logs that it is dropped.
fn dead_letter(
    router: &mut Router<'_>,
    from: ConnectionId,
    send: &Send,
    unit: Unit,
    turn: &mut Turn<'_>,
) {
    let name = split_fqqn(&send.message.address).0;
    let message = Message {
        properties: send.message.properties.without_forwarding_headers(),
        ..Message::clone(&send.message)
    };
    let settings = router.store.settings_for(name);
    let target = router.undelivered_target(&settings, &message, name, Undeliverable::Dead, turn);
    let plan = target.map(|(target, address)| {
        let copy = dead_copy_of(&message, None, DeadReason::Unroutable, turn.wall());
        router.plan_undelivered(copy, target, address, turn)
    });
    count_unrouted(router.store, &message, turn.now.monotonic);
    let Some(plan) = plan.filter(Plan::is_placed) else {
        router.store.count_dropped(|it| &mut it.dead);
        let last = router.clients.get_mut(from).map(|it| &mut it.last_dropped);
        if let Some(last) = last.filter(|last| last.as_deref() != Some(name)) {
            let address = last.insert(name.into()).clone();
            turn.notices.push(Notice::Unrouted { address });
        }
        return router.store.write(Some(from), &unit, true, turn);
    };
    let mut change = Change::new(Some(from), true);
    change.write_first(unit);
    router.commit(plan, change, turn);
}

/// Counts a forwarded message whose queues are gone or no longer take it.
fn count_unrouted(store: &mut Store, message: &Message, now: Instant) {
    if let Some(address) = store.addresses().id(split_fqqn(&message.address).0) {
        store
            .addresses_mut()
            .count_incident(address, Incident::Unrouted, now);
    }
}
