// SPDX-License-Identifier: Apache-2.0
//! Converts the bodies of map and stream messages between OpenWire's layout and Core's, in which the engine stores them.
//!
//! ```text
//!           OpenWire                              Core
//! map       i32 count, (key, tag, value)…         0, or 1, i32 count, (key, tag, value)…
//! stream    (tag, value)…                         (tag, value)…
//! ```
//! The tags and the encodings of text differ. Bytes after a complete map are ignored, as by the clients.

use std::borrow::Cow;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use hind_model::message::Kind;
use hind_model::protocol::{Measured, Transcoder, Utf16Decoder};
use hind_model::value::core::{self, Cursor, DecodeError, Utf16, Value};

use super::value::{self, Charset};
use super::{InvalidMessage, text};
use crate::codec::primitive::{self, tag};
use crate::codec::{Malformed, modified_utf8};

/// Longer texts and byte arrays are converted part by part; shorter ones are collected first. In bytes.
const LONG: usize = 64 * 1024;
/// No item that is collected is longer, with its tag and lengths. The longest is an OpenWire key in UTF-16.
const COLLECTED_MAX: usize = 2 * LONG + 16;
const CORE_BYTES: u8 = 4;
const CORE_TEXT: u8 = 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Direction {
    ToCore,
    ToOpenWire(Charset),
}

/// Converts one body. It holds at most one part and one short item, and four bytes for each long text.
#[derive(Debug)]
pub(super) struct Compound {
    /// [`Kind::Map`] or [`Kind::Stream`].
    kind: Kind,
    direction: Direction,
    pass: Pass,
    /// The converted length of each long text. The first pass finds them, and the second writes them before the texts.
    text_lengths: Vec<u32>,
    is_measured: bool,
}

/// The progress of one pass.
#[derive(Debug, Default)]
struct Pass {
    /// The beginning of an item whose end has not arrived.
    pending: Vec<u8>,
    /// The long item in progress.
    long: Option<Long>,
    long_texts: usize,
    /// The keys and values of a map that have not begun, once its count has been read.
    items_left: Option<u64>,
    /// Bytes written.
    length: u64,
}

/// The remainder of a long item.
#[derive(Debug)]
enum Long {
    Bytes(usize),
    Utf16(Utf16Decoder),
    Modified(usize, text::Decoder),
}

impl Compound {
    pub fn to_core(kind: Kind) -> Self {
        Self::new(kind, Direction::ToCore)
    }

    /// `charset` applies to the values of a map. Those of a stream are always modified UTF-8.
    pub fn to_openwire(kind: Kind, charset: Charset) -> Self {
        let charset = match kind {
            Kind::Map => charset,
            _ => Charset::Modified,
        };
        Self::new(kind, Direction::ToOpenWire(charset))
    }

    fn new(kind: Kind, direction: Direction) -> Self {
        Self {
            kind,
            direction,
            pass: Pass::default(),
            text_lengths: Vec::new(),
            is_measured: false,
        }
    }

    /// Converts a body that is in memory.
    pub fn whole(mut self, body: &[u8]) -> Result<Bytes, InvalidMessage> {
        let converted = self.push(body)?;
        self.end_pass()?;
        match self.text_lengths.is_empty() {
            true => Ok(converted),
            false => self.push(body),
        }
    }

    /// Converts what the next part completes. In the first pass, the lengths of long texts are missing from the result.
    pub fn push(&mut self, part: &[u8]) -> Result<Bytes, InvalidMessage> {
        let mut pending = std::mem::take(&mut self.pass.pending);
        let mut rest = part;
        if !pending.is_empty() {
            pending.extend_from_slice(part);
            rest = &pending;
        }
        let mut out = BytesMut::with_capacity(2 * rest.len());
        while !rest.is_empty() {
            if self.pass.long.is_some() {
                self.continue_long(&mut rest, &mut out);
            } else if self.pass.items_left == Some(0) {
                rest = &[];
            } else {
                let mut from = Cursor::new(rest);
                match self.item(&mut from, &mut out) {
                    Ok(()) => rest = from.rest(),
                    Err(DecodeError::Truncated | DecodeError::Length(0..)) => break,
                    Err(error) => return Err(self.invalid(error)),
                }
            }
        }
        self.pass.length += out.len() as u64;
        if rest.len() > COLLECTED_MAX {
            return Err(InvalidMessage::Value);
        }
        // Both layouts state lengths as i32.
        if i32::try_from(self.pass.length).is_err() {
            return Err(InvalidMessage::TooLong(i32::MAX as u64));
        }
        self.pass.pending = rest.to_vec();
        Ok(out.freeze())
    }

