// SPDX-License-Identifier: Apache-2.0
//! A message: an envelope the engine reads, properties it looks into, and a body it never touches.

use std::borrow::Cow;
use std::sync::Arc;

use crate::id::MessageId;
use crate::selector;

pub mod application;
pub mod body;
mod broker_properties;
pub mod content;
pub mod original;
pub mod properties;
pub mod published;
pub mod reply_to;

pub use application::ApplicationProperties;
pub use body::{Body, LargeBody};
#[doc(hidden)]
pub use broker_properties::BrokerValue;
pub use original::Original;
pub use properties::{Properties, PropertiesBuilder, Value};
pub use published::{Published, Qos};

/// What the body means, in the numbers of the Core protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[repr(u8)]
pub enum Kind {
    /// No body meaning (JMS `Message`).
    #[default]
    Default = 0,
    /// A serialised Java object.
    Object = 2,
    /// Text.
    Text = 3,
    /// Bytes.
    Bytes = 4,
    /// A map of typed values.
    Map = 5,
    /// A stream of typed values.
    Stream = 6,
}

impl Kind {
    /// The kind of Core's number, if it is one.
    pub fn from_number(number: u8) -> Option<Self> {
        Some(match number {
            0 => Self::Default,
            2 => Self::Object,
            3 => Self::Text,
            4 => Self::Bytes,
            5 => Self::Map,
            6 => Self::Stream,
            _ => return None,
        })
    }
}

/// One message as the engine holds it, shared by all queues and deliveries, never changed after routing.
///
/// *Invariants*: `priority` ≤ 9; `id` is 0 only before the engine has routed the message.
#[derive(Clone, PartialEq, Debug)]
pub struct Message {
    /// Given by the engine when the message is routed; until then zero.
    pub id: MessageId,
    /// The address it was sent to, without acceptor prefix.
    pub address: Arc<str>,
    /// What the body means.
    pub kind: Kind,
    /// Survives a restart if the queue does.
    pub durable: bool,
    /// 0 (lowest) to 9.
    pub priority: u8,
    /// When it was sent, milliseconds since 1970 UTC; 0 = unknown.
    pub timestamp: u64,
    /// When it expires, milliseconds since 1970 UTC; 0 = never.
    pub expiration: u64,
    /// The sender's id for it (`JMSMessageID`, AMQP `message-id` …), if it has one.
    pub user_id: Option<Arc<str>>,
    /// What MQTT's fixed header said, if it came by that.
    pub published: Option<Published>,
    /// How AMQP has encoded it, if it came by that.
    pub original: Option<Original>,
    /// Typed properties, encoded: all that the broker acts on. For what a user may have named, see [`Message::carried`].
    pub properties: Properties,
    /// The payload. For `Kind::Text` UTF-8 without any length prefix.
    pub body: Body,
}

impl Message {
    /// A durable message of priority 4 that never expires.
    pub fn new(address: Arc<str>, kind: Kind, body: impl Into<Body>) -> Self {
        Self {
            id: MessageId(0),
            address,
            kind,
            durable: true,
            priority: 4,
            timestamp: 0,
            expiration: 0,
            user_id: None,
            published: None,
            original: None,
            properties: Properties::default(),
            body: body.into(),
        }
    }

    /// What it holds in memory, in bytes, for limits and ledgers: properties, a fixed overhead for the envelope, and the
    /// payload unless that lies in a file.
    #[inline]
    pub fn size(&self) -> u64 {
        self.envelope_size() + self.body.in_memory()
    }

    /// How large it is in bytes, wherever its payload lies, for the credit of consumers and for `AMQSize`: who is given
    /// it has to take all of it.
    #[inline]
    pub fn whole_size(&self) -> u64 {
        self.envelope_size() + self.body.len()
    }

    #[inline]
    fn envelope_size(&self) -> u64 {
        const ENVELOPE: u64 = 64;
        let original = self.original.as_ref().map_or(0, |original| original.size());
        ENVELOPE + original + self.address.len() as u64 + self.properties.encoded().len() as u64
    }

    /// Whether it was dead-lettered, expired, moved or diverted to its address.
    #[inline]
    pub fn is_copy(&self) -> bool {
        self.properties.get(properties::ORIGINAL_ADDRESS).is_some()
    }

    /// The routing type that its sender named, as [`properties::ROUTING_TYPE`] numbers it. MQTT has only multicast.
    pub fn asked_routing(&self) -> Option<i8> {
        match self.properties.get(properties::ROUTING_TYPE) {
            Some(Value::Byte(routing)) => Some(routing),
            _ if self.published.is_some() => (!self.is_copy()).then_some(0),
            _ => self.original.as_ref()?.asked_routing(),
        }
    }

    /// Changes when it expires, also in the encoding that AMQP consumers get: they check that time themselves.
    pub fn set_expiration(&mut self, expiration: u64) {
        if expiration != self.expiration {
            self.expiration = expiration;
            if let Some(original) = &mut self.original {
                original.set_expiry(expiration);
            }
        }
    }

