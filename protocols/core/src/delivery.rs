// SPDX-License-Identifier: Apache-2.0
//! Messages out: one frame each, or the mark that says that there are no more.

use std::borrow::Cow;

use bytes::Bytes;
use hind_model::event::Delivery;

use crate::channel::Channel;
use crate::codec::packet::consumer::Receive;
use crate::codec::{HeadBuilder, Message, Packet, Value};
use crate::consumer::{Consumer, Waiting};
use crate::context::Context;
use crate::options::prefixed;
use crate::session::Session;
use crate::{body, convert};

/// By which property a client knows the mark it has asked for.
const FORCED_DELIVERY: &str = "_hornetq.forced.delivery.seq";

impl Consumer {
    /// Which attempt a delivery is, as clients count: browsers attempt nothing.
    pub fn attempt(&self, delivery: &Delivery) -> i32 {
        if self.browses {
            return 0;
        }
        i32::try_from(delivery.attempts).map_or(i32::MAX, |before| before.saturating_add(1))
    }

    /// By what the client knows it.
    pub fn number(&self) -> i64 {
        (self.id.0 & u64::from(u32::MAX)) as i64
    }

    /// Sends a message whose body is in memory.
    pub fn send(&mut self, channel: &mut Channel, delivery: &Delivery, cx: &mut Context<'_>) {
        let message = &*delivery.message;
        let (description, body) = body::inline(message);
        let scratch = &mut cx.out.scratch;
        let head = convert::head(message, description, self.prefix(), cx.dialect, scratch);
        let receive = Receive {
            message: Message { body, head },
            consumer_id: self.number(),
            delivery_count: self.attempt(delivery),
        };
        let size = cx.say(channel, &Packet::Receive(receive));
        self.balance.sent(size);
    }

    /// Sends the mark, which costs nothing and is never acknowledged.
    pub fn send_mark(&self, channel: &mut Channel, sequence: i64, cx: &mut Context<'_>) {
        let mut head = HeadBuilder {
            address: Some(Cow::Owned(
                prefixed(self.prefix(), &self.queue).into_owned(),
            )),
            ..HeadBuilder::default()
        };
        head.properties
            .push(FORCED_DELIVERY, &Value::Long(sequence));
        let receive = Receive {
            message: Message {
                body: Bytes::from_static(&[0; 4]),
                head: head.finish(),
            },
            consumer_id: self.number(),
            delivery_count: 0,
        };
        cx.say(channel, &Packet::Receive(receive));
    }
}

impl Session {
    /// The engine has delivered all there is: the mark goes behind it.
    pub(crate) fn mark(&mut self, number: u32, sequence: i64, cx: &mut Context<'_>) {
        let Some(consumer) = self.consumers.get_mut(&number) else {
            return;
        };
        if consumer.waiting.is_empty() {
            consumer.send_mark(&mut self.channel, sequence, cx);
        } else {
            consumer.waiting.push_back(Waiting::Mark(sequence));
        }
    }
}
