// SPDX-License-Identifier: Apache-2.0
//! The link of a mirror, and its [events](hind_model::site::mirror) in Artemis's encoding.
//!
//! A message has its identity in its delivery annotations. A command has message annotations and an `amqp-value`.

#[cfg(test)]
mod tests;

mod envelope;
pub(crate) mod reply;

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::message::{Kind, Message, Original};
use hind_model::site::mirror::{
    Action, Addendum, Dialect, Extension, MirrorEvent, NODE_MAX, SESSION_OWNERS,
};
use hind_model::value::amqp::descriptor::{AMQP_VALUE, DELIVERY_ANNOTATIONS, MESSAGE_ANNOTATIONS};

use crate::codec::{Attach, Body, BodyHead, Descriptor, Encoder, Malformed, Map, Sections, Value};
use crate::convert::{integer, pairs};
use envelope::{Envelope, adopt_annotations};

/// The capability that the source desires and the target offers.
pub(crate) const CAPABILITY: &str = "amq.mirror";
/// Likewise for [`Dialect::Level5`].
pub(crate) const LEVEL_5: &str = "HIND_MIRROR_5";
/// A node id: of either end in the link's properties, and of a message's origin in annotations.
pub(crate) const NODE: &str = "x-opt-amq-bkr-id";
const EVENT: &str = "x-opt-amq-mr-ev-type";
const ADDRESS: &str = "x-opt-amq-mr-adr";
const QUEUE: &str = "x-opt-amq-mr-qu";
const REASON: &str = "x-opt-amq-mr-ack-reason";
/// A message's id at its origin. Hind also numbers its commands about addresses and queues with it.
const ID: &str = "x-opt-amq-mr-id";
const DESTINATION: &str = "x-opt-amq-mr-dst";
const QUEUES: &str = "x-opt-amq-mr-trg-q";
/// The bytes of an event's [`Extension`].
const EXTENSION: &str = "x-opt-hind-mr-ext";
/// The bytes of its [`Addendum`].
const ADDENDUM: &str = "x-opt-hind-mr-add";
/// The bytes of an AMQP message's [`Envelope`].
const ENVELOPE: &str = "x-opt-hind-mr-env";

/// The type of each command, with the number of its reason.
const COMMANDS: [(Action, &str, i8); 11] = [
    (Action::Acknowledge, "postAck", 0),
    (Action::Kill, "postAck", 1),
    (Action::Expire, "postAck", 2),
    (Action::AddAddress, "addAddress", 0),
    (Action::DeleteAddress, "deleteAddress", 0),
    (Action::CreateQueue, "createQueue", 0),
    (Action::DeleteQueue, "deleteQueue", 0),
    (Action::Compare, "hindCompare", 0),
    (Action::Session, "hindSession", 0),
    (Action::Transaction, "hindTransaction", 0),
    (Action::Stream, "hindStream", 0),
];

