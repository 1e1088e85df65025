// SPDX-License-Identifier: Apache-2.0
//! Decodes AMQP values [AMQP 1.3, 1.6].

use super::{Cursor, Descriptor, Malformed};

/// A value of any AMQP type. It borrows from its encoding; the contents of compound values are decoded on demand.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Value<'a> {
    Null,
    Boolean(bool),
    Ubyte(u8),
    Ushort(u16),
    Uint(u32),
    Ulong(u64),
    Byte(i8),
    Short(i16),
    Int(i32),
    Long(i64),
    Float(f32),
    Double(f64),
    /// An IEEE 754-2008 decimal, not interpreted.
    Decimal32([u8; 4]),
    /// An IEEE 754-2008 decimal, not interpreted.
    Decimal64([u8; 8]),
    /// An IEEE 754-2008 decimal, not interpreted.
    Decimal128([u8; 16]),
    Char(char),
    /// Milliseconds since 1970 UTC.
    Timestamp(i64),
    Uuid([u8; 16]),
    Binary(&'a [u8]),
    String(&'a str),
    Symbol(&'a str),
    List(Items<'a>),
    Map(Map<'a>),
    Array(Array<'a>),
    Described(Described<'a>),
}

/// A value with a descriptor that gives it a meaning [AMQP 1.2].
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Described<'a> {
    /// The descriptor.
    pub descriptor: Descriptor<'a>,
    /// The encoded value.
    pub encoded: &'a [u8],
}

impl<'a> Described<'a> {
    /// Whether the value is a list.
    #[inline]
    pub fn is_list(&self) -> bool {
        matches!(self.encoded, [0x45 | 0xc0 | 0xd0, ..])
    }

    /// The fields of a composite value [AMQP 1.4].
    ///
    /// # Errors
    /// The value is malformed or not a list.
    #[inline]
    pub fn items(&self) -> Result<Items<'a>, Malformed> {
        if let [0xc0, length, count, encoded @ ..] = self.encoded
            && usize::from(*length) == encoded.len() + 1
            && usize::from(*count) <= encoded.len()
        {
            // Fast path for `list8`, the most common encoding.
            let count = usize::from(*count);
            return Ok(Items { count, encoded });
        }
        match self.value()? {
            Value::List(items) => Ok(items),
            _ => Err(Malformed::encoding(
                "AMQP 1.4",
                "a composite value is not a list",
            )),
        }
    }

    /// Decodes the value.
    ///
    /// # Errors
    /// The value is malformed.
    #[inline]
    pub fn value(&self) -> Result<Value<'a>, Malformed> {
        Value::read(self.encoded)
    }
}

/// The items of a list, or the alternating keys and values of a map.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Items<'a> {
    /// The number of items.
    pub count: usize,
    /// The encoded items.
    pub encoded: &'a [u8],
}

impl<'a> Items<'a> {
    /// Decodes the items in order, and ends after the first error.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = Result<Value<'a>, Malformed>> + use<'a> {
        let mut cursor = Cursor::new(self.encoded);
        let mut left = self.count;
        std::iter::from_fn(move || {
            left = left.checked_sub(1)?;
            let value = Value::next(&mut cursor);
            if value.is_err() {
                left = 0;
            }
            Some(value)
        })
    }
}

/// An AMQP map, whose items are alternating keys and values.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub struct Map<'a>(pub Items<'a>);

impl<'a> Map<'a> {
    /// Decodes the entries in order, and ends after the first error.
    #[inline]
    pub fn iter(
        &self,
    ) -> impl Iterator<Item = Result<(Value<'a>, Value<'a>), Malformed>> + use<'a> {
        let mut items = self.0.iter();
        std::iter::from_fn(move || {
            let key = items.next()?;
            let value = items.next().or(key.err().map(Err))?;
            Some(key.and_then(|key| Ok((key, value?))))
        })
    }

    /// The first value whose key is the symbol or string `name`.
    pub fn get(&self, name: &str) -> Option<Value<'a>> {
        let mut all = self.iter().map_while(Result::ok);
        let found = all.find(
            |(key, _)| matches!(key, Value::Symbol(key) | Value::String(key) if *key == name),
        );
        found.map(|(_, value)| value)
    }
}

/// An AMQP array: values that share one constructor.
///
/// An array of zero-width values, such as nulls, has at most 65,536 elements.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Array<'a> {
    /// The number of elements.
    pub count: usize,
    constructor: u8,
    /// The descriptor of the elements, if they are described.
    descriptor: Option<Descriptor<'a>>,
    data: &'a [u8],
    /// Everything after the count.
    pub(super) encoded: &'a [u8],
}

impl<'a> Array<'a> {
    const EMPTY_MAX: usize = 65_536;

