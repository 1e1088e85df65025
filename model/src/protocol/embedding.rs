// SPDX-License-Identifier: Apache-2.0
//! AMQP messages inside Core messages, as bridges forward them. The AMQP crate implements what the Core crate needs for that.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};

use crate::message::Message;
use crate::settings::DivertRouting;
use crate::time::Now;

/// Encodes and decodes messages that have an [`Original`](crate::message::Original).
///
/// The encoding is [`write_head`](Self::write_head), then the body unless the original is whole, then the original's tail.
pub trait Embedding: fmt::Debug + Send + Sync {
    /// Appends the encoding up to the content of the body.
    fn write_head(&self, message: &Message, changes: &Changes<'_>, now: Now, out: &mut BytesMut);

    /// Appends what Artemis stores beside a large message that begins with `head`: its leading sections and their offsets.
    fn write_index(&self, head: &[u8], out: &mut BytesMut);

    /// The length of each `data` section of a large body but the last, and the bytes that follow it.
    fn boundaries(&self, message: &Message) -> VecDeque<(u64, Bytes)>;

    /// Decodes a whole encoding; `None` if it is malformed. A long body is a slice of `encoded`.
    fn read(&self, encoded: &Bytes, address: Arc<str>, now: Now) -> Option<Message>;

    /// Begins to decode an encoding that arrives in parts.
    fn reader(&self, address: Arc<str>, now: Now) -> Box<dyn EmbeddedReader>;
}

/// An implementation has no state, so it equals only itself. This keeps the options that hold one comparable.
impl PartialEq for dyn Embedding {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::addr_eq(self, other)
    }
}

/// What [`Embedding::write_head`] changes in the sender's encoding.
#[derive(Clone, Copy, Debug)]
pub struct Changes<'a> {
    /// Adds what an AMQP consumer would get: the broker's annotations, and the address of a copy.
    pub as_delivered: bool,
    /// Removes, keeps or sets the annotation for the routing type.
    pub routing: DivertRouting,
    /// Application properties to set.
    pub headers: &'a [(Arc<str>, Arc<str>)],
}

/// Separates the content of a large body from the encoding around it.
pub trait EmbeddedReader: fmt::Debug + Send {
    /// Takes the next part, and passes the content in it to `content`. `false`: the encoding is malformed.
    fn push(&mut self, part: Bytes, content: &mut dyn FnMut(Bytes)) -> bool;

    /// The bytes that stay in memory. A body that cannot be streamed, such as a map, is among them.
    fn held(&self) -> usize;

    /// The message, without the content that was passed on; `None` if the encoding is malformed or incomplete.
    fn finish(self: Box<Self>) -> Option<Message>;
}
