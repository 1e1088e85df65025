// SPDX-License-Identifier: Apache-2.0
//! The record of a message and its routes.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{LargeId, MessageId, QueueId};
use hind_model::message::{Body, Kind, LargeBody, Message, Original, Properties, Published, Qos};
use smallvec::SmallVec;

use crate::journal::layout::{Counter, Reader, Sink};

const DURABLE: u8 = 1;
const HAS_USER_ID: u8 = 2;
const LARGE: u8 = 4;
const PUBLISHED: u8 = 8;
const ORIGINAL: u8 = 16;
/// The AMQP encoding covers the whole message; the body is stored beside it for other protocols.
const WHOLE: u8 = 32;
/// The application properties are read from the AMQP encoding, not from the properties block.
const PROPERTIES_IN_PLACE: u8 = 64;
/// Flags in the MQTT publication byte, after two bits of QoS.
const RETAIN: u8 = 4;
const STORED: u8 = 8;
const ROUTE_BYTES: usize = 20;

/// The journal record of a message and the queues that it is on.
#[derive(Clone, PartialEq, Debug)]
pub struct MessageRecord {
    /// The message, with its id set.
    pub message: Arc<Message>,
    /// The durable queues it is on.
    pub routes: SmallVec<[Route; 1]>,
}

/// A message's state on one queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Route {
    /// The queue.
    pub queue: QueueId,
    /// Attempts so far.
    pub count: u32,
    /// Not to be delivered before this, milliseconds since 1970 UTC; 0 = at once.
    pub scheduled: u64,
}

/// The address and client id of the previously decoded message. The next message usually has the same and shares them.
#[derive(Debug, Default)]
pub struct LastAddress {
    address: Option<Arc<str>>,
    client_id: Option<Arc<str>>,
}

impl LastAddress {
    fn share(last: &mut Option<Arc<str>>, text: &str) -> Arc<str> {
        match last {
            Some(last) if **last == *text => Arc::clone(last),
            _ => last.insert(Arc::from(text)).clone(),
        }
    }
}

impl MessageRecord {
    /// The inline body, which ends the payload and need not be copied; `None` for a large message.
    pub(in crate::journal) fn body(&self) -> Option<&Bytes> {
        self.message.body.inline()
    }

    /// Bytes of the payload: envelope and body.
    pub(in crate::journal) fn payload_len(&self) -> usize {
        let mut counter = Counter::default();
        self.encode_envelope(&mut counter);
        counter.0 + self.body().map_or(0, Bytes::len)
    }

    /// Encodes everything but the bytes of an inline body, which follow and end the payload.
    pub(in crate::journal) fn encode_envelope(&self, out: &mut impl Sink) {
        let message = &*self.message;
        let bit = |set: bool, bit: u8| if set { bit } else { 0 };
        let bits = bit(message.durable, DURABLE)
            | bit(message.user_id.is_some(), HAS_USER_ID)
            | bit(message.body.large().is_some(), LARGE)
            | bit(message.published.is_some(), PUBLISHED)
            | message.original.as_ref().map_or(0, |original| {
                ORIGINAL
                    | bit(original.is_whole(), WHOLE)
                    | bit(original.has_properties_in_place(), PROPERTIES_IN_PLACE)
            });
        out.u64s([message.id.0, message.timestamp, message.expiration]);
        out.put(&[message.kind as u8, message.priority, bits, 0]);
        out.count(self.routes.len());
        for route in &self.routes {
            out.u64s([route.queue.0, route.scheduled]);
            out.u32(route.count);
        }
        out.text(&message.address);
        if let Some(user_id) = &message.user_id {
            out.text(user_id);
        }
        if let Some(published) = &message.published {
            out.u8(published.qos as u8
                | bit(published.retain, RETAIN)
                | bit(published.stored, STORED));
            out.text(&published.client_id);
        }
        if let Some(original) = &message.original {
            out.count(original.annotations().len());
            out.count(original.head().len());
            out.block(original.around());
            out.block(original.section_boundaries());
        }
        out.block(message.properties.encoded());
        match &message.body {
            Body::Inline(bytes) => out.count(bytes.len()),
            Body::Large(large) => {
                out.u64(large.id.0);
                out.u64(large.size);
            }
        }
    }

    /// Decodes a payload into copies of their exact size. A message can outlive its neighbours by months, and would keep any
    /// buffer that it shared with them in memory, uncounted.
    pub(in crate::journal) fn decode(from: Reader<'_>, near: &mut LastAddress) -> Option<Self> {
        Self::decode_keeping(from, near, Bytes::copy_from_slice)
    }

    /// Decodes a payload; `keep` copies or shares each part that the message retains.
    pub(in crate::journal) fn decode_keeping(
        mut from: Reader<'_>,
        addresses: &mut LastAddress,
        mut keep: impl FnMut(&[u8]) -> Bytes,
    ) -> Option<Self> {
        let id = MessageId(from.u64()?);
        let timestamp = from.u64()?;
        let expiration = from.u64()?;
        let kind = Kind::from_number(from.u8()?)?;
        let priority = from.u8().filter(|priority| *priority <= 9)?;
        let bits = from.bits(
            DURABLE | HAS_USER_ID | LARGE | PUBLISHED | ORIGINAL | WHOLE | PROPERTIES_IN_PLACE,
        )?;
        from.bits(0)?;
        let routes = decode_routes(&mut from)?;
        let address = LastAddress::share(&mut addresses.address, from.text()?);
        let user_id = match bits & HAS_USER_ID {
            0 => None,
            _ => Some(from.shared_text()?),
        };
        let published = match bits & PUBLISHED {
            0 => None,
            _ => Some(decode_published(&mut from, addresses)?),
        };
        let original = match bits & ORIGINAL {
            0 => None,
            _ => {
                let (annotations, head) = (from.u32()?, from.u32()?);
                let (around, boundaries) = (from.block()?, from.block()?);
                let is_whole = bits & WHOLE != 0;
                let original = Original::stored(around, annotations, head, boundaries, is_whole)?;
                Some(original.with_properties_in_place(bits & PROPERTIES_IN_PLACE != 0))
            }
        };
        let properties = match from.block()? {
            [] => Properties::default(),
            block => Properties::decode_marked(keep(block))?,
        };
        let body = match bits & LARGE {
            0 => match from.block()? {
                [] => Body::default(),
                block => Body::Inline(keep(block)),
            },
            _ => Body::Large(LargeBody {
                id: LargeId(from.u64()?),
                size: from.u64()?,
            }),
        };
        from.end()?;
        let message = Message {
            id,
            address,
            kind,
            durable: bits & DURABLE != 0,
            priority,
            timestamp,
            expiration,
            user_id,
            published,
            original,
            properties,
            body,
        };
        Some(Self {
            message: Arc::new(message),
            routes,
        })
    }
}

fn decode_published(from: &mut Reader<'_>, last: &mut LastAddress) -> Option<Published> {
    let bits = from.bits(0b11 | RETAIN | STORED)?;
    Some(Published {
        qos: Qos::from_number(bits & 0b11)?,
        retain: bits & RETAIN != 0,
        stored: bits & STORED != 0,
        client_id: LastAddress::share(&mut last.client_id, from.text()?),
    })
}

fn decode_routes(from: &mut Reader<'_>) -> Option<SmallVec<[Route; 1]>> {
    let n = from.count(ROUTE_BYTES)?;
    let mut routes = SmallVec::with_capacity(n);
    for _ in 0..n {
        routes.push(Route {
            queue: QueueId(from.u64()?),
            scheduled: from.u64()?,
            count: from.u32()?,
        });
    }
    Some(routes)
}
