// SPDX-License-Identifier: Apache-2.0
//! Tagged primitive values: the form of message properties, of map and stream bodies, and of the wire format options.
//!
//! A [`Map`] or [`List`] is checked once when it is parsed, and is then read in place.

use std::borrow::Cow;

use bytes::BytesMut;
use hind_model::value::put::Put;

use super::malformed::{Malformed, length};
use super::modified_utf8;

/// The deepest nesting of maps and lists.
pub const DEPTH_MAX: usize = 32;

/// From this many UTF-16 code units, Java writes a string with a 32-bit length.
const BIG_STRING_UNITS: usize = 8191;

/// The byte in front of each value.
pub mod tag {
    /// No data follows.
    pub const NULL: u8 = 0;
    /// One byte.
    pub const BOOLEAN: u8 = 1;
    /// One byte.
    pub const BYTE: u8 = 2;
    /// A UTF-16 code unit.
    pub const CHAR: u8 = 3;
    /// Two bytes.
    pub const SHORT: u8 = 4;
    /// Four bytes.
    pub const INT: u8 = 5;
    /// Eight bytes.
    pub const LONG: u8 = 6;
    /// Eight bytes.
    pub const DOUBLE: u8 = 7;
    /// Four bytes.
    pub const FLOAT: u8 = 8;
    /// A 16-bit length and modified UTF-8.
    pub const STRING: u8 = 9;
    /// A 32-bit length and the bytes.
    pub const BYTES: u8 = 10;
    /// A 32-bit count, and that many names with values.
    pub const MAP: u8 = 11;
    /// A 32-bit count, and that many values.
    pub const LIST: u8 = 12;
    /// A 32-bit length and modified UTF-8.
    pub const BIG_STRING: u8 = 13;
}

/// One primitive value.
#[derive(Clone, PartialEq, Debug)]
pub enum Value<'a> {
    /// Java's `null`.
    Null,
    /// A `boolean`.
    Bool(bool),
    /// A `byte`.
    Byte(i8),
    /// A `char`: one UTF-16 code unit.
    Char(u16),
    /// A `short`.
    Short(i16),
    /// An `int`.
    Int(i32),
    /// A `long`.
    Long(i64),
    /// A `double`.
    Double(f64),
    /// A `float`.
    Float(f32),
    /// A string of either length.
    Text(Cow<'a, str>),
    /// A `byte[]`.
    Bytes(&'a [u8]),
    /// A nested map.
    Map(Map<'a>),
    /// A nested list.
    List(List<'a>),
}

impl<'a> Value<'a> {
    /// Takes one tagged value off the front of `input`. A stream body is a sequence of them.
    ///
    /// # Errors
    /// The value is truncated, nested too deeply, or has an unknown tag or a negative length.
    pub fn read(input: &mut &'a [u8]) -> Result<Self, Malformed> {
        let [tag] = array(input)?;
        Ok(match tag {
            tag::NULL => Self::Null,
            tag::BOOLEAN => Self::Bool(array(input)? != [0]),
            tag::BYTE => Self::Byte(i8::from_be_bytes(array(input)?)),
            tag::CHAR => Self::Char(u16::from_be_bytes(array(input)?)),
            tag::SHORT => Self::Short(i16::from_be_bytes(array(input)?)),
            tag::INT => Self::Int(i32::from_be_bytes(array(input)?)),
            tag::LONG => Self::Long(i64::from_be_bytes(array(input)?)),
            tag::DOUBLE => Self::Double(f64::from_be_bytes(array(input)?)),
            tag::FLOAT => Self::Float(f32::from_be_bytes(array(input)?)),
            tag::STRING => Self::Text(modified_utf8::decode(short_bytes(input)?)),
            tag::BIG_STRING => Self::Text(modified_utf8::decode(long_bytes(input)?)),
            tag::BYTES => Self::Bytes(long_bytes(input)?),
            tag::MAP => Self::Map(Map(Elements::read(input, true, 1)?)),
            tag::LIST => Self::List(List(Elements::read(input, false, 1)?)),
            _ => return Err(Malformed::Tag(tag)),
        })
    }

    /// Appends the tag and the value.
    pub fn write(&self, out: &mut BytesMut) {
        let mut put = |tag: u8, bytes: &[u8]| {
            out.put_u8(tag);
            out.extend_from_slice(bytes);
        };
        match self {
            Self::Null => put(tag::NULL, &[]),
            Self::Bool(value) => put(tag::BOOLEAN, &[u8::from(*value)]),
            Self::Byte(value) => put(tag::BYTE, &value.to_be_bytes()),
            Self::Char(value) => put(tag::CHAR, &value.to_be_bytes()),
            Self::Short(value) => put(tag::SHORT, &value.to_be_bytes()),
            Self::Int(value) => put(tag::INT, &value.to_be_bytes()),
            Self::Long(value) => put(tag::LONG, &value.to_be_bytes()),
            Self::Double(value) => put(tag::DOUBLE, &value.to_be_bytes()),
            Self::Float(value) => put(tag::FLOAT, &value.to_be_bytes()),
            Self::Text(text) => write_text(text, out),
            Self::Bytes(bytes) => write_counted(tag::BYTES, bytes.len(), bytes, out),
            Self::Map(Map(map)) => write_counted(tag::MAP, map.count, map.bytes, out),
            Self::List(List(list)) => write_counted(tag::LIST, list.count, list.bytes, out),
        }
    }
}

fn write_text(text: &str, out: &mut BytesMut) {
    if text.len() < BIG_STRING_UNITS || text.encode_utf16().nth(BIG_STRING_UNITS - 1).is_none() {
        out.put_u8(tag::STRING);
        modified_utf8::encode_short(text, u16::MAX, out);
    } else {
        out.put_u8(tag::BIG_STRING);
        out.put_u32(modified_utf8::encoded_len(text) as u32);
        modified_utf8::encode(text, out);
    }
}

fn write_counted(tag: u8, count: usize, bytes: &[u8], out: &mut BytesMut) {
    out.put_u8(tag);
    out.put_u32(count as u32);
    out.extend_from_slice(bytes);
}

/// A valid encoded map from names to values.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Map<'a>(Elements<'a>);

impl<'a> Map<'a> {
    /// Checks a count and its entries. A null map is empty, and bytes after the last entry are ignored.
    ///
    /// # Errors
    /// As for [`Value::read`].
    pub fn parse(mut bytes: &'a [u8]) -> Result<Self, Malformed> {
        Elements::read(&mut bytes, true, 1).map(Self)
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.0.count
    }

    /// Whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.0.count == 0
    }

    /// The entries in wire order.
    pub fn iter(&self) -> impl Iterator<Item = (Cow<'a, str>, Value<'a>)> + Clone + use<'a> {
        let mut rest = self.0.bytes;
        std::iter::from_fn(move || {
            let name = modified_utf8::decode(short_bytes(&mut rest).ok()?);
            Some((name, Value::read(&mut rest).ok()?))
        })
    }
}

/// A valid encoded list of values.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct List<'a>(Elements<'a>);

impl<'a> List<'a> {
    /// Checks a count and its values.
    ///
    /// # Errors
    /// As for [`Value::read`].
    pub fn parse(mut bytes: &'a [u8]) -> Result<Self, Malformed> {
        Elements::read(&mut bytes, false, 1).map(Self)
    }

    /// The values in order.
    pub fn iter(&self) -> impl Iterator<Item = Value<'a>> + Clone + use<'a> {
        let mut rest = self.0.bytes;
        std::iter::from_fn(move || Value::read(&mut rest).ok())
    }
}

/// Appends a map to a buffer. The buffer holds a complete map after every call.
#[derive(Debug)]
pub struct MapWriter<'a> {
    out: &'a mut BytesMut,
    start: usize,
    count: u32,
}