    fn read(mut cursor: Cursor<'a>, count: usize) -> Result<Self, Malformed> {
        let encoded = cursor.rest();
        if count == 0 && encoded.is_empty() {
            // An empty array must have a constructor too, but fe2o3-amqp omits it.
            return Ok(Self {
                count,
                constructor: 0x40,
                descriptor: None,
                data: encoded,
                encoded: &[0x40],
            });
        }
        let mut constructor = cursor.byte()?;
        let mut descriptor = None;
        if constructor == 0 {
            descriptor = Some(to_descriptor(Value::next(&mut cursor)?)?);
            constructor = cursor.byte()?;
        }
        let has_data = constructor >> 4 != 4;
        if count
            > if has_data {
                cursor.rest().len()
            } else {
                Self::EMPTY_MAX
            }
        {
            return Err(Malformed::encoding(
                "AMQP 1.6.24",
                "the count of an array exceeds its size",
            ));
        }
        Ok(Self {
            count,
            constructor,
            descriptor,
            data: cursor.rest(),
            encoded,
        })
    }

    /// The descriptor of the elements, if they are described.
    #[inline]
    pub fn descriptor(&self) -> Option<Descriptor<'a>> {
        self.descriptor
    }

    /// Decodes the elements in order, without their descriptor, and ends after the first error.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = Result<Value<'a>, Malformed>> + use<'a> {
        let mut cursor = Cursor::new(self.data);
        let (mut left, constructor) = (self.count, self.constructor);
        std::iter::from_fn(move || {
            left = left.checked_sub(1)?;
            let value = Value::data(constructor, &mut cursor);
            if value.is_err() {
                left = 0;
            }
            Some(value)
        })
    }
}

