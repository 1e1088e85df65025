// SPDX-License-Identifier: Apache-2.0
//! The body of a message as text, indented JSON or a hex dump.

use std::fmt::Write;

use hind_model::management::{Fault, Resource};

use super::content::{Content, Format, Layout};
use super::record::Record;
use super::{text, typed_body};
use crate::broker::Management;

/// The bytes of content that a message's page shows, and that a row of a list decodes.
const SHOWN_MAX: usize = 64 * 1_024;
const PREVIEW_MAX: usize = 512;
/// The parts that are read for a page. A compressed body may yield nothing for long.
const PARTS_MAX: usize = 4;
/// JSON is not indented deeper than this, so that the result stays proportional to the body.
const INDENT_MAX: usize = 16;

/// The beginning of a body's [content](super::content).
#[derive(Debug)]
pub struct Body {
    bytes: Vec<u8>,
    format: Format,
    is_cut: bool,
}

impl Body {
    /// What a result of `browseMessage` or `browseMessages` includes of the body. A damaged one appears as it is stored.
    pub fn of(message: &Record) -> Self {
        Self::included(message, PREVIEW_MAX)
    }

    /// As [`Body::of`], but as long as a message's page shows it.
    pub fn beginning(message: &Record) -> Self {
        Self::included(message, SHOWN_MAX)
    }

    fn included(message: &Record, limit: usize) -> Self {
        let decode = |layout: Layout| {
            let mut content = Content::begun(message, layout);
            let bytes = content.decode().ok()?.to_vec();
            Some(Self::cut(bytes, layout, &content, limit))
        };
        let layout = Layout::of(message);
        let body = decode(layout).or_else(|| decode(layout.stored()));
        body.expect("only inflating can fail")
    }

    /// What a message's page shows. A large or compressed body is read from the broker.
    ///
    /// # Errors
    /// As [`Content::next`].
    pub async fn read(
        management: Management<'_>,
        queue: &Resource,
        message: &Record,
        layout: Layout,
    ) -> Result<Self, Fault> {
        let mut content = Content::begun(message, layout);
        let mut bytes = Vec::new();
        for _ in 0..PARTS_MAX {
            match content.next(management, queue).await? {
                Some(part) => bytes.extend_from_slice(&part),
                None => break,
            }
            if bytes.len() >= SHOWN_MAX {
                break;
            }
        }
        Ok(Self::cut(bytes, layout, &content, SHOWN_MAX))
    }

    fn cut(mut bytes: Vec<u8>, layout: Layout, content: &Content, limit: usize) -> Self {
        let is_cut = !content.is_at_end() || bytes.len() > limit;
        bytes.truncate(limit);
        Self {
            bytes,
            format: layout.format,
            is_cut,
        }
    }

    /// A map, stream or AMQP value in the notation of JSON, and whether that is all of it.
    fn typed(&self) -> Option<(String, bool)> {
        let (mut json, is_whole) = typed_body::to_json(self.format, &self.bytes)?;
        // A stream has no length, so a cut between two values looks like its end.
        if is_whole && self.is_cut {
            json.truncate(json.strip_suffix(']').unwrap_or(&json).len());
            json.push('…');
        }
        Some((json, is_whole))
    }

    /// Whether a typed body has bytes that its JSON does not show, although they are known.
    pub fn is_partly_decoded(&self) -> bool {
        !self.is_cut && self.typed().is_some_and(|(_, is_whole)| !is_whole)
    }

    /// The bytes that are known.
    pub fn known(&self) -> u64 {
        self.bytes.len() as u64
    }

    /// Whether the body is longer than what is known.
    pub fn is_cut(&self) -> bool {
        self.is_cut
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
        if self.bytes.is_empty() {
            return String::new();
        }
        if let Some((json, _)) = self.typed() {
            return text::line(&json, 100);
        }
        let more = if self.is_cut { "…" } else { "" };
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

    /// The indented text, if the body is typed or is a JSON object or array.
    pub fn json(&self) -> Option<String> {
        if let Some((json, _)) = self.typed() {
            return Some(indented(&json));
        }
        let json = self.text()?.trim();
        let is_json = json.starts_with(['{', '['])
            && match serde_json::from_str::<serde_json::Value>(json) {
                Ok(_) => true,
                Err(error) => error.is_eof() && self.is_cut,
            };
        is_json.then(|| indented(json))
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

/// Changes only white space: parsing and writing the text would round numbers and drop repeated keys.
fn indented(json: &str) -> String {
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
    text::block(&shown)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn whole(bytes: &[u8]) -> Body {
        Body {
            bytes: bytes.to_vec(),
            format: Format::Bytes,
            is_cut: false,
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
        body.is_cut = true;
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
