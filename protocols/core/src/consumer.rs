// SPDX-License-Identifier: Apache-2.0
//! Consumers: creation, closing, credit and acknowledgements.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::command::{
    Command, ConsumerCommand, ConsumerOpen, Credit, Deliveries, Outcome, ResourceCommand, Settle,
    Settling, Subscription,
};
use hind_model::event::{Delivery, Refusal};
use hind_model::id::{ConsumerId, MessageId};

use crate::codec::packet::consumer::{
    Acknowledge, CloseConsumer, ConsumerCredits, CreateConsumer, Expired, ForceDelivery,
};
use crate::context::Context;
use crate::credit::Balance;
use crate::delivered::Delivered;
use crate::download::Outgoing;
use crate::response::Expected;
use crate::session::Session;

/// One consumer of a session.
///
/// *Invariants*: `delivered` holds the deliveries that the client may still acknowledge, in order; `pending` is empty unless a
/// large message is at its front or the session is stopped.
#[derive(Debug)]
pub(crate) struct Consumer {
    pub id: ConsumerId,
    /// The name of its queue as the client wrote it, without prefix.
    pub queue: Arc<str>,
    /// The prefix of that name, which is added to the address of each delivered message.
    pub prefix: Option<Arc<str>>,
    /// The engine has opened the consumer. A delivery before that belongs to an earlier consumer with the same number.
    is_open: bool,
    /// The client waits for the response to its creation.
    pub requires_response: bool,
    pub browses: bool,
    settles: bool,
    pub balance: Balance,
    delivered: Delivered,
    /// What has to follow a large message.
    pub pending: VecDeque<Pending>,
    /// The large message at the front of `waiting`, if it has begun.
    pub outgoing: Option<Outgoing>,
    /// The sequence number of a browser's forced delivery that waits for credit.
    forced: Option<i64>,
}

/// An item that waits behind a large message.
#[derive(Debug)]
pub(crate) enum Pending {
    /// A message.
    Delivery(Delivery),
    /// The marker of a forced delivery, with this sequence number.
    Marker(i64),
}

impl Consumer {
    pub fn prefix(&self) -> Option<&Arc<str>> {
        self.prefix.as_ref()
    }

    /// Forgets a delivery that left its queue without reaching the client.
    pub fn forget(&mut self, message: MessageId) {
        self.delivered.take(message);
    }

    /// Acknowledges a large message that has been sent to a pre-acknowledging consumer.
    pub fn sent_large(&mut self, message: MessageId, cx: &mut Context<'_>) {
        if !self.settles
            && let Some(delivery) = self.delivered.take(message)
        {
            cx.submit(self.settle(Deliveries::One(delivery), Outcome::Accepted));
        }
    }

    /// Returns all unacknowledged deliveries to the queue, because the client has discarded them. With `first_failed`, the
    /// oldest counts as a delivery attempt.
    pub fn release_deliveries(&mut self, number: u32, first_failed: bool, cx: &mut Context<'_>) {
        debug_assert_eq!(self.id.0 & u64::from(u32::MAX), u64::from(number));
        if let Some(outgoing) = self.outgoing.take() {
            cx.submit(outgoing.close());
        }
        self.pending.clear();
        if first_failed && let Some(first) = self.delivered.take_first() {
            cx.submit(self.settle(Deliveries::One(first), Outcome::Failed));
        }
        if let Some(last) = self.delivered.take_all() {
            cx.submit(self.settle(Deliveries::UpTo(last), Outcome::Released));
        }
        self.correct_credit(cx);
    }

    fn settle(&self, deliveries: Deliveries, outcome: Outcome) -> Command {
        let settle = Settle {
            deliveries,
            outcome,
            transaction: None,
            ticket: None,
        };
        Command::Consumer(self.id, ConsumerCommand::Settle(settle))
    }

    /// Sends the engine a credit correction, if one is needed.
    pub fn correct_credit(&mut self, cx: &mut Context<'_>) {
        if self.pending.is_empty()
            && let Some(bytes) = self.balance.correction()
        {
            let credit = ConsumerCommand::Credit(Credit::bytes(bytes));
            cx.submit(Command::Consumer(self.id, credit));
        }
    }
}

impl Session {
    pub(crate) fn create_consumer(&mut self, create: CreateConsumer, cx: &mut Context<'_>) {
        let number = u32::try_from(create.id).ok();
        let free = number.filter(|number| !self.consumers.contains_key(number));
        let Some(number) = free else {
            if create.requires_response {
                self.send_exception(None, &Refusal::Unknown("free consumer id"), cx);
            }
            return;
        };
        let name = cx.name(&create.queue);
        let queue: Arc<str> = name.bare.into();
        let consumer = Consumer {
            id: self.consumer_id(number),
            queue: Arc::clone(&queue),
            prefix: name.prefix,
            is_open: false,
            requires_response: create.requires_response,
            browses: create.browse_only,
            settles: !create.browse_only && !self.mode.pre_acknowledge,
            balance: Balance::default(),
            delivered: Delivered::default(),
            pending: VecDeque::new(),
            outgoing: None,
            forced: None,
        };
        let settling = match self.mode.pre_acknowledge && !create.browse_only {
            true => Settling::BySending,
            false => Settling::ByDelivery,
        };
        let priority = create.priority.0.unwrap_or(0);
        let open = ConsumerOpen {
            session: self.id(),
            address: Arc::clone(&queue),
            routing: None,
            subscription: Subscription::Existing,
            selector: self.filter(create.filter, cx),
            browse: create.browse_only,
            no_local: false,
            priority: priority.clamp(i8::MIN.into(), i8::MAX.into()) as i8,
            credit: Credit::bytes(0),
            settling,
            retained: false,
            kept: None,
            ticket: cx.ticket(&self.channel, Expected::Consumer(number)),
        };
        let id = consumer.id;
        self.consumers.insert(number, consumer);
        cx.submit(Command::Consumer(id, ConsumerCommand::Open(Box::new(open))));
        if create.requires_response {
            let query = ResourceCommand::QueryQueue { queue };
            self.resource(query, Expected::ConsumerQueue(number), cx);
        }
    }

