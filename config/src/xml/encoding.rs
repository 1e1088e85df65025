// SPDX-License-Identifier: Apache-2.0
//! The bytes of an XML file as text, in whichever encoding it was saved.

use std::borrow::Cow;

use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};

#[doc(hidden)]
pub use super::utf_8_reader::Utf8Reader;
use crate::file_error::FileError;
use crate::xml::syntax::line_and_column;

/// How far into a file its XML declaration may reach.
const DECLARATION_BYTES_MAX: usize = 256;

/// The text of an XML file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Decoded {
    /// The characters, without a byte order mark.
    pub text: String,
    /// The first character that had to be guessed, if any.
    pub warning: Option<FileError>,
}

/// Decodes an XML file. The first rule that fits applies:
///
/// 1. A byte order mark, or the zero bytes around a leading `<`, select UTF-8, UTF-16 or UTF-32.
/// 2. Valid UTF-8 beyond ASCII is UTF-8, whatever the file declares: Artemis ignores the declaration of `broker.xml`.
/// 3. The encoding of the XML declaration.
/// 4. UTF-8, with each invalid byte read as windows-1252, and a warning.
#[must_use]
pub fn decode_xml(bytes: &[u8]) -> Decoded {
    match bytes {
        [0xff, 0xfe, 0, 0, ..] | [b'<', 0, 0, 0, ..] => utf_32(bytes, u32::from_le_bytes),
        [0, 0, 0xfe, 0xff, ..] | [0, 0, 0, b'<', ..] => utf_32(bytes, u32::from_be_bytes),
        [0xff, 0xfe, ..] | [b'<', 0, ..] => with(UTF_16LE, bytes),
        [0xfe, 0xff, ..] | [0, b'<', ..] => with(UTF_16BE, bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] => mostly_utf_8(rest),
        _ if !bytes.is_ascii() && str::from_utf8(bytes).is_ok() => mostly_utf_8(bytes),
        _ => declared(bytes).map_or_else(|| mostly_utf_8(bytes), |encoding| with(encoding, bytes)),
    }
}

/// `text` with CR LF and CR as LF [XML 2.11], so that lines are counted as an editor shows them.
pub(crate) fn with_line_feeds(text: &str) -> Cow<'_, str> {
    if text.contains('\r') {
        text.replace("\r\n", "\n").replace('\r', "\n").into()
    } else {
        text.into()
    }
}

/// The legacy encoding that the XML declaration names.
pub(super) fn declared(bytes: &[u8]) -> Option<&'static Encoding> {
    let head = String::from_utf8_lossy(&bytes[..bytes.len().min(DECLARATION_BYTES_MAX)]);
    let (declaration, _) = head.strip_prefix("<?xml")?.split_once("?>")?;
    let (_, value) = declaration.split_once("encoding")?;
    let label = value.split(['"', '\'']).nth(1)?;
    // Java also accepts names such as ISO8859_15.
    let encoding = [label, &label.replace('_', "-")]
        .into_iter()
        .find_map(|label| Encoding::for_label_no_replacement(label.as_bytes()))?;
    // A declaration that could be read byte by byte is not in UTF-16, whatever it claims.
    (encoding.output_encoding() != UTF_8).then_some(encoding)
}

fn with(encoding: &'static Encoding, bytes: &[u8]) -> Decoded {
    let (text, is_malformed) = encoding.decode_with_bom_removal(bytes);
    replaced(text.into_owned(), is_malformed, encoding.name())
}

fn utf_32(bytes: &[u8], number: fn([u8; 4]) -> u32) -> Decoded {
    let character = |unit: &[u8]| char::from_u32(number(unit.try_into().ok()?));
    let characters = || bytes.chunks(4).map(character);
    let text: String = characters()
        .map(|character| character.unwrap_or(char::REPLACEMENT_CHARACTER))
        .skip_while(|character| *character == '\u{feff}')
        .collect();
    replaced(text, characters().any(|it| it.is_none()), "UTF-32")
}

