// SPDX-License-Identifier: Apache-2.0
//! What the machine of a link tells the engine about a message from another site.

use bytes::{BufMut, BytesMut};

use super::TransferName;
use crate::message::properties::LINK_STAMP;
use crate::message::{Message, Value};
use crate::value::core::{Cursor, put_block};

/// The content of the forwarding header [`LINK_STAMP`]. It is never stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct LinkStamp<'a> {
    /// The other site's node id.
    pub node: &'a str,
    /// The queue or address there; empty if all links to the message's address count as one.
    pub source: &'a str,
    /// It is the same when the other site sends the message again; empty if the message has no such id.
    pub id: &'a [u8],
    /// Its failed deliveries at the other site.
    pub attempts: u32,
    /// Its name, if the other site names its transfers.
    pub name: Option<TransferName>,
}

impl<'a> LinkStamp<'a> {
    /// The longest id, in bytes.
    pub const ID_MAX: usize = 256;

    /// The stamp of a message.
    pub fn of(message: &'a Message) -> Option<Self> {
        let Value::Bytes(bytes) = message.properties.get(LINK_STAMP)? else {
            return None;
        };
        let mut from = Cursor::new(bytes);
        let mut text = || str::from_utf8(from.block().ok()?).ok();
        let (node, source) = (text()?, text()?);
        let id = from.block().ok().filter(|it| it.len() <= Self::ID_MAX)?;
        Some(Self {
            node,
            source,
            id,
            attempts: from.u32().ok()?,
            name: from
                .take(TransferName::LENGTH)
                .ok()
                .and_then(TransferName::read),
        })
    }

    /// Stamps a message, unless there is nothing to tell. `buffer` is empty.
    pub fn put(self, message: &mut Message, buffer: &mut BytesMut) {
        if self.id.is_empty() && self.attempts == 0 {
            return;
        }
        for block in [self.node.as_bytes(), self.source.as_bytes(), self.id] {
            put_block(block, buffer);
        }
        buffer.put_u32(self.attempts);
        if let Some(name) = self.name {
            buffer.put_slice(&name.to_bytes());
        }
        let mut properties = message.properties.without(&[LINK_STAMP]);
        properties.push(LINK_STAMP, Value::Bytes(buffer));
        message.properties = properties.finish();
    }
}
