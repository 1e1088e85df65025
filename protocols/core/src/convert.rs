// SPDX-License-Identifier: Apache-2.0
//! Converts between Core messages and the engine's messages.
//!
//! Text in properties and in the bodies of text messages is UTF-16 in Core and UTF-8 in the engine; everything else keeps its
//! bytes. An unpaired surrogate becomes U+FFFD.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::content::COMPRESSED;
use hind_model::message::properties::{
    self, NATIVE_MESSAGE_ID, PropertiesBuilder, REPLY_TO, ROUTING_TYPE, TEXT_IS_NULL,
};
use hind_model::message::reply_to::ReplyKind;
use hind_model::message::{self, Kind, Message};
use hind_model::protocol::Scratch;
use sha1::{Digest, Sha1};

use crate::body::Description;
use crate::codec::{self, Body, Dialect, Head, HeadBuilder, Utf16, Uuid, hornetq};
use crate::options::prefixed;

/// The prefix of the UUID in a `JMSMessageID` and in the filter identifier `AMQUserID`.
const USER_ID: &str = "ID:";
/// From this length a body is a slice of the read buffer; below, it is copied to its exact size, so that a message that
/// waits on a queue does not keep a buffer of 64 KiB in memory.
const SHARED_BODY: usize = 64 * 1024;

/// An estimate of the properties that are added to a message from MQTT, in bytes.
const PUBLISHED: usize = 256;

/// Converts a message for the engine. Also returns the routing type that its sender asks for.
pub(crate) fn to_engine(
    message: &codec::Message,
    address: Arc<str>,
    dialect: Dialect,
    scratch: &mut Scratch,
) -> (Message, Option<RoutingType>) {
    let (mut converted, routing, compressed) = envelope(&message.head, address, dialect, scratch);
    match message.view() {
        Body::Text(Some(text)) if !compressed => converted.body = utf8(text).into(),
        Body::Text(None) if !compressed => {
            let mut builder = converted.properties.without(&[]);
            builder.push(TEXT_IS_NULL, message::Value::Null);
            converted.properties = builder.finish();
        }
        body => {
            if converted.kind == Kind::Text && !compressed && matches!(body, Body::Opaque(_)) {
                // The body is not a valid text.
                converted.kind = Kind::Bytes;
            }
            converted.body = owned(&message.body).into();
        }
    }
    (converted, routing)
}

/// Converts everything but the body. Also returns the requested routing type, and whether the body is compressed.
pub(crate) fn envelope(
    head: &Head,
    address: Arc<str>,
    dialect: Dialect,
    scratch: &mut Scratch,
) -> (Message, Option<RoutingType>, bool) {
    let renamed = match dialect {
        Dialect::HornetQ => hornetq::to_artemis_names(head),
        Dialect::Artemis => None,
    };
    let head = renamed.as_ref().unwrap_or(head);
    let kind = u8::try_from(head.kind()).ok().and_then(Kind::from_number);
    let mut message = fixed_fields(head, address, kind.unwrap_or_default());
    message.user_id = head.user_id().map(|id| {
        let text = scratch.text();
        text.push_str(USER_ID);
        id.append_to(text);
        text.as_str().into()
    });
    message.properties = shared_properties(head, scratch);
    let routing = match message.properties.get(ROUTING_TYPE) {
        Some(message::Value::Byte(number)) => routing_type(number),
        _ => None,
    };
    let compressed = is_compressed(&message);
    (message, routing, compressed)
}

/// A JMS producer adds the same properties to each message. Messages that repeat a block share its conversion and its memory.
fn shared_properties(head: &Head, scratch: &mut Scratch) -> properties::Properties {
    match scratch.received.of(head.encoded_properties()) {
        Some(slot) => slot
            .get_or_insert_with(|| engine_properties(head.properties(), &mut String::new()))
            .clone(),
        None => engine_properties(head.properties(), scratch.text()),
    }
}

/// A message with the durability, priority and times of a head.
pub(crate) fn fixed_fields(head: &Head, address: Arc<str>, kind: Kind) -> Message {
    let mut message = Message::new(address, kind, Bytes::new());
    message.durable = head.is_durable();
    message.priority = head.priority().clamp(0, 9).cast_unsigned();
    message.timestamp = u64::try_from(head.timestamp()).unwrap_or(0);
    message.expiration = u64::try_from(head.expiration()).unwrap_or(0);
    message
}

/// The routing type with this number in [`ROUTING_TYPE`].
pub(crate) const fn routing_type(number: i8) -> Option<RoutingType> {
    match number {
        0 => Some(RoutingType::Multicast),
        1 => Some(RoutingType::Anycast),
        _ => None,
    }
}

/// Whether the sender has compressed the body, so that it cannot be decoded by its type.
pub(crate) fn is_compressed(message: &Message) -> bool {
    message.properties.get(COMPRESSED) == Some(message::Value::Boolean(true))
}

/// The bytes to keep of a body in the read buffer.
pub(crate) fn owned(body: &Bytes) -> Bytes {
    if body.len() < SHARED_BODY {
        Bytes::copy_from_slice(body)
    } else {
        body.clone()
    }
}

fn utf8(text: Utf16<'_>) -> Bytes {
    let text = text.to_text().unwrap_or_else(|| text.to_text_lossy());
    Bytes::from(text.into_bytes())
}

/// Converts properties for the engine. `text` is a reusable buffer.
pub(crate) fn engine_properties(
    from: codec::Properties<'_>,
    text: &mut String,
) -> properties::Properties {
    if from.is_empty() {
        return properties::Properties::default();
    }
    let mut builder = PropertiesBuilder::with_capacity(from.iter().map(size).sum());
    // Name and value share one reused buffer, so that no property needs an allocation.
    for (key, value) in from.iter() {
        text.clear();
        append(key, text);
        let end = text.len();
        if let codec::Value::Text(value) = value {
            append(value, text);
        }
        let (key, behind) = text.split_at(end);
        builder.push(key, message::Value::from_core(value, |_| behind));
    }
    builder.finish()
}

