// SPDX-License-Identifier: Apache-2.0
//! Time values for the pure crates, which get the time as an argument and never read a clock.

use std::time::Duration;

#[doc(hidden)]
pub use crate::compat::time::*;

/// A moment on the host's monotonic clock, in nanoseconds since an origin of the host's choice.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Instant(u64);

impl Instant {
    /// The moment `nanos` nanoseconds after the clock's origin.
    pub const fn from_nanos(nanos: u64) -> Self {
        Self(nanos)
    }

    /// Nanoseconds since the clock's origin.
    pub const fn as_nanos(self) -> u64 {
        self.0
    }

    /// The moment `duration` later; saturates instead of wrapping.
    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        Self(
            self.0
                .saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)),
        )
    }

    /// How long ago `earlier` was; zero if it lies ahead.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_nanos(self.0.saturating_sub(earlier.0))
    }
}

/// One reading of the host's monotonic clock and wall clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Now {
    /// For timers and leases: never goes back.
    pub monotonic: Instant,
    /// Milliseconds since 1970-01-01 UTC: for what messages carry (timestamp, expiration, schedule). May jump.
    pub wall: u64,
}

impl Now {
    /// The monotonic moment at which the wall clock will show `wall` milliseconds, if neither clock jumps.
    #[must_use]
    pub fn at_wall(self, wall: u64) -> Instant {
        self.monotonic
            .after(Duration::from_millis(wall.saturating_sub(self.wall)))
    }
}

/// Formats an uptime as Artemis does: `12.345 seconds`, `5 minutes`, `2 hours 5 minutes`.
pub fn format_uptime(duration: Duration) -> String {
    let minutes = duration.as_secs() / 60;
    if minutes == 0 {
        return format!("{:.3} seconds", duration.as_secs_f64());
    }
    let parts = [
        (minutes / (24 * 60), "day"),
        (minutes / 60 % 24, "hour"),
        (minutes % 60, "minute"),
    ];
    let words = parts.into_iter().filter(|(count, _)| *count > 0);
    let words = words.map(|(count, unit)| format!("{count} {unit}{}", plural(count)));
    words.collect::<Vec<_>>().join(" ")
}

fn plural(count: u64) -> &'static str {
    if count == 1 { "" } else { "s" }
}

/// A time as Java's `Date` prints it in UTC: `Thu Dec 17 16:33:30 UTC 2026`.
pub fn date(wall: u64) -> String {
    const DAYS: [&str; 7] = ["Thu", "Fri", "Sat", "Sun", "Mon", "Tue", "Wed"];
    const MONTHS: [&str; 12] = [
        "Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec",
    ];
    let seconds = wall / 1_000;
    let days = seconds / 86_400;
    let weekday = DAYS[usize::try_from(days % 7).unwrap_or(0)];
    let (year, month, day) = calendar_day(days);
    let month = MONTHS[usize::try_from(month - 1).unwrap_or(0)];
    let (hour, minute, second) = (seconds / 3_600 % 24, seconds / 60 % 60, seconds % 60);
    format!("{weekday} {month} {day:02} {hour:02}:{minute:02}:{second:02} UTC {year}")
}

/// The year, the month (from 1) and the day of the month of a day since 1970.
pub fn calendar_day(days: u64) -> (u64, u64, u64) {
    // Years begin in March here, so that the day of a leap year is the last of its year.
    let shifted = days + 719_468;
    let (era, of_era) = (shifted / 146_097, shifted % 146_097);
    let year = (of_era - of_era / 1_460 + of_era / 36_524 - of_era / 146_096) / 365;
    let of_year = of_era - (365 * year + year / 4 - year / 100);
    let month = (5 * of_year + 2) / 153;
    let day = of_year - (153 * month + 2) / 5 + 1;
    let year = era * 400 + year + u64::from(month >= 10);
    (year, (month + 2) % 12 + 1, day)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uptimes_read_like_artemis_ones() {
        let table = [
            (12_345, "12.345 seconds"),
            (60_000, "1 minute"),
            (7_500_000, "2 hours 5 minutes"),
            (90_000_000, "1 day 1 hour"),
        ];
        for (millis, words) in table {
            assert_eq!(format_uptime(Duration::from_millis(millis)), words);
        }
    }

    #[test]
    fn dates_read_like_those_of_java() {
        let table = [
            (0, "Thu Jan 01 00:00:00 UTC 1970"),
            (951_827_696_000, "Tue Feb 29 12:34:56 UTC 2000"),
            (1_797_525_210_000, "Thu Dec 17 16:33:30 UTC 2026"),
            (4_107_542_399_000, "Sun Feb 28 23:59:59 UTC 2100"),
        ];
        for (wall, words) in table {
            assert_eq!(date(wall), words);
        }
    }
}
