// SPDX-License-Identifier: Apache-2.0
//! Encodes an engine message for an AMQP consumer. [`convert`](crate::convert) has the other direction.
//!
//! A message that arrived over AMQP is sent unchanged, except for its header, added annotations, and the address and
//! expiry of a copy. Any other message is built from its properties and body, following Artemis and the JMS mapping of
//! AMQP.

use bytes::BytesMut;
use hind_model::event::Delivery;
use hind_model::history::stream;
use hind_model::message::content::ORIGINAL_ENCODING;
use hind_model::message::properties::{
    AMQP_CONTENT_ENCODING, AMQP_CONTENT_TYPE, AMQP_REPLY_TO_GROUP_ID, ANNOTATION,
    CONNECTION_CLIENT_ID, CONTENT_TYPE, CORRELATION_ID, FOUND_OUT, GROUP_ID, GROUP_SEQUENCE,
    INGRESS_TIMESTAMP, NATIVE_MESSAGE_ID, PREFIX, REPLY_TO, ROUTE_TO, ROUTING_TYPE,
    SCHEDULED_DELIVERY, TEXT_IS_NULL, VALIDATED_USER,
};
use hind_model::message::reply_to::{self, ReplyKind};
use hind_model::message::{Kind, Message, Original, Value};
use hind_model::protocol::Encodings;
use hind_model::time::Now;
use smallvec::SmallVec;

use self::MapSection::{Annotations, Application};
use crate::body::{self, Remainder};
use crate::codec::{self, Composite, Descriptor, Encoder, Header, Properties, Symbol};
use crate::convert::message_id::Id;
use crate::convert::{HIGH_PRIORITY, JAVA_OBJECT, TYPE, annotation, pairs};

const MESSAGE_ANNOTATIONS: Descriptor<'static> = Descriptor::Code(0x72);
const APPLICATION_PROPERTIES: Descriptor<'static> = Descriptor::Code(0x74);

/// The sections between header and body of a message that arrived over another protocol.
struct SharedSections(BytesMut);

/// Appends a message up to the content of its body, with an encoded `delivery-annotations` section or none.
pub(crate) fn write<'a>(
    delivery: &'a Delivery,
    for_next_hop: &[u8],
    now: Now,
    encodings: Option<&mut Encodings>,
    out: &mut BytesMut,
) -> Remainder<'a> {
    let message = &*delivery.message;
    header(message, delivery.attempts, now, out);
    if !for_next_hop.is_empty() {
        out.extend_from_slice(for_next_hop);
    }
    match &message.original {
        Some(original) => {
            annotations(message, original, out);
            head(message, original, out);
            if original.is_whole() {
                return Remainder::default();
            }
            Remainder {
                body: message.body.inline(),
                tail: Some(original.tail()).filter(|tail| !tail.is_empty()),
            }
        }
        None => {
            let encode = || {
                let mut sections = BytesMut::new();
                translated(message, &mut sections);
                SharedSections(sections)
            };
            match encodings.and_then(|it| it.shared(&delivery.message, 0, encode)) {
                Some(SharedSections(sections)) => out.extend_from_slice(sections),
                None => translated(message, out),
            }
            body::write(message, &mut Encoder::new(out))
        }
    }
}

/// The encoded length of a message in bytes.
pub(crate) fn length(delivery: &Delivery, now: Now) -> u64 {
    let mut head = BytesMut::new();
    let rest = write(delivery, &[], now, None, &mut head);
    let in_file = delivery.message.body.large().map_or(0, |large| {
        let boundaries = body::boundaries(&delivery.message).into_iter();
        large.size
            + boundaries
                .map(|(_, boundary)| boundary.len() as u64)
                .sum::<u64>()
    });
    (head.len() + rest.len()) as u64 + in_file
}

