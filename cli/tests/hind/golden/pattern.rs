// SPDX-License-Identifier: Apache-2.0
//! The patterns of the expectations files. An object names only the members that matter, so that a later build may add others.

use serde_json::Value;

use super::{from_hex, list, text};

/// A string, or `{"$repeat": [string, count]}`.
fn expand(pattern: &Value) -> String {
    match pattern.get("$repeat") {
        Some(repeat) => text(&repeat[0]).repeat(repeat[1].as_u64().expect("a count") as usize),
        None => text(pattern).to_owned(),
    }
}

/// How the recordings of Artemis name a body.
fn digest(body: &[u8]) -> String {
    const MODULUS: u32 = 65_521;
    let (low, high) = body.iter().fold((1, 0), |(low, high), byte| {
        let low = (low + u32::from(*byte)) % MODULUS;
        (low, (high + low) % MODULUS)
    });
    format!("{} bytes, Adler-32 {:08x}", body.len(), high << 16 | low)
}

/// Whether `found` is as `pattern` says. `null` stands for an absent member too.
pub fn matches(pattern: &Value, found: &Value) -> bool {
    if pattern.get("$repeat").is_some() {
        return *found == expand(pattern);
    }
    if let Some(expected) = pattern.get("$text") {
        return found
            .as_str()
            .is_some_and(|it| *expected == digest(it.as_bytes()));
    }
    if let Some(expected) = pattern.get("$bytes") {
        return found
            .as_str()
            .is_some_and(|it| *expected == digest(&from_hex(it)));
    }
    if let Some(parts) = pattern.get("$contains") {
        let has = |part| found.as_str().is_some_and(|it| it.contains(&expand(part)));
        return list(parts).iter().all(has);
    }
    if let Some(element) = pattern.get("$lacks") {
        return found.as_array().is_some_and(|it| !it.contains(element));
    }
    match (pattern, found) {
        // Management operations return JSON documents as strings.
        (Value::Object(_) | Value::Array(_), Value::String(document)) => {
            serde_json::from_str(document).is_ok_and(|found| matches(pattern, &found))
        }
        (Value::Object(members), Value::Object(_)) => {
            let mut members = members.iter();
            members.all(|(name, member)| matches(member, &found[name]))
        }
        (Value::Array(patterns), Value::Array(elements)) => {
            let mut pairs = patterns.iter().zip(elements);
            patterns.len() == elements.len() && pairs.all(|(pattern, it)| matches(pattern, it))
        }
        _ => pattern == found,
    }
}

#[test]
fn a_pattern_matches_what_it_describes_and_nothing_else() {
    use serde_json::json;
    for (pattern, right, wrong) in [
        (json!({"a": 1}), json!({"a": 1, "b": 2}), json!({"b": 2})),
        (json!({"a": 1}), json!("{\"a\":1}"), json!("{\"a\":2}")),
        (json!({"a": null}), json!({}), json!({"a": 1})),
        (json!([1]), json!([1]), json!([1, 1])),
        (json!({"$repeat": ["ab", 2]}), json!("abab"), json!("ab")),
        (json!({"$contains": ["a", "b"]}), json!("bca"), json!("ac")),
        (
            json!({"$text": "2 bytes, Adler-32 012600c4"}),
            json!("ab"),
            json!("ba"),
        ),
        (
            json!({"$bytes": "2 bytes, Adler-32 012600c4"}),
            json!("6162"),
            json!("6261"),
        ),
        (json!({"$lacks": "a"}), json!(["b"]), json!(["a", "b"])),
    ] {
        assert!(matches(&pattern, &right), "{pattern} {right}");
        assert!(!matches(&pattern, &wrong), "{pattern} {wrong}");
    }
}
