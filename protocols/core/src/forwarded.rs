// SPDX-License-Identifier: Apache-2.0
//! Messages on their way from one broker to another: what a bridge sends, and what its target makes of it.
//!
//! | message | to Artemis | to Hind |
//! |---|---|---|
//! | from AMQP | its encoding, embedded in a Core message | the same, and an envelope |
//! | any other | as for a Core consumer | its body as it is stored, and an envelope |
//!
//! The envelope is one property with everything that Core's head cannot state exactly. The target's message therefore
//! equals the sender's, and no text is converted to UTF-16 and back.

pub(crate) mod decode;
mod embedded;
mod envelope;
mod metadata;
mod parts;
pub mod persisted;
pub(crate) mod tunnelled;

use std::borrow::Cow;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Delivery;
use hind_model::id::DownloadId;
use hind_model::message::properties::{
    BRIDGE_DUPLICATE_ID, BRIDGED, FEDERATED_FROM, MOVED, REDISTRIBUTED_COUNT, ROUTE_TO,
    ROUTED_ANYCAST, ROUTING_TYPE, SCALE_DOWN_TO, SEND_ID, is_forwarding_header,
};
use hind_model::message::{Message, Properties, PropertiesBuilder, Value};
use hind_model::outgoing::Forward;
use hind_model::protocol::{Changes, Embedding, Outbound, Scratch};
use hind_model::settings::DivertRouting;
use hind_model::site::TransferName;
use hind_model::time::Now;
use sha1::{Digest, Sha1};

use crate::body::{self, Description};
use crate::client::Client;
use crate::codec::{self, Dialect, Head, HeadBuilder};
use crate::convert;
use envelope::Envelope;
pub use parts::{Part, Parts};

/// To Hind, a body in memory is sent whole up to this size, in bytes, so that it stays in memory there.
const WHOLE_TO_HIND_MAX: u64 = 32 * 1024 * 1024;
/// The place of the message id in a duplicate id. The node id precedes it, as in Artemis, and a digest of the queue's name
/// follows: the target keeps a cache for each of the sender's queues.
const MESSAGE_ID: std::ops::Range<usize> = 16..24;

/// The duplicate id of a message that the target of a scale-down relays to a third node, which may have had it under that id.
/// The target keeps it on its store-and-forward queue like any property whose name begins with [`ROUTE_TO`].
///
/// On a message that was imported from Artemis it is a long: the message id from which Artemis made the duplicate id.
const RELAYED_ID: &str = "_AMQ_ROUTE_TO_DUP";

/// What to send for a message.
#[derive(Debug)]
pub enum Encoded {
    /// One SESS_SEND.
    Whole(codec::Message),
    /// A SESS_SEND_LARGE and its continuations.
    Large(Box<Parts>),
}

/// Encodes the messages of one queue for one connection.
#[derive(Debug)]
pub struct Encoder {
    forward: Forward,
    is_hind: bool,
    embedding: Option<Arc<dyn Embedding>>,
    /// A duplicate id, without the message id.
    duplicate_id: [u8; 32],
    /// The property in which a message on a store-and-forward queue names the target's queues.
    route_property: Option<String>,
}

impl Encoder {
    /// `is_hind`: the target understands envelopes. Without an `embedding`, AMQP messages are converted to Core.
    pub fn new(forward: &Forward, is_hind: bool, embedding: Option<Arc<dyn Embedding>>) -> Self {
        let mut duplicate_id = [0; 32];
        duplicate_id[..MESSAGE_ID.start].copy_from_slice(&forward.node_id.0);
        duplicate_id[MESSAGE_ID.end..].copy_from_slice(&Sha1::digest(&*forward.queue)[..8]);
        let route_property = forward.cluster.as_ref();
        Self {
            forward: forward.clone(),
            is_hind,
            embedding,
            duplicate_id,
            route_property: route_property.map(|_| format!("{ROUTE_TO}{}", forward.queue)),
        }
    }

    /// The encoder for the broker at the other end of `client`.
    pub(crate) fn for_target(
        forward: &Forward,
        client: &Client,
        embedding: Option<Arc<dyn Embedding>>,
    ) -> Self {
        let mut encoder = Self::new(forward, client.hind_node_id().is_some(), embedding);
        let large_min = &mut encoder.forward.min_large_message_size;
        *large_min = client.large_message_size_min(*large_min);
        encoder
    }

    /// The address that the message is sent to, for producer credit.
    pub fn address<'a>(&'a self, message: &'a Message) -> &'a Arc<str> {
        let forwarding = self.forward.forwarding_address.as_ref();
        forwarding.unwrap_or(&message.address)
    }

