// SPDX-License-Identifier: Apache-2.0
//! Conversion between a PUBLISH and the engine's message, with Artemis's property names (manual, chapter MQTT).

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::address::name::WildcardSyntax;
use hind_model::message::properties::{
    CONTENT_TYPE, CORRELATION_ID, MQTT_CONTENT_TYPE, MQTT_CORRELATION_DATA, MQTT_QOS, MQTT_RETAIN,
    MQTT_USER_PROPERTY, REPLY_TO,
};
use hind_model::message::{self, Kind, Message, PropertiesBuilder, Published, Value};
use hind_model::time::Now;

use crate::codec::{Property, PropertyBlock, PublishProperties, Qos};
use crate::options::Options;
use crate::printable;
use crate::topic::{self, Destination};

const PAYLOAD_FORMAT: &str = "mqtt.payload.format.indicator";
const RESPONSE_TOPIC: &str = "mqtt.response.topic";
const USER_PROPERTIES: &str = "mqtt.user.property.exists";

/// Converts the codec's QoS to the engine's.
pub(crate) const fn engine_qos(qos: Qos) -> message::Qos {
    match qos {
        Qos::AtMostOnce => message::Qos::AtMostOnce,
        Qos::AtLeastOnce => message::Qos::AtLeastOnce,
        Qos::ExactlyOnce => message::Qos::ExactlyOnce,
    }
}

/// Converts the engine's QoS to the codec's.
pub(crate) const fn wire_qos(qos: message::Qos) -> Qos {
    match qos {
        message::Qos::AtMostOnce => Qos::AtMostOnce,
        message::Qos::AtLeastOnce => Qos::AtLeastOnce,
        message::Qos::ExactlyOnce => Qos::ExactlyOnce,
    }
}

/// What a message is built from, apart from its properties and payload.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Header<'a> {
    pub address: &'a Arc<str>,
    /// The publisher.
    pub client_id: &'a Arc<str>,
    pub qos: Qos,
    /// The RETAIN flag.
    pub retain: bool,
    /// The acceptor's options.
    pub options: &'a Options,
}

/// Builds the message of a PUBLISH or a will. As in Artemis, its priority is 0.
pub(crate) fn message(
    header: Header<'_>,
    properties: PropertyBlock<'_>,
    payload: Bytes,
    now: Now,
) -> Message {
    let mut message = Message::new(Arc::clone(header.address), Kind::Bytes, payload);
    message.durable = header.qos > Qos::AtMostOnce;
    message.priority = 0;
    message.timestamp = now.wall;
    message.published = Some(Published {
        client_id: Arc::clone(header.client_id),
        qos: engine_qos(header.qos),
        retain: header.retain,
        stored: false,
    });
    if !properties.is_empty() {
        message.properties = to_properties(properties, header.options).finish();
        message.expiration =
            expiry(properties).map_or(0, |seconds| now.wall + u64::from(seconds) * 1000);
    }
    message
}

pub(crate) fn expiry(properties: PropertyBlock<'_>) -> Option<u32> {
    properties.iter().find_map(|property| match property {
        Property::MessageExpiryInterval(seconds) => Some(seconds),
        _ => None,
    })
}

pub(crate) fn to_properties(properties: PropertyBlock<'_>, options: &Options) -> PropertiesBuilder {
    let is_user = |property: &Property<'_>| matches!(property, Property::UserProperty(..));
    let users = properties.iter().filter(is_user).count();
    let capacity = properties.len() + 40 * (4 + users);
    let mut builder = PropertiesBuilder::with_capacity(capacity);
    if users > 0 {
        let users = i32::try_from(users).unwrap_or(i32::MAX);
        builder.push(USER_PROPERTIES, Value::Int(users));
    }
    let mut place = 0;
    for property in properties.iter() {
        match property {
            Property::PayloadFormatIndicator(is_text) => {
                builder.push(PAYLOAD_FORMAT, Value::Int(i32::from(is_text)));
            }
            Property::ResponseTopic(topic) => {
                builder.push(RESPONSE_TOPIC, Value::Text(&printable::of(topic)));
                let address = Destination::of(topic, options).address;
                builder.push(REPLY_TO, Value::Text(&address));
            }
            Property::CorrelationData(data) => {
                builder.push(MQTT_CORRELATION_DATA, Value::Bytes(data));
            }
            Property::ContentType(text) => {
                builder.push(MQTT_CONTENT_TYPE, Value::Text(text));
            }
            Property::UserProperty(name, value) => {
                builder.push(
                    &format!("{MQTT_USER_PROPERTY}{place}.{name}"),
                    Value::Text(value),
                );
                place += 1;
            }
            _ => {}
        }
    }
    builder
}

