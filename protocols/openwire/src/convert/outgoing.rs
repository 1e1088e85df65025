// SPDX-License-Identifier: Apache-2.0
//! Converts the engine's message for an OpenWire consumer.

use bytes::{Bytes, BytesMut};
use hind_model::address::name::split_fqqn;
use hind_model::event::Delivery;
use hind_model::message::properties::{
    CORRELATION_ID, GROUP_ID, GROUP_SEQUENCE, INGRESS_TIMESTAMP, LAST_VALUE, NATIVE_MESSAGE_ID,
    REPLY_TO, VALIDATED_USER,
};
use hind_model::message::{Kind, Message, Value};
use hind_model::protocol::{Scratch, Transcoder};
use hind_model::value::core;
use hind_model::value::put::Put;

use super::compound::Compound;
use super::value::{self, Charset};
use super::zlib::Deflater;
use super::{STORED_FORMAT, TYPE, header, message_id, object, text};
use crate::codec::{
    self, BrokerId, Command, Decoded, Decoder, Destination, DestinationKind, Limits, MessageKind,
    Object, modified_utf8,
};
use crate::destination;
use crate::options::Options;

/// The first wire format version with blob messages.
const BLOB_SINCE: u8 = 3;
/// The broker's properties that consumers see. Artemis hides the outcome of a management request as well.
const VISIBLE: [&str; 4] = [
    LAST_VALUE,
    INGRESS_TIMESTAMP,
    "_AMQ_OperationSucceeded",
    "_AMQ_ResultTruncated",
];
/// Marks a management notification, all of whose properties are visible.
const NOTIFICATION_TYPE: &str = "_AMQ_NotifType";

/// The consumer that a message is converted for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Receiver<'a> {
    /// What it consumes from; one part, if that is a composite.
    pub destination: &'a Destination,
    /// The address of `destination`.
    pub address: &'a str,
    /// The `brokerSequenceId` of this delivery, which the client repeats in acknowledgements and when it closes.
    pub sequence: i64,
    /// The version of the connection's wire format.
    pub version: u8,
    pub options: &'a Options,
}

/// Converts a message whose body needs no [`Download`](crate::download::Download). Properties and text are assembled in
/// `scratch`, and keep its memory until they are dropped.
pub(crate) fn outgoing(
    delivery: &Delivery,
    receiver: &Receiver<'_>,
    scratch: &mut Scratch,
) -> codec::Message {
    let mut to = envelope(delivery, receiver, scratch);
    let (kind, content) = content(&delivery.message, receiver.version, scratch.bytes());
    if to.kind != MessageKind::Blob {
        to.kind = message_kind(kind);
    }
    to.compressed &= content.is_some();
    to.content = content.map(|content| match to.compressed {
        true => Deflater::new(kind, content.len() as u64).push(&content, true),
        false => content,
    });
    to
}

/// The type and content for a body in memory. One that does not have the form of its type is delivered as bytes.
fn content(message: &Message, version: u8, scratch: &mut BytesMut) -> (Kind, Option<Bytes>) {
    let kind = message.jms_kind();
    let body = message.jms_body().inline().cloned().unwrap_or_default();
    let content = match kind {
        Kind::Text if message.is_null_text() => Some(Bytes::new()),
        Kind::Text if modified_utf8::is_unmodified(&body) => {
            core::put_block(&body, scratch);
            Some(scratch.split().freeze())
        }
        Kind::Text => {
            let text = String::from_utf8_lossy(&body);
            scratch.put_u32(modified_utf8::encoded_len(&text) as u32);
            modified_utf8::encode(&text, scratch);
            Some(scratch.split().freeze())
        }
        Kind::Map | Kind::Stream => {
            let compound = Compound::to_openwire(kind, Charset::of(version));
            compound.whole(&body).ok()
        }
        Kind::Object => object::whole(&body),
        Kind::Default | Kind::Bytes => return (kind, Some(body).filter(|it| !it.is_empty())),
    };
    match content {
        Some(content) => (kind, Some(content).filter(|it| !it.is_empty())),
        None => (Kind::Bytes, Some(body)),
    }
}

/// The transcoder for a body that is downloaded.
pub(crate) fn transcoder(message: &Message, version: u8) -> Option<Box<dyn Transcoder>> {
    Some(match message.jms_kind() {
        Kind::Default | Kind::Bytes => return None,
        Kind::Text => Box::new(text::ToContent::new(message.is_compressed())),
        Kind::Object => Box::new(object::ToContent::default()),
        kind => Box::new(Compound::to_openwire(kind, Charset::of(version))),
    })
}

/// Whether consumers get the content compressed, because the producer sent it so.
pub(crate) fn is_compressed(message: &Message) -> bool {
    message.properties.get(header::COMPRESSED) == Some(Value::Boolean(true))
}

/// The OpenWire type for a stored one.
pub(crate) const fn message_kind(kind: Kind) -> MessageKind {
    match kind {
        Kind::Default => MessageKind::Plain,
        Kind::Bytes => MessageKind::Bytes,
        Kind::Map => MessageKind::Map,
        Kind::Object => MessageKind::Object,
        Kind::Stream => MessageKind::Stream,
        Kind::Text => MessageKind::Text,
    }
}

