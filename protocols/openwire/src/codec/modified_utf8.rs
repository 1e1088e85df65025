// SPDX-License-Identifier: Apache-2.0
//! Java's modified UTF-8: NUL takes two bytes, and a character beyond U+FFFF is a surrogate pair of three bytes each.

use std::borrow::Cow;

use bytes::BytesMut;
use hind_model::value::put::Put;

/// Decodes text, without a copy if it is also UTF-8.
///
/// Four-byte sequences are accepted, because some clients write plain UTF-8. An invalid sequence or an unpaired surrogate
/// becomes U+FFFD.
pub fn decode(bytes: &[u8]) -> Cow<'_, str> {
    if let Ok(text) = str::from_utf8(bytes) {
        return Cow::Borrowed(text);
    }
    let mut text = String::with_capacity(bytes.len());
    let mut rest = bytes;
    while let Some(chunk) = rest.utf8_chunks().next() {
        text.push_str(chunk.valid());
        rest = &rest[chunk.valid().len()..];
        let (character, length) = match *rest {
            [] => break,
            [0xc0, 0x80, ..] => (Some('\0'), 2),
            [
                0xed,
                a @ 0xa0..=0xaf,
                b @ 0x80..=0xbf,
                0xed,
                c @ 0xb0..=0xbf,
                d @ 0x80..=0xbf,
                ..,
            ] => {
                let half = |high: u8, low: u8| u32::from(high & 0x0f) << 6 | u32::from(low & 0x3f);
                (
                    char::from_u32(0x1_0000 + (half(a, b) << 10 | half(c, d))),
                    6,
                )
            }
            [0xed, 0xa0..=0xbf, 0x80..=0xbf, ..] => (None, 3),
            _ => (None, chunk.invalid().len()),
        };
        text.push(character.unwrap_or(char::REPLACEMENT_CHARACTER));
        rest = &rest[length..];
    }
    Cow::Owned(text)
}

/// Whether a byte of UTF-8 starts a character that modified UTF-8 encodes differently.
fn differs(byte: u8) -> bool {
    byte == 0 || byte >= 0xf0
}

/// Whether this UTF-8 is also modified UTF-8.
pub fn is_unmodified(utf8: &[u8]) -> bool {
    // Without an early exit, the loop is vectorised.
    !utf8.iter().fold(false, |any, byte| any | differs(*byte))
}

/// The number of bytes that [`encode`] appends.
pub fn encoded_len(text: &str) -> usize {
    if is_unmodified(text.as_bytes()) {
        return text.len();
    }
    text.chars().map(width).sum()
}

fn width(character: char) -> usize {
    match character {
        '\0' => 2,
        '\u{1_0000}'.. => 6,
        _ => character.len_utf8(),
    }
}

/// Appends text, without a length.
pub fn encode(text: &str, out: &mut BytesMut) {
    if is_unmodified(text.as_bytes()) {
        return out.extend_from_slice(text.as_bytes());
    }
    for character in text.chars() {
        match character {
            '\0' => out.put_slice(&[0xc0, 0x80]),
            '\u{1_0000}'.. => {
                for unit in character.encode_utf16(&mut [0; 2]) {
                    let low_six = |bits: u16| 0x80 | (bits & 0x3f) as u8;
                    out.put_slice(&[0xed, low_six(*unit >> 6), low_six(*unit)]);
                }
            }
            _ => out.put_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
}

/// Appends a 16-bit length and the text, which is cut after the last character that fits in `max` bytes.
pub(super) fn encode_short(text: &str, max: u16, out: &mut BytesMut) {
    let mut length = encoded_len(text);
    let mut characters = text.chars();
    while length > usize::from(max) {
        length -= characters.next_back().map_or(length, width);
    }
    out.put_u16(length as u16);
    encode(characters.as_str(), out);
}
