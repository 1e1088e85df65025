// SPDX-License-Identifier: Apache-2.0
//! The JSON output of commands.

use std::io::{self, Write};

use serde::Serialize;
use serde_json::ser::{CharEscape, CompactFormatter, Formatter};
use serde_json::{Serializer, Value};

use crate::terminal;

/// Prints `value` as one line on standard output.
pub fn print(value: &Value) {
    terminal::line(format_args!("{}", to_line(value)));
}

/// `value` as one line of text.
pub fn to_line(value: &Value) -> String {
    let mut line = Vec::new();
    let mut serializer = Serializer::with_formatter(&mut line, OutputFormat);
    value
        .serialize(&mut serializer)
        .expect("writing to a Vec cannot fail");
    String::from_utf8(line).expect("JSON is UTF-8")
}

/// Keeps the forms that scripts may compare as text: numbers without an exponent or `.0`, and short escapes only for
/// line feed and tab.
struct OutputFormat;

impl Formatter for OutputFormat {
    fn write_f64<W: ?Sized + Write>(&mut self, out: &mut W, number: f64) -> io::Result<()> {
        write!(out, "{number}")
    }

    fn write_char_escape<W: ?Sized + Write>(
        &mut self,
        out: &mut W,
        escape: CharEscape,
    ) -> io::Result<()> {
        let escape = match escape {
            CharEscape::Backspace => CharEscape::AsciiControl(0x08),
            CharEscape::FormFeed => CharEscape::AsciiControl(0x0c),
            CharEscape::CarriageReturn => CharEscape::AsciiControl(b'\r'),
            other => other,
        };
        CompactFormatter.write_char_escape(out, escape)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reserved_and_control_characters_are_escaped() {
        assert_eq!(to_line(&json!("a\"\\\n\u{1}é")), "\"a\\\"\\\\\\n\\u0001é\"");
        assert_eq!(to_line(&json!("\r\t")), r#""\u000d\t""#);
    }

    #[test]
    fn members_keep_their_order_and_numbers_have_no_exponent() {
        assert_eq!(to_line(&json!({"a": [1, "b"]})), "{\"a\":[1,\"b\"]}");
        assert_eq!(
            to_line(&json!({"z": 2.0, "a": 1e-7})),
            r#"{"z":2,"a":0.0000001}"#
        );
    }
}
