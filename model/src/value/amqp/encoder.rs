// SPDX-License-Identifier: Apache-2.0
//! Writes AMQP values, each in its shortest encoding [AMQP 1.6].

use bytes::BytesMut;

use super::{Descriptor, Value};
use crate::value::put::Put;

/// Appends encoded AMQP values to a buffer.
#[derive(Debug)]
pub struct Encoder<'b>(&'b mut BytesMut);

impl<'b> Encoder<'b> {
    /// An encoder that appends to `out`.
    #[inline]
    pub fn new(out: &'b mut BytesMut) -> Self {
        Self(out)
    }

    /// The length of the buffer, including what it held before.
    #[inline]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the buffer is empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Appends a value that is already encoded.
    #[inline]
    pub fn encoded(&mut self, value: &[u8]) {
        self.0.put_slice(value);
    }

    /// Appends a value. The contents of a list, map, array or described value are copied as they were encoded.
    #[inline]
    pub fn value(&mut self, value: &Value<'_>) {
        let out = &mut *self.0;
        match *value {
            Value::Null => out.put_u8(0x40),
            Value::Boolean(truth) => out.put_u8(if truth { 0x41 } else { 0x42 }),
            Value::Ubyte(n) => out.put_slice(&[0x50, n]),
            Value::Ushort(n) => fixed(0x60, &n.to_be_bytes(), out),
            Value::Uint(0) => out.put_u8(0x43),
            Value::Uint(n) => match u8::try_from(n) {
                Ok(n) => out.put_slice(&[0x52, n]),
                Err(_) => fixed(0x70, &n.to_be_bytes(), out),
            },
            Value::Ulong(0) => out.put_u8(0x44),
            Value::Ulong(n) => match u8::try_from(n) {
                Ok(n) => out.put_slice(&[0x53, n]),
                Err(_) => fixed(0x80, &n.to_be_bytes(), out),
            },
            Value::Byte(n) => fixed(0x51, &n.to_be_bytes(), out),
            Value::Short(n) => fixed(0x61, &n.to_be_bytes(), out),
            Value::Int(n) => match i8::try_from(n) {
                Ok(n) => fixed(0x54, &n.to_be_bytes(), out),
                Err(_) => fixed(0x71, &n.to_be_bytes(), out),
            },
            Value::Long(n) => match i8::try_from(n) {
                Ok(n) => fixed(0x55, &n.to_be_bytes(), out),
                Err(_) => fixed(0x81, &n.to_be_bytes(), out),
            },
            Value::Float(n) => fixed(0x72, &n.to_be_bytes(), out),
            Value::Double(n) => fixed(0x82, &n.to_be_bytes(), out),
            Value::Decimal32(bytes) => fixed(0x74, &bytes, out),
            Value::Decimal64(bytes) => fixed(0x84, &bytes, out),
            Value::Decimal128(bytes) => fixed(0x94, &bytes, out),
            Value::Char(letter) => fixed(0x73, &u32::from(letter).to_be_bytes(), out),
            Value::Timestamp(at) => fixed(0x83, &at.to_be_bytes(), out),
            Value::Uuid(bytes) => fixed(0x98, &bytes, out),
            Value::Binary(bytes) => variable(0xa0, bytes, out),
            Value::String(text) => variable(0xa1, text.as_bytes(), out),
            Value::Symbol(name) => variable(0xa3, name.as_bytes(), out),
            Value::List(items) if items.count == 0 => out.put_u8(0x45),
            Value::List(items) => self.compound(0xc0, items.count, |it| it.encoded(items.encoded)),
            Value::Map(map) => self.compound(0xc1, map.0.count, |it| it.encoded(map.0.encoded)),
            Value::Array(array) => {
                self.compound(0xe0, array.count, |it| it.encoded(array.encoded));
            }
            Value::Described(described) => {
                self.descriptor(described.descriptor);
                self.encoded(described.encoded);
            }
        }
    }

    /// Appends the descriptor of a described value; the value itself must follow.
    #[inline]
    pub fn descriptor(&mut self, descriptor: Descriptor<'_>) {
        self.0.put_u8(0);
        self.value(&match descriptor {
            Descriptor::Code(code) => Value::Ulong(code),
            Descriptor::Name(name) => Value::Symbol(name),
        });
    }

    /// Appends the constructor and size of a binary; its `length` bytes must follow.
    #[inline]
    pub fn binary_head(&mut self, length: usize) {
        self.variable_head(0xa0, length);
    }

    /// Appends the constructor and size of a string; its `length` bytes must follow.
    #[inline]
    pub fn string_head(&mut self, length: usize) {
        self.variable_head(0xa1, length);
    }

    #[inline]
    fn variable_head(&mut self, narrow: u8, length: usize) {
        match u8::try_from(length) {
            Ok(length) => self.0.put_slice(&[narrow, length]),
            Err(_) => {
                self.0.put_u8(narrow | 0x10);
                self.0.put_slice(&wide(length));
            }
        }
    }

