// SPDX-License-Identifier: Apache-2.0
//! Core message ↔ engine message.
//!
//! Text is UTF-16 here and UTF-8 there, in properties as in the bodies of text messages; all else keeps its bytes. What
//! UTF-8 cannot hold, half a surrogate pair, becomes a replacement character.

use std::sync::Arc;

use bytes::Bytes;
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

/// What stands before the UUID in a JMSMessageID, and in the filter field that shows it.
const USER_ID: &str = "ID:";
/// From this length a body is a slice of the read buffer; below, it is copied to its exact size, so that a message that
/// waits on a queue does not keep a buffer of 64 KiB in memory.
const SHARED_BODY: usize = 16 * 1024;

/// About what the properties of a message that was published by MQTT take besides those it carries, in bytes.
const PUBLISHED: usize = 256;

/// A message as the engine holds it, with the routing type that its sender wants.
pub(crate) fn admitted(
    message: &codec::Message,
    address: Arc<str>,
    dialect: Dialect,
    scratch: &mut Scratch,
) -> (Message, Option<RoutingType>) {
    let (mut admitted, routing, compressed) = envelope(&message.head, address, dialect, scratch);
    match message.view() {
        Body::Text(Some(text)) if !compressed => admitted.body = utf8(text).into(),
        Body::Text(None) if !compressed => {
            let mut builder = admitted.properties.without(&[]);
            builder.push(TEXT_IS_NULL, message::Value::Null);
            admitted.properties = builder.finish();
        }
        body => {
            if admitted.kind == Kind::Text && !compressed && matches!(body, Body::Opaque(_)) {
                // Not what its sender says it is.
                admitted.kind = Kind::Bytes;
            }
            admitted.body = owned(&message.body).into();
        }
    }
    (admitted, routing)
}

/// Everything but the body; with what the sender says of routing and compression.
pub(crate) fn envelope(
    head: &Head,
    address: Arc<str>,
    dialect: Dialect,
    scratch: &mut Scratch,
) -> (Message, Option<RoutingType>, bool) {
    let renamed = match dialect {
        Dialect::HornetQ => hornetq::admitted(head),
        Dialect::Artemis => None,
    };
    let head = renamed.as_ref().unwrap_or(head);
    let kind = u8::try_from(head.kind()).ok().and_then(Kind::from_number);
    let mut message = Message::new(address, kind.unwrap_or_default(), Bytes::new());
    message.durable = head.is_durable();
    message.priority = head.priority().clamp(0, 9).cast_unsigned();
    message.timestamp = u64::try_from(head.timestamp()).unwrap_or(0);
    message.expiration = u64::try_from(head.expiration()).unwrap_or(0);
    message.user_id = head.user_id().map(|id| format!("{USER_ID}{id}").into());
    message.properties = engine_properties(head.properties(), scratch.text());
    let routing = match message.properties.get(ROUTING_TYPE) {
        Some(message::Value::Byte(0)) => Some(RoutingType::Multicast),
        Some(message::Value::Byte(1)) => Some(RoutingType::Anycast),
        _ => None,
    };
    let compressed = is_compressed(&message);
    (message, routing, compressed)
}

/// Whether the body is no body of its kind, because the sender has compressed it.
pub(crate) fn is_compressed(message: &Message) -> bool {
    message.properties.get(COMPRESSED) == Some(message::Value::Boolean(true))
}

fn owned(body: &Bytes) -> Bytes {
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

fn engine_properties(from: codec::Properties<'_>, text: &mut String) -> properties::Properties {
    if from.is_empty() {
        return properties::Properties::default();
    }
    let mut builder = PropertiesBuilder::with_capacity(from.iter().map(size).sum());
    // Key and value one behind the other: nothing is allocated for each.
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

/// What a property takes in the engine's encoding, if its text is ASCII.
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

/// The head of a message for a consumer that put `prefix` before the name of its queue.
pub(crate) fn head(
    message: &Message,
    body: Description,
    prefix: Option<&Arc<str>>,
    dialect: Dialect,
    scratch: &mut Scratch,
) -> Head {
    let builder = HeadBuilder {
        id: message.id.0.cast_signed(),
        address: Some(prefixed(prefix, &message.address)),
        user_id: message.user_id.as_deref().map(uuid),
        kind: (body.kind as u8).cast_signed(),
        durable: message.durable,
        expiration: i64::try_from(message.expiration).unwrap_or(i64::MAX),
        timestamp: i64::try_from(message.timestamp).unwrap_or(i64::MAX),
        priority: message.priority.cast_signed(),
        properties: codec::PropertiesBuilder::default(),
    };
    let reply_to = reply_to(message, dialect);
    let native = message.native_id();
    let native = native.as_deref().map(message::Value::Text);
    let native = native.map(|id| (NATIVE_MESSAGE_ID, id));
    let properties = message
        .all_properties()
        .chain(native)
        .chain(message.annotation_copies());
    let shown = body.amend(message, properties);
    let shown = shown.map(|(name, value)| match &reply_to {
        Some(address) if name == REPLY_TO => (name, codec::Value::Text(address.as_str())),
        _ => (name, value.into()),
    });
    let published = message.published.as_ref().map_or(0, |_| PUBLISHED);
    let room = 2 * message.carried_size() + published;
    let head = builder.finish_with(shown, room, scratch.bytes());
    match dialect {
        Dialect::HornetQ => hornetq::shown(&head).unwrap_or(head),
        Dialect::Artemis => head,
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

/// A `JMSMessageID` can only be a UUID here. For any other id Artemis draws one with each delivery; this one is made of the id,
/// so that a message that comes again is known by it.
fn uuid(user_id: &str) -> Uuid {
    Uuid::parse(user_id.strip_prefix(USER_ID).unwrap_or(user_id)).unwrap_or_else(|| {
        let digest = Sha1::digest(user_id);
        Uuid(*digest.first_chunk().expect("a digest has 20 bytes"))
    })
}
