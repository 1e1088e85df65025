// SPDX-License-Identifier: Apache-2.0
//! Per-call context of a session's packet and event handlers.

use bytes::BytesMut;
use hind_model::command::Command;
use hind_model::id::Ticket;
use hind_model::protocol::{Close, Outbound, Segments};

use crate::answers::Expected;
use crate::channel::{Channel, SentFrame, is_confirmable};
use crate::codec::{Dialect, Packet, Splice, Version};
use crate::hornetq;
use crate::options::{Name, Options};
use crate::requests::Requests;

/// How much of what it has sent a session keeps to send it again, in bytes. A client confirms what it has, every time its
/// own window is full.
const KEPT_MAX: usize = 256 * 1024 * 1024;

/// The connection's state and output buffers, as a session's handler needs them.
pub(crate) struct Context<'a> {
    pub options: &'a Options,
    pub dialect: Dialect,
    pub version: Version,
    pub requests: &'a mut Requests<Expected>,
    pub out: &'a mut Outbound,
}

impl Context<'_> {
    /// What the client means by a name. Old ones say in the name itself whether it is that of a queue or of a topic.
    pub fn name<'n>(&self, name: &'n str) -> Name<'n> {
        let mut name = self.options.name(name);
        if name.routing.is_none() && self.version <= Version::LAST_OF_TWO_ENDS {
            name.routing = hornetq::routing(name.bare);
        }
        name
    }

    /// Asks something of the engine.
    pub fn ask(&mut self, command: Command) {
        self.out.commands.push(command);
    }

    /// A ticket whose answer is to be turned into what the client expects.
    pub fn ticket(&mut self, channel: &Channel, expected: Expected) -> Ticket {
        self.requests.open(number(channel), expected)
    }

    /// The same for something that may have to wait for others.
    pub fn patient_ticket(&mut self, channel: &Channel, expected: Expected) -> Ticket {
        self.requests.open_patient(number(channel), expected)
    }

    /// Sends a packet on the channel of a session; how long its frame is, in bytes.
    pub fn say(&mut self, channel: &mut Channel, packet: &Packet) -> usize {
        if !channel.is_resumable() || !is_confirmable(packet) {
            return match channel.is_away() {
                true => 0,
                false => say(packet, channel.id(), self.version, self.out),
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
        if !channel.is_away() {
            frame
                .pieces()
                .for_each(|piece| self.out.bytes.payload(piece));
        }
        let size = frame.size();
        channel.sent(packet, frame);
        if channel.kept_bytes() > KEPT_MAX {
            let why = "the client does not confirm what it receives, and wants it to be kept";
            self.out.close = Some(Close::Refused(why.to_owned()));
        }
        size
    }
}

/// By what a session is known to the engine: the number of its channel.
pub(crate) fn number(channel: &Channel) -> u32 {
    u32::try_from(channel.id()).expect("checked when the session was created")
}

/// Sends a packet; how long its frame is, in bytes.
pub(crate) fn say(packet: &Packet, channel: i64, version: Version, out: &mut Outbound) -> usize {
    let before = out.bytes.len();
    let head = out.bytes.head();
    if let Some(Splice { at, body }) =
        packet.encode_around(channel, version, Segments::SHARED, head)
    {
        let behind = head.split_off(at);
        out.bytes.payload(&body);
        out.bytes.head().extend_from_slice(&behind);
    }
    out.bytes.len() - before
}