fn to_descriptor(value: Value<'_>) -> Result<Descriptor<'_>, Malformed> {
    match value {
        Value::Ulong(code) => Ok(Descriptor::Code(code)),
        Value::Symbol(name) => Ok(Descriptor::Name(name)),
        _ => Err(Malformed::encoding(
            "AMQP 1.2",
            "a descriptor is neither a ulong nor a symbol",
        )),
    }
}

impl<'a> Value<'a> {
    /// Decodes exactly one value.
    ///
    /// # Errors
    /// The value is malformed, or bytes follow it.
    #[inline]
    pub fn read(bytes: &'a [u8]) -> Result<Self, Malformed> {
        let mut cursor = Cursor::new(bytes);
        let value = Self::next(&mut cursor)?;
        match cursor.is_empty() {
            true => Ok(value),
            false => Err(Malformed::encoding(
                "AMQP 1.2",
                "unexpected bytes follow a value",
            )),
        }
    }

    /// Decodes the value at the cursor and advances past it. Fails if the value is malformed.
    #[inline]
    pub fn next(cursor: &mut Cursor<'a>) -> Result<Self, Malformed> {
        let constructor = cursor.byte()?;
        if constructor != 0 {
            return Self::data(constructor, cursor);
        }
        if let [0x53, code, ..] = *cursor.rest() {
            // Fast path for `smallulong`, the most common descriptor.
            cursor.bytes(2)?;
            return Ok(Self::Described(Described {
                descriptor: Descriptor::Code(code.into()),
                encoded: cursor.encoded()?,
            }));
        }
        let descriptor = Cursor::new(cursor.encoded()?);
        let descriptor = match descriptor.rest().first() {
            // A descriptor that is itself described is refused, which avoids recursion.
            Some(0) | None => to_descriptor(Value::Null)?,
            Some(_) => to_descriptor(Self::read(descriptor.rest())?)?,
        };
        Ok(Self::Described(Described {
            descriptor,
            encoded: cursor.encoded()?,
        }))
    }

    /// Converts an unsigned number, timestamp or symbol to the nearest type that Java has, as Artemis does.
    ///
    /// An unsigned number keeps its width if it fits, and otherwise takes the next wider type. A `ulong` above
    /// `i64::MAX` keeps its bits and becomes negative.
    #[inline]
    #[must_use]
    pub fn to_java_type(self) -> Self {
        match self {
            Self::Ubyte(n) => i8::try_from(n).map_or(Self::Short(n.into()), Self::Byte),
            Self::Ushort(n) => i16::try_from(n).map_or(Self::Int(n.into()), Self::Short),
            Self::Uint(n) => i32::try_from(n).map_or(Self::Long(n.into()), Self::Int),
            Self::Ulong(n) => Self::Long(n.cast_signed()),
            Self::Timestamp(at) => Self::Long(at),
            Self::Symbol(name) => Self::String(name),
            value => value,
        }
    }

    /// Decodes the data that follows `constructor`.
    #[inline]
    fn data(constructor: u8, cursor: &mut Cursor<'a>) -> Result<Self, Malformed> {
        const NOT_UTF_8: Malformed =
            Malformed::encoding("AMQP 1.6.20", "a string is not valid UTF-8");
        const NOT_ASCII: Malformed = Malformed::encoding("AMQP 1.6.21", "a symbol is not ASCII");
        macro_rules! number {
            ($variant:ident, $type:ty) => {
                Self::$variant(<$type>::from_be_bytes(cursor.array()?))
            };
        }
        Ok(match constructor {
            0x40 => Self::Null,
            0x41 => Self::Boolean(true),
            0x42 => Self::Boolean(false),
            0x43 => Self::Uint(0),
            0x44 => Self::Ulong(0),
            0x45 => Self::List(Items::default()),
            0x50 => Self::Ubyte(cursor.byte()?),
            0x51 => number!(Byte, i8),
            0x52 => Self::Uint(cursor.byte()?.into()),
            0x53 => Self::Ulong(cursor.byte()?.into()),
            0x54 => Self::Int(i8::from_be_bytes(cursor.array()?).into()),
            0x55 => Self::Long(i8::from_be_bytes(cursor.array()?).into()),
            0x56 => match cursor.byte()? {
                0 => Self::Boolean(false),
                1 => Self::Boolean(true),
                _ => {
                    let detail = "a boolean is neither 0 nor 1";
                    return Err(Malformed::encoding("AMQP 1.6.2", detail));
                }
            },
            0x60 => number!(Ushort, u16),
            0x61 => number!(Short, i16),
            0x70 => number!(Uint, u32),
            0x71 => number!(Int, i32),
            0x72 => number!(Float, f32),
            0x73 => {
                let letter = char::from_u32(u32::from_be_bytes(cursor.array()?));
                Self::Char(letter.ok_or(Malformed::encoding(
                    "AMQP 1.6.16",
                    "a char is not a Unicode scalar value",
                ))?)
            }
            0x74 => Self::Decimal32(cursor.array()?),
            0x80 => number!(Ulong, u64),
            0x81 => number!(Long, i64),
            0x82 => number!(Double, f64),
            0x83 => number!(Timestamp, i64),
            0x84 => Self::Decimal64(cursor.array()?),
            0x94 => Self::Decimal128(cursor.array()?),
            0x98 => Self::Uuid(cursor.array()?),
            0xa0 | 0xa1 | 0xa3 | 0xb0 | 0xb1 | 0xb3 => {
                let length = cursor.data_length(constructor)?;
                let bytes = cursor.bytes(length)?;
                match constructor & 0xf {
                    0 => Self::Binary(bytes),
                    1 => Self::String(std::str::from_utf8(bytes).map_err(|_| NOT_UTF_8)?),
                    _ if !bytes.is_ascii() => return Err(NOT_ASCII),
                    _ => Self::Symbol(std::str::from_utf8(bytes).map_err(|_| NOT_ASCII)?),
                }
            }
            0xc0 | 0xc1 | 0xd0 | 0xd1 | 0xe0 | 0xf0 => return Self::compound(constructor, cursor),
            _ => {
                let detail = "a value has an unknown format code";
                return Err(Malformed::encoding("AMQP 1.6", detail));
            }
        })
    }

    #[inline]
    fn compound(constructor: u8, cursor: &mut Cursor<'a>) -> Result<Self, Malformed> {
        let length = cursor.data_length(constructor)?;
        let mut inside = Cursor::new(cursor.bytes(length)?);
        let count = inside.length(matches!(constructor, 0xd0 | 0xd1 | 0xf0))?;
        if matches!(constructor, 0xe0 | 0xf0) {
            return Array::read(inside, count).map(Self::Array);
        }
        let encoded = inside.rest();
        // Each item takes at least one byte.
        if count > encoded.len() {
            let detail = "the count of a list or map exceeds its size";
            return Err(Malformed::encoding("AMQP 1.6.22", detail));
        }
        let items = Items { count, encoded };
        match constructor & 0xf {
            0 => Ok(Self::List(items)),
            _ if count % 2 == 1 => {
                let detail = "a map has a key without a value";
                Err(Malformed::encoding("AMQP 1.6.23", detail))
            }
            _ => Ok(Self::Map(Map(items))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> Value<'_> {
        Value::read(bytes).expect("a value")
    }

    /// A row for each encoding.
    #[test]
    fn amqp_1_6_every_encoding_is_read() {
        let rows: [(&[u8], Value<'_>); 36] = [
            (&[0x40], Value::Null),
            (&[0x41], Value::Boolean(true)),
            (&[0x42], Value::Boolean(false)),
            (&[0x56, 1], Value::Boolean(true)),
            (&[0x50, 255], Value::Ubyte(255)),
            (&[0x60, 1, 2], Value::Ushort(0x102)),
            (&[0x43], Value::Uint(0)),
            (&[0x52, 9], Value::Uint(9)),
            (&[0x70, 0, 0, 1, 0], Value::Uint(256)),
            (&[0x44], Value::Ulong(0)),
            (&[0x53, 9], Value::Ulong(9)),
            (&[0x80, 0, 0, 0, 0, 0, 0, 1, 0], Value::Ulong(256)),
            (&[0x51, 0xff], Value::Byte(-1)),
            (&[0x61, 0xff, 0xfe], Value::Short(-2)),
            (&[0x54, 0xff], Value::Int(-1)),
            (&[0x71, 0xff, 0xff, 0xff, 0xfe], Value::Int(-2)),
            (&[0x55, 0xff], Value::Long(-1)),
            (&[0x81, 0, 0, 0, 0, 0, 0, 1, 0], Value::Long(256)),
            (&[0x72, 0x3f, 0x80, 0, 0], Value::Float(1.0)),
            (&[0x82, 0x3f, 0xf0, 0, 0, 0, 0, 0, 0], Value::Double(1.0)),
            (&[0x74, 1, 2, 3, 4], Value::Decimal32([1, 2, 3, 4])),
            (
                &[0x84, 1, 2, 3, 4, 5, 6, 7, 8],
                Value::Decimal64([1, 2, 3, 4, 5, 6, 7, 8]),
            ),
            (&[0x73, 0, 0, 0, 0x61], Value::Char('a')),
            (&[0x83, 0, 0, 0, 0, 0, 0, 0, 5], Value::Timestamp(5)),
            (&[0xa0, 2, 1, 2], Value::Binary(&[1, 2])),
            (&[0xb0, 0, 0, 0, 1, 7], Value::Binary(&[7])),
            (&[0xa1, 2, 0xc3, 0xa9], Value::String("é")),
            (&[0xb1, 0, 0, 0, 1, b'a'], Value::String("a")),
            (&[0xa3, 1, b'a'], Value::Symbol("a")),
            (&[0xb3, 0, 0, 0, 1, b'a'], Value::Symbol("a")),
            (&[0x45], Value::List(Items::default())),
            (
                &[0xc0, 2, 1, 0x40],
                Value::List(Items {
                    count: 1,
                    encoded: &[0x40],
                }),
            ),
            (
                &[0xd0, 0, 0, 0, 5, 0, 0, 0, 1, 0x40],
                Value::List(Items {
                    count: 1,
                    encoded: &[0x40],
                }),
            ),
            (
                &[0xc1, 3, 2, 0x41, 0x42],
                Value::Map(Map(Items {
                    count: 2,
                    encoded: &[0x41, 0x42],
                })),
            ),
            (&[0xd1, 0, 0, 0, 4, 0, 0, 0, 0], Value::Map(Map::default())),
            (
                &[0, 0x53, 0x24, 0x45],
                Value::Described(Described {
                    descriptor: Descriptor::Code(0x24),
                    encoded: &[0x45],
                }),
            ),
        ];
        for (bytes, value) in rows {
            assert_eq!(read(bytes), value);
            for length in 0..bytes.len() {
                assert!(
                    Value::read(&bytes[..length]).is_err(),
                    "{bytes:x?} cut at {length}"
                );
            }
        }
        let Value::Array(array) = read(&[0xe0, 6, 2, 0xa3, 1, b'a', 1, b'b']) else {
            panic!("an array");
        };
        let symbols: Vec<_> = array.iter().map(Result::unwrap).collect();
        assert_eq!(symbols, [Value::Symbol("a"), Value::Symbol("b")]);
    }

    #[test]
    fn amqp_1_6_invalid_sizes_counts_and_values_are_refused() {
        let rows: [&[u8]; 9] = [
            // Four billion nulls in five bytes, as an array and as a list.
            &[0xf0, 0, 0, 0, 5, 0xff, 0xff, 0xff, 0xff, 0x40],
            &[0xd0, 0, 0, 0, 5, 0xff, 0xff, 0xff, 0xff, 0x40],
            &[0xd1, 0, 0, 0, 6, 0, 0, 0, 1, 0x40, 0x40],
            &[0xb0, 0xff, 0xff, 0xff, 0xff, 0],
            &[0x56, 2],
            &[0xa1, 1, 0xff],
            &[0xa3, 2, 0xc3, 0xa9],
            &[0x73, 0, 0x11, 0, 0],
            &[0x46],
        ];
        for bytes in rows {
            assert!(Value::read(bytes).is_err(), "{bytes:x?}");
        }
        // A hundred thousand described values, each the descriptor of the one before.
        assert!(Value::read(&vec![0; 100_000]).is_err());
    }
}
