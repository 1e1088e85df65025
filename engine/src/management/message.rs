// SPDX-License-Identifier: Apache-2.0
//! A message as management shows it.

use hind_model::json::Json;
use hind_model::message::{Body, Kind, Message, Value};

use super::amqp_body::{self, AmqpBody};
use crate::clients::reading::BodyAccess;

/// A message as `listMessages` shows it: its properties and headers. Long texts are cut after `limit` characters.
pub(super) fn to_map(_: &BodyAccess, message: &Message, limit: Option<u32>) -> Json {
    let properties = message.all_properties();
    let properties = properties.map(|(name, value)| (name.to_owned(), shown(value, limit)));
    let mut members: Vec<(String, Json)> = properties.collect();
    let head = [
        ("messageID", message.id.0.into()),
        ("userID", user_id(message)),
        ("address", (&message.address).into()),
        ("durable", message.durable.into()),
        ("expiration", message.expiration.into()),
        ("timestamp", message.timestamp.into()),
        ("priority", message.priority.into()),
        ("type", (message.kind as u8).into()),
        // Where Artemis keeps the address of an AMQP message.
        (
            "_AMQ_AD",
            message.original.as_ref().map(|_| &message.address).into(),
        ),
    ];
    let head = head.into_iter().filter(|(_, value)| *value != Json::Null);
    for (name, value) in head {
        // As in Artemis, a header hides a property of the same name.
        members.retain(|(property, _)| property != name);
        members.push((name.to_owned(), value));
    }
    Json::Object(members)
}

/// A message as `browse` shows it, with its body. Artemis sends serialised Java objects; this is the JSON form that its console
/// gets over HTTP.
pub(super) fn to_composite(
    _: &BodyAccess,
    message: &Message,
    attempts: u32,
    limit: Option<u32>,
) -> Json {
    let kind = AmqpBody::of(message).and_then(AmqpBody::compound_kind);
    let user_id = user_id(message);
    let protocol = message.original.as_ref().map_or("CORE", |_| "AMQP");
    let properties = message.all_properties();
    let properties = properties.map(|(name, it)| format!("{name}={}", shown(it, limit).to_word()));
    let properties = format!("{{{}}}", properties.collect::<Vec<_>>().join(", "));
    let mut members = vec![
        ("messageID", message.id.to_string().into()),
        ("userID", user_id.to_word().into()),
        ("address", (&message.address).into()),
        ("type", (kind.unwrap_or(message.kind) as u8).into()),
        ("durable", message.durable.into()),
        ("expiration", message.expiration.into()),
        ("timestamp", message.timestamp.into()),
        ("priority", message.priority.into()),
        ("redelivered", (attempts > 0).into()),
        ("largeMessage", message.body.large().is_some().into()),
        ("persistentSize", message.whole_size().into()),
        ("protocol", protocol.into()),
        ("PropertiesText", shown(Value::Text(&properties), limit)),
    ];
    members.extend(text(message, limit).map(|text| ("text", text)));
    if message.kind != Kind::Text {
        let bytes = message.body.inline().map_or(&[][..], |bytes| bytes);
        members.push(("body", shown(Value::Bytes(bytes), limit)));
    }
    for (name, is_of) in TYPES {
        let of_type = message.all_properties().filter(|(_, value)| is_of(value));
        let of_type: Vec<_> = of_type
            .map(|(key, value)| (key, shown(value, limit)))
            .collect();
        let group = (!of_type.is_empty()).then(|| Json::object(of_type));
        members.push((name, group.into()));
    }
    Json::object(members)
}

/// The member `text`. As in Artemis, every AMQP message has it, and of the others only text messages.
fn text(message: &Message, limit: Option<u32>) -> Option<Json> {
    let is_amqp = message.original.is_some();
    if is_amqp && let Some(text) = amqp_body::to_text(message, limit) {
        return Some(text.into());
    }
    Some(match &message.body {
        Body::Large(_) if is_amqp => "... Large message ...".into(),
        _ if message.kind != Kind::Text => return None,
        Body::Large(_) => "[large message]".into(),
        Body::Inline(_) if message.is_compressed() => "[compressed]".into(),
        Body::Inline(bytes) => shown(Value::Text(&String::from_utf8_lossy(bytes)), limit),
    })
}

/// Whether a value is of a type.
type IsOf = fn(&Value<'_>) -> bool;

/// Consoles group properties by type.
const TYPES: [(&str, IsOf); 8] = [
    ("StringProperties", |value| {
        matches!(value, Value::Text(_) | Value::Char(_))
    }),
    ("BooleanProperties", |value| {
        matches!(value, Value::Boolean(_))
    }),
    ("ByteProperties", |value| matches!(value, Value::Byte(_))),
    ("ShortProperties", |value| matches!(value, Value::Short(_))),
    ("IntProperties", |value| matches!(value, Value::Int(_))),
    ("LongProperties", |value| matches!(value, Value::Long(_))),
    ("FloatProperties", |value| matches!(value, Value::Float(_))),
    ("DoubleProperties", |value| {
        matches!(value, Value::Double(_))
    }),
];

fn user_id(message: &Message) -> Json {
    let id = message
        .user_id
        .as_deref()
        .map(|id| match id.starts_with("ID:") {
            true => id.to_owned(),
            false => format!("ID:{id}"),
        });
    id.into()
}

/// The value of a property, cut after `limit` characters or bytes as Artemis cuts it.
pub(super) fn shown(value: Value<'_>, limit: Option<u32>) -> Json {
    let limit = limit.map_or(usize::MAX, |limit| limit as usize);
    match value {
        Value::Null => Json::Null,
        Value::Boolean(flag) => flag.into(),
        Value::Byte(number) => i32::from(number).into(),
        Value::Short(number) => i32::from(number).into(),
        Value::Int(number) => number.into(),
        Value::Long(number) => number.into(),
        Value::Float(number) => f64::from(number).into(),
        Value::Double(number) => number.into(),
        Value::Bytes(bytes) => {
            let signed = |byte: &u8| i32::from(i8::from_be_bytes([*byte]));
            bytes
                .iter()
                .take(limit)
                .map(signed)
                .collect::<Vec<_>>()
                .into()
        }
        Value::Text(text) => match text.char_indices().nth(limit) {
            None => text.into(),
            Some((end, _)) => {
                let more = text[end..].chars().count();
                format!("{}, + {more} more", &text[..end]).into()
            }
        },
        Value::Char(_) => value.to_text().as_ref().into(),
    }
}
