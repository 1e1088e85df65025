// SPDX-License-Identifier: Apache-2.0
//! Sends deliveries to consumers: messages that fit one frame, and the marker that ends a forced delivery.

use std::borrow::Cow;

use bytes::{Bytes, BytesMut};
use hind_model::event::Delivery;

use crate::channel::Channel;
use crate::codec::packet::consumer::Receive;
use crate::codec::{HeadBuilder, Message, Packet, Value};
use crate::consumer::{Consumer, Pending};
use crate::context::Context;
use crate::options::prefixed;
use crate::session::Session;
use crate::{body, convert};

/// The property by which a client recognises the marker of a forced delivery.
const FORCED_DELIVERY: &str = "_hornetq.forced.delivery.seq";

impl Consumer {
    /// The delivery count as clients see it: from 1 on, and 0 for browsers.
    pub fn delivery_count(&self, delivery: &Delivery) -> i32 {
        if self.browses {
            return 0;
        }
        i32::try_from(delivery.attempts).map_or(i32::MAX, |before| before.saturating_add(1))
    }

    /// The client's id of the consumer.
    pub fn number(&self) -> i64 {
        (self.id.0 & u64::from(u32::MAX)) as i64
    }

    /// Sends a message whose body is in memory.
    pub fn send(&mut self, channel: &mut Channel, delivery: &Delivery, cx: &mut Context<'_>) {
        let message = &*delivery.message;
        let (description, body) = body::inline(message);
        let (prefix, dialect, scratch) = (self.prefix(), cx.dialect, &mut cx.out.scratch);
        let encodings = prefix.is_none().then_some(&mut scratch.encodings);
        let encode = || convert::head(message, description, prefix, dialect, &mut BytesMut::new());
        let shared = encodings.and_then(|it| it.shared(&delivery.message, dialect as u8, encode));
        let head = shared.cloned().unwrap_or_else(|| {
            convert::delivered_head(message, description, prefix, dialect, scratch)
        });
        let receive = Receive {
            message: Message { body, head },
            consumer_id: self.number(),
            delivery_count: self.delivery_count(delivery),
        };
        let size = cx.send(channel, &Packet::Receive(receive));
        self.balance.sent(size);
    }

    /// Sends the marker of a forced delivery. It costs no credit and is never acknowledged.
    pub fn send_marker(&self, channel: &mut Channel, sequence: i64, cx: &mut Context<'_>) {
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
        cx.send(channel, &Packet::Receive(receive));
    }
}

impl Session {
    /// The engine has delivered all available messages: the marker follows them.
    pub(crate) fn queue_marker(&mut self, number: u32, sequence: i64, cx: &mut Context<'_>) {
        let Some(consumer) = self.consumers.get_mut(&number) else {
            return;
        };
        if consumer.pending.is_empty() {
            consumer.send_marker(&mut self.channel, sequence, cx);
        } else {
            consumer.pending.push_back(Pending::Marker(sequence));
        }
    }
}
