// SPDX-License-Identifier: Apache-2.0
//! A typed value and its encoding: a tag byte, then the value.

use bytes::BytesMut;

use super::cursor::{Cursor, DecodeError};
use super::text::Utf16;
use crate::value::put::Put;

const NULL: u8 = 0;
const BOOLEAN: u8 = 2;
const BYTE: u8 = 3;
const BYTES: u8 = 4;
const SHORT: u8 = 5;
const INT: u8 = 6;
const LONG: u8 = 7;
const FLOAT: u8 = 8;
const DOUBLE: u8 = 9;
const TEXT: u8 = 10;
const CHAR: u8 = 11;

/// A value of a property, a map or a stream. `T` holds text, whose encoding depends on where the value occurs.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Value<'a, T = Utf16<'a>> {
    /// Present without a value.
    Null,
    /// True or false.
    Boolean(bool),
    /// 8 bits, signed.
    Byte(i8),
    /// Opaque bytes.
    Bytes(&'a [u8]),
    /// 16 bits, signed.
    Short(i16),
    /// 32 bits, signed.
    Int(i32),
    /// 64 bits, signed.
    Long(i64),
    /// 32 bits, IEEE 754.
    Float(f32),
    /// 64 bits, IEEE 754.
    Double(f64),
    /// Text.
    Text(T),
    /// One UTF-16 code unit.
    Char(u16),
}

impl<'a, T> Value<'a, T> {
    /// Reads a tag and its value; `text` reads a string.
    #[inline]
    pub fn read(
        from: &mut Cursor<'a>,
        text: impl FnOnce(&mut Cursor<'a>) -> Result<T, DecodeError>,
    ) -> Result<Self, DecodeError> {
        Ok(match from.u8()? {
            NULL => Self::Null,
            BOOLEAN => Self::Boolean(from.bool()?),
            BYTE => Self::Byte(from.i8()?),
            BYTES => Self::Bytes(from.block()?),
            SHORT => Self::Short(from.i16()?),
            INT => Self::Int(from.i32()?),
            LONG => Self::Long(from.i64()?),
            FLOAT => Self::Float(from.f32()?),
            DOUBLE => Self::Double(from.f64()?),
            TEXT => Self::Text(text(from)?),
            CHAR => Self::Char(from.u16()?),
            tag => return Err(DecodeError::Tag(tag)),
        })
    }

    /// Appends the tag and the value; `text` writes a string.
    #[inline]
    pub fn put(&self, out: &mut BytesMut, text: impl FnOnce(&T, &mut BytesMut)) {
        match self {
            Self::Null => out.put_u8(NULL),
            Self::Boolean(value) => out.put_slice(&[BOOLEAN, u8::from(*value)]),
            Self::Byte(value) => {
                out.put_u8(BYTE);
                out.put_i8(*value);
            }
            Self::Bytes(value) => {
                out.put_u8(BYTES);
                put_block(value, out);
            }
            Self::Short(value) => {
                out.put_u8(SHORT);
                out.put_i16(*value);
            }
            Self::Int(value) => {
                out.put_u8(INT);
                out.put_i32(*value);
            }
            Self::Long(value) => {
                out.put_u8(LONG);
                out.put_i64(*value);
            }
            Self::Float(value) => {
                out.put_u8(FLOAT);
                out.put_f32(*value);
            }
            Self::Double(value) => {
                out.put_u8(DOUBLE);
                out.put_f64(*value);
            }
            Self::Text(value) => {
                out.put_u8(TEXT);
                text(value, out);
            }
            Self::Char(value) => {
                out.put_u8(CHAR);
                out.put_u16(*value);
            }
        }
    }
}

/// Steps over a tagged value whose text, if any, is length-prefixed. The text is not validated.
#[inline]
pub fn skip_value(from: &mut Cursor<'_>) -> Result<(), DecodeError> {
    let length = match from.u8()? {
        NULL => 0,
        BOOLEAN | BYTE => 1,
        SHORT | CHAR => 2,
        INT | FLOAT => 4,
        LONG | DOUBLE => 8,
        BYTES | TEXT => from.u32()? as usize,
        tag => return Err(DecodeError::Tag(tag)),
    };
    from.take(length).map(drop)
}

/// Appends length-prefixed bytes.
#[inline]
pub fn put_block(bytes: &[u8], out: &mut BytesMut) {
    out.put_u32(u32::try_from(bytes.len()).expect("a frame, and so a value, is below 4 GiB"));
    out.put_slice(bytes);
}
