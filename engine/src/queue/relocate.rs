// SPDX-License-Identifier: Apache-2.0
//! Moving, copying, retrying and reprioritising a message on an operator's request.
//!
//! The copy and the removal of the original are one unit of the journal. If no queue takes the copy, the original stays.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};

use super::redelivery::{Cause, copy_of};
use super::settle::Departure;
use super::{Entry, Place, Queue};
use crate::engine::{Engine, Turn, Unit};
use crate::routing::{Routed, Target, duplicate_id};
use crate::storage::record::Record;

/// A message on a queue, and the client whose reply waits until a change to it is stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Subject {
    pub from: ConnectionId,
    pub queue: QueueId,
    pub message: MessageId,
}

impl Engine {
    /// Moves a message to another queue, whatever that queue's filter and its address's diverts. Returns whether the queue
    /// took it.
    ///
    /// # Errors
    /// The other queue's address is full and refuses messages.
    pub(crate) fn move_message(
        &mut self,
        subject: Subject,
        to: QueueId,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let copy = self.copy_with_origin(subject, turn.now.wall);
        let routed = self.route_to_queue(copy, to, None, turn)?;
        Ok(self.put_copy(subject, routed, Some(Departure::Acknowledged), turn))
    }

    /// As [`Self::move_message`], but the original stays and the copy does not name it.
    ///
    /// # Errors
    /// The other queue's address is full and refuses messages.
    pub(crate) fn copy_message(
        &mut self,
        subject: Subject,
        to: QueueId,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let dropped = [properties::ROUTING_TYPE, properties::SCHEDULED_DELIVERY];
        let copy = self.entry_of(subject).and_then(|(_, entry)| {
            let message = &*entry.message;
            if message.original.is_some() && message.expiration != 0 {
                // AMQP removes the sender's expiry time only from a message that names its origin.
                return self.copy_with_origin(subject, turn.now.wall);
            }
            Some(Message {
                expiration: 0,
                properties: message.properties.without(&dropped).finish(),
                ..message.clone()
            })
        });
        let routed = self.route_to_queue(copy, to, None, turn)?;
        Ok(self.put_copy(subject, routed, None, turn))
    }

    /// Sends a dead, expired or moved message back to the queue that it came from. Returns false if that queue is gone: the
    /// other queues of its address have had the message already.
    ///
    /// # Errors
    /// The queue's address is full and refuses messages.
    pub(crate) fn retry_message(
        &mut self,
        subject: Subject,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let Some((address, origin, routing)) = self.origin_queue(subject) else {
            return Ok(false);
        };
        let (queue, address_id) = (origin.id(), origin.address_id());
        let is_named_as_address = *origin.name() == address && origin.address == address;
        let copy = self.copy_with_origin(subject, turn.now.wall);
        let routed = match copy {
            // As in Artemis, the address then routes it anew, with its diverts and its queues' filters.
            Some(copy) if is_named_as_address => {
                let copy = Message { address, ..copy };
                self.route_if_admitted(copy, address_id, routing, turn)?
            }
            copy => self.route_to_queue(copy, queue, Some(address), turn)?,
        };
        Ok(self.put_copy(subject, routed, Some(Departure::Acknowledged), turn))
    }

    /// Gives a message another priority, behind the messages that have it already. A stored message cannot change, so it is
    /// replaced by a copy with a new id.
    pub(crate) fn change_priority(&mut self, subject: Subject, priority: u8, turn: &mut Turn<'_>) {
        let Some((queue, entry)) = self.entry_of(subject) else {
            return;
        };
        let (attempts, was_paged) = (entry.attempts, entry.paged.is_some());
        // Pages are read in order, so a priority counts only in memory.
        let window = self.settings_for(&queue.address).max_read_page_bytes;
        let fits = window.is_none_or(|bytes| queue.bytes() < bytes) && !self.is_globally_full();
        let (durable, mut copy) = (queue.durable, Message::clone(&entry.message));
        copy.priority = priority;
        let routed = if was_paged && !fits {
            self.route_onto(copy, &[subject.queue], 0, turn)
        } else {
            copy.id = MessageId(self.new_id(turn));
            let logs = durable && copy.durable;
            Routed::in_memory(copy, subject.queue, logs)
        };
        let (queue, message, count) = (subject.queue, routed.message.id, attempts);
        let mut unit = Unit::new();
        routed.records(&mut unit);
        if count > 0 && !routed.logged.is_empty() {
            unit.push(Record::DeliveryCount {
                queue,
                message,
                count,
            });
        }
        self.acknowledgement(queue, subject.message, Departure::Replaced, &mut unit, turn);
        self.commit(Some(subject.from), &unit, true, turn);
        self.arrive(Some(subject.from), routed, turn);
        if let Some(queue) = self.state.queues.get_mut(queue) {
            // Artemis counts it as added again, unless it was paged.
            queue.counters.added = queue.counters.added.saturating_sub(was_paged.into());
            if let Some(entry) = queue.entry_mut(message) {
                entry.attempts = attempts;
            }
        }
    }

    /// Lets a scheduled message be delivered at once.
    pub(crate) fn deliver_now(&mut self, queue: QueueId, message: MessageId, turn: &mut Turn<'_>) {
        let Some(of) = self.state.queues.get_mut(queue) else {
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
            self.commit(None, &[record], true, turn);
        } else if let Some(entry) = self
            .state
            .queues
            .get_mut(queue)
            .and_then(|queue| queue.entry_mut(message))
        {
            entry.scheduled = 0;
        }
        self.make_ready(queue, message, turn.now);
        self.set_alarm(queue);
    }

