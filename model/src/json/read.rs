// SPDX-License-Identifier: Apache-2.0
//! Parsing of [`Json`] (RFC 8259).

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

use super::Json;

impl Json {
    /// Parses a text that holds one value.
    ///
    /// # Errors
    /// The reason and its position, if the text is malformed or nests deeper than 128 levels.
    pub fn parse(text: &str) -> Result<Self, String> {
        serde_json::from_str(text).map_err(|error| error.to_string())
    }
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Any)
    }
}

/// Takes any value.
struct Any;

impl<'de> Visitor<'de> for Any {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, flag: bool) -> Result<Json, E> {
        Ok(Json::Flag(flag))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Json, E> {
        Ok(Json::Number(number))
    }

    fn visit_u64<E>(self, number: u64) -> Result<Json, E> {
        Ok(number.into())
    }

    fn visit_f64<E>(self, number: f64) -> Result<Json, E> {
        Ok(Json::Fraction(number))
    }

    fn visit_str<E>(self, text: &str) -> Result<Json, E> {
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut from: A) -> Result<Json, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = from.next_element()? {
            items.push(item);
        }
        Ok(Json::List(items))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut from: A) -> Result<Json, A::Error> {
        let mut members = Vec::new();
        while let Some(member) = from.next_entry()? {
            members.push(member);
        }
        Ok(Json::Object(members))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_read_back() {
        let written = r#"{"a":[1,-2,0.5,true,null,{}],"\n\u0001\"grüße\\ \ud83d\ude00":[[]]}"#;
        let json = Json::parse(written).expect("valid");
        assert_eq!(Json::parse(&json.to_string()), Ok(json.clone()));
        assert_eq!(json.get("a").and_then(|it| it.at(1)?.as_number()), Some(-2));
        assert!(json.to_string().contains('😀'));
    }

    #[test]
    fn what_is_cut_anywhere_or_nests_too_deep_is_refused_and_harms_nobody() {
        let whole = r#" [ {"a" : "\ud83d\ude00" , "b":[ 1.5e3, false ]} ] "#;
        assert!(Json::parse(whole).is_ok());
        for end in 0..whole.trim_end().len() {
            let Some(cut) = whole.get(..end) else {
                continue;
            };
            assert!(Json::parse(cut).is_err(), "{cut}");
        }
        for broken in [
            "",
            "[1,]",
            "[1 2]",
            "{1:2}",
            "nul",
            "\"\\x\"",
            "\"\\ud800x\"",
            "--1",
        ] {
            assert!(Json::parse(broken).is_err(), "{broken}");
        }
        let deep = "[".repeat(100_000);
        assert!(Json::parse(&deep).is_err());
    }
}
