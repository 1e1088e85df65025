// SPDX-License-Identifier: Apache-2.0
//! The replies of a mirror's target to a comparison. The link's messages go the other way, so a reply is in the properties of
//! flow frames [AMQP 2.7.4], in as many parts as the frame size requires.

use hind_model::command::Command;
use hind_model::site::SiteCommand;

use super::Outgoing;
use crate::codec::{Flow, Value};
use crate::context::Context;
use crate::site::Entries;

/// A part that others follow, and the last one.
const PART: &str = "hind-reply-part";
const LAST: &str = "hind-reply";
/// The bytes of a flow frame beside the part.
const OVERHEAD: usize = 128;
/// The longest reply, in bytes. The rest of a longer one is dropped, so that the engine finds it malformed.
const REPLY_MAX: usize = 1 << 20;

/// The properties of the flow frames that carry a reply, which is not empty.
pub(crate) fn parts(reply: &[u8], frame_size_max: usize) -> impl Iterator<Item = Entries> {
    let parts = reply.chunks(frame_size_max - OVERHEAD);
    let count = parts.len();
    parts.enumerate().map(move |(index, part)| {
        let mut properties = Entries::default();
        properties.symbol(
            if index + 1 < count { PART } else { LAST },
            Value::Binary(part),
        );
        properties
    })
}

impl Outgoing {
    /// Takes the part of a reply that a flow frame may have, and passes a complete reply to the engine.
    pub fn read_reply(&mut self, flow: &Flow<'_>, cx: &mut Context<'_>) {
        for name in [PART, LAST] {
            if let Some(Value::Binary(part)) = flow.properties.and_then(|it| it.get(name)) {
                self.reply
                    .extend_from_slice(&part[..part.len().min(REPLY_MAX - self.reply.len())]);
                if name == LAST {
                    cx.submit(Command::Site(SiteCommand::MirrorReply(
                        std::mem::take(&mut self.reply).freeze(),
                    )));
                }
            }
        }
    }
}