    /// Appends a map whose entries `write` appends. `count` is the number of keys plus values.
    #[inline]
    pub fn map(&mut self, count: usize, write: impl FnOnce(&mut Self)) {
        self.compound(0xc1, count, write);
    }

    /// Appends a list whose items `write` appends and counts.
    #[inline]
    pub fn list(&mut self, write: impl FnOnce(&mut Self) -> usize) {
        let start = self.0.len();
        self.0.put_slice(&[0xc0, 0, 0]);
        let count = write(self);
        if count == 0 {
            self.0.truncate(start);
            return self.0.put_u8(0x45);
        }
        self.close(start, count);
    }

    /// Appends an array of symbols.
    pub fn symbols(&mut self, all: &[&str]) {
        self.compound(0xe0, all.len(), |it| {
            let is_wide = all.iter().any(|symbol| symbol.len() > usize::from(u8::MAX));
            it.0.put_u8(if is_wide { 0xb3 } else { 0xa3 });
            for symbol in all {
                match u8::try_from(symbol.len()) {
                    Ok(length) if !is_wide => it.0.put_u8(length),
                    _ => it.0.put_slice(&wide(symbol.len())),
                }
                it.0.put_slice(symbol.as_bytes());
            }
        });
    }

    /// Shortens the buffer to `length` bytes.
    #[inline]
    pub fn truncate(&mut self, length: usize) {
        self.0.truncate(length);
    }

    #[inline]
    fn compound(&mut self, narrow: u8, count: usize, write: impl FnOnce(&mut Self)) {
        let start = self.0.len();
        self.0.put_slice(&[narrow, 0, 0]);
        write(self);
        self.close(start, count);
    }

    /// Fills in the size and count of the compound value at `start`, and widens them to four bytes if necessary.
    #[inline]
    fn close(&mut self, start: usize, count: usize) {
        const HEAD: usize = 3;
        const WIDE: usize = 9;
        let out = &mut *self.0;
        let inside = out.len() - start - HEAD;
        if let (Ok(size), Ok(count)) = (u8::try_from(inside + 1), u8::try_from(count)) {
            out[start + 1] = size;
            out[start + 2] = count;
            return;
        }
        out.put_slice(&[0; WIDE - HEAD]);
        out.copy_within(start + HEAD..start + HEAD + inside, start + WIDE);
        out[start] |= 0x10;
        out[start + 1..start + 5].copy_from_slice(&wide(inside + 4));
        out[start + 5..start + WIDE].copy_from_slice(&wide(count));
    }
}

#[inline]
fn fixed(constructor: u8, bytes: &[u8], out: &mut BytesMut) {
    out.put_u8(constructor);
    out.put_slice(bytes);
}

#[inline]
fn variable(narrow: u8, bytes: &[u8], out: &mut BytesMut) {
    match u8::try_from(bytes.len()) {
        Ok(length) => out.put_slice(&[narrow, length]),
        Err(_) => {
            out.put_u8(narrow | 0x10);
            out.put_slice(&wide(bytes.len()));
        }
    }
    out.put_slice(bytes);
}

#[inline]
fn wide(length: usize) -> [u8; 4] {
    let length = u32::try_from(length);
    length
        .expect("a frame or message is far below 4 GiB")
        .to_be_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::amqp::{Items, Map};

    #[test]
    fn amqp_1_6_values_round_trip_in_their_shortest_encoding() {
        let long = "x".repeat(300);
        let nulls = [0x40; 400];
        let rows: [(Value<'_>, usize); 24] = [
            (Value::Null, 1),
            (Value::Boolean(true), 1),
            (Value::Ubyte(1), 2),
            (Value::Ushort(1), 3),
            (Value::Uint(0), 1),
            (Value::Uint(255), 2),
            (Value::Uint(256), 5),
            (Value::Ulong(0), 1),
            (Value::Ulong(255), 2),
            (Value::Ulong(256), 9),
            (Value::Int(-128), 2),
            (Value::Int(-129), 5),
            (Value::Long(127), 2),
            (Value::Long(128), 9),
            (Value::Char('é'), 5),
            (Value::Timestamp(-1), 9),
            (Value::Binary(b"ab"), 4),
            (Value::String(&long), 305),
            (Value::Symbol("ab"), 4),
            (Value::List(Items::default()), 1),
            (
                Value::List(Items {
                    count: 2,
                    encoded: &nulls[..2],
                }),
                5,
            ),
            (
                Value::List(Items {
                    count: 400,
                    encoded: &nulls,
                }),
                409,
            ),
            (
                Value::Map(Map(Items {
                    count: 2,
                    encoded: &nulls[..2],
                })),
                5,
            ),
            (
                Value::Map(Map(Items {
                    count: 254,
                    encoded: &nulls[..254],
                })),
                257,
            ),
        ];
        for (value, length) in rows {
            let mut out = BytesMut::new();
            Encoder::new(&mut out).value(&value);
            assert_eq!(Value::read(&out), Ok(value));
            assert_eq!(out.len(), length, "{value:?}");
        }
    }
}
