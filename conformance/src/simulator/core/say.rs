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
use super::session::{Consumer, Expected, Work};
use super::subscribe::queue_name;
use crate::simulator::client::Scene;
use crate::simulator::clock;
use crate::simulator::model::{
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
        work: Work,
        sending: Sending,
        awaited: bool,
        scene: &mut Scene<'_>,
    ) -> Vec<u8> {
        let awaited = awaited || sending.duplicate_id;
        let uid = scene.model.sending(self.connection(), sending);
        scene.model.messages[uid.0].session = work as usize;
        self.say(work, uid, awaited, scene)
    }

    /// Resends an unconfirmed message with its duplicate id. `None` if there is none.
    pub(super) fn send_again(&mut self, scene: &mut Scene<'_>) -> Option<Vec<u8>> {
        let uid = loop {
            let uid = self.unconfirmed.pop()?;
            if scene.model.may_send_again(uid) {
                break uid;
            }
        };
        scene.counters.hit("core_out.send_again");
        scene.model.sending_again(self.connection(), uid);
        Some(self.say(Work::Auto, uid, true, scene))
    }

    fn say(&mut self, work: Work, uid: Uid, awaited: bool, scene: &mut Scene<'_>) -> Vec<u8> {
        scene.counters.hit("core_out.send");
        let correlation = self.correlation();
        if awaited {
            let expected = (Some(correlation), Expected::Sent(uid));
            self.session_mut(work).expected.push_back(expected);
        }
        let size = scene.model.messages[uid.0].sending.size;
        let body = Message::body(uid, size);
        let is_large = body.len() as u64 >= LARGE_FROM;
        let is_text = !is_large && scene.random.chance(50);
        let kind = match is_text {
            true => message_kind::TEXT,
            false => message_kind::BYTES,
        };
        let head = head(uid, kind, scene);
        if is_large {
            scene.counters.hit("core_out.send_large");
            return self.send_large(work, head, &body, (awaited, correlation));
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
        self.packet(work, &send)
    }

    fn send_large(
        &mut self,
        work: Work,
        head: codec::Head,
        body: &[u8],
        (awaited, correlation): (bool, i64),
    ) -> Vec<u8> {
        let mut bytes = self.packet(work, &Packet::SendLarge(SendLarge { head }));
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
            bytes.extend(self.packet(work, &part));
        }
        bytes
    }

    /// Consumes from a queue or a subscription, which is made if it is not there.
    pub(super) fn consume(
        &mut self,
        work: Work,
        place: PlaceId,
        selector: Option<Shade>,
        scene: &mut Scene<'_>,
    ) -> Vec<u8> {
        let mode = scene.random.pick(&[AckMode::Client, AckMode::Individual]);
        let has_window = scene.random.chance(50);
        let connection = self.connection();
        let id = scene.model.subscribing(connection, place, mode, selector);
        scene.counters.hit("core_out.consume");
        let session = self.session_mut(work);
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
        let mut bytes = self.create_queue(work, place, scene);
        let create = Packet::CreateConsumer(CreateConsumer {
            id: number,
            queue: queue_name(place, scene).as_str().into(),
            filter: selector.map(|shade| format!("shade = '{shade}'").as_str().into()),
            browse_only: false,
            requires_response: true,
            priority: Since(Some(0)),
        });
        bytes.extend(self.packet(work, &create));
        let credits = if has_window { WINDOW } else { -1 };
        bytes.extend(self.credits(work, number, credits));
        bytes
    }

    pub(super) fn credits(&mut self, work: Work, consumer_id: i64, credits: i32) -> Vec<u8> {
        let credits = ConsumerCredits {
            consumer_id,
            credits,
        };
        self.packet(work, &Packet::ConsumerCredits(credits))
    }

    /// Forces a delivery: the broker sends the available messages, then a marker.
    pub(super) fn force(&mut self, work: Work, consumer_id: i64, scene: &mut Scene<'_>) -> Vec<u8> {
        scene.counters.hit("core_out.force_delivery");
        let force = ForceDelivery {
            consumer_id,
            sequence: 1,
        };
        self.packet(work, &Packet::ForceDelivery(force))
    }

    /// Closes a consumer; what it has not acknowledged goes back. Now and then a durable subscription goes with it.
    pub(super) fn close_consumer(
        &mut self,
        work: Work,
        consumer_id: i64,
        scene: &mut Scene<'_>,
    ) -> Vec<u8> {
        scene.counters.hit("core_out.close_consumer");
        let consumer = self.session(work).consumers.get(&consumer_id);
        let place = consumer.map(|it| scene.model.subscriptions[it.id.0].place);
        let delete =
            place.filter(|place| self.may_delete(*place, scene) && scene.random.chance(40));
        let session = self.session_mut(work);
        let expected = Expected::Unsubscribed(consumer_id);
        session.expected.push_back((None, expected));
        if let Some(consumer) = session.consumers.get_mut(&consumer_id) {
            consumer.closed = true;
            consumer.unanswered.clear();
            scene.model.unsubscribing(consumer.id, delete.is_some());
        }
        let close = Packet::CloseConsumer(CloseConsumer { consumer_id });
        let mut bytes = self.packet(work, &close);
        if let Some(place) = delete {
            bytes.extend(self.delete_queue(work, place, scene));
        }
        bytes
    }

    /// Acknowledges the consumer's delivery at `index` and, in cumulative mode, all before it.
    pub(super) fn acknowledge(
        &mut self,
        work: Work,
        consumer_id: i64,
        index: usize,
        scene: &mut Scene<'_>,
    ) -> Vec<u8> {
        let session = self.session_mut(work);
        let transaction = session.transaction;
        let Some(consumer) = session.consumers.get_mut(&consumer_id) else {
            return Vec::new();
        };
        let one = consumer.mode == AckMode::Individual;
        let first = if one { index } else { 0 };
        let answered: Vec<(Uid, i64)> = consumer.unanswered.drain(first..=index).collect();
        let id: SubscriptionId = consumer.id;
        let uids: Vec<Uid> = answered.iter().map(|(uid, _)| *uid).collect();
        scene.model.acknowledging(id, &uids, transaction);
        scene.counters.hit(match transaction {
            Some(_) => "core_out.acknowledge_in_transaction",
            None => "core_out.acknowledge",
        });
        let requires_response = transaction.is_none() && scene.random.chance(60);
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
        self.packet(work, &packet)
    }

    /// Commits the transaction of the session.
    pub(super) fn commit(&mut self, scene: &mut Scene<'_>) -> Vec<u8> {
        let correlation = self.correlation();
        let session = self.session_mut(Work::Transacted);
        let number = session.transaction.take().expect("one is open");
        let expected = (Some(correlation), Expected::Committed(number));
        session.expected.push_back(expected);
        scene.model.committing(number);
        scene.counters.hit("core_out.commit");
        let commit = Commit {
            correlation: Since(Some(correlation)),
        };
        self.packet(Work::Transacted, &Packet::Commit(commit))
    }

    /// Rolls the local transaction back, now that the session has stopped.
    pub(super) fn rollback_now(&mut self, scene: &mut Scene<'_>) -> Vec<u8> {
        self.give_back(Work::Transacted, scene);
        let session = self.session_mut(Work::Transacted);
        session.expected.push_back((None, Expected::RolledBack));
        if let Some(number) = session.transaction.take() {
            scene.model.aborting(number);
        }
        let rollback = Rollback {
            consider_last_message_as_delivered: false,
        };
        self.packet(Work::Transacted, &Packet::Rollback(rollback))
    }

    /// Clears the buffers of the session's consumers; the broker requeues those messages.
    pub(super) fn give_back(&mut self, work: Work, scene: &mut Scene<'_>) {
        for consumer in self.session_mut(work).consumers.values_mut() {
            let uids = consumer.unanswered.drain(..).map(|(uid, _)| uid);
            let uids: Vec<Uid> = uids.collect();
            scene.model.given_back(consumer.id, &uids);
            // The remaining chunks of a large message are ignored.
            consumer.incoming = None;
        }
    }
}

fn head(uid: Uid, kind: i8, scene: &Scene<'_>) -> codec::Head {
    let sending = &scene.model.messages[uid.0].sending;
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
        timestamp: i64::try_from(clock::wall(scene.now)).expect("a time"),
        priority: sending.priority.cast_signed(),
        properties,
    };
    builder.finish()
}