/// Converts everything but the content and its type.
pub(crate) fn envelope(
    delivery: &Delivery,
    receiver: &Receiver<'_>,
    scratch: &mut Scratch,
) -> codec::Message {
    let message = &delivery.message;
    let fields = |buffer: &mut BytesMut| common_fields(message, receiver, buffer);
    let encode = || fields(&mut BytesMut::new());
    let shared = scratch.encodings.shared(message, receiver.version, encode);
    let mut to = shared.cloned().unwrap_or_else(|| fields(scratch.bytes()));
    let destination = original_topic(message, &to, receiver).unwrap_or_else(|| {
        destination::of_message(&message.address, receiver.destination, receiver.address)
    });
    to.redelivery_counter = i32::try_from(delivery.attempts).unwrap_or(i32::MAX);
    if let Some(id) = &mut to.message_id {
        id.broker_sequence_id = receiver.sequence;
        if destination.kind == DestinationKind::Queue && destination != *receiver.destination {
            message_id::qualify(id, receiver.address, receiver.version);
        }
    }
    to.destination = Some(destination);
    to
}

/// The topic of a message that was copied from another broker into the queue of this subscriber.
fn original_topic(
    message: &Message,
    to: &codec::Message,
    receiver: &Receiver<'_>,
) -> Option<Destination> {
    let original = to.original_destination.as_ref()?;
    let is_topic =
        |it: &Destination| it.kind == DestinationKind::Topic && !destination::is_composite(it);
    let is_copied = is_topic(original)
        && is_topic(receiver.destination)
        && split_fqqn(&message.address).1.is_some();
    is_copied.then(|| original.clone())
}

/// The fields that are the same for all consumers with the receiver's version.
fn common_fields(
    message: &Message,
    receiver: &Receiver<'_>,
    scratch: &mut BytesMut,
) -> codec::Message {
    let version = receiver.version;
    let mut to = codec::Message {
        persistent: message.durable,
        expiration: i64::try_from(message.expiration).unwrap_or(i64::MAX),
        priority: message.priority.cast_signed(),
        timestamp: i64::try_from(message.timestamp).unwrap_or(i64::MAX),
        ..codec::Message::default()
    };
    let own_id = message_id::of_producer(message, message.properties.text(header::MESSAGE_ID));
    to.producer_id = own_id.as_ref().and_then(|id| id.producer_id.clone());
    let mut properties = Properties {
        message,
        charset: Charset::of(version),
        is_from_openwire: own_id.is_some(),
        is_notification: own_id.is_none() && message.properties.get(NOTIFICATION_TYPE).is_some(),
        count: 0,
        out: scratch,
    };
    let add = |(name, value)| properties.add(name, value, &mut to);
    let native_id = message.native_id();
    if message.has_plain_properties() {
        message.properties.iter().for_each(add);
    } else {
        let native_id = native_id
            .as_deref()
            .map(|id| (NATIVE_MESSAGE_ID, Value::Text(id)));
        let all = message
            .all_properties()
            .chain(native_id)
            .chain(message.annotation_copies());
        all.chain(message.original_encoding()).for_each(add);
    }
    to.properties = properties.finish();
    if to.blob.is_some() && message.kind == Kind::Default && version >= BLOB_SINCE {
        to.kind = MessageKind::Blob;
    }
    let id = message_id::for_consumer(message, own_id, &receiver.options.broker_id, version);
    to.message_id = Some(id);
    to
}

/// Sorts the properties of a message into its fields and its encoded map.
struct Properties<'a> {
    message: &'a Message,
    charset: Charset,
    is_from_openwire: bool,
    is_notification: bool,
    count: u32,
    out: &'a mut BytesMut,
}

