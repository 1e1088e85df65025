// SPDX-License-Identifier: Apache-2.0
//! Maps, streams and AMQP values in the notation of JSON. A body may be cut at any byte; the text then ends with `…`.

use hind_model::json::Json;
use hind_model::uuid::Uuid;
use hind_model::value::amqp::{self, Descriptor, descriptor, raw};
use hind_model::value::core;

use super::content::Format;
use super::text;

const DEPTH_MAX: usize = 32;
/// The text for each byte of the body, and for any body. Ten bytes of AMQP can encode 65,536 nulls.
const TEXT_PER_BYTE: usize = 8;
const TEXT_MIN: usize = 1_024;
/// Core's tags of the two values that can be long.
const CORE_BYTES: u8 = 4;
const CORE_TEXT: u8 = 10;

/// The text of a typed body, and whether it covers all the bytes. `None` for another format.
pub fn to_json(format: Format, bytes: &[u8]) -> Option<(String, bool)> {
    let mut writer = Writer {
        json: String::new(),
        length_max: TEXT_MIN + TEXT_PER_BYTE * bytes.len(),
    };
    let end = match format {
        Format::CoreMap => writer.core_map(&mut core::Cursor::new(bytes)),
        Format::CoreStream => writer.core_stream(&mut core::Cursor::new(bytes)),
        Format::Amqp => writer.amqp_sections(bytes),
        Format::Bytes | Format::Text | Format::Object => return None,
    };
    if end.is_none() {
        writer.json.push('…');
    }
    Some((writer.json, end.is_some()))
}

/// Its methods return `None` where the bytes end or are malformed, or the text reaches a limit.
struct Writer {
    json: String,
    length_max: usize,
}

impl Writer {
    fn push(&mut self, text: impl std::fmt::Display) -> Option<()> {
        (self.json.len() < self.length_max).then(|| self.json.push_str(&text.to_string()))
    }

    fn string(&mut self, text: &str) -> Option<()> {
        self.push(Json::from(text))
    }

    fn binary(&mut self, bytes: &[u8]) -> Option<()> {
        let digits = String::from_iter(bytes.iter().map(|byte| format!("{byte:02x}")));
        self.push(format_args!("\"0x{digits}\""))
    }

    /// Removes the quote after a string whose end is missing.
    fn cut_string(&mut self, write: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        write(self)?;
        self.json.pop();
        None
    }

    /// Writes what comes before the item with this index.
    fn separate(&mut self, index: usize, is_map: bool) -> Option<()> {
        match index {
            0 => Some(()),
            _ if is_map && index % 2 == 1 => self.push(": "),
            _ => self.push(", "),
        }
    }

    fn core_map(&mut self, from: &mut core::Cursor<'_>) -> Option<()> {
        self.push('{')?;
        let count = match from.is_empty() || !from.bool().ok()? {
            true => 0,
            false => from.u32().ok()?,
        };
        for index in 0..count as usize {
            self.separate(index, false)?;
            self.string(&core::Utf16::read(from).ok()?.to_text_lossy())?;
            self.push(": ")?;
            self.core_value(from, true)?;
        }
        self.push('}')
    }

    fn core_stream(&mut self, from: &mut core::Cursor<'_>) -> Option<()> {
        self.push('[')?;
        let mut index = 0;
        while !from.is_empty() {
            self.separate(index, false)?;
            self.core_value(from, false)?;
            index += 1;
        }
        self.push(']')
    }

    fn core_value(&mut self, from: &mut core::Cursor<'_>, is_in_map: bool) -> Option<()> {
        let encoded = from.rest();
        let value = core::Value::read(from, |from| match is_in_map {
            true => core::Utf16::read(from).map(|it| Some(it.to_text_lossy())),
            false => from.bool()?.then(|| core::read_java(from)).transpose(),
        });
        match value {
            Ok(core::Value::Null | core::Value::Text(None)) => self.push("null"),
            Ok(core::Value::Text(Some(text))) => self.string(&text),
            Ok(core::Value::Bytes(bytes)) => self.binary(bytes),
            Ok(core::Value::Char(unit)) => self.string(&String::from_utf16_lossy(&[unit])),
            Ok(core::Value::Boolean(truth)) => self.push(truth),
            Ok(core::Value::Byte(number)) => self.push(number),
            Ok(core::Value::Short(number)) => self.push(number),
            Ok(core::Value::Int(number)) => self.push(number),
            Ok(core::Value::Long(number)) => self.push(number),
            Ok(core::Value::Float(number)) => self.push(format_args!("{number:?}")),
            Ok(core::Value::Double(number)) => self.push(format_args!("{number:?}")),
            Err(core::DecodeError::Text) => None,
            Err(_) => self.cut_string(|writer| writer.core_beginning(encoded, is_in_map)),
        }
    }

