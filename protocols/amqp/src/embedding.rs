// SPDX-License-Identifier: Apache-2.0
//! The AMQP side of a message that a bridge forwards inside a Core message.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::Message;
use hind_model::protocol::{Changes, EmbeddedReader, Embedding};
use hind_model::settings::DivertRouting;
use hind_model::time::Now;
use hind_model::value::amqp::descriptor::{
    APPLICATION_PROPERTIES, MESSAGE_ANNOTATIONS, PROPERTIES,
};
use hind_model::value::amqp::raw;

use crate::codec::{Composite, Descriptor, Encoder, Header, Value};
use crate::convert::{self, Target, annotation, pairs};
use crate::options::Options;
use crate::terminus::Node;
use crate::upload::streamed::Streamed;
use crate::{body, delivery};

/// The [`Embedding`] for the options of the Core protocol's machines.
pub fn embedding() -> Arc<dyn Embedding> {
    Arc::new(Amqp(Arc::default()))
}

/// Decodes as an acceptor with these options would.
#[derive(Debug)]
struct Amqp(Arc<Options>);

impl Embedding for Amqp {
    fn write_head(&self, message: &Message, changes: &Changes<'_>, now: Now, out: &mut BytesMut) {
        let Some(original) = &message.original else {
            return;
        };
        let start = out.len();
        delivery::header(message, 0, now, out);
        if changes.as_delivered {
            delivery::annotations(message, original, out);
            delivery::head(message, original, out);
        } else {
            out.put_slice(original.annotations());
            out.put_slice(original.head());
        }
        if changes.routing != DivertRouting::Pass || !changes.headers.is_empty() {
            let head = out.split_off(start);
            Leading::of(&head).write_changed(changes, out);
        }
    }

    fn write_index(&self, head: &[u8], out: &mut BytesMut) {
        /// The offset of a section that the message lacks.
        const MISSING: i32 = -1;
        let leading = Leading::of(head);
        let int = |number: usize| i32::try_from(number).unwrap_or(i32::MAX);
        let offset = |section: &[u8]| match section {
            [] => MISSING,
            _ => int(section.as_ptr().addr() - head.as_ptr().addr()),
        };
        let put = |section: &[u8], out: &mut BytesMut| match section {
            [] => out.put_u8(raw::NULL),
            _ => out.put_slice(section),
        };
        out.put_i32(offset(leading.header));
        out.put_i32(int(leading.header.len()));
        put(leading.header, out);
        // The offset and the length of the delivery annotations, which are not forwarded.
        out.put_i32(MISSING);
        out.put_i32(0);
        for section in [leading.annotations, leading.properties] {
            out.put_i32(offset(section));
            put(section, out);
        }
        out.put_i32(offset(leading.application));
        out.put_i32(offset(leading.rest));
        put(leading.application, out);
    }

    fn boundaries(&self, message: &Message) -> VecDeque<(u64, Bytes)> {
        body::boundaries(message)
    }

    fn read(&self, encoded: &Bytes, address: Arc<str>, now: Now) -> Option<Message> {
        read(encoded, &target(address), &self.0, now)
    }

    fn reader(&self, address: Arc<str>, now: Now) -> Box<dyn EmbeddedReader> {
        Box::new(Reader {
            target: target(address),
            options: Arc::clone(&self.0),
            now,
            received: BytesMut::new(),
            streamed: None,
        })
    }
}

fn target(address: Arc<str>) -> Target {
    Target::Node(Node {
        address,
        routing: None,
        priority: None,
    })
}

fn read(encoded: &Bytes, target: &Target, options: &Options, now: Now) -> Option<Message> {
    let (message, _) = convert::message(encoded.into(), target, options, now).ok()?;
    Some(Arc::unwrap_or_clone(message))
}

/// The encoded sections before the body. Each is empty if the message lacks it.
pub(crate) struct Leading<'a> {
    header: &'a [u8],
    annotations: &'a [u8],
    pub properties: &'a [u8],
    pub application: &'a [u8],
    /// Everything from the body section on.
    pub rest: &'a [u8],
}

