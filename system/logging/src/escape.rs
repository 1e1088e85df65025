// SPDX-License-Identifier: Apache-2.0
//! Escaping of control characters in log lines and terminal output.
//!
//! Names, client ids and error texts come from clients and other servers. Unescaped, they could forge a line or send
//! commands to the operator's terminal. The escapes are JSON's (`\n`, `\u001b`), so a line of compact JSON keeps its meaning.

use std::borrow::Cow;

/// The text as one line without control characters.
pub fn line(text: &str) -> Cow<'_, str> {
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    for character in text.chars() {
        match character {
            '\n' => escaped.push_str("\\n"),
            '\r' => escaped.push_str("\\r"),
            '\t' => escaped.push_str("\\t"),
            _ if is_control(character) => {
                escaped.push_str(&format!("\\u{:04x}", u32::from(character)));
            }
            _ => escaped.push(character),
        }
    }
    Cow::Owned(escaped)
}

/// Like [`line`](fn@line), for a text that is meant to have several lines: its line ends and tabs stay.
pub fn lines(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for piece in text.split_inclusive(['\n', '\t']) {
        let mut ends = ["\r\n", "\n", "\t"].into_iter();
        let content = ends.find_map(|end| piece.strip_suffix(end));
        let content = content.unwrap_or(piece);
        escaped.push_str(&line(content));
        escaped.push_str(&piece[content.len()..]);
    }
    escaped
}

/// Unicode's controls, its line separators, and the marks that reverse the direction of the following text.
pub fn is_control(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_has_no_control_character_left() {
        assert_eq!(
            line("\"é\"\\\r\n\t\x1b[2J\u{7f}\u{9b}\u{202e}"),
            r#""é"\\r\n\t\u001b[2J\u007f\u009b\u202e"#
        );
        let all: String = ('\0'..='\u{2100}').collect();
        assert!(!line(&all).contains(is_control));
    }

    #[test]
    fn several_lines_keep_only_their_ends_and_tabs() {
        assert_eq!(lines("a\r\n\tb\rc\x1b\n\r"), "a\r\n\tb\\rc\\u001b\n\\r");
    }
}
