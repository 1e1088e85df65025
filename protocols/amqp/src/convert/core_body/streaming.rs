// SPDX-License-Identifier: Apache-2.0
//! Converts large or compressed map, stream and object bodies from Core's layout to AMQP while they stream.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use hind_model::message::Kind;
use hind_model::protocol::{Measured, Transcoder, Utf16Decoder};

use super::{BYTES, Layout, NO_OBJECT, TEXT, read_array, read_length, text};
use crate::codec::{Encoder, Value};

/// Longer texts and byte arrays are converted part by part; shorter ones are collected first. In bytes.
const LONG: usize = 64 * 1024;
/// No item that is collected is longer, with its tag and lengths.
const COLLECTED_MAX: usize = LONG + 16;
/// The constructor, size and count before the items of a wide map or list, in bytes [AMQP 1.6.22, 1.6.23].
const COMPOUND_HEAD: u64 = 9;

/// Converts the body of a map message to an AMQP map, or that of a stream message to a list.
///
/// It holds at most one part and one short item, and four bytes for each long text.
#[derive(Debug)]
pub(crate) struct Compound {
    layout: Layout,
    pass: Pass,
    /// The UTF-8 length of each long text. The first pass finds them, and the second writes them before the texts.
    text_lengths: Vec<u32>,
    is_measured: bool,
    /// The head of the map or list, from the end of the first pass until it is written.
    head: BytesMut,
}

/// The progress of one pass.
#[derive(Debug, Default)]
struct Pass {
    /// The beginning of an item whose end has not arrived.
    pending: BytesMut,
    /// The long item in progress.
    long: Option<Long>,
    long_texts: usize,
    /// The number of keys and values in a map, once its count has been read.
    expected: Option<u64>,
    /// Items begun.
    count: u64,
    /// Bytes written.
    size: u64,
}

/// The remainder of a long item.
#[derive(Debug)]
enum Long {
    Bytes(usize),
    Text(Utf16Decoder),
}

impl Compound {
    pub fn map() -> Self {
        Self::new(Layout::Map)
    }

    pub fn list() -> Self {
        Self::new(Layout::Stream)
    }

    fn new(layout: Layout) -> Self {
        Self {
            layout,
            pass: Pass::default(),
            text_lengths: Vec::new(),
            is_measured: false,
            head: BytesMut::new(),
        }
    }

    /// Appends what the next part completes. `false`: the body is malformed, or too long for AMQP.
    fn push(&mut self, part: &[u8], out: &mut BytesMut) -> bool {
        let mut pending = std::mem::take(&mut self.pass.pending);
        pending.extend_from_slice(part);
        let (mut rest, start) = (&pending[..], out.len());
        while !rest.is_empty() {
            let mut from = rest;
            if self.pass.long.is_some() {
                self.continue_long(&mut from, out);
            } else if self.pass.expected == Some(self.pass.count) {
                // Artemis's clients ignore what follows a map.
                from = &[];
            } else if self.item(&mut from, out).is_none() {
                break;
            }
            rest = from;
        }
        pending.advance(pending.len() - rest.len());
        self.pass.pending = pending;
        self.pass.size += (out.len() - start) as u64;
        self.pass.pending.len() <= COLLECTED_MAX
            && self.pass.size + COMPOUND_HEAD <= u64::from(u32::MAX)
    }

    /// Converts the next short item, or begins a long one. `None` and nothing appended: it is incomplete or malformed.
    fn item(&mut self, from: &mut &[u8], out: &mut BytesMut) -> Option<()> {
        if self.layout == Layout::Map && self.pass.expected.is_none() {
            let is_empty = read_array(from)? == [0];
            let entries = if is_empty { 0 } else { read_length(from)? };
            self.pass.expected = Some(2 * entries as u64);
            return Some(());
        }
        let is_key = self.layout == Layout::Map && self.pass.count.is_multiple_of(2);
        let mut ahead = *from;
        if let Some(long) = self.long_item(is_key, &mut ahead) {
            *from = ahead;
            self.begin_long(long, out);
        } else if is_key {
            Encoder::new(out).value(&Value::String(&text::read_simple(from)?));
        } else {
            self.layout.read(from, &mut Encoder::new(out))?;
        }
        self.pass.count += 1;
        Some(())
    }

