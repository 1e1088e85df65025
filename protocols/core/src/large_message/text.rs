// SPDX-License-Identifier: Apache-2.0
//! Long texts between two encodings, translated as they pass: here a flag, a length in bytes and UTF-16 with the low byte
//! first; in the engine UTF-8.

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::protocol::{CoreText, Utf8Validator};

/// The body of a text message on its way into the broker.
///
/// A Core client can write anything into such a body. One that does not begin as a text is stored unchanged, as bytes.
#[derive(Debug)]
pub(crate) enum Admitted {
    /// The bytes so far, which are fewer than the head of a text.
    Undecided(Vec<u8>),
    Text(CoreText),
    Bytes,
}

impl Default for Admitted {
    fn default() -> Self {
        Self::Undecided(Vec::new())
    }
}

impl Admitted {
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

    /// There is no text, not even an empty one.
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Undecided(begun) if *begun == [0])
    }

    /// The body is not a text.
    pub fn is_bytes(&self) -> bool {
        matches!(self, Self::Bytes)
    }
}

/// A text on its way to a client: first measured, then translated.
#[derive(Debug, Default)]
pub(crate) struct Shown {
    units: u64,
    /// Present if the body is not known to be UTF-8.
    utf8: Option<Utf8Validator>,
    is_measured: bool,
    has_begun: bool,
    /// The beginning of a character that the last window cut in two.
    cut: Vec<u8>,
}

impl Shown {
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

    /// How long the whole body is for clients, in bytes.
    pub fn size(&self) -> u64 {
        CoreText::HEAD as u64 + 2 * self.units
    }

    /// The next window, translated; the first with what stands before the text.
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
    fn texts_come_in_and_go_out_the_same_wherever_they_are_cut() {
        for text in TEXTS {
            let body = text_body(Some(text));
            for size in 1..=body.len() {
                let mut admitted = Admitted::default();
                let parts = body
                    .chunks(size)
                    .map(|part| admitted.push(&body.slice_ref(part)));
                assert_eq!(parts.collect::<Vec<_>>().concat(), text.as_bytes());
                assert!(!admitted.is_null());
            }
            for size in 1..=text.len() {
                let mut shown = Shown::default();
                text.as_bytes()
                    .chunks(size)
                    .for_each(|part| shown.measure(part));
                assert_eq!(shown.size(), body.len() as u64, "{text} by {size}");
                let parts = text.as_bytes().chunks(size).map(|part| shown.push(part));
                assert_eq!(parts.collect::<Vec<_>>().concat(), body, "{text} by {size}");
            }
        }
    }

    #[test]
    fn no_text_is_not_an_empty_text_and_half_a_character_is_replaced() {
        let mut admitted = Admitted::default();
        assert_eq!(admitted.push(&text_body(None)), "");
        assert!(admitted.is_null());
        let mut half = text_body(Some("ab")).to_vec();
        half[5..7].copy_from_slice(&0xd800_u16.to_le_bytes());
        assert_eq!(Admitted::default().push(&half.into()), "\u{fffd}b");
    }

    #[test]
    fn a_body_that_does_not_begin_as_a_text_is_stored_unchanged() {
        for body in ["plain bytes", "\0\0\0\x03a\0b\0c\0", "\x01\0\0\0\x03abc"].map(Bytes::from) {
            for size in 1..=body.len() {
                let mut admitted = Admitted::default();
                let parts = body
                    .chunks(size)
                    .map(|part| admitted.push(&body.slice_ref(part)));
                assert_eq!(parts.collect::<Vec<_>>().concat(), body);
                assert!(admitted.is_bytes() && !admitted.is_null());
            }
        }
    }
}
