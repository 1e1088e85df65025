// SPDX-License-Identifier: Apache-2.0
//! Converts an incoming AMQP message to an engine message. [`delivery`](crate::delivery) has the other direction.
//!
//! The bare message is kept unchanged. A binary or string body is a slice of it; maps and lists are also converted to
//! Core's layout for other protocols. What the broker acts on is copied into properties with Artemis's names; the other
//! application properties are decoded on demand.

pub(crate) mod core_body;
pub(crate) mod message_id;

use std::borrow::Cow;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::application::{self, ApplicationProperties};
use hind_model::message::properties::{
    AMQP_CONTENT_ENCODING, AMQP_REPLY_TO_GROUP_ID, ANNOTATION, CONTENT_TYPE, CORRELATION_ID,
    DUPLICATE_ID, GROUP_ID, GROUP_SEQUENCE, NATIVE_MESSAGE_ID, REPLY_TO, SCHEDULED_DELIVERY,
    TEXT_IS_NULL,
};
use hind_model::message::reply_to::ReplyKind;
use hind_model::message::{self, Kind, Message, Original, PropertiesBuilder};
use hind_model::time::Now;
use hind_model::trace::{TRACE_PARENT, TRACE_STATE};
use hind_model::uuid::Uuid;

use crate::codec::{Body, Encoder, Malformed, Map, Properties, Sections, Value};
use crate::options::Options;
use crate::payload::Payload;
use crate::terminus::Node;

pub(crate) use hind_model::message::content::JAVA_OBJECT;

/// The property for `subject`.
pub(crate) const TYPE: &str = "JMSType";

/// The message annotations that brokers and JMS clients interpret [Artemis manual, AMQP; JMS mapping of AMQP].
pub(crate) mod annotation {
    pub const KIND: &str = "x-opt-jms-msg-type";
    pub const DESTINATION: &str = "x-opt-jms-dest";
    pub const REPLY_TO: &str = "x-opt-jms-reply-to";
    pub const ROUTING: &str = "x-opt-routing-type";
    pub const DELIVERY_TIME: &str = "x-opt-delivery-time";
    pub const DELIVERY_DELAY: &str = "x-opt-delivery-delay";
}

/// The values of the annotations that the broker interprets, read in one pass.
#[derive(Clone, Copy, Debug, Default)]
struct Annotations {
    kind: Option<i64>,
    destination: Option<i64>,
    reply_to: Option<i64>,
    routing: Option<i64>,
    delivery_time: Option<i64>,
    delivery_delay: Option<i64>,
    /// The message has other annotations, which become properties.
    has_others: bool,
}

impl Annotations {
    fn of(sections: &Sections<'_>) -> Self {
        let mut all = Self::default();
        let Some(map) = &sections.message_annotations else {
            return all;
        };
        for (name, value) in pairs(map) {
            match all.slot(name) {
                Some(slot) => *slot = integer(&value),
                None => all.has_others = true,
            }
        }
        all
    }

    fn slot(&mut self, name: &str) -> Option<&mut Option<i64>> {
        Some(match name {
            annotation::KIND => &mut self.kind,
            annotation::DESTINATION => &mut self.destination,
            annotation::REPLY_TO => &mut self.reply_to,
            annotation::ROUTING => &mut self.routing,
            annotation::DELIVERY_TIME => &mut self.delivery_time,
            annotation::DELIVERY_DELAY => &mut self.delivery_delay,
            _ => return None,
        })
    }
}

/// The destination of a link's messages.
#[derive(Clone, Debug)]
pub(crate) enum Target {
    /// The node that the link's target names.
    Node(Node),
    /// The address of each message, or else this node: the queue of a wildcard address.
    Within(Node),
    /// An anonymous relay: the `to` field of each message.
    Anonymous,
}

/// The property that keeps a priority above 9 for AMQP consumers (int). Queues treat such a priority as 9.
pub(crate) const HIGH_PRIORITY: &str = "_HIND_AMQP_PRIORITY";

/// Why a message cannot be converted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum InvalidMessage {
    /// Its encoding is invalid.
    Malformed(Malformed),
    /// It was sent to an anonymous relay without a `to` field.
    MissingAddress,
}

impl From<Malformed> for InvalidMessage {
    fn from(malformed: Malformed) -> Self {
        Self::Malformed(malformed)
    }
}

