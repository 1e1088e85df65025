// SPDX-License-Identifier: Apache-2.0
//! Messages in the JMS mapping of AMQP: building them, and showing received ones.

use crate::client::messages::{Shown, hexadecimal, json_value};
use crate::client::{Destination, Persistence, now_millis};
use crate::json;
use fe2o3_amqp::Delivery;
use fe2o3_amqp::types::messaging::annotations::OwnedKey;
use fe2o3_amqp::types::messaging::{
    AmqpValue, ApplicationProperties, Body, Data, Header, Message, MessageAnnotations, MessageId,
    Properties,
};
use fe2o3_amqp::types::primitives::{Binary, SimpleValue, Timestamp, Value};
use hind_core::codec::{self, Uuid, message_kind};
use hind_model::history::stream::OFFSET;
use hind_model::value::amqp::Value as Decoded;
use serde::{Deserialize, Deserializer, de};
use serde_json::{Value as Json, json};
use std::fmt;

const SERIALIZED_OBJECT: &str = "application/x-java-serialized-object";

/// A message to send.
#[derive(Debug)]
pub struct OutgoingMessage<'a> {
    pub destination: &'a Destination,
    pub id: Uuid,
    /// One of [`message_kind`]: text, bytes or object.
    pub kind: i8,
    /// UTF-8 for a text.
    pub body: Vec<u8>,
    pub persistence: Persistence,
    pub group: Option<&'a str>,
    pub properties: Vec<(&'a str, codec::Value<'a, &'a str>)>,
}

impl OutgoingMessage<'_> {
    pub(super) fn encode(self) -> Message<Body<Value>> {
        let data = |bytes| Body::Data(vec![Data(Binary::from(bytes))].into());
        let (jms_type, content_type, body): (i8, _, _) = match self.kind {
            message_kind::TEXT => (
                5,
                None,
                Body::Value(AmqpValue(
                    String::from_utf8_lossy(&self.body).into_owned().into(),
                )),
            ),
            message_kind::OBJECT => (1, Some(SERIALIZED_OBJECT), data(self.body)),
            _ => (3, Some("application/octet-stream"), data(self.body)),
        };
        let (now, ttl) = (now_millis(), self.persistence.ttl);
        let annotations = MessageAnnotations::builder()
            .insert("x-opt-jms-msg-type", jms_type)
            .insert("x-opt-jms-dest", i8::from(self.destination.topic));
        let properties = self.properties.iter();
        let properties = properties.map(|(name, value)| ((*name).to_owned(), simple(value)));
        Message {
            header: Some(Header {
                durable: self.persistence.durable,
                ttl: ttl.and_then(|ttl| u32::try_from(ttl).ok()),
                ..Header::default()
            }),
            delivery_annotations: None,
            message_annotations: Some(annotations.build()),
            properties: Some(Properties {
                message_id: Some(MessageId::String(format!("ID:{}", self.id))),
                to: Some(self.destination.name.clone()),
                content_type: content_type.map(Into::into),
                absolute_expiry_time: ttl.map(|ttl| Timestamp::from(now.saturating_add(ttl))),
                creation_time: Some(now.into()),
                group_id: self.group.map(str::to_owned),
                ..Properties::default()
            }),
            application_properties: Some(ApplicationProperties(properties.collect())),
            body,
            footer: None,
        }
    }
}

fn simple(value: &codec::Value<'_, &str>) -> SimpleValue {
    match *value {
        codec::Value::Null => SimpleValue::Null,
        codec::Value::Boolean(value) => value.into(),
        codec::Value::Byte(value) => value.into(),
        codec::Value::Short(value) => value.into(),
        codec::Value::Int(value) => value.into(),
        codec::Value::Long(value) => value.into(),
        codec::Value::Float(value) => value.into(),
        codec::Value::Double(value) => value.into(),
        codec::Value::Char(unit) => String::from_utf16_lossy(&[unit]).into(),
        codec::Value::Text(text) => text.into(),
        codec::Value::Bytes(bytes) => SimpleValue::Binary(bytes.to_vec().into()),
    }
}

/// A delivery. Its body stays encoded, because the library's decoder limits neither nesting nor allocation.
#[derive(Debug)]
pub struct Received(pub(super) Delivery<Body<Encoded>>);

/// The bytes of one value. The library's own `LazyValue` cannot be read from a message of several frames.
#[derive(Debug)]
pub struct Encoded(Vec<u8>);

impl<'de> Deserialize<'de> for Encoded {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        // The name by which serde_amqp 0.18 hands a value over undecoded.
        deserializer.deserialize_newtype_struct("__LAZY_VALUE", EncodedVisitor)
    }
}

struct EncodedVisitor;

impl de::Visitor<'_> for EncodedVisitor {
    type Value = Encoded;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an AMQP value")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Encoded, E> {
        Ok(Encoded(bytes.to_vec()))
    }
}

