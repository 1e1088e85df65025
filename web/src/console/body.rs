// SPDX-License-Identifier: Apache-2.0
//! The body of a message as text, indented JSON or a hex dump.

use std::fmt::Write;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::record::Record;
use super::text;

/// JSON is not indented deeper than this, so that the result stays proportional to the body.
const INDENT_MAX: usize = 16;

/// The beginning of a body.
#[derive(Debug)]
pub struct Body {
    bytes: Vec<u8>,
    /// The size of the whole body.
    size: u64,
}

impl Body {
    /// The body of a result of `browseMessage` or `browseMessages`.
    pub fn of(message: &Record) -> Self {
        Self {
            bytes: STANDARD.decode(message.text("body")).unwrap_or_default(),
            size: message.number("bodySize"),
        }
    }

    /// The bytes that are known.
    pub fn known(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Whether the body is longer than what is known.
    pub fn is_cut(&self) -> bool {
        self.known() < self.size
    }

    /// The text, if it is UTF-8 and does not look like binary data. The cut may have split the last character.
    pub fn text(&self) -> Option<&str> {
        let end = match str::from_utf8(&self.bytes) {
            Ok(text) => text.len(),
            Err(error) if error.error_len().is_none() && self.is_cut() => error.valid_up_to(),
            Err(_) => return None,
        };
        str::from_utf8(&self.bytes[..end])
            .ok()
            .filter(|text| !text.contains('\0'))
    }

    /// The text, with replacement characters where it is not UTF-8.
    pub fn lossy_text(&self) -> String {
        text::block(&String::from_utf8_lossy(&self.bytes))
    }

    /// One line for a table.
    pub fn preview(&self) -> String {
        let more = if self.is_cut() && self.known() > 0 {
            "…"
        } else {
            ""
        };
        match self.text() {
            Some(text) => text::line(
                &(Vec::from_iter(text.split_whitespace()).join(" ") + more),
                100,
            ),
            None => {
                let bytes = self.bytes.iter().map(|byte| format!("{byte:02x}"));
                text::line(&Vec::from_iter(bytes).join(" "), 47)
            }
        }
    }

    /// The indented text, if it is a JSON object or array. Only white space changes: parsing and writing it would round numbers
    /// and drop repeated keys.
    pub fn json(&self) -> Option<String> {
        let json = self.text()?.trim();
        if !json.starts_with(['{', '[']) || serde_json::from_str::<serde_json::Value>(json).is_err()
        {
            return None;
        }
        let (mut shown, mut depth) = (String::new(), 0);
        let (mut in_string, mut is_escaped, mut previous) = (false, false, ' ');
        for character in json.chars() {
            if in_string {
                in_string = is_escaped || character != '"';
                is_escaped = !is_escaped && character == '\\';
            } else if character.is_whitespace() {
                continue;
            } else {
                let (has_opened, closes) = (
                    matches!(previous, '{' | '['),
                    matches!(character, '}' | ']'),
                );
                depth = depth + usize::from(has_opened) - usize::from(closes);
                if has_opened != closes || previous == ',' {
                    shown.push('\n');
                    shown.push_str(&"  ".repeat(depth.min(INDENT_MAX)));
                } else if previous == ':' {
                    shown.push(' ');
                }
                (in_string, previous) = (character == '"', character);
            }
            shown.push(character);
        }
        Some(text::block(&shown))
    }

    /// Offsets, bytes and their ASCII characters.
    pub fn hex(&self) -> String {
        let mut dump = String::new();
        for (line, bytes) in self.bytes.chunks(16).enumerate() {
            let hex = Vec::from_iter(bytes.iter().map(|byte| format!("{byte:02x}"))).join(" ");
            let printable = |byte: &u8| {
                if (b' '..=b'~').contains(byte) {
                    char::from(*byte)
                } else {
                    '.'
                }
            };
            let ascii = String::from_iter(bytes.iter().map(printable));
            writeln!(dump, "{:08x}  {hex:47}  {ascii}", line * 16)
                .expect("a string accepts any text");
        }
        dump
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(bytes: &[u8]) -> Body {
        Body {
            bytes: bytes.to_vec(),
            size: bytes.len() as u64,
        }
    }

    #[test]
    fn indenting_json_changes_only_white_space_outside_strings() {
        let body = whole(br#"{"a" :[1.10,{ }],"a":"\\", "b":"{\" ,"}"#);
        let expected =
            "{\n  \"a\": [\n    1.10,\n    {}\n  ],\n  \"a\": \"\\\\\",\n  \"b\": \"{\\\" ,\"\n}";
        assert_eq!(body.json().as_deref(), Some(expected));
        assert_eq!(whole(b"{]").json(), None);
        assert_eq!(whole(&[b'['; 10_000]).json(), None);
    }

    #[test]
    fn a_character_split_by_the_cut_does_not_make_text_binary() {
        let mut body = whole(&"aä".as_bytes()[..2]);
        assert_eq!((body.text(), body.preview().as_str()), (None, "61 c3"));
        body.size = 3;
        assert_eq!((body.text(), body.preview().as_str()), (Some("a"), "a…"));
    }

    #[test]
    fn a_hex_dump_has_sixteen_bytes_a_line() {
        let dump = whole(b"0123456789abcdef\0<").hex();
        assert_eq!(
            dump.lines().nth(1),
            Some(&*format!("00000010  {:47}  .<", "00 3c"))
        );
    }
}
