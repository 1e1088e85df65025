// SPDX-License-Identifier: Apache-2.0
//! A position in a history, as `--from` and `--to` name it.

use hind_model::history::stream::Start;
use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;

/// Reads a position. A date-time without an offset from UTC is in this machine's zone.
pub fn start(text: &str) -> Result<Start, String> {
    read(text, &TimeZone::system())
}

/// As [`start`], but a whole second stands for its last millisecond.
pub fn end(text: &str) -> Result<Start, String> {
    start(text).map(Start::as_end)
}

fn read(text: &str, zone: &TimeZone) -> Result<Start, String> {
    // No offset has as many digits as Artemis's `yyyyMMddHHmmss`.
    let is_artemis = text.len() == 14 && text.bytes().all(|it| it.is_ascii_digit());
    let local = |time: DateTime| zone.to_timestamp(time);
    let time = match Start::parse(text) {
        _ if is_artemis => DateTime::strptime("%Y%m%d%H%M%S", text).and_then(local),
        Ok(start) => return Ok(start),
        Err(_) => (text.parse::<Timestamp>()).or_else(|_| text.parse().and_then(local)),
    };
    let expected = "is not first, last, next, an offset, an age such as 10m, or a time such as 2026-12-30T08:00:00";
    let millis = time.map_err(|_| expected)?.as_millisecond();
    Ok(Start::Time(millis.try_into().unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_position_is_a_word_an_offset_an_age_or_a_time() {
        let zone = TimeZone::posix("CET-1").expect("a zone");
        let time = Start::Time(1_797_525_210_000);
        for (text, expected) in [
            ("first", Start::First),
            ("20261217", Start::Offset(20_261_217)),
            ("2h", Start::Age(Duration::from_secs(7_200))),
            ("2026-12-17T16:33:30Z", time),
            ("2026-12-17 17:33:30", time),
            ("20261217173330", time),
            ("1970-01-02", Start::Time(82_800_000)),
        ] {
            assert_eq!(read(text, &zone), Ok(expected), "{text}");
        }
        for text in ["", "-1", "yesterday", "2026-13-01", "20261317173330"] {
            assert!(read(text, &zone).is_err(), "{text}");
        }
        assert_eq!(end("timestamp=5"), Ok(Start::Time(5_999)));
        assert_eq!(end("timestamp=5.2"), Ok(Start::Time(5_200)));
    }
}
