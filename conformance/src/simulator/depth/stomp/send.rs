// SPDX-License-Identifier: Apache-2.0
//! The STOMP client's outgoing frames: one method per command, each returning the frame's bytes.

use super::{Client, Context, Expected, Stage, Subscribed};
use crate::simulator::clock;
use crate::simulator::depth::model::{
    AckMode, DEAD_LETTERS, EXPIRED, End, Kind, Message, OTHER_TOPIC, Place, PlaceId, QUEUES,
    Sending, Shade, TOPIC, TOPIC_NAMES, Uid,
};
use crate::simulator::depth::stomp::frame::{Frame, Version};

/// An address on which no client has a permission.
pub const FORBIDDEN: &str = "forbidden.vault";

impl Client {
    /// SEND a new message.
    pub fn send(&mut self, sending: Sending, receipt: bool, cx: &mut Context<'_>) -> Vec<u8> {
        let duplicate_id = sending.duplicate_id;
        let in_transaction = sending.transaction.is_some();
        let uid = cx.model.sending(self.connection(), sending);
        let expected = if in_transaction {
            Expected::Nothing
        } else {
            Expected::Sent(uid)
        };
        let receipt = (receipt || duplicate_id).then(|| self.receipt(expected));
        self.send_frame(uid, receipt, cx)
    }

    /// SEND an unconfirmed message again with its duplicate id. `None` if there is none.
    pub fn send_again(&mut self, cx: &mut Context<'_>) -> Option<Vec<u8>> {
        let uid = loop {
            let uid = self.unconfirmed.pop()?;
            if cx.model.may_send_again(uid) {
                break uid;
            }
        };
        cx.counters.hit("command.send_again");
        cx.model.sending_again(self.connection(), uid);
        let receipt = self.receipt(Expected::Sent(uid));
        Some(self.send_frame(uid, Some(receipt), cx))
    }

    fn send_frame(&mut self, uid: Uid, receipt: Option<String>, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("command.send");
        let sending = &cx.model.messages[uid.0].sending;
        let (destination, kind) = match sending.place {
            Some(queue) => (QUEUES[queue.0], "ANYCAST"),
            None => (TOPIC, "MULTICAST"),
        };
        let body = Message::body(uid, sending.size);
        let length = cx.random.chance(50).then_some(body.len());
        let transaction = sending.transaction.map(|number| format!("t{}", number.0));
        let mut frame = Frame::new("SEND")
            .with("destination", destination)
            .with("destination-type", kind)
            .with("uid", uid.0)
            .with("shade", sending.shade)
            .with("priority", sending.priority)
            .with("persistent", sending.persistent)
            .with_some("expires", sending.expires)
            .with_some("AMQ_SCHEDULED_TIME", sending.due)
            .with_some(
                "_AMQ_DUPL_ID",
                sending.duplicate_id.then(|| format!("d{}", uid.0)),
            )
            .with_some("JMSXGroupID", cx.model.group_of(uid))
            .with_some("transaction", transaction)
            .with_some("receipt", receipt)
            .with_some("content-length", length);
        if self.version > Version::V10 {
            frame = frame.with("note", "one:two\\three\nfour");
        }
        frame.body = body;
        frame.encode(self.version)
    }

    /// SUBSCRIBE to a queue, or to the topic (by its name or a wildcard) for as long as the connection lasts.
    pub fn subscribe(
        &mut self,
        queue: Option<PlaceId>,
        mode: AckMode,
        selector: Option<Shade>,
        window: Option<u64>,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let (destination, kind) = match queue {
            Some(queue) => (QUEUES[queue.0], "ANYCAST"),
            None if cx.random.chance(10) => (OTHER_TOPIC, "MULTICAST"),
            None => (cx.random.pick(&TOPIC_NAMES), "MULTICAST"),
        };
        let place = queue.unwrap_or_else(|| {
            let name = "temporary".to_owned();
            cx.model.new_place(name, destination, Kind::Temporary)
        });
        count_wildcard(destination, cx);
        let id = cx
            .model
            .subscribing(self.connection(), place, mode, selector);
        cx.counters.hit("command.subscribe");
        let frame = Frame::new("SUBSCRIBE")
            .with("destination", destination)
            .with("subscription-type", kind)
            .with_some(
                "selector",
                selector.map(|shade| format!("shade = '{shade}'")),
            )
            .with_some("consumer-window-size", window);
        self.subscription_frame(frame, id, place, mode, None, cx)
    }

