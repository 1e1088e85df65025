// SPDX-License-Identifier: Apache-2.0
//! The application properties of an AMQP message, decoded on demand from the stored bytes [AMQP 3.2.5].
//!
//! Most messages go from one AMQP client to another, and their properties are never read. Only those that the broker
//! acts on, and values that must be converted to text, are copied into [`Properties`](super::Properties) on arrival.

use super::properties::{NATIVE_MESSAGE_ID, Value};
use crate::value::amqp::{self, descriptor, raw};

/// The encoded entries of an `application-properties` map.
///
/// The bytes are not validated. An entry that cannot be decoded is ignored, and so is everything after a value whose
/// length is unknown.
#[derive(Clone, Copy, Debug, Default)]
pub struct ApplicationProperties<'a>(&'a [u8]);

impl<'a> ApplicationProperties<'a> {
    /// Finds the section in the first bytes of a bare message; empty if there is none.
    pub fn of(bare: &'a [u8]) -> Self {
        let section = |bytes: &'a [u8]| {
            let (code, rest) = raw::split_descriptor(bytes)?;
            let (value, rest) = raw::split(rest)?;
            Some((code, value, rest))
        };
        // Only the `properties` section can precede them.
        let sections = std::iter::successors(section(bare), |(.., rest)| section(rest));
        let found = sections
            .take(2)
            .find(|(code, ..)| *code == Some(descriptor::APPLICATION_PROPERTIES));
        found.map_or_else(Self::default, |(_, map, _)| Self::of_map(map))
    }

    /// The entries of an encoded map; empty if the value is not a map.
    pub(super) fn of_map(map: &'a [u8]) -> Self {
        Self(raw::map_entries(map).unwrap_or_default())
    }

    /// The encoded length in bytes.
    pub const fn size(self) -> usize {
        self.0.len()
    }

    /// The first property with this name, unless it is one of [`ApplicationProperties::unread`].
    pub fn get(self, wanted: &str) -> Option<Value<'a>> {
        self.find(|name| name == wanted.as_bytes())
    }

    /// Like [`ApplicationProperties::get`], for the first name that `wanted` accepts.
    pub(super) fn find(self, wanted: impl Fn(&[u8]) -> bool) -> Option<Value<'a>> {
        let (name, value) = self.pairs().find(|(name, _)| wanted(name))?;
        simple(value).filter(|_| !is_reserved(name))
    }

    /// The properties that are read in place, in their order.
    pub fn iter(self) -> impl Iterator<Item = (&'a str, Value<'a>)> {
        let pairs = self.pairs().filter(|(name, _)| !is_reserved(name));
        pairs.filter_map(|(name, value)| Some((str::from_utf8(name).ok()?, simple(value)?)))
    }

    /// The properties that are not read in place, with their encoded values: those that the broker acts on, and chars
    /// and UUIDs. They are visible only if the caller copies them.
    pub fn unread(self) -> impl Iterator<Item = (&'a str, &'a [u8])> {
        let needs_conversion = |value: &[u8]| matches!(value, [raw::CHAR | raw::UUID, ..]);
        let pairs = self.pairs();
        let pairs = pairs.filter(move |(name, value)| is_reserved(name) || needs_conversion(value));
        pairs.filter_map(|(name, value)| Some((str::from_utf8(name).ok()?, value)))
    }

    fn pairs(self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        self.entries()
            .filter_map(|(key, value)| Some((name(key)?, value)))
    }

    /// The encoded keys and values.
    #[inline]
    pub(super) fn entries(self) -> impl Iterator<Item = (&'a [u8], &'a [u8])> {
        let mut rest = self.0;
        std::iter::from_fn(move || {
            let (key, after) = raw::split(rest)?;
            let value;
            (value, rest) = raw::split(after)?;
            Some((key, value))
        })
    }
}

/// Whether the engine or a protocol may look up or remove a property with this name.
pub(super) fn is_reserved(name: &[u8]) -> bool {
    let prefixes: [&[u8]; 4] = [b"_", b"JMS", b"mqtt.", NATIVE_MESSAGE_ID.as_bytes()];
    prefixes.iter().any(|prefix| name.starts_with(prefix))
}

/// The name in an encoded key. A property's name is shorter than 64 KiB.
fn name(key: &[u8]) -> Option<&[u8]> {
    raw::text(key).filter(|name| name.len() <= usize::from(u16::MAX))
}

/// Decodes one value, if other protocols have a type for it [AMQP 1.6].
///
/// An unsigned number keeps its width if it fits, and otherwise takes the next wider type; a `ulong` keeps its bits.
pub fn simple(encoded: &[u8]) -> Option<Value<'_>> {
    // More lenient than the decoder: a symbol need not be ASCII, and any byte but 0 is true.
    if let Some(text) = raw::text(encoded) {
        return str::from_utf8(text).ok().map(Value::Text);
    }
    if let [raw::BOOLEAN, byte] = encoded {
        return Some(Value::Boolean(*byte != 0));
    }
    Some(match amqp::Value::read(encoded).ok()?.to_java_type() {
        amqp::Value::Null => Value::Null,
        amqp::Value::Boolean(truth) => Value::Boolean(truth),
        amqp::Value::Byte(n) => Value::Byte(n),
        amqp::Value::Short(n) => Value::Short(n),
        amqp::Value::Int(n) => Value::Int(n),
        amqp::Value::Long(n) => Value::Long(n),
        amqp::Value::Float(n) => Value::Float(n),
        amqp::Value::Double(n) => Value::Double(n),
        amqp::Value::Binary(bytes) => Value::Bytes(bytes),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_the_decoder_refuses_does_not_hide_the_properties_after_it() {
        let nested = [[0, 0x53, 1].repeat(40), vec![raw::NULL]].concat();
        let entries = [
            &b"\xa1\x06nested"[..],
            &nested,
            b"\xa1\x06broken\xa1\x01\xff",
            b"\xa1\x06symbol\xa3\x02\xc3\xa9",
            b"\xa1\x04flag\x56\x02",
            b"\xa1\x05ubyte\x50\xff",
        ]
        .concat();
        let read: Vec<_> = ApplicationProperties(&entries).iter().collect();
        let expected = [
            ("symbol", Value::Text("é")),
            ("flag", Value::Boolean(true)),
            ("ubyte", Value::Short(255)),
        ];
        assert_eq!(read, expected);
    }
}
