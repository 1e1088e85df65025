// SPDX-License-Identifier: Apache-2.0
//! The name by which a consumer reads a history: the address, then options, as in `orders;x-stream-offset=first`.
//!
//! Core and OpenWire clients write such a name themselves; their libraries remove whatever follows a `?`. The other protocols
//! build it from their own conventions.

use std::fmt::{self, Write};
use std::time::Duration;

use crate::event::Refusal;

/// The option that says where to start, and the property in which a delivery carries its offset (long).
pub const OFFSET: &str = "x-stream-offset";
/// The option that names a consumer, so that its offset is stored.
pub const CONSUMER: &str = "x-stream-consumer";
/// The option with the values of [`FILTER_VALUE`] that a consumer wants, separated by commas.
pub const FILTER: &str = "x-stream-filter";
/// The option that also admits the messages without a [`FILTER_VALUE`].
pub const MATCH_UNFILTERED: &str = "x-stream-match-unfiltered";
/// The property or annotation by which producers mark a message for [`FILTER`].
pub const FILTER_VALUE: &str = "x-stream-filter-value";
/// The property in which a delivery carries its priority (int), unless that is 4.
pub const PRIORITY: &str = "x-stream-priority";

/// The property in which a delivery carries the number of messages that its consumer has missed before it (long).
pub const GAP: &str = "x-stream-gap";

/// What the first option begins with.
const MARKER: &str = ";x-stream-";
/// The most bytes in the name of a consumer.
const CONSUMER_MAX: usize = 1_024;
/// The most values of a filter.
const FILTER_MAX: usize = 256;

/// Where a consumer begins to read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Start {
    /// At the oldest message.
    First,
    /// At the newest message.
    Last,
    /// After the newest message.
    #[default]
    Next,
    /// At this offset.
    Offset(u64),
    /// At the first message of this time or later, ms since 1970.
    Time(u64),
    /// At the first message that is no older than this.
    Age(Duration),
}

impl Start {
    /// The position as the end of a range that a user gives: a whole second stands for its last millisecond.
    #[must_use]
    pub const fn as_end(self) -> Self {
        match self {
            Self::Time(time) if time % 1_000 == 0 => Self::Time(time.saturating_add(999)),
            other => other,
        }
    }

    /// Reads `first`, `last`, `next`, `12`, `offset=12`, `timestamp=SECONDS` with up to three decimals, or an age such as `10m`.
    ///
    /// # Errors
    /// The text is none of these.
    pub fn parse(text: &str) -> Result<Self, Refusal> {
        let text = text.trim();
        let lower = text.to_ascii_lowercase();
        let start = match lower.split_once('=') {
            None if lower == "first" => Some(Self::First),
            None if lower == "last" => Some(Self::Last),
            None if lower == "next" => Some(Self::Next),
            None => (number(text).map(Self::Offset)).or_else(|| age(text).map(Self::Age)),
            Some(("offset", offset)) => number(offset).map(Self::Offset),
            Some(("timestamp", seconds)) => milliseconds(seconds).map(Self::Time),
            Some(_) => None,
        };
        start.ok_or_else(|| {
            invalid(format!(
                "{OFFSET} is {}; expected first, last, next, an offset, timestamp=SECONDS or an age such as 10m",
                quoted(text)
            ))
        })
    }
}

/// The text that [`Start::parse`] reads.
impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::First => f.write_str("first"),
            Self::Last => f.write_str("last"),
            Self::Next => f.write_str("next"),
            Self::Offset(offset) => offset.fmt(f),
            Self::Time(at) => write!(f, "timestamp={}.{:03}", at / 1_000, at % 1_000),
            Self::Age(age) => write!(f, "{}s", age.as_secs()),
        }
    }
}

fn number(text: &str) -> Option<u64> {
    let is_digits = text.bytes().all(|it| it.is_ascii_digit());
    text.parse().ok().filter(|_| is_digits)
}

fn milliseconds(seconds: &str) -> Option<u64> {
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, "0"));
    let scale = [100, 10, 1].get(fraction.len().checked_sub(1)?)?;
    number(whole)?
        .checked_mul(1_000)?
        .checked_add(number(fraction)? * scale)
}

