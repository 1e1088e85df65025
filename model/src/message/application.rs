// SPDX-License-Identifier: Apache-2.0
//! The application properties of a message of AMQP, read where they stand when somebody asks for them [AMQP 3.2.5].
//!
//! Most messages go from one client of AMQP to another, and nobody does. Only what the broker itself acts on, and values that
//! have to be written out as text, are copied into [`Properties`](super::Properties) when the message arrives.

use super::properties::{NATIVE_MESSAGE_ID, Value};

/// Keys and values in turn, as AMQP encodes them.
///
/// Nothing has to be true of them: what cannot be read is no property, nor is what cannot be found behind it.
#[derive(Clone, Copy, Debug, Default)]
pub struct ApplicationProperties<'a>(&'a [u8]);

impl<'a> ApplicationProperties<'a> {
    /// Those of the bare message that begins with these bytes.
    pub fn of(bare: &'a [u8]) -> Self {
        let section = |bytes: &'a [u8]| {
            let (descriptor, rest) = split(bytes.strip_prefix(&[0])?)?;
            let (value, rest) = split(rest)?;
            Some((descriptor, value, rest))
        };
        // At most the section `properties` stands before them.
        let sections = std::iter::successors(section(bare), |(.., rest)| section(rest));
        let found = sections.take(2).find(|(descriptor, ..)| {
            matches!(descriptor, [0x53, 0x74] | [0x80, 0, 0, 0, 0, 0, 0, 0, 0x74])
                || name(descriptor) == Some(b"amqp:application-properties:map")
        });
        found.map_or_else(Self::default, |(_, map, _)| Self::of_map(map))
    }

    /// The entries of an encoded map; none if it is no map.
    pub(super) fn of_map(map: &'a [u8]) -> Self {
        match map {
            [0xc1, _, _, pairs @ ..] | [0xd1, _, _, _, _, _, _, _, _, pairs @ ..] => Self(pairs),
            _ => Self::default(),
        }
    }

    /// How long they are as they are encoded, in bytes.
    pub const fn size(self) -> usize {
        self.0.len()
    }

    /// The first one of that name that is read in place.
    pub fn get(self, wanted: &str) -> Option<Value<'a>> {
        let (name, value) = self.pairs().find(|(name, _)| *name == wanted.as_bytes())?;
        simple(value).filter(|_| !is_the_brokers(name))
    }

    /// All that are read in place, in their order.
    pub fn iter(self) -> impl Iterator<Item = (&'a str, Value<'a>)> {
        let pairs = self.pairs().filter(|(name, _)| !is_the_brokers(name));
        pairs.filter_map(|(name, value)| Some((str::from_utf8(name).ok()?, simple(value)?)))
    }

    /// The others, with their values as they are encoded: they are seen only if they are copied.
    pub fn unread(self) -> impl Iterator<Item = (&'a str, &'a [u8])> {
        let is_no_text_yet = |value: &[u8]| matches!(value, [0x73 | 0x98, ..]);
        let pairs = self.pairs();
        let pairs =
            pairs.filter(move |(name, value)| is_the_brokers(name) || is_no_text_yet(value));
        pairs.filter_map(|(name, value)| Some((str::from_utf8(name).ok()?, value)))
    }

    fn pairs(self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let mut rest = self.0;
        let all = std::iter::from_fn(move || {
            let (key, behind) = split(rest)?;
            let value;
            (value, rest) = split(behind)?;
            Some((key, value))
        });
        all.filter_map(|(key, value)| Some((name(key)?, value)))
    }
}

/// Whether the engine or a protocol may look for a property of this name, or take it away.
fn is_the_brokers(name: &[u8]) -> bool {
    let prefixes: [&[u8]; 4] = [b"_", b"JMS", b"mqtt.", NATIVE_MESSAGE_ID.as_bytes()];
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

/// The first encoded value, and what follows it: every constructor says how far that is [AMQP 1.2].
pub(super) fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (mut rest, mut left) = (bytes, 1_usize);
    while left > 0 {
        let (constructor, data) = rest.split_first()?;
        let length = match constructor >> 4 {
            // A descriptor and a value follow.
            _ if *constructor == 0 => {
                left += 2;
                0
            }
            0x4 => 0,
            width @ 0x5..=0x9 => 1 << (width - 5),
            0xa | 0xc | 0xe => 1 + usize::from(*data.first()?),
            0xb | 0xd | 0xf => {
                (u32::from_be_bytes(*data.first_chunk()?) as usize).checked_add(4)?
            }
            _ => return None,
        };
        rest = data.get(length..)?;
        left -= 1;
    }
    Some(bytes.split_at(bytes.len() - rest.len()))
}

/// The bytes of a string or a symbol that a property may be called by.
pub(super) fn name(encoded: &[u8]) -> Option<&[u8]> {
    match encoded {
        [0xa1 | 0xa3, _, name @ ..] | [0xb1 | 0xb3, 0, 0, _, _, name @ ..] => Some(name),
        _ => None,
    }
}

/// One encoded value, if it is of a type that other protocols know [AMQP 1.6]. Numbers without a sign stay as wide as they are if
/// that can be.
pub fn simple(encoded: &[u8]) -> Option<Value<'_>> {
    let (constructor, data) = encoded.split_first()?;
    macro_rules! number {
        ($type:ty) => {
            <$type>::from_be_bytes(data.try_into().ok()?)
        };
    }
    macro_rules! unsigned {
        ($type:ty, $same:ident, $wider:ident) => {{
            let n = number!($type);
            n.try_into().map_or(Value::$wider(n.into()), Value::$same)
        }};
    }
    Some(match constructor {
        0x40 => Value::Null,
        0x41 | 0x42 => Value::Boolean(*constructor == 0x41),
        0x56 => Value::Boolean(number!(u8) != 0),
        0x43 => Value::Int(0),
        0x44 => Value::Long(0),
        0x50 => unsigned!(u8, Byte, Short),
        0x51 => Value::Byte(number!(i8)),
        0x52 => Value::Int(number!(u8).into()),
        0x53 => Value::Long(number!(u8).into()),
        0x54 => Value::Int(number!(i8).into()),
        0x55 => Value::Long(number!(i8).into()),
        0x60 => unsigned!(u16, Short, Int),
        0x61 => Value::Short(number!(i16)),
        0x70 => unsigned!(u32, Int, Long),
        0x71 => Value::Int(number!(i32)),
        0x72 => Value::Float(number!(f32)),
        0x80 | 0x81 | 0x83 => Value::Long(number!(i64)),
        0x82 => Value::Double(number!(f64)),
        0xa0 => Value::Bytes(data.get(1..)?),
        0xb0 => Value::Bytes(data.get(4..)?),
        0xa1 | 0xa3 => Value::Text(str::from_utf8(data.get(1..)?).ok()?),
        0xb1 | 0xb3 => Value::Text(str::from_utf8(data.get(4..)?).ok()?),
        _ => return None,
    })
}
