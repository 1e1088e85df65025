// SPDX-License-Identifier: Apache-2.0
//! Composite types: described lists whose items are named fields [AMQP 1.4].

use hind_model::value::amqp::{
    Cursor, Described, Descriptor, Encoder, Items, Malformed, Map, Value,
};

/// A type that is encoded as a described list of fields.
pub trait Composite<'a>: Sized {
    /// The numeric descriptor.
    const CODE: u64;

    /// Reads the fields from the items of the list.
    ///
    /// # Errors
    /// A mandatory field is missing, or a field has the wrong type.
    fn fields(items: Items<'a>) -> Result<Self, Malformed>;

    /// Writes the fields without trailing nulls, and returns how many it wrote.
    fn write_fields(&self, out: &mut Encoder<'_>) -> usize;

    /// Reads the fields from a described value. The caller has checked the descriptor.
    ///
    /// # Errors
    /// The value is not a list, or a field is invalid.
    fn of(described: &Described<'a>) -> Result<Self, Malformed> {
        Self::fields(described.items()?)
    }

    /// Writes the descriptor and the list.
    fn write(&self, out: &mut Encoder<'_>) {
        out.descriptor(Descriptor::Code(Self::CODE));
        out.list(|out| self.write_fields(out));
    }
}

/// A type that can be a field of a [`Composite`].
pub trait Field<'a>: Sized {
    /// Converts a decoded value; `None` if it has the wrong type.
    fn read(value: Value<'a>) -> Option<Self>;

    /// Fast path for the most common encodings: the field at the start of the bytes and its encoded length, without
    /// building a [`Value`]. `None` falls back to [`Field::read`].
    fn glance(_encoded: &'a [u8]) -> Option<(Self, usize)> {
        None
    }

    /// The default for a null or omitted field; `None` if the field is mandatory.
    fn unsaid() -> Option<Self> {
        None
    }

    /// Writes the field. Returns `false` if it wrote a null, which may be omitted at the end of the list.
    fn write(&self, out: &mut Encoder<'_>) -> bool;
}

/// The error descriptions that name one field.
pub(super) struct FieldErrors {
    pub missing: &'static str,
    pub invalid: &'static str,
}

/// Reads the fields of a list in order.
pub(super) struct FieldReader<'a> {
    cursor: Cursor<'a>,
    left: usize,
}

impl<'a> FieldReader<'a> {
    pub fn new(items: Items<'a>) -> Self {
        Self {
            cursor: Cursor::new(items.encoded),
            left: items.count,
        }
    }

    /// Reads the next field. An omitted or null field has its default.
    pub fn next<T: Field<'a>>(&mut self, errors: &FieldErrors) -> Result<T, Malformed> {
        let missing = || Malformed::field("AMQP 1.4", errors.missing);
        let Some(left) = self.left.checked_sub(1) else {
            return T::unsaid().ok_or_else(missing);
        };
        self.left = left;
        if let Some((read, length)) = T::glance(self.cursor.rest()) {
            self.cursor.bytes(length)?;
            return Ok(read);
        }
        match Value::next(&mut self.cursor)? {
            Value::Null => T::unsaid().ok_or_else(missing),
            value => T::read(value).ok_or_else(|| Malformed::field("AMQP 1.4", errors.invalid)),
        }
    }

    /// Checks that no field is left.
    pub fn end(self) -> Result<(), Malformed> {
        match self.left {
            0 => Ok(()),
            _ => Err(Malformed::encoding(
                "AMQP 1.4",
                "a composite value has more fields than its type defines",
            )),
        }
    }
}

/// Writes the fields of a list in order, and omits trailing nulls.
pub(super) struct FieldWriter<'o, 'b> {
    out: &'o mut Encoder<'b>,
    written: usize,
    /// The field count and the buffer length after the last field that is not null.
    kept: (usize, usize),
}

impl<'o, 'b> FieldWriter<'o, 'b> {
    pub fn new(out: &'o mut Encoder<'b>) -> Self {
        let kept = (0, out.len());
        Self {
            out,
            written: 0,
            kept,
        }
    }

    pub fn next<'a>(&mut self, field: &impl Field<'a>) {
        self.written += 1;
        if field.write(self.out) {
            self.kept = (self.written, self.out.len());
        }
    }

    pub fn end(self) -> usize {
        self.out.truncate(self.kept.1);
        self.kept.0
    }
}