/// A number with one of RabbitMQ's units. Only `M` and `m` differ by their case.
fn age(text: &str) -> Option<Duration> {
    const DAY: u64 = 86_400;
    let (count, unit) = text.split_at_checked(text.len().checked_sub(1)?)?;
    let seconds = match unit {
        "Y" | "y" => 365 * DAY,
        "M" => 30 * DAY,
        "D" | "d" => DAY,
        "h" | "H" => 3_600,
        "m" => 60,
        "s" | "S" => 1,
        _ => return None,
    };
    number(count)?.checked_mul(seconds).map(Duration::from_secs)
}

/// How a consumer reads a history.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct StreamOptions {
    /// Where it starts, unless an offset is stored under its name.
    pub start: Start,
    /// The name under which its offset is stored.
    pub consumer: Option<String>,
    /// The values of [`FILTER_VALUE`] that it wants; empty for all messages.
    pub filter: Vec<String>,
    /// Whether it also wants the messages without a value.
    pub match_unfiltered: bool,
}

impl StreamOptions {
    /// The options among a client's headers or user properties; `None` if there is none.
    ///
    /// # Errors
    /// A value is invalid.
    pub fn among<'a>(
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Option<Self>, Refusal> {
        let (mut options, mut is_stream) = (Self::default(), false);
        for (name, value) in headers {
            is_stream |= options.set(name, value, |it| Some(it.to_owned()))?;
        }
        Ok(is_stream.then_some(options))
    }

    /// The options at the end of a name, as [`split`] returns them.
    ///
    /// # Errors
    /// One is unknown or invalid.
    pub fn parse(text: &str) -> Result<Self, Refusal> {
        let mut options = Self::default();
        for option in text.split(';').filter(|it| !it.is_empty()) {
            let (name, value) = option.split_once('=').unwrap_or((option, ""));
            if !options.set(name, value, unescaped)? {
                return Err(invalid(format!(
                    "{} is unknown; expected {OFFSET}, {CONSUMER}, {FILTER} or {MATCH_UNFILTERED}",
                    quoted(name)
                )));
            }
        }
        Ok(options)
    }

    /// The name by which a consumer with these options reads `address`.
    pub fn name(&self, address: &str) -> String {
        format!("{address}{self}")
    }

    /// Sets an option, and returns whether `name` is one.
    fn set(
        &mut self,
        name: &str,
        value: &str,
        decode: fn(&str) -> Option<String>,
    ) -> Result<bool, Refusal> {
        let is = |option: &str| name.trim().eq_ignore_ascii_case(option);
        let wrong = |expected| invalid(format!("{name} is {}; expected {expected}", quoted(value)));
        let text = |text| decode(text).ok_or_else(|| wrong("UTF-8, with % only in escapes"));
        if is(OFFSET) {
            self.start = Start::parse(&text(value)?)?;
        } else if is(CONSUMER) {
            let name = text(value)?;
            if !(1..=CONSUMER_MAX).contains(&name.len()) || name.contains(char::is_control) {
                return Err(wrong("1 to 1,024 bytes without control characters"));
            }
            self.consumer = Some(name);
        } else if is(FILTER) {
            let values = value.split(',').take(FILTER_MAX + 1).map(text);
            self.filter = values.collect::<Result<_, _>>()?;
            if self.filter.len() > FILTER_MAX {
                return Err(wrong("at most 256 values"));
            }
        } else if is(MATCH_UNFILTERED) {
            let flag = value.trim().to_ascii_lowercase().parse();
            self.match_unfiltered = flag.map_err(|_| wrong("true or false"))?;
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}

/// The text that [`StreamOptions::parse`] reads.
impl fmt::Display for StreamOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, ";{OFFSET}={}", self.start)?;
        if let Some(name) = &self.consumer {
            write!(f, ";{CONSUMER}=")?;
            escape(name, f)?;
        }
        for (place, value) in self.filter.iter().enumerate() {
            match place {
                0 => write!(f, ";{FILTER}=")?,
                _ => f.write_char(',')?,
            }
            escape(value, f)?;
        }
        match self.match_unfiltered {
            true => write!(f, ";{MATCH_UNFILTERED}=true"),
            false => Ok(()),
        }
    }
}

/// Splits the name of a stream into its address and its options; `None` for any other name.
pub fn split(name: &str) -> Option<(&str, &str)> {
    let begins = |rest: &str| rest.eq_ignore_ascii_case(MARKER);
    let mut separators = name.match_indices(';').map(|(at, _)| at);
    let at = separators.find(|at| name.get(*at..at + MARKER.len()).is_some_and(begins))?;
    Some(name.split_at(at))
}