    /// SUBSCRIBE to the topic, called `topic`, by a name that outlives the connection.
    pub fn subscribe_durable(
        &mut self,
        name: &str,
        topic: &'static str,
        mode: AckMode,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let queue = format!("{}.{name}", self.client_id());
        let place = cx.model.durable_place(queue, topic);
        count_wildcard(topic, cx);
        let id = cx.model.subscribing(self.connection(), place, mode, None);
        cx.counters.hit("command.subscribe_durable");
        let frame = Frame::new("SUBSCRIBE")
            .with("destination", topic)
            .with("subscription-type", "MULTICAST")
            .with("durable-subscription-name", name);
        self.subscription_frame(frame, id, place, mode, Some(name.to_owned()), cx)
    }

    /// SUBSCRIBE to a queue by its full name, to empty it.
    pub fn drain(&mut self, place: PlaceId, cx: &mut Context<'_>) -> Vec<u8> {
        let mode = AckMode::Individual;
        let id = cx.model.subscribing(self.connection(), place, mode, None);
        let Place {
            name,
            address,
            kind,
            ..
        } = &cx.model.places[place.0];
        let destination = match kind {
            Kind::Queue => name.clone(),
            Kind::Durable | Kind::Temporary => format!("{address}::{name}"),
        };
        let kind = match kind {
            Kind::Queue => "ANYCAST",
            Kind::Durable | Kind::Temporary => "MULTICAST",
        };
        let frame = Frame::new("SUBSCRIBE")
            .with("destination", destination)
            .with("subscription-type", kind);
        self.subscription_frame(frame, id, place, mode, None, cx)
    }

    /// SUBSCRIBE to the dead letter queue and the expiry queue.
    pub fn drain_given_up(&mut self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (queue, end) in [(DEAD_LETTERS, End::DeadLettered), (EXPIRED, End::Expired)] {
            let name = self.name("s");
            self.given_up.insert(name.clone(), end);
            let frame = Frame::new("SUBSCRIBE")
                .with("destination", queue)
                .with("subscription-type", "ANYCAST")
                .with("id", name)
                .with("ack", "auto");
            bytes.extend(frame.encode(self.version));
        }
        bytes
    }

    fn subscription_frame(
        &mut self,
        frame: Frame,
        id: crate::simulator::depth::model::SubscriptionId,
        place: PlaceId,
        mode: AckMode,
        durable: Option<String>,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let name = self.name("s");
        let receipt = self.receipt(Expected::Subscribed(id));
        let mode_word = match mode {
            AckMode::Auto => "auto",
            AckMode::Client => "client",
            AckMode::Individual => "client-individual",
        };
        cx.counters.hit(match mode {
            AckMode::Auto => "mode.auto",
            AckMode::Client => "mode.client",
            AckMode::Individual => "mode.client_individual",
        });
        let bytes = frame
            .with("id", &name)
            .with("ack", mode_word)
            .with("receipt", receipt)
            .encode(self.version);
        self.subscriptions.push(Subscribed {
            id,
            place,
            mode,
            name,
            durable,
            closed: false,
            unanswered: Vec::new(),
        });
        bytes
    }

    /// UNSUBSCRIBE; `delete` ends a durable subscription for good.
    pub fn unsubscribe(&mut self, at: usize, delete: bool, cx: &mut Context<'_>) -> Vec<u8> {
        let held = &mut self.subscriptions[at];
        held.closed = true;
        held.unanswered.clear();
        let (id, name) = (held.id, held.name.clone());
        let durable = held.durable.clone().filter(|_| delete);
        cx.model.unsubscribing(id, durable.is_some());
        cx.counters.hit(match durable {
            Some(_) => "command.unsubscribe_durable",
            None => "command.unsubscribe",
        });
        let receipt = self.receipt(Expected::Unsubscribed(id));
        Frame::new("UNSUBSCRIBE")
            .with("id", name)
            .with_some("durable-subscription-name", durable)
            .with("receipt", receipt)
            .encode(self.version)
    }

    /// ACK the delivery at `index` of subscription `at` and, in mode `client`, all before it.
    pub fn acknowledge(
        &mut self,
        at: usize,
        index: usize,
        in_transaction: bool,
        receipt: bool,
        cx: &mut Context<'_>,
    ) -> Vec<u8> {
        let transaction = self.transaction.filter(|_| in_transaction);
        let (uids, frame) = self.answer("ACK", at, index);
        let id = self.subscriptions[at].id;
        cx.model.acknowledging(id, &uids, transaction);
        cx.counters.hit(match transaction {
            Some(_) => "command.ack_in_transaction",
            None => "command.ack",
        });
        let expected = match transaction {
            Some(_) => Expected::Nothing,
            None => Expected::Acknowledged(id, uids),
        };
        let receipt = receipt.then(|| self.receipt(expected));
        frame
            .with_some(
                "transaction",
                transaction.map(|number| format!("t{}", number.0)),
            )
            .with_some("receipt", receipt)
            .encode(self.version)
    }

