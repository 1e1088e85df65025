// SPDX-License-Identifier: Apache-2.0
//! Converts the values in properties, maps and streams between OpenWire's types and Core's.

use std::borrow::Cow;

use bytes::BytesMut;
use hind_model::message;
use hind_model::value::core;
use hind_model::value::put::Put;

use crate::codec::modified_utf8;
use crate::codec::primitive::{Value, tag};

/// How a consumer decodes the text values of properties and maps.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Charset {
    /// Modified UTF-8, like all other text of the protocol.
    Modified,
    /// UTF-8. The Java client reads these values so, although it writes them as modified UTF-8.
    Utf8,
}

impl Charset {
    /// The charset of a consumer with this wire format version. Only the Java client has version 12.
    pub const fn of(version: u8) -> Self {
        match version {
            12.. => Self::Utf8,
            _ => Self::Modified,
        }
    }

    /// Appends a text without its length.
    pub fn put_text(self, text: &str, out: &mut BytesMut) {
        match self {
            Self::Modified => modified_utf8::encode(text, out),
            Self::Utf8 => out.put_slice(text.as_bytes()),
        }
    }

    /// Appends a tag and its value.
    pub fn put(self, value: &core::Value<'_, impl AsRef<str>>, out: &mut BytesMut) {
        let value = match *value {
            core::Value::Text(ref text) if self == Self::Utf8 => {
                return put_utf8(text.as_ref(), out);
            }
            core::Value::Text(ref text) => Value::Text(text.as_ref().into()),
            core::Value::Null => Value::Null,
            core::Value::Boolean(truth) => Value::Bool(truth),
            core::Value::Byte(number) => Value::Byte(number),
            core::Value::Bytes(bytes) => Value::Bytes(bytes),
            core::Value::Short(number) => Value::Short(number),
            core::Value::Int(number) => Value::Int(number),
            core::Value::Long(number) => Value::Long(number),
            core::Value::Float(number) => Value::Float(number),
            core::Value::Double(number) => Value::Double(number),
            core::Value::Char(unit) => Value::Char(unit),
        };
        value.write(out);
    }
}

fn put_utf8(text: &str, out: &mut BytesMut) {
    if let Ok(length) = i16::try_from(text.len()) {
        out.put_u8(tag::STRING);
        out.put_i16(length);
        out.put_slice(text.as_bytes());
    } else {
        out.put_u8(tag::BIG_STRING);
        core::put_block(text.as_bytes(), out);
    }
}

/// Appends the key of a map entry. Returns `false` and appends nothing if it is too long.
pub(super) fn put_key(key: &str, out: &mut BytesMut) -> bool {
    let length = u16::try_from(modified_utf8::encoded_len(key));
    if let Ok(length) = length {
        out.put_u16(length);
        modified_utf8::encode(key, out);
    }
    length.is_ok()
}

/// Core's value; `None` for a map or list.
pub(super) fn to_core<'a>(value: &'a Value<'_>) -> Option<core::Value<'a, &'a str>> {
    Some(match *value {
        Value::Null => core::Value::Null,
        Value::Bool(truth) => core::Value::Boolean(truth),
        Value::Byte(number) => core::Value::Byte(number),
        Value::Char(unit) => core::Value::Char(unit),
        Value::Short(number) => core::Value::Short(number),
        Value::Int(number) => core::Value::Int(number),
        Value::Long(number) => core::Value::Long(number),
        Value::Double(number) => core::Value::Double(number),
        Value::Float(number) => core::Value::Float(number),
        Value::Text(ref text) => core::Value::Text(text),
        Value::Bytes(bytes) => core::Value::Bytes(bytes),
        Value::Map(_) | Value::List(_) => return None,
    })
}

/// Replaces a map or list by its text, as Artemis does for a property: `{a=1, b=[x, y]}`. The text's length is taken from `room`.
/// `None`: it is longer.
pub(super) fn flattened<'a>(value: Value<'a>, room: &mut usize) -> Option<Value<'a>> {
    if to_core(&value).is_some() {
        return Some(value);
    }
    let mut text = String::new();
    append(&value, &mut text, *room)?;
    *room -= text.len();
    Some(Value::Text(Cow::Owned(text)))
}

fn append(value: &Value<'_>, text: &mut String, room: usize) -> Option<()> {
    let separator = |index: usize| if index == 0 { "" } else { ", " };
    match value {
        Value::Map(map) => {
            text.push('{');
            for (index, (key, value)) in map.iter().enumerate() {
                text.extend([separator(index), &key, "="]);
                append(&value, text, room)?;
            }
            text.push('}');
        }
        Value::List(list) => {
            text.push('[');
            for (index, value) in list.iter().enumerate() {
                text.push_str(separator(index));
                append(&value, text, room)?;
            }
            text.push(']');
        }
        _ => {
            let value = to_core(value).map(|it| message::Value::from_core(it, |text| text));
            text.extend(value.as_ref().map(message::Value::to_text));
        }
    }
    (text.len() <= room).then_some(())
}
