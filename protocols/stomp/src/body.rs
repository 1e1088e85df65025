// SPDX-License-Identifier: Apache-2.0
//! The body of a MESSAGE frame, and whether the frame states its length.

use std::borrow::Cow;

use bytes::Bytes;
use hind_model::message::content::LARGE_SIZE;
use hind_model::message::{Body, Kind, Message};
use hind_model::protocol::{CoreText, Measured, Transcoder, Utf8Validator};

use crate::codec::Version;

/// A body as a STOMP client receives it.
#[derive(Debug)]
pub(crate) struct Content<'a> {
    pub body: Cow<'a, Body>,
    /// The frame has a `content-length` header.
    pub has_length: bool,
}

impl<'a> Content<'a> {
    /// The content of a message that has been converted if it [`needs_conversion`].
    ///
    /// A length eases parsing [1.2 §Header content-length], but clients of 1.0 take it as the sign of bytes, so their text
    /// has none unless it contains a NUL. An empty body has one only if it was sent as bytes.
    pub fn of(message: &'a Message, version: Version) -> Self {
        // As in Artemis, a string in a Core message without a type counts as text.
        let untyped = message.body.inline();
        let untyped = untyped.filter(|_| message.kind == Kind::Default);
        let text = untyped.and_then(|body| CoreText::whole(body));
        let is_untyped_text = text.is_some();
        let body = text.map_or_else(|| message.jms_body(), |text| Cow::Owned(text.into()));
        let is_plain_text = || match body.inline() {
            Some(body) => {
                (is_untyped_text || message.jms_kind() == Kind::Text)
                    && memchr::memchr(0, body).is_none()
            }
            None => message.kind == Kind::Text,
        };
        let has_length = match body.is_empty() {
            true => message.kind == Kind::Bytes,
            false => version >= Version::V1_1 || !is_plain_text(),
        };
        Self { body, has_length }
    }
}

/// Whether the body has to stream through a conversion.
pub(crate) fn needs_conversion(message: &Message, version: Version) -> bool {
    if message.is_compressed() {
        return true;
    }
    // Large text from STOMP ended at its first NUL. That of AMQP and Core has to be searched for one.
    let is_unchecked_text = || {
        (message.original.is_some() || message.properties.get(LARGE_SIZE).is_some())
            && message.jms_kind() == Kind::Text
    };
    message.body.large().is_some()
        && (message.kind == Kind::Default || (version == Version::V1_0 && is_unchecked_text()))
}

/// The transcoder for a body that [`needs_conversion`].
pub(crate) fn transcoder(message: &Message) -> Option<Box<dyn Transcoder>> {
    let is_core = match message.jms_kind() {
        Kind::Text => message.is_compressed(),
        Kind::Default => true,
        _ => return None,
    };
    Some(Box::new(Text {
        core: is_core.then(CoreText::default),
        ..Text::default()
    }))
}

/// Yields text as UTF-8, typed as bytes unless a frame without `content-length` can hold it.
#[derive(Debug, Default)]
struct Text {
    /// The decoder, if the body is in Core's encoding.
    core: Option<CoreText>,
    utf8: Utf8Validator,
    has_nul: bool,
    length: u64,
}

impl Transcoder for Text {
    fn measure(&mut self, part: &[u8]) -> bool {
        let decoded = self.core.as_mut().map(|core| core.push(part));
        let text = decoded.as_deref().unwrap_or(part);
        self.utf8.push(text);
        self.has_nul |= memchr::memchr(0, text).is_some();
        self.length += text.len() as u64;
        !self.core.as_ref().is_some_and(CoreText::is_malformed)
    }

    fn rewind(&mut self) -> Option<Measured> {
        let is_null = match &mut self.core {
            Some(core) => core.rewind()?.is_null,
            None => false,
        };
        Some(Measured {
            kind: match self.utf8.is_valid() && !self.has_nul {
                true => Kind::Text,
                false => Kind::Bytes,
            },
            length: self.length,
            is_null,
        })
    }

    fn convert(&mut self, part: Bytes) -> Bytes {
        match &mut self.core {
            Some(core) => core.push(&part),
            None => part,
        }
    }
}
