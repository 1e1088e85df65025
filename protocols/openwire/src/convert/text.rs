// SPDX-License-Identifier: Apache-2.0
//! Converts text between Java's modified UTF-8 and UTF-8, in parts that are cut at any byte.
//!
//! The two differ in NUL, which takes two bytes, and in characters above U+FFFF, which take two surrogates of three bytes
//! each. Most texts have neither and pass unchanged.

use std::borrow::Cow;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::message::Kind;
use hind_model::protocol::{CoreText, Measured, Transcoder, Utf8Validator};
use smallvec::SmallVec;

use super::InvalidMessage;

/// The length before the text in the content of a text message, in bytes.
const PREFIX: usize = 4;

/// Decodes modified UTF-8. It also accepts UTF-8, which clients in other languages send.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    /// The first bytes of a character or surrogate pair that continues in the next part.
    cut: Vec<u8>,
    /// Bytes that are valid in neither encoding were replaced. An unpaired surrogate does not count: Java allows it.
    pub has_invalid: bool,
}

impl Decoder {
    /// Decodes the next part. What UTF-8 cannot hold becomes U+FFFD.
    pub fn push<'a>(&mut self, part: &'a [u8], is_last: bool) -> Cow<'a, str> {
        if self.cut.is_empty() {
            return match str::from_utf8(part) {
                Ok(text) => Cow::Borrowed(text),
                Err(_) => Cow::Owned(self.decode(part, is_last)),
            };
        }
        let mut joined = std::mem::take(&mut self.cut);
        joined.extend_from_slice(part);
        Cow::Owned(self.decode(&joined, is_last))
    }

    fn decode(&mut self, mut rest: &[u8], is_last: bool) -> String {
        /// A surrogate pair, in bytes.
        const LONGEST: usize = 6;
        let mut text = String::with_capacity(rest.len());
        while let Some(chunk) = rest.utf8_chunks().next() {
            text.push_str(chunk.valid());
            rest = &rest[chunk.valid().len()..];
            if rest.is_empty() {
                break;
            }
            if rest.len() < LONGEST && !is_last {
                self.cut = rest.to_vec();
                break;
            }
            let (character, length) = modified_character(rest).unwrap_or_else(|| {
                self.has_invalid = true;
                (char::REPLACEMENT_CHARACTER, chunk.invalid().len())
            });
            text.push(character);
            rest = &rest[length..];
        }
        text
    }
}

/// The character at the start of `bytes` and its length, if it has one of the forms that UTF-8 lacks.
fn modified_character(bytes: &[u8]) -> Option<(char, usize)> {
    let surrogate = |bytes: &[u8]| match *bytes {
        [0xed, second @ 0xa0..0xc0, third @ 0x80..0xc0, ..] => {
            Some(0xd000 | u16::from(second & 0x3f) << 6 | u16::from(third & 0x3f))
        }
        _ => None,
    };
    if bytes.starts_with(&[0xc0, 0x80]) {
        return Some(('\0', 2));
    }
    let units = [surrogate(bytes)?, surrogate(&bytes[3..]).unwrap_or(0)];
    Some(match char::decode_utf16(units).next()? {
        Ok(character) => (character, 6),
        Err(_) => (char::REPLACEMENT_CHARACTER, 3),
    })
}

/// The length of UTF-8 bytes in modified UTF-8, wherever they are cut.
fn modified_length(utf8: &[u8]) -> usize {
    // Chunks keep the sum within a byte, so that the compiler vectorises the loop widely.
    let more = |byte: &u8| u8::from(*byte == 0) + 2 * u8::from(*byte >= 0xf0);
    let chunks = utf8.chunks(96);
    let sums = chunks.map(|chunk| chunk.iter().map(more).fold(0, u8::wrapping_add));
    utf8.len() + sums.map(usize::from).sum::<usize>()
}

/// Encodes UTF-8 as modified UTF-8.
#[derive(Debug, Default)]
struct Encoder {
    /// The first bytes of a four-byte character that continues in the next part.
    cut: Vec<u8>,
}