    /// Whether it has expired at `wall` (milliseconds since 1970 UTC).
    pub fn is_expired(&self, wall: u64) -> bool {
        self.expiration != 0 && self.expiration <= wall
    }
}

/// The identifiers a selector may use (manual, chapter Filter Expressions): `AMQ*` first, then properties.
impl selector::Fields for Message {
    fn field<'a>(&'a self, name: &str) -> Option<selector::Value<'a>> {
        let integer = |n: u64| {
            Some(selector::Value::Integer(
                i64::try_from(n).unwrap_or(i64::MAX),
            ))
        };
        match name {
            "AMQPriority" => integer(u64::from(self.priority)),
            "AMQTimestamp" => integer(self.timestamp),
            "AMQExpiration" => integer(self.expiration),
            "AMQSize" => integer(self.whole_size()),
            "AMQDurable" => Some(selector::Value::Text(if self.durable {
                "DURABLE"
            } else {
                "NON_DURABLE"
            })),
            "AMQAddress" => Some(selector::Value::Text(&self.address)),
            "AMQUserID" => self.user_id.as_deref().map(selector::Value::Text),
            "AMQGroupID" => self.property(properties::GROUP_ID),
            "AMQGroupSequence" => self.property(properties::GROUP_SEQUENCE),
            properties::HOPS if let Some(hops) = self.hops() => integer(hops.into()),
            properties::AMQP_CONTENT_TYPE if self.original.is_some() => {
                self.property(properties::CONTENT_TYPE)
            }
            _ => match name.strip_prefix(properties::ANNOTATION_SELECTED) {
                Some(annotation) => self.annotation(annotation),
                None => self.property(name),
            },
        }
    }

    fn is_opaque(&self, name: &str) -> bool {
        matches!(self.carries(name), Some(Value::Bytes(_) | Value::Char(_)))
            && name != properties::HOPS
    }

    fn count(&self) -> usize {
        self.all_properties().count()
    }

    fn text_body(&self) -> Option<&[u8]> {
        let body = self.body.inline().filter(|_| self.kind == Kind::Text);
        body.map(|body| &body[..])
    }
}

impl Message {
    /// How often a Core federation of addresses has passed it on; `None`: never.
    #[doc(hidden)]
    pub fn hops(&self) -> Option<u32> {
        match self.properties.get(properties::HOPS)? {
            Value::Bytes(bytes) => bytes.try_into().ok().map(u32::from_be_bytes),
            _ => None,
        }
    }

