// SPDX-License-Identifier: Apache-2.0
//! The Core client's outgoing packets: messages, consumers, acknowledgements and transactions.

use std::borrow::Cow;

use bytes::Bytes;
use hind_core::codec::packet::consumer::{
    Acknowledge, CloseConsumer, ConsumerCredits, CreateConsumer, ForceDelivery,
};
use hind_core::codec::packet::producer::{Send, SendContinuation, SendLarge};
use hind_core::codec::packet::transaction::{Commit, Rollback};
use hind_core::codec::{
    self, HeadBuilder, Packet, PropertiesBuilder, Since, Value, message_kind, text_body,
};

use super::client::Client;
use super::session::{Consumer, Expected, SessionKind};
use super::subscribe::queue_name;
use crate::simulator::clock;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{
    AckMode, Message, PlaceId, QUEUES, Sending, Shade, SubscriptionId, TOPIC, Uid,
};
use crate::simulator::settings::LARGE_FROM;

/// Bytes of a part of a large message.
const PART: usize = 9_000;
/// Credit of a consumer that has a window.
const WINDOW: i32 = 20_000;

impl Client {
    fn correlation(&mut self) -> i64 {
        self.last_correlation -= 1;
        // −1 stands for none.
        if self.last_correlation >= -1 {
            self.last_correlation = -2;
        }
        self.last_correlation
    }

    /// Sends a new message; with `awaited`, requests a response.
    pub(super) fn send(
        &mut self,
        session_kind: SessionKind,
        sending: Sending,
        awaited: bool,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let awaited = awaited || sending.duplicate_id;
        let uid = cx.model.sending(self.connection(), sending);
        cx.model.messages[uid.0].session = session_kind as usize;
        self.send_message(session_kind, uid, awaited, cx)
    }

    /// Resends an unconfirmed message with its duplicate id. `None` if there is none.
    pub(super) fn send_again(&mut self, cx: &mut Context<'_>) -> Option<Vec<u8>> {
        let uid = loop {
            let uid = self.unconfirmed.pop()?;
            if cx.model.may_send_again(uid) {
                break uid;
            }
        };
        cx.counters.hit("core_out.send_again");
        cx.model.sending_again(self.connection(), uid);
        Some(self.send_message(SessionKind::Auto, uid, true, cx))
    }

    fn send_message(
        &mut self,
        session_kind: SessionKind,
        uid: Uid,
        awaited: bool,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("core_out.send");
        let correlation = self.correlation();
        if awaited {
            let expected = (Some(correlation), Expected::Sent(uid));
            self.session_mut(session_kind).expected.push_back(expected);
        }
        let size = cx.model.messages[uid.0].sending.size;
        let body = Message::body(uid, size);
        let is_large = body.len() as u64 >= LARGE_FROM;
        let is_text = !is_large && cx.random.chance(50);
        let kind = match is_text {
            true => message_kind::TEXT,
            false => message_kind::BYTES,
        };
        let head = head(uid, kind, cx);
        if is_large {
            cx.counters.hit("core_out.send_large");
            return self.send_large(session_kind, head, &body, awaited, correlation);
        }
        let body = match is_text {
            true => text_body(Some(&String::from_utf8_lossy(&body))),
            false => Bytes::from(body),
        };
        let send = Packet::Send(Send {
            message: codec::Message { body, head },
            requires_response: awaited,
            correlation: Since(Some(correlation)),
            sender: Since(Some(0)),
        });
        self.packet(session_kind, &send)
    }

    fn send_large(
        &mut self,
        session_kind: SessionKind,
        head: codec::Head,
        body: &[u8],
        awaited: bool,
        correlation: i64,
    ) -> Vec<u8> {
        let mut bytes = self.packet(session_kind, &Packet::SendLarge(SendLarge { head }));
        let parts = body.chunks(PART);
        let last = parts.len() - 1;
        for (at, part) in parts.enumerate() {
            let part = Packet::SendContinuation(SendContinuation {
                body: Bytes::copy_from_slice(part),
                total: (at == last).then_some(body.len() as i64),
                requires_response: awaited && at == last,
                correlation: Since(Some(correlation)),
                sender: Since(Some(0)),
            });
            bytes.extend(self.packet(session_kind, &part));
        }
        bytes
    }