    pub(crate) fn consumer_opened(&mut self, number: u32) {
        if let Some(consumer) = self.consumers.get_mut(&number) {
            consumer.is_open = true;
        }
    }

    /// Responds even if the consumer is unknown: a client also closes a consumer that the broker has disconnected.
    pub(crate) fn close_consumer(&mut self, close: &CloseConsumer, cx: &mut Context<'_>) {
        let consumer = number(close.consumer_id).and_then(|number| self.consumers.remove(&number));
        let Some(mut consumer) = consumer else {
            return self.respond_when_stored(None, cx);
        };
        if let Some(outgoing) = consumer.outgoing.take() {
            cx.submit(outgoing.close());
        }
        let ticket = cx.ticket(&self.channel, Expected::Null(None));
        let close = ConsumerCommand::Close(Some(ticket));
        cx.submit(Command::Consumer(consumer.id, close));
    }

    fn consumer(&mut self, id: i64) -> Option<&mut Consumer> {
        self.consumers.get_mut(&number(id)?)
    }

    pub(crate) fn consumer_credits(&mut self, credits: &ConsumerCredits, cx: &mut Context<'_>) {
        let Some(consumer) = self.consumer(credits.consumer_id) else {
            return;
        };
        consumer.balance.granted(credits.credits);
        let forced = consumer.forced.take();
        self.send_pending(number(credits.consumer_id).unwrap_or_default(), cx);
        if let Some(sequence) = forced {
            let force = ForceDelivery {
                consumer_id: credits.consumer_id,
                sequence,
            };
            self.force_delivery(&force, cx);
        }
    }

    pub(crate) fn force_delivery(&mut self, force: &ForceDelivery, cx: &mut Context<'_>) {
        let Some(consumer) = self.consumer(force.consumer_id) else {
            return;
        };
        // The client returns credit on another thread, so this request can overtake it. A browser takes the marker for the
        // end of the queue.
        if consumer.browses && !consumer.balance.is_open() {
            consumer.forced = Some(force.sequence);
            return;
        }
        let id = consumer.id;
        let number = number(force.consumer_id).unwrap_or_default();
        let ticket = cx.ticket(
            &self.channel,
            Expected::ForcedDelivery(number, force.sequence),
        );
        cx.submit(Command::Consumer(id, ConsumerCommand::Flush(ticket)));
    }

    /// Acknowledges one message, or all up to it. A browser or a pre-acknowledging consumer may acknowledge too, without
    /// effect.
    pub(crate) fn acknowledge(&mut self, ack: &Acknowledge, one: bool, cx: &mut Context<'_>) {
        let message = MessageId(ack.message_id.cast_unsigned());
        let consumer = self.consumer(ack.consumer_id);
        let is_asked = consumer.as_ref().is_none_or(|consumer| consumer.settles);
        let found = consumer.filter(|it| it.settles).and_then(|consumer| {
            let found = match one {
                true => consumer.delivered.take(message),
                false => consumer.delivered.take_up_to(message),
            };
            Some((consumer.id, found?))
        });
        let Some((consumer, delivery)) = found else {
            return match (ack.requires_response, is_asked) {
                (true, true) => self.send_exception(None, &Refusal::Unknown("delivery"), cx),
                (true, false) => self.respond_when_stored(None, cx),
                (false, _) => {}
            };
        };
        let settle = Settle {
            deliveries: match one {
                true => Deliveries::One(delivery),
                false => Deliveries::UpTo(delivery),
            },
            outcome: Outcome::Accepted,
            transaction: self.transaction_of_acks(cx),
            ticket: self.ticket_if(ack.requires_response, None, cx),
        };
        cx.submit(Command::Consumer(consumer, ConsumerCommand::Settle(settle)));
    }

    /// The client has found a message expired.
    pub(crate) fn expired(&mut self, expired: &Expired, cx: &mut Context<'_>) {
        let message = MessageId(expired.message_id.cast_unsigned());
        if let Some(consumer) = self.consumer(expired.consumer_id)
            && let Some(delivery) = consumer.delivered.take(message)
        {
            cx.submit(consumer.settle(Deliveries::One(delivery), Outcome::Expired));
        }
    }

    /// Handles a delivery from the engine.
    pub(crate) fn deliver(&mut self, delivery: Delivery, cx: &mut Context<'_>) {
        let number = (delivery.consumer.0 & u64::from(u32::MAX)) as u32;
        let Some(consumer) = self.consumers.get_mut(&number) else {
            return;
        };
        if !consumer.is_open {
            return;
        }
        consumer.balance.charged(delivery.message.whole_size());
        // The engine keeps a pre-acknowledged large message until its body has been sent.
        if consumer.settles || (!consumer.browses && delivery.message.body.large().is_some()) {
            let message = delivery.message.id;
            consumer.delivered.push(message, delivery.delivery);
        }
        if consumer.pending.is_empty() && delivery.message.body.large().is_none() {
            let channel = &mut self.channel;
            consumer.send(channel, &delivery, cx);
            consumer.correct_credit(cx);
        } else {
            consumer.pending.push_back(Pending::Delivery(delivery));
            self.send_pending(number, cx);
        }
    }
}

/// The session's number for a consumer id from the wire.
fn number(id: i64) -> Option<u32> {
    u32::try_from(id).ok()
}