/// The size of a property in the engine's encoding, if its text is ASCII.
fn size((key, value): (Utf16<'_>, codec::Value<'_>)) -> usize {
    let value = match value {
        codec::Value::Null => 0,
        codec::Value::Boolean(_) | codec::Value::Byte(_) => 1,
        codec::Value::Short(_) | codec::Value::Char(_) => 2,
        codec::Value::Int(_) | codec::Value::Float(_) => 4,
        codec::Value::Long(_) | codec::Value::Double(_) => 8,
        codec::Value::Bytes(bytes) => 4 + bytes.len(),
        codec::Value::Text(text) => 4 + text.as_bytes().len() / 2,
    };
    2 + key.as_bytes().len() / 2 + 1 + value
}

fn append(from: Utf16<'_>, text: &mut String) {
    if !from.append_to(text) {
        text.push_str(&from.to_text_lossy());
    }
}

/// The head of a message for a consumer that put `prefix` before the name of its queue. It is assembled in the
/// empty `buffer`.
pub(crate) fn head(
    message: &Message,
    body: Description,
    prefix: Option<&Arc<str>>,
    dialect: Dialect,
    buffer: &mut BytesMut,
) -> Head {
    let builder = head_builder(message, body, prefix);
    let published = message.published.as_ref().map_or(0, |_| PUBLISHED);
    let room = 2 * message.carried_size() + published;
    let head = if message.has_plain_properties() && !body.is_large() {
        let properties = message
            .properties
            .iter()
            .filter(|(name, _)| *name != TEXT_IS_NULL);
        builder.finish_with(
            properties.map(|(name, value)| (name, value.into())),
            room,
            buffer,
        )
    } else {
        let (reply_to, native) = (reply_to(message, dialect), message.native_id());
        let native = native
            .as_deref()
            .map(|id| (NATIVE_MESSAGE_ID, message::Value::Text(id)));
        let properties = message
            .all_properties()
            .chain(native)
            .chain(message.annotation_copies());
        let properties = body
            .amend(message, properties)
            .map(|(name, value)| match &reply_to {
                Some(address) if name == REPLY_TO => (name, codec::Value::Text(address.as_str())),
                _ => (name, value.into()),
            });
        builder.finish_with(properties, room, buffer)
    };
    match dialect {
        Dialect::HornetQ => hornetq::to_hornetq_names(&head).unwrap_or(head),
        Dialect::Artemis => head,
    }
}

/// As [`head`]. Properties that recent messages have repeated are not converted again.
pub(crate) fn delivered_head(
    message: &Message,
    body: Description,
    prefix: Option<&Arc<str>>,
    dialect: Dialect,
    scratch: &mut Scratch,
) -> Head {
    let mut buffer = std::mem::take(scratch.bytes());
    let is_plain =
        message.has_plain_properties() && !body.is_large() && dialect == Dialect::Artemis;
    let slot = is_plain.then(|| scratch.delivered.of(message.properties.encoded()));
    let converted = match slot.flatten() {
        Some(Some(block)) => {
            head_builder(message, body, prefix).finish_with_block(block, &mut buffer)
        }
        slot => {
            let converted = head(message, body, prefix, dialect, &mut buffer);
            if let Some(slot) = slot {
                *slot = Some(converted.encoded_properties().to_vec());
            }
            converted
        }
    };
    *scratch.bytes() = buffer;
    converted
}

fn head_builder<'a>(
    message: &'a Message,
    body: Description,
    prefix: Option<&Arc<str>>,
) -> HeadBuilder<'a> {
    HeadBuilder {
        id: message.id.0.cast_signed(),
        address: Some(prefixed(prefix, &message.address)),
        user_id: message.user_id.as_deref().map(uuid),
        kind: (body.kind as u8).cast_signed(),
        durable: message.durable,
        expiration: i64::try_from(message.expiration).unwrap_or(i64::MAX),
        timestamp: i64::try_from(message.timestamp).unwrap_or(i64::MAX),
        priority: message.priority.cast_signed(),
        properties: codec::PropertiesBuilder::default(),
    }
}

/// The reply address with the kind that a JMS client needs, if its sender named none: a topic for MQTT, a queue for AMQP.
fn reply_to(message: &Message, dialect: Dialect) -> Option<String> {
    let kind = match (&message.published, &message.original) {
        (Some(_), _) => ReplyKind::Topic,
        (_, Some(_)) => ReplyKind::Queue,
        (None, None) => return None,
    };
    let address = message.properties.text(REPLY_TO)?;
    if message::reply_to::split(address).is_some() {
        return None;
    }
    let prefix = match (dialect, kind) {
        (Dialect::Artemis, kind) => kind.prefix(),
        (Dialect::HornetQ, ReplyKind::Topic) if !address.starts_with("jms.") => "jms.topic.",
        (Dialect::HornetQ, _) if !address.starts_with("jms.") => "jms.queue.",
        (Dialect::HornetQ, _) => return None,
    };
    Some(format!("{prefix}{address}"))
}

/// Core can carry only a UUID as the `JMSMessageID`. For any other id Artemis generates a new one with each delivery. This one
/// is derived from the id, so that a redelivered message keeps it.
fn uuid(user_id: &str) -> Uuid {
    Uuid::parse(user_id.strip_prefix(USER_ID).unwrap_or(user_id)).unwrap_or_else(|| {
        let digest = Sha1::digest(user_id);
        Uuid(*digest.first_chunk().expect("a digest has 20 bytes"))
    })
}
