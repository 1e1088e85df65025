// SPDX-License-Identifier: Apache-2.0
//! The properties of a stored message, and the names of those that the broker acts on.
//!
//! The properties are one encoded block, which is read in place and written unchanged to the journal and the backup. Each
//! property is a u16 name length, the name in UTF-8, and a tagged [Core value](core::Value) whose text is UTF-8 behind a
//! u32 length.

use std::borrow::Cow;
use std::fmt;

use bytes::{Bytes, BytesMut};

use crate::value::core::{self, Cursor, DecodeError, put_block, skip_value};
use crate::value::put::Put;

/// The address a copied message was first sent to.
pub const ORIGINAL_ADDRESS: &str = "_AMQ_ORIG_ADDRESS";
/// The queue a copied message came from.
pub const ORIGINAL_QUEUE: &str = "_AMQ_ORIG_QUEUE";
/// The id a copied message had before.
pub const ORIGINAL_MESSAGE_ID: &str = "_AMQ_ORIG_MESSAGE_ID";
/// The routing type of the queue a copied message came from (byte: 0 multicast, 1 anycast).
pub const ORIGINAL_ROUTING_TYPE: &str = "_AMQ_ORIG_ROUTING_TYPE";
/// When an expired message really expired, ms since 1970.
pub const ACTUAL_EXPIRY: &str = "_AMQ_ACTUAL_EXPIRY";
/// Why the broker dead-lettered a message: `attempts`, `rejected`, `unroutable` or `operator`.
#[doc(hidden)]
pub const DEAD_REASON: &str = "_HIND_DEAD_REASON";
/// When it did so, ms since 1970.
#[doc(hidden)]
pub const DEAD_TIME: &str = "_HIND_DEAD_TIME";
/// When a scheduled message is to be delivered, ms since 1970.
pub const SCHEDULED_DELIVERY: &str = "_AMQ_SCHED_DELIVERY";
/// Why an OpenWire consumer had a message dead-lettered.
pub const DELIVERY_FAILURE_CAUSE: &str = "__HDR_dlqDeliveryFailureCause";
/// The duplicate-detection id.
pub const DUPLICATE_ID: &str = "_AMQ_DUPL_ID";
/// The message group.
pub const GROUP_ID: &str = "_AMQ_GROUP_ID";
/// The sequence number within the message group.
pub const GROUP_SEQUENCE: &str = "_AMQ_GROUP_SEQUENCE";
/// The last-value key.
pub const LAST_VALUE: &str = "_AMQ_LVQ_NAME";
/// The routing type the sender asked for (byte: 0 multicast, 1 anycast).
pub const ROUTING_TYPE: &str = "_AMQ_ROUTING_TYPE";
/// The only queues that the message is routed to: their ids, eight big-endian bytes each.
pub const ROUTE_TO: &str = "_AMQ_ROUTE_TO";
/// Those of the queues in [`ROUTE_TO`] on which the message's transaction acknowledges it, in the same form.
pub const ACKNOWLEDGE_ON: &str = "_AMQ_ACK_ROUTE_TO";
/// Like [`ROUTE_TO`], with the ids of a third node's queues. A node that scales down sets it.
pub const SCALE_DOWN_TO: &str = "_AMQ_SCALEDOWN_TO";
/// The id by which the target of a bridge recognises a message that is sent again (bytes).
pub const BRIDGE_DUPLICATE_ID: &str = "_AMQ_BRIDGE_DUP";
/// Whether one of the queues that a forwarded message names is anycast and not temporary (boolean). Only Hind sends it.
pub const ROUTED_ANYCAST: &str = "_AMQ_ROUTE_TO_ANYCAST";
/// The message has waited on a queue of another node, so it replaces no newer last value. Only Hind sends it.
#[doc(hidden)]
pub const MOVED: &str = "_AMQ_ROUTE_TO_MOVED";
/// Identifies a producer's send with a duplicate id on every node of a cluster (bytes). Only Hind sends it.
#[doc(hidden)]
pub const SEND_ID: &str = "_AMQ_ROUTE_TO_SEND";
/// The failed deliveries of a redistributed message on the node that it has left (int).
#[doc(hidden)]
pub const REDISTRIBUTED_COUNT: &str = "_AMQ_REDISTRIBUTION_DELIVERY_COUNT";
/// The message comes from a bridge without duplicate detection. Only Hind sends it.
#[doc(hidden)]
pub const BRIDGED: &str = "_AMQ_ROUTE_TO_BRIDGED";
/// Hind's header on a message from another site; see [`LinkStamp`](crate::site::LinkStamp).
#[doc(hidden)]
pub const LINK_STAMP: &str = "_AMQ_ROUTE_TO_LINK";
/// Hind's header for another node, with the node id of the site from whose federated address this node has the message.
#[doc(hidden)]
pub const FEDERATED_FROM: &str = "_AMQ_ROUTE_TO_SITE";
/// The user the broker validated.
pub const VALIDATED_USER: &str = "_AMQ_VALIDATED_USER";
/// When the broker took the message, ms since 1970.
pub const INGRESS_TIMESTAMP: &str = "_AMQ_INGRESS_TIMESTAMP";
/// The content type.
pub const CONTENT_TYPE: &str = "_AMQ_CONTENT_TYPE";
/// The acceptor prefix the sender's destination had.
pub const PREFIX: &str = "_AMQ_PREFIX";
/// A text message has no text, which is not the same as an empty one (null).
pub const TEXT_IS_NULL: &str = "_AMQ_TEXT_IS_NULL";
/// The QoS a message was published with over MQTT (int).
pub const MQTT_QOS: &str = "mqtt.qos.level";
/// Whether it was published as a retained message (boolean).
pub const MQTT_RETAIN: &str = "mqtt.message.retain";
/// The Correlation Data of MQTT 5.0 (bytes).
pub const MQTT_CORRELATION_DATA: &str = "mqtt.correlation.data";
/// The Content Type of MQTT 5.0.
pub const MQTT_CONTENT_TYPE: &str = "mqtt.content.type";
/// The prefix of an MQTT 5.0 User Property. Its index and its name follow, so that properties of one name stay distinct and
/// in order.
pub const MQTT_USER_PROPERTY: &str = "mqtt.ordered.user.property.";
/// The correlation id of JMS and STOMP (text, or bytes if it is not text).
pub const CORRELATION_ID: &str = "JMSCorrelationID";
/// The properties that the broker adds to a message, each with the name of its AMQP annotation.
pub const FOUND_OUT: [(&str, &str); 6] = [
    (ORIGINAL_ROUTING_TYPE, "x-opt-ORIG-ROUTING-TYPE"),
    (ORIGINAL_QUEUE, "x-opt-ORIG-QUEUE"),
    (ORIGINAL_ADDRESS, "x-opt-ORIG-ADDRESS"),
    (ORIGINAL_MESSAGE_ID, "x-opt-ORIG-MESSAGE-ID"),
    (ACTUAL_EXPIRY, "x-opt-ACTUAL-EXPIRY"),
    (INGRESS_TIMESTAMP, "x-opt-ingress-time"),
];
/// The AMQP `message-id` in its JMS text form. A reply repeats it as its correlation id.
pub const NATIVE_MESSAGE_ID: &str = "NATIVE_MESSAGE_ID";
/// The `JMSMessageID` of a message from OpenWire. A reply repeats it as its correlation id.
pub const OPENWIRE_MESSAGE_ID: &str = "__HDR_MESSAGE_ID";
/// The hop count of Core federation. As in Artemis it is four bytes, which selectors see as a number.
#[doc(hidden)]
pub const HOPS: &str = "_AMQ_Hops";
/// The reply address of JMS and STOMP.
pub const REPLY_TO: &str = "JMSReplyTo";
/// `content-type` of AMQP, as clients of JMS and STOMP know it from Artemis.
pub const AMQP_CONTENT_TYPE: &str = "JMS_AMQP_ContentType";
/// `content-encoding` of AMQP, likewise.
pub const AMQP_CONTENT_ENCODING: &str = "JMS_AMQP_ContentEncoding";
/// `reply-to-group-id` of AMQP, likewise.
pub const AMQP_REPLY_TO_GROUP_ID: &str = "JMS_AMQP_ReplyToGroupID";
/// The prefix of an AMQP message annotation; its name follows.
pub const ANNOTATION: &str = "JMS_AMQP_MA_";
/// The prefix of an annotation's name in a selector.
pub const ANNOTATION_SELECTED: &str = "m.";
/// The connection's client id, for `no-local`.
pub const CONNECTION_CLIENT_ID: &str = "__AMQ_CID";