    /// The routing type that the target is asked for.
    pub(crate) fn routing(&self, message: &Message) -> Option<RoutingType> {
        routing_of(self.forward.routing, message)
    }

    /// Encodes a delivery from the bridge's queue. A body in a file is read as `download`, by commands in `out`.
    pub fn encode(
        &self,
        delivery: &Delivery,
        download: DownloadId,
        now: Now,
        out: &mut Outbound,
    ) -> Encoded {
        let property = self.route_property.as_deref();
        let route = match property.and_then(|name| delivery.message.properties.get(name)) {
            Some(Value::Bytes(ids)) => Some((ROUTE_TO, ids)),
            _ => None,
        };
        // Artemis has one id for all copies of a message. Only on the way to its own node can no other copy have used it.
        let imported = match route.and_then(|_| delivery.message.properties.get(RELAYED_ID)) {
            Some(Value::Long(id)) => Some(id),
            _ => None,
        };
        let outgoing = self.prepare(&delivery.message, route.as_slice(), imported);
        self.encode_prepared(&outgoing, delivery, download, now, out)
    }

    /// Like [`Encoder::encode`], with these headers for the target's queues, such as [`ROUTE_TO`] and its ids.
    pub fn encode_routed(
        &self,
        delivery: &Delivery,
        route: &[(&str, &[u8])],
        download: DownloadId,
        now: Now,
        out: &mut Outbound,
    ) -> Encoded {
        let outgoing = self.prepare(&delivery.message, route, None);
        self.encode_prepared(&outgoing, delivery, download, now, out)
    }

    fn encode_prepared(
        &self,
        outgoing: &Outgoing<'_>,
        delivery: &Delivery,
        download: DownloadId,
        now: Now,
        out: &mut Outbound,
    ) -> Encoded {
        let large_min = match self.is_hind {
            true => WHOLE_TO_HIND_MAX,
            false => self.forward.min_large_message_size,
        };
        let size = match &outgoing.message.original {
            Some(original) if original.is_whole() => original.size(),
            _ => outgoing.message.body.len(),
        };
        if size < large_min && outgoing.message.body.large().is_none() {
            let whole = self.whole(outgoing, now, &mut out.scratch);
            // Artemis limits the frame, in which a text takes up to twice its size.
            let encoded = (whole.body.len() + whole.head.encoded_len()) as u64;
            if encoded < large_min || self.is_hind || size == 0 {
                return Encoded::Whole(whole);
            }
        }
        Encoded::Large(Box::new(self.large(outgoing, delivery, download, now, out)))
    }

    /// Encodes a message whose body is in memory as it is: for its own address, and without a duplicate id.
    pub fn encode_unchanged(
        &self,
        message: &Message,
        now: Now,
        scratch: &mut Scratch,
    ) -> codec::Message {
        let outgoing = Outgoing {
            message: Cow::Borrowed(message),
            address: &message.address,
            properties: message.properties.clone(),
            routing: DivertRouting::Pass,
            headers: &[],
        };
        self.whole(&outgoing, now, scratch)
    }

