// SPDX-License-Identifier: Apache-2.0
//! Encodes a delivery as a MESSAGE frame. The opposite direction is in `convert`.

use bytes::BytesMut;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Delivery;
use hind_model::java_number::java_number;
use hind_model::message::properties::{
    CONTENT_TYPE, GROUP_ID, INGRESS_TIMESTAMP, NATIVE_MESSAGE_ID, PREFIX, ROUTING_TYPE,
    VALIDATED_USER,
};
use hind_model::message::{Message, Value};
use hind_model::protocol::{Outbound, Segments};
use hind_model::value::put::Put;
use smallvec::SmallVec;

use crate::body::Content;
use crate::codec::{FRAME_END, HeadWriter, ServerCommand, Version};
use crate::convert::{CORRELATION_ID, REPLY_TO, TYPE};
use crate::subscription::Subscription;

/// An upper bound for the broker's own headers in bytes, without their text values.
const OWN_HEADERS: usize = 384;

/// The part of a head that does not name the subscription.
struct SharedHead(BytesMut);

/// Appends the MESSAGE frame of a delivery whose body is in memory.
pub(crate) fn write(
    delivery: &Delivery,
    subscription: &Subscription,
    version: Version,
    out: &mut Outbound,
) {
    let content = Content::of(&delivery.message, version);
    let routing = subscription.routing;
    let form = (version as u8) << 3
        | routing.map_or(0, |it| 1 + it as u8) << 1
        | u8::from(delivery.attempts > 0);
    let shared = out.scratch.encodings.shared(&delivery.message, form, || {
        let mut head = BytesMut::with_capacity(OWN_HEADERS + delivery.message.carried_size());
        let writer = HeadWriter::continuing(&mut head, version);
        other_headers(writer, delivery, &content, routing);
        SharedHead(head)
    });
    let out = &mut out.bytes;
    match shared {
        Some(SharedHead(head)) => {
            subscription_headers(out.head(), delivery, subscription, version);
            out.head().put_slice(head);
        }
        None => write_head(delivery, &content, subscription, version, out),
    }
    if let Some(body) = content.body.inline() {
        out.payload(body);
    }
    out.head().put_slice(FRAME_END);
}

/// Appends the head of the MESSAGE frame of a delivery; then come as many bytes as the body has, and [`FRAME_END`].
///
/// The broker's headers come first and in one order, so that no property can be taken for one of them [1.2 §Repeated
/// Header Entries]; a property that has the name of one of them is left out.
pub(crate) fn write_head(
    delivery: &Delivery,
    content: &Content<'_>,
    subscription: &Subscription,
    version: Version,
    out: &mut Segments,
) {
    let head = out.head();
    let body = content.body.inline();
    let body_copied = body.map_or(0, |body| body.len());
    let body_copied = if body_copied < Segments::SHARED {
        body_copied
    } else {
        0
    };
    head.reserve(OWN_HEADERS + delivery.message.carried_size() + body_copied);
    let writer = subscription_headers(head, delivery, subscription, version);
    other_headers(writer, delivery, content, subscription.routing);
}

/// Writes the headers from the destination on, and ends the head. `routing` is that of the subscription.
fn other_headers(
    mut writer: HeadWriter<'_>,
    delivery: &Delivery,
    content: &Content<'_>,
    routing: Option<RoutingType>,
) {
    /// A header in memory is many times as large as a tiny property, so more of them are written in a second pass.
    const OTHERS_KEPT: usize = 1024;
    let message = &*delivery.message;
    let mut others = SmallVec::<[_; 12]>::new();
    let standard = StandardHeaders::of(message, |name, value| {
        if others.len() < OTHERS_KEPT {
            others.push((name, value));
        }
    });
    writer.joined(
        "destination",
        standard.prefix.unwrap_or(""),
        &message.address,
    );
    message_headers(&mut writer, message, &standard);
    writer.text(
        "redelivered",
        if delivery.attempts > 0 {
            "true"
        } else {
            "false"
        },
    );
    if let Some(routing) = standard.routing.or(routing) {
        writer.text("destination-type", routing_name(routing));
    }
    let mut foreign = |name: &str, value: Value<'_>| match value {
        Value::Null => writer.foreign(name, ""),
        Value::Float(number) => writer.foreign(name, &java_number(number)),
        Value::Double(number) => writer.foreign(name, &java_number(number)),
        value => writer.foreign(name, &value.to_text()),
    };
    if others.len() < OTHERS_KEPT {
        for (name, value) in others {
            foreign(name, value);
        }
    } else {
        StandardHeaders::of(message, foreign);
    }
    if let Some(id) = message.native_id() {
        writer.text(NATIVE_MESSAGE_ID, &id);
    }
    if let Some((name, encoding)) = message.original_encoding() {
        writer.text(name, &encoding.to_text());
    }
    if content.has_length {
        writer.number("content-length", content.body.len());
    }
    writer.finish();
}