fn replaced(text: String, is_malformed: bool, encoding: &str) -> Decoded {
    let first = text.find(char::REPLACEMENT_CHARACTER);
    let warning = first.filter(|_| is_malformed).map(|at| {
        let message = format!(
            "bytes that are not valid {encoding} are read as U+FFFD; save the file as UTF-8"
        );
        after(&text[..at], message)
    });
    Decoded { text, warning }
}

fn mostly_utf_8(bytes: &[u8]) -> Decoded {
    let (mut text, mut warning) = (String::with_capacity(bytes.len()), None);
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        let (guessed, _) = WINDOWS_1252.decode_without_bom_handling(chunk.invalid());
        if warning.is_none() && !guessed.is_empty() {
            let message = format!(
                "bytes that are not valid UTF-8 are read as windows-1252, here as {guessed:?}; save the file as UTF-8 or \
                 declare its encoding"
            );
            warning = Some(after(&text, message));
        }
        text.push_str(&guessed);
    }
    Decoded { text, warning }
}

/// A message about the character that follows `before`.
fn after(before: &str, message: String) -> FileError {
    let before = with_line_feeds(before);
    let (line, column) = line_and_column(&before, before.len());
    FileError::at(line, column, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(encoding: &str, content: &[u8]) -> Vec<u8> {
        let declaration = format!("<?xml version='1.0' encoding = '{encoding}'?>\r");
        [declaration.as_bytes(), content].concat()
    }

    #[test]
    fn the_declared_encoding_applies_unless_the_bytes_are_utf_8() {
        let table: [(&str, &[u8], &str); 8] = [
            ("ISO-8859-1", b"gr\xfcn", "grün"),
            ("Cp1252", b"\x80", "€"),
            ("ISO8859_15", b"\xa4", "€"),
            ("windows-1251", b"\xe4\xe0", "да"),
            ("Shift_JIS", b"\x92\x8d\x95\xb6", "注文"),
            ("ISO-2022-JP", b"\x1b$BCmJ8\x1b(B", "注文"),
            ("ISO-8859-1", "grün".as_bytes(), "grün"),
            ("UTF-16", b"plain", "plain"),
        ];
        for (encoding, content, expected) in table {
            let decoded = decode_xml(&file(encoding, content));
            assert_eq!(decoded.text.split('\r').nth(1), Some(expected));
            assert_eq!(decoded.warning, None, "{encoding}");
        }
    }

    #[test]
    fn unicode_is_recognised_with_and_without_a_byte_order_mark() {
        for text in ["<a>ü𝄞</a>", "\u{feff}<a>ü𝄞</a>"] {
            let (short, wide) = (text.encode_utf16(), text.chars().map(u32::from));
            let files: [Vec<u8>; 5] = [
                text.into(),
                short.clone().flat_map(u16::to_le_bytes).collect(),
                short.flat_map(u16::to_be_bytes).collect(),
                wide.clone().flat_map(u32::to_le_bytes).collect(),
                wide.flat_map(u32::to_be_bytes).collect(),
            ];
            for bytes in files {
                let decoded = decode_xml(&bytes);
                assert_eq!((&*decoded.text, decoded.warning), ("<a>ü𝄞</a>", None));
            }
        }
    }

    #[test]
    fn a_stray_legacy_byte_is_guessed_with_a_warning_and_spoils_nothing_else() {
        for encoding in ["UTF-8", "unknown"] {
            let decoded = decode_xml(&file(encoding, b"\xc3\xbc \xe9"));
            assert!(decoded.text.ends_with("ü é"));
            let warning = decoded.warning.expect("a guess");
            assert_eq!((warning.line, warning.column), (2, 3));
        }
    }

    #[test]
    fn a_file_cut_inside_a_character_has_a_warning() {
        for bytes in [&b"<\0a"[..], b"<\0\0\0a", &file("Shift_JIS", b"\x92")] {
            assert!(decode_xml(bytes).warning.is_some(), "{bytes:?}");
        }
    }
}
