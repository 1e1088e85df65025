// SPDX-License-Identifier: Apache-2.0
//! Reads Core's simple strings and Java strings leniently.
//!
//! Java allows unpaired surrogates and AMQP does not. The model's readers refuse them; these replace them with U+FFFD, so
//! that the message can still be delivered.

use super::{read_array, read_block, read_length};

/// A shorter Java string is its bare code units, high byte first.
const MODIFIED_FROM: usize = 9;
/// A shorter one is modified UTF-8; all others are simple strings.
pub(super) const SIMPLE_FROM: usize = 0xfff;

/// The text, unless it is too long for Core's length field.
pub(super) fn checked(text: &str) -> Option<&str> {
    const UNITS_MAX: usize = i32::MAX as usize / 2;
    (text.len() <= UNITS_MAX || text.encode_utf16().count() <= UNITS_MAX).then_some(text)
}

/// The next simple string.
pub(super) fn read_simple(from: &mut &[u8]) -> Option<String> {
    match read_block(from)?.as_chunks() {
        (pairs, []) => Some(text(pairs.iter().map(|pair| u16::from_le_bytes(*pair)))),
        _ => None,
    }
}

/// The next Java string.
pub(super) fn read_java(from: &mut &[u8]) -> Option<String> {
    match read_length(from)? {
        units @ 0..MODIFIED_FROM => {
            let (pairs, _) = from.split_off(..2 * units)?.as_chunks();
            Some(text(pairs.iter().map(|pair| u16::from_be_bytes(*pair))))
        }
        MODIFIED_FROM..SIMPLE_FROM => {
            let length = u16::from_be_bytes(read_array(from)?);
            read_modified(from.split_off(..usize::from(length))?)
        }
        _ => read_simple(from),
    }
}

fn read_modified(mut bytes: &[u8]) -> Option<String> {
    let mut units = Vec::with_capacity(bytes.len());
    while let Some(first) = bytes.split_off_first() {
        let (mask, following) = match first {
            0..0x80 => (0x7f, 0),
            0xc0..0xe0 => (0x1f, 1),
            0xe0..0xf0 => (0x0f, 2),
            _ => return None,
        };
        let following = bytes.split_off(..following)?.iter();
        units.push(following.fold(u16::from(first & mask), |unit, byte| {
            unit << 6 | u16::from(byte & 0x3f)
        }));
    }
    Some(text(units.into_iter()))
}

fn text(units: impl Iterator<Item = u16>) -> String {
    char::decode_utf16(units)
        .map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER))
        .collect()
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;
    use hind_model::value::core::put_java;

    use super::*;

    #[test]
    fn java_strings_take_the_form_that_their_length_demands() {
        let (modified, simple) = ("x".repeat(4094), "ä\0".repeat(2048));
        let rows = [
            ("", 0),
            ("größer", 12),
            ("😀😀😀😀", 16),
            ("😀😀😀😀😀", 2 + 30),
            ("ein größerer …\0", 2 + 19),
            (&modified, 2 + 4094),
            (&simple, 4 + 8192),
        ];
        for (text, length) in rows {
            let mut out = BytesMut::new();
            assert_eq!(checked(text), Some(text));
            put_java(text, &mut out);
            assert_eq!(out.len(), 4 + length, "{text}");
            let mut from = &out[..];
            assert_eq!(read_java(&mut from).as_deref(), Some(text));
            assert!(from.is_empty());
        }
    }

    #[test]
    fn half_a_surrogate_pair_is_replaced_and_half_a_unit_refused() {
        let replaced = Some("\u{fffd}".to_owned());
        assert_eq!(read_java(&mut &b"\0\0\0\x01\xd8\0"[..]), replaced);
        assert_eq!(read_simple(&mut &b"\0\0\0\x02\0\xd8"[..]), replaced);
        assert_eq!(read_modified(b"\xed\xa0\x80"), replaced);
        assert_eq!(read_simple(&mut &b"\0\0\0\x01a"[..]), None);
        for modified in [&b"\xc3"[..], b"\xe2\x82", b"\x80", b"\xf0\x9f\x98\x80"] {
            assert_eq!(read_modified(modified), None);
        }
    }
}