    /// Ends a pass, and returns the converted length in bytes.
    pub fn end_pass(&mut self) -> Result<u64, InvalidMessage> {
        let pass = std::mem::take(&mut self.pass);
        self.is_measured = true;
        match pass.items_left.unwrap_or(0) == 0 && pass.pending.is_empty() && pass.long.is_none() {
            true => Ok(pass.length),
            false => Err(InvalidMessage::Truncated),
        }
    }

    fn invalid(&self, error: DecodeError) -> InvalidMessage {
        match (self.direction, error) {
            (Direction::ToCore, DecodeError::Tag(tag::MAP | tag::LIST)) => InvalidMessage::Nested,
            _ => InvalidMessage::Value,
        }
    }

    /// Converts the next short item, or begins a long one. Appends nothing if it fails.
    fn item(&mut self, from: &mut Cursor<'_>, out: &mut BytesMut) -> Result<(), DecodeError> {
        let items_left = self.pass.items_left;
        if self.kind == Kind::Map && items_left.is_none() {
            self.pass.items_left = Some(2 * u64::from(self.count(from, out)?));
            return Ok(());
        }
        let mut ahead = *from;
        if items_left.is_some_and(|left| left.is_multiple_of(2)) {
            self.key(from, out)?;
        } else if let Some(long) = self.read_long(&mut ahead) {
            *from = ahead;
            self.begin_long(long, out);
        } else {
            self.value(from, out)?;
        }
        self.pass.items_left = items_left.map(|left| left - 1);
        Ok(())
    }

    /// Converts the head of a map, and returns its number of entries.
    fn count(&self, from: &mut Cursor<'_>, out: &mut BytesMut) -> Result<u32, DecodeError> {
        let to_core = self.direction == Direction::ToCore;
        let has_count = to_core || from.bool()?;
        let count = match if has_count { from.i32()? } else { 0 } {
            count @ 0.. => count,
            // OpenWire's null map.
            _ if to_core => 0,
            negative => return Err(DecodeError::Length(negative)),
        };
        if to_core {
            out.put_u8(u8::from(count > 0));
        }
        if !to_core || count > 0 {
            out.put_i32(count);
        }
        Ok(count.cast_unsigned())
    }

    fn key(&self, from: &mut Cursor<'_>, out: &mut BytesMut) -> Result<(), DecodeError> {
        if self.direction == Direction::ToCore {
            let length = from.u16()?;
            core::put_simple(&modified_utf8::decode(from.take(length.into())?), out);
        } else if !value::put_key(&Utf16::read(from)?.to_text_lossy(), out) {
            return Err(DecodeError::Text);
        }
        Ok(())
    }

    fn value(&self, from: &mut Cursor<'_>, out: &mut BytesMut) -> Result<(), DecodeError> {
        let Direction::ToOpenWire(charset) = self.direction else {
            return self.value_to_core(from, out);
        };
        if self.kind == Kind::Stream && from.rest().starts_with(&[CORE_TEXT, 0]) {
            from.take(2)?;
            charset.put(&Value::<&str>::Null, out);
            return Ok(());
        }
        let value = Value::read(from, |from| match self.kind {
            Kind::Map => Utf16::read(from).map(Utf16::to_text_lossy),
            _ => from.bool().and_then(|_| core::read_java(from)),
        })?;
        charset.put(&value, out);
        Ok(())
    }

    fn value_to_core(&self, from: &mut Cursor<'_>, out: &mut BytesMut) -> Result<(), DecodeError> {
        let mut rest = from.rest();
        let first = from.u8()?;
        let value = match primitive::Value::read(&mut rest) {
            Ok(value) => value,
            Err(Malformed::Truncated) if !matches!(first, tag::MAP | tag::LIST) => {
                return Err(DecodeError::Truncated);
            }
            Err(_) => return Err(DecodeError::Tag(first)),
        };
        self.put_core(&value::to_core(&value).ok_or(DecodeError::Tag(first))?, out);
        *from = Cursor::new(rest);
        Ok(())
    }

