// SPDX-License-Identifier: Apache-2.0
//! Message of AMQP → engine message. The way back is in `delivery`.
//!
//! The bare message stays as it came: a body that is one run of bytes or text lies in it as a slice, and only what others
//! could not read otherwise, maps and lists, is translated beside it. What the broker acts on is copied into properties, by the
//! names that Artemis gives them; the other application properties are read from the message when somebody asks for them.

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
use hind_model::uuid::Uuid;

use crate::codec::{Body, Encoder, Malformed, Map, Properties, Sections, Value};
use crate::ids;
use crate::native;
use crate::options::Options;
use crate::payload::Payload;
use crate::terminus::Node;

pub(crate) use hind_model::message::content::JAVA_OBJECT;

/// The property for `subject`.
pub(crate) const TYPE: &str = "JMSType";

/// Annotations that speak to brokers and clients of JMS [Artemis manual, AMQP; JMS mapping of AMQP].
pub(crate) mod annotation {
    pub const KIND: &str = "x-opt-jms-msg-type";
    pub const DESTINATION: &str = "x-opt-jms-dest";
    pub const REPLY_TO: &str = "x-opt-jms-reply-to";
    pub const ROUTING: &str = "x-opt-routing-type";
    pub const DELIVERY_TIME: &str = "x-opt-delivery-time";
    pub const DELIVERY_DELAY: &str = "x-opt-delivery-delay";
}

/// What the annotations of a message say to brokers, read in one pass.
#[derive(Clone, Copy, Debug, Default)]
struct Annotations {
    kind: Option<i64>,
    destination: Option<i64>,
    reply_to: Option<i64>,
    routing: Option<i64>,
    delivery_time: Option<i64>,
    delivery_delay: Option<i64>,
    /// There are others, which become properties.
    has_others: bool,
}

impl Annotations {
    fn of(sections: &Sections<'_>) -> Self {
        let mut all = Self::default();
        let Some(map) = &sections.message_annotations else {
            return all;
        };
        for (name, value) in pairs(map) {
            match all.place(name) {
                Some(place) => *place = integer(&value),
                None => all.has_others = true,
            }
        }
        all
    }