/// Whether a property directs a message from one broker to the next. Consumers never see those.
#[inline]
pub fn is_forwarding_header(name: &[u8]) -> bool {
    name.starts_with(b"_AMQ_")
        && [
            ROUTE_TO,
            ACKNOWLEDGE_ON,
            SCALE_DOWN_TO,
            BRIDGE_DUPLICATE_ID,
            REDISTRIBUTED_COUNT,
        ]
        .iter()
        .any(|start| name.starts_with(start.as_bytes()))
}

/// Whether a property of this name may direct the broker: Artemis's names, except those that ordinary messages have, and the schedules of
/// ActiveMQ Classic.
#[inline]
fn is_directive(name: &[u8]) -> bool {
    let describes = [
        ROUTING_TYPE,
        CONTENT_TYPE,
        PREFIX,
        GROUP_SEQUENCE,
        VALIDATED_USER,
    ];
    name.starts_with(b"AMQ_")
        || name.starts_with(b"_AMQ_") && !describes.iter().any(|it| it.as_bytes() == name)
}

/// One property value, borrowed from the encoded block.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Value<'a> {
    /// Present without a value.
    Null,
    /// True or false.
    Boolean(bool),
    /// 8 bits, signed.
    Byte(i8),
    /// Opaque bytes.
    Bytes(&'a [u8]),
    /// 16 bits, signed.
    Short(i16),
    /// 32 bits, signed.
    Int(i32),
    /// 64 bits, signed.
    Long(i64),
    /// 32 bits, IEEE 754.
    Float(f32),
    /// 64 bits, IEEE 754.
    Double(f64),
    /// Unicode text.
    Text(&'a str),
    /// One UTF-16 code unit (Java's `char`).
    Char(u16),
}

impl<'a> From<Value<'a>> for core::Value<'a, &'a str> {
    #[inline]
    fn from(value: Value<'a>) -> Self {
        match value {
            Value::Null => Self::Null,
            Value::Boolean(value) => Self::Boolean(value),
            Value::Byte(value) => Self::Byte(value),
            Value::Bytes(value) => Self::Bytes(value),
            Value::Short(value) => Self::Short(value),
            Value::Int(value) => Self::Int(value),
            Value::Long(value) => Self::Long(value),
            Value::Float(value) => Self::Float(value),
            Value::Double(value) => Self::Double(value),
            Value::Text(value) => Self::Text(value),
            Value::Char(value) => Self::Char(value),
        }
    }
}

impl<'a> Value<'a> {
    /// Converts a Core value; `text` supplies the UTF-8 of a string.
    #[inline]
    pub fn from_core<T>(value: core::Value<'a, T>, text: impl FnOnce(T) -> &'a str) -> Self {
        match value {
            core::Value::Null => Self::Null,
            core::Value::Boolean(value) => Self::Boolean(value),
            core::Value::Byte(value) => Self::Byte(value),
            core::Value::Bytes(value) => Self::Bytes(value),
            core::Value::Short(value) => Self::Short(value),
            core::Value::Int(value) => Self::Int(value),
            core::Value::Long(value) => Self::Long(value),
            core::Value::Float(value) => Self::Float(value),
            core::Value::Double(value) => Self::Double(value),
            core::Value::Text(value) => Self::Text(text(value)),
            core::Value::Char(value) => Self::Char(value),
        }
    }

    /// The value as an integer: any integer type, or text that is one (STOMP has no other type).
    pub fn as_integer(&self) -> Option<i64> {
        match *self {
            Self::Byte(n) => Some(i64::from(n)),
            Self::Short(n) => Some(i64::from(n)),
            Self::Int(n) => Some(i64::from(n)),
            Self::Long(n) => Some(n),
            Self::Text(s) => s.trim().parse().ok(),
            _ => None,
        }
    }

    /// The value as text, as a protocol without types shows it; bytes as hexadecimal.
    pub fn to_text(&self) -> Cow<'_, str> {
        match *self {
            Self::Text(s) => Cow::Borrowed(s),
            Self::Null => Cow::Borrowed("null"),
            Self::Boolean(b) => Cow::Borrowed(if b { "true" } else { "false" }),
            Self::Byte(n) => Cow::Owned(n.to_string()),
            Self::Short(n) => Cow::Owned(n.to_string()),
            Self::Int(n) => Cow::Owned(n.to_string()),
            Self::Long(n) => Cow::Owned(n.to_string()),
            // Java and JavaScript cannot parse Rust's `inf`.
            Self::Float(f32::INFINITY) | Self::Double(f64::INFINITY) => Cow::Borrowed("Infinity"),
            Self::Float(f32::NEG_INFINITY) | Self::Double(f64::NEG_INFINITY) => {
                Cow::Borrowed("-Infinity")
            }
            Self::Float(n) => Cow::Owned(n.to_string()),
            Self::Double(n) => Cow::Owned(n.to_string()),
            Self::Bytes(b) => Cow::Owned(b.iter().map(|byte| format!("{byte:02x}")).collect()),
            Self::Char(unit) => Cow::Owned(String::from_utf16_lossy(&[unit])),
        }
    }
}