    fn put_core(&self, value: &Value<'_, &str>, out: &mut BytesMut) {
        match (self.kind, value) {
            (Kind::Map, _) => value.put(out, |text, out| core::put_simple(text, out)),
            // A stream has a null only as a string.
            (_, Value::Null) => out.put_slice(&[CORE_TEXT, 0]),
            _ => value.put(out, |text, out| {
                out.put_u8(1);
                core::put_java(text, out);
            }),
        }
    }

    /// Reads the tag and length of the next value if that is a long one.
    fn read_long(&self, from: &mut Cursor<'_>) -> Option<Long> {
        let (to_core, first) = (self.direction == Direction::ToCore, from.u8().ok()?);
        if !to_core && first == CORE_TEXT && self.kind == Kind::Stream {
            // A long Java string is a simple string behind its number of code units.
            let is_long = from.bool().ok()? && from.i32().ok()? > (LONG / 2) as i32;
            is_long.then_some(())?;
        }
        let length = usize::try_from(from.i32().ok()?).ok();
        let length = length.filter(|length| *length > LONG)?;
        match (to_core, first) {
            (true, tag::BYTES) | (false, CORE_BYTES) => Some(Long::Bytes(length)),
            (true, tag::BIG_STRING) => Some(Long::Modified(length, text::Decoder::default())),
            (false, CORE_TEXT) if length.is_multiple_of(2) => {
                Some(Long::Utf16(Utf16Decoder::new(length as u64)))
            }
            _ => None,
        }
    }

    fn begin_long(&mut self, long: Long, out: &mut BytesMut) {
        let to_core = self.direction == Direction::ToCore;
        if let Long::Bytes(length) = long {
            out.put_u8(if to_core { CORE_BYTES } else { tag::BYTES });
            out.put_u32(length as u32);
        } else {
            if !self.is_measured {
                self.text_lengths.push(0);
            }
            let length = self.text_lengths[self.pass.long_texts];
            self.pass.long_texts += 1;
            out.put_u8(if to_core { CORE_TEXT } else { tag::BIG_STRING });
            if to_core && self.kind == Kind::Stream {
                out.put_u8(1);
                out.put_u32(length / 2);
            }
            out.put_u32(length);
        }
        self.pass.long = Some(long);
    }

    fn continue_long(&mut self, from: &mut &[u8], out: &mut BytesMut) {
        let mut take = |left: &mut usize| {
            let part = &from[..from.len().min(*left)];
            from.advance(part.len());
            *left -= part.len();
            (part, *left == 0)
        };
        let (text, is_done) = match &mut self.pass.long {
            None => return,
            Some(Long::Bytes(left)) => {
                let (part, is_done) = take(left);
                out.put_slice(part);
                self.pass.long.take_if(|_| is_done);
                return;
            }
            Some(Long::Modified(left, decoder)) => {
                let (part, is_done) = take(left);
                (decoder.push(part, is_done), is_done)
            }
            Some(Long::Utf16(decoder)) => (Cow::Owned(decoder.decode(from)), decoder.is_done()),
        };
        let start = out.len();
        match self.direction {
            Direction::ToCore => text.encode_utf16().for_each(|unit| out.put_u16_le(unit)),
            Direction::ToOpenWire(charset) => charset.put_text(&text, out),
        }
        if let Some(length) = self.text_lengths.last_mut().filter(|_| !self.is_measured) {
            *length = length.saturating_add((out.len() - start) as u32);
        }
        self.pass.long.take_if(|_| is_done);
    }
}

impl Transcoder for Compound {
    fn measure(&mut self, part: &[u8]) -> bool {
        self.push(part).is_ok()
    }

    fn rewind(&mut self) -> Option<Measured> {
        Some(Measured {
            kind: self.kind,
            length: self.end_pass().ok()?,
            is_null: false,
        })
    }

    fn convert(&mut self, part: Bytes) -> Bytes {
        self.push(&part)
            .expect("the first pass has converted the same bytes")
    }
}

#[cfg(test)]
mod tests;