/// Converts a complete message. Also returns the routing type that its sender asks for.
///
/// # Errors
/// The message is malformed or has no address.
pub(crate) fn message(
    encoded: Payload<'_>,
    target: &Target,
    options: &Options,
    now: Now,
) -> Result<(Arc<Message>, Option<RoutingType>), InvalidMessage> {
    let mut sections = Sections::default();
    sections.fill(&encoded)?;
    let known = Annotations::of(&sections);
    let (mut message, routing) = addressed(&sections, known, target, options, now)?;
    let (kind, body) = body(&sections, known);
    message.kind = kind;
    let (annotations, bare) = (sections.annotations, sections.bare);
    let original = match body {
        Content::Slice(body) => {
            let start = body.as_ptr().addr() - bare.as_ptr().addr();
            message.body = encoded.keep(body).into();
            Original::new(annotations, &bare[..start], &bare[start + body.len()..])
        }
        Content::Translated(body) => {
            message.body = body.into();
            Original::whole(annotations, bare)
        }
    };
    message.original =
        Some(original.with_properties_in_place(sections.application_properties.is_some()));
    Ok((Arc::new(message), routing))
}

/// Converts everything except the body.
///
/// # Errors
/// The message has no address.
pub(crate) fn envelope(
    sections: &Sections<'_>,
    target: &Target,
    options: &Options,
    now: Now,
) -> Result<(Message, Option<RoutingType>), InvalidMessage> {
    addressed(sections, Annotations::of(sections), target, options, now)
}

fn addressed(
    sections: &Sections<'_>,
    known: Annotations,
    target: &Target,
    options: &Options,
    now: Now,
) -> Result<(Message, Option<RoutingType>), InvalidMessage> {
    let (address, routing) = match target {
        Target::Node(node) => (Arc::clone(&node.address), node.routing),
        Target::Within(node) => {
            let own = named(sections, known, options).map(|(address, _)| address);
            (
                own.unwrap_or_else(|| Arc::clone(&node.address)),
                node.routing,
            )
        }
        Target::Anonymous => {
            named(sections, known, options).ok_or(InvalidMessage::MissingAddress)?
        }
    };
    let routing = routing.or(match known.routing {
        Some(0) => Some(RoutingType::Multicast),
        Some(1) => Some(RoutingType::Anycast),
        _ => None,
    });
    let mut message = Message::new(address, Kind::Default, Bytes::new());
    let header = sections.header.as_ref();
    message.durable = header.is_some_and(|header| header.durable);
    message.priority = header
        .and_then(|header| header.priority)
        .map_or(4, |p| p.min(9));
    let properties = sections.properties.as_ref();
    let millis = |at: Option<i64>| at.and_then(|at| u64::try_from(at).ok());
    message.timestamp = millis(properties.and_then(|it| it.creation_time)).unwrap_or(0);
    let expires = millis(properties.and_then(|it| it.absolute_expiry_time)).filter(|at| *at > 0);
    message.expiration = match header.and_then(|header| header.ttl) {
        // As in Artemis, `absolute-expiry-time` takes precedence over `ttl`.
        Some(ttl @ 1..) if expires.is_none() => now.wall + u64::from(ttl),
        _ => expires.unwrap_or(0),
    };
    let id = properties.and_then(|properties| properties.message_id);
    message.user_id = id.map(|id| text(&id).into());
    message.properties = engine_properties(sections, known, options, now);
    Ok((message, routing))
}

/// The address and routing type from the message's `to` field and annotations.
fn named(
    sections: &Sections<'_>,
    known: Annotations,
    options: &Options,
) -> Option<(Arc<str>, Option<RoutingType>)> {
    let Some(Value::String(to)) = sections.properties.as_ref()?.to else {
        return None;
    };
    let node = Node::named(to, options);
    let routing = match known.destination {
        Some(0 | 2) => Some(RoutingType::Anycast),
        Some(1 | 3) => Some(RoutingType::Multicast),
        _ => node.routing,
    };
    (!node.address.is_empty()).then_some((node.address, routing))
}

/// A number of any type, without its fraction: JavaScript clients send times as doubles.
pub(crate) fn integer(value: &Value<'_>) -> Option<i64> {
    match *value {
        Value::Ubyte(n) => Some(n.into()),
        Value::Ushort(n) => Some(n.into()),
        Value::Uint(n) => Some(n.into()),
        Value::Ulong(n) => i64::try_from(n).ok(),
        Value::Byte(n) => Some(n.into()),
        Value::Short(n) => Some(n.into()),
        Value::Int(n) => Some(n.into()),
        Value::Long(n) | Value::Timestamp(n) => Some(n),
        Value::Float(n) => Some(n as i64),
        Value::Double(n) => Some(n as i64),
        _ => None,
    }
}