/// Appends a message's properties for an MQTT 5.0 client. Properties of other protocols that have no MQTT equivalent become
/// user properties.
pub(crate) fn encode_properties(
    message: &Message,
    addresses: &WildcardSyntax,
    carried: &mut BytesMut,
) {
    if message.carried_size() == 0 {
        return;
    }
    // These properties may appear only once [MQTT 5.0 §2.2.2.2], but a message can have each under two names.
    let mut seen = 0_u8;
    let mut first = |bit: u8| {
        let is_first = seen & bit == 0;
        seen |= bit;
        is_first
    };
    // After a way through another protocol, a user property is followed by its copy under the plain name.
    let mut user_properties = BTreeSet::new();
    for (name, value) in message.carried() {
        if let (None, Value::Text(text)) = (&message.published, value) {
            match user_property_name(name) {
                Some(own) => user_properties.extend([(own, text)]),
                None if user_properties.contains(&(name, text)) => continue,
                None => {}
            }
        }
        match (name, value) {
            (PAYLOAD_FORMAT, value) => {
                if first(1) {
                    let is_text = value.as_integer() == Some(1);
                    PublishProperties::carry_payload_format(is_text, carried);
                }
            }
            (RESPONSE_TOPIC | REPLY_TO, Value::Text(text)) => {
                let topic = match name {
                    REPLY_TO => response_topic(text, addresses),
                    _ => Cow::Borrowed(text),
                };
                if !topic.is_empty() && !topic.contains(['+', '#', '\0']) && first(2) {
                    PublishProperties::carry_response_topic(&topic, carried);
                }
            }
            (MQTT_CORRELATION_DATA | CORRELATION_ID, Value::Bytes(data)) => {
                if first(4) {
                    PublishProperties::carry_correlation_data(data, carried);
                }
            }
            (CORRELATION_ID, Value::Text(text)) => {
                if first(4) {
                    PublishProperties::carry_correlation_data(text.as_bytes(), carried);
                }
            }
            (MQTT_CONTENT_TYPE | CONTENT_TYPE, Value::Text(text)) => {
                if !text.contains('\0') && first(8) {
                    PublishProperties::carry_content_type(text, carried);
                }
            }
            (USER_PROPERTIES | MQTT_QOS | MQTT_RETAIN, _) => {}
            (name, value) => carry_as_user_property(name, value, carried),
        }
    }
}

/// Converts another protocol's reply-to address to a Response Topic. JMS clients prefix the destination type, and a STOMP
/// client may already have written a topic.
fn response_topic<'a>(reply_to: &'a str, addresses: &WildcardSyntax) -> Cow<'a, str> {
    let address = message::reply_to::split(reply_to).map(|(_, address)| address);
    if address.is_none() && reply_to.contains('/') {
        return Cow::Borrowed(reply_to);
    }
    let topic = topic::of_address(address.unwrap_or(reply_to), addresses);
    Cow::Owned(String::from_utf8_lossy(&topic).into_owned())
}

/// The publisher's name for a property that was an MQTT user property.
fn user_property_name(stored: &str) -> Option<&str> {
    let rest = stored.strip_prefix(MQTT_USER_PROPERTY)?;
    Some(rest.split_once('.').map_or(rest, |(_, name)| name))
}

fn carry_as_user_property(name: &str, value: Value<'_>, carried: &mut BytesMut) {
    let name = match user_property_name(name) {
        Some(own) => own,
        // Internal properties of the broker.
        None if name.starts_with("_AMQ_") || name.starts_with("__AMQ_") => return,
        None => name,
    };
    let text = value.to_text();
    // An MQTT string cannot contain U+0000 or exceed 65,535 bytes.
    if name.contains('\0') || text.contains('\0') || text.len() > usize::from(u16::MAX) {
        return;
    }
    PublishProperties::carry_user_property(name, &text, carried);
}

/// Seconds until a message expires, rounded up [MQTT-3.3.2-6]; `None` if it does not expire.
pub(crate) fn seconds_left(message: &Message, now: Now) -> Option<u32> {
    if message.expiration == 0 {
        return None;
    }
    let millis = message.expiration.saturating_sub(now.wall);
    Some(u32::try_from(millis.div_ceil(1000)).unwrap_or(u32::MAX))
}
