// SPDX-License-Identifier: Apache-2.0
//! Encodes and verifies AMQP messages. Their content is derived from their [`Uid`], so a receiver can check every byte.

use bytes::{BufMut, BytesMut};
use hind_amqp::codec::{
    Body, Composite, Descriptor, Encoder, Header, Properties, Sections, Symbol, Value,
};

use super::broken;
use crate::simulator::check::Violation;
use crate::simulator::depth::context::Context;
use crate::simulator::depth::model::{Message, Model, QUEUES, Sending, TOPIC, Uid};

pub(in crate::simulator) const MESSAGE_ANNOTATIONS: Descriptor<'static> = Descriptor::Code(0x72);
pub(in crate::simulator) const APPLICATION_PROPERTIES: Descriptor<'static> = Descriptor::Code(0x74);
pub(in crate::simulator) const DATA: Descriptor<'static> = Descriptor::Code(0x75);
const VALUE: Descriptor<'static> = Descriptor::Code(0x77);
const FOOTER: Descriptor<'static> = Descriptor::Code(0x78);
/// An annotation that the broker does not interpret and must pass on.
const OWN: &str = "x-opt-own";

/// The address of what a message is sent to.
pub(super) fn address(sending: &Sending) -> &'static str {
    sending.place.map_or(TOPIC, |queue| QUEUES[queue.0])
}

/// A message as it is sent.
pub(super) fn encode(uid: Uid, model: &Model) -> BytesMut {
    let sending = &model.messages[uid.0].sending;
    let mut encoded = BytesMut::new();
    let mut out = Encoder::new(&mut encoded);
    let header = Header {
        durable: sending.persistent,
        priority: (sending.priority != 4).then_some(sending.priority),
        ttl: None,
        first_acquirer: false,
        delivery_count: None,
    };
    Composite::write(&header, &mut out);
    out.descriptor(MESSAGE_ANNOTATIONS);
    // The destination type, for anonymous links.
    let kind = i8::from(sending.place.is_none());
    out.map(if sending.due.is_some() { 6 } else { 4 }, |out| {
        out.value(&Value::Symbol("x-opt-jms-dest"));
        out.value(&Value::Byte(kind));
        out.value(&Value::Symbol(OWN));
        out.value(&Value::Ulong(uid.0 as u64));
        if let Some(due) = sending.due {
            out.value(&Value::Symbol("x-opt-delivery-time"));
            out.value(&Value::Long(due.cast_signed()));
        }
    });
    encoded.put(bare(uid, sending));
    encoded
}

/// The bare message, which the broker must not change.
fn bare(uid: Uid, sending: &Sending) -> BytesMut {
    let mut bare = BytesMut::new();
    let mut out = Encoder::new(&mut bare);
    let (number, shade) = (uid.0.to_string(), sending.shade.to_string());
    let properties = Properties {
        message_id: Some(Value::Ulong(uid.0 as u64)),
        to: Some(Value::String(address(sending))),
        content_type: uid
            .0
            .is_multiple_of(3)
            .then_some(Symbol("application/x-simulated")),
        absolute_expiry_time: sending.expires.map(u64::cast_signed),
        ..Properties::default()
    };
    Composite::write(&properties, &mut out);
    out.descriptor(APPLICATION_PROPERTIES);
    let duplicate_id = format!("d{number}");
    out.map(if sending.duplicate_id { 6 } else { 4 }, |out| {
        let mut pair = |name, value| {
            out.value(&Value::String(name));
            out.value(&Value::String(value));
        };
        pair("uid", &number);
        pair("shade", &shade);
        if sending.duplicate_id {
            pair("_AMQ_DUPL_ID", &duplicate_id);
        }
    });
    write_body(uid, &Message::body(uid, sending.size), &mut out);
    bare
}

/// Whether the body has several sections. The broker then stores them as sent, and also joined for other protocols.
pub(in crate::simulator) fn has_several_sections(uid: Uid) -> bool {
    uid.0 % 5 == 2
}

/// Writes the body in one of five section layouts, chosen by `uid`.
fn write_body(uid: Uid, body: &[u8], out: &mut Encoder<'_>) {
    let mut section = |descriptor, value: Value<'_>| {
        out.descriptor(descriptor);
        out.value(&value);
    };
    match uid.0 % 5 {
        0 => section(
            VALUE,
            Value::String(std::str::from_utf8(body).expect("printable")),
        ),
        1 => section(VALUE, Value::Binary(body)),
        _ if has_several_sections(uid) => {
            let (first, second) = body.split_at(body.len() / 2);
            section(DATA, Value::Binary(first));
            section(DATA, Value::Binary(second));
        }
        3 => {
            section(DATA, Value::Binary(body));
            out.descriptor(FOOTER);
            out.map(2, |out| {
                out.value(&Value::Symbol("x-opt-sum"));
                out.value(&Value::Ulong(uid.0 as u64));
            });
        }
        _ => section(DATA, Value::Binary(body)),
    }
}

/// Identifies a received message, and returns whether its header marks it as redelivered.
///
/// # Errors
/// It is none that was sent, or it is not as it was sent.
pub(super) fn read(payload: &[u8], cx: &Context<'_>) -> Result<(Uid, bool), Violation> {
    let sections = Sections::read(payload);
    let sections = sections.map_err(|why| Violation::new("amqp", format!("{why:?}")))?;
    let body = match sections.body {
        Body::Data(..) => sections.all_data().to_vec(),
        Body::Value(Value::String(text)) => text.as_bytes().to_vec(),
        Body::Value(Value::Binary(bytes)) => bytes.to_vec(),
        other => return broken(format!("a message with the body {other:?}")),
    };
    let text = |name| match sections.application_properties?.get(name)? {
        Value::String(text) => Some(text),
        _ => None,
    };
    // What came by MQTT has no properties.
    let from_property = text("uid").and_then(|uid| uid.parse().ok().map(Uid));
    let uid = from_property.or_else(|| Message::read_uid(&body));
    let message = uid.and_then(|uid| cx.model.messages.get(uid.0));
    let (Some(uid), Some(message)) = (uid, message) else {
        return broken(format!("a message nobody sent: {sections:?}"));
    };
    let sending = &message.sending;
    let header = sections.header.as_ref();
    let durable = header.is_some_and(|header| header.durable);
    let priority = header.and_then(|header| header.priority).unwrap_or(4);
    let as_sent = durable == sending.persistent
        && priority == sending.priority
        && text("shade") == Some(&sending.shade.to_string());
    let annotations = sections.message_annotations;
    let own = annotations.and_then(|annotations| annotations.get(OWN));
    let is_same = !message.of_amqp
        || sections.bare == bare(uid, sending) && own == Some(Value::Ulong(uid.0 as u64));
    if Message::body(uid, sending.size) != body || !(as_sent || message.of_mqtt) || !is_same {
        let (length, expected) = (body.len(), sending.size);
        return broken(format!(
            "{uid} came changed: {length} bytes, {expected} and a few were sent, {header:?}, {annotations:?}, the bare message is the same: {is_same}"
        ));
    }
    let attempts = header.and_then(|header| header.delivery_count);
    Ok((uid, attempts.unwrap_or(0) > 0))
}
