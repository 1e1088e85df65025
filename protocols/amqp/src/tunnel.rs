// SPDX-License-Identifier: Apache-2.0
//! Core tunnelling: between brokers, a message that did not arrive over AMQP travels in its Core encoding (manual, chapter
//! Broker Connections).
//!
//! Such a delivery has a `message-format` of its own, optional delivery annotations, and `data` sections whose content only
//! [`Tunnelling`] understands. The link's sender desires [`CAPABILITY`], and its receiver offers it.

pub(crate) mod arriving;

use std::sync::Arc;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::address::routing_type::RoutingType;
use hind_model::message::Message;
use hind_model::protocol::{Scratch, Tunnelling, Untunnelled};

use crate::codec::{Body, BodyHead, Malformed, Sections, Symbols};
use crate::convert::{InvalidMessage, Target};
use crate::payload::Payload;
use arriving::Arriving;

/// The link capability.
pub(crate) const CAPABILITY: &str = "AMQ_CORE_MESSAGE_TUNNELING";
/// The `message-format` of a message in one section.
pub(crate) const WHOLE: u32 = 0x468c_0100;
/// The `message-format` of a large message: a section with its headers and properties, then those of its body.
pub(crate) const LARGE: u32 = 0x468c_0200;
/// The bytes that [`section_head`] appends.
pub(crate) const SECTION_HEAD: usize = 8;

/// A tunnelled delivery that cannot be decoded.
const MALFORMED: InvalidMessage = InvalidMessage::Malformed(Malformed::encoding(
    "AMQP 2.7.5 message-format",
    "the data sections of a tunnelled message do not hold a Core message",
));

/// Set on a link whose two ends have agreed on tunnelling.
pub(crate) type Tunnel = Option<&'static dyn Tunnelling>;

/// What it takes to decode one tunnelled delivery.
#[derive(Clone, Copy)]
pub(crate) struct Decoder {
    pub tunnelling: &'static dyn Tunnelling,
    /// Its `message-format`: [`WHOLE`] or [`LARGE`].
    pub format: u32,
}

/// The capabilities by which this end asks for a tunnel, or agrees to it.
pub(crate) fn capabilities(tunnel: Tunnel) -> Symbols<'static> {
    Symbols(Vec::from_iter(tunnel.map(|_| CAPABILITY)))
}

/// Appends the start of a `data` section with `length` bytes of content.
pub(crate) fn section_head(length: usize, out: &mut BytesMut) {
    out.put_slice(&[0, 0x53, 0x75, 0xb0]);
    out.put_u32(u32::try_from(length).expect("a head and a part of a body are far below 4 GiB"));
}

/// Converts a complete tunnelled message. Also returns the routing type that its sender asks for.
///
/// Its delivery annotations are read like those of any message, with [`Sections`].
///
/// # Errors
/// The message is malformed or has no address.
pub(crate) fn message(
    decoder: Decoder,
    encoded: Payload<'_>,
    target: &Target,
    scratch: &mut Scratch,
) -> Result<(Arc<Message>, Option<RoutingType>), InvalidMessage> {
    let Decoder { tunnelling, format } = decoder;
    let (message, routing) = match format {
        LARGE => large_in_memory(tunnelling, encoded, target, scratch)?,
        _ => {
            let mut sections = Sections::default();
            sections.fill(&encoded)?;
            let Body::Data(section, false) = sections.body else {
                return Err(MALFORMED);
            };
            let read = tunnelling.read(&encoded.keep(section), scratch);
            let mut read = read.ok_or(MALFORMED)?;
            address(&mut read, target)?;
            read
        }
    };
    Ok((Arc::new(message), routing))
}

/// Converts a large message that has ended before its body was worth a file.
fn large_in_memory(
    tunnelling: &dyn Tunnelling,
    encoded: Payload<'_>,
    target: &Target,
    scratch: &mut Scratch,
) -> Result<Untunnelled, InvalidMessage> {
    let head = head_section(&encoded).ok_or(MALFORMED)?;
    let (head, rest) = (&encoded[head.clone()], &encoded[head.end..]);
    let mut arriving = Arriving::new(tunnelling, head, target, scratch)?;
    let mut body = BytesMut::new();
    let fits = arriving.append(encoded.keep(rest), |part| body.extend_from_slice(&part));
    if !fits || !arriving.is_whole() {
        return Err(MALFORMED);
    }
    let (mut message, routing) = arriving.finish();
    message.body = Bytes::from(body).into();
    Ok((message, routing))
}

/// Where the content of a large message's first section lies, if all of it is among these first bytes.
fn head_section(received: &[u8]) -> Option<std::ops::Range<usize>> {
    let first = BodyHead::find(received).filter(|it| it.is_data && !it.is_text)?;
    let end = (first.content).checked_add(usize::try_from(first.length).ok()?)?;
    (end <= received.len()).then_some(first.content..end)
}

/// The link's target replaces the message's own address, unless it is an anonymous relay.
fn address((message, routing): &mut Untunnelled, target: &Target) -> Result<(), InvalidMessage> {
    match target {
        Target::Node(node) => {
            message.address = Arc::clone(&node.address);
            *routing = node.routing.or(*routing);
        }
        Target::Within(node) => *routing = node.routing,
        Target::Anonymous if message.address.is_empty() => {
            return Err(InvalidMessage::MissingAddress);
        }
        Target::Anonymous => {}
    }
    Ok(())
}
