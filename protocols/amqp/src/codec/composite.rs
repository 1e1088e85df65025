// SPDX-License-Identifier: Apache-2.0
//! Composite types: lists whose places are fields with names [AMQP 1.4].

use super::Malformed;
use super::cursor::Cursor;
use super::encoder::Encoder;
use super::value::{Described, Descriptor, Items, Map, Value};

/// A type that is a list of fields.
pub trait Composite<'a>: Sized {
    /// What describes it.
    const CODE: u64;

    /// Reads its fields.
    ///
    /// # Errors
    /// One of them lacks a value that it has to have, or has one of another type.
    fn fields(items: Items<'a>) -> Result<Self, Malformed>;

    /// Writes them; the answer is how many, without those at the end that have no value.
    fn write_fields(&self, out: &mut Encoder<'_>) -> usize;

    /// Reads it from what was described so.
    ///
    /// # Errors
    /// It is no list, or a field is wrong.
    fn of(described: &Described<'a>) -> Result<Self, Malformed> {
        Self::fields(described.items()?)
    }

    /// Writes it with its descriptor.
    fn write(&self, out: &mut Encoder<'_>) {
        out.descriptor(Descriptor::Code(Self::CODE));
        out.list(|out| self.write_fields(out));
    }
}

/// What may stand in a field.
pub trait Field<'a>: Sized {
    /// The value; `None`: it is of another type.
    fn read(value: Value<'a>) -> Option<Self>;

    /// The value at the beginning of these bytes and how long it is, if it is encoded in one of the few ways that nearly all
    /// are: what comes with every message is not to take the long way over a [`Value`].
    fn glance(_encoded: &'a [u8]) -> Option<(Self, usize)> {
        None
    }

    /// What it is where nothing is said; `None`: something has to be.
    fn unsaid() -> Option<Self> {
        None
    }

    /// Writes it; `false`: a null, which says nothing.
    fn write(&self, out: &mut Encoder<'_>) -> bool;
}

/// Reads the fields of a list one after the other.
pub(super) struct Reading<'a> {
    cursor: Cursor<'a>,
    left: usize,
}

impl<'a> Reading<'a> {
    pub fn new(items: Items<'a>) -> Self {
        Self {
            cursor: Cursor::new(items.encoded),
            left: items.count,
        }
    }

    /// The next one. Those that are not there any more, and nulls, say nothing.
    pub fn next<T: Field<'a>>(&mut self) -> Result<T, Malformed> {
        const UNSAID: Malformed =
            Malformed::field("AMQP 1.4", "a field has no value that has to have one");
        let Some(left) = self.left.checked_sub(1) else {
            return T::unsaid().ok_or(UNSAID);
        };
        self.left = left;
        if let Some((read, length)) = T::glance(self.cursor.rest()) {
            self.cursor.bytes(length)?;
            return Ok(read);
        }
        match Value::next(&mut self.cursor)? {
            Value::Null => T::unsaid().ok_or(UNSAID),
            value => T::read(value).ok_or(Malformed::field(
                "AMQP 1.4",
                "a field has a value of another type",
            )),
        }
    }

    /// Nothing may follow.
    pub fn end(self) -> Result<(), Malformed> {
        match self.left {
            0 => Ok(()),
            _ => Err(Malformed::encoding(
                "AMQP 1.4",
                "a composite value has more fields than its type",
            )),
        }
    }
}

/// Writes fields; those at the end that say nothing are left out.
pub(super) struct Writing<'o, 'b> {
    out: &'o mut Encoder<'b>,
    written: usize,
    /// How many there are up to the last that says something, and where that ends.
    said: (usize, usize),
}

impl<'o, 'b> Writing<'o, 'b> {
    pub fn new(out: &'o mut Encoder<'b>) -> Self {
        let said = (0, out.len());
        Self {
            out,
            written: 0,
            said,
        }
    }

    pub fn next<'a>(&mut self, field: &impl Field<'a>) {
        self.written += 1;
        if field.write(self.out) {
            self.said = (self.written, self.out.len());
        }
    }

    pub fn end(self) -> usize {
        self.out.truncate(self.said.1);
        self.said.0
    }
}

/// Types by their fields in order. One that borrows calls its lifetime `'a`.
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
                let mut reading = $crate::codec::composite::Reading::new(items);
                let read = Self {
                    $($field: reading.next()?,)*
                };
                reading.end()?;
                Ok(read)
            }

            fn write_fields(&self, out: &mut $crate::codec::Encoder<'_>) -> usize {
                let mut writing = $crate::codec::composite::Writing::new(out);
                $(writing.next(&self.$field);)*
                writing.end()
            }
        }
    )+};
}
pub(super) use composite;

/// The number of a type that a peer calls by its name.
pub(super) fn code_of(name: &str) -> Option<u64> {
    const NAMES: [(&str, u64); 38] = [
        ("amqp:open:list", 0x10),
        ("amqp:begin:list", 0x11),
        ("amqp:attach:list", 0x12),
        ("amqp:flow:list", 0x13),
        ("amqp:transfer:list", 0x14),
        ("amqp:disposition:list", 0x15),
        ("amqp:detach:list", 0x16),
        ("amqp:end:list", 0x17),
        ("amqp:close:list", 0x18),
        ("amqp:error:list", 0x1d),
        ("amqp:received:list", 0x23),
        ("amqp:accepted:list", 0x24),
        ("amqp:rejected:list", 0x25),
        ("amqp:released:list", 0x26),
        ("amqp:modified:list", 0x27),
        ("amqp:source:list", 0x28),
        ("amqp:target:list", 0x29),
        ("amqp:delete-on-close:list", 0x2b),
        ("amqp:delete-on-no-links:list", 0x2c),
        ("amqp:delete-on-no-messages:list", 0x2d),
        ("amqp:delete-on-no-links-or-messages:list", 0x2e),
        ("amqp:coordinator:list", 0x30),
        ("amqp:declare:list", 0x31),
        ("amqp:discharge:list", 0x32),
        ("amqp:declared:list", 0x33),
        ("amqp:transactional-state:list", 0x34),
        ("amqp:sasl-mechanisms:list", 0x40),
        ("amqp:sasl-init:list", 0x41),
        ("amqp:sasl-challenge:list", 0x42),
        ("amqp:sasl-response:list", 0x43),
        ("amqp:sasl-outcome:list", 0x44),
        ("amqp:header:list", 0x70),
        ("amqp:delivery-annotations:map", 0x71),
        ("amqp:message-annotations:map", 0x72),
        ("amqp:properties:list", 0x73),
        ("amqp:application-properties:map", 0x74),
        ("amqp:data:binary", 0x75),
        ("amqp:amqp-sequence:list", 0x76),
    ];
    const BODIES: [(&str, u64); 2] = [("amqp:amqp-value:*", 0x77), ("amqp:footer:map", 0x78)];
    let mut all = NAMES.iter().chain(&BODIES);
    all.find_map(|(known, code)| (*known == name).then_some(*code))
}

/// Which end of a link somebody is.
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

/// A truth value that is false where nothing is said.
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

/// Any value at all, but none.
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

/// A symbol where one is meant, not a text.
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

/// Any number of symbols [AMQP 1.4, `multiple`]. One may stand alone, and is read so; written are arrays, as proton does: there
/// are clients that read nothing else.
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
