// SPDX-License-Identifier: Apache-2.0
//! The body of an AMQP message as management shows it.

use std::fmt::{Display, LowerExp, Write};

use hind_model::message::{Kind, Message};
use hind_model::time::date;
use hind_model::uuid::Uuid;
use hind_model::value::amqp::descriptor::{AMQP_SEQUENCE, AMQP_VALUE, DATA};
use hind_model::value::amqp::{Malformed, Value, raw};

/// Values that are examined beyond the shown text, to count what is left out.
const COUNTED_MAX: usize = 2_000;
/// Values that are shown if the text has no limit. Ten bytes can encode 65,536 nulls.
const SHOWN_MAX: usize = 100_000;
const DEPTH_MAX: usize = 32;

/// The body sections of a message that came by AMQP.
#[derive(Clone, Copy, Debug)]
pub(super) struct AmqpBody<'a> {
    /// The descriptor of the first section.
    section: u64,
    /// What follows that descriptor. The content of a string or binary is missing if it is the stored body.
    value: &'a [u8],
    /// The same with the descriptor.
    encoded: &'a [u8],
}

impl<'a> AmqpBody<'a> {
    /// `None` if the message has no body section, or came by another protocol.
    pub fn of(message: &'a Message) -> Option<Self> {
        let mut encoded = message.original.as_ref()?.head();
        loop {
            match raw::split_descriptor(encoded)? {
                (Some(section @ (DATA | AMQP_SEQUENCE | AMQP_VALUE)), value) => {
                    return Some(Self {
                        section,
                        value,
                        encoded,
                    });
                }
                (_, value) => encoded = raw::split(value)?.1,
            }
        }
    }

    /// The encoded sections, unless they hold only a string, bytes or null. Core's types cannot express all such values, so the
    /// stored body may lack their structure.
    pub fn typed(self) -> Option<&'a [u8]> {
        let is_plain = matches!(self.value, [raw::NULL | 0xa0 | 0xa1 | 0xb0 | 0xb1, ..]);
        if is_plain {
            return None;
        }
        let mut rest = raw::split(self.value)?.1;
        // Each of many sections would cost a step, so what follows the last examined one is included unseen.
        for _ in 0..COUNTED_MAX {
            match raw::split_descriptor(rest) {
                Some((Some(AMQP_SEQUENCE), value)) => rest = raw::split(value)?.1,
                _ => return Some(&self.encoded[..self.encoded.len() - rest.len()]),
            }
        }
        Some(self.encoded)
    }

    /// The type of a map or list, also if its items have no Core type.
    pub fn compound_kind(self) -> Option<Kind> {
        match self.value.first()? {
            0xc1 | 0xd1 => Some(Kind::Map),
            0x45 | 0xc0 | 0xd0 => Some(Kind::Stream),
            _ => None,
        }
    }
}

/// The `text` of `browse` for an AMQP message whose body is in memory: Java's `toString` of the body as Proton-J decodes it,
/// cut after `limit` characters. `None` for a body that is stored as that text, or as text of a `text/*` content type.
pub(super) fn to_text(message: &Message, limit: Option<u32>) -> Option<String> {
    let mut text = JavaText::new(limit);
    let stored = message.body.inline()?;
    let body = AmqpBody::of(message);
    match body.map(|body| (body, body.typed())) {
        Some((body, Some(_))) if body.section == AMQP_SEQUENCE => {
            text.push("AmqpSequence{");
            text.encoded(body.value);
            text.push("}");
        }
        Some((body, Some(_))) => text.encoded(body.value),
        _ if message.kind == Kind::Text => return None,
        Some((body, None)) if body.value.first() != Some(&raw::NULL) => {
            // Core puts a length before an object.
            let start = if message.kind == Kind::Object { 4 } else { 0 };
            let is_data = body.section == DATA;
            text.push(if is_data { "Data{" } else { "" });
            text.binary(stored.get(start..).unwrap_or_default());
            text.push(if is_data { "}" } else { "" });
        }
        _ => text.push("null"),
    }
    Some(text.finish())
}

/// Values as Java prints them. The work is bounded by the limit, not by the size of the body.
struct JavaText {
    shown: String,
    /// Characters that may still be shown.
    room: usize,
    /// Characters that are left out.
    omitted: usize,
    values_left: usize,
    /// Some values were not even counted.
    is_abandoned: bool,
}

impl JavaText {
    /// Bytes of one string or binary that are counted exactly.
    const COUNTED_BYTES: usize = 128 * 1024;

    fn new(limit: Option<u32>) -> Self {
        let room = limit.map_or(usize::MAX, |limit| limit as usize);
        Self {
            shown: String::new(),
            room,
            omitted: 0,
            values_left: room.min(SHOWN_MAX) + COUNTED_MAX,
            is_abandoned: false,
        }
    }

    fn finish(self) -> String {
        match (self.omitted, self.is_abandoned) {
            (0, false) => self.shown,
            (omitted, false) => format!("{}, + {omitted} more", self.shown),
            (omitted, true) => format!("{}, + over {omitted} more", self.shown),
        }
    }

    fn push(&mut self, text: &str) {
        if self.is_abandoned {
            return;
        }
        let end = text.char_indices().nth(self.room);
        let (shown, rest) = text.split_at(end.map_or(text.len(), |(end, _)| end));
        self.shown.push_str(shown);
        self.room -= shown.chars().count();
        self.omitted += rest.chars().count();
    }

