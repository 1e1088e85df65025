// SPDX-License-Identifier: Apache-2.0
//! The bodies and properties of the messages that `producer` sends.

use crate::client::{Destination, OutgoingMessage, Persistence, amqp};
use crate::failure::Failure;
use bytes::Bytes;
use hind_core::codec::{PropertiesBuilder, Uuid, Value, message_kind, object_body, text_body};
use serde::Deserialize;

/// What a text of a given size is made of.
const FILLER: &str = "The quick brown fox jumps over the lazy dog. ";
/// The longest text that the short form of a serialised Java text holds, in bytes.
const SHORT_TEXT_MAX: usize = 0xffff;

#[derive(Debug, Clone, clap::Args)]
#[group(skip)]
pub struct Arguments {
    /// Send bytes messages of this size.
    #[arg(long, value_name = "bytes")]
    message_size: Option<usize>,
    /// Send text messages with this text.
    #[arg(long, value_name = "text", allow_hyphen_values = true)]
    message: Option<String>,
    /// Send text messages of this size.
    #[arg(long, value_name = "characters")]
    text_size: Option<usize>,
    /// Send object messages, each a Java String of this size.
    #[arg(long, value_name = "characters")]
    object_size: Option<usize>,
    /// The time to live of each message, in milliseconds. Default: no expiry.
    #[arg(long, value_name = "milliseconds")]
    msgttl: Option<i64>,
    /// The message group that the messages belong to.
    #[arg(long)]
    group: Option<String>,
    /// Properties as JSON: [{"type":"string","key":"myKey1","value":"myValue1"}, …]. Types are boolean, byte, short,
    /// int, long, float, double and string.
    #[arg(long, value_name = "json")]
    properties: Option<String>,
}

/// One entry of `--properties`.
#[derive(Debug, Clone, Deserialize)]
struct Property {
    r#type: String,
    key: String,
    value: String,
}

#[derive(Debug, Clone)]
enum Payload {
    Numbered,
    Text(String, Bytes),
    /// The kind, the bytes, and their form in a Core message.
    Fixed(i8, Bytes, Bytes),
}

/// The content of every message.
#[derive(Debug, Clone)]
pub struct Content {
    payload: Payload,
    ttl: Option<i64>,
    group: Option<String>,
    properties: Vec<(String, OwnedValue)>,
}

/// A value that the command line gave.
#[derive(Debug, Clone, PartialEq)]
enum OwnedValue {
    Boolean(bool),
    Byte(i8),
    Short(i16),
    Int(i32),
    Long(i64),
    Float(f32),
    Double(f64),
    Text(String),
}

impl Content {
    /// # Errors
    /// `--properties` is not what it should be.
    pub fn new(arguments: &Arguments) -> Result<Self, Failure> {
        let size = |size: Option<usize>| size.filter(|size| *size > 0);
        let payload = if let Some(size) = size(arguments.message_size) {
            let bytes = Bytes::from(vec![b'.'; size]);
            Payload::Fixed(message_kind::BYTES, bytes.clone(), bytes)
        } else if let Some(size) = size(arguments.object_size) {
            let object = serialised(&filler(size));
            let body = object_body(&object);
            Payload::Fixed(message_kind::OBJECT, object.into(), body)
        } else if let Some(size) = size(arguments.text_size) {
            text(filler(size))
        } else {
            arguments.message.clone().map_or(Payload::Numbered, text)
        };
        Ok(Self {
            payload,
            ttl: arguments.msgttl.filter(|ttl| *ttl > 0),
            group: arguments.group.clone().filter(|group| !group.is_empty()),
            properties: properties(arguments.properties.as_deref().unwrap_or_default())?,
        })
    }

    /// The message of that number. `once`: the broker is to take it only once, however often it comes.
    pub fn message(
        &self,
        destination: &Destination,
        id: Uuid,
        number: u64,
        sender: &str,
        durable: bool,
        once: bool,
    ) -> OutgoingMessage {
        let mut properties = PropertiesBuilder::default();
        if once {
            properties.push("_AMQ_DUPL_ID", &Value::Text(&id.to_string()));
        }
        if let Some(group) = &self.group {
            properties.push("_AMQ_GROUP_ID", &Value::Text(group));
        }
        for (key, value) in self.properties(number, sender) {
            properties.push(key, &value);
        }
        let (kind, body) = match &self.payload {
            Payload::Numbered => (message_kind::TEXT, text_body(Some(&numbered(number)))),
            Payload::Text(_, body) => (message_kind::TEXT, body.clone()),
            Payload::Fixed(kind, _, body) => (*kind, body.clone()),
        };
        let persistence = Persistence {
            durable,
            ttl: self.ttl,
        };
        OutgoingMessage::new(destination, id, kind, body, persistence, properties)
    }