impl Received {
    /// The type of message as Artemis calls it, and the body as `--json` prints it.
    fn body(&self) -> (&'static str, Json) {
        let properties = self.0.message().properties.as_ref();
        let content_type = properties.and_then(|it| it.content_type.as_ref());
        match self.0.body() {
            Body::Value(AmqpValue(value)) => match Decoded::read(&value.0) {
                Ok(Decoded::String(text)) => ("text", json!(text)),
                Ok(Decoded::Null) => ("text", Json::Null),
                Ok(Decoded::Binary(bytes)) => ("bytes", json!(hexadecimal(bytes))),
                Ok(Decoded::Map(map)) => {
                    let entries = map.iter().map_while(Result::ok);
                    (
                        "map",
                        entries
                            .map(|(name, value)| json!([scalar(&name), scalar(&value)]))
                            .collect(),
                    )
                }
                _ => ("object", json!(hexadecimal(&value.0))),
            },
            Body::Data(sections) => {
                let is_object = content_type.is_some_and(|it| it.as_str() == SERIALIZED_OBJECT);
                let bytes: String = sections.iter().map(|it| hexadecimal(&it.0)).collect();
                (if is_object { "object" } else { "bytes" }, json!(bytes))
            }
            Body::Sequence(sections) => {
                let items = sections.iter().flat_map(|it| &it.0);
                ("stream", items.map(|it| encoded_scalar(&it.0)).collect())
            }
            Body::Empty => ("default", Json::Null),
        }
    }
}

impl Shown for Received {
    fn id(&self) -> String {
        let properties = self.0.message().properties.as_ref();
        match properties.and_then(|it| it.message_id.as_ref()) {
            Some(MessageId::String(id)) => id.clone(),
            Some(MessageId::Ulong(id)) => format!("ID:AMQP_ULONG:{id}"),
            Some(MessageId::Uuid(id)) => format!("ID:AMQP_UUID:{}", Uuid(*id.as_inner())),
            Some(MessageId::Binary(id)) => {
                format!("ID:AMQP_BINARY:{}", hexadecimal(id).to_uppercase())
            }
            None => "null".to_owned(),
        }
    }

    fn text(&self) -> Option<String> {
        let Body::Value(AmqpValue(value)) = self.0.body() else {
            return None;
        };
        match Decoded::read(&value.0) {
            Ok(Decoded::String(text)) => Some(text.to_owned()),
            _ => None,
        }
    }

    fn text_size(&self) -> Option<usize> {
        self.text().map(|text| text.encode_utf16().count())
    }

    fn offset(&self) -> Option<i64> {
        let annotations = self.0.message().message_annotations.as_ref()?;
        match annotations.get(&OwnedKey::from(OFFSET))? {
            Value::Long(offset) => Some(*offset),
            _ => None,
        }
    }

    fn json_line(&self) -> String {
        let message = self.0.message();
        let header = message.header.clone().unwrap_or_default();
        let fields = message.properties.clone().unwrap_or_default();
        let millis = |time: Option<Timestamp>| time.map_or(0, |it| it.milliseconds());
        let properties = message
            .application_properties
            .iter()
            .flat_map(|it| it.0.iter());
        let property = |(name, value): (&String, &SimpleValue)| {
            let encoded = serde_amqp::to_vec(value).unwrap_or_default();
            (name.clone(), encoded_scalar(&encoded))
        };
        let offset = self.offset().map(|it| (OFFSET.to_owned(), it.into()));
        let (kind, body) = self.body();
        json::to_line(&json!({
            "userID": self.id(),
            "address": fields.to.unwrap_or_default(),
            "type": kind,
            "durable": header.durable,
            "priority": header.priority.0,
            "timestamp": millis(fields.creation_time),
            "expiration": millis(fields.absolute_expiry_time),
            "properties": properties.map(property).chain(offset).collect::<Json>(),
            "body": body,
        }))
    }
}

fn encoded_scalar(encoded: &[u8]) -> Json {
    Decoded::read(encoded).map_or_else(|_| json!(hexadecimal(encoded)), |value| scalar(&value))
}

/// A value that JSON has no scalar for is given as its encoding, in hexadecimal.
fn scalar(value: &Decoded<'_>) -> Json {
    match *value {
        Decoded::Null => Json::Null,
        Decoded::Boolean(value) => json!(value),
        Decoded::Ubyte(value) => json!(value),
        Decoded::Ushort(value) => json!(value),
        Decoded::Uint(value) => json!(value),
        Decoded::Ulong(value) => json!(value),
        Decoded::Byte(value) => json!(value),
        Decoded::Short(value) => json!(value),
        Decoded::Int(value) => json!(value),
        Decoded::Long(value) | Decoded::Timestamp(value) => json!(value),
        Decoded::Float(value) => json_value(&codec::Value::Float(value)),
        Decoded::Double(value) => json_value(&codec::Value::Double(value)),
        Decoded::Char(value) => json!(value),
        Decoded::Uuid(bytes) => json!(Uuid(bytes).to_string()),
        Decoded::Binary(bytes) => json!(hexadecimal(bytes)),
        Decoded::String(text) | Decoded::Symbol(text) => json!(text),
        _ => {
            let mut encoded = bytes::BytesMut::new();
            hind_model::value::amqp::Encoder::new(&mut encoded).value(value);
            json!(hexadecimal(&encoded))
        }
    }
}