/// Starts a frame with the subscription and the ids for acknowledging [1.2 §MESSAGE].
fn subscription_headers<'a>(
    out: &'a mut BytesMut,
    delivery: &Delivery,
    subscription: &Subscription,
    version: Version,
) -> HeadWriter<'a> {
    let mut writer = HeadWriter::new(out, ServerCommand::Message, version);
    writer.text("subscription", &subscription.id);
    writer.pair("message-id", delivery.consumer.0, delivery.message.id.0);
    if version >= Version::V1_2 && !subscription.is_auto() {
        writer.pair("ack", delivery.consumer.0, delivery.message.id.0);
    }
    writer
}

/// Writes the headers that Artemis derives from the message.
fn message_headers(writer: &mut HeadWriter<'_>, message: &Message, standard: &StandardHeaders<'_>) {
    let texts = [
        ("correlation-id", &standard.correlation_id),
        ("reply-to", &standard.reply_to),
        ("type", &standard.kind),
        ("content-type", &standard.content_type),
        ("JMSXGroupID", &standard.group),
        ("JMSXUserID", &standard.user),
    ];
    for (name, value) in texts {
        if let Some(value) = value {
            writer.text(name, &value.to_text());
        }
    }
    writer.number("expires", message.expiration);
    writer.number("timestamp", message.timestamp);
    writer.number("priority", u64::from(message.priority));
    writer.text("persistent", if message.durable { "true" } else { "false" });
    if let Some(ingress) = &standard.ingress {
        writer.text("ingress-timestamp", &ingress.to_text());
    }
}

/// A message's properties, split into those with a standard header and the others. They are collected in one pass, because
/// every pass validates their text again.
#[derive(Default)]
struct StandardHeaders<'a> {
    correlation_id: Option<Value<'a>>,
    reply_to: Option<Value<'a>>,
    kind: Option<Value<'a>>,
    content_type: Option<Value<'a>>,
    group: Option<Value<'a>>,
    user: Option<Value<'a>>,
    ingress: Option<Value<'a>>,
    prefix: Option<&'a str>,
    routing: Option<RoutingType>,
}

impl<'a> StandardHeaders<'a> {
    /// Passes the properties that are headers under their own names to `other`.
    fn of(message: &'a Message, mut other: impl FnMut(&'a str, Value<'a>)) -> Self {
        let mut standard = Self::default();
        for (name, value) in message.all_properties().chain(message.annotation_copies()) {
            let slot = match name {
                CORRELATION_ID | "correlation-id" => &mut standard.correlation_id,
                REPLY_TO | "reply-to" => &mut standard.reply_to,
                TYPE | "type" => &mut standard.kind,
                CONTENT_TYPE | "content-type" => &mut standard.content_type,
                GROUP_ID => &mut standard.group,
                VALIDATED_USER => &mut standard.user,
                INGRESS_TIMESTAMP => &mut standard.ingress,
                PREFIX => {
                    if let Value::Text(prefix) = value {
                        standard.prefix = standard.prefix.or(Some(prefix));
                    }
                    continue;
                }
                ROUTING_TYPE => {
                    standard.routing = standard.routing.or_else(|| routing_of(value));
                    continue;
                }
                _ => {
                    if !is_reserved(name) {
                        other(name, value);
                    }
                    continue;
                }
            };
            if value != Value::Null && slot.is_none() {
                *slot = Some(value);
            }
            if matches!(name, GROUP_ID | INGRESS_TIMESTAMP) {
                other(name, value);
            }
        }
        standard
    }
}

fn routing_of(value: Value<'_>) -> Option<RoutingType> {
    match value.as_integer() {
        Some(0) => Some(RoutingType::Multicast),
        Some(1) => Some(RoutingType::Anycast),
        _ => None,
    }
}

const fn routing_name(routing: RoutingType) -> &'static str {
    match routing {
        RoutingType::Anycast => "ANYCAST",
        RoutingType::Multicast => "MULTICAST",
    }
}

/// Whether a property must not become a header: its name is empty, is that of a broker's header, or has a meaning to the
/// client.
fn is_reserved(name: &str) -> bool {
    matches!(
        name,
        "" | "subscription"
            | "message-id"
            | "ack"
            | "destination"
            | "destination-type"
            | "expires"
            | "timestamp"
            | "priority"
            | "persistent"
            | "redelivered"
            | "content-length"
            | hind_model::message::properties::TEXT_IS_NULL
            | "receipt"
            | "receipt-id"
            | "transaction"
    )
}