/// The node id of the other end of a mirror's link.
///
/// # Errors
/// Why it has none that is usable.
pub(crate) fn node_of(attach: &Attach<'_>, own: &str) -> Result<Arc<str>, &'static str> {
    match attach.properties.and_then(|it| it.get(NODE)) {
        Some(Value::String(node)) if node == own => Err(
            "both ends of the mirror have the same node id; a broker cannot mirror to itself or to a copy of its data",
        ),
        Some(Value::String(node)) if is_node(node) => Ok(node.into()),
        _ => Err(
            "the link of a mirror needs the property x-opt-amq-bkr-id, a node id of at most 256 bytes",
        ),
    }
}

/// The dialect that the target of a mirror offers.
pub(crate) fn dialect_of(attach: &Attach<'_>) -> Dialect {
    match [super::capability::HIND, LEVEL_5].map(|it| attach.offered_capabilities.0.contains(&it)) {
        [false, _] => Dialect::Artemis,
        [true, false] => Dialect::Level4,
        [true, true] => Dialect::Level5,
    }
}

fn is_node(text: &str) -> bool {
    (1..=NODE_MAX).contains(&text.len()) && !text.chars().any(char::is_control)
}

/// The source's end of a mirror's link.
#[derive(Debug)]
pub(crate) struct Outgoing {
    /// The target's node id.
    node: Arc<str>,
    dialect: Dialect,
    /// The parts of its reply or status that have arrived.
    reply: BytesMut,
}

impl Outgoing {
    pub fn new(node: Arc<str>, dialect: Dialect) -> Self {
        Self {
            node,
            dialect,
            reply: BytesMut::new(),
        }
    }
}

/// The message for an entry of the mirror's queue. Its delivery annotations are appended to `annotations`. `None`: it has come
/// from `target` and does not return there, or `target` cannot apply it.
pub(crate) fn write(
    entry: &Message,
    target: &Outgoing,
    annotations: &mut BytesMut,
) -> Option<Arc<Message>> {
    let event = MirrorEvent::of(entry)?;
    let is_from_there = event.via == &*target.node
        || event.action == Action::Send && event.origin == &*target.node && !event.is_given_back();
    if is_from_there || event.dialect() > target.dialect {
        return None;
    }
    let is_hind = target.dialect > Dialect::Artemis;
    let addendum = (target.dialect == Dialect::Level5 && !event.addendum.0.is_empty())
        .then_some((ADDENDUM, Value::Binary(event.addendum.0)));
    let mut extension = BytesMut::new();
    event
        .extension
        .iter()
        .filter(|_| is_hind)
        .for_each(|it| it.write(&mut extension));
    let extension = (!extension.is_empty()).then(|| (EXTENSION, Value::Binary(&extension)));
    let origin = (!event.origin.is_empty()).then_some((NODE, Value::String(event.origin)));
    let (id, address) = (
        Value::Long(event.id.cast_signed()),
        Value::String(&entry.address),
    );
    let Some(&(action, name, reason)) = COMMANDS.iter().find(|it| it.0 == event.action) else {
        let mut queues = super::Entries::default();
        event
            .queues
            .iter()
            .for_each(|it| queues.push(Value::String(it)));
        // Any other broker would not know that a message without a queue is for a history.
        let is_named = !event.queues.is_empty() && (is_hind || !event.is_only_for_history());
        let queues = is_named.then(|| (QUEUES, Value::List(queues.items())));
        let mut message = MirrorEvent::unwrap(entry);
        // An Artemis target would take the producer's message for a command.
        super::stamp::remove_annotations(&mut message, &[EVENT, ADDRESS, QUEUE, REASON]);
        let envelope = (target.dialect == Dialect::Level5)
            .then(|| Envelope::write(&message))
            .flatten();
        let entries = [
            Some((ID, id)),
            origin,
            Some((DESTINATION, address)),
            queues,
            extension,
            addendum,
            envelope.as_deref().map(|it| (ENVELOPE, Value::Binary(it))),
        ];
        write_map(DELIVERY_ANNOTATIONS, &entries, annotations);
        return Some(Arc::new(message));
    };
    let [owner, former_owner] =
        SESSION_OWNERS.map(|it| Some((it, Value::String(entry.properties.text(it)?))));
    let entries = [
        Some((EVENT, Value::Symbol(name))),
        Some((ADDRESS, address)),
        event.queues.first().map(|it| (QUEUE, Value::String(it))),
        origin,
        (reason != 0).then_some((REASON, Value::Byte(reason))),
        (!action.is_removal()).then_some((ID, id)),
        extension,
        addendum,
        owner,
        former_owner,
    ];
    let mut encoded = BytesMut::with_capacity(256);
    write_map(MESSAGE_ANNOTATIONS, &entries, &mut encoded);
    let (start, mut out) = (encoded.len(), Encoder::new(&mut encoded));
    let body = entry.body.inline().map_or(&[][..], |it| it);
    out.descriptor(Descriptor::Code(AMQP_VALUE));
    out.value(&match action {
        Action::Compare | Action::Session | Action::Transaction | Action::Stream => {
            Value::Binary(body)
        }
        _ if action.is_removal() => id,
        _ => Value::String(str::from_utf8(body).unwrap_or_default()),
    });
    Some(Arc::new(Message {
        id: entry.id,
        original: Some(Original::whole(&encoded[..start], &encoded[start..])),
        ..Message::new(Arc::clone(&entry.address), Kind::Default, Bytes::new())
    }))
}

pub(super) fn write_map(section: u64, entries: &[Option<(&str, Value<'_>)>], out: &mut BytesMut) {
    let mut out = Encoder::new(out);
    out.descriptor(Descriptor::Code(section));
    out.map(2 * entries.iter().flatten().count(), |out| {
        for (key, value) in entries.iter().flatten() {
            out.value(&Value::Symbol(key));
            out.value(value);
        }
    });
}

/// The target's end of a mirror's link.
#[derive(Debug)]
pub(crate) struct Incoming {
    /// The source's node id.
    source: Arc<str>,
    /// The link's address, to which the events are sent.
    address: Arc<str>,
    /// The sections before the body of the large message that is arriving.
    head: Bytes,
    /// The parts of the source's status that have arrived.
    status: BytesMut,
}

/// The annotations of a mirror in one map.
#[derive(Default)]
struct Annotations<'a> {
    event: Option<Value<'a>>,
    node: Option<Value<'a>>,
    queue: Option<Value<'a>>,
    reason: Option<Value<'a>>,
    id: Option<Value<'a>>,
    destination: Option<Value<'a>>,
    queues: Option<Value<'a>>,
    extension: Option<Value<'a>>,
    addendum: Option<Value<'a>>,
    envelope: Option<Value<'a>>,
}

impl<'a> Annotations<'a> {
    fn of(map: Option<&Map<'a>>) -> Self {
        let mut all = Self::default();
        for (name, value) in map.into_iter().flat_map(pairs) {
            let slot = match name {
                EVENT => &mut all.event,
                NODE => &mut all.node,
                QUEUE => &mut all.queue,
                REASON => &mut all.reason,
                ID => &mut all.id,
                DESTINATION => &mut all.destination,
                QUEUES => &mut all.queues,
                EXTENSION => &mut all.extension,
                ADDENDUM => &mut all.addendum,
                ENVELOPE => &mut all.envelope,
                _ => continue,
            };
            *slot = Some(value).filter(|it| *it != Value::Null);
        }
        all
    }
}

const fn malformed(detail: &'static str) -> Malformed {
    Malformed::encoding("mirror", detail)
}

impl Incoming {
    pub fn new(source: Arc<str>, address: Arc<str>) -> Self {
        Self {
            source,
            address,
            head: Bytes::new(),
            status: BytesMut::new(),
        }
    }

    /// The event for a complete delivery. `convert` decodes it as a message.
    ///
    /// # Errors
    /// It is malformed.
    pub fn read<E: From<Malformed>>(
        &self,
        encoded: &[u8],
        convert: impl FnOnce() -> Result<Arc<Message>, E>,
    ) -> Result<Arc<Message>, E> {
        let mut sections = Sections::default();
        sections.fill(encoded)?;
        if let Some(command) = self.command(&sections)? {
            return Ok(Arc::new(command));
        }
        let ((event, envelope), mut message) = (self.send_event(&sections)?, convert()?);
        let is_mirrors = |name: &[u8]| name == ID.as_bytes() || name == NODE.as_bytes();
        let own = Arc::make_mut(&mut message);
        match envelope {
            Some(envelope) => envelope.apply(own),
            None => adopt_annotations(own),
        }
        // Artemis keeps the identity of a Core message among its properties.
        if own.properties.has_name(is_mirrors) {
            own.properties = own.properties.without(&[ID, NODE]).finish();
        }
        *own = event.wrap(own);
        Ok(message)
    }

    /// Keeps the sections before the body of a delivery. Returns whether that may go to a file: it has begun, and is a message.
    pub fn begin_large(&mut self, received: &[u8]) -> bool {
        let head = BodyHead::find(received).map(|it| &received[..it.section]);
        let is_message = |head: &&[u8]| {
            Sections::read(head).is_ok_and(|it| !is_command(&it) && self.send_event(&it).is_ok())
        };
        let head = head.filter(is_message).map(Bytes::copy_from_slice);
        head.map(|head| self.head = head).is_some()
    }

    /// The event for the message that [`Incoming::begin_large`] has admitted.
    pub fn end_large(&mut self, message: Arc<Message>) -> Arc<Message> {
        let head = std::mem::take(&mut self.head);
        let event = self.read(&head, || Ok::<_, Malformed>(message));
        event.expect("these sections have been read before")
    }

    fn event<'a>(
        &'a self,
        action: Action,
        of: &Annotations<'a>,
    ) -> Result<MirrorEvent<'a>, Malformed> {
        let origin = match of.node {
            None => &*self.source,
            Some(Value::String(node)) if is_node(node) => node,
            Some(_) => {
                return Err(malformed(
                    "x-opt-amq-bkr-id is not a node id of at most 256 bytes",
                ));
            }
        };
        let extension = of.extension.map(|it| {
            match it {
                Value::Binary(bytes) => Extension::read(bytes),
                _ => None,
            }
            .ok_or(malformed("x-opt-hind-mr-ext is malformed"))
        });
        let addendum = match of.addendum {
            None => Some(Addendum::default()),
            Some(Value::Binary(bytes)) => Addendum::read(bytes),
            Some(_) => None,
        };
        Ok(MirrorEvent {
            origin,
            addendum: addendum.ok_or(malformed("x-opt-hind-mr-add is malformed"))?,
            extension: extension.transpose()?,
            via: &self.source,
            ..MirrorEvent::new(action, 0)
        })
    }

    fn send_event<'a>(
        &'a self,
        sections: &Sections<'a>,
    ) -> Result<(MirrorEvent<'a>, Option<Envelope>), Malformed> {
        const QUEUE_LIST: Malformed = malformed("x-opt-amq-mr-trg-q is not a list of queue names");
        let of = Annotations::of(sections.delivery_annotations.as_ref());
        let mut event = self.event(Action::Send, &of)?;
        let id = of.id.as_ref().and_then(integer);
        event.id = id
            .ok_or(malformed(
                "a mirrored message lacks the delivery annotation x-opt-amq-mr-id",
            ))?
            .cast_unsigned();
        event.address = match of.destination.or_else(|| sections.properties.as_ref()?.to) {
            Some(Value::String(address)) if !address.is_empty() => address,
            _ => {
                return Err(malformed(
                    "a mirrored message has neither x-opt-amq-mr-dst nor a to field",
                ));
            }
        };
        match of.queues {
            None => {}
            // No queue has this name.
            Some(Value::List(queues)) if queues.count == 0 => event.queues.push(""),
            Some(Value::List(queues)) => {
                for queue in queues.iter() {
                    let Value::String(queue) = queue? else {
                        return Err(QUEUE_LIST);
                    };
                    event.queues.push(queue);
                }
            }
            Some(_) => return Err(QUEUE_LIST),
        }
        let envelope = of.envelope.map(|it| {
            match it {
                Value::Binary(bytes) => Envelope::read(bytes),
                _ => None,
            }
            .ok_or(malformed("x-opt-hind-mr-env is malformed"))
        });
        Ok((event, envelope.transpose()?))
    }

    /// `None` for a message.
    fn command(&self, sections: &Sections<'_>) -> Result<Option<Message>, Malformed> {
        if !is_command(sections) {
            return Ok(None);
        }
        let of = Annotations::of(sections.message_annotations.as_ref());
        // A replaced message (3) is removed like an acknowledged one.
        let reason = of
            .reason
            .as_ref()
            .and_then(integer)
            .filter(|it| matches!(it, 1 | 2));
        let is_meant = |it: &&(Action, &str, i8)| {
            of.event == Some(Value::Symbol(it.1)) && i64::from(it.2) == reason.unwrap_or(0)
        };
        let known = COMMANDS.iter().find(is_meant);
        let mut event = self.event(
            known
                .ok_or(malformed(
                    "x-opt-amq-mr-ev-type is not a command of a mirror",
                ))?
                .0,
            &of,
        )?;
        match of.queue {
            Some(Value::String(queue)) => event.queues.push(queue),
            _ if event.action.is_removal() || event.action == Action::DeleteQueue => {
                return Err(malformed(
                    "a mirror's command lacks the queue's name in x-opt-amq-mr-qu",
                ));
            }
            _ => {}
        }
        let number = of.id.as_ref().and_then(integer).unwrap_or(0);
        let (id, body) = match (event.action.is_removal(), sections.body) {
            (true, Body::Value(Value::Long(id))) => (id, &[][..]),
            (true, _) => return Err(malformed("the body of a mirror's postAck is not a long")),
            (false, Body::Value(Value::String(text))) => (number, text.as_bytes()),
            (false, Body::Value(Value::Binary(bytes))) if event.dialect() > Dialect::Artemis => {
                (number, bytes)
            }
            (false, _) => return Err(malformed("the body of a mirror's command is not a string")),
        };
        event.id = id.cast_unsigned();
        let body = Bytes::copy_from_slice(body);
        let owner = |name| match sections.message_annotations?.get(name)? {
            Value::String(user) => Some(user),
            _ => None,
        };
        Ok(Some(match event.action {
            Action::Session => {
                event.command_with_owners(&self.address, body, SESSION_OWNERS.map(owner))
            }
            _ => event.command(&self.address, body),
        }))
    }
}

/// A producer may give a message any message annotation, but only the source sets delivery annotations. So a client of the
/// source cannot pass its message off as a command.
fn is_command(sections: &Sections<'_>) -> bool {
    let has = |map: Option<Map<'_>>, name| map.is_some_and(|it| it.get(name).is_some());
    !has(sections.delivery_annotations, ID) && has(sections.message_annotations, EVENT)
}