    /// Whether the message's dead-letter or expiry address has a queue or a divert. Creates what the settings ask for.
    ///
    /// # Errors
    /// That address is full and refuses messages.
    pub(crate) fn has_undelivered_target(
        &mut self,
        subject: Subject,
        cause: Cause,
        turn: &mut Turn<'_>,
    ) -> Result<bool, Refusal> {
        let Some((queue, entry)) = self.entry_of(subject) else {
            return Ok(false);
        };
        let (message, address) = (entry.message.clone(), queue.address.clone());
        let settings = self.undelivered_settings(queue, &message, cause);
        let target = self.undelivered_target(&settings, &message, &address, cause, turn);
        let Some((target, name)) = target else {
            return Ok(false);
        };
        let has_queue = !self.state.addresses.reach(target.address).is_empty();
        match self.refuses_at_once(target.address) {
            Some(refusal) if has_queue => Err(refusal),
            _ => Ok(has_queue || !self.diverts.of(&name).is_empty()),
        }
    }

    /// Whether the address of the queue `to` has seen the message's duplicate id.
    pub(crate) fn is_duplicate_on(&self, subject: Subject, to: QueueId) -> bool {
        let entry = self.entry_of(subject);
        let id = entry.and_then(|(_, entry)| duplicate_id(&entry.message));
        let found = id.zip(self.state.queues.get(to));
        found.is_some_and(|(id, to)| self.state.duplicates.contains(&to.address, &id))
    }

    fn entry_of(&self, subject: Subject) -> Option<(&Queue, &Entry)> {
        let queue = self.state.queues.get(subject.queue)?;
        let entry = queue.entry(subject.message)?;
        (entry.place != Place::Delivering).then_some((queue, entry))
    }

    /// The address, queue and routing type that a message names as its origin, if the queue is still bound to that address.
    fn origin_queue(&self, subject: Subject) -> Option<(Arc<str>, &Queue, Option<RoutingType>)> {
        let named = &self.entry_of(subject)?.1.message.properties;
        let address = named.text(properties::ORIGINAL_ADDRESS)?;
        let queue = named.text(properties::ORIGINAL_QUEUE)?;
        let queue = self.state.queues.named(queue)?;
        let routing = named.get(properties::ORIGINAL_ROUTING_TYPE);
        let routing = routing.map(|_| queue.routing());
        let (bare, syntax) = (split_fqqn(address).0, &self.settings.wildcard);
        let is_bound = *queue.address == *bare || syntax.matches(&queue.address, bare);
        is_bound.then(|| (address.into(), queue, routing))
    }

    /// A copy that names the message as its origin. It keeps the duplicate id, and a schedule that has not ended.
    fn copy_with_origin(&self, subject: Subject, wall: u64) -> Option<Message> {
        let (queue, entry) = self.entry_of(subject)?;
        let mut copy = copy_of(&entry.message, Some(queue.name()), None);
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

    /// Routes a copy to exactly one queue, with that queue's address unless another is given.
    fn route_to_queue(
        &mut self,
        copy: Option<Message>,
        to: QueueId,
        address: Option<Arc<str>>,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Routed>, Refusal> {
        let queue = self.state.queues.get(to).filter(|queue| {
            queue.options.enabled && !(queue.options.purge_on_no_consumers && queue.is_deserted())
        });
        let (Some(mut copy), Some(queue)) = (copy, queue) else {
            return Ok(None);
        };
        let mut named = copy.properties.without(&[]);
        named.push(properties::ROUTE_TO, Value::Bytes(&to.0.to_be_bytes()));
        copy.properties = named.finish();
        copy.address = address.unwrap_or_else(|| queue.address.clone());
        self.route_if_admitted(copy, queue.address_id(), None, turn)
    }

    /// `None` if the address is full and would drop the copy.
    fn route_if_admitted(
        &mut self,
        copy: Message,
        address: AddressId,
        routing: Option<RoutingType>,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Routed>, Refusal> {
        if let Some(refusal) = self.refuses_at_once(address) {
            return Err(refusal);
        }
        let target = Target {
            address,
            queue: None,
        };
        let is_admitted = !self.drops(address);
        Ok(is_admitted.then(|| self.route_to(copy.into(), target, routing, None, turn)))
    }

    /// Stores the copy and, with a `departure`, removes the original. Nothing changes if no queue takes the copy.
    fn put_copy(
        &mut self,
        subject: Subject,
        routed: Option<Routed>,
        departure: Option<Departure>,
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(routed) = routed.filter(Routed::reaches_a_queue) else {
            return false;
        };
        let mut unit = Unit::new();
        routed.records(&mut unit);
        if let Some(why) = departure {
            self.acknowledgement(subject.queue, subject.message, why, &mut unit, turn);
        }
        self.commit(Some(subject.from), &unit, true, turn);
        self.arrive(Some(subject.from), routed, turn);
        true
    }
}

impl Routed {
    /// A message for one queue, also if the queue's address is paging.
    fn in_memory(message: Message, queue: QueueId, logs: bool) -> Self {
        Self {
            message: Arc::new(message),
            logged: logs.then_some(queue).into_iter().collect(),
            volatile: (!logs).then_some(queue).into_iter().collect(),
            paged: Vec::new(),
            scheduled: 0,
            duplicate: None,
            diverted: Vec::new(),
        }
    }
}
