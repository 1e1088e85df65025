// SPDX-License-Identifier: Apache-2.0
//! Names each message on a link between sites, so that the receiving engine recognises one that is sent again.

use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::Command;
use hind_model::event::Delivery;
use hind_model::message::properties::DUPLICATE_ID;
use hind_model::message::{self, Message};
use hind_model::site::{LinkStamp, SiteCommand, TransferName};
use hind_model::value::amqp::descriptor::DELIVERY_ANNOTATIONS;

use super::mirror::write_map;
use super::{capability, own_links, stamp};
use crate::codec::{Attach, BodyHead, Flow, Sections, Value};
use crate::context::Context;
use crate::convert::integer;

/// The message's id at the sending site, and its failed deliveries there.
const ID: &str = "x-opt-hind-id";
const ATTEMPTS: &str = "x-opt-hind-attempts";
/// Its [`TransferName`].
const NAME: &str = "x-opt-hind-name";
/// The property of a session's flow frame that carries [receipts](hind_model::site::SiteOrder::Receipts).
const RECEIPTS: &str = "hind-receipts";

/// Whether a Hind has begun the link.
pub(crate) fn is_desired(attach: &Attach<'_>) -> bool {
    attach.desired_capabilities.0.contains(&capability::HIND)
}

/// Removes the name that the engine has given a delivery.
#[inline]
pub(crate) fn take_name(message: &mut Arc<Message>, cx: &Context<'_>) -> Option<TransferName> {
    let name = cx
        .remote_open
        .names_transfers
        .then(|| TransferName::of(message))??;
    let message = Arc::make_mut(message);
    message.properties = message.properties.without_forwarding_headers();
    Some(name)
}

/// The properties of the flow frame for these receipts.
pub(crate) fn write_receipts(receipts: &[u8]) -> super::Entries {
    let mut properties = super::Entries::default();
    properties.symbol(RECEIPTS, Value::Binary(receipts));
    properties
}

/// Passes the receipts in a flow frame to the engine.
pub(crate) fn read_receipts(flow: &Flow<'_>, cx: &mut Context<'_>) {
    if let Some(Value::Binary(bytes)) = flow.properties.and_then(|it| it.get(RECEIPTS)) {
        cx.submit(Command::Site(SiteCommand::Receipts(bytes.to_vec().into())));
    }
}

/// Appends the delivery annotations of a message.
pub(crate) fn write(
    delivery: &Delivery,
    name: Option<TransferName>,
    marks: Option<&[u8]>,
    out: &mut BytesMut,
) {
    let id = Some((ID, Value::Long(delivery.message.id.0.cast_signed())));
    let attempts = (delivery.attempts > 0).then_some((ATTEMPTS, Value::Uint(delivery.attempts)));
    let name = name.map(TransferName::to_bytes);
    let name = name.as_ref().map(|it| (NAME, Value::Binary(it)));

    let marks = marks.map(|it| (own_links::ANNOTATION, Value::Binary(it)));
    write_map(DELIVERY_ANNOTATIONS, &[id, attempts, name, marks], out);
}

/// What the receiver of a link from another site knows of the arriving message.
#[derive(Debug)]
pub(crate) struct Arriving {
    /// The address of the link's source.
    source: Box<str>,
    /// Its id at a Hind; 0 if it has none.
    id: i64,
    attempts: u32,
    name: Option<TransferName>,
    marks: own_links::Marks,
}

impl Arriving {
    pub fn new(attach: &Attach<'_>) -> Box<Self> {
        let source = match attach.source.as_ref().and_then(|it| it.address) {
            Some(Value::String(address)) => address,
            _ => "",
        };
        Box::new(Self {
            source: source.into(),
            id: 0,
            attempts: 0,
            name: None,
            marks: own_links::Marks::default(),
        })
    }

    /// Reads the first transfer of a message. If that ends before the body begins, the message has no id.
    pub fn begin(&mut self, payload: &[u8]) {
        let head = BodyHead::find(payload).map_or(payload, |it| &payload[..it.section]);
        let sections = Sections::read(head).unwrap_or_default();
        self.marks.read(&sections);
        let annotation = |name| integer(&sections.delivery_annotations?.get(name)?);
        let counted = sections.header.as_ref().and_then(|it| it.delivery_count);
        self.id = annotation(ID).unwrap_or(0);
        self.name = match sections.delivery_annotations.and_then(|it| it.get(NAME)) {
            Some(Value::Binary(bytes)) => TransferName::read(bytes),
            _ => None,
        };
        self.attempts = annotation(ATTEMPTS)
            .and_then(|it| it.try_into().ok())
            .or(counted)
            .unwrap_or(0);
    }

    /// Gives the message its [`LinkStamp`]. From a broker that names no messages, the producer's duplicate id stands in. It
    /// counts together with the hops, because a message may cross the same link again after it has gone back.
    pub fn stamp(&self, message: &mut Arc<Message>, is_counted: bool, cx: &mut Context<'_>) {
        let message = Arc::make_mut(message);
        self.marks.put(message);
        let (own, mut of_producer) = (self.id.to_be_bytes(), Vec::new());
        match message.carries(DUPLICATE_ID).filter(|_| self.id == 0) {
            None | Some(message::Value::Null) => {}
            Some(message::Value::Bytes(bytes)) => of_producer.extend(bytes),
            Some(other) => of_producer.extend(other.to_text().as_bytes()),
        }
        if !of_producer.is_empty() {
            if !is_counted {
                stamp::count_hop(message);
            }
            of_producer.extend(stamp::hops(message).to_be_bytes());
        }
        let id = match self.id {
            0 if of_producer.len() > LinkStamp::ID_MAX => &[],
            0 => &of_producer[..],
            _ => &own,
        };
        let (node, source, attempts) =
            (&*cx.remote_open.container_id, &*self.source, self.attempts);
        LinkStamp {
            node,
            source,
            id,
            attempts,
            name: self.name.filter(|_| cx.remote_open.names_transfers),
        }
        .put(message, cx.out.scratch.bytes());
    }
}
