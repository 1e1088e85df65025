// SPDX-License-Identifier: Apache-2.0
//! Moving, copying, retrying and reprioritising a message on an operator's request.
//!
//! The copy and the removal of the original are one change. If no queue takes the copy, the original stays.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::{Message, properties};

use crate::fate::Fate;
use crate::journal::record::Record;
use crate::keys::QueuedMessage;
use crate::queue::{Entry, Place, Queue};
use crate::routing::origin::{Custody, Duplicates, Origin};
use crate::routing::plan::admission::Refused;
use crate::routing::plan::{Arrival, Given, Outcome, Plan};
use crate::routing::undelivered::copy_of;
use crate::routing::{Router, Target};
use crate::state::State;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// A message on a queue, and the client whose reply waits until a change to it is stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subject {
    pub from: ConnectionId,
    pub queue: QueueId,
    pub message: MessageId,
}

impl Subject {
    /// Moves a message to another queue, whatever that queue's filter and its address's diverts. The message stays unless it is placed.
    ///
    /// # Errors
    /// The plan is refused.
    pub(super) fn move_to(
        self,
        router: &mut Router<'_>,
        to: QueueId,
        duplicates: Duplicates,
        turn: &mut Turn<'_>,
    ) -> Result<Outcome, Refused> {
        let copy = copy_with_origin(router, self, turn.wall());
        self.send_to_queue(router, copy, to, duplicates, Some(Fate::Moved), turn)
    }

    /// As [`Subject::move_to`], but the original stays and the copy does not name it.
    ///
    /// # Errors
    /// The plan is refused.
    pub(super) fn copy_to(
        self,
        router: &mut Router<'_>,
        to: QueueId,
        turn: &mut Turn<'_>,
    ) -> Result<Outcome, Refused> {
        let dropped = [properties::ROUTING_TYPE, properties::SCHEDULED_DELIVERY];
        let copy = entry_of(router.store.state(), self).and_then(|(_, entry)| {
            let message = &*entry.message;
            if message.original.is_some() && message.expiration != 0 {
                // AMQP removes the sender's expiry time only from a message that names its origin.
                return copy_with_origin(router, self, turn.wall());
            }
            Some(Message {
                expiration: 0,
                properties: message.properties.without(&dropped).finish(),
                ..message.clone()
            })
        });
        self.send_to_queue(router, copy, to, Duplicates::Remember, None, turn)
    }

    /// Sends a dead, expired or moved message back to the queue that it came from. The message stays if that queue is gone: the
    /// other queues of its address have had the message already.
    ///
    /// # Errors
    /// The plan is refused.
    pub(super) fn retry(
        self,
        router: &mut Router<'_>,
        turn: &mut Turn<'_>,
    ) -> Result<Outcome, Refused> {
        let Some((address, origin, routing)) = origin_queue(router.store, self) else {
            let Some(copy) = self.plan_remote_retry(router, turn) else {
                return Ok(Outcome::Unrouted);
            };
            let mut change = self.change(Some(Fate::Moved));
            change.place(copy);
            router.store.commit(&mut change, turn);
            return Ok(Outcome::Placed);
        };
        let (queue, address_id) = (origin.id(), origin.address_id());
        let is_routed_anew = *origin.name() == address
            && *origin.address_name() == address
            && !reaches_others(router, origin, routing);
        let Some(copy) = copy_with_origin(router, self, turn.wall()) else {
            return Ok(Outcome::Unrouted);
        };
        let (mut arrival, only) = (arrival(address_id, Origin::Retry), [queue]);
        let given = match is_routed_anew {
            // As in Artemis, the address then routes the message with its diverts, its queues' filters and load balancing.
            true => {
                arrival.routing = routing;
                Given::default()
            }
            false => Given::queues(&only),
        };
        let plan = router.plan(Message { address, ..copy }.into(), arrival, given, turn)?;
        Ok(self.commit_if_placed(router, plan, Some(Fate::Moved), turn))
    }