/// What begins a [mark](Properties::mark): an empty name and a tag that no value has, so every reader of properties stops there.
const MARK_START: [u8; 3] = [0, 0, MARK_END];
/// The last byte of a mark. It spares most messages the search for one.
const MARK_END: u8 = 0xfe;

/// The properties of a message, in the order they were set.
///
/// *Invariants*: the block was written by [`PropertiesBuilder`] or accepted by [`Properties::decode`], so reading it
/// cannot fail. Both flags follow from the block.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Properties {
    block: Bytes,
    /// It is set where the block is made, so that a turn need not search the properties of an ordinary message.
    has_directives: bool,
    /// Whether the block ends as a mark does. A turn then need not read the block of an ordinary message at all.
    may_have_mark: bool,
}

impl Properties {
    #[inline]
    fn new(block: Bytes, has_directives: bool) -> Self {
        Self {
            may_have_mark: block.last() == Some(&MARK_END),
            block,
            has_directives,
        }
    }

    fn of_block(block: Bytes) -> Self {
        let mut properties = Self::new(block, false);
        properties.has_directives = properties.has_name(is_directive);
        properties
    }

    /// Whether a property may direct the broker, as a duplicate id, a schedule, a group or a forwarding header does.
    #[doc(hidden)]
    #[inline]
    pub fn has_directives(&self) -> bool {
        self.has_directives
    }