    /// Consumes from a queue or a subscription, which is made if it is not there.
    pub(super) fn consume(
        &mut self,
        session_kind: SessionKind,
        place: PlaceId,
        selector: Option<Shade>,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let mode = cx.random.pick(&[AckMode::Client, AckMode::Individual]);
        let has_window = cx.random.chance(50);
        let connection = self.connection();
        let id = cx.model.subscribing(connection, place, mode, selector);
        cx.counters.hit("core_out.consume");
        let session = self.session_mut(session_kind);
        session.last_consumer += 1;
        let number = session.last_consumer;
        let consumer = Consumer {
            id,
            mode,
            has_window,
            closed: false,
            is_open: false,
            unanswered: Vec::new(),
            incoming: None,
        };
        session.consumers.insert(number, consumer);
        let expected = Expected::Consumes(number);
        session.expected.push_back((None, expected));
        let mut bytes = self.create_queue(session_kind, place, cx);
        let create = Packet::CreateConsumer(CreateConsumer {
            id: number,
            queue: queue_name(place, cx).as_str().into(),
            filter: selector.map(|shade| format!("shade = '{shade}'").as_str().into()),
            browse_only: false,
            requires_response: true,
            priority: Since(Some(0)),
        });
        bytes.extend(self.packet(session_kind, &create));
        let credits = if has_window { WINDOW } else { -1 };
        bytes.extend(self.credits(session_kind, number, credits));
        bytes
    }

    pub(super) fn credits(
        &mut self,
        session_kind: SessionKind,
        consumer_id: i64,
        credits: i32,
    ) -> Vec<u8> {
        let credits = ConsumerCredits {
            consumer_id,
            credits,
        };
        self.packet(session_kind, &Packet::ConsumerCredits(credits))
    }

    /// Forces a delivery: the broker sends the available messages, then a marker.
    pub(super) fn force(
        &mut self,
        session_kind: SessionKind,
        consumer_id: i64,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("core_out.force_delivery");
        let force = ForceDelivery {
            consumer_id,
            sequence: 1,
        };
        self.packet(session_kind, &Packet::ForceDelivery(force))
    }

    /// Closes a consumer; what it has not acknowledged goes back. Now and then a durable subscription goes with it.
    pub(super) fn close_consumer(
        &mut self,
        session_kind: SessionKind,
        consumer_id: i64,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        cx.counters.hit("core_out.close_consumer");
        let consumer = self.session(session_kind).consumers.get(&consumer_id);
        let place = consumer.map(|it| cx.model.subscriptions[it.id.0].place);
        let delete = place.filter(|place| self.may_delete(*place, cx) && cx.random.chance(40));
        let session = self.session_mut(session_kind);
        let expected = Expected::Unsubscribed(consumer_id);
        session.expected.push_back((None, expected));
        if let Some(consumer) = session.consumers.get_mut(&consumer_id) {
            consumer.closed = true;
            consumer.unanswered.clear();
            cx.model.unsubscribing(consumer.id, delete.is_some());
        }
        let close = Packet::CloseConsumer(CloseConsumer { consumer_id });
        let mut bytes = self.packet(session_kind, &close);
        if let Some(place) = delete {
            bytes.extend(self.delete_queue(session_kind, place, cx));
        }
        bytes
    }

