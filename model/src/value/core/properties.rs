// SPDX-License-Identifier: Apache-2.0
//! Core's typed properties: the last part of a message's head, and the whole body of a map message.

use bytes::{Bytes, BytesMut};

use super::cursor::{Cursor, DecodeError};
use super::tagged::{Value, put_block};
use super::text::{Utf16, put_simple};
use crate::value::put::Put;

/// The minimum size of a property, in bytes: an empty name and a null.
const LEAST: usize = 5;

/// A borrowed block of typed properties, decoded on demand.
///
/// *Invariant*: every length and tag was checked by [`Properties::read`], so iterating cannot fail.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Properties<'a> {
    count: usize,
    entries: &'a [u8],
}

impl<'a> Properties<'a> {
    /// Reads a block and checks every entry.
    #[inline]
    pub fn read(from: &mut Cursor<'a>) -> Result<Self, DecodeError> {
        if !from.bool()? {
            return Ok(Self::default());
        }
        let count = from.count(LEAST)?;
        let start = from.rest();
        for _ in 0..count {
            read_entry(from)?;
        }
        let entries = &start[..start.len() - from.left()];
        Ok(Self { count, entries })
    }

    /// A view of exactly one block that [`Properties::read`] has accepted.
    #[inline]
    pub fn checked(block: &'a [u8]) -> Self {
        match block.split_first_chunk::<5>() {
            Some((&[_, a, b, c, d], entries)) => Self {
                count: u32::from_be_bytes([a, b, c, d]) as usize,
                entries,
            },
            None => Self::default(),
        }
    }

    /// The number of properties.
    #[inline]
    pub const fn len(&self) -> usize {
        self.count
    }

    /// Whether there are no properties.
    #[inline]
    pub const fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The value of the first property of that name.
    #[inline]
    pub fn get(&self, name: &str) -> Option<Value<'a>> {
        self.iter()
            .find(|(key, _)| *key == *name)
            .map(|(_, value)| value)
    }

    /// The properties in wire order. Clients give that order no meaning, but it is preserved.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = (Utf16<'a>, Value<'a>)> + use<'a> {
        let mut cursor = Cursor::new(self.entries);
        std::iter::from_fn(move || read_entry(&mut cursor).ok())
    }
}

#[inline]
fn read_entry<'a>(from: &mut Cursor<'a>) -> Result<(Utf16<'a>, Value<'a>), DecodeError> {
    Ok((Utf16::read(from)?, Value::read(from, Utf16::read)?))
}

/// Collects properties into a block.
#[derive(Clone, Debug, Default)]
pub struct PropertiesBuilder {
    count: i32,
    entries: BytesMut,
}

impl PropertiesBuilder {
    /// Appends a property, without checking for another of that name.
    #[inline]
    pub fn push(&mut self, name: &str, value: &Value<'_, &str>) {
        put_entry(name, value, &mut self.entries);
        self.count += 1;
    }

    /// Appends a property as it was read.
    pub fn copy(&mut self, name: Utf16<'_>, value: &Value<'_>) {
        put_units(&name, &mut self.entries);
        value.put(&mut self.entries, put_units);
        self.count += 1;
    }

    /// Appends a property as it was read, under another name.
    pub fn rename(&mut self, name: &str, value: &Value<'_>) {
        put_simple(name, &mut self.entries);
        value.put(&mut self.entries, put_units);
        self.count += 1;
    }

    /// Appends the block to a buffer; one without properties is a single zero.
    #[inline]
    pub fn put(&self, out: &mut BytesMut) {
        if self.count == 0 {
            out.put_u8(0);
        } else {
            out.reserve(self.encoded_len());
            out.put_u8(1);
            out.put_i32(self.count);
            out.put_slice(&self.entries);
        }
    }

    /// An upper bound on the length of the block, in bytes.
    #[inline]
    pub fn encoded_len(&self) -> usize {
        5 + self.entries.len()
    }

