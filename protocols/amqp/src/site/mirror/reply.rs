// SPDX-License-Identifier: Apache-2.0
//! What the ends of a mirror exchange beside its events: the target's replies to a comparison, and the status of both sites. Each is
//! in the properties of flow frames [AMQP 2.7.4], in as many parts as the frame size requires. A federation's [`REACH`] travels alike.

use bytes::{Bytes, BytesMut};
use hind_model::command::Command;
use hind_model::site::REACH;
use hind_model::site::SiteCommand;

use super::{Incoming, Outgoing};
use crate::codec::{Flow, Value};
use crate::context::Context;
use crate::site::Entries;

/// A part that others follow, and the last part of a reply or of a status.
const PART: &str = "hind-reply-part";
pub(crate) const REPLY: &str = "hind-reply";
pub(crate) const STATUS: &str = "hind-status";
/// The bytes of a flow frame beside the part.
const OVERHEAD: usize = 128;
/// The longest reply, in bytes. The rest of a longer one is dropped, so that the engine finds it malformed.
const REPLY_MAX: usize = 1 << 20;

/// The properties of the flow frames that carry a reply, which is not empty. `last` names its last part.
pub(crate) fn parts(
    reply: &[u8],
    last: &'static str,
    frame_size_max: usize,
) -> impl Iterator<Item = Entries> {
    let parts = reply.chunks(frame_size_max - OVERHEAD);
    let count = parts.len();
    parts.enumerate().map(move |(index, part)| {
        let mut properties = Entries::default();
        properties.symbol(
            if index + 1 < count { PART } else { last },
            Value::Binary(part),
        );
        properties
    })
}

/// Appends the part that a flow frame may have to `received`. Returns all parts, with the name of the last, when that has come.
pub(crate) fn collect(flow: &Flow<'_>, received: &mut BytesMut) -> Option<(&'static str, Bytes)> {
    let properties = flow.properties?;
    let (name, part) =
        [PART, REPLY, STATUS, REACH].into_iter().find_map(|name| {
            match properties.get(name)? {
                Value::Binary(part) => Some((name, part)),
                _ => None,
            }
        })?;
    received.extend_from_slice(&part[..part.len().min(REPLY_MAX - received.len())]);
    (name != PART).then(|| (name, std::mem::take(received).freeze()))
}

impl Outgoing {
    /// Passes the reply or the status that a flow frame completes to the engine.
    pub fn read_reply(&mut self, flow: &Flow<'_>, cx: &mut Context<'_>) {
        let command = match collect(flow, &mut self.reply) {
            Some((STATUS, status)) => SiteCommand::MirrorStatus(self.node.clone(), status),
            Some((_, reply)) => SiteCommand::MirrorReply(reply),
            None => return,
        };
        cx.submit(Command::Site(command));
    }
}

impl Incoming {
    /// Passes the status that a flow frame completes to the engine.
    pub fn read_status(&mut self, flow: &Flow<'_>, cx: &mut Context<'_>) {
        if let Some((STATUS, status)) = collect(flow, &mut self.status) {
            cx.submit(Command::Site(SiteCommand::MirrorStatus(
                self.source.clone(),
                status,
            )));
        }
    }
}
