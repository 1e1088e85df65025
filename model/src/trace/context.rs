// SPDX-License-Identifier: Apache-2.0
//! The `traceparent` of a message (W3C Trace Context §3.2).

use std::fmt;

use crate::message::properties::MQTT_USER_PROPERTY;
use crate::message::{Message, Value};

/// The property with the trace and the producer's span.
pub const TRACE_PARENT: &str = "traceparent";
/// The property with the entries of tracing vendors.
pub const TRACE_STATE: &str = "tracestate";

/// A span of a trace. Neither id is 0.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TraceContext {
    pub trace: u128,
    pub span: u64,
    pub is_sampled: bool,
}

impl TraceContext {
    /// Reads a `traceparent`; `None` if it is malformed. A later version may have further fields.
    pub fn parse(text: &[u8]) -> Option<Self> {
        let (known, further) = text.trim_ascii().split_first_chunk::<55>()?;
        let version = hex(&known[..2]).filter(|it| *it != 0xff)?;
        let ends = further.first().is_none_or(|it| version > 0 && *it == b'-');
        if !ends || [known[2], known[35], known[52]] != [b'-'; 3] {
            return None;
        }
        let trace = u128::from(hex(&known[3..19])?) << 64 | u128::from(hex(&known[19..35])?);
        let (span, flags) = (hex(&known[36..52])?, hex(&known[53..])?);
        (trace != 0 && span != 0).then_some(Self {
            trace,
            span,
            is_sampled: flags & 1 == 1,
        })
    }

    /// Whether the flags of a well-formed `traceparent` say that it is not sampled. It spares most messages the parsing.
    #[inline]
    pub fn is_declined(text: &[u8]) -> bool {
        text.len() == 55 && matches!(text[54], b'0' | b'2')
    }
}

impl fmt::Display for TraceContext {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let flags = u8::from(self.is_sampled);
        write!(f, "00-{:032x}-{:016x}-{flags:02x}", self.trace, self.span)
    }
}

/// The number of at most 16 hexadecimal digits.
fn hex(digits: &[u8]) -> Option<u64> {
    digits.iter().try_fold(0, |number, digit| {
        Some(number << 4 | u64::from(char::from(*digit).to_digit(16)?))
    })
}

/// A message's first property or MQTT user property with this name, in any case. It is empty if the value is no text or bytes.
#[inline]
pub fn carried<'a>(message: &'a Message, name: &str) -> Option<&'a [u8]> {
    let is_named = |key: &[u8]| {
        let Some(start) = key.len().checked_sub(name.len()) else {
            return false;
        };
        let (prefix, own) = key.split_at(start);
        let is_user_property = || {
            let place = prefix.strip_prefix(MQTT_USER_PROPERTY.as_bytes());
            let place = place.and_then(|it| it.strip_suffix(b"."));
            place.is_some_and(|it| it.iter().all(u8::is_ascii_digit))
        };
        (own == name.as_bytes() || own.eq_ignore_ascii_case(name.as_bytes()))
            && (prefix.is_empty() || is_user_property())
    };
    Some(match message.find_carried(is_named)? {
        Value::Text(text) => text.as_bytes(),
        Value::Bytes(bytes) => bytes,
        _ => &[],
    })
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;
    use crate::message::{Kind, PropertiesBuilder};
    use crate::random::Random;

    const TEXT: &str = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const CONTEXT: TraceContext = TraceContext {
        trace: 0x0af7_6519_16cd_43dd_8448_eb21_1c80_319c,
        span: 0xb7ad_6b71_6920_3331,
        is_sampled: true,
    };

    #[test]
    fn case_spaces_further_flags_and_a_later_version_read_as_the_clean_header() {
        assert_eq!(CONTEXT.to_string(), TEXT);
        for text in [
            TEXT.to_owned(),
            TEXT.to_uppercase(),
            format!(" {TEXT}\t"),
            TEXT.replace("-01", "-03"),
            format!("cc{}-more", &TEXT[2..]),
        ] {
            assert_eq!(
                TraceContext::parse(text.as_bytes()),
                Some(CONTEXT),
                "{text}"
            );
        }
    }

    #[test]
    fn a_malformed_header_is_no_context() {
        for text in [
            String::new(),
            TEXT[..54].to_owned(),
            format!("{TEXT}-more"),
            format!("cc{}more", &TEXT[2..]),
            format!("ff{}", &TEXT[2..]),
            format!("00-{:032}{}", 0, &TEXT[35..]),
            format!("{}{:016}-01", &TEXT[..36], 0),
            TEXT.replace("-0af", "-+af"),
            TEXT.replace("0a", "é"),
        ] {
            assert_eq!(TraceContext::parse(text.as_bytes()), None, "{text}");
        }
    }

    #[test]
    fn a_mutated_header_is_refused_or_has_the_ids_that_it_shows() {
        for seed in 0..20_000 {
            let (mut random, mut text) = (Random::new(seed), TEXT.as_bytes().to_vec());
            for _ in 0..=seed % 3 {
                let [place, byte, ..] = random.number().to_le_bytes();
                text[usize::from(place) % TEXT.len()] = byte;
            }
            if let Some(context) = TraceContext::parse(&text) {
                let shown = context.to_string().into_bytes();
                assert_eq!(
                    shown[2..53],
                    text.to_ascii_lowercase()[2..53],
                    "seed {seed}"
                );
                assert!(
                    !(context.is_sampled && TraceContext::is_declined(&text)),
                    "seed {seed}"
                );
            }
        }
    }

    #[test]
    fn a_property_is_found_in_any_case_and_as_an_mqtt_user_property() {
        for (name, is_found) in [
            ("traceparent", true),
            ("TraceParent", true),
            ("mqtt.ordered.user.property.12.traceparent", true),
            ("mqtt.ordered.user.property.0.my.traceparent", false),
            ("my.traceparent", false),
            ("parent", false),
        ] {
            let mut builder = PropertiesBuilder::default();
            builder.push("first", Value::Int(1));
            builder.push(name, Value::Text(TEXT));
            let mut message = Message::new("a".into(), Kind::Default, Bytes::new());
            message.properties = builder.finish();
            let expected = is_found.then_some(TEXT.as_bytes());
            assert_eq!(carried(&message, TRACE_PARENT), expected, "{name}");
        }
    }
}