/// The address that one of RabbitMQ's names for a queue stands for: `/queues/NAME` in AMQP, the others in STOMP.
pub fn rabbitmq_queue(name: &str) -> Option<String> {
    let mut prefixes = ["/queues/", "/amq/queue/", "/queue/"].into_iter();
    unescaped(prefixes.find_map(|prefix| name.strip_prefix(prefix))?)
}

/// Escapes whatever some protocol gives a meaning in a name.
fn escape(text: &str, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    text.bytes().try_for_each(|byte| match byte {
        b'-' | b'_' => out.write_char(byte.into()),
        _ if byte.is_ascii_alphanumeric() => out.write_char(byte.into()),
        _ => write!(out, "%{byte:02X}"),
    })
}

fn unescaped(text: &str) -> Option<String> {
    let mut parts = text.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2)?;
        let byte = u8::from_str_radix(digits, 16).ok();
        bytes.push(byte.filter(|_| !digits.starts_with('+'))?);
        bytes.extend_from_slice(rest.as_bytes());
    }
    String::from_utf8(bytes).ok()
}

fn invalid(why: String) -> Refusal {
    Refusal::InvalidStream(why)
}

/// The start of a client's text, for an error.
fn quoted(text: &str) -> String {
    format!("{:?}", crate::text::shortened(text, 64))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    #[test]
    fn a_start_is_read_in_any_case_and_a_malformed_one_is_refused() {
        let age = |seconds| Start::Age(Duration::from_secs(seconds));
        for (text, start) in [
            ("first", Start::First),
            (" LAST ", Start::Last),
            ("Next", Start::Next),
            ("12", Start::Offset(12)),
            ("offset=0", Start::Offset(0)),
            ("timestamp=17", Start::Time(17_000)),
            ("timestamp=17.05", Start::Time(17_050)),
            ("10m", age(600)),
            ("1M", age(30 * 86_400)),
            ("7d", age(7 * 86_400)),
        ] {
            assert_eq!(Start::parse(text), Ok(start), "{text}");
            assert_eq!(Start::parse(&start.to_string()), Ok(start), "{text}");
        }
        let malformed = "|-1|+1|1.5|m|é|offset=|offset=-2|timestamp=1.|timestamp=1.0001|\
                         18446744073709551616|timestamp=18446744073709552|99999999999999Y|soon";
        for text in malformed.split('|') {
            assert!(Start::parse(text).is_err(), "{text}");
        }
    }

    #[test]
    fn only_a_stream_option_makes_a_name_a_stream() {
        assert_eq!(split("a;b=c"), None);
        assert_eq!(split("a;x-streamé"), None);
        assert_eq!(
            split("a;b;X-Stream-Offset=1"),
            Some(("a;b", ";X-Stream-Offset=1"))
        );
        assert!(StreamOptions::parse(";x-stream-ofset=1").is_err());
        assert!(StreamOptions::parse(";x-stream-consumer=").is_err());
        assert!(StreamOptions::parse(";x-stream-consumer=%f").is_err());
        assert_eq!(StreamOptions::among([("ack", "auto")]), Ok(None));
        assert_eq!(rabbitmq_queue("/queues/a%2Fb").as_deref(), Some("a/b"));
    }

    #[test]
    fn random_options_survive_their_name_and_a_mutated_name_never_panics() {
        let mut random = Random::new(56);
        let alphabet = Vec::from_iter("a;,%=+#/. é€0".chars());
        let mut text = || -> String {
            let length = 1 + random.number() % 6;
            let letter = |_| alphabet[random.number() as usize % alphabet.len()];
            (0..length).map(letter).collect()
        };
        for round in 0..2_000_u64 {
            let options = StreamOptions {
                start: Start::Time(round * 7),
                consumer: (round % 2 == 0).then(&mut text),
                filter: (0..round % 3).map(|_| text()).collect(),
                match_unfiltered: round % 5 == 0,
            };
            let mut name = options.name("a.b");
            let (address, written) = split(&name).expect("a stream");
            assert_eq!(
                (address, StreamOptions::parse(written)),
                ("a.b", Ok(options))
            );
            name.insert_str(round as usize % name.len(), &text());
            if let Some(Ok(mutated)) = split(&name).map(|(_, it)| StreamOptions::parse(it)) {
                assert_eq!(StreamOptions::parse(&mutated.to_string()), Ok(mutated));
            }
        }
    }
}
