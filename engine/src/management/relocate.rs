// SPDX-License-Identifier: Apache-2.0
//! Moving, copying, retrying and reprioritising a message on an operator's request.
//!
//! The copy and the removal of the original are one unit of the journal. If no queue takes the copy, the original stays.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::message::properties::Value;
use hind_model::message::{Message, properties};

use crate::fate::Fate;
use crate::flow_control::FlowControl;
use crate::journal::record::Record;
use crate::keys::QueuedMessage;
use crate::paging::PageStore;
use crate::queue::{Entry, Place, Queue};
use crate::queue_operation::remove::remove_message;
use crate::routed::{Routed, duplicate_id, route_onto};
use crate::routing::cluster::remote_address::reaches_remote_queues;
use crate::routing::origin::Origin;
use crate::routing::plan::Arrival;
use crate::routing::undelivered::{Undeliverable, copy_of, undelivered_settings};
use crate::routing::{Router, Target};
use crate::state::State;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// A message on a queue, and the client whose reply waits until a change to it is stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subject {
    pub from: ConnectionId,
    pub queue: QueueId,
    pub message: MessageId,
}

impl Subject {
    /// Moves a message to another queue, whatever that queue's filter and its address's diverts. Returns whether the queue
    /// took it.
    ///
    /// # Errors
    /// The other queue's address is full and refuses messages.
    pub(super) fn move_to(
        self,
        router: &mut Router<'_>,
        flow: &FlowControl,
        to: QueueId,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let copy = copy_with_origin(router, self, turn.now.wall);
        let routed = self.route_to_queue(router, flow, copy, to, None, turn)?;
        let fate = Some(Fate::Moved);
        Ok(self.put_copy(router.store, router.pages, routed, fate, turn))
    }

    /// As `move_message`, but the original stays and the copy does not name it.
    ///
    /// # Errors
    /// The other queue's address is full and refuses messages.
    pub(super) fn copy_to(
        self,
        router: &mut Router<'_>,
        flow: &FlowControl,
        to: QueueId,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let dropped = [properties::ROUTING_TYPE, properties::SCHEDULED_DELIVERY];
        let copy = entry_of(router.store.state(), self).and_then(|(_, entry)| {
            let message = &*entry.message;
            if message.original.is_some() && message.expiration != 0 {
                // AMQP removes the sender's expiry time only from a message that names its origin.
                return copy_with_origin(router, self, turn.now.wall);
            }
            Some(Message {
                expiration: 0,
                properties: message.properties.without(&dropped).finish(),
                ..message.clone()
            })
        });
        let routed = self.route_to_queue(router, flow, copy, to, None, turn)?;
        Ok(self.put_copy(router.store, router.pages, routed, None, turn))
    }

    /// Sends a dead, expired or moved message back to the queue that it came from. Returns false if that queue is gone: the
    /// other queues of its address have had the message already.
    ///
    /// # Errors
    /// The queue's address is full and refuses messages.
    pub(super) fn retry(
        self,
        router: &mut Router<'_>,
        flow: &FlowControl,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let Some((address, origin, routing)) = origin_queue(router.store, self) else {
            let routed = self.route_to_remote_origin(router, turn);
            let fate = Some(Fate::Moved);
            return Ok(self.put_copy(router.store, router.pages, routed, fate, turn));
        };
        let (queue, address_id) = (origin.id(), origin.address_id());
        let is_routed_anew = *origin.name() == address
            && *origin.address_name() == address
            && !reaches_others(router, origin, routing);
        let copy = copy_with_origin(router, self, turn.now.wall);
        let routed = match copy {
            // As in Artemis, the address then routes it anew, with its diverts, its queues' filters and load balancing.
            Some(copy) if is_routed_anew => {
                let copy = Message { address, ..copy };
                let arrival = Arrival {
                    routing,
                    ..Arrival::of(Target::address(address_id), Origin::Retry)
                };
                route_if_admitted(router, flow, copy, arrival, turn)?
            }
            copy => self.route_to_queue(router, flow, copy, queue, Some(address), turn)?,
        };
        let fate = Some(Fate::Moved);
        Ok(self.put_copy(router.store, router.pages, routed, fate, turn))
    }