    /// Applies the bridge's settings. The forwarding headers come first, so that a Hind target removes them without a copy.
    /// With an `imported` message id, the duplicate id is the one that Artemis would have sent.
    fn prepare<'a>(
        &'a self,
        message: &'a Message,
        route: &[(&str, &[u8])],
        imported: Option<i64>,
    ) -> Outgoing<'a> {
        let Forward {
            headers, routing, ..
        } = &self.forward;
        let address = self.address(message);
        let message = match headers.is_empty() {
            true => Cow::Borrowed(message),
            false => Cow::Owned(message.gathered()),
        };
        let mut properties =
            PropertiesBuilder::with_capacity(message.properties.encoded().len() + 80);
        match imported {
            _ if !self.forward.duplicate_detection => {
                if self.is_hind {
                    properties.push(BRIDGED, Value::Boolean(true));
                }
            }
            Some(id) => {
                let id = [&self.forward.node_id.0[..], &id.to_be_bytes()].concat();
                properties.push(BRIDGE_DUPLICATE_ID, Value::Bytes(&id));
            }
            None => self.push_ids(&message, route, &mut properties),
        }
        for (name, ids) in route {
            properties.push(name, Value::Bytes(ids));
        }
        if !route.is_empty()
            && let Some(count) = message.properties.get(REDISTRIBUTED_COUNT)
        {
            properties.push(REDISTRIBUTED_COUNT, count);
        }
        if self.is_hind && !route.is_empty() {
            for name in [ROUTED_ANYCAST, FEDERATED_FROM, SEND_ID] {
                if let Some(value) = message.properties.get(name) {
                    properties.push(name, value);
                }
            }
            // Only a scale-down names queues without being a cluster bridge.
            if self.forward.cluster.is_none() || message.properties.get(MOVED).is_some() {
                properties.push(MOVED, Value::Boolean(true));
            }
        }
        properties.extend(&message.properties, |name| {
            let is_replaced = *routing != DivertRouting::Pass && name == ROUTING_TYPE.as_bytes()
                || headers.iter().any(|(header, _)| header.as_bytes() == name);
            !is_replaced && !is_forwarding_header(name)
        });
        if let DivertRouting::Set(routing) = routing {
            let number = i8::from(*routing == RoutingType::Anycast);
            properties.push(ROUTING_TYPE, Value::Byte(number));
        }
        for (name, value) in headers {
            properties.push(name, Value::Text(value));
        }
        Outgoing {
            message,
            address,
            properties: properties.finish(),
            routing: *routing,
            headers,
        }
    }

    /// Adds the name, the duplicate id, and what the target of a scale-down needs to relay the message.
    fn push_ids(&self, message: &Message, route: &[(&str, &[u8])], out: &mut PropertiesBuilder) {
        let mut own = self.duplicate_id;
        own[MESSAGE_ID].copy_from_slice(&message.id.0.to_be_bytes());
        if let Some(name) = TransferName::of(message).filter(|_| self.is_hind) {
            let name = name.to_bytes();
            out.push(TransferName::HEADER, Value::Bytes(&name));
            match (&self.forward.cluster, route) {
                (Some(_), _) => {}
                // A Core bridge may continue for a node that has scaled down.
                (None, []) => own[..MESSAGE_ID.end].copy_from_slice(&name[..MESSAGE_ID.end]),
                (None, _) => {
                    if let Some(former) = message.properties.get(TransferName::FORMER) {
                        out.push(TransferName::FORMER, former);
                    }
                }
            }
        }
        let id = match message.properties.get(RELAYED_ID) {
            Some(relayed @ Value::Bytes(_)) => relayed,
            _ => Value::Bytes(&own),
        };
        let Some((_, queues)) = route.iter().find(|(name, _)| *name == SCALE_DOWN_TO) else {
            out.push(BRIDGE_DUPLICATE_ID, id);
            return;
        };
        // This hop has a cache of its own: the target gets the message again under `id` if the third node scales down to it.
        let mut hop = own;
        hop[MESSAGE_ID.end] ^= 1;
        out.push(BRIDGE_DUPLICATE_ID, Value::Bytes(&hop));
        out.push(RELAYED_ID, id);
        out.push(
            &format!("{ROUTE_TO}{}", self.forward.queue),
            Value::Bytes(queues),
        );
    }

    /// The embedding, if the message needs it.
    fn embedding_for(&self, message: &Message) -> Option<&dyn Embedding> {
        message.original.as_ref().and(self.embedding.as_deref())
    }

    fn whole(&self, outgoing: &Outgoing<'_>, now: Now, scratch: &mut Scratch) -> codec::Message {
        let message = &*outgoing.message;
        if let Some(embedding) = self.embedding_for(message) {
            let mut body = BytesMut::with_capacity(message.size() as usize + 128);
            let extra = self.extra_properties(outgoing);
            embedded::write_whole(outgoing, &extra, &mut body, |out| {
                embedding.write_head(message, &self.changes(outgoing), now, out);
                let (content, tail) = embedded::after_head(message);
                out.put_slice(&content);
                out.put_slice(tail);
            });
            let head = self.head(outgoing, embedded::WHOLE, None, scratch);
            let body = body.freeze();
            return codec::Message { body, head };
        }
        if self.is_hind && message.original.is_none() {
            let body = message.body.inline().cloned().unwrap_or_default();
            let head = self.head(outgoing, envelope::STORED, None, scratch);
            return codec::Message { body, head };
        }
        let message = outgoing.to_message();
        let (description, body) = body::inline(&message);
        let head = convert::head(
            &message,
            description,
            None,
            Dialect::Artemis,
            scratch.bytes(),
        );
        codec::Message { body, head }
    }

    fn large(
        &self,
        outgoing: &Outgoing<'_>,
        delivery: &Delivery,
        download: DownloadId,
        now: Now,
        out: &mut Outbound,
    ) -> Parts {
        let message = &*outgoing.message;
        let (scratch, commands) = (&mut out.scratch, &mut out.commands);
        if let Some(embedding) = self.embedding_for(message) {
            let (mut start, mut index) = (BytesMut::new(), BytesMut::new());
            embedding.write_head(message, &self.changes(outgoing), now, &mut start);
            let extra = self.extra_properties(outgoing);
            embedded::write_large(outgoing, &extra, &mut index, |out| {
                embedding.write_index(&start, out);
            });
            let head = self.head(outgoing, embedded::LARGE, Some(&index), scratch);
            let (content, tail) = embedded::after_head(message);
            let (ready, tail) = (vec![start.freeze(), content], Bytes::copy_from_slice(tail));
            return Parts::stored(head, ready, delivery, download, commands)
                .with_sections(embedding.boundaries(message), tail);
        }
        if self.is_hind && message.original.is_none() {
            let head = self.head(outgoing, envelope::STORED, None, scratch);
            let ready = message.body.inline().cloned().into_iter().collect();
            return Parts::stored(head, ready, delivery, download, commands);
        }
        let message = outgoing.to_message();
        if let Some(file) = message.body.large() {
            return Parts::converted(message, file, delivery, download, commands);
        }
        let (Description { kind, .. }, body) = body::inline(&message);
        let description = Description::large(&message, kind, body.len() as i64);
        let head = convert::head(
            &message,
            description,
            None,
            Dialect::Artemis,
            scratch.bytes(),
        );
        Parts::stored(head, vec![body], delivery, download, commands)
    }

    /// Artemis takes everything from the AMQP encoding. Hind has the envelope, and delivers the encoding unchanged.
    fn changes<'a>(&self, outgoing: &Outgoing<'a>) -> Changes<'a> {
        let set = match outgoing.properties.get(ROUTING_TYPE) {
            Some(Value::Byte(number)) => convert::routing_type(number),
            _ => None,
        };
        Changes {
            as_delivered: !self.is_hind,
            routing: match self.is_hind {
                true => DivertRouting::Pass,
                false => set.map_or(outgoing.routing, DivertRouting::Set),
            },
            headers: outgoing.headers,
        }
    }

    /// The properties that Artemis keeps beside an AMQP message, encoded; none for Hind.
    fn extra_properties(&self, outgoing: &Outgoing<'_>) -> BytesMut {
        match self.is_hind {
            true => BytesMut::new(),
            false => embedded::extra_properties(outgoing),
        }
    }

    /// The head of a message that is not converted for Core. `index` describes a large embedded one.
    fn head(
        &self,
        outgoing: &Outgoing<'_>,
        kind: i8,
        index: Option<&[u8]>,
        scratch: &mut Scratch,
    ) -> Head {
        let message = &*outgoing.message;
        let builder = HeadBuilder {
            id: message.id.0.cast_signed(),
            address: Some(Cow::Borrowed(outgoing.address)),
            user_id: None,
            kind,
            durable: message.durable,
            expiration: i64::try_from(message.expiration).unwrap_or(i64::MAX),
            timestamp: i64::try_from(message.timestamp).unwrap_or(i64::MAX),
            priority: message.priority.cast_signed(),
            properties: codec::PropertiesBuilder::default(),
        };
        let buffer = scratch.bytes();
        if self.is_hind {
            Envelope::write(outgoing, buffer);
        }
        let envelope = buffer.split();
        let named = [
            self.is_hind.then_some((envelope::PROPERTY, &envelope[..])),
            index.map(|index| (embedded::INDEX, index)),
        ];
        let named = named.into_iter().flatten();
        let properties = named.map(|(name, bytes)| (name, codec::Value::Bytes(bytes)));
        let room = 64 + envelope.len() + index.map_or(0, <[u8]>::len);
        builder.finish_with(properties, room, buffer)
    }
}

/// A message with the address and the properties that its target gets.
struct Outgoing<'a> {
    message: Cow<'a, Message>,
    address: &'a Arc<str>,
    /// Replace the message's.
    properties: Properties,
    routing: DivertRouting,
    headers: &'a [(Arc<str>, Arc<str>)],
}

impl Outgoing<'_> {
    fn to_message(&self) -> Message {
        Message {
            address: Arc::clone(self.address),
            properties: self.properties.clone(),
            ..Message::clone(&self.message)
        }
    }

    fn routing(&self) -> Option<RoutingType> {
        routing_of(self.routing, &self.message)
    }
}

/// The routing type that a bridge asks its target for. For a message from MQTT, the target's address decides.
fn routing_of(bridge: DivertRouting, message: &Message) -> Option<RoutingType> {
    match bridge {
        DivertRouting::Strip => None,
        DivertRouting::Set(routing) => Some(routing),
        DivertRouting::Pass => decode::asked_routing(message),
    }
}
