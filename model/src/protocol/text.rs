// SPDX-License-Identifier: Apache-2.0
//! Text that arrives in parts, cut at any byte: validating UTF-8 and decoding Core's UTF-16.

use bytes::Bytes;

use super::conversion::{Measured, Transcoder};
use crate::message::Kind;

/// Checks whether bytes that arrive in parts are UTF-8.
#[derive(Debug, Default)]
pub struct Utf8Validator {
    broken: bool,
    /// The first bytes of a character whose end has not arrived.
    begun: Vec<u8>,
}

impl Utf8Validator {
    /// Checks the next part.
    pub fn push(&mut self, mut part: &[u8]) {
        while !self.broken
            && !self.begun.is_empty()
            && let Some((first, rest)) = part.split_first()
        {
            self.begun.push(*first);
            part = rest;
            let begun = std::mem::take(&mut self.begun);
            self.check(&begun);
        }
        if !self.broken {
            self.check(part);
        }
    }

    fn check(&mut self, part: &[u8]) {
        match str::from_utf8(part) {
            Ok(_) => {}
            Err(error) if error.error_len().is_some() => self.broken = true,
            Err(error) => self.begun.extend_from_slice(&part[error.valid_up_to()..]),
        }
    }

    /// Whether all parts together are UTF-8.
    pub fn is_valid(&self) -> bool {
        !self.broken && self.begun.is_empty()
    }
}

/// Decodes a known number of bytes of little-endian UTF-16. An unpaired surrogate becomes U+FFFD.
#[derive(Debug)]
pub struct Utf16Decoder {
    /// Bytes that have not arrived.
    left: u64,
    /// The first byte of a code unit.
    odd: Option<u8>,
    /// The first half of a surrogate pair.
    high: Option<u16>,
}

impl Utf16Decoder {
    /// A decoder for a text of `length` bytes.
    pub const fn new(length: u64) -> Self {
        Self {
            left: length,
            odd: None,
            high: None,
        }
    }

    /// Whether the whole text has been decoded.
    pub const fn is_done(&self) -> bool {
        self.left == 0
    }

    /// Decodes what belongs to the text from the front of `input`, and leaves the rest there.
    pub fn decode(&mut self, input: &mut &[u8]) -> String {
        let (part, rest) = input.split_at(self.left.min(input.len() as u64) as usize);
        *input = rest;
        self.left -= part.len() as u64;
        let mut text = String::with_capacity(part.len() / 2 + 4);
        let (first, part) = match (self.odd.take(), part.split_first()) {
            (Some(low), Some((high, rest))) => (Some(u16::from_le_bytes([low, *high])), rest),
            (odd, _) => {
                self.odd = odd;
                (None, part)
            }
        };
        let (pairs, odd) = part.as_chunks::<2>();
        if let [odd] = odd {
            self.odd = Some(*odd);
        }
        let units = pairs.iter().map(|pair| u16::from_le_bytes(*pair));
        let before = self.high.take().into_iter().chain(first);
        let mut units = before.chain(units).peekable();
        while let Some(unit) = units.next() {
            let is_high = (0xd800..0xdc00).contains(&unit);
            if is_high && units.peek().is_none() && self.left > 0 {
                self.high = Some(unit);
                break;
            }
            let low = units.next_if(|low| is_high && (0xdc00..0xe000).contains(low));
            let character = char::decode_utf16([unit].into_iter().chain(low)).next();
            text.push(
                character
                    .and_then(Result::ok)
                    .unwrap_or(char::REPLACEMENT_CHARACTER),
            );
        }
        text
    }
}

/// Converts the body of a Core text message to UTF-8. That body is the byte 0 for a null text, or the byte 1, a length in
/// bytes and UTF-16.
#[derive(Debug, Default)]
pub struct CoreText {
    head: Vec<u8>,
    decoder: Option<Utf16Decoder>,
    is_malformed: bool,
    /// Bytes of UTF-8 so far.
    length: u64,
}

impl CoreText {
    /// The flag and the length before the text, in bytes.
    pub const HEAD: usize = 1 + 4;

    /// Whether a body in memory is exactly one text that is not null.
    pub fn is_whole(body: &[u8]) -> bool {
        let Some(([1, length @ ..], text)) = body.split_first_chunk::<{ Self::HEAD }>() else {
            return false;
        };
        u32::from_be_bytes(*length) as usize == text.len() && text.len().is_multiple_of(2)
    }