    /// Reads the tag and length of the next item if that is a long one.
    fn long_item(&self, is_key: bool, from: &mut &[u8]) -> Option<Long> {
        let [tag] = if is_key { [TEXT] } else { read_array(from)? };
        if tag == TEXT
            && self.layout == Layout::Stream
            && (read_array(from)? == [0] || read_length(from)? < text::SIMPLE_FROM)
        {
            return None;
        }
        let length = read_length(from).filter(|length| *length > LONG)?;
        match tag {
            BYTES => Some(Long::Bytes(length)),
            TEXT if length.is_multiple_of(2) => Some(Long::Text(Utf16Decoder::new(length as u64))),
            _ => None,
        }
    }

    fn begin_long(&mut self, long: Long, out: &mut BytesMut) {
        if let Long::Bytes(length) = long {
            Encoder::new(out).binary_head(length);
        } else {
            if !self.is_measured {
                self.text_lengths.push(0);
            }
            out.put_u8(0xb1);
            out.put_u32(self.text_lengths[self.pass.long_texts]);
            self.pass.long_texts += 1;
        }
        self.pass.long = Some(long);
    }

    fn continue_long(&mut self, from: &mut &[u8], out: &mut BytesMut) {
        self.pass.long.take_if(|long| match long {
            Long::Bytes(left) => {
                let taken = from.len().min(*left);
                out.put_slice(&from[..taken]);
                from.advance(taken);
                *left -= taken;
                *left == 0
            }
            Long::Text(decoder) => {
                let text = decoder.decode(from);
                out.put_slice(text.as_bytes());
                if !self.is_measured {
                    // Below 2 GiB of UTF-16 give less than 3 GiB of UTF-8.
                    self.text_lengths[self.pass.long_texts - 1] += text.len() as u32;
                }
                decoder.is_done()
            }
        });
    }
}

impl Transcoder for Compound {
    fn measure(&mut self, part: &[u8]) -> bool {
        self.push(part, &mut BytesMut::new())
    }

    fn rewind(&mut self) -> Option<Measured> {
        let pass = std::mem::take(&mut self.pass);
        let (kind, constructor, has_all) = match self.layout {
            Layout::Map => (Kind::Map, 0xd1, pass.expected == Some(pass.count)),
            Layout::Stream => (Kind::Stream, 0xd0, true),
        };
        if !has_all || !pass.pending.is_empty() || pass.long.is_some() {
            return None;
        }
        self.is_measured = true;
        self.head.put_u8(constructor);
        // The size includes the count.
        self.head.put_u32(u32::try_from(4 + pass.size).ok()?);
        self.head.put_u32(u32::try_from(pass.count).ok()?);
        Some(Measured {
            kind,
            length: COMPOUND_HEAD + pass.size,
            is_null: false,
        })
    }

    fn convert(&mut self, part: Bytes) -> Bytes {
        let mut out = std::mem::take(&mut self.head);
        let is_valid = self.push(&part, &mut out);
        debug_assert!(is_valid, "the first pass has read the same bytes");
        out.freeze()
    }
}

/// Converts the body of an object message to the serialised object, which follows its length there.
#[derive(Debug, Default)]
pub(crate) struct Object {
    head: Vec<u8>,
    /// Bytes of the object that have been passed on.
    passed: u64,
    /// The first pass has found no object.
    is_null: bool,
}

impl Object {
    fn length(&self) -> Option<u64> {
        read_length(&mut &self.head[..]).map(|length| length as u64)
    }

    /// The range of the next part that belongs to the object.
    fn push(&mut self, part: &[u8]) -> std::ops::Range<usize> {
        let start = part.len().min(4 - self.head.len());
        self.head.extend_from_slice(&part[..start]);
        let left = self.length().unwrap_or(0) - self.passed;
        let taken = left.min((part.len() - start) as u64);
        self.passed += taken;
        start..start + taken as usize
    }
}

impl Transcoder for Object {
    fn measure(&mut self, part: &[u8]) -> bool {
        self.push(part);
        true
    }

    fn rewind(&mut self) -> Option<Measured> {
        let first = std::mem::take(self);
        self.is_null = first.passed == 0;
        let is_whole = first.head.is_empty() || first.length() == Some(first.passed);
        is_whole.then_some(Measured {
            kind: Kind::Object,
            length: match self.is_null {
                true => NO_OBJECT.len() as u64,
                false => first.passed,
            },
            is_null: false,
        })
    }