    fn place(&mut self, name: &str) -> Option<&mut Option<i64>> {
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

/// Where the messages of a link go.
#[derive(Clone, Debug)]
pub(crate) enum Target {
    /// There.
    Node(Node),
    /// Each says so itself.
    Anonymous,
}

/// Why a message is not taken.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Unfit {
    /// It cannot be read.
    Malformed(Malformed),
    /// It does not say where it goes, and nothing else does.
    Nowhere,
}

impl From<Malformed> for Unfit {
    fn from(malformed: Malformed) -> Self {
        Self::Malformed(malformed)
    }
}

/// A message that has come whole.
///
/// # Errors
/// It is none, or has no address.
pub(crate) fn message(
    encoded: Payload<'_>,
    target: &Target,
    options: &Options,
    now: Now,
) -> Result<(Arc<Message>, Option<RoutingType>), Unfit> {
    let mut sections = Sections::default();
    sections.fill(&encoded)?;
    let said = Annotations::of(&sections);
    let (mut message, routing) = addressed(&sections, said, target, options, now)?;
    let (kind, body) = body(&sections, said);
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
    message.original = Some(original.lending(sections.application_properties.is_some()));
    Ok((Arc::new(message), routing))
}

/// Everything but the body.
///
/// # Errors
/// It has no address.
pub(crate) fn envelope(
    sections: &Sections<'_>,
    target: &Target,
    options: &Options,
    now: Now,
) -> Result<(Message, Option<RoutingType>), Unfit> {
    addressed(sections, Annotations::of(sections), target, options, now)
}

fn addressed(
    sections: &Sections<'_>,
    said: Annotations,
    target: &Target,
    options: &Options,
    now: Now,
) -> Result<(Message, Option<RoutingType>), Unfit> {
    let (address, routing) = match target {
        Target::Node(node) => (Arc::clone(&node.address), node.routing),
        Target::Anonymous => named(sections, said, options).ok_or(Unfit::Nowhere)?,
    };
    let routing = routing.or(match said.routing {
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
        // As in Artemis, the time that the client has named counts before one that is worked out here.
        Some(ttl @ 1..) if expires.is_none() => now.wall + u64::from(ttl),
        _ => expires.unwrap_or(0),
    };
    let id = properties.and_then(|properties| properties.message_id);
    message.user_id = id.map(|id| text(&id).into_owned().into());
    message.properties = engine_properties(sections, said, options, now);
    Ok((message, routing))
}

/// Where a message says that it goes.
fn named(
    sections: &Sections<'_>,
    said: Annotations,
    options: &Options,
) -> Option<(Arc<str>, Option<RoutingType>)> {
    let Some(Value::String(to)) = sections.properties.as_ref()?.to else {
        return None;
    };
    let node = Node::named(to, options);
    let routing = match said.destination {
        Some(0 | 2) => Some(RoutingType::Anycast),
        Some(1 | 3) => Some(RoutingType::Multicast),
        _ => node.routing,
    };
    (!node.address.is_empty()).then_some((node.address, routing))
}

/// A number of any type, without its fraction: JavaScript clients send times as doubles.
fn integer(value: &Value<'_>) -> Option<i64> {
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
    said: Annotations,
    options: &Options,
    now: Now,
) -> message::Properties {
    let mut builder = PropertiesBuilder::default();
    annotations(sections, said, now, &mut builder);
    if let Some(properties) = &sections.properties {
        standard(properties, said, &mut builder);
    }
    if sections.application_properties.is_some() {
        for (name, encoded) in ApplicationProperties::of(sections.bare).unread() {
            if name != DUPLICATE_ID || options.duplicate_detection {
                push(name, encoded, &mut builder);
            }
        }
    }
    if matches!(sections.body, Body::Value(Value::Null)) && said.kind == Some(5) {
        builder.push(TEXT_IS_NULL, message::Value::Null);
    }
    builder.finish()
}

fn annotations(
    sections: &Sections<'_>,
    said: Annotations,
    now: Now,
    builder: &mut PropertiesBuilder,
) {
    let delay = said.delivery_delay.filter(|delay| *delay > 0);
    let delayed = delay.map(|delay| now.wall.cast_signed().saturating_add(delay));
    if let Some(at) = said.delivery_time.or(delayed) {
        builder.push(SCHEDULED_DELIVERY, message::Value::Long(at));
    }
    let Some(annotations) = sections.message_annotations.filter(|_| said.has_others) else {
        return;
    };
    let mut encoded = BytesMut::new();
    for (name, value) in pairs(&annotations) {
        if Annotations::default().place(name).is_none() {
            encoded.clear();
            Encoder::new(&mut encoded).value(&value);
            push(&format!("{ANNOTATION}{name}"), &encoded, builder);
        }
    }
}

/// What has a place of its own in AMQP.
fn standard(properties: &Properties<'_>, said: Annotations, builder: &mut PropertiesBuilder) {
    if let Some(subject) = properties.subject {
        builder.push(TYPE, message::Value::Text(subject));
    }
    if let Some(Value::String(address)) = properties.reply_to {
        let kind = said.reply_to.and_then(ReplyKind::from_number);
        let scheme = kind.map_or("", ReplyKind::prefix);
        let reply_to = format!("{scheme}{address}");
        builder.push(REPLY_TO, message::Value::Text(&reply_to));
    }
    match properties.correlation_id {
        Some(Value::Binary(id)) => {
            builder.push(CORRELATION_ID, message::Value::Bytes(id));
        }
        Some(id) => {
            builder.push(CORRELATION_ID, message::Value::Text(&ids::write(&id)));
        }
        None => {}
    }
    // Of a plain text the message's own id says all.
    if let Some(Cow::Owned(id)) = properties.message_id.map(|id| ids::write(&id)) {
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

/// Adds a property with this encoded value, if it is of a type that others know.
fn push(name: &str, encoded: &[u8], builder: &mut PropertiesBuilder) {
    if let Some(value) = application::simple(encoded) {
        builder.push(name, value);
    } else if let Ok(value @ (Value::Char(_) | Value::Uuid(_))) = Value::read(encoded) {
        builder.push(name, message::Value::Text(&text(&value)));
    }
}

/// A single value as text, as somebody would write it.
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

/// A body for those who do not speak AMQP.
enum Content<'a> {
    /// It stands in the message like that.
    Slice(&'a [u8]),
    /// It does not.
    Translated(Bytes),
}

fn body<'a>(sections: &Sections<'a>, said: Annotations) -> (Kind, Content<'a>) {
    let content_type = sections
        .properties
        .as_ref()
        .and_then(|it| it.content_type.as_ref());
    let content_type = content_type.map_or("", |content_type| content_type.0);
    let bytes = |bytes: &'a [u8]| match content_type {
        JAVA_OBJECT => match native::object_to_core(bytes) {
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
            let is_text = said.kind == Some(5);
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

/// A body that is one value, in the words of others.
fn translated<'a>(value: &Value<'_>) -> (Kind, Content<'a>) {
    let native = match value {
        Value::Map(map) => native::map_to_core(map).map(|body| (Kind::Map, body)),
        Value::List(items) => native::list_to_core(items).map(|body| (Kind::Stream, body)),
        Value::Array(_) | Value::Described(_) => None,
        single => Some((Kind::Text, Bytes::from(text(single).into_owned()))),
    };
    let (kind, body) = native.unwrap_or_else(|| {
        // Whoever is given it can at least pass it on.
        let mut encoded = BytesMut::new();
        Encoder::new(&mut encoded).value(value);
        (Kind::Bytes, encoded.freeze())
    });
    (kind, Content::Translated(body))
}

/// The pairs of a map that has a name for each.
pub(crate) fn pairs<'a>(map: &Map<'a>) -> impl Iterator<Item = (&'a str, Value<'a>)> {
    let all = map.iter().map_while(Result::ok);
    all.filter_map(|(key, value)| match key {
        Value::Symbol(name) | Value::String(name) => Some((name, value)),
        _ => None,
    })
}
