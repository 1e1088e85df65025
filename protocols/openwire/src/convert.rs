// SPDX-License-Identifier: Apache-2.0
//! Converts an arriving message to the engine's message. [`outgoing`] has the other direction.
//!
//! The result is what a Core producer would have sent, so the other protocols read it as it is. Fields that only OpenWire
//! has become properties with Artemis's names, and only if they differ from their defaults.

mod compound;
pub(crate) mod content;
pub(crate) mod message_id;
mod object;
mod outgoing;
pub(crate) mod persisted;
mod text;
mod value;
pub(crate) mod zlib;

use std::fmt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::id::UploadId;
use hind_model::message::properties::{
    CONNECTION_CLIENT_ID, CORRELATION_ID, DUPLICATE_ID, GROUP_ID, GROUP_SEQUENCE, REPLY_TO,
    ROUTING_TYPE, SCHEDULED_DELIVERY, TEXT_IS_NULL,
};
use hind_model::message::{Kind, Message, PropertiesBuilder, Value};
use hind_model::time::Now;

pub(crate) use outgoing::{Receiver, envelope, is_compressed, message_kind, outgoing, transcoder};

use crate::codec::primitive::Map;
use crate::codec::{self, BrokerId, DataResponse, Encoder, Malformed, MessageKind, Object};
use crate::destination::{self, Address};

/// The properties for fields that only OpenWire has.
pub(crate) mod header {
    /// All of them begin with this. A producer cannot set them, and OpenWire consumers do not see them.
    pub const PREFIX: &str = "__HDR_";
    pub const MESSAGE_ID: &str = hind_model::message::properties::OPENWIRE_MESSAGE_ID;
    /// Only Artemis sets it, on every message from OpenWire.
    pub const COMMAND_ID: &str = "__HDR_COMMAND_ID";
    /// Present only if the message id names another producer.
    pub const PRODUCER_ID: &str = "__HDR_PRODUCER_ID";
    pub const BROKER_IN_TIME: &str = "__HDR_BROKER_IN_TIME";
    pub const ARRIVAL: &str = "__HDR_ARRIVAL";
    pub const BROKER_PATH: &str = "__HDR_BROKER_PATH";
    pub const CLUSTER: &str = "__HDR_CLUSTER";
    pub const ORIGINAL_DESTINATION: &str = "__HDR_ORIG_DESTINATION";
    pub const USER_ID: &str = "__HDR_USER_ID";
    pub const DROPPABLE: &str = "__HDR_DROPPABLE";
    /// The producer compressed the content, and OpenWire consumers get it compressed. It is stored inflated.
    pub const COMPRESSED: &str = "__HDR_COMPRESSED";
    /// The subject of an advisory, encoded by [`data_structure`](super::data_structure).
    pub const DATA_STRUCTURE: &str = "__HDR_DATASTRUCTURE";
    /// Why a consumer rejected a dead letter.
    pub const FAILURE_CAUSE: &str = hind_model::message::properties::DELIVERY_FAILURE_CAUSE;
    /// Marks a blob message, and is null if that has no URL.
    pub const BLOB_URL: &str = "__HDR_BLOB_URL";
    pub const BLOB_MIME_TYPE: &str = "__HDR_BLOB_MIME_TYPE";
    pub const BLOB_DELETED_BY_BROKER: &str = "__HDR_BLOB_DELETED_BY_BROKER";
}

/// The property for `JMSType`.
pub(crate) const TYPE: &str = "JMSType";
const SCHEDULED_DELAY: &str = "AMQ_SCHEDULED_DELAY";
/// The longest properties of a message, in bytes.
const PROPERTIES_MAX: usize = 16 << 20;
/// The longest text of all maps and lists among the properties of a message, in bytes. It can be many times their size.
const NESTED_TEXT_MAX: usize = 1 << 20;
/// From this length a body stays a slice of the read buffer. A shorter one is copied, so that it does not keep that buffer
/// in memory while it is queued.
const SHARED_BODY: usize = 64 * 1024;

/// Why a message is refused.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum InvalidMessage {
    Properties(Malformed),
    PropertiesTooLong,
    NestedPropertiesTooLong,
    /// The content ends inside a value.
    Truncated,
    /// A value in a map or stream has an unknown tag or a negative length.
    Value,
    /// A map or stream contains a map or list.
    Nested,
    Text,
    Compression,
    /// The content exceeds this many bytes.
    TooLong(u64),
}

