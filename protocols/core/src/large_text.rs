// SPDX-License-Identifier: Apache-2.0
//! Streaming conversion of large text bodies between Core's form (a flag, a length in bytes, little-endian UTF-16) and the
//! engine's UTF-8.

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::protocol::{CoreText, Utf8Validator};

/// Converts the body of an arriving text message to UTF-8.
///
/// A Core client can write anything into such a body. One that does not begin as a text is stored unchanged, as bytes.
#[derive(Debug)]
pub(crate) enum TextDecoder {
    /// The bytes so far, which are fewer than the head of a text.
    Undecided(Vec<u8>),
    Text(CoreText),
    Bytes,
}

impl Default for TextDecoder {
    fn default() -> Self {
        Self::Undecided(Vec::new())
    }
}

impl TextDecoder {
    /// The next part of the body, as it is stored.
    pub fn push(&mut self, part: &Bytes) -> Bytes {
        match self {
            Self::Text(text) => text.push(part),
            Self::Bytes => part.clone(),
            Self::Undecided(begun) => {
                begun.extend_from_slice(part);
                let mut head = CoreText::default();
                head.push(&begun[..begun.len().min(CoreText::HEAD)]);
                if !head.is_malformed() && begun.len() < CoreText::HEAD {
                    return Bytes::new();
                }
                let begun = Bytes::from(std::mem::take(begun));
                *self = match head.is_malformed() {
                    true => Self::Bytes,
                    false => Self::Text(CoreText::default()),
                };
                self.push(&begun)
            }
        }
    }

    /// Whether the text is null, which differs from empty.
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Undecided(begun) if *begun == [0])
    }

    /// The body is not a text.
    pub fn is_bytes(&self) -> bool {
        matches!(self, Self::Bytes)
    }
}

/// Converts a stored text to Core's form in two passes: the first measures it, the second encodes it.
#[derive(Debug, Default)]
pub(crate) struct TextEncoder {
    units: u64,
    /// Present if the body is not known to be UTF-8.
    utf8: Option<Utf8Validator>,
    is_measured: bool,
    has_begun: bool,
    /// The first bytes of a character that continues in the next window.
    cut: Vec<u8>,
}

impl TextEncoder {
    pub fn new(is_unchecked: bool) -> Self {
        Self {
            utf8: is_unchecked.then(Utf8Validator::default),
            ..Self::default()
        }
    }

    /// Counts the code units in a window, wherever it begins and ends.
    pub fn measure(&mut self, window: &[u8]) {
        let beginnings = window.iter().filter(|byte| **byte & 0xc0 != 0x80).count();
        let pairs = window.iter().filter(|byte| **byte >= 0xf0).count();
        self.units += (beginnings + pairs) as u64;
        if let Some(utf8) = &mut self.utf8 {
            utf8.push(window);
        }
    }

    /// Ends the first pass. `false`: the body is not UTF-8, or longer than a Core text can be.
    pub fn end_measuring(&mut self) -> bool {
        self.is_measured = true;
        self.utf8.as_ref().is_none_or(Utf8Validator::is_valid) && i32::try_from(self.size()).is_ok()
    }

    pub fn is_measured(&self) -> bool {
        self.is_measured
    }

    /// The size of the encoded body, in bytes.
    pub fn size(&self) -> u64 {
        CoreText::HEAD as u64 + 2 * self.units
    }

    /// Encodes the next window. The first is preceded by the flag and the length.
    pub fn push(&mut self, window: &[u8]) -> Bytes {
        let mut out = BytesMut::with_capacity(CoreText::HEAD + 2 * (window.len() + self.cut.len()));
        if !std::mem::replace(&mut self.has_begun, true) {
            out.put_u8(1);
            out.put_u32(u32::try_from(2 * self.units).unwrap_or(u32::MAX));
        }
        let mut window = window;
        while !self.cut.is_empty()
            && let Some((next, rest)) = window.split_first()
        {
            self.cut.push(*next);
            window = rest;
            if let Ok(text) = std::str::from_utf8(&self.cut) {
                put(text, &mut out);
                self.cut.clear();
            }
        }
        let whole = match std::str::from_utf8(window) {
            Ok(text) => text,
            Err(error) => {
                let (whole, cut) = window.split_at(error.valid_up_to());
                self.cut.extend_from_slice(cut);
                std::str::from_utf8(whole).unwrap_or_default()
            }
        };
        put(whole, &mut out);
        out.freeze()
    }
}

fn put(text: &str, out: &mut BytesMut) {
    text.encode_utf16().for_each(|unit| out.put_u16_le(unit));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::text_body;

    const TEXTS: [&str; 5] = ["", "plain", "größer €uro", "𝄞 clef 𝄞", "a\0b"];

    #[test]
    fn a_text_converts_in_both_directions_wherever_it_is_cut() {
        for text in TEXTS {
            let body = text_body(Some(text));
            for size in 1..=body.len() {
                let mut decoder = TextDecoder::default();
                let parts = body
                    .chunks(size)
                    .map(|part| decoder.push(&body.slice_ref(part)));
                assert_eq!(parts.collect::<Vec<_>>().concat(), text.as_bytes());
                assert!(!decoder.is_null());
            }
            for size in 1..=text.len() {
                let mut encoder = TextEncoder::default();
                text.as_bytes()
                    .chunks(size)
                    .for_each(|part| encoder.measure(part));
                assert_eq!(encoder.size(), body.len() as u64, "{text} by {size}");
                let parts = text.as_bytes().chunks(size).map(|part| encoder.push(part));
                assert_eq!(parts.collect::<Vec<_>>().concat(), body, "{text} by {size}");
            }
        }
    }

    #[test]
    fn a_null_text_is_recognised_and_an_unpaired_surrogate_is_replaced() {
        let mut decoder = TextDecoder::default();
        assert_eq!(decoder.push(&text_body(None)), "");
        assert!(decoder.is_null());
        let mut half = text_body(Some("ab")).to_vec();
        half[5..7].copy_from_slice(&0xd800_u16.to_le_bytes());
        assert_eq!(TextDecoder::default().push(&half.into()), "\u{fffd}b");
    }

    #[test]
    fn a_body_that_does_not_begin_as_a_text_is_stored_unchanged() {
        for body in ["plain bytes", "\0\0\0\x03a\0b\0c\0", "\x01\0\0\0\x03abc"].map(Bytes::from) {
            for size in 1..=body.len() {
                let mut decoder = TextDecoder::default();
                let parts = body
                    .chunks(size)
                    .map(|part| decoder.push(&body.slice_ref(part)));
                assert_eq!(parts.collect::<Vec<_>>().concat(), body);
                assert!(decoder.is_bytes() && !decoder.is_null());
            }
        }
    }
}