/// Defines composite types from their fields in wire order. A type that borrows must name its lifetime `'a`.
macro_rules! composite {
    ($($(#[$doc:meta])* $name:ident$(<$life:lifetime>)? = $code:literal {
        $($(#[$field_doc:meta])* $field:ident: $type:ty,)*
    })+) => {$(
        $(#[$doc])*
        #[derive(Clone, PartialEq, Debug)]
        pub struct $name$(<$life>)? {
            $($(#[$field_doc])* pub $field: $type,)*
        }

        impl<'a> $crate::codec::Composite<'a> for $name$(<$life>)? {
            const CODE: u64 = $code;

            fn fields(items: $crate::codec::Items<'a>) -> Result<Self, $crate::codec::Malformed> {
                let mut reader = $crate::codec::composite::FieldReader::new(items);
                let read = Self {
                    $($field: reader.next(&$crate::codec::composite::FieldErrors {
                        missing: concat!(stringify!($name), " lacks the mandatory field ", stringify!($field)),
                        invalid: concat!(stringify!($name), " has an invalid value in the field ", stringify!($field)),
                    })?,)*
                };
                reader.end()?;
                Ok(read)
            }

            fn write_fields(&self, out: &mut $crate::codec::Encoder<'_>) -> usize {
                let mut writer = $crate::codec::composite::FieldWriter::new(out);
                $(writer.next(&self.$field);)*
                writer.end()
            }
        }
    )+};
}
pub(super) use composite;

/// The role of a link endpoint [AMQP 2.8.1].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    Sender,
    Receiver,
}

impl Field<'_> for Role {
    fn read(value: Value<'_>) -> Option<Self> {
        match value {
            Value::Boolean(true) => Some(Self::Receiver),
            Value::Boolean(false) => Some(Self::Sender),
            _ => None,
        }
    }

    fn glance(encoded: &[u8]) -> Option<(Self, usize)> {
        let (is_receiver, length) = bool::glance(encoded).filter(|_| encoded[0] != 0x40)?;
        let role = match is_receiver {
            true => Self::Receiver,
            false => Self::Sender,
        };
        Some((role, length))
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        out.value(&Value::Boolean(*self == Self::Receiver));
        true
    }
}

/// A boolean whose default is `false`.
impl Field<'_> for bool {
    fn read(value: Value<'_>) -> Option<Self> {
        match value {
            Value::Boolean(truth) => Some(truth),
            _ => None,
        }
    }

    fn glance(encoded: &[u8]) -> Option<(Self, usize)> {
        match encoded {
            [0x41, ..] => Some((true, 1)),
            [0x40 | 0x42, ..] => Some((false, 1)),
            _ => None,
        }
    }

    fn unsaid() -> Option<Self> {
        Some(false)
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        out.value(&if *self {
            Value::Boolean(true)
        } else {
            Value::Null
        });
        *self
    }
}

macro_rules! plain_fields {
    ($($type:ty = $variant:ident $(| $glance:expr)?;)+) => {$(
        impl<'a> Field<'a> for $type {
            fn read(value: Value<'a>) -> Option<Self> {
                match value {
                    Value::$variant(value) => Some(value),
                    _ => None,
                }
            }

            $(fn glance(encoded: &'a [u8]) -> Option<(Self, usize)> {
                $glance(encoded)
            })?

            fn write(&self, out: &mut Encoder<'_>) -> bool {
                out.value(&Value::$variant(*self));
                true
            }
        }
    )+};
}

plain_fields! {
    u8 = Ubyte;
    u16 = Ushort;
    u32 = Uint | uint;
    u64 = Ulong;
    i64 = Timestamp;
    &'a [u8] = Binary | binary;
    &'a str = String;
    Map<'a> = Map;
    Described<'a> = Described;
}

fn uint(encoded: &[u8]) -> Option<(u32, usize)> {
    match *encoded {
        [0x43, ..] => Some((0, 1)),
        [0x52, value, ..] => Some((value.into(), 2)),
        [0x70, a, b, c, d, ..] => Some((u32::from_be_bytes([a, b, c, d]), 5)),
        _ => None,
    }
}

fn binary(encoded: &[u8]) -> Option<(&[u8], usize)> {
    let (length, rest) = match encoded {
        [0xa0, length, rest @ ..] => (usize::from(*length), rest),
        [0xb0, a, b, c, d, rest @ ..] => (u32::from_be_bytes([*a, *b, *c, *d]) as usize, rest),
        _ => return None,
    };
    Some((rest.get(..length)?, encoded.len() - rest.len() + length))
}

/// A value of any type except null.
impl<'a> Field<'a> for Value<'a> {
    fn read(value: Value<'a>) -> Option<Self> {
        Some(value)
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        out.value(self);
        true
    }
}

impl<'a, T: Field<'a>> Field<'a> for Option<T> {
    fn read(value: Value<'a>) -> Option<Self> {
        T::read(value).map(Some)
    }

    fn glance(encoded: &'a [u8]) -> Option<(Self, usize)> {
        match encoded {
            [0x40, ..] => Some((None, 1)),
            encoded => T::glance(encoded).map(|(value, length)| (Some(value), length)),
        }
    }

    fn unsaid() -> Option<Self> {
        Some(None)
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        match self {
            Some(value) => value.write(out),
            None => {
                out.value(&Value::Null);
                false
            }
        }
    }
}

/// A field of type `symbol`; a plain `&str` field is a `string`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Symbol<'a>(pub &'a str);

impl<'a> Field<'a> for Symbol<'a> {
    fn read(value: Value<'a>) -> Option<Self> {
        match value {
            Value::Symbol(name) => Some(Self(name)),
            _ => None,
        }
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        out.value(&Value::Symbol(self.0));
        true
    }
}

/// A field with any number of symbols [AMQP 1.4, `multiple`]. A single symbol is accepted too. It is always written as
/// an array, as Proton does, because some clients read nothing else.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Symbols<'a>(pub Vec<&'a str>);

impl<'a> Field<'a> for Symbols<'a> {
    fn read(value: Value<'a>) -> Option<Self> {
        let symbol = |value| match value {
            Value::Symbol(name) => Some(name),
            _ => None,
        };
        match value {
            Value::Array(array) => {
                let all = array.iter().map(|value| symbol(value.ok()?));
                all.collect::<Option<Vec<_>>>().map(Self)
            }
            value => Some(Self(vec![symbol(value)?])),
        }
    }

    fn unsaid() -> Option<Self> {
        Some(Self::default())
    }

    fn write(&self, out: &mut Encoder<'_>) -> bool {
        match self.0.as_slice() {
            [] => out.value(&Value::Null),
            all => out.symbols(all),
        }
        !self.0.is_empty()
    }
}