impl<'a> Leading<'a> {
    pub fn of(head: &'a [u8]) -> Self {
        let mut rest = head;
        let mut take = |wanted: u64| {
            let found = raw::split_descriptor(rest).filter(|(code, _)| *code == Some(wanted));
            let after = found.and_then(|(_, value)| raw::split(value));
            let length = after.map_or(0, |(_, after)| rest.len() - after.len());
            let section;
            (section, rest) = rest.split_at(length);
            section
        };
        Self {
            header: take(Header::CODE),
            annotations: take(MESSAGE_ANNOTATIONS),
            properties: take(PROPERTIES),
            application: take(APPLICATION_PROPERTIES),
            rest,
        }
    }

    fn write_changed(&self, changes: &Changes<'_>, out: &mut BytesMut) {
        out.put_slice(self.header);
        let routing = match changes.routing {
            DivertRouting::Pass => None,
            DivertRouting::Strip => Some((annotation::ROUTING, None)),
            DivertRouting::Set(routing) => {
                let number = Value::Byte(i8::from(routing == RoutingType::Anycast));
                Some((annotation::ROUTING, Some(number)))
            }
        };
        write_map(
            MESSAGE_ANNOTATIONS,
            self.annotations,
            routing.as_slice(),
            out,
        );
        out.put_slice(self.properties);
        let headers = changes.headers.iter();
        let headers: Vec<_> = headers
            .map(|(name, value)| (&**name, Some(Value::String(value))))
            .collect();
        write_map(APPLICATION_PROPERTIES, self.application, &headers, out);
        out.put_slice(self.rest);
    }
}

/// Appends a section that is a map, in which `changed` replaces or removes entries.
pub(crate) fn write_map(
    code: u64,
    section: &[u8],
    changed: &[(&str, Option<Value<'_>>)],
    out: &mut BytesMut,
) {
    let map = match raw::split_descriptor(section).map(|(_, map)| Value::read(map)) {
        Some(Ok(Value::Map(map))) => map,
        _ => Default::default(),
    };
    let is_changed = |name: &str| changed.iter().any(|(other, _)| *other == name);
    let added = changed
        .iter()
        .filter_map(|(name, value)| Some((*name, (*value)?)));
    if added.clone().next().is_none() && !pairs(&map).any(|(name, _)| is_changed(name)) {
        return out.put_slice(section);
    }
    let kept = pairs(&map).filter(|(name, _)| !is_changed(name));
    let entries: Vec<_> = kept.chain(added).collect();
    let mut out = Encoder::new(out);
    out.descriptor(Descriptor::Code(code));
    out.map(2 * entries.len(), |out| {
        for (name, value) in &entries {
            out.value(&match code {
                MESSAGE_ANNOTATIONS => Value::Symbol(name),
                _ => Value::String(name),
            });
            out.value(value);
        }
    });
}

/// Decodes a message that arrives in parts.
#[derive(Debug)]
struct Reader {
    target: Target,
    options: Arc<Options>,
    now: Now,
    /// All bytes so far, until the body turns out to be one that can be streamed.
    received: BytesMut,
    streamed: Option<Streamed>,
}

impl Reader {
    /// A body that begins after this many bytes is not streamed, so that the search for it is not repeated for every part.
    const SEARCHED_MAX: usize = 1 << 20;
}

impl EmbeddedReader for Reader {
    fn push(&mut self, part: Bytes, content: &mut dyn FnMut(Bytes)) -> bool {
        if let Some(streamed) = &mut self.streamed {
            return streamed.append(part, content);
        }
        let is_searched = self.received.len() < Self::SEARCHED_MAX;
        self.received.extend_from_slice(&part);
        if !is_searched {
            return true;
        }
        match Streamed::begin(&mut self.received, &self.target, &self.options, self.now) {
            Ok(Some((streamed, rest))) => {
                self.received = BytesMut::new();
                self.streamed.insert(streamed).append(rest, content)
            }
            Ok(None) => true,
            Err(_) => false,
        }
    }

    fn held(&self) -> usize {
        self.received.len() + self.streamed.as_ref().map_or(0, Streamed::held)
    }

    fn finish(self: Box<Self>) -> Option<Message> {
        match self.streamed {
            Some(streamed) => streamed.is_whole().then(|| streamed.finish()),
            None => read(
                &self.received.freeze(),
                &self.target,
                &self.options,
                self.now,
            ),
        }
    }
}
