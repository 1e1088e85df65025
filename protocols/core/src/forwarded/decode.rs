// SPDX-License-Identifier: Apache-2.0
//! Decodes the messages that a session receives, from a producer or from a bridge.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::BytesMut;
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::message::properties::{
    CONNECTION_CLIENT_ID, MQTT_QOS, MQTT_RETAIN, ROUTING_TYPE, is_forwarding_header,
};
use hind_model::message::{Kind, Message, PropertiesBuilder, Published, Qos, Value};
use hind_model::protocol::{EmbeddedReader, Embedding, Utf8Validator};

use super::embedded::{self, Beside};
use super::envelope::{self, Envelope};
use crate::codec::{self, Head};
use crate::context::Context;
use crate::convert;
use crate::large_text::TextDecoder;
use crate::upload::Content;

/// A message, and the routing type that its sender asks for.
type Decoded = (Message, Option<RoutingType>);

/// The refusal of a forwarded message that cannot be decoded.
pub(crate) fn malformed() -> Refusal {
    Refusal::Unknown("encoding of a forwarded message")
}

/// Decodes a message that has arrived in one frame. `may_be_bridge`: its session has a confirmation window.
///
/// # Errors
/// The envelope or the embedded message is malformed.
pub(crate) fn whole(
    from: &codec::Message,
    address: Arc<str>,
    may_be_bridge: bool,
    cx: &mut Context<'_>,
) -> Result<Decoded, Refusal> {
    let kind = from.head.kind();
    if kind == envelope::STORED
        && let Some(envelope) = envelope_of(&from.head, &address)?
    {
        let mut message = envelope.message;
        if is_plain_text(&message) && str::from_utf8(&from.body).is_err() {
            message.kind = Kind::Bytes;
        }
        message.body = convert::owned(&from.body).into();
        return Ok((message, envelope.routing));
    }
    if kind == embedded::WHOLE && from.body.starts_with(embedded::SIGNATURE) {
        let envelope = envelope_of(&from.head, &address)?;
        let read = embedded::read_whole(&from.body, cx.out.scratch.text());
        let (encoding, beside) = read.ok_or_else(malformed)?;
        let message = embedding(cx)?.read(&encoding, address, cx.now);
        return Ok(complete(message.ok_or_else(malformed)?, envelope, &beside));
    }
    let (mut message, routing) = convert::to_engine(from, address, cx.dialect, &mut cx.out.scratch);
    if may_be_bridge {
        restore_publication(&mut message);
    }
    Ok((message, routing))
}

/// Decodes the head of a large message, and finds out what its parts are. See [`whole`].
///
/// # Errors
/// The envelope or the description of the embedded message is malformed.
pub(crate) fn large(
    head: &Head,
    address: Arc<str>,
    may_be_bridge: bool,
    cx: &mut Context<'_>,
) -> Result<(Message, Option<RoutingType>, Content), Refusal> {
    if head.kind() == envelope::STORED
        && let Some(envelope) = envelope_of(head, &address)?
    {
        let utf8 = is_plain_text(&envelope.message).then(Utf8Validator::default);
        return Ok((envelope.message, envelope.routing, Content::Stored(utf8)));
    }
    // An Artemis node that scales down sends each duplicate cache in one request, which management needs in memory.
    let operation = head.properties().get("_AMQ_OperationName");
    let has_ids =
        matches!(operation, Some(codec::Value::Text(it)) if it == *"updateDuplicateIdCache");
    if has_ids || head.kind() == embedded::WHOLE && may_be_bridge {
        let message = convert::fixed_fields(head, address, Kind::Bytes);
        return Ok((message, None, Content::Whole(head.clone(), BytesMut::new())));
    }
    if head.kind() == embedded::LARGE
        && let Some(codec::Value::Bytes(index)) = head.properties().get(embedded::INDEX)
    {
        let beside = embedded::read_large(index, cx.out.scratch.text()).ok_or_else(malformed)?;
        let envelope = envelope_of(head, &address)?;
        let routing = envelope.as_ref().and_then(|envelope| envelope.routing);
        let upload = EmbeddedUpload {
            reader: embedding(cx)?.reader(address.clone(), cx.now),
            envelope,
            beside,
        };
        let message = convert::fixed_fields(head, address, Kind::Bytes);
        return Ok((message, routing, Content::Embedded(Box::new(upload))));
    }
    let (mut message, routing, compressed) =
        convert::envelope(head, address, cx.dialect, &mut cx.out.scratch);
    if may_be_bridge {
        restore_publication(&mut message);
    }
    let content = match message.kind == Kind::Text && !compressed {
        true => Content::Text(TextDecoder::default()),
        false => Content::Bytes,
    };
    Ok((message, routing, content))
}

