// SPDX-License-Identifier: Apache-2.0
//! When a log file is due for rollover by time.

use hind_config::logging::log4j2::{Trigger, Unit};
use jiff::civil::{DateTime, Time};
use jiff::{Span, Timestamp, Zoned};

/// The first rollover after a file's first line; `None` if no trigger depends on time.
pub(super) fn next_rollover(triggers: &[Trigger], began: &Zoned) -> Option<Timestamp> {
    let local = began.datetime();
    let times = triggers.iter().filter_map(|trigger| match trigger {
        Trigger::Interval {
            unit,
            count,
            modulate,
        } => end_of_interval(local, *unit, *count, *modulate),
        Trigger::Daily {
            hours,
            minutes,
            seconds,
        } => next_time_of_day(local, hours, minutes, seconds),
        Trigger::Size(_) | Trigger::Startup(_) => None,
    });
    let ambiguous = began.time_zone().to_ambiguous_timestamp(times.min()?);
    // When clocks go back, the first occurrence of a local time may be past already.
    let first = ambiguous
        .compatible()
        .ok()
        .filter(|it| *it > began.timestamp());
    first.or_else(|| ambiguous.later().ok())
}

fn end_of_interval(at: DateTime, unit: Unit, count: u16, modulate: bool) -> Option<DateTime> {
    let today = |hour, minute, second| at.date().at(hour, minute, second, 0);
    // The start of the current unit, its number within the next larger one, and its length.
    let (start, number, one) = match unit {
        Unit::Second => (
            today(at.hour(), at.minute(), at.second()),
            at.second().into(),
            Span::new().seconds(1),
        ),
        Unit::Minute => (
            today(at.hour(), at.minute(), 0),
            at.minute().into(),
            Span::new().minutes(1),
        ),
        Unit::Hour => (
            today(at.hour(), 0, 0),
            at.hour().into(),
            Span::new().hours(1),
        ),
        Unit::Day => (at.start_of_day(), at.day_of_year(), Span::new().days(1)),
        Unit::Month => (
            at.first_of_month().start_of_day(),
            (at.month() - 1).into(),
            Span::new().months(1),
        ),
        Unit::Year => (
            at.first_of_year().start_of_day(),
            at.year(),
            Span::new().years(1),
        ),
    };
    let count = i64::from(count);
    let passed = if modulate {
        i64::from(number) % count
    } else {
        0
    };
    start
        .checked_add(one.checked_mul(count - passed).ok()?)
        .ok()
}

fn next_time_of_day(
    at: DateTime,
    hours: &[i8],
    minutes: &[i8],
    seconds: &[i8],
) -> Option<DateTime> {
    let mut times = hours.iter().flat_map(|hour| {
        minutes.iter().flat_map(move |minute| {
            seconds
                .iter()
                .filter_map(move |second| Time::new(*hour, *minute, *second, 0).ok())
        })
    });
    let first = times.clone().next()?;
    Some(match times.find(|time| *time > at.time()) {
        Some(time) => at.date().to_datetime(time),
        None => at.date().tomorrow().ok()?.to_datetime(first),
    })
}

#[cfg(test)]
mod tests {
    use jiff::tz::TimeZone;

    use super::*;

    #[test]
    fn the_next_rollover_follows_the_local_clock() {
        let every = |count, unit, modulate| Trigger::Interval {
            unit,
            count,
            modulate,
        };
        let daily = |hours: &[i8]| Trigger::Daily {
            hours: hours.to_vec(),
            minutes: vec![0],
            seconds: vec![0],
        };
        let rows = [
            (
                "2026-01-31T03:20+01",
                every(1, Unit::Day, false),
                "2026-02-01T00:00+01",
            ),
            (
                "2026-01-31T03:20+01",
                every(4, Unit::Hour, false),
                "2026-01-31T07:00+01",
            ),
            (
                "2026-01-31T03:20+01",
                every(4, Unit::Hour, true),
                "2026-01-31T04:00+01",
            ),
            (
                "2026-01-31T03:20+01",
                every(1, Unit::Month, false),
                "2026-02-01T00:00+01",
            ),
            (
                "2026-01-31T06:00+01",
                daily(&[6, 18]),
                "2026-01-31T18:00+01",
            ),
            (
                "2026-01-31T18:01+01",
                daily(&[6, 18]),
                "2026-02-01T06:00+01",
            ),
            // The hour from 02:00 is skipped in March and repeated in October.
            ("2026-03-29T01:00+01", daily(&[2]), "2026-03-29T03:00+02"),
            (
                "2026-10-25T02:10+01",
                every(1, Unit::Minute, false),
                "2026-10-25T02:11+01",
            ),
        ];
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").expect("a zone");
        let time = |text: &str| text.parse::<Timestamp>().expect("a time");
        for (began, trigger, expected) in rows {
            let began = time(began).to_zoned(zone.clone());
            assert_eq!(
                next_rollover(&[trigger], &began),
                Some(time(expected)),
                "{began}"
            );
        }
    }
}