    /// Writes what is there of a cut text or byte array.
    fn core_beginning(&mut self, encoded: &[u8], is_in_map: bool) -> Option<()> {
        let utf16 =
            |bytes: &[u8]| core::Utf16::from_units(&bytes[..bytes.len() & !1]).to_text_lossy();
        match encoded {
            [CORE_BYTES, _, _, _, _, bytes @ ..] => self.binary(bytes),
            [CORE_TEXT, _, _, _, _, units @ ..] if is_in_map => self.string(&utf16(units)),
            // The number of code units decides how a stream encodes its text.
            [CORE_TEXT, _, a, b, c, d, rest @ ..] => match u32::from_be_bytes([*a, *b, *c, *d]) {
                0..9 => None,
                9..0xfff => self.string(&String::from_utf8_lossy(rest.get(2..)?)),
                _ => self.string(&utf16(rest.get(4..)?)),
            },
            _ => None,
        }
    }

    /// Several sequence sections appear as several lists.
    fn amqp_sections(&mut self, mut rest: &[u8]) -> Option<()> {
        let mut index = 0;
        while !rest.is_empty() {
            let (section, value) = raw::split_descriptor(rest)?;
            if section == Some(descriptor::FOOTER) {
                break;
            }
            let mut from = amqp::Cursor::new(value);
            self.separate(index, false)?;
            self.amqp_encoded(&mut from, 0)?;
            (rest, index) = (from.rest(), index + 1);
        }
        Some(())
    }

    /// Writes the next value, or as much as is there of a cut one.
    fn amqp_encoded(&mut self, from: &mut amqp::Cursor<'_>, depth: usize) -> Option<()> {
        let mut cut = *from;
        if let Ok(value) = amqp::Value::next(from) {
            return self.amqp_value(value, depth);
        }
        let constructor = cut.byte().ok().filter(|_| depth < DEPTH_MAX)?;
        let is_wide = constructor & 0x10 != 0;
        cut.bytes(if is_wide { 4 } else { 1 }).ok()?;
        match constructor & !0x10 {
            0xa0 => self.cut_string(|writer| writer.binary(cut.rest())),
            0xa1 | 0xa3 => self.cut_string(|it| it.string(&String::from_utf8_lossy(cut.rest()))),
            kind @ (0xc0 | 0xc1) => {
                let (count, is_map) = (cut.length(is_wide).ok()?, kind == 0xc1);
                self.push(if is_map { '{' } else { '[' })?;
                for index in 0..count {
                    self.separate(index, is_map)?;
                    self.amqp_encoded(&mut cut, depth + 1)?;
                }
                None
            }
            _ => None,
        }
    }

    fn amqp_value(&mut self, value: amqp::Value<'_>, depth: usize) -> Option<()> {
        use amqp::Value;
        match value {
            _ if depth > DEPTH_MAX => None,
            Value::List(items) => self.amqp_items(items.iter(), false, depth),
            Value::Array(array) => self.amqp_items(array.iter(), false, depth),
            Value::Map(map) => self.amqp_items(map.0.iter(), true, depth),
            Value::Described(described) => {
                let name = match described.descriptor {
                    Descriptor::Code(code) => Value::Ulong(code),
                    Descriptor::Name(name) => Value::String(name),
                };
                let head = [Value::String("descriptor"), name, Value::String("value")];
                let members = head.into_iter().map(Ok).chain([described.value()]);
                self.amqp_items(members, true, depth)
            }
            Value::String(text) | Value::Symbol(text) => self.string(text),
            Value::Binary(bytes) => self.binary(bytes),
            Value::Decimal32(bytes) => self.binary(&bytes),
            Value::Decimal64(bytes) => self.binary(&bytes),
            Value::Decimal128(bytes) => self.binary(&bytes),
            Value::Char(letter) => self.string(&letter.to_string()),
            Value::Uuid(bytes) => self.string(&Uuid(bytes).to_string()),
            Value::Timestamp(at @ 1..) => self.string(&text::time(at.unsigned_abs())),
            Value::Null => self.push("null"),
            Value::Boolean(truth) => self.push(truth),
            Value::Ubyte(number) => self.push(number),
            Value::Ushort(number) => self.push(number),
            Value::Uint(number) => self.push(number),
            Value::Ulong(number) => self.push(number),
            Value::Byte(number) => self.push(number),
            Value::Short(number) => self.push(number),
            Value::Int(number) => self.push(number),
            Value::Long(number) | Value::Timestamp(number) => self.push(number),
            Value::Float(number) => self.push(format_args!("{number:?}")),
            Value::Double(number) => self.push(format_args!("{number:?}")),
        }
    }

