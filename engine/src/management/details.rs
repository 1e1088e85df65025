// SPDX-License-Identifier: Apache-2.0
//! A message as Hind's console shows it. Artemis's `browse` cuts a body after 256 characters, too few to read one.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hind_model::json::Json;
use hind_model::message::properties::ORIGINAL_QUEUE;
use hind_model::message::{Message, Value};

use super::message::shown;

/// The characters or bytes of a property's name and value that are shown.
const VALUE_MAX: u32 = 1_024;

/// How much of a message is shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Extent {
    body_bytes: usize,
    properties: usize,
}

impl Extent {
    /// For a row of a list.
    pub const PREVIEW: Self = Self {
        body_bytes: 256,
        properties: 0,
    };
    /// For one message.
    pub const WHOLE: Self = Self {
        body_bytes: 64 * 1_024,
        properties: 200,
    };
}

/// Headers, properties, and the beginning of the body in base64. `limit` is `management-message-attribute-size-limit`: 0 hides
/// the body and the properties' values, and any other limit is ignored.
pub(super) fn to_details(
    message: &Message,
    attempts: u32,
    extent: Extent,
    limit: Option<u32>,
) -> Json {
    let (body_max, value_max) = match limit {
        Some(0) => (0, 0),
        _ => (extent.body_bytes, VALUE_MAX),
    };
    let body = message
        .body
        .inline()
        .map_or(&[][..], |bytes| &bytes[..bytes.len().min(body_max)]);
    let properties = message
        .all_properties()
        .take(extent.properties)
        .map(|(name, value)| {
            let name = shown(Value::Text(name), Some(VALUE_MAX));
            Json::object([("name", name), ("value", shown(value, Some(value_max)))])
        });
    Json::object([
        ("messageID", message.id.0.into()),
        ("userID", message.user_id.as_ref().into()),
        ("address", (&message.address).into()),
        (
            "originalQueue",
            message.properties.text(ORIGINAL_QUEUE).into(),
        ),
        ("type", (message.jms_kind() as u8).into()),
        ("durable", message.durable.into()),
        ("priority", message.priority.into()),
        ("timestamp", message.timestamp.into()),
        ("expiration", message.expiration.into()),
        ("deliveryCount", attempts.into()),
        ("propertyCount", message.all_properties().count().into()),
        ("properties", Json::List(properties.collect())),
        ("large", message.body.large().is_some().into()),
        ("compressed", message.is_compressed().into()),
        ("bodySize", message.body.len().into()),
        ("body", STANDARD.encode(body).into()),
    ])
}
