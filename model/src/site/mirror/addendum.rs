// SPDX-License-Identifier: Apache-2.0
//! What an event tells a Hind of format level 5: a list of tagged parts. Its bytes are the same in the journal and on the link.

use bytes::{BufMut, BytesMut};

use super::{Cursor, put_block};

/// What a part of an [`Addendum`] is about. The numbers are stored, and the engine defines the contents.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Part {
    /// What the site that deletes something had received from other sites.
    Seen = 1,
    /// The transaction that the event belongs to.
    Transaction = 2,
    /// The message's place in a history.
    History = 3,
    /// The message's rank among the values of its key.
    LastValue = 4,
    /// When and where the source accepted the duplicate id of the message.
    Claim = 5,
    /// The subscriptions that a source knew when it had not caught up with its target.
    Subscriptions = 6,
    /// The address and the duplicate id with which the original of a divert's copy was sent.
    SentTo = 7,
}

impl Part {
    /// Appends the part to the bytes of an addendum.
    pub fn write(self, content: &[u8], out: &mut BytesMut) {
        out.put_u8(self as u8);
        put_block(content, out);
    }
}

/// The bytes of zero or more parts. A part with an unknown tag is ignored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Addendum<'a>(pub &'a [u8]);

impl<'a> Addendum<'a> {
    /// `None` if the bytes are malformed.
    pub fn read(bytes: &'a [u8]) -> Option<Self> {
        let mut from = Cursor::new(bytes);
        while from.u8().is_ok() {
            from.block().ok()?;
        }
        Some(Self(bytes))
    }

    /// The content of a part.
    pub fn get(self, part: Part) -> Option<&'a [u8]> {
        let mut from = Cursor::new(self.0);
        loop {
            let (tag, content) = (from.u8().ok()?, from.block().ok()?);
            if tag == part as u8 {
                return Some(content);
            }
        }
    }
}
