// SPDX-License-Identifier: Apache-2.0
//! The body sections of a message that was sent over another protocol [AMQP 3.2.6 to 3.2.8].
//!
//! The section follows from the message's type as in Artemis. A message that a Core client received from AMQP and sends
//! on names its former section in [`ORIGINAL_ENCODING`], and gets that section again.

use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use hind_model::message::content::{Encoding, ORIGINAL_ENCODING};
use hind_model::message::{Body, Kind, Message, Value};
use hind_model::protocol::{CoreText, Transcoder};

use crate::codec::{self, Descriptor, Encoder};
use crate::convert::core_body;
use crate::convert::core_body::streaming::{Compound, Object};
use crate::section_boundaries::SectionBoundaries;

const DATA: Descriptor<'static> = Descriptor::Code(0x75);
const SEQUENCE: Descriptor<'static> = Descriptor::Code(0x76);
const VALUE: Descriptor<'static> = Descriptor::Code(0x77);

/// Longer text or bytes are split into several data sections, in bytes. AMQP's own limit for one is 4 GiB.
const SECTION_MAX: usize = 1 << 30;

/// The parts of a message that follow the bytes that [`write()`] has appended.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Remainder<'a> {
    /// The body, if it is in memory and has not been written.
    pub body: Option<&'a Bytes>,
    /// The bytes after the body.
    pub tail: Option<&'a [u8]>,
}

impl Remainder<'_> {
    /// The length in bytes.
    pub fn len(&self) -> usize {
        self.body.map_or(0, Bytes::len) + self.tail.map_or(0, <[u8]>::len)
    }
}

/// Whether the body has to stream through a conversion: it is compressed, or lies in a file in Core's layout.
pub(crate) fn needs_conversion(message: &Message) -> bool {
    let is_plain = matches!(message.kind, Kind::Text | Kind::Bytes);
    message.original.is_none()
        && ((message.body.large().is_some() && !is_plain) || message.is_compressed())
}

/// The transcoder for a body that [`needs_conversion`].
pub(crate) fn transcoder(message: &Message) -> Option<Box<dyn Transcoder>> {
    match message.kind {
        Kind::Text | Kind::Default => Some(Box::new(CoreText::default())),
        Kind::Map => Some(Box::new(Compound::map())),
        Kind::Stream => Some(Box::new(Compound::list())),
        Kind::Object => Some(Box::new(Object::default())),
        Kind::Bytes => None,
    }
}

/// Appends the body, or the head of its section if the body follows from memory or streams.
///
/// A body that is not in memory has been converted if it [`needs_conversion`].
pub(crate) fn write<'a>(message: &'a Message, out: &mut Encoder<'_>) -> Remainder<'a> {
    let former = former_section(message);
    let was = |encoding: Encoding| former == Some(encoding as i64);
    let length = usize::try_from(message.body.len()).unwrap_or(usize::MAX);
    let inline = message.body.inline();
    let list = if was(Encoding::Sequence) {
        SEQUENCE
    } else {
        VALUE
    };
    let bytes_head = |length: usize, out: &mut Encoder<'_>| {
        let is_value = was(Encoding::Binary) && length <= SECTION_MAX;
        out.descriptor(if is_value { VALUE } else { DATA });
        out.binary_head(length.min(SECTION_MAX));
    };
    let rest = Remainder {
        body: inline,
        tail: None,
    };
    let start = out.len();
    let is_written = match (message.kind, &message.body) {
        (Kind::Default, _) if length == 0 => true,
        (Kind::Text | Kind::Bytes, _) if length == 0 && was(Encoding::Missing) => true,
        (Kind::Text, _) if was(Encoding::Data) => false,
        (Kind::Text, _) if message.is_null_text() => {
            out.descriptor(VALUE);
            out.value(&codec::Value::Null);
            true
        }
        (Kind::Text, _)
            if length <= SECTION_MAX && inline.is_none_or(|it| str::from_utf8(it).is_ok()) =>
        {
            out.descriptor(VALUE);
            out.string_head(length);
            return rest;
        }
        (Kind::Default, Body::Inline(body)) => CoreText::whole(body).is_some_and(|text| {
            out.descriptor(VALUE);
            out.string_head(text.len());
            out.encoded(&text);
            true
        }),
        (Kind::Map, _) => {
            out.descriptor(VALUE);
            inline.is_none_or(|body| core_body::core_to_map(body, out))
        }
        (Kind::Stream, _) => {
            out.descriptor(list);
            inline.is_none_or(|body| core_body::core_to_list(body, out))
        }
        (Kind::Object, Body::Inline(body)) => {
            core_body::core_to_object(body).is_some_and(|object| {
                bytes_head(object.len(), out);
                out.encoded(object);
                true
            })
        }
        _ => false,
    };
    if is_written {
        return Remainder::default();
    }
    out.truncate(start);
    bytes_head(length, out);
    rest
}

/// The value of `x-opt-jms-msg-type` [JMS mapping of AMQP].
pub(crate) fn jms_type(message: &Message) -> i8 {
    let is_text = |body: &Bytes| CoreText::is_whole(body);
    match message.kind {
        // With type 0, JMS clients of AMQP would hide the text.
        Kind::Default if message.body.inline().is_some_and(is_text) => 5,
        Kind::Default => 0,
        Kind::Object => 1,
        Kind::Map => 2,
        Kind::Bytes => 3,
        Kind::Stream => 4,
        Kind::Text => 5,
    }
}

/// The number in [`ORIGINAL_ENCODING`]. A STOMP client sends it as text.
fn former_section(message: &Message) -> Option<i64> {
    match message.properties.get(ORIGINAL_ENCODING)? {
        Value::Text(number) => number.parse().ok(),
        number => number.as_integer(),
    }
}

/// The section boundaries of a streamed body: the length of each part but the last, and the bytes that follow that part.
pub(crate) fn boundaries(message: &Message) -> VecDeque<(u64, Bytes)> {
    if let Some(original) = &message.original {
        return SectionBoundaries::read(original.section_boundaries());
    }
    let mut boundaries = VecDeque::new();
    let mut left = match message.kind {
        Kind::Map | Kind::Stream => 0,
        _ => message.body.len(),
    };
    while left > SECTION_MAX as u64 {
        left -= SECTION_MAX as u64;
        let next = left.min(SECTION_MAX as u64) as usize;
        let mut head = BytesMut::new();
        let mut out = Encoder::new(&mut head);
        out.descriptor(DATA);
        out.binary_head(next);
        boundaries.push_back((SECTION_MAX as u64, head.freeze()));
    }
    boundaries
}
