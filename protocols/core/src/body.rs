// SPDX-License-Identifier: Apache-2.0
//! The body of a message for a Core consumer, with the type and the properties that describe it.

use bytes::Bytes;
use hind_model::message::content::LARGE_SIZE;
use hind_model::message::properties::TEXT_IS_NULL;
use hind_model::message::{Kind, Message, Value};

use crate::codec::text_body;
use crate::convert::is_compressed;

/// What the head of a message states about its body.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Description {
    pub kind: Kind,
    /// The value of [`LARGE_SIZE`], if the broker sets it.
    large_size: Option<i64>,
}

impl Description {
    /// For a body that is sent in parts, of which the client's application reads `size` bytes.
    ///
    /// A JMS client takes the length of such a body from [`LARGE_SIZE`] and fails without it. A value that the message
    /// carries may stem from another body, so it is kept only if it is the inflated length of a compressed one.
    pub fn large(message: &Message, kind: Kind, size: i64) -> Self {
        let is_kept = is_compressed(message) && !lacks_inflated_size(message);
        Self {
            kind,
            large_size: (!is_kept).then_some(size),
        }
    }

    /// Whether it states the size of a large body.
    pub fn is_large(self) -> bool {
        self.large_size.is_some()
    }

    /// The given properties of the message, with those that describe the body corrected.
    pub fn amend<'a>(
        self,
        message: &'a Message,
        properties: impl Iterator<Item = (&'a str, Value<'a>)>,
    ) -> impl Iterator<Item = (&'a str, Value<'a>)> {
        let size = self.large_size.map(|size| (LARGE_SIZE, Value::Long(size)));
        let encoding: Option<(&'a str, Value<'a>)> = message.original_encoding();
        properties
            .filter(move |(name, _)| {
                *name != TEXT_IS_NULL && !(size.is_some() && *name == LARGE_SIZE)
            })
            .chain(size)
            .chain(encoding)
    }
}

/// Whether the body is compressed, and [`LARGE_SIZE`] does not state its inflated length.
///
/// Artemis's `data imp`, and Hind's up to 0.2.0, replace that length with the compressed one.
pub(crate) fn lacks_inflated_size(message: &Message) -> bool {
    let stated = || message.properties.get(LARGE_SIZE)?.as_integer();
    is_compressed(message) && stated().is_none_or(|it| it.cast_unsigned() == message.body.len())
}

/// Encodes a body that is in memory according to the message's type.
pub(crate) fn inline(message: &Message) -> (Description, Bytes) {
    let kind = message.jms_kind();
    let body = match message.jms_body().inline() {
        None => Bytes::new(),
        Some(body) if kind != Kind::Text || is_compressed(message) => body.clone(),
        Some(_) if message.is_null_text() => text_body(None),
        Some(text) => text_body(Some(&String::from_utf8_lossy(text))),
    };
    let large_size = None;
    (Description { kind, large_size }, body)
}