fn engine_properties(
    sections: &Sections<'_>,
    known: Annotations,
    options: &Options,
    now: Now,
) -> message::Properties {
    // An empty builder would grow several times for the first property.
    let has_properties = sections.application_properties.is_some()
        || sections
            .properties
            .as_ref()
            .is_some_and(|it| it.content_type.is_some());
    let mut builder = PropertiesBuilder::with_capacity(if has_properties { 256 } else { 0 });
    annotations(sections, known, now, &mut builder);
    if let Some(priority @ 10..) = sections.header.as_ref().and_then(|it| it.priority) {
        builder.push(HIGH_PRIORITY, message::Value::Int(priority.into()));
    }
    if let Some(properties) = &sections.properties {
        standard(properties, known, &mut builder);
    }
    if sections.application_properties.is_some() {
        for (name, encoded) in ApplicationProperties::of(sections.bare).unread() {
            if name != DUPLICATE_ID || options.duplicate_detection {
                push(name, encoded, &mut builder);
            }
        }
    }
    if matches!(sections.body, Body::Value(Value::Null)) && known.kind == Some(5) {
        builder.push(TEXT_IS_NULL, message::Value::Null);
    }
    builder.finish()
}

/// The annotation in which the tracers of Qpid JMS and Proton keep a map with the trace context.
const QPID_TRACE_CONTEXT: &str = "x-opt-qpid-tracestate";

fn annotations(
    sections: &Sections<'_>,
    known: Annotations,
    now: Now,
    builder: &mut PropertiesBuilder,
) {
    let delay = known.delivery_delay.filter(|delay| *delay > 0);
    let delayed = delay.map(|delay| now.wall.cast_signed().saturating_add(delay));
    if let Some(at) = known.delivery_time.or(delayed) {
        builder.push(SCHEDULED_DELIVERY, message::Value::Long(at));
    }
    let Some(annotations) = sections.message_annotations.filter(|_| known.has_others) else {
        return;
    };
    let mut encoded = BytesMut::new();
    for (name, value) in pairs(&annotations) {
        if Annotations::default().slot(name).is_none() {
            encoded.clear();
            Encoder::new(&mut encoded).value(&value);
            push(&format!("{ANNOTATION}{name}"), &encoded, builder);
        }
        match value {
            Value::Map(entries) if name == QPID_TRACE_CONTEXT => {
                pairs(&entries).for_each(|entry| trace_context(entry, sections, builder));
            }
            value => trace_context((name, value), sections, builder),
        }
    }
}

/// Copies a trace context from the annotations to the property in which other protocols have it, unless that is set.
fn trace_context(
    (name, value): (&str, Value<'_>),
    sections: &Sections<'_>,
    builder: &mut PropertiesBuilder,
) {
    if let (TRACE_PARENT | TRACE_STATE, Value::String(text)) = (name, value)
        && ApplicationProperties::of(sections.bare).get(name).is_none()
    {
        builder.push(name, message::Value::Text(text));
    }
}

/// Copies the standard AMQP properties to the properties that Artemis uses for them.
fn standard(properties: &Properties<'_>, known: Annotations, builder: &mut PropertiesBuilder) {
    if let Some(subject) = properties.subject {
        builder.push(TYPE, message::Value::Text(subject));
    }
    if let Some(Value::String(address)) = properties.reply_to {
        let kind = known.reply_to.and_then(ReplyKind::from_number);
        let scheme = kind.map_or("", ReplyKind::prefix);
        let reply_to = format!("{scheme}{address}");
        builder.push(REPLY_TO, message::Value::Text(&reply_to));
    }
    match properties.correlation_id {
        Some(Value::Binary(id)) => {
            builder.push(CORRELATION_ID, message::Value::Bytes(id));
        }
        Some(id) => {
            builder.push(
                CORRELATION_ID,
                message::Value::Text(&message_id::write(&id)),
            );
        }
        None => {}
    }
    // An id that is a plain string needs no property: `user_id` has it.
    if let Some(Cow::Owned(id)) = properties.message_id.map(|id| message_id::write(&id)) {
        builder.push(NATIVE_MESSAGE_ID, message::Value::Text(&id));
    }
    for (name, text) in [
        (CONTENT_TYPE, properties.content_type.map(|it| it.0)),
        (
            AMQP_CONTENT_ENCODING,
            properties.content_encoding.map(|it| it.0),
        ),
        (GROUP_ID, properties.group_id),
        (AMQP_REPLY_TO_GROUP_ID, properties.reply_to_group_id),
    ] {
        if let Some(text) = text {
            builder.push(name, message::Value::Text(text));
        }
    }
    if let Some(sequence) = properties.group_sequence {
        // JMS clients close a group with -1, which is the highest number here.
        builder.push(GROUP_SEQUENCE, message::Value::Int(sequence.cast_signed()));
    }
}

/// Adds a property with this encoded value, if other protocols have a type for it.
fn push(name: &str, encoded: &[u8], builder: &mut PropertiesBuilder) {
    if let Some(value) = application::simple(encoded) {
        builder.push(name, value);
    } else if let Ok(value @ (Value::Char(_) | Value::Uuid(_))) = Value::read(encoded) {
        builder.push(name, message::Value::Text(&text(&value)));
    }
}

/// The text of a primitive value; empty for null, decimals and compound values.
pub(crate) fn text<'a>(value: &Value<'a>) -> Cow<'a, str> {
    match *value {
        Value::String(text) | Value::Symbol(text) => Cow::Borrowed(text),
        Value::Boolean(truth) => Cow::Borrowed(if truth { "true" } else { "false" }),
        Value::Ubyte(n) => Cow::Owned(n.to_string()),
        Value::Ushort(n) => Cow::Owned(n.to_string()),
        Value::Uint(n) => Cow::Owned(n.to_string()),
        Value::Ulong(n) => Cow::Owned(n.to_string()),
        Value::Byte(n) => Cow::Owned(n.to_string()),
        Value::Short(n) => Cow::Owned(n.to_string()),
        Value::Int(n) => Cow::Owned(n.to_string()),
        Value::Long(n) | Value::Timestamp(n) => Cow::Owned(n.to_string()),
        Value::Float(n) => Cow::Owned(n.to_string()),
        Value::Double(n) => Cow::Owned(n.to_string()),
        Value::Char(letter) => Cow::Owned(letter.to_string()),
        Value::Uuid(bytes) => Cow::Owned(Uuid(bytes).to_string()),
        Value::Binary(bytes) => {
            Cow::Owned(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
        }
        _ => Cow::Borrowed(""),
    }
}