impl Encoder {
    /// Appends the next part, which must continue valid UTF-8.
    pub fn push(&mut self, mut part: &[u8], out: &mut BytesMut) {
        while !part.is_empty() {
            if self.cut.is_empty() {
                let plain = part.iter().position(|byte| *byte == 0 || *byte >= 0xf0);
                let plain = plain.unwrap_or(part.len());
                out.put_slice(&part[..plain]);
                part = &part[plain..];
            }
            self.cut.extend(part.split_off_first());
            match self.cut[..] {
                [0] => out.put_slice(&[0xc0, 0x80]),
                [_, _, _, _] => {
                    for unit in String::from_utf8_lossy(&self.cut).encode_utf16() {
                        let low_six = |unit: u16| 0x80 | (unit & 0x3f) as u8;
                        out.put_slice(&[0xed, low_six(unit >> 6), low_six(unit)]);
                    }
                }
                _ => continue,
            }
            self.cut.clear();
        }
    }
}

/// Converts the content of an arriving text message, which is a length and modified UTF-8, to the stored UTF-8.
#[derive(Debug, Default)]
pub(super) struct FromContent {
    prefix: SmallVec<[u8; PREFIX]>,
    /// Bytes of the text that have not arrived.
    left: usize,
    decoder: Decoder,
}

impl FromContent {
    /// Converts the next part. As in Java, bytes after the text are ignored.
    pub fn push(&mut self, part: &Bytes) -> Result<Bytes, InvalidMessage> {
        let (prefix, rest) = part.split_at(part.len().min(PREFIX - self.prefix.len()));
        if !prefix.is_empty() {
            self.prefix.extend_from_slice(prefix);
            self.left = self.length().map_or(0, |length| length.max(0) as usize);
        }
        let rest = &rest[..rest.len().min(self.left)];
        self.left -= rest.len();
        let text = match self.decoder.push(rest, self.left == 0) {
            Cow::Borrowed(text) => part.slice_ref(text.as_bytes()),
            Cow::Owned(text) => text.into(),
        };
        match self.decoder.has_invalid {
            true => Err(InvalidMessage::Text),
            false => Ok(text),
        }
    }

    /// Ends the content. Returns whether the text is null.
    pub fn finish(&self) -> Result<bool, InvalidMessage> {
        match self.length() {
            Some(length) if self.left == 0 => Ok(length < 0),
            _ if self.prefix.is_empty() => Ok(true),
            _ => Err(InvalidMessage::Truncated),
        }
    }

    fn length(&self) -> Option<i32> {
        Some(i32::from_be_bytes(*self.prefix.first_chunk()?))
    }
}

/// Converts a stored text that is large or compressed to the content of a text message.
#[derive(Debug, Default)]
pub(super) struct ToContent {
    /// The decoder, if the body is in Core's encoding.
    core: Option<CoreText>,
    /// A large AMQP body has not been validated.
    utf8: Utf8Validator,
    /// The length of the text in modified UTF-8; `None` once it is written.
    length: Option<u64>,
    encoder: Encoder,
}

impl ToContent {
    pub fn new(is_core: bool) -> Self {
        Self {
            core: is_core.then(CoreText::default),
            ..Self::default()
        }
    }
}

impl Transcoder for ToContent {
    fn measure(&mut self, part: &[u8]) -> bool {
        let decoded = self.core.as_mut().map(|core| core.push(part));
        let text = decoded.as_deref().unwrap_or(part);
        self.utf8.push(text);
        *self.length.get_or_insert(0) += modified_length(text) as u64;
        !self.core.as_ref().is_some_and(CoreText::is_malformed)
    }

    fn rewind(&mut self) -> Option<Measured> {
        let is_null = match &mut self.core {
            Some(core) => core.rewind()?.is_null,
            None => false,
        };
        self.utf8.is_valid().then(|| Measured {
            kind: Kind::Text,
            length: match is_null {
                true => 0,
                false => PREFIX as u64 + self.length.unwrap_or(0),
            },
            is_null,
        })
    }