    /// NACK the delivery at `index` of subscription `at` and, in mode `client`, all before it.
    pub fn reject(&mut self, at: usize, index: usize, cx: &mut Context<'_>) -> Vec<u8> {
        let (uids, frame) = self.answer("NACK", at, index);
        cx.model.rejecting(self.subscriptions[at].id, &uids);
        cx.counters.hit("command.nack");
        frame.encode(self.version)
    }

    /// The frame that answers for a delivery, and every message it answers for.
    fn answer(&mut self, command: &str, at: usize, index: usize) -> (Vec<Uid>, Frame) {
        let held = &mut self.subscriptions[at];
        let first = if held.mode == AckMode::Client {
            0
        } else {
            index
        };
        let answered: Vec<(Uid, String)> = held.unanswered.drain(first..=index).collect();
        let token = &answered.last().expect("the range is not empty").1;
        let frame = match self.version {
            Version::V12 => Frame::new(command).with("id", token),
            Version::V10 | Version::V11 => Frame::new(command)
                .with("subscription", &held.name)
                .with("message-id", token),
        };
        (answered.into_iter().map(|(uid, _)| uid).collect(), frame)
    }

    /// BEGIN.
    pub fn begin(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let number = cx.model.beginning(self.connection());
        self.transaction = Some(number);
        cx.counters.hit("command.begin");
        self.transaction_frame("BEGIN", number.0, None)
    }

    /// COMMIT the open transaction.
    pub fn commit(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let number = self.transaction.take().expect("one is open");
        cx.model.committing(number);
        cx.counters.hit("command.commit");
        let receipt = self.receipt(Expected::Committed(number));
        self.transaction_frame("COMMIT", number.0, Some(receipt))
    }

    /// ABORT the open transaction.
    pub fn abort(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        let number = self.transaction.take().expect("one is open");
        cx.model.aborting(number);
        cx.counters.hit("command.abort");
        let receipt = self.receipt(Expected::Nothing);
        self.transaction_frame("ABORT", number.0, Some(receipt))
    }

    fn transaction_frame(&self, command: &str, number: usize, receipt: Option<String>) -> Vec<u8> {
        Frame::new(command)
            .with("transaction", format!("t{number}"))
            .with_some("receipt", receipt)
            .encode(self.version)
    }

    /// DISCONNECT, in order.
    pub fn leave(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("command.disconnect");
        self.stage = Stage::Leaving;
        cx.model.leaving_with_attempt(self.connection());
        let receipt = self.receipt(Expected::Left);
        Frame::new("DISCONNECT")
            .with("receipt", receipt)
            .encode(self.version)
    }

    /// A heart-beat (STOMP 1.2, Heart-beating): an end of line between frames.
    pub fn beat(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        cx.counters.hit("command.beat");
        b"\n".to_vec()
    }

    /// A heart-beat, if one is due.
    pub fn beat_if_due(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        if !self.heart_beat.is_due(cx.now) {
            return Vec::new();
        }
        cx.counters.hit("command.promised_beat");
        b"\n".to_vec()
    }

    /// An invalid frame, which the broker must refuse with ERROR.
    pub fn send_invalid(&mut self, cx: &mut Context<'_>) -> Vec<u8> {
        self.stage = Stage::Refused;
        cx.counters.hit("command.offence");
        let frame = match cx.random.below(6) {
            0 => self.send_forbidden(cx),
            1 => Frame::new("SUBSCRIBE")
                .with("destination", QUEUES[0])
                .with("id", "bad")
                .with("selector", "shade = = 'light'"),
            2 => Frame::new("COMMIT").with("transaction", "never begun"),
            3 => Frame::new("UNSUBSCRIBE").with("id", "never made"),
            4 => Frame::new("SEND").with("persistent", "true"),
            _ => Frame::new("GARBAGE").with("a", "b"),
        };
        frame.encode(self.version)
    }

    fn send_forbidden(&mut self, cx: &mut Context<'_>) -> Frame {
        let uid = cx.model.sending(
            self.connection(),
            Sending {
                place: Some(PlaceId(0)),
                persistent: true,
                priority: 4,
                shade: Shade::Dark,
                expires: None,
                due: None,
                duplicate_id: false,
                transaction: None,
                size: 0,
            },
        );
        cx.model.refused(uid);
        Frame {
            body: Message::body(uid, 0),
            ..Frame::new("SEND")
                .with("destination", FORBIDDEN)
                .with("uid", uid.0)
                .with("expires", clock::wall(cx.now) + 1_000_000)
        }
    }
}

fn count_wildcard(destination: &str, cx: &mut Context<'_>) {
    if destination.contains(['*', '#']) {
        cx.counters.hit("command.subscribe_wildcard");
    }
}