/// The body that consumers of other protocols receive.
enum Content<'a> {
    /// A part of the encoded message.
    Slice(&'a [u8]),
    /// A converted copy.
    Translated(Bytes),
}

fn body<'a>(sections: &Sections<'a>, known: Annotations) -> (Kind, Content<'a>) {
    let content_type = sections
        .properties
        .as_ref()
        .and_then(|it| it.content_type.as_ref());
    let content_type = content_type.map_or("", |content_type| content_type.0);
    let bytes = |bytes: &'a [u8]| match content_type {
        JAVA_OBJECT => match core_body::object_to_core(bytes) {
            Some(object) => (Kind::Object, Content::Translated(object)),
            None => (Kind::Bytes, Content::Slice(bytes)),
        },
        text if text.starts_with("text/") && std::str::from_utf8(bytes).is_ok() => {
            (Kind::Text, Content::Slice(bytes))
        }
        _ => (Kind::Bytes, Content::Slice(bytes)),
    };
    match sections.body {
        Body::Missing => (Kind::Default, Content::Translated(Bytes::new())),
        Body::Data(data, false) => bytes(data),
        Body::Data(_, true) => (Kind::Bytes, Content::Translated(sections.all_data())),
        Body::Value(Value::Binary(data)) => bytes(data),
        Body::Value(Value::String(text)) => (Kind::Text, Content::Slice(text.as_bytes())),
        Body::Value(Value::Null) => {
            let is_text = known.kind == Some(5);
            let kind = if is_text { Kind::Text } else { Kind::Default };
            (kind, Content::Translated(Bytes::new()))
        }
        Body::Value(value) => translated(&value),
        Body::Sequence(_) => {
            let mut encoded = BytesMut::new();
            translated(&Value::List(sections.all_items(&mut encoded)))
        }
    }
}

/// Converts an `amqp-value` body for other protocols.
fn translated<'a>(value: &Value<'_>) -> (Kind, Content<'a>) {
    let native = match value {
        Value::Map(map) => core_body::map_to_core(map).map(|body| (Kind::Map, body)),
        Value::List(items) => core_body::list_to_core(items).map(|body| (Kind::Stream, body)),
        Value::Array(_) | Value::Described(_) => None,
        single => Some((Kind::Text, Bytes::from(text(single).into_owned()))),
    };
    let (kind, body) = native.unwrap_or_else(|| {
        // Core has no such type. The consumer gets the AMQP encoding as bytes, and can at least forward it.
        let mut encoded = BytesMut::new();
        Encoder::new(&mut encoded).value(value);
        (Kind::Bytes, encoded.freeze())
    });
    (kind, Content::Translated(body))
}

/// The entries of a map whose keys are symbols or strings.
pub(crate) fn pairs<'a>(map: &Map<'a>) -> impl Iterator<Item = (&'a str, Value<'a>)> {
    let all = map.iter().map_while(Result::ok);
    all.filter_map(|(key, value)| match key {
        Value::Symbol(name) | Value::String(name) => Some((name, value)),
        _ => None,
    })
}