    fn convert(&mut self, part: Bytes) -> Bytes {
        if std::mem::take(&mut self.is_null) {
            return Bytes::from_static(NO_OBJECT);
        }
        part.slice(self.push(&part))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{Items, Map};
    use crate::convert::core_body::{
        core_to_list, core_to_map, core_to_object, list_to_core, map_to_core,
    };

    /// Runs both passes over a body in parts of `size` bytes.
    fn streamed(mut transcoder: impl Transcoder, body: &[u8], size: usize) -> Option<Vec<u8>> {
        let parts = || body.chunks(size).chain([&[][..]]);
        let is_valid = parts().all(|part| transcoder.measure(part));
        let measured = transcoder.rewind().filter(|_| is_valid)?;
        let parts = parts().map(|part| transcoder.convert(Bytes::copy_from_slice(part)));
        let converted = parts.collect::<Vec<_>>().concat();
        assert_eq!(converted.len() as u64, measured.length);
        Some(converted)
    }

    /// The count and the encoded items of a map or list, whatever the width of its head.
    fn contents(encoded: &[u8]) -> (usize, Vec<u8>) {
        match Value::read(encoded) {
            Ok(Value::Map(Map(items)) | Value::List(items)) => (items.count, items.encoded.into()),
            other => panic!("{other:?}"),
        }
    }

    /// The body converts in parts as it does in memory, or is rejected by both.
    fn assert_same(layout: Layout, body: &[u8], size: usize) {
        let mut whole = BytesMut::new();
        let is_valid = match layout {
            Layout::Map => core_to_map(body, &mut Encoder::new(&mut whole)),
            Layout::Stream => core_to_list(body, &mut Encoder::new(&mut whole)),
        };
        let streamed = streamed(Compound::new(layout), body, size);
        assert!(
            streamed.as_deref().map(contents) == is_valid.then(|| contents(&whole)),
            "{layout:?} of {} bytes in parts of {size}",
            body.len()
        );
    }

    fn bodies(values: &[Value<'_>]) -> [(Layout, Bytes); 2] {
        let mut encoded = BytesMut::new();
        for value in values {
            Encoder::new(&mut encoded).value(value);
        }
        let items = Items {
            count: values.len(),
            encoded: &encoded,
        };
        [
            (Layout::Map, map_to_core(&Map(items)).expect("a map")),
            (Layout::Stream, list_to_core(&items).expect("a list")),
        ]
    }

    #[test]
    fn long_and_short_items_convert_in_parts_as_in_memory() {
        let (long, longest_short) = ("ü𝄞a".repeat(LONG / 7), "€".repeat(LONG / 2));
        let (bytes, modified) = (vec![7; LONG + 1], "€".repeat(4094));
        let values = [
            [Value::String(&long), Value::Binary(&bytes)],
            [Value::String("null"), Value::Null],
            [Value::String(&modified), Value::String(&long)],
            [Value::String(&longest_short), Value::Binary(&bytes[1..])],
            [Value::String("int"), Value::Int(-7)],
        ];
        for (layout, body) in bodies(values.as_flattened()) {
            for size in [4099, LONG, body.len()] {
                assert_same(layout, &body, size);
                assert_same(layout, &body[..LONG + 10], size);
            }
        }
        for (layout, body) in bodies(&[]) {
            assert_same(layout, &body, 1);
        }
    }

    #[test]
    fn a_cut_or_changed_body_converts_in_parts_as_in_memory() {
        let values = [
            [Value::String("a"), Value::Binary(b"bytes")],
            [Value::String("a longer key"), Value::Null],
            [Value::String("𝄞"), Value::Double(0.5)],
        ];
        for (layout, body) in bodies(values.as_flattened()) {
            for at in 0..body.len() {
                assert_same(layout, &body[..at], 1 + at % 5);
                for byte in [0, 1, BYTES, TEXT, 0x7f, 0xff] {
                    let mut changed = body.to_vec();
                    changed[at] = byte;
                    assert_same(layout, &changed, 1 + at % 5);
                }
            }
        }
    }

    #[test]
    fn a_malformed_body_is_rejected_before_it_fills_the_memory() {
        let mut list = Compound::list();
        assert!(list.measure(&[0xff; LONG]));
        assert!(!list.measure(&[0xff; LONG]));
    }

    #[test]
    fn an_object_converts_in_parts_as_in_memory() {
        for body in [&b"\0\0\0\x03abc-"[..], b"\0\0\0\0-", b"\xff\0\0\0-"] {
            for end in 0..=body.len() {
                for size in 1..=5 {
                    let streamed = streamed(Object::default(), &body[..end], size);
                    assert_eq!(streamed.as_deref(), core_to_object(&body[..end]));
                }
            }
        }
    }
}