    /// Whether a property is a [forwarding header](is_forwarding_header).
    #[doc(hidden)]
    #[inline]
    pub fn has_forwarding_headers(&self) -> bool {
        self.has_directives && self.has_name(is_forwarding_header)
    }

    /// The encoded block.
    pub fn encoded(&self) -> &Bytes {
        &self.block
    }

    /// Takes an encoded block after checking every length, tag and text in it; `None` if it is malformed.
    pub fn decode(block: Bytes) -> Option<Self> {
        let (mut cursor, mut has_directives) = (Cursor::new(&block), false);
        while !cursor.is_empty() {
            has_directives |= is_directive(read_property(&mut cursor)?.0.as_bytes());
        }
        Some(Self::new(block, has_directives))
    }

    /// Like [`Properties::decode`], for a block from the broker's own files, which may have a mark.
    #[doc(hidden)]
    pub fn decode_marked(block: Bytes) -> Option<Self> {
        let marked = Self::new(block, false);
        let checked = Self::decode(marked.without_mark().block)?;
        Some(Self::new(marked.block, checked.has_directives))
    }

    /// The bytes that the broker has added behind the properties for [mirrors](crate::site::mirror). They are stored with the
    /// message, but no client can set or see them, and a copy of the properties lacks them.
    #[doc(hidden)]
    #[inline]
    pub fn mark(&self) -> Option<&[u8]> {
        if !self.may_have_mark {
            return None;
        }
        let block = self.block.strip_suffix(&[MARK_END])?;
        let start = self.entries().map(|(_, it)| it.len()).sum::<usize>();
        block.get(start..)?.strip_prefix(&MARK_START)
    }

    /// These properties without their mark.
    #[doc(hidden)]
    #[must_use]
    pub fn without_mark(&self) -> Self {
        Self::new(self.block.slice(..self.unmarked_len()), self.has_directives)
    }

    /// These properties with the mark that `write` appends, which is `length` bytes long.
    pub(crate) fn with_mark(&self, length: usize, write: impl FnOnce(&mut BytesMut)) -> Self {
        let kept = &self.block[..self.unmarked_len()];
        let mut block = BytesMut::with_capacity(kept.len() + MARK_START.len() + length + 1);
        block.put_slice(kept);
        block.put_slice(&MARK_START);
        write(&mut block);
        block.put_u8(MARK_END);
        Self::new(block.freeze(), self.has_directives)
    }

    fn unmarked_len(&self) -> usize {
        self.block.len() - self.mark().map_or(0, |it| MARK_START.len() + it.len() + 1)
    }

    /// Whether there are no properties.
    pub fn is_empty(&self) -> bool {
        self.block.is_empty()
    }