    fn binary(&mut self, bytes: &[u8]) {
        let is_plain = |byte: u8| (b' '..=b'~').contains(&byte) && byte != b'\\';
        let (shown, rest) = bytes.split_at(bytes.len().min(self.room));
        let mut text = String::new();
        for &byte in shown {
            match is_plain(byte) {
                true => text.push(byte.into()),
                false => write!(text, "\\x{byte:02x}").expect("a string accepts any text"),
            }
        }
        self.push(&text);
        let counted = &rest[..rest.len().min(Self::COUNTED_BYTES)];
        self.omitted += rest.len() + 3 * counted.iter().filter(|it| !is_plain(**it)).count();
        self.is_abandoned |= counted.len() < rest.len();
    }

    fn encoded(&mut self, bytes: &[u8]) {
        let value = raw::split(bytes).map_or(bytes, |(value, _)| value);
        self.value(Value::read(value), 0);
    }

    fn value(&mut self, value: Result<Value<'_>, Malformed>, depth: usize) {
        self.is_abandoned |= self.values_left == 0;
        self.values_left = self.values_left.saturating_sub(1);
        match value {
            Ok(_) if depth > DEPTH_MAX => self.push("..."),
            Ok(Value::List(items)) => self.items("[]", ", ", items.iter(), depth),
            Ok(Value::Array(array)) => self.items("[]", ", ", array.iter(), depth),
            Ok(Value::Map(map)) => self.items("{}", "=", map.0.iter(), depth),
            Ok(Value::Described(described)) => self.value(described.value(), depth + 1),
            Ok(Value::String(text) | Value::Symbol(text)) => self.push(text),
            Ok(Value::Binary(bytes)) => self.binary(bytes),
            Ok(Value::Decimal32(bytes)) => self.binary(&bytes),
            Ok(Value::Decimal64(bytes)) => self.binary(&bytes),
            Ok(Value::Decimal128(bytes)) => self.binary(&bytes),
            Ok(simple) => self.push(&simple_text(simple)),
            Err(_) => self.push("[malformed]"),
        }
    }

    /// `after_first` separates the two items of each pair.
    fn items<'a>(
        &mut self,
        brackets: &str,
        after_first: &str,
        items: impl Iterator<Item = Result<Value<'a>, Malformed>>,
        depth: usize,
    ) {
        self.push(&brackets[..1]);
        for (index, item) in items.enumerate() {
            if self.is_abandoned {
                return;
            }
            if index > 0 {
                self.push([", ", after_first][index % 2]);
            }
            self.value(item, depth + 1);
        }
        self.push(&brackets[1..]);
    }
}

fn simple_text(value: Value<'_>) -> String {
    match value {
        Value::Boolean(truth) => truth.to_string(),
        Value::Ubyte(number) => number.to_string(),
        Value::Ushort(number) => number.to_string(),
        Value::Uint(number) => number.to_string(),
        Value::Ulong(number) => number.to_string(),
        Value::Byte(number) => number.to_string(),
        Value::Short(number) => number.to_string(),
        Value::Int(number) => number.to_string(),
        Value::Long(number) => number.to_string(),
        Value::Float(number) => float_text(number),
        Value::Double(number) => float_text(number),
        Value::Char(letter) => letter.to_string(),
        Value::Timestamp(at) => u64::try_from(at).map_or_else(|_| at.to_string(), date),
        Value::Uuid(bytes) => Uuid(bytes).to_string(),
        _ => "null".to_owned(),
    }
}

/// As Java's `Double.toString`.
fn float_text(number: impl Display + LowerExp + Copy + Into<f64>) -> String {
    let size = number.into().abs();
    if !size.is_finite() {
        return number.to_string().replace("inf", "Infinity");
    }
    let text = match size == 0.0 || (1e-3..1e7).contains(&size) {
        true => number.to_string(),
        false => format!("{number:e}").replace('e', "E"),
    };
    let (digits, exponent) = text.split_at(text.find('E').unwrap_or(text.len()));
    let fraction = if digits.contains('.') { "" } else { ".0" };
    format!("{digits}{fraction}{exponent}")
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use hind_model::message::Original;

    use super::*;

    fn message(sections: &[u8]) -> Message {
        let mut message = Message::new("q".into(), Kind::Bytes, Bytes::new());
        message.original = Some(Original::whole(&[], sections));
        message
    }

    #[test]
    fn the_typed_body_is_all_its_sections_without_properties_and_footer() {
        let (properties, footer) = (&b"\0\x53\x73\x45"[..], &b"\0\x53\x78\xc1\x01\0"[..]);
        let body = &b"\0\x53\x76\xc0\x02\x01\x41\0\x53\x76\x45"[..];
        let message = message(&[properties, body, footer].concat());
        assert_eq!(AmqpBody::of(&message).and_then(AmqpBody::typed), Some(body));
        let text = to_text(&message, Some(15));
        assert_eq!(text.as_deref(), Some("AmqpSequence{[t, + 5 more"));
    }

    #[test]
    fn many_or_deeply_nested_values_take_bounded_work() {
        let nulls = message(b"\0\x53\x77\xf0\0\0\0\x05\0\x01\0\0\x40");
        let text = to_text(&nulls, Some(5)).expect("a text");
        assert!(text.starts_with("[null, + over 12"), "{text}");

        let nested = (0..80).fold(vec![0x45], |inner, _| {
            [&[0xc0, inner.len() as u8 + 1, 1], &inner[..]].concat()
        });
        let text = to_text(&message(&[b"\0\x53\x77", &nested[..]].concat()), None);
        assert_eq!(text, Some("[".repeat(33) + "..." + &"]".repeat(33)));
    }
}