/// A large AMQP message whose parts are arriving.
#[derive(Debug)]
pub(crate) struct EmbeddedUpload {
    pub reader: Box<dyn EmbeddedReader>,
    envelope: Option<Envelope>,
    beside: Beside,
}

impl EmbeddedUpload {
    /// The message after its last part.
    ///
    /// # Errors
    /// It is malformed.
    pub fn finish(self) -> Result<Decoded, Refusal> {
        let message = self.reader.finish().ok_or_else(malformed)?;
        Ok(complete(message, self.envelope, &self.beside))
    }
}

/// The routing type that a message asks for. MQTT's is left to the address, as for a message from an MQTT client.
pub(super) fn asked_routing(message: &Message) -> Option<RoutingType> {
    let is_implied = message.published.is_some() && message.properties.get(ROUTING_TYPE).is_none();
    convert::routing_type(message.asked_routing().filter(|_| !is_implied)?)
}

fn embedding<'a>(cx: &Context<'a>) -> Result<&'a dyn Embedding, Refusal> {
    cx.embedding.ok_or_else(malformed)
}

fn envelope_of(head: &Head, address: &Arc<str>) -> Result<Option<Envelope>, Refusal> {
    let read = |encoded| Envelope::read(encoded, head, Arc::clone(address)).ok_or_else(malformed);
    Envelope::find(head).map(read).transpose()
}

/// Adds to an embedded message what Hind or Artemis has sent with it.
fn complete(mut message: Message, envelope: Option<Envelope>, beside: &Beside) -> Decoded {
    if let Some(envelope) = envelope {
        let routing = envelope.routing;
        return (envelope.around(message), routing);
    }
    beside.apply(&mut message);
    let routing = asked_routing(&message);
    (message, routing)
}

fn is_plain_text(message: &Message) -> bool {
    message.kind == Kind::Text && !convert::is_compressed(message)
}

/// Makes a message from MQTT that Artemis has forwarded one from MQTT again.
fn restore_publication(message: &mut Message) {
    if message.kind == Kind::Bytes && message.properties.has_name(is_forwarding_header) {
        make_published(message);
    }
}

/// Replaces the properties that describe a publication over MQTT, if the message has them, with the publication itself.
pub(super) fn make_published(message: &mut Message) {
    if let Some(published) = publication(message)
        && !published.client_id.is_empty()
    {
        let implied = [MQTT_QOS, MQTT_RETAIN, CONNECTION_CLIENT_ID, ROUTING_TYPE];
        // The publication also implies the copies of its MQTT 5.0 properties under the names of other protocols.
        let copies = published.translated(&message.properties);
        let copies =
            BTreeSet::from_iter(copies.map(|(name, value)| (name, value.to_text().into_owned())));
        let mut kept = PropertiesBuilder::with_capacity(message.properties.encoded().len());
        for (name, value) in message.properties.iter() {
            let is_copy =
                !copies.is_empty() && copies.contains(&(name, value.to_text().into_owned()));
            if !is_copy && !implied.contains(&name) {
                kept.push(name, value);
            }
        }
        (message.properties, message.published) = (kept.finish(), Some(published));
    }
}

/// How a message was published over MQTT. Artemis has only properties for that, and old versions none for the client id.
pub(super) fn publication(message: &Message) -> Option<Published> {
    let properties = &message.properties;
    if message.kind != Kind::Bytes {
        return None;
    }
    let Value::Int(qos) = properties.get(MQTT_QOS)? else {
        return None;
    };
    Some(Published {
        qos: Qos::from_number(u8::try_from(qos).ok()?)?,
        client_id: (properties.text(CONNECTION_CLIENT_ID).unwrap_or_default()).into(),
        retain: properties.get(MQTT_RETAIN) == Some(Value::Boolean(true)),
        stored: false,
    })
}
