// SPDX-License-Identifier: Apache-2.0
//! The envelope, in which one Hind node gives another the fields of a message that Core's head cannot state exactly.
//!
//! It is a byte of flags, the message type (u8), the routing type (i8, −1: none), the user id and the MQTT publication if the
//! flags announce them, and the stored properties up to its end. Texts are UTF-8 behind an i32 length.

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::{Kind, Message, Properties, Published, Qos};
use hind_model::value::core::{Cursor, put_block};

use super::Outgoing;
use crate::codec::{Head, Value};
use crate::convert;

/// The type of a Core message whose body is as Hind stores it.
pub(super) const STORED: i8 = 72;
/// The property that holds the envelope.
pub(super) const PROPERTY: &str = "_HIND";

const HAS_USER_ID: u8 = 1;
const IS_PUBLISHED: u8 = 2;
const PROPERTIES_IN_PLACE: u8 = 4;
const RETAIN: u8 = 8;
const RETAINED_COPY: u8 = 16;

/// A decoded envelope, with the fields of the head that carried it.
#[derive(Debug)]
pub(super) struct Envelope {
    /// Without a body and an AMQP encoding.
    pub message: Message,
    pub routing: Option<RoutingType>,
    has_properties_in_place: bool,
}

impl Envelope {
    pub fn write(outgoing: &Outgoing<'_>, out: &mut BytesMut) {
        let message = &*outgoing.message;
        let (original, published) = (message.original.as_ref(), message.published.as_ref());
        let flags = [
            (HAS_USER_ID, message.user_id.is_some()),
            (IS_PUBLISHED, published.is_some()),
            (
                PROPERTIES_IN_PLACE,
                original.is_some_and(|it| it.has_properties_in_place()),
            ),
            (RETAIN, published.is_some_and(|it| it.retain)),
            (RETAINED_COPY, published.is_some_and(|it| it.stored)),
        ];
        // The head follows in the same buffer, and contains the envelope.
        out.reserve(2 * (outgoing.properties.encoded().len() + outgoing.address.len()) + 256);
        out.put_u8(
            flags
                .iter()
                .map(|(flag, is_set)| flag * u8::from(*is_set))
                .sum(),
        );
        out.put_u8(message.kind as u8);
        let routing = outgoing.routing();
        out.put_i8(routing.map_or(-1, |routing| i8::from(routing == RoutingType::Anycast)));
        if let Some(user_id) = &message.user_id {
            put_block(user_id.as_bytes(), out);
        }
        if let Some(published) = published {
            out.put_u8(published.qos as u8);
            put_block(published.client_id.as_bytes(), out);
        }
        out.put_slice(outgoing.properties.without_mark().encoded());
    }

    /// The encoded envelope of a message, if it has one.
    pub fn find(head: &Head) -> Option<&[u8]> {
        match head.properties().get(PROPERTY)? {
            Value::Bytes(encoded) => Some(encoded),
            _ => None,
        }
    }

    /// Decodes the envelope that `head` has carried; `None` if it is malformed.
    pub fn read(encoded: &[u8], head: &Head, address: Arc<str>) -> Option<Self> {
        let mut from = Cursor::new(encoded);
        let flags = from.u8().ok()?;
        let kind = Kind::from_number(from.u8().ok()?)?;
        let routing = convert::routing_type(from.i8().ok()?);
        let mut message = convert::fixed_fields(head, address, kind);
        if flags & HAS_USER_ID != 0 {
            message.user_id = Some(text(&mut from)?);
        }
        if flags & IS_PUBLISHED != 0 {
            message.published = Some(Published {
                qos: Qos::from_number(from.u8().ok()?)?,
                client_id: text(&mut from)?,
                retain: flags & RETAIN != 0,
                stored: flags & RETAINED_COPY != 0,
            });
        }
        message.properties = Properties::decode(Bytes::copy_from_slice(from.rest()))?;
        Some(Self {
            message,
            routing,
            has_properties_in_place: flags & PROPERTIES_IN_PLACE != 0,
        })
    }

    /// The message with the body and the encoding of the AMQP message that was embedded.
    pub fn around(self, embedded: Message) -> Message {
        let in_place = self.has_properties_in_place;
        Message {
            kind: embedded.kind,
            body: embedded.body,
            original: embedded
                .original
                .map(|it| it.with_properties_in_place(in_place)),
            ..self.message
        }
    }
}

fn text(from: &mut Cursor<'_>) -> Option<Arc<str>> {
    str::from_utf8(from.block().ok()?).ok().map(Arc::from)
}