impl fmt::Display for InvalidMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Properties(why) => write!(f, "the message's properties are malformed: {why}"),
            Self::PropertiesTooLong => {
                write!(f, "the message's properties exceed {PROPERTIES_MAX} bytes")
            }
            Self::NestedPropertiesTooLong => write!(
                f,
                "the maps and lists among the message's properties exceed {NESTED_TEXT_MAX} bytes as text"
            ),
            Self::Truncated => f.write_str("the message's body is truncated"),
            Self::Value => f.write_str("the message's body has a value of unknown type or length"),
            Self::Nested => f.write_str("the message's body contains a nested map or list"),
            Self::Text => f.write_str("the message's text is not modified UTF-8"),
            Self::Compression => f.write_str("the message's compressed body is not a zlib stream"),
            Self::TooLong(limit) => write!(f, "the message's body exceeds {limit} bytes"),
        }
    }
}

/// The content of a message in its stored form.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Content {
    /// Empty if `upload` holds the body.
    pub body: Bytes,
    /// The completed upload for [`Send::upload`](hind_model::command::Send::upload).
    pub upload: Option<UploadId>,
    /// A text message has no text.
    pub is_null: bool,
}

/// Converts content that is in memory and not compressed. Any other goes through an [`Upload`](crate::upload::Upload).
///
/// # Errors
/// The content is malformed.
pub(crate) fn content(message: &codec::Message) -> Result<Content, InvalidMessage> {
    let content = message.content.clone().unwrap_or_default();
    if message.compressed && !content.is_empty() {
        return Err(InvalidMessage::Compression);
    }
    let (body, is_null) = content::whole(stored_kind(message.kind), &content)?;
    Ok(Content {
        body,
        upload: None,
        is_null,
    })
}

/// The type that the engine stores. A blob message has only headers.
pub(crate) const fn stored_kind(kind: MessageKind) -> Kind {
    match kind {
        MessageKind::Plain | MessageKind::Blob => Kind::Default,
        MessageKind::Bytes => Kind::Bytes,
        MessageKind::Map => Kind::Map,
        MessageKind::Object => Kind::Object,
        MessageKind::Stream => Kind::Stream,
        MessageKind::Text => Kind::Text,
    }
}

/// Converts a message for one of its addresses. With `detects_duplicates`, its id is its duplicate id unless it has one.
///
/// # Errors
/// The properties are malformed or too long.
pub(crate) fn message(
    from: &codec::Message,
    content: &Content,
    address: &Address,
    client_id: &str,
    detects_duplicates: bool,
    now: Now,
) -> Result<Message, InvalidMessage> {
    /// The properties that every message gets, without the texts of the two ids, in bytes.
    const COMMON: usize = 91;
    let encoded = from.properties.as_deref().unwrap_or_default();
    if encoded.len() > PROPERTIES_MAX {
        return Err(InvalidMessage::PropertiesTooLong);
    }
    let own = match encoded {
        [] => Map::default(),
        _ => Map::parse(encoded).map_err(InvalidMessage::Properties)?,
    };
    let key = from.message_id.as_ref().and_then(message_id::key);
    let key_length = key.as_ref().map_or(0, String::len);
    let duplicate_id = usize::from(detects_duplicates) * (DUPLICATE_ID.len() + 7 + key_length);
    let capacity =
        COMMON + key_length + client_id.len() + duplicate_id + encoded.len() + 2 * own.len();
    let mut builder = PropertiesBuilder::with_capacity(capacity);
    push_text(header::MESSAGE_ID, key.as_deref(), &mut builder);
    let routing = i8::from(address.routing == RoutingType::Anycast);
    builder.push(ROUTING_TYPE, Value::Byte(routing));
    builder.push(header::BROKER_IN_TIME, Value::Long(now.wall.cast_signed()));
    builder.push(CONNECTION_CLIENT_ID, Value::Text(client_id));
    push_jms_headers(from, &mut builder);
    push_openwire_fields(from, &mut builder);
    if content.is_null {
        builder.push(TEXT_IS_NULL, Value::Null);
    }
    let has_duplicate_id = push_properties(own, now, &mut builder)?;
    if detects_duplicates && !has_duplicate_id {
        push_text(DUPLICATE_ID, key.as_deref(), &mut builder);
    }

    let kind = stored_kind(from.kind);
    let body = match content.body.len() < SHARED_BODY {
        true => Bytes::copy_from_slice(&content.body),
        false => content.body.clone(),
    };
    let mut message = Message::new(address.name.clone(), kind, body);
    message.durable = from.persistent;
    message.priority = from.priority.clamp(0, 9).cast_unsigned();
    message.timestamp = u64::try_from(from.timestamp).unwrap_or(0);
    message.expiration = u64::try_from(from.expiration).unwrap_or(0);
    let text_view = from.message_id.as_ref().and_then(|id| id.text_view.clone());
    message.user_id = text_view.or_else(|| key.map(Arc::from));
    message.properties = builder.finish();
    Ok(message)
}