    fn amqp_items<'a>(
        &mut self,
        items: impl Iterator<Item = Result<amqp::Value<'a>, amqp::Malformed>>,
        is_map: bool,
        depth: usize,
    ) -> Option<()> {
        self.push(if is_map { '{' } else { '[' })?;
        for (index, item) in items.enumerate() {
            self.separate(index, is_map)?;
            self.amqp_value(item.ok()?, depth + 1)?;
        }
        self.push(if is_map { '}' } else { ']' })
    }
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;

    /// Checks the whole body, and that each cut shows a beginning of the same text.
    fn check(format: Format, body: &[u8], expected: &str, before_the_end: &str) {
        assert_eq!(to_json(format, body), Some((expected.to_owned(), true)));
        let cut = |end| to_json(format, &body[..end]).expect("a typed body").0;
        assert_eq!(cut(body.len() - 2), before_the_end);
        for text in (0..body.len()).map(cut) {
            let start = text.trim_end_matches(['…', ']', '}']);
            assert!(expected.starts_with(start), "{text}");
        }
    }

    #[test]
    fn a_core_map_is_readable_wherever_it_is_cut() {
        let mut map = core::PropertiesBuilder::default();
        map.push("n", &core::Value::Double(2.0));
        map.push("b", &core::Value::Bytes(&[0, 255]));
        map.push("t", &core::Value::Text("\"Zoë"));
        let start = r#"{"n": 2.0, "b": "0x00ff", "t": "\"Zo"#;
        check(
            Format::CoreMap,
            &map.finish(),
            &format!("{start}ë\"}}"),
            &format!("{start}…"),
        );
    }

    #[test]
    fn a_core_stream_is_readable_with_each_encoding_of_a_text() {
        for (length, kept) in [(9, 7), (0xffe, 0xffc), (0xfff, 0xffe)] {
            let mut stream = BytesMut::from(&[2, 1, CORE_TEXT, 0, CORE_TEXT, 1][..]);
            core::put_java(&"x".repeat(length), &mut stream);
            let start = |length| format!("[true, null, \"{}", "x".repeat(length));
            check(
                Format::CoreStream,
                &stream,
                &(start(length) + "\"]"),
                &(start(kept) + "…"),
            );
        }
    }

    #[test]
    fn an_amqp_value_is_readable_wherever_it_is_cut() {
        let body = b"\0\x53\x77\xc1\x13\x04\x54\x07\x45\xa3\x01k\xc0\x0a\x02\x40\xa1\x06orders";
        let start = r#"{7: [], "k": [null, "orde"#;
        check(
            Format::Amqp,
            body,
            &format!("{start}rs\"]}}"),
            &format!("{start}…"),
        );
    }

    #[test]
    fn the_text_of_many_or_deeply_nested_values_is_bounded() {
        let nulls = b"\0\x53\x77\xf0\0\0\0\x05\0\x01\0\0\x40".to_vec();
        let nested = [
            b"\0\x53\x77",
            &b"\xd0\x7f\0\0\0\0\0\0\x01".repeat(50_000)[..],
        ]
        .concat();
        for body in [nulls, nested] {
            let (text, is_whole) = to_json(Format::Amqp, &body).expect("a typed body");
            assert!(!is_whole && text.len() < 2 * TEXT_MIN, "{text}");
        }
    }
}