    /// Plans a copy for the queue that the message came from, if another node has it.
    fn plan_remote_retry(self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> Option<Placement> {
        let named = &entry_of(router.store.state(), self)?.1.message.properties;
        let address = split_fqqn(named.text(properties::ORIGINAL_ADDRESS)?)
            .0
            .into();
        let binding =
            (router.cluster).remote_queue(&address, named.text(properties::ORIGINAL_QUEUE)?)?;
        let copy = copy_with_origin(router, self, turn.wall())?;
        router.plan_move(&Message { address, ..copy }, binding, turn)
    }

    /// Gives a message another priority, behind the messages that have it already. A stored message cannot change, so it is
    /// replaced by a copy with a new id.
    pub(super) fn change_priority(self, store: &mut Store, priority: u8, turn: &mut Turn<'_>) {
        let Some((queue, entry)) = entry_of(store.state(), self) else {
            return;
        };
        let (attempts, was_paged) = (entry.attempts, entry.paged.is_some());
        // Pages are read in order, so a priority counts only in memory.
        let window = store.settings_for(queue.address_name()).max_read_page_bytes;
        let fits = window.is_none_or(|bytes| queue.bytes() < bytes) && !store.is_globally_full();
        let mut copy = Message::clone(&entry.message);
        copy.priority = priority;
        store.keep_identity(&entry.message, &mut copy);
        let mut copy = Placement::onto(store, copy, &[self.queue], turn);
        copy.attempts = attempts;
        let mut change = self.change(Some(Fate::Reprioritised));
        change.place(if was_paged && !fits {
            copy
        } else {
            copy.in_memory()
        });
        store.commit(&mut change, turn);
        // Artemis counts the message as added again, unless it was paged.
        if let Some(queue) = store.queue_mut(self.queue).filter(|_| was_paged) {
            queue.uncount_replacement();
        }
    }

    /// Sends a copy to exactly one queue, and with a `fate` removes the original.
    fn send_to_queue(
        self,
        router: &mut Router<'_>,
        copy: Option<Message>,
        to: QueueId,
        duplicates: Duplicates,
        fate: Option<Fate>,
        turn: &mut Turn<'_>,
    ) -> Result<Outcome, Refused> {
        let (Some(mut copy), Some(queue)) = (copy, router.store.queue(to)) else {
            return Ok(Outcome::Unrouted);
        };
        let is_sibling = router
            .store
            .queue(self.queue)
            .is_some_and(|it| it.address_id() == queue.address_id());
        let origin = if is_sibling {
            Origin::Retry
        } else {
            Origin::Moved
        };
        copy.address = Arc::clone(queue.address_name());
        let arrival = Arrival {
            duplicates,
            ..arrival(queue.address_id(), origin)
        };
        let plan = router.plan(copy.into(), arrival, Given::queues(&[to]), turn)?;
        Ok(self.commit_if_placed(router, plan, fate, turn))
    }

    fn commit_if_placed(
        self,
        router: &mut Router<'_>,
        plan: Plan,
        fate: Option<Fate>,
        turn: &mut Turn<'_>,
    ) -> Outcome {
        let outcome = plan.first.outcome;
        if plan.is_placed() {
            router.commit(plan, self.change(fate), turn);
        }
        outcome
    }

    /// The operator's change. With a `fate`, the change removes the message.
    fn change(self, fate: Option<Fate>) -> Change<'static> {
        let mut change = Change::new(Some(self.from), true);
        if let Some(fate) = fate {
            change.remove(Removal::Message(
                QueuedMessage::new(self.queue, self.message),
                fate,
            ));
        }
        change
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
        router.view().matching_queues(origin.address_id()),
        &router.cluster.bindings,
    );
    let mut local = reach.iter().filter_map(|id| router.store.queue(*id));
    let remote = bindings
        .matching_queues(origin.address_name())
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
fn copy_with_origin(router: &Router<'_>, subject: Subject, wall: WallTime) -> Option<Message> {
    let (queue, entry) = entry_of(router.store.state(), subject)?;
    let origins = router.cluster.origins(queue, &entry.message);
    let mut copy = copy_of(&entry.message, origins.first()?.as_deref(), None);
    let names = [properties::DUPLICATE_ID, properties::SCHEDULED_DELIVERY];
    let mut kept = copy.properties.without(&names);
    for name in names {
        let has_ended = name == properties::SCHEDULED_DELIVERY && entry.scheduled <= wall.stamp();
        if let Some(value) = entry.message.properties.get(name).filter(|_| !has_ended) {
            kept.push(name, value);
        }
    }
    copy.properties = kept.finish();
    Some(copy)
}

/// The arrival of a copy whose original stays if the plan is refused.
const fn arrival(address: AddressId, origin: Origin) -> Arrival {
    Arrival {
        custody: Custody::Operator,
        ..Arrival::of(Target::address(address), origin)
    }
}