    /// As [`Content::message`], for AMQP.
    pub fn amqp_message<'a>(
        &'a self,
        destination: &'a Destination,
        id: Uuid,
        number: u64,
        sender: &'a str,
        durable: bool,
    ) -> amqp::OutgoingMessage<'a> {
        let (kind, body) = match &self.payload {
            Payload::Numbered => (message_kind::TEXT, numbered(number).into_bytes()),
            Payload::Text(text, _) => (message_kind::TEXT, text.clone().into_bytes()),
            Payload::Fixed(kind, bytes, _) => (*kind, bytes.to_vec()),
        };
        amqp::OutgoingMessage {
            destination,
            id,
            kind,
            body,
            persistence: Persistence {
                durable,
                ttl: self.ttl,
            },
            group: self.group.as_deref(),
            properties: self.properties(number, sender).collect(),
        }
    }

    fn properties<'a>(
        &'a self,
        number: u64,
        sender: &'a str,
    ) -> impl Iterator<Item = (&'a str, Value<'a, &'a str>)> {
        let count = Value::Long(i64::try_from(number).unwrap_or(i64::MAX));
        let given = self
            .properties
            .iter()
            .map(|(key, value)| (key.as_str(), value.borrow()));
        [("count", count), ("ThreadSent", Value::Text(sender))]
            .into_iter()
            .chain(given)
    }

    /// The text of the message of that number, if it is one.
    pub fn title(&self, number: u64) -> Option<String> {
        match &self.payload {
            Payload::Numbered => Some(numbered(number)),
            Payload::Text(text, _) => Some(text.clone()),
            Payload::Fixed(..) => None,
        }
    }
}

fn numbered(number: u64) -> String {
    format!("test message: {number}")
}

fn text(text: String) -> Payload {
    let body = text_body(Some(&text));
    Payload::Text(text, body)
}

fn filler(size: usize) -> String {
    FILLER.chars().cycle().take(size).collect()
}

/// A text as Java serialises it.
fn serialised(text: &str) -> Vec<u8> {
    let mut out = vec![0xac, 0xed, 0, 5];
    match u16::try_from(text.len()) {
        Ok(length) if text.len() <= SHORT_TEXT_MAX => {
            out.push(0x74);
            out.extend_from_slice(&length.to_be_bytes());
        }
        _ => {
            out.push(0x7c);
            out.extend_from_slice(&(text.len() as u64).to_be_bytes());
        }
    }
    out.extend_from_slice(text.as_bytes());
    out
}

fn properties(json: &str) -> Result<Vec<(String, OwnedValue)>, Failure> {
    if json.is_empty() {
        return Ok(Vec::new());
    }
    let listed: Vec<Property> = serde_json::from_str(json).map_err(|error| {
        Failure::new(format!("Invalid value for option '--properties': {error}"))
    })?;
    listed
        .into_iter()
        .map(|property| {
            let value = value(&property.r#type, &property.value).ok_or_else(|| {
                Failure::new(format!(
                    "Unable to set property: {}. '{}' is not a valid {}. Supported types are: boolean, int, long, \
                     byte, short, float, double, string.",
                    property.key, property.value, property.r#type
                ))
            })?;
            Ok((property.key, value))
        })
        .collect()
}

fn value(kind: &str, text: &str) -> Option<OwnedValue> {
    Some(match kind.to_ascii_lowercase().as_str() {
        "boolean" => OwnedValue::Boolean(text.eq_ignore_ascii_case("true")),
        "byte" => OwnedValue::Byte(text.parse().ok()?),
        "short" => OwnedValue::Short(text.parse().ok()?),
        "int" => OwnedValue::Int(text.parse().ok()?),
        "long" => OwnedValue::Long(text.parse().ok()?),
        "float" => OwnedValue::Float(text.parse().ok()?),
        "double" => OwnedValue::Double(text.parse().ok()?),
        "string" => OwnedValue::Text(text.to_owned()),
        _ => return None,
    })
}

impl OwnedValue {
    fn borrow(&self) -> Value<'_, &str> {
        match self {
            Self::Boolean(value) => Value::Boolean(*value),
            Self::Byte(value) => Value::Byte(*value),
            Self::Short(value) => Value::Short(*value),
            Self::Int(value) => Value::Int(*value),
            Self::Long(value) => Value::Long(*value),
            Self::Float(value) => Value::Float(*value),
            Self::Double(value) => Value::Double(*value),
            Self::Text(value) => Value::Text(value),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn properties_have_the_types_that_the_command_line_names() {
        let given =
            r#"[{"type":"int","key":"a","value":"7"},{"type":"String","key":"b","value":"x"}]"#;
        let expected = vec![
            ("a".to_owned(), OwnedValue::Int(7)),
            ("b".to_owned(), OwnedValue::Text("x".to_owned())),
        ];
        assert_eq!(properties(given).expect("valid"), expected);
        let wrong = r#"[{"type":"int","key":"a","value":"x"}]"#;
        let failure = properties(wrong).expect_err("no number").to_string();
        assert!(
            failure.starts_with("Unable to set property: a. 'x' is not a valid int"),
            "{failure}"
        );
    }

    #[test]
    fn a_text_is_serialised_as_java_does_it() {
        assert_eq!(serialised("ab"), b"\xac\xed\0\x05t\0\x02ab");
        assert_eq!(serialised(&filler(70_000))[..5], *b"\xac\xed\0\x05|");
    }
}