    /// The text of such a body.
    pub fn whole(body: &[u8]) -> Option<Bytes> {
        Self::is_whole(body).then(|| Self::default().push(body))
    }

    /// Converts the next part of the body.
    pub fn push(&mut self, mut part: &[u8]) -> Bytes {
        while self.head.len() < Self::HEAD
            && let Some(byte) = part.split_off_first()
        {
            self.head.push(*byte);
            match self.head[..] {
                [1, a, b, c, d] if d.is_multiple_of(2) => {
                    let length = u32::from_be_bytes([a, b, c, d]);
                    self.decoder = Some(Utf16Decoder::new(length.into()));
                }
                [0] | [1] | [1, _] | [1, _, _] | [1, _, _, _] => {}
                _ => self.is_malformed = true,
            }
        }
        let text = self.decoder.as_mut().map(|it| it.decode(&mut part));
        let text = text.unwrap_or_default();
        self.is_malformed |= !part.is_empty();
        self.length += text.len() as u64;
        Bytes::from(text)
    }

    /// Whether the body so far is a null text.
    pub fn is_null(&self) -> bool {
        self.head == [0]
    }

    /// Whether the body so far is not the beginning of exactly one text.
    pub const fn is_malformed(&self) -> bool {
        self.is_malformed
    }
}

impl Transcoder for CoreText {
    fn measure(&mut self, part: &[u8]) -> bool {
        self.push(part);
        !self.is_malformed
    }

    fn rewind(&mut self) -> Option<Measured> {
        let text = std::mem::take(self);
        let is_whole = text.is_null() || text.decoder.as_ref().is_some_and(Utf16Decoder::is_done);
        (is_whole && !text.is_malformed).then(|| Measured {
            kind: Kind::Text,
            length: text.length,
            is_null: text.is_null(),
        })
    }

    fn convert(&mut self, part: Bytes) -> Bytes {
        self.push(&part)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn core_body(units: &[u16]) -> Vec<u8> {
        let text = units.iter().flat_map(|unit| unit.to_le_bytes());
        let length = (2 * units.len() as u32).to_be_bytes();
        [1].into_iter().chain(length).chain(text).collect()
    }

    #[test]
    fn utf_8_is_recognised_wherever_it_is_cut() {
        let texts: [&[u8]; 9] = [
            b"",
            b"plain",
            "größer €uro 𝄞 clef".as_bytes(),
            b"cut \xe2\x82",
            b"\xff",
            b"a\xc3(b",
            b"surrogate \xed\xa0\x80",
            b"\xf0\x9d\x84",
            b"\xc0\x80",
        ];
        for text in texts {
            let expected = str::from_utf8(text).is_ok();
            for size in 1..=text.len().max(1) {
                let mut utf8 = Utf8Validator::default();
                text.chunks(size).for_each(|part| utf8.push(part));
                assert_eq!(utf8.is_valid(), expected, "{text:?} by {size}");
                assert!(utf8.begun.len() < 4);
            }
        }
    }

    #[test]
    fn a_core_text_is_the_same_wherever_it_is_cut() {
        let whole = |text: &str| text.encode_utf16().collect::<Vec<_>>();
        let lone = [vec![0xd800, 0x62], vec![0x61, 0xdc00], vec![0x61, 0xd800]];
        let texts = ["", "größer €uro", "𝄞 clef 𝄞", "a\0b"].map(whole);
        for units in texts.into_iter().chain(lone) {
            let (body, expected) = (core_body(&units), String::from_utf16_lossy(&units));
            assert_eq!(CoreText::whole(&body), Some(expected.clone().into()));
            for size in 1..=body.len() {
                let mut text = CoreText::default();
                assert!(body.chunks(size).all(|part| text.measure(part)));
                let length = text.rewind().map(|measured| measured.length);
                assert_eq!(length, Some(expected.len() as u64));
                let parts: Vec<_> = body.chunks(size).map(|part| text.push(part)).collect();
                assert_eq!(parts.concat(), expected.as_bytes());
            }
        }
    }

    #[test]
    fn a_body_that_is_not_exactly_one_text_is_rejected() {
        for body in [
            &b""[..],
            b"\0\0",
            b"\x02\0\0\0\0",
            b"\x01\0\0",
            b"\x01\0\0\0\x01a",
            b"\x01\0\0\0\x04a\0",
            b"\x01\0\0\0\x02a\0b",
        ] {
            let mut text = CoreText::default();
            text.measure(body);
            assert_eq!(text.rewind(), None, "{body:?}");
            assert_eq!(CoreText::whole(body), None);
        }
    }
}