    /// Acknowledges the consumer's delivery at `index` and, in cumulative mode, all before it.
    pub(super) fn acknowledge(
        &mut self,
        session_kind: SessionKind,
        consumer_id: i64,
        index: usize,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let session = self.session_mut(session_kind);
        let transaction = session.transaction;
        let Some(consumer) = session.consumers.get_mut(&consumer_id) else {
            return Vec::new();
        };
        let one = consumer.mode == AckMode::Individual;
        let first = if one { index } else { 0 };
        let answered: Vec<(Uid, i64)> = consumer.unanswered.drain(first..=index).collect();
        let id: SubscriptionId = consumer.id;
        let uids: Vec<Uid> = answered.iter().map(|(uid, _)| *uid).collect();
        cx.model.acknowledging(id, &uids, transaction);
        cx.counters.hit(match transaction {
            Some(_) => "core_out.acknowledge_in_transaction",
            None => "core_out.acknowledge",
        });
        let requires_response = transaction.is_none() && cx.random.chance(60);
        if requires_response {
            let expected = Expected::Acknowledged(id, uids);
            session.expected.push_back((None, expected));
        }
        let acknowledge = Acknowledge {
            consumer_id,
            message_id: answered.last().expect("the range is not empty").1,
            requires_response,
        };
        let packet = match one {
            true => Packet::AcknowledgeOne(acknowledge),
            false => Packet::Acknowledge(acknowledge),
        };
        self.packet(session_kind, &packet)
    }

    /// Commits the transaction of the session.
    pub(super) fn commit(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let correlation = self.correlation();
        let session = self.session_mut(SessionKind::Transacted);
        let number = session.transaction.take().expect("one is open");
        let expected = (Some(correlation), Expected::Committed(number));
        session.expected.push_back(expected);
        cx.model.committing(number);
        cx.counters.hit("core_out.commit");
        let commit = Commit {
            correlation: Since(Some(correlation)),
        };
        self.packet(SessionKind::Transacted, &Packet::Commit(commit))
    }

    /// Rolls the local transaction back, now that the session has stopped.
    pub(super) fn rollback_now(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        self.give_back(SessionKind::Transacted, cx);
        let session = self.session_mut(SessionKind::Transacted);
        session.expected.push_back((None, Expected::RolledBack));
        if let Some(number) = session.transaction.take() {
            cx.model.aborting(number);
        }
        let rollback = Rollback {
            consider_last_message_as_delivered: false,
        };
        self.packet(SessionKind::Transacted, &Packet::Rollback(rollback))
    }

    /// Clears the buffers of the session's consumers; the broker requeues those messages.
    pub(super) fn give_back(&mut self, session_kind: SessionKind, cx: &mut Context<'_>) {
        for consumer in self.session_mut(session_kind).consumers.values_mut() {
            let uids = consumer.unanswered.drain(..).map(|(uid, _)| uid);
            let uids: Vec<Uid> = uids.collect();
            cx.model.given_back(consumer.id, &uids);
            // The remaining chunks of a large message are ignored.
            consumer.incoming = None;
        }
    }
}

fn head(uid: Uid, kind: i8, cx: &Context<'_>) -> codec::Head {
    let sending = &cx.model.messages[uid.0].sending;
    let (address, routing) = match sending.place {
        Some(queue) => (QUEUES[queue.0], 1),
        None => (TOPIC, 0),
    };
    let (number, shade) = (uid.0.to_string(), sending.shade.to_string());
    let mut properties = PropertiesBuilder::default();
    properties.push("uid", &Value::Text(&*number));
    properties.push("shade", &Value::Text(&*shade));
    properties.push("_AMQ_ROUTING_TYPE", &Value::Byte(routing));
    let duplicate_id = format!("d{number}");
    if sending.duplicate_id {
        properties.push("_AMQ_DUPL_ID", &Value::Text(&*duplicate_id));
    }
    if let Some(due) = sending.due {
        let due = i64::try_from(due).expect("a time");
        properties.push("_AMQ_SCHED_DELIVERY", &Value::Long(due));
    }
    let builder = HeadBuilder {
        id: 0,
        address: Some(Cow::Borrowed(address)),
        user_id: None,
        kind,
        durable: sending.persistent,
        expiration: sending
            .expires
            .map_or(0, |at| i64::try_from(at).expect("a time")),
        timestamp: i64::try_from(clock::wall(cx.now)).expect("a time"),
        priority: sending.priority.cast_signed(),
        properties,
    };
    builder.finish()
}
