// SPDX-License-Identifier: Apache-2.0
//! The JSON value of the management API, read and written by `serde_json`.
//!
//! It is a type of its own so that objects keep Artemis's member order and integers stay within Java's `long`.

mod read;

use std::fmt;
use std::sync::Arc;

use serde::{Serialize, Serializer};

/// One JSON value.
#[derive(Clone, PartialEq, Debug)]
pub enum Json {
    /// `null`.
    Null,
    /// A boolean.
    Flag(bool),
    /// An integer.
    Number(i64),
    /// A floating-point number.
    Fraction(f64),
    /// Text.
    Text(String),
    /// An array.
    List(Vec<Json>),
    /// An object.
    Object(Vec<(String, Json)>),
}

impl Json {
    /// An object of these members.
    pub fn object<'a>(members: impl IntoIterator<Item = (&'a str, Json)>) -> Self {
        let members = members.into_iter();
        Self::Object(
            members
                .map(|(name, value)| (name.to_owned(), value))
                .collect(),
        )
    }

    /// The member of that name, if it is an object that has one.
    pub fn get(&self, name: &str) -> Option<&Self> {
        let Self::Object(members) = self else {
            return None;
        };
        let mut members = members.iter();
        members.find(|(own, _)| own == name).map(|(_, value)| value)
    }

    /// The item at that place, if it is an array that is so long.
    pub fn at(&self, place: usize) -> Option<&Self> {
        match self {
            Self::List(items) => items.get(place),
            _ => None,
        }
    }

    /// The text, if it is one.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The whole number, if it is one.
    pub fn as_number(&self) -> Option<i64> {
        match self {
            Self::Number(number) => Some(*number),
            _ => None,
        }
    }

    /// The truth value, if it is one.
    pub fn as_flag(&self) -> Option<bool> {
        match self {
            Self::Flag(flag) => Some(*flag),
            _ => None,
        }
    }

    /// The value as Java's `toString` writes it; nothing for `null`.
    pub fn to_word(&self) -> String {
        match self {
            Self::Null => String::new(),
            Self::Text(text) => text.clone(),
            other => other.to_string(),
        }
    }
}

/// Nothing but what stands here can be in a value, so that writing it cannot fail.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let written = serde_json::to_string(self).map_err(|_| fmt::Error)?;
        f.write_str(&written)
    }
}

impl Serialize for Json {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Null => to.serialize_unit(),
            Self::Flag(flag) => to.serialize_bool(*flag),
            Self::Number(number) => to.serialize_i64(*number),
            Self::Fraction(number) => to.serialize_f64(*number),
            Self::Text(text) => to.serialize_str(text),
            Self::List(items) => to.collect_seq(items),
            Self::Object(members) => to.collect_map(members.iter().map(|(name, it)| (name, it))),
        }
    }
}

impl From<bool> for Json {
    fn from(flag: bool) -> Self {
        Self::Flag(flag)
    }
}

macro_rules! numbers {
    ($($type:ty),+) => {$(
        /// A number too large for Java's `long` is its largest.
        impl From<$type> for Json {
            fn from(number: $type) -> Self {
                Self::Number(i64::try_from(number).unwrap_or(i64::MAX))
            }
        }
    )+};
}

numbers!(i32, i64, u8, u32, u64, usize);

impl From<f64> for Json {
    fn from(number: f64) -> Self {
        Self::Fraction(number)
    }
}

impl From<String> for Json {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Json {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<&Arc<str>> for Json {
    fn from(text: &Arc<str>) -> Self {
        Self::Text(text.as_ref().to_owned())
    }
}

impl<T: Into<Json>> From<Option<T>> for Json {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}

impl<T: Into<Json>> From<Vec<T>> for Json {
    fn from(items: Vec<T>) -> Self {
        Self::List(items.into_iter().map(Into::into).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_stay_in_order_and_text_is_read_back_as_it_was() {
        let text = "say \"no\" \\ to\n\u{1}bell\u{85} grüße";
        let json = Json::object([
            ("z", Json::from(text)),
            ("a", vec![Json::from(1_u64), Json::Null, true.into()].into()),
            ("half", Json::from(0.5)),
            ("whole", Json::from(2.0)),
        ]);
        let written = json.to_string();
        assert!(
            written.starts_with(r#"{"z":"say \"no\" \\ to\n"#),
            "{written}"
        );
        assert!(written.ends_with(r#""a":[1,null,true],"half":0.5,"whole":2.0}"#));
        let read = Json::parse(&written).expect("valid JSON");
        assert_eq!(read.get("z").and_then(Json::as_text), Some(text));
    }
}