impl<'a> MapWriter<'a> {
    /// Appends an empty map.
    pub fn new(out: &'a mut BytesMut) -> Self {
        let start = out.len();
        out.put_u32(0);
        Self {
            out,
            start,
            count: 0,
        }
    }

    /// Adds an entry. A name is cut at 65,535 bytes.
    pub fn put(&mut self, name: &str, value: &Value<'_>) {
        modified_utf8::encode_short(name, u16::MAX, self.out);
        value.write(self.out);
        self.count += 1;
        self.out[self.start..self.start + 4].copy_from_slice(&self.count.to_be_bytes());
    }

    /// Whether no entry has been added.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }
}

/// The checked elements of a map or list, without their count.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct Elements<'a> {
    count: usize,
    bytes: &'a [u8],
}

impl<'a> Elements<'a> {
    fn read(input: &mut &'a [u8], named: bool, depth: usize) -> Result<Self, Malformed> {
        if depth > DEPTH_MAX {
            return Err(Malformed::TooDeep(DEPTH_MAX));
        }
        let count = i32::from_be_bytes(array(input)?);
        let count = length(if named { count.max(0) } else { count })?;
        let start = *input;
        for _ in 0..count {
            if named {
                short_bytes(input)?;
            }
            skip_value(input, depth)?;
        }
        let bytes = &start[..start.len() - input.len()];
        Ok(Self { count, bytes })
    }
}

fn skip_value(input: &mut &[u8], depth: usize) -> Result<(), Malformed> {
    let [tag] = array(input)?;
    match tag {
        tag::NULL => Ok(()),
        tag::BOOLEAN | tag::BYTE => take(input, 1).map(drop),
        tag::CHAR | tag::SHORT => take(input, 2).map(drop),
        tag::INT | tag::FLOAT => take(input, 4).map(drop),
        tag::LONG | tag::DOUBLE => take(input, 8).map(drop),
        tag::STRING => short_bytes(input).map(drop),
        tag::BYTES | tag::BIG_STRING => long_bytes(input).map(drop),
        tag::MAP | tag::LIST => Elements::read(input, tag == tag::MAP, depth + 1).map(drop),
        _ => Err(Malformed::Tag(tag)),
    }
}

fn take<'a>(input: &mut &'a [u8], length: usize) -> Result<&'a [u8], Malformed> {
    input.split_off(..length).ok_or(Malformed::Truncated)
}

fn array<const N: usize>(input: &mut &[u8]) -> Result<[u8; N], Malformed> {
    let (first, rest) = input.split_first_chunk().ok_or(Malformed::Truncated)?;
    *input = rest;
    Ok(*first)
}

fn short_bytes<'a>(input: &mut &'a [u8]) -> Result<&'a [u8], Malformed> {
    let length = u16::from_be_bytes(array(input)?);
    take(input, length.into())
}

fn long_bytes<'a>(input: &mut &'a [u8]) -> Result<&'a [u8], Malformed> {
    let length = length(i32::from_be_bytes(array(input)?))?;
    take(input, length)
}
