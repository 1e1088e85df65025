// SPDX-License-Identifier: Apache-2.0
//! A message as Hind's console shows it. Artemis's `browse` cuts a body after 256 characters, too few to read one.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use hind_model::json::Json;
use hind_model::message::properties::{
    ACTUAL_EXPIRY, DEAD_REASON, DEAD_TIME, ORIGINAL_ADDRESS, ORIGINAL_QUEUE,
};
use hind_model::message::{Message, Value};

use super::amqp_body::AmqpBody;
use super::message::shown;
use crate::clients::reading::BodyAccess;

/// The characters or bytes of a property's name and value that are shown.
const VALUE_MAX: u32 = 1_024;
/// The bytes of a dead letter's reason that are shown.
const REASON_MAX: usize = 200;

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
    /// For a search in bodies.
    pub const BODY: Self = Self {
        properties: 0,
        ..Self::WHOLE
    };
    /// For one message.
    pub const WHOLE: Self = Self {
        body_bytes: 64 * 1_024,
        properties: 200,
    };
}

/// Why and when a message was last dead-lettered or expired.
#[derive(Clone, Copy, Debug)]
pub(super) struct Death<'a> {
    pub reason: &'a str,
    /// In ms since 1970.
    pub time: Option<u64>,
}

impl<'a> Death<'a> {
    /// `None` for other messages, and for the dead letters of Artemis and of earlier versions.
    pub fn of(message: &'a Message) -> Option<Self> {
        let time = |name| u64::try_from(message.properties.get(name)?.as_integer()?).ok();
        let dead = message.properties.text(DEAD_REASON).map(|reason| Self {
            reason: &reason[..reason.floor_char_boundary(REASON_MAX)],
            time: time(DEAD_TIME),
        });
        let expired = time(ACTUAL_EXPIRY).map(|time| Self {
            reason: "expired",
            time: Some(time),
        });
        let both = expired.into_iter().chain(dead);
        both.max_by_key(|death| death.time)
            .filter(|_| message.is_copy())
    }
}

/// The bytes of a body in memory that `browseMessageBody` returns.
pub(super) fn content<'a>(_: &BodyAccess, message: &'a Message) -> &'a [u8] {
    let typed = AmqpBody::of(message).and_then(AmqpBody::typed);
    typed
        .or(message.body.inline().map(|it| &it[..]))
        .unwrap_or_default()
}

/// Headers, properties, and the beginning of the body in base64. `limit` is `management-message-attribute-size-limit`: 0 hides
/// the body and the properties' values, and any other limit is ignored.
pub(super) fn to_details(
    _: &BodyAccess,
    message: &Message,
    attempts: u32,
    extent: Extent,
    limit: Option<u32>,
) -> Json {
    let (body_max, value_max) = match limit {
        Some(0) => (0, 0),
        _ => (extent.body_bytes, VALUE_MAX),
    };
    let beginning = |bytes: &[u8]| Json::from(STANDARD.encode(&bytes[..bytes.len().min(body_max)]));
    let body = message.body.inline().map_or(&[][..], |bytes| bytes);
    let amqp = AmqpBody::of(message);
    let typed = amqp.and_then(AmqpBody::typed);
    let kind = amqp.and_then(AmqpBody::compound_kind);
    let death = Death::of(message);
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
        (
            "originalAddress",
            message.properties.text(ORIGINAL_ADDRESS).into(),
        ),
        ("deadReason", death.map(|it| it.reason).into()),
        ("deadTime", death.and_then(|it| it.time).into()),
        ("type", (kind.unwrap_or(message.jms_kind()) as u8).into()),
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
        ("body", beginning(body)),
        ("bodyHidden", (body_max == 0).into()),
        ("amqpBodySize", typed.map(<[u8]>::len).into()),
        ("amqpBody", typed.map(beginning).into()),
    ])
}