    /// All properties by name: those of its publishing first, then those it carries, then what of them has other names for
    /// clients that do not speak MQTT or AMQP. Its user may have given one name twice.
    pub fn all_properties<'a>(&'a self) -> impl Iterator<Item = (&'a str, Value<'a>)> {
        let published = self.published.iter();
        let translated = published
            .clone()
            .flat_map(|published| published.translated(&self.properties));
        let original = self.original.as_ref();
        let content_type = original.and_then(|_| self.properties.get(properties::CONTENT_TYPE));
        published
            .flat_map(Published::properties)
            .chain(self.carried())
            .chain(translated)
            .chain(content_type.map(|value| (properties::AMQP_CONTENT_TYPE, value)))
    }

    /// Whether [`Message::all_properties`] are just its `properties`, and it has no [`Message::native_id`] or annotations: it came
    /// by neither MQTT nor AMQP.
    #[doc(hidden)]
    #[inline]
    pub fn has_plain_properties(&self) -> bool {
        self.published.is_none() && self.original.is_none()
    }

    /// What clients of JMS and STOMP are shown as `NATIVE_MESSAGE_ID`, unless it carries that: the text that a sender of AMQP has
    /// given it as its id (AMQP Binding for JMS 1.0, 3.2.1.1).
    #[inline]
    pub fn native_id(&self) -> Option<Cow<'_, str>> {
        let id = self.original.as_ref().and(self.user_id.as_deref())?;
        if self.properties.get(properties::NATIVE_MESSAGE_ID).is_some() {
            return None;
        }
        Some(match id.starts_with("ID:") {
            true => Cow::Borrowed(id),
            false => Cow::Owned(format!("ID:AMQP_NO_PREFIX:{id}")),
        })
    }

    /// The broker's annotations on a message of AMQP, by the names under which Artemis shows annotations to other protocols.
    pub fn annotation_copies(&self) -> impl Iterator<Item = (&str, Value<'_>)> {
        const NAMES: [(&str, &str); 7] = [
            (
                properties::ORIGINAL_ROUTING_TYPE,
                "JMS_AMQP_MA_x-opt-ORIG-ROUTING-TYPE",
            ),
            (properties::ORIGINAL_QUEUE, "JMS_AMQP_MA_x-opt-ORIG-QUEUE"),
            (
                properties::ORIGINAL_ADDRESS,
                "JMS_AMQP_MA_x-opt-ORIG-ADDRESS",
            ),
            (
                properties::ORIGINAL_MESSAGE_ID,
                "JMS_AMQP_MA_x-opt-ORIG-MESSAGE-ID",
            ),
            (properties::ACTUAL_EXPIRY, "JMS_AMQP_MA_x-opt-ACTUAL-EXPIRY"),
            (
                properties::INGRESS_TIMESTAMP,
                "JMS_AMQP_MA_x-opt-ingress-time",
            ),
            (
                properties::SCHEDULED_DELIVERY,
                "JMS_AMQP_MA_x-opt-delivery-time",
            ),
        ];
        let own = self.original.iter().flat_map(|_| self.properties.iter());
        own.filter_map(|(name, value)| {
            let (_, shown) = NAMES.iter().find(|(property, _)| *property == name)?;
            // The sender may have passed on the annotation of a message that it had received.
            self.properties
                .get(shown)
                .is_none()
                .then_some((*shown, value))
        })
    }

    /// The properties that it carries, wherever they stand.
    pub fn carried(&self) -> impl Iterator<Item = (&str, Value<'_>)> {
        self.properties.iter().chain(self.lent().iter())
    }

    /// The first of those with that name.
    pub fn carries(&self, name: &str) -> Option<Value<'_>> {
        self.properties.get(name).or_else(|| self.lent().get(name))
    }

    /// The first of those whose name `wanted` accepts.
    #[inline]
    pub(crate) fn find_carried(&self, wanted: impl Fn(&[u8]) -> bool) -> Option<Value<'_>> {
        let own = self.properties.find(&wanted);
        own.or_else(|| self.original.as_ref()?.properties().find(&wanted))
    }

    /// About how long they are together, in bytes.
    #[inline]
    pub fn carried_size(&self) -> usize {
        self.properties.encoded().len() + self.lent().size()
    }

    /// The same message with all that it carries among its `properties`, for whoever replaces some that a user has named.
    #[must_use]
    pub fn gathered(&self) -> Self {
        let mut properties = PropertiesBuilder::with_capacity(self.carried_size());
        for (name, value) in self.carried() {
            properties.push(name, value);
        }
        Self {
            original: self
                .original
                .clone()
                .map(|it| it.with_properties_in_place(false)),
            properties: properties.finish(),
            ..self.clone()
        }
    }

    #[inline]
    fn lent(&self) -> ApplicationProperties<'_> {
        let original = self.original.as_ref();
        original.map(Original::properties).unwrap_or_default()
    }

    fn annotation<'a>(&'a self, name: &str) -> Option<selector::Value<'a>> {
        let mut all = self.properties.iter();
        let found = all.find_map(|(key, value)| {
            let own = key.strip_prefix(properties::ANNOTATION) == Some(name);
            let is_found_out = || properties::FOUND_OUT.contains(&(key, name));
            (own || is_found_out()).then_some(value)
        });
        selected(found?)
    }

    fn property<'a>(&'a self, name: &str) -> Option<selector::Value<'a>> {
        let published = self.published.as_ref();
        let found = published.and_then(|published| published.property(name));
        let found = found.or_else(|| self.carries(name));
        let translated = || {
            let mut all = published?.translated(&self.properties);
            all.find_map(|(key, value)| (key == name).then_some(value))
        };
        selected(found.or_else(translated)?)
    }
}

/// A property's value as selectors compare it.
fn selected(value: Value<'_>) -> Option<selector::Value<'_>> {
    match value {
        Value::Null | Value::Bytes(_) | Value::Char(_) => None,
        Value::Boolean(b) => Some(selector::Value::Boolean(b)),
        Value::Byte(n) => Some(selector::Value::Integer(i64::from(n))),
        Value::Short(n) => Some(selector::Value::Integer(i64::from(n))),
        Value::Int(n) => Some(selector::Value::Integer(i64::from(n))),
        Value::Long(n) => Some(selector::Value::Integer(n)),
        Value::Float(n) => Some(selector::Value::Float(f64::from(n))),
        Value::Double(n) => Some(selector::Value::Float(n)),
        Value::Text(s) => Some(selector::Value::Text(s)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::selector::Selector;
    use bytes::Bytes;

    #[test]
    fn selectors_see_annotations_that_came_and_those_that_the_broker_makes() {
        let mut message = Message::new("dead".into(), Kind::Default, Bytes::new());
        let mut builder = PropertiesBuilder::default();
        builder.push(properties::ORIGINAL_ADDRESS, Value::Text("orders"));
        let own = format!("{}x-opt-colour", properties::ANNOTATION);
        builder.push(&own, Value::Text("red"));
        message.properties = builder.finish();
        for (selector, selects) in [
            ("_AMQ_ORIG_ADDRESS='orders'", true),
            ("\"m.x-opt-ORIG-ADDRESS\"='orders'", true),
            ("\"m.x-opt-colour\"='red'", true),
            ("\"m.x-opt-ORIG-QUEUE\"='orders'", false),
        ] {
            let parsed = Selector::parse(selector).expect("a selector");
            let parsed = parsed.expect("not blank");
            assert_eq!(parsed.matches(&message), selects, "{selector}");
        }
    }
}