fn push_text(name: &str, text: Option<&str>, builder: &mut PropertiesBuilder) {
    if let Some(text) = text {
        builder.push(name, Value::Text(text));
    }
}

fn push_jms_headers(from: &codec::Message, builder: &mut PropertiesBuilder) {
    push_text(TYPE, from.jms_type.as_deref(), builder);
    push_text(CORRELATION_ID, from.correlation_id.as_deref(), builder);
    let reply_to = from.reply_to.as_ref().map(destination::qualified);
    push_text(REPLY_TO, reply_to.as_deref(), builder);
    push_text(GROUP_ID, from.group_id.as_deref(), builder);
    if from.group_id.is_some() || from.group_sequence != 0 {
        builder.push(GROUP_SEQUENCE, Value::Int(from.group_sequence));
    }
}

fn push_openwire_fields(from: &codec::Message, builder: &mut PropertiesBuilder) {
    let in_id = from.message_id.as_ref().map(|id| &id.producer_id);
    if in_id != Some(&from.producer_id) {
        let producer = from.producer_id.as_ref().map(ToString::to_string);
        push_text(header::PRODUCER_ID, producer.as_deref(), builder);
    }
    let composite = from.destination.as_ref();
    let composite = composite.filter(|it| destination::is_composite(it));
    let original = composite.or(from.original_destination.as_ref());
    let original = original.map(destination::qualified);
    push_text(header::ORIGINAL_DESTINATION, original.as_deref(), builder);
    push_text(header::USER_ID, from.user_id.as_deref(), builder);
    for (name, brokers) in [
        (header::BROKER_PATH, &from.broker_path),
        (header::CLUSTER, &from.cluster),
    ] {
        push_text(name, brokers.as_deref().map(joined).as_deref(), builder);
    }
    if from.arrival != 0 {
        builder.push(header::ARRIVAL, Value::Long(from.arrival));
    }
    if let Some(object) = &from.data_structure {
        let encoded = data_structure(object.clone());
        builder.push(header::DATA_STRUCTURE, Value::Bytes(&encoded));
    }
    let blob = from.blob.as_deref();
    if let Some(blob) = blob {
        let url = blob.remote_url.as_deref();
        builder.push(header::BLOB_URL, url.map_or(Value::Null, Value::Text));
        push_text(header::BLOB_MIME_TYPE, blob.mime_type.as_deref(), builder);
    }
    let is_deleted = blob.is_some_and(|blob| blob.deleted_by_broker);
    for (name, is_set) in [
        (header::COMPRESSED, from.compressed),
        (header::DROPPABLE, from.droppable),
        (header::BLOB_DELETED_BY_BROKER, is_deleted),
    ] {
        if is_set {
            builder.push(name, Value::Boolean(true));
        }
    }
}

fn joined(brokers: &[BrokerId]) -> String {
    let names: Vec<&str> = brokers.iter().map(|broker| &*broker.value).collect();
    names.join(",")
}

/// Appends the producer's properties. Returns whether a duplicate id is among them.
fn push_properties(
    own: Map<'_>,
    now: Now,
    builder: &mut PropertiesBuilder,
) -> Result<bool, InvalidMessage> {
    let (mut has_duplicate_id, mut room) = (false, NESTED_TEXT_MAX);
    for (name, value) in own.iter() {
        let value = value::flattened(value, &mut room);
        let value = value.ok_or(InvalidMessage::NestedPropertiesTooLong)?;
        let value = value::to_core(&value);
        let value = value.map_or(Value::Null, |it| Value::from_core(it, |text| text));
        has_duplicate_id |= name == DUPLICATE_ID;
        if name == SCHEDULED_DELAY
            && let Some(delay) = value.as_integer()
        {
            let at = now.wall.cast_signed().saturating_add(delay);
            builder.push(SCHEDULED_DELIVERY, Value::Long(at));
        } else if !name.starts_with(header::PREFIX) && name != CONNECTION_CLIENT_ID {
            builder.push(&name, value);
        }
    }
    Ok(has_duplicate_id)
}

/// The value of [`header::DATA_STRUCTURE`]: a frame that wraps the object, in a format that no connection influences.
pub(crate) fn data_structure(object: Object) -> Bytes {
    let wrapper = DataResponse {
        data: Some(object),
        ..DataResponse::default()
    };
    let mut out = BytesMut::new();
    Encoder::new(STORED_FORMAT).encode(&wrapper, &mut out);
    out.freeze()
}

/// It never changes, because stored messages depend on it.
const STORED_FORMAT: codec::WireFormat = codec::WireFormat {
    version: 12,
    ..codec::WireFormat::INITIAL
};

#[cfg(test)]
mod tests;