    /// Routes a copy to the queue that the message came from, if another node has it.
    fn route_to_remote_origin(
        self,
        router: &mut Router<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<Routed> {
        let named = &entry_of(router.store.state(), self)?.1.message.properties;
        let address = split_fqqn(named.text(properties::ORIGINAL_ADDRESS)?)
            .0
            .into();
        let binding =
            (router.cluster).remote_queue(&address, named.text(properties::ORIGINAL_QUEUE)?)?;
        let copy = copy_with_origin(router, self, turn.now.wall)?;
        Routed::to_binding(router, &Message { address, ..copy }, binding, turn)
    }

    /// Gives a message another priority, behind the messages that have it already. A stored message cannot change, so it is
    /// replaced by a copy with a new id.
    pub(super) fn change_priority(
        self,
        store: &mut Store,
        pages: &mut PageStore,
        priority: u8,
        turn: &mut Turn<'_>,
    ) {
        let Some((queue, entry)) = entry_of(store.state(), self) else {
            return;
        };
        let (attempts, was_paged) = (entry.attempts, entry.paged.is_some());
        // Pages are read in order, so a priority counts only in memory.
        let window = store.settings_for(queue.address_name()).max_read_page_bytes;
        let fits = window.is_none_or(|bytes| queue.bytes() < bytes) && !store.is_globally_full();
        let (durable, mut copy) = (queue.is_durable(), Message::clone(&entry.message));
        copy.priority = priority;
        store.keep_identity(&entry.message, &mut copy);
        let routed = if was_paged && !fits {
            route_onto(store, copy, &[self.queue], 0, turn)
        } else {
            copy.id = MessageId(store.new_id(turn));
            let logs = durable && copy.durable;
            Routed::in_memory(copy, self.queue, logs)
        };
        let (queue, message, count) = (self.queue, routed.message.id, attempts);
        let mut unit = Unit::new();
        routed.records(&mut unit);
        if count > 0 && !routed.logged.is_empty() {
            unit.push(Record::DeliveryCount {
                queue,
                message,
                count,
            });
        }
        let fate = Fate::Reprioritised;
        remove_message(store, queue, self.message, fate, &mut unit, turn);
        store.write(Some(self.from), &unit, true, turn);
        routed.enqueue(store, pages, Some(self.from), turn);
        if let Some(queue) = store.queue_mut(queue) {
            // Artemis counts it as added again, unless it was paged.
            if was_paged {
                queue.uncount_replacement();
            }
            queue.set_attempts(message, attempts);
        }
    }

    /// Whether the message's dead-letter or expiry address has a divert, or a queue on any node. Creates what the settings ask for.
    ///
    /// # Errors
    /// That address is full and refuses messages.
    pub(super) fn has_undelivered_target(
        self,
        router: &mut Router<'_>,
        flow: &FlowControl,
        cause: Undeliverable,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let Some((queue, entry)) = entry_of(router.store.state(), self) else {
            return Ok(false);
        };
        let (message, address) = (entry.message.clone(), queue.address_name().clone());
        let settings = undelivered_settings(router.store, queue, &message, cause);
        let target = router.undelivered_target(&settings, &message, &address, cause, turn);
        let Some((target, name)) = target else {
            return Ok(false);
        };
        let has_queue = !router.store.reach(target.address).is_empty();

        match flow.refuses_at_once(router.store, target.address) {
            Some(refusal) if has_queue => Err(refusal),
            _ => Ok(has_queue
                || !router.own.diverts.of(&name).is_empty()
                || reaches_remote_queues(router.cluster, &name)),
        }
    }

    /// Routes a copy to exactly one queue. `retried` is the address of a message that returns there.
    fn route_to_queue(
        self,
        router: &mut Router<'_>,
        flow: &FlowControl,
        copy: Option<Message>,
        to: QueueId,
        retried: Option<Arc<str>>,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Routed>, Refusal> {
        let queues = router.store.queues();
        let (Some(mut copy), Some(queue)) = (copy, queues.get(to).filter(|it| it.is_open())) else {
            return Ok(None);
        };
        let is_sibling = queues
            .get(self.queue)
            .is_some_and(|it| it.address_id() == queue.address_id());
        let origin = if retried.is_some() || is_sibling {
            Origin::Retry
        } else {
            Origin::Moved
        };
        let mut named = copy.properties.without(&[]);
        named.push(properties::ROUTE_TO, Value::Bytes(&to.0.to_be_bytes()));
        copy.properties = named.finish();
        copy.address = retried.unwrap_or_else(|| queue.address_name().clone());
        let arrival = Arrival::of(Target::address(queue.address_id()), origin);
        route_if_admitted(router, flow, copy, arrival, turn)
    }

    /// Stores the copy, if there is one, and with a `fate` removes the original.
    fn put_copy(
        self,
        store: &mut Store,
        pages: &mut PageStore,
        routed: Option<Routed>,
        fate: Option<Fate>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(routed) = routed else {
            return false;
        };
        let mut unit = Unit::new();
        routed.records(&mut unit);
        if let Some(fate) = fate {
            Routed::remove_original(
                store,
                std::slice::from_ref(&routed),
                QueuedMessage::new(self.queue, self.message),
                fate,
                &mut unit,
                turn,
            );
        }
        store.write(Some(self.from), &unit, true, turn);
        routed.enqueue(store, pages, Some(self.from), turn);
        true
    }
}

/// Lets a scheduled message be delivered at once.
pub(super) fn deliver_now(
    store: &mut Store,
    queue: QueueId,
    message: MessageId,
    turn: &mut Turn<'_>,
) {
    let Some(of) = store.queue_mut(queue) else {
        return;
    };
    let entry = of.entry(message);
    let Some(entry) = entry.filter(|entry| entry.place == Place::Scheduled) else {
        return;
    };
    let logs = entry.paged.is_none() && of.logs(&entry.message);
    of.hold(message);
    if logs {
        let at = 0;
        let record = Record::Scheduled { queue, message, at };
        store.write(None, &[record], true, turn);
    } else {
        of.set_delivery_time(message, 0);
    }
    store.make_ready(queue, message, turn.now);
    store.set_alarm(queue);
}

/// Whether the address of the queue `to` has seen the message's duplicate id.
pub(super) fn is_duplicate_on(state: &State, subject: Subject, to: QueueId) -> bool {
    let entry = entry_of(state, subject);
    let id = entry.and_then(|(_, entry)| duplicate_id(&entry.message));
    let found = id.zip(state.queues().get(to));
    found.is_some_and(|(id, to)| state.duplicates().contains(to.address_name(), &id))
}

fn entry_of(state: &State, subject: Subject) -> Option<(&Queue, &Entry)> {
    let queue = state.queues().get(subject.queue)?;
    let entry = queue.entry(subject.message)?;
    (entry.place != Place::Delivering).then_some((queue, entry))
}

/// The address, queue and routing type that a message names as its origin, if the queue is still bound to that address.
fn origin_queue(
    store: &Store,
    subject: Subject,
) -> Option<(Arc<str>, &Queue, Option<RoutingType>)> {
    let named = &entry_of(store.state(), subject)?.1.message.properties;
    let address = named.text(properties::ORIGINAL_ADDRESS)?;
    let queue = named.text(properties::ORIGINAL_QUEUE)?;
    let queue = store.queues().named(queue)?;
    let routing = named.get(properties::ORIGINAL_ROUTING_TYPE);
    let routing = routing.map(|_| queue.routing());
    let (bare, syntax) = (split_fqqn(address).0, &store.settings().wildcard);
    let is_bound = **queue.address_name() == *bare || syntax.matches(queue.address_name(), bare);
    is_bound.then(|| (address.into(), queue, routing))
}

/// Whether a message to the address of `origin` may also reach a queue, on any node, that does not share its messages with `origin`.
fn reaches_others(router: &Router<'_>, origin: &Queue, routing: Option<RoutingType>) -> bool {
    let is_other = |address: &Arc<str>, name: &str, kind: RoutingType| {
        let shares = address == origin.address_name()
            && kind == origin.routing()
            && (kind == RoutingType::Anycast || *name == **origin.name());
        !shares && routing.is_none_or(|it| it == kind)
    };
    let (reach, bindings) = (
        router.view().reach(origin.address_id()),
        &router.cluster.bindings,
    );
    let mut local = reach.iter().filter_map(|id| router.store.queue(*id));
    let remote = bindings
        .reach(origin.address_name())
        .flat_map(|(_, it)| bindings.of(it));
    local.any(|it| is_other(it.address_name(), it.name(), it.routing()))
        || remote.map(|it| &it.announced).any(|it| {
            is_other(
                &it.address,
                it.queue_name(),
                it.routing.unwrap_or(origin.routing()),
            )
        })
}

/// A copy that names the message as its origin. It keeps the duplicate id, and a schedule that has not ended.
fn copy_with_origin(router: &Router<'_>, subject: Subject, wall: u64) -> Option<Message> {
    let (queue, entry) = entry_of(router.store.state(), subject)?;
    let origins = router.cluster.origins(queue, &entry.message);
    let mut copy = copy_of(&entry.message, origins.first()?.as_deref(), None);
    let names = [properties::DUPLICATE_ID, properties::SCHEDULED_DELIVERY];
    let mut kept = copy.properties.without(&names);
    for name in names {
        let has_ended = name == properties::SCHEDULED_DELIVERY && entry.scheduled <= wall;
        if let Some(value) = entry.message.properties.get(name).filter(|_| !has_ended) {
            kept.push(name, value);
        }
    }
    copy.properties = kept.finish();
    Some(copy)
}

/// `None` if the address is full and would drop the copy, or nothing would take it.
fn route_if_admitted(
    router: &mut Router<'_>,
    flow: &FlowControl,
    copy: Message,
    arrival: Arrival,
    turn: &mut Turn<'_>,
) -> Result<Option<Routed>, Refusal> {
    let address = arrival.target.address;
    if let Some(refusal) = flow.refuses_at_once(router.store, address) {
        return Err(refusal);
    }
    let plan = (!router.store.drops(address)).then(|| router.plan(copy.into(), arrival, turn));
    Ok(plan
        .filter(|it| it.first.has_destination() && !it.first.misses_address())
        .map(|it| router.place(it, turn)))
}
