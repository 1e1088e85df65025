// SPDX-License-Identifier: Apache-2.0
//! Reads the fields of Artemis's binary settings as the JSON values of its management API.

use hind_model::json::Json;
use hind_model::value::core::{Cursor, DecodeError, Utf16, read_java};

/// The encoding of a field. Most begin with a byte that is 0 for `null`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Field {
    Flag,
    Int,
    Long,
    Double,
    /// A Java string.
    Text,
    /// A simple string.
    Simple,
    /// A boolean that cannot be `null`.
    PlainFlag,
    /// One byte for a routing type, or for what a divert or bridge does with it.
    Routing,
    /// The seconds of a slow consumer's measurement unit.
    Unit,
    /// A class name, and unless that is `null` its properties.
    Transformer,
    /// A count, and as many Java strings.
    Texts,
}

/// The members of a JSON object.
pub(super) type Members = Vec<(&'static str, Json)>;

/// What is wrong with a record, as part of a sentence.
pub(crate) fn reason(error: DecodeError) -> String {
    match error {
        DecodeError::Truncated => "it ends inside a field".into(),
        DecodeError::Length(number) => format!("the number {number} is out of range"),
        DecodeError::Text => "a text is not valid Unicode".into(),
        DecodeError::Tag(version) => format!("version {version} is unknown"),
    }
}

/// Reads a simple string that cannot be `null`.
pub(super) fn simple(from: &mut Cursor<'_>) -> Result<String, DecodeError> {
    Utf16::read(from)?.to_text().ok_or(DecodeError::Text)
}

/// Reads the fields of `required`, and those of `later` until the record ends: older versions wrote fewer.
pub(super) fn members(
    from: &mut Cursor<'_>,
    required: &[(&'static str, Field)],
    later: &[(&'static str, Field)],
) -> Result<Members, DecodeError> {
    let mut members = Members::new();
    for (name, field) in required {
        members.push((name, field.read(from)?));
    }
    for (name, field) in later {
        if !from.is_empty() {
            members.push((name, field.read(from)?));
        }
    }
    Ok(members)
}

impl Field {
    pub(super) fn read(self, from: &mut Cursor<'_>) -> Result<Json, DecodeError> {
        let is_nullable = !matches!(self, Self::PlainFlag | Self::Routing | Self::Texts);
        if is_nullable && !from.bool()? {
            return Ok(Json::Null);
        }
        Ok(match self {
            Self::Flag | Self::PlainFlag => from.bool()?.into(),
            Self::Int => Json::Number(from.i32()?.into()),
            Self::Long => Json::Number(from.i64()?),
            Self::Double => from.f64()?.into(),
            Self::Text => read_java(from)?.into(),
            Self::Simple => simple(from)?.into(),
            Self::Routing => {
                let words = ["MULTICAST", "ANYCAST", "STRIP", "PASS"];
                words.get(usize::from(from.u8()?)).copied().into()
            }
            Self::Unit => match from.i32()? {
                1 => "MESSAGES_PER_SECOND".into(),
                60 => "MESSAGES_PER_MINUTE".into(),
                3_600 => "MESSAGES_PER_HOUR".into(),
                86_400 => "MESSAGES_PER_DAY".into(),
                seconds => Json::Number(seconds.into()),
            },
            Self::Transformer => transformer(from)?,
            Self::Texts => {
                let texts = (0..from.count(1)?).map(|_| Self::Text.read(from));
                Json::List(texts.collect::<Result<_, _>>()?)
            }
        })
    }
}

fn transformer(from: &mut Cursor<'_>) -> Result<Json, DecodeError> {
    let class = read_java(from)?;
    let mut properties = Vec::new();
    for _ in 0..from.count(2)? {
        properties.push((Field::Text.read(from)?.to_word(), Field::Text.read(from)?));
    }
    Ok(Json::object([
        ("class-name", class.into()),
        ("properties", Json::Object(properties)),
    ]))
}
