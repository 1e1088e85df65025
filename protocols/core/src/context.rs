// SPDX-License-Identifier: Apache-2.0
//! Per-call context of a session's packet and event handlers.

use bytes::BytesMut;
use hind_model::command::Command;
use hind_model::id::Ticket;
use hind_model::protocol::{Close, Embedding, Outbound, Segments};
use hind_model::time::Now;

use crate::channel::{Channel, SentFrame, is_confirmable};
use crate::codec::{Dialect, Packet, Splice, Version};
use crate::hornetq;
use crate::options::{Name, Options};
use crate::requests::Requests;
use crate::response::Expected;

/// The limit of a session's resend cache, in bytes. A client confirms packets whenever its confirmation window is full.
const RESEND_CACHE_MAX: usize = 256 * 1024 * 1024;

/// The connection's state and output buffers, as a session's handler needs them.
pub(crate) struct Context<'a> {
    pub options: &'a Options,
    pub embedding: Option<&'a dyn Embedding>,
    pub dialect: Dialect,
    pub version: Version,
    /// The time of the last input.
    pub now: Now,
    pub requests: &'a mut Requests<Expected>,
    pub out: &'a mut Outbound,
}

impl Context<'_> {
    /// Splits a client's name of an address or queue into prefix and bare name. For clients before Artemis 2, a `jms.` prefix
    /// gives the routing type even if the acceptor has no such prefix.
    pub fn name<'n>(&self, name: &'n str) -> Name<'n> {
        let mut name = self.options.name(name);
        if name.routing.is_none() && self.version <= Version::LAST_OF_TWO_ENDS {
            name.routing = hornetq::routing(name.bare);
        }
        name
    }

    /// Appends a command for the engine.
    pub fn submit(&mut self, command: Command) {
        self.out.commands.push(command);
    }

    /// Registers a request; `expected` determines the response to the engine's reply.
    pub fn ticket(&mut self, channel: &Channel, expected: Expected) -> Ticket {
        self.requests.open(number(channel), expected)
    }

    /// Like [`Context::ticket`], for a request that may stay open indefinitely and must not delay confirmations.
    pub fn unordered_ticket(&mut self, channel: &Channel, expected: Expected) -> Ticket {
        self.requests.open_unordered(number(channel), expected)
    }

    /// Sends a packet on a session's channel, and keeps it for resending if the session can be reattached. Returns the
    /// size of the frame, in bytes.
    pub fn send(&mut self, channel: &mut Channel, packet: &Packet) -> usize {
        if !channel.is_resumable() || !is_confirmable(packet) {
            return match channel.is_detached() {
                true => 0,
                false => send_packet(packet, channel.id(), self.version, self.out),
            };
        }
        let mut buffer = BytesMut::new();
        let frame = SentFrame::of(
            packet,
            channel.id(),
            self.version,
            Segments::SHARED,
            &mut buffer,
        );
        if !channel.is_detached() {
            frame
                .pieces()
                .for_each(|piece| self.out.bytes.payload(piece));
        }
        let size = frame.size();
        channel.sent(packet, frame);
        if channel.kept_bytes() > RESEND_CACHE_MAX {
            let why = format!(
                "the client has left more than {RESEND_CACHE_MAX} bytes unconfirmed on channel {}; lower its confirmationWindowSize",
                channel.id()
            );
            self.out.close = Some(Close::Refused(why));
        }
        size
    }
}

/// The number of a session, which is the id of its channel.
pub(crate) fn number(channel: &Channel) -> u32 {
    u32::try_from(channel.id()).expect("checked when the session was created")
}

/// Sends a packet, and returns the size of its frame in bytes.
pub(crate) fn send_packet(
    packet: &Packet,
    channel: i64,
    version: Version,
    out: &mut Outbound,
) -> usize {
    write_packet(packet, channel, version, &mut out.bytes)
}

/// Like [`send_packet`], for a caller that has only the bytes of an [`Outbound`].
pub(crate) fn write_packet(
    packet: &Packet,
    channel: i64,
    version: Version,
    out: &mut Segments,
) -> usize {
    let before = out.len();
    let head = out.head();
    if let Some(Splice { at, body }) =
        packet.encode_around(channel, version, Segments::SHARED, head)
    {
        let behind = head.split_off(at);
        out.payload(&body);
        out.head().extend_from_slice(&behind);
    }
    out.len() - before
}
