// SPDX-License-Identifier: Apache-2.0
//! Converts message ids and correlation ids between AMQP's four types [AMQP 3.2.11] and the text that other protocols
//! use.
//!
//! The text names the type (AMQP Binding for JMS 1.0, 3.2.1.1), so a reply over another protocol repeats the id of its
//! request.

use std::borrow::Cow;

use hind_model::uuid::Uuid;

use crate::codec::Value;

/// The prefix of a text that names its type. The type and a colon follow.
const ENCODED: &str = "ID:AMQP_";

/// An id with its AMQP type, parsed from text.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Id<'a> {
    Text(&'a str),
    Uuid([u8; 16]),
    Ulong(u64),
    Binary(Cow<'a, [u8]>),
}

impl<'a> Id<'a> {
    /// Parses a text. One with an unknown type or an invalid value stays a string.
    pub fn read(text: &'a str) -> Self {
        let encoded = text.strip_prefix(ENCODED);
        let Some((kind, rest)) = encoded.and_then(|text| text.split_once(':')) else {
            return Self::Text(text);
        };
        let read = match kind {
            "STRING" | "NO_PREFIX" => Some(Self::Text(rest)),
            "UUID" => Uuid::parse(rest).map(|uuid| Self::Uuid(uuid.0)),
            "ULONG" => rest.parse().ok().map(Self::Ulong),
            "BINARY" => octets(rest).map(|bytes| Self::Binary(bytes.into())),
            _ => None,
        };
        read.unwrap_or(Self::Text(text))
    }

    /// The id as an AMQP value.
    pub fn value(&self) -> Value<'_> {
        match self {
            Self::Text(text) => Value::String(text),
            Self::Uuid(uuid) => Value::Uuid(*uuid),
            Self::Ulong(number) => Value::Ulong(*number),
            Self::Binary(bytes) => Value::Binary(bytes),
        }
    }
}

/// The text for an id.
pub(crate) fn write<'a>(id: &Value<'a>) -> Cow<'a, str> {
    match *id {
        Value::String(text) if Id::read(text) != Id::Text(text) => {
            Cow::Owned(format!("{ENCODED}STRING:{text}"))
        }
        Value::Uuid(uuid) => Cow::Owned(format!("{ENCODED}UUID:{}", Uuid(uuid))),
        Value::Ulong(number) => Cow::Owned(format!("{ENCODED}ULONG:{number}")),
        Value::Binary(bytes) => {
            let hex: String = bytes.iter().map(|byte| format!("{byte:02X}")).collect();
            Cow::Owned(format!("{ENCODED}BINARY:{hex}"))
        }
        _ => crate::convert::text(id),
    }
}

fn octets(hex: &str) -> Option<Vec<u8>> {
    let digit = |digit: u8| char::from(digit).to_digit(16);
    let pairs = hex.as_bytes().chunks(2);
    pairs
        .map(|pair| match *pair {
            [high, low] => u8::try_from(digit(high)? << 4 | digit(low)?).ok(),
            _ => None,
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn amqp_3_2_11_ids_of_every_type_round_trip_through_text() {
        let uuid = *b"0123456789abcdef";
        for (id, text) in [
            (Value::String("x"), "x"),
            (Value::String("ID:x"), "ID:x"),
            (
                Value::Uuid(uuid),
                "ID:AMQP_UUID:30313233-3435-3637-3839-616263646566",
            ),
            (Value::Ulong(u64::MAX), "ID:AMQP_ULONG:18446744073709551615"),
            (Value::Binary(b"\x00\xAB"), "ID:AMQP_BINARY:00AB"),
            (
                Value::String("ID:AMQP_ULONG:1"),
                "ID:AMQP_STRING:ID:AMQP_ULONG:1",
            ),
        ] {
            assert_eq!(write(&id), text);
            assert_eq!(Id::read(text).value(), id);
        }
        assert_eq!(Id::read("ID:AMQP_NO_PREFIX:x"), Id::Text("x"));
        for text in [
            "ID:AMQP_ULONG:-1",
            "ID:AMQP_BINARY:0",
            "ID:AMQP_BINARY:0é",
            "ID:AMQP_UUID:3031",
            "ID:AMQP_MORE:1",
        ] {
            assert_eq!(Id::read(text), Id::Text(text));
        }
    }
}