/// Appends the header, unless all of its fields have their defaults.
pub(crate) fn header(message: &Message, attempts: u32, now: Now, out: &mut BytesMut) {
    let left = message.expiration.saturating_sub(now.wall).max(1);
    let header = Header {
        durable: message.durable,
        priority: (message.priority != 4).then(|| priority(message)),
        ttl: (message.expiration > 0).then(|| u32::try_from(left).unwrap_or(u32::MAX)),
        first_acquirer: false,
        delivery_count: (attempts > 0).then_some(attempts),
    };
    let is_default = !header.durable
        && header.priority.is_none()
        && header.ttl.is_none()
        && header.delivery_count.is_none();
    if is_default {
        return;
    }
    let is_durable_alone = header
        == Header {
            durable: true,
            priority: None,
            ttl: None,
            first_acquirer: false,
            delivery_count: None,
        };
    if is_durable_alone {
        // Fast path for the most common header, with the bytes that the codec would write.
        out.extend_from_slice(&[0, 0x53, 0x70, 0xc0, 2, 1, 0x41]);
    } else {
        header.write(&mut Encoder::new(out));
    }
}

/// The priority that the sender has set, unless an operator has changed it.
fn priority(message: &Message) -> u8 {
    let sent = (message.priority == 9).then(|| message.properties.get(HIGH_PRIORITY)?.as_integer());
    let sent = sent.flatten().and_then(|it| u8::try_from(it).ok());
    message.priority.max(sent.unwrap_or(0))
}