impl Properties<'_> {
    fn add(&mut self, name: &str, value: Value<'_>, to: &mut codec::Message) {
        if let Some(unprefixed) = name.strip_prefix(header::PREFIX) {
            if name == header::FAILURE_CAUSE {
                self.put(unprefixed, value);
            }
            return set_openwire_field(name, value, to);
        }
        let is_header = self.set_jms_header(name, value, to);
        let is_hidden = name.starts_with("_AMQ") && !VISIBLE.contains(&name);
        if !is_header && !name.is_empty() && (!is_hidden || self.is_notification) {
            self.put(name, value);
        }
    }

    /// Returns whether the name is that of a header, which a client cannot read as a property.
    fn set_jms_header(&self, name: &str, value: Value<'_>, to: &mut codec::Message) -> bool {
        let text = || match value {
            Value::Null => None,
            // OpenWire's correlation id is always text.
            Value::Bytes(bytes) => str::from_utf8(bytes).ok().map(Into::into),
            _ => Some(value.to_text().into()),
        };
        match name {
            TYPE => to.jms_type = to.jms_type.take().or_else(text),
            CORRELATION_ID => to.correlation_id = to.correlation_id.take().or_else(text),
            GROUP_ID | "JMSXGroupID" => to.group_id = to.group_id.take().or_else(text),
            GROUP_SEQUENCE | "JMSXGroupSeq" => {
                let sequence = value.as_integer().and_then(|it| it.try_into().ok());
                to.group_sequence = sequence.unwrap_or(0);
            }
            REPLY_TO if to.reply_to.is_none() && value != Value::Null => {
                let kind = match self.message.published {
                    Some(_) => DestinationKind::Topic,
                    None => DestinationKind::Queue,
                };
                to.reply_to = destination::parse(&value.to_text(), kind);
            }
            VALIDATED_USER => to.user_id = text(),
            "JMSXGroupFirstForConsumer" => {
                to.group_first_for_consumer = value == Value::Boolean(true);
                return false;
            }
            REPLY_TO | "JMSXDeliveryCount" | "JMSDeliveryMode" | "JMSExpiration"
            | "JMSPriority" | "JMSRedelivered" | "JMSTimestamp" => {}
            _ => return false,
        }
        true
    }

    fn put(&mut self, name: &str, value: Value<'_>) {
        if self.out.is_empty() {
            self.out.put_u32(0);
        }
        if !value::put_key(name, self.out) {
            return;
        }
        self.count += 1;
        // JMS has no such property, and a client that sent it on would be refused.
        if matches!(value, Value::Bytes(_)) && !self.is_from_openwire {
            let hexadecimal = value.to_text().to_ascii_uppercase();
            return self.charset.put(&core::Value::Text(hexadecimal), self.out);
        }
        self.charset.put(&value.into(), self.out);
    }

    fn finish(self) -> Option<Bytes> {
        *self.out.first_chunk_mut()? = self.count.to_be_bytes();
        Some(self.out.split().freeze())
    }
}

fn set_openwire_field(name: &str, value: Value<'_>, to: &mut codec::Message) {
    let brokers = |names: &str| {
        let names = names.split(',').filter(|name| !name.is_empty());
        // A client of another protocol may have set the property, and no network of brokers is that long.
        let brokers = names.take(256).map(|name| BrokerId { value: name.into() });
        Some(brokers.collect())
    };
    match (name, value) {
        (header::BROKER_IN_TIME, Value::Long(time)) => to.broker_in_time = time,
        (header::ARRIVAL, Value::Long(time)) => to.arrival = time,
        (header::PRODUCER_ID, Value::Text(id)) => to.producer_id = message_id::parse_producer(id),
        (header::BROKER_PATH, Value::Text(names)) => to.broker_path = brokers(names),
        (header::CLUSTER, Value::Text(names)) => to.cluster = brokers(names),
        (header::ORIGINAL_DESTINATION, Value::Text(name)) => {
            to.original_destination = destination::parse(name, DestinationKind::Queue);
        }
        // The user that the broker has validated takes precedence.
        (header::USER_ID, Value::Text(user)) if to.user_id.is_none() => {
            to.user_id = Some(user.into());
        }
        (header::DROPPABLE, Value::Boolean(is_set)) => to.droppable = is_set,
        (header::COMPRESSED, Value::Boolean(is_set)) => to.compressed = is_set,
        (header::DATA_STRUCTURE, Value::Bytes(frame)) => to.data_structure = data_structure(frame),
        (header::BLOB_URL, Value::Null) => _ = to.blob.get_or_insert_default(),
        (header::BLOB_URL, Value::Text(url)) => {
            to.blob.get_or_insert_default().remote_url = Some(url.into());
        }
        (header::BLOB_MIME_TYPE, Value::Text(mime_type)) => {
            to.blob.get_or_insert_default().mime_type = Some(mime_type.into());
        }
        (header::BLOB_DELETED_BY_BROKER, Value::Boolean(is_set)) => {
            to.blob.get_or_insert_default().deleted_by_broker = is_set;
        }
        _ => {}
    }
}

/// The inverse of [`data_structure`](super::data_structure).
fn data_structure(frame: &[u8]) -> Option<Object> {
    let limits = Limits {
        buffered: frame.len(),
        stream_from: usize::MAX,
        cache: 0,
    };
    match Decoder::new(STORED_FORMAT).decode(&mut frame.into(), limits) {
        Ok(Some(Decoded::Command(Command::DataResponse(wrapper)))) => {
            wrapper.data.filter(is_advisory_subject)
        }
        _ => None,
    }
}

/// Whether an advisory can be about this object. Any producer can attach one, and others may contain an exception, whose
/// class old Java clients instantiate while they decode it (CVE-2023-46604).
fn is_advisory_subject(object: &Object) -> bool {
    let Object::Command(command) = object else {
        return true;
    };
    match &**command {
        Command::ConsumerInfo(info) => {
            !matches!(info.additional_predicate, Some(Object::Command(_)))
        }
        Command::Message(message) => message.data_structure.is_none(),
        Command::BrokerInfo(_)
        | Command::ConnectionInfo(_)
        | Command::ProducerInfo(_)
        | Command::DestinationInfo(_)
        | Command::RemoveInfo(_)
        | Command::RemoveSubscriptionInfo(_) => true,
        _ => false,
    }
}
