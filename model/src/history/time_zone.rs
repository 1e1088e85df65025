// SPDX-License-Identifier: Apache-2.0
//! The dates of Artemis's `replay`, which are in the broker's time zone. The host supplies the zone as a table.

use std::ops::RangeInclusive;

use crate::json::Json;
use crate::settings::BrokerFacts;

/// The attribute that has the table. Artemis does not have it.
const GETTER: &str = "getTimeZoneOffsets";

/// The offsets from UTC, each with the time from which it applies, in ascending order. The first also applies before its
/// time. All are in seconds; without any, the zone is UTC.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TimeZone(pub Vec<(i64, i64)>);

impl TimeZone {
    /// The broker's zone.
    pub fn of(facts: &BrokerFacts) -> Self {
        let pair = |it: &Json| Some((it.at(0)?.as_number()?, it.at(1)?.as_number()?));
        match facts.configuration.get(GETTER) {
            Some(Json::List(pairs)) => Self(pairs.iter().filter_map(pair).collect()),
            _ => Self::default(),
        }
    }

    /// Makes it the broker's zone.
    pub fn set_in(&self, facts: &mut BrokerFacts) {
        let pairs = self.0.iter().map(|(from, offset)| vec![*from, *offset]);
        (facts.configuration).insert(GETTER.to_owned(), Vec::from_iter(pairs).into());
    }

    /// The first and the last millisecond since 1970 at which a clock shows `yyyyMMddHHmmss`. They are more than a second
    /// apart in the hour that is repeated when summer time ends.
    pub fn moments(&self, date: &str) -> Option<RangeInclusive<u64>> {
        let local = seconds(date)?;
        let (mut first, mut last) = (None, local);
        for (place, (from, offset)) in self.0.iter().enumerate() {
            let from = if place == 0 { i64::MIN } else { *from };
            let until = self.0.get(place + 1).map_or(i64::MAX, |it| it.0);
            let utc = local - offset;
            first = first.or((utc < until).then(|| utc.max(from)));
            if utc >= from {
                last = utc.min(until - 1);
            }
        }
        let millis = |seconds: i64| seconds.max(0).unsigned_abs() * 1_000;
        Some(millis(first.unwrap_or(local))..=millis(last) + 999)
    }
}

/// The seconds since 1970 of `yyyyMMddHHmmss`. As in Java, a field beyond its range carries over, so 14 nines are a date.
fn seconds(date: &str) -> Option<i64> {
    if date.len() != 14 || !date.bytes().all(|it| it.is_ascii_digit()) {
        return None;
    }
    let field = |from: usize, to: usize| date[from..to].parse::<i64>().ok();
    // Years begin in March here, so that the day of a leap year is the last of its year.
    let months = field(0, 4)? * 12 + field(4, 6)? - 3;
    let (year, month) = (months.div_euclid(12), months.rem_euclid(12));
    let leap_days = year.div_euclid(4) - year.div_euclid(100) + year.div_euclid(400);
    let days = 365 * year + leap_days + (153 * month + 2) / 5 + field(6, 8)? - 719_469;
    Some(((days * 24 + field(8, 10)?) * 60 + field(10, 12)?) * 60 + field(12, 14)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_date_is_read_as_java_reads_it_and_a_malformed_one_is_refused() {
        let utc = |date| TimeZone::default().moments(date).map(|it| *it.start());
        assert_eq!(utc("20000229123456"), Some(951_827_696_000));
        assert_eq!(utc("20261217163330"), Some(1_797_525_210_000));
        assert_eq!(utc("20261301000000"), utc("20270101000000"));
        assert_eq!(utc("00000000000000"), Some(0));
        assert!(utc("99999999999999") > utc("99991231235959"));
        for date in [
            "",
            "2026",
            "2026-12-17 163",
            "+0261217163330",
            "202612171633é",
        ] {
            assert_eq!(utc(date), None, "{date}");
        }
    }

    #[test]
    fn a_repeated_hour_has_both_moments_and_a_skipped_one_is_the_change() {
        let (spring, autumn) = (1_774_746_000, 1_792_890_000);
        let mut facts = BrokerFacts::default();
        TimeZone(vec![(0, 3_600), (spring, 7_200), (autumn, 3_600)]).set_in(&mut facts);
        let berlin = |date| {
            let (first, last) = TimeZone::of(&facts).moments(date)?.into_inner();
            Some([first, last].map(|it| it.cast_signed() / 1_000))
        };
        assert_eq!(berlin("20260329015959"), Some([spring - 1; 2]));
        assert_eq!(berlin("20260329023000"), Some([spring, spring - 1]));
        assert_eq!(berlin("20260329030000"), Some([spring; 2]));
        assert_eq!(berlin("20261025020000"), Some([autumn - 3_600, autumn]));
        assert_eq!(berlin("20261025030000"), Some([autumn + 3_600; 2]));
    }
}
