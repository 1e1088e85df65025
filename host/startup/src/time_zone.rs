// SPDX-License-Identifier: Apache-2.0
//! The machine's time zone, as the table that the engine needs for the dates of `replay`.

use hind_model::history::time_zone::TimeZone;
use jiff::Timestamp;

/// The years 2025 to 2099, in seconds since 1970. No history is older.
const COVERED: std::ops::Range<i64> = 1_735_689_600..4_102_444_800;

/// The zone that the log's times are in too.
pub(crate) fn of_machine() -> TimeZone {
    let zone = jiff::tz::TimeZone::system();
    let start = Timestamp::from_second(COVERED.start).unwrap_or_default();
    let changes = zone
        .following(start)
        .map(|it| (it.timestamp(), it.offset()));
    let all = [(start, zone.to_offset(start))].into_iter().chain(changes);
    let all = all.map(|(from, offset)| (from.as_second(), offset.seconds().into()));
    TimeZone(all.take_while(|(from, _)| COVERED.contains(from)).collect())
}