    /// The value of the first property of that name.
    #[inline]
    pub fn get(&self, name: &str) -> Option<Value<'_>> {
        if !self.has_directives && is_directive(name.as_bytes()) {
            return None;
        }
        self.search(name)
    }

    fn search(&self, name: &str) -> Option<Value<'_>> {
        self.find(|key| key == name.as_bytes())
    }

    /// The value of the first property whose name `wanted` accepts.
    #[inline]
    pub(super) fn find(&self, wanted: impl Fn(&[u8]) -> bool) -> Option<Value<'_>> {
        // The engine looks up several properties that most messages lack, so other values are skipped without decoding.
        let mut cursor = Cursor::new(&self.block);
        while !wanted(read_key(&mut cursor)?) {
            skip_value(&mut cursor).ok()?;
        }
        read_value(&mut cursor)
    }

    /// The text of that property, if it is text.
    #[inline]
    pub fn text(&self, name: &str) -> Option<&str> {
        match self.get(name)? {
            Value::Text(text) => Some(text),
            _ => None,
        }
    }

    /// All properties in order.
    pub fn iter(&self) -> Iter<'_> {
        Iter(Cursor::new(&self.block))
    }

    /// Whether `wanted` accepts the name of any property.
    #[inline]
    pub fn has_name(&self, wanted: impl Fn(&[u8]) -> bool) -> bool {
        self.entries().any(|(name, _)| wanted(name))
    }

    /// These properties except the [forwarding headers](is_forwarding_header). Nothing is copied if those come first.
    #[must_use]
    pub fn without_forwarding_headers(&self) -> Self {
        let leading = self
            .entries()
            .take_while(|(name, _)| is_forwarding_header(name));
        let rest = Self::of_block(
            self.block
                .slice(leading.map(|(_, it)| it.len()).sum::<usize>()..),
        );
        if !rest.has_forwarding_headers() {
            return rest;
        }
        let mut builder = PropertiesBuilder::with_capacity(rest.block.len());
        builder.extend(&rest, |name| !is_forwarding_header(name));
        builder.finish()
    }

    /// The name and the whole encoding of each property.
    #[inline]
    fn entries(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        let mut cursor = Cursor::new(&self.block);
        std::iter::from_fn(move || {
            let from = cursor.rest();
            let name = read_key(&mut cursor)?;
            skip_value(&mut cursor).ok()?;
            Some((name, &from[..from.len() - cursor.left()]))
        })
    }

    /// A builder that starts with these properties, except those named.
    pub fn without(&self, names: &[&str]) -> PropertiesBuilder {
        let mut builder = PropertiesBuilder::default();
        for (key, value) in self.iter().filter(|(key, _)| !names.contains(key)) {
            builder.push(key, value);
        }
        builder
    }
}

impl fmt::Debug for Properties {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// Iterates over `(name, value)`.
#[derive(Clone, Debug)]
pub struct Iter<'a>(Cursor<'a>);

impl<'a> Iterator for Iter<'a> {
    type Item = (&'a str, Value<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        read_property(&mut self.0)
    }
}

/// Collects properties into an encoded block.
#[derive(Debug, Default)]
pub struct PropertiesBuilder {
    block: BytesMut,
    has_directives: bool,
}

impl PropertiesBuilder {
    /// A builder with a capacity of `bytes` bytes.
    #[inline]
    pub fn with_capacity(bytes: usize) -> Self {
        Self {
            block: BytesMut::with_capacity(bytes),
            has_directives: false,
        }
    }

    /// Appends a property; a key longer than 65,535 bytes is refused and left out.
    pub fn push(&mut self, key: &str, value: Value<'_>) -> bool {
        let Ok(length) = u16::try_from(key.len()) else {
            return false;
        };
        self.has_directives |= is_directive(key.as_bytes());
        let out = &mut self.block;
        out.put_u16(length);
        out.put_slice(key.as_bytes());
        core::Value::from(value).put(out, |text, out| put_block(text.as_bytes(), out));
        true
    }

    /// Appends the properties whose names `wanted` accepts, without decoding them.
    pub fn extend(&mut self, from: &Properties, wanted: impl Fn(&[u8]) -> bool) {
        for (name, encoded) in from.entries().filter(|(name, _)| wanted(name)) {
            self.has_directives |= is_directive(name);
            self.block.put_slice(encoded);
        }
    }

    /// The finished block, exactly as large as it needs to be.
    pub fn finish(self) -> Properties {
        let block = match self.block.len() == self.block.capacity() {
            true => self.block.freeze(),
            // Freezing would keep the spare capacity, and allocate a header for it.
            false => Bytes::copy_from_slice(&self.block),
        };
        Properties::new(block, self.has_directives)
    }
}