    /// The encoded block, which is also the body of a map message.
    pub fn finish(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(self.encoded_len());
        self.put(&mut out);
        out.freeze()
    }
}

#[inline]
fn put_entry(name: &str, value: &Value<'_, &str>, out: &mut BytesMut) {
    put_simple(name, out);
    value.put(out, |text, out| put_simple(text, out));
}

/// Appends a block of properties without the intermediate buffer of a [`PropertiesBuilder`].
#[inline]
pub fn put_properties<'a>(
    properties: impl Iterator<Item = (&'a str, Value<'a, &'a str>)>,
    out: &mut BytesMut,
) {
    let start = out.len();
    out.put_slice(&[1, 0, 0, 0, 0]);
    let mut count = 0_i32;
    for (name, value) in properties {
        put_entry(name, &value, out);
        count += 1;
    }
    if count == 0 {
        out.truncate(start);
        out.put_u8(0);
    } else {
        out[start + 1..start + 5].copy_from_slice(&count.to_be_bytes());
    }
}

#[inline]
fn put_units(text: &Utf16<'_>, out: &mut BytesMut) {
    put_block(text.as_bytes(), out);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all() -> Vec<(&'static str, Value<'static, &'static str>)> {
        vec![
            ("null", Value::Null),
            ("yes", Value::Boolean(true)),
            ("byte", Value::Byte(-1)),
            ("bytes", Value::Bytes(&[1, 2, 3])),
            ("short", Value::Short(-300)),
            ("int", Value::Int(70_000)),
            ("long", Value::Long(i64::MIN)),
            ("float", Value::Float(1.5)),
            ("double", Value::Double(-0.25)),
            ("text", Value::Text("größer")),
            ("char", Value::Char(0xd800)),
        ]
    }

    fn block() -> Bytes {
        let mut builder = PropertiesBuilder::default();
        for (name, value) in all() {
            builder.push(name, &value);
        }
        builder.finish()
    }

    #[test]
    fn every_tag_is_read_as_it_is_written() {
        let bytes = block();
        let mut cursor = Cursor::new(&bytes);
        let properties = Properties::read(&mut cursor).expect("just written");
        assert!(cursor.is_empty());
        assert_eq!(properties.len(), all().len());
        for ((name, written), (key, read)) in all().into_iter().zip(properties.iter()) {
            assert!(key == *name);
            match (written, read) {
                (Value::Text(text), Value::Text(units)) => assert!(units == *text),
                (written, read) => assert_eq!(format!("{written:?}"), format!("{read:?}")),
            }
        }
        assert_eq!(properties.get("int"), Some(Value::Int(70_000)));
        assert_eq!(properties.get("none"), None);
    }

    #[test]
    fn copied_properties_encode_to_the_same_bytes() {
        let bytes = block();
        let properties = Properties::read(&mut Cursor::new(&bytes)).expect("just written");
        let mut copy = PropertiesBuilder::default();
        for (name, value) in properties.iter() {
            copy.copy(name, &value);
        }
        assert_eq!(copy.finish(), bytes);
        let mut out = BytesMut::new();
        put_properties(all().into_iter(), &mut out);
        assert_eq!(out, bytes);
        out.clear();
        put_properties(std::iter::empty(), &mut out);
        assert_eq!(out[..], [0]);
        assert_eq!(PropertiesBuilder::default().finish()[..], [0]);
    }

    #[test]
    fn a_truncated_block_an_unknown_tag_and_an_impossible_count_are_rejected() {
        let bytes = block();
        for end in 0..bytes.len() {
            assert!(Properties::read(&mut Cursor::new(&bytes[..end])).is_err());
        }
        let unknown_tag = [1, 0, 0, 0, 1, 0, 0, 0, 0, 1];
        assert_eq!(
            Properties::read(&mut Cursor::new(&unknown_tag)),
            Err(DecodeError::Tag(1))
        );
        let many = [1, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0, 0];
        assert_eq!(
            Properties::read(&mut Cursor::new(&many)),
            Err(DecodeError::Length(i32::MAX))
        );
    }
}