/// Appends the sender's annotations and those that the broker has added.
pub(crate) fn annotations(message: &Message, original: &Original, out: &mut BytesMut) {
    if message.properties.is_empty() {
        return out.extend_from_slice(original.annotations());
    }
    let added: SmallVec<[(&str, Value<'_>); 4]> = message
        .properties
        .iter()
        .filter_map(|(name, value)| Some((annotation_for(name, value)?, value)))
        .collect();
    if added.is_empty() {
        out.extend_from_slice(original.annotations());
        return;
    }
    let section = match original.annotations() {
        [] => None,
        section => codec::Value::read(section).ok(),
    };
    let original_map = match section {
        Some(codec::Value::Described(it)) if let Ok(codec::Value::Map(map)) = it.value() => map,
        _ => codec::Map::default(),
    };
    let is_added = |name: &str| added.iter().any(|(new, _)| *new == name);
    // The producer may have read the message from another stream.
    let is_old = |name: &str| {
        is_added(name)
            || [stream::PRIORITY, stream::GAP].contains(&name) && is_added(stream::OFFSET)
    };
    let kept = || pairs(&original_map).filter(|(name, _)| !is_old(name));
    let mut out = Encoder::new(out);
    out.descriptor(MESSAGE_ANNOTATIONS);
    out.map(2 * (kept().count() + added.len()), |out| {
        for (name, value) in kept() {
            out.value(&codec::Value::Symbol(name));
            out.value(&value);
        }
        for (name, value) in &added {
            out.value(&codec::Value::Symbol(name));
            out.value(&amqp_value(*value));
        }
    });
}

/// The annotation that shows a property of the broker.
fn annotation_for(name: &str, value: Value<'_>) -> Option<&'static str> {
    match (value, name) {
        (Value::Long(_), stream::OFFSET) => Some(stream::OFFSET),
        (Value::Long(_), stream::GAP) => Some(stream::GAP),
        (Value::Int(_), stream::PRIORITY) => Some(stream::PRIORITY),
        _ => FOUND_OUT
            .iter()
            .find_map(|(property, annotation)| (*property == name).then_some(*annotation)),
    }
}

/// Appends the bare message up to its body. A dead-lettered, expired, moved or diverted copy is a new message, as in
/// Artemis: it names its new address and its own expiry time. Clients would discard a dead letter that still had the
/// original's.
pub(crate) fn head(message: &Message, original: &Original, out: &mut BytesMut) {
    let properties = message
        .is_copy()
        .then(|| Properties::leading(original.head()));
    if let Some(Some((mut properties, rest))) = properties {
        properties.to = Some(codec::Value::String(&message.address));
        if message.expiration == 0 {
            properties.absolute_expiry_time = None;
        }
        properties.write(&mut Encoder::new(out));
        out.extend_from_slice(rest);
    } else {
        out.extend_from_slice(original.head());
    }
}

fn amqp_value(value: Value<'_>) -> codec::Value<'_> {
    match value {
        Value::Null => codec::Value::Null,
        Value::Boolean(truth) => codec::Value::Boolean(truth),
        Value::Byte(n) => codec::Value::Byte(n),
        Value::Bytes(bytes) => codec::Value::Binary(bytes),
        Value::Short(n) => codec::Value::Short(n),
        Value::Int(n) => codec::Value::Int(n),
        Value::Long(n) => codec::Value::Long(n),
        Value::Float(n) => codec::Value::Float(n),
        Value::Double(n) => codec::Value::Double(n),
        Value::Text(text) => codec::Value::String(text),
        Value::Char(unit) => {
            let letter = char::from_u32(unit.into());
            codec::Value::Char(letter.unwrap_or(char::REPLACEMENT_CHARACTER))
        }
    }
}

/// The properties of a message, sorted into the AMQP sections and fields that carry them.
#[derive(Default)]
struct MappedProperties<'a> {
    native_id: Option<Id<'a>>,
    correlation_id: Option<Id<'a>>,
    reply_to: Option<&'a str>,
    subject: Option<&'a str>,
    content_type: Option<&'a str>,
    content_encoding: Option<&'a str>,
    group_id: Option<&'a str>,
    reply_to_group_id: Option<&'a str>,
    group_sequence: Option<u32>,
    user: Option<&'a str>,
}

impl<'a> MappedProperties<'a> {
    /// Maps the properties, and passes those that belong into a map to `put`.
    fn of(message: &'a Message, mut put: impl FnMut(MapSection, Pair<'a>)) -> Self {
        let mut mapped = Self::default();
        let kind = codec::Value::Byte(body::jms_type(message));
        put(Annotations, (annotation::KIND, kind));
        if let Some(routing) = message.asked_routing() {
            let destination = codec::Value::Byte(i8::from(routing == 0));
            put(Annotations, (annotation::DESTINATION, destination));
        }
        for (name, value) in message.all_properties() {
            mapped.add(name, value, message, &mut put);
        }
        mapped
    }

    fn add(
        &mut self,
        name: &'a str,
        value: Value<'a>,
        message: &Message,
        put: &mut impl FnMut(MapSection, Pair<'a>),
    ) {
        let is_published = message.published.is_some();
        match (name, value) {
            (CORRELATION_ID, Value::Text(text)) => self.correlation_id = Some(Id::read(text)),
            (CORRELATION_ID, Value::Bytes(bytes)) => {
                self.correlation_id = Some(Id::Binary(bytes.into()));
            }
            (REPLY_TO, Value::Text(address)) => {
                put(Annotations, self.reply_to(address, is_published))
            }
            (TYPE, Value::Text(text)) => self.subject = Some(text),
            (CONTENT_TYPE | AMQP_CONTENT_TYPE, Value::Text(text)) => {
                self.content_type = Some(text);
                // Artemis shows it as this property, unless MQTT or AMQP set it.
                if !is_published && message.properties.get(AMQP_CONTENT_TYPE).is_none() {
                    put(Application, (name, amqp_value(value)));
                }
            }
            (AMQP_CONTENT_ENCODING, Value::Text(text)) => self.content_encoding = Some(text),
            (AMQP_REPLY_TO_GROUP_ID, Value::Text(text)) => self.reply_to_group_id = Some(text),
            (NATIVE_MESSAGE_ID, Value::Text(text)) => self.native_id = Some(Id::read(text)),
            (GROUP_ID, Value::Text(text)) => self.group_id = Some(text),
            (GROUP_SEQUENCE, value) => {
                self.group_sequence = value
                    .as_integer()
                    .and_then(|n| i32::try_from(n).ok())
                    .map(i32::cast_unsigned);
            }
            (VALIDATED_USER, Value::Text(text)) => self.user = Some(text),
            (TEXT_IS_NULL | ORIGINAL_ENCODING | HIGH_PRIORITY, _) => {}
            (SCHEDULED_DELIVERY, value) => {
                put(Annotations, (annotation::DELIVERY_TIME, amqp_value(value)))
            }
            (PREFIX | ROUTE_TO | ROUTING_TYPE | CONNECTION_CLIENT_ID | NATIVE_MESSAGE_ID, _) => {}
            (name, value) => {
                let (known, value) = (annotation_for(name, value), amqp_value(value));
                if let Some(annotation) = name.strip_prefix(ANNOTATION) {
                    return put(Annotations, (annotation, value));
                }
                // Artemis has annotations for messages of AMQP and properties for others. Here the annotation is always there.
                if let Some(annotation) = known {
                    put(Annotations, (annotation, value));
                }
                if name != INGRESS_TIMESTAMP {
                    put(Application, (name, value));
                }
            }
        }
    }

    /// A JMS reply address has its kind as a prefix; AMQP has it as an annotation.
    fn reply_to(&mut self, address: &'a str, is_published: bool) -> Pair<'a> {
        let (kind, bare) = reply_to::split(address).unwrap_or(match is_published {
            true => (ReplyKind::Topic, address),
            false => (ReplyKind::Queue, address),
        });
        self.reply_to = Some(bare);
        (annotation::REPLY_TO, codec::Value::Byte(kind as i8))
    }
}

/// Appends the sections between header and body of a message that arrived over another protocol.
fn translated<'a>(message: &'a Message, out: &mut BytesMut) {
    let (mut annotations, mut application) = (Pairs::default(), Pairs::default());
    let mapped = MappedProperties::of(message, |section, pair| match section {
        Annotations => annotations.push(pair),
        Application => application.push(pair),
    });
    let mut out = Encoder::new(out);
    out.descriptor(MESSAGE_ANNOTATIONS);
    annotations.write(Annotations, message, &mut out);
    let string = |text: &'a str| codec::Value::String(text);
    let content_type = match message.kind {
        Kind::Object => Some(JAVA_OBJECT),
        _ => mapped.content_type,
    };
    let millis = |at: u64| (at > 0).then(|| at.cast_signed());
    let symbol = |text: &'a str| text.is_ascii().then_some(Symbol(text));
    let native_id = mapped.native_id.as_ref().map(Id::value);
    let properties = Properties {
        message_id: native_id.or(message.user_id.as_deref().map(string)),
        user_id: mapped.user.map(str::as_bytes),
        to: Some(string(&message.address)),
        subject: mapped.subject,
        reply_to: mapped.reply_to.map(string),
        correlation_id: mapped.correlation_id.as_ref().map(Id::value),
        content_type: content_type.and_then(symbol),
        content_encoding: mapped.content_encoding.and_then(symbol),
        absolute_expiry_time: millis(message.expiration),
        creation_time: millis(message.timestamp),
        group_id: mapped.group_id,
        group_sequence: mapped.group_sequence,
        reply_to_group_id: mapped.reply_to_group_id,
    };
    properties.write(&mut out);
    if application.count > 0 {
        out.descriptor(APPLICATION_PROPERTIES);
        application.write(Application, message, &mut out);
    }
}

type Pair<'a> = (&'a str, codec::Value<'a>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum MapSection {
    Annotations,
    Application,
}

/// The pairs of one map section.
#[derive(Default)]
struct Pairs<'a> {
    /// All of them, unless they are more than [`Pairs::KEPT`].
    kept: SmallVec<[Pair<'a>; 12]>,
    count: usize,
}

impl<'a> Pairs<'a> {
    /// A pair in memory is many times as large as a tiny property, so a longer map is written in a second pass.
    const KEPT: usize = 1024;

    fn push(&mut self, pair: Pair<'a>) {
        self.count += 1;
        if self.count <= Self::KEPT {
            self.kept.push(pair);
        }
    }

    fn write(&self, section: MapSection, message: &'a Message, out: &mut Encoder<'_>) {
        out.map(2 * self.count, |out| {
            let mut write = |(name, value): Pair<'a>| {
                out.value(&match section {
                    Annotations => codec::Value::Symbol(name),
                    Application => codec::Value::String(name),
                });
                out.value(&value);
            };
            if self.count <= Self::KEPT {
                return self.kept.iter().copied().for_each(write);
            }
            MappedProperties::of(message, |its, pair| {
                if its == section {
                    write(pair);
                }
            });
        });
    }
}