/// Reads a name and its value.
#[inline]
fn read_property<'a>(from: &mut Cursor<'a>) -> Option<(&'a str, Value<'a>)> {
    let key = str::from_utf8(read_key(from)?).ok()?;
    Some((key, read_value(from)?))
}

#[inline]
fn read_key<'a>(from: &mut Cursor<'a>) -> Option<&'a [u8]> {
    let length = from.u16().ok()?;
    from.take(length.into()).ok()
}

#[inline]
fn read_value<'a>(from: &mut Cursor<'a>) -> Option<Value<'a>> {
    let value = core::Value::read(from, |from| {
        let length = from.u32()?;
        str::from_utf8(from.take(length as usize)?).or(Err(DecodeError::Text))
    });
    Some(Value::from_core(value.ok()?, |text| text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_type_round_trips() {
        let values = [
            ("null", Value::Null),
            ("boolean", Value::Boolean(true)),
            ("byte", Value::Byte(-1)),
            ("bytes", Value::Bytes(b"\x00\xff")),
            ("short", Value::Short(-2)),
            ("int", Value::Int(3)),
            ("long", Value::Long(i64::MIN)),
            ("float", Value::Float(1.5)),
            ("double", Value::Double(-2.5)),
            ("text", Value::Text("grüße")),
            ("char", Value::Char(0xd800)),
        ];
        let mut builder = PropertiesBuilder::default();
        for (key, value) in values {
            assert!(builder.push(key, value));
        }
        let properties = builder.finish();
        assert_eq!(properties.iter().collect::<Vec<_>>(), values);
        assert_eq!(
            Properties::decode(properties.encoded().clone()),
            Some(properties)
        );
    }

    #[test]
    fn every_way_of_making_properties_finds_their_directives() {
        let ordinary = ["colour", ROUTING_TYPE, CONTENT_TYPE, CONNECTION_CLIENT_ID];
        let directives = [
            DUPLICATE_ID,
            GROUP_ID,
            SCHEDULED_DELIVERY,
            "AMQ_SCHEDULED_CRON",
        ];
        for name in ordinary.into_iter().chain(directives) {
            let mut builder = PropertiesBuilder::default();
            builder.push(name, Value::Int(1));
            let built = builder.finish();
            let mut forwarded = PropertiesBuilder::default();
            forwarded.push(ROUTE_TO, Value::Null);
            forwarded.extend(&built, |_| true);
            let marked = built.with_mark(1, |it| it.put_u8(0));
            for made in [
                Properties::decode(built.encoded().clone()).expect("valid"),
                Properties::decode_marked(marked.encoded().clone()).expect("valid"),
                marked.without_mark(),
                forwarded.finish().without_forwarding_headers(),
                built.without(&[]).finish(),
            ] {
                assert_eq!(made.has_directives(), directives.contains(&name), "{name}");
                assert_eq!(made.get(name), Some(Value::Int(1)), "{name}");
            }
        }
    }

    #[test]
    fn forwarding_headers_are_removed_wherever_they_stand() {
        let of = |names: &[&str]| {
            let mut builder = PropertiesBuilder::default();
            for name in names {
                builder.push(name, Value::Text(name));
            }
            builder.finish()
        };
        let kept = of(&["a", ROUTING_TYPE]);
        let leading = of(&[BRIDGE_DUPLICATE_ID, ROUTED_ANYCAST, "a", ROUTING_TYPE]);
        let mixed = of(&[SCALE_DOWN_TO, "a", "_AMQ_ROUTE_TOsf.c", ROUTING_TYPE]);
        assert_eq!(leading.without_forwarding_headers(), kept);
        assert_eq!(mixed.without_forwarding_headers(), kept);
        assert!(mixed.has_name(is_forwarding_header) && !kept.has_name(is_forwarding_header));
    }

    #[test]
    fn a_truncated_block_is_rejected_unless_it_ends_between_properties() {
        let mut builder = PropertiesBuilder::default();
        builder.push("a", Value::Text("b"));
        builder.push("c", Value::Long(1));
        let block = builder.finish().encoded().clone();
        let whole = [0, 9, block.len()];
        for cut in 0..=block.len() {
            assert_eq!(
                Properties::decode(block.slice(..cut)).is_some(),
                whole.contains(&cut),
                "cut at {cut}"
            );
        }
    }
}