    fn convert(&mut self, part: Bytes) -> Bytes {
        let text = self.core.as_mut().map(|core| core.push(&part));
        let text = text.unwrap_or(part);
        let length = modified_length(&text);
        if self.length.is_none() && self.encoder.cut.is_empty() && length == text.len() {
            return text;
        }
        let mut out = BytesMut::with_capacity(2 * PREFIX + length);
        if let Some(length) = self.length.take() {
            // A longer text fits no frame and is never sent.
            out.put_u32(u32::try_from(length).unwrap_or(u32::MAX));
        }
        self.encoder.push(&text, &mut out);
        out.freeze()
    }
}

#[cfg(test)]
mod tests {
    use hind_model::random::Random;

    use super::*;
    use crate::codec::modified_utf8;

    const TEXT: &str = "a\0ü€𝄞𝄞\0z";
    /// [`TEXT`] as Java's `DataOutput.writeUTF` encodes it.
    const MODIFIED: &[u8] =
        b"a\xc0\x80\xc3\xbc\xe2\x82\xac\xed\xa0\xb4\xed\xb4\x9e\xed\xa0\xb4\xed\xb4\x9e\xc0\x80z";

    fn content(text: &[u8]) -> Bytes {
        [&(text.len() as u32).to_be_bytes(), text].concat().into()
    }

    fn stored(content: &Bytes, size: usize) -> Result<(Vec<u8>, bool), InvalidMessage> {
        let (mut from, mut text) = (FromContent::default(), Vec::new());
        for part in content.chunks(size) {
            text.extend(from.push(&content.slice_ref(part))?);
        }
        Ok((text, from.finish()?))
    }

    #[test]
    fn a_text_converts_in_both_directions_wherever_it_is_cut() {
        for size in 1..=PREFIX + MODIFIED.len() {
            for sent in [MODIFIED, TEXT.as_bytes()] {
                assert_eq!(stored(&content(sent), size), Ok((TEXT.into(), false)));
            }
            let mut to = ToContent::new(false);
            assert!(TEXT.as_bytes().chunks(size).all(|part| to.measure(part)));
            let length = to.rewind().map(|measured| measured.length);
            assert_eq!(length, Some((PREFIX + MODIFIED.len()) as u64));
            let parts = TEXT.as_bytes().chunks(size).map(Bytes::from_static);
            let parts: Vec<_> = parts.map(|part| to.convert(part)).collect();
            assert_eq!(parts.concat(), content(MODIFIED), "in parts of {size}");
        }
    }

    #[test]
    fn an_unpaired_surrogate_is_replaced_and_invalid_bytes_are_refused() {
        let lone = content(b"\xed\xa0\xb4a\xed\xb4\x9e");
        assert_eq!(stored(&lone, 1), Ok(("\u{fffd}a\u{fffd}".into(), false)));
        for invalid in [&b"gr\xfcn"[..], b"\xc3", b"\xed\xa0", b"\xc0\x81"] {
            assert_eq!(stored(&content(invalid), 2), Err(InvalidMessage::Text));
        }
    }

    #[test]
    fn a_negative_length_is_a_null_text_and_a_short_text_is_refused() {
        assert_eq!(stored(&vec![0xff; 4].into(), 3), Ok((Vec::new(), true)));
        assert_eq!(stored(&content(b""), 3), Ok((Vec::new(), false)));
        for end in 1..PREFIX + 3 {
            let cut = content(b"abc").slice(..end);
            assert_eq!(stored(&cut, 2), Err(InvalidMessage::Truncated));
        }
    }

    #[test]
    fn random_bytes_decode_in_parts_as_they_do_at_once() {
        let mut random = Random::new(34);
        for _ in 0..2000 {
            let mut bytes = [MODIFIED, TEXT.as_bytes()].concat();
            for _ in 0..3 {
                let at = random.number() as usize % bytes.len();
                bytes[at] = random.number() as u8;
            }
            let (first, second) = bytes.split_at(random.number() as usize % bytes.len());
            let mut decoder = Decoder::default();
            let text = decoder.push(first, false) + decoder.push(second, true);
            assert_eq!(text, modified_utf8::decode(&bytes), "{bytes:x?}");
        }
    }
}
