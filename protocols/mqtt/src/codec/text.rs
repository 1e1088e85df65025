// SPDX-License-Identifier: Apache-2.0
//! Validation of strings, topic names and topic filters.

use super::{Malformed, Version};
use crate::printable::{self, WHITE_SPACE, is_disallowed};
use crate::shared_subscription;

/// UTF-8 without U+0000 or encoded surrogates [MQTT-1.5.4-1, MQTT-1.5.4-2].
pub(super) fn text(bytes: &[u8]) -> Result<&str, Malformed> {
    let text = std::str::from_utf8(bytes)
        .map_err(|_| Malformed::packet("MQTT-1.5.4-1", "string is not valid UTF-8"))?;
    if bytes.contains(&0) {
        return Err(Malformed::packet("MQTT-1.5.4-2", "string contains U+0000"));
    }
    Ok(text)
}

/// A string that also has no control characters or non-characters. A server may refuse them [§1.5.4], and in names they would
/// garble logs and management output.
pub(super) fn name(bytes: &[u8]) -> Result<&str, Malformed> {
    tolerating(bytes, |_| false)
}

/// A [`name`] that may have tabs and line ends: a topic, filter or client id.
pub(super) fn spaced_name(bytes: &[u8]) -> Result<&str, Malformed> {
    tolerating(bytes, |c| WHITE_SPACE.contains(&c))
}

/// The topic of a QoS 1 or 2 message. It may have any control character, because its sender would repeat it for ever.
pub(super) fn resent_name(bytes: &[u8]) -> Result<&str, Malformed> {
    tolerating(bytes, |_| true)
}

fn tolerating(bytes: &[u8], is_tolerated: fn(char) -> bool) -> Result<&str, Malformed> {
    if printable::is_plain(bytes)
        && let Ok(text) = std::str::from_utf8(bytes)
    {
        return Ok(text);
    }
    let text = text(bytes)?;
    let what = if text.chars().any(|c| is_disallowed(c) && !is_tolerated(c)) {
        "topic, client id or other name contains a control character or a Unicode non-character"
    } else if printable::of(text).len() > usize::from(u16::MAX) {
        "topic or client id exceeds 65,535 bytes when each control character counts as three"
    } else {
        return Ok(text);
    };
    Err(Malformed::packet("MQTT 5.0 §1.5.4", what))
}

/// A topic to publish to: at least one character [MQTT-4.7.3-1], no wildcard [MQTT-3.3.2-2].
pub(super) fn topic(topic: &str) -> Result<&str, Malformed> {
    if topic.is_empty() {
        return Err(Malformed::packet("MQTT-4.7.3-1", "topic name is empty"));
    }
    if topic.bytes().any(|byte| matches!(byte, b'+' | b'#')) {
        return Err(Malformed::packet(
            "MQTT-3.3.2-2",
            "topic name contains a wildcard (+ or #)",
        ));
    }
    Ok(topic)
}

/// A filter to subscribe to: at least one character [MQTT-4.7.3-1], `#` alone at the end [MQTT-4.7.1-1] and `+` alone in
/// its level [MQTT-4.7.1-2]; a share has a name without wildcards [MQTT-4.8.2-1, MQTT-4.8.2-2].
pub(super) fn filter(text: &str) -> Result<&str, Malformed> {
    let parts = shared_subscription::parse(text)
        .map_err(|invalid| Malformed::packet(invalid.clause, invalid.detail))?;
    plain_filter(parts.filter)?;
    Ok(text)
}

/// A [`filter`] of a client. As in Artemis, `#` may be any level before MQTT 5.0.
pub(super) fn filter_of(version: Version, text: &str) -> Result<&str, Malformed> {
    match filter(text) {
        Err(_) if version < Version::V5 => filter(&text.replace('#', "+")).map(|_| text),
        checked => checked,
    }
}

fn plain_filter(text: &str) -> Result<&str, Malformed> {
    let bytes = text.as_bytes();
    if bytes.is_empty() {
        return Err(Malformed::packet("MQTT-4.7.3-1", "topic filter is empty"));
    }
    for (at, byte) in bytes.iter().enumerate() {
        if !matches!(byte, b'+' | b'#') {
            continue;
        }
        let begins = at == 0 || bytes[at - 1] == b'/';
        let ends = at + 1 == bytes.len();
        match byte {
            b'#' if !(begins && ends) => {
                return Err(Malformed::packet(
                    "MQTT-4.7.1-1",
                    "invalid topic filter: # must be the whole last level",
                ));
            }
            b'+' if !begins || !(ends || bytes[at + 1] == b'/') => {
                return Err(Malformed::packet(
                    "MQTT-4.7.1-2",
                    "invalid topic filter: + must be a whole level",
                ));
            }
            _ => {}
        }
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mqtt_1_5_4_1_and_2_text_is_utf8_without_nul() {
        for bytes in [&b"a"[..], b"", "é\n\u{2A6D4}".as_bytes()] {
            assert!(text(bytes).is_ok(), "{bytes:?}");
        }
        for bytes in [&b"\xff"[..], b"a\0", b"\xed\xa0\x80", b"\xc0\x80"] {
            assert!(text(bytes).is_err(), "{bytes:?}");
        }
    }

    #[test]
    fn mqtt_5_0_1_5_4_names_have_no_control_or_non_characters() {
        for bytes in ["a b~".as_bytes(), "é\u{2A6D4}".as_bytes()] {
            assert!(name(bytes).is_ok(), "{bytes:?}");
        }
        for text in [
            "a\n",
            "\u{1}",
            "\u{7f}",
            "\u{9f}",
            "\u{ffff}",
            "\u{fdd0}",
            "\u{1fffe}",
            "\0",
        ] {
            assert!(name(text.as_bytes()).is_err(), "{text:?}");
        }
    }

    #[test]
    fn mqtt_4_7_1_and_4_8_2_filters_are_valid_or_refused() {
        let valid = [
            "#",
            "+",
            "/",
            "a/#",
            "+/+/#",
            "a//b",
            "a/+/b",
            "$share/g/a/#",
            "$share/g//",
            "$SYS/#",
            "$shared",
            " ",
        ];
        for text in valid {
            assert!(filter(text).is_ok(), "{text}");
        }
        let invalid = [
            "",
            "a#",
            "#/a",
            "a/#/b",
            "a+",
            "+a",
            "ab/+e",
            "$share",
            "$share/",
            "$share/g",
            "$share/g/",
            "$share//a",
            "$share/+/a",
            "$share/#",
            "$share/g/a#",
        ];
        for text in invalid {
            assert!(filter(text).is_err(), "{text}");
        }
    }

    #[test]
    fn mqtt_3_3_2_2_topics_have_no_wildcards() {
        for text in ["a", "/", "a/b", "$x"] {
            assert!(topic(text).is_ok(), "{text}");
        }
        for text in ["", "a/+", "#", "a+"] {
            assert!(topic(text).is_err(), "{text}");
        }
    }
}
