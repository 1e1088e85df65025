// SPDX-License-Identifier: Apache-2.0
//! Ages that outlast a restart.
//!
//! Only a time of day can be stored. It gives the age that something has when this run first sees it. From then on the monotonic
//! clock counts, so a step of the wall clock neither ends a limit early nor suspends it.

use std::time::Duration;

use hind_model::time::{Instant, Now};

use crate::wall_time::WallTime;

/// What is further than this beyond its limit when first seen may owe that to a wrong clock. It is also the shortest grace period.
const DOUBTFUL: Duration = Duration::from_secs(60);
/// The grace period is the time beyond the limit, divided by this.
const GRACE_DIVISOR: u32 = 60;

/// The age of something that has a stored time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Age {
    /// In ms since 1970.
    stored: u64,
    seen: Now,
}

impl Age {
    /// `seen` is when this run has stamped, recovered or received the time `stored`. A time in the future counts from then.
    pub fn new(stored: u64, seen: Now) -> Self {
        Self { stored, seen }
    }

    /// `known` if that is the age of the time `stored`, or else one that is first seen now.
    pub fn resume(known: Option<Self>, stored: u64, now: Now) -> Self {
        known
            .filter(|it| it.stored == stored)
            .unwrap_or(Self::new(stored, now))
    }

    /// When it reaches `limit`. A later call gives a later result if the clock has been set back meanwhile.
    pub fn reaches(self, limit: Duration, now: Now) -> Instant {
        let left = limit.saturating_sub(self.when_seen(now));
        self.seen.monotonic.after(left)
    }

    /// Like [`Age::reaches`], for a deletion. A start under a clock that is ahead looks like a long downtime, so what is long overdue
    /// gets a grace period in which the clock can be corrected.
    pub fn expires(self, limit: Duration, now: Now) -> Instant {
        let overdue = self.when_seen(now).saturating_sub(limit);
        let grace = (overdue / GRACE_DIVISOR).max(DOUBTFUL).min(limit);
        match overdue > DOUBTFUL {
            true => self.seen.monotonic.after(grace),
            false => self.reaches(limit, now),
        }
    }

    /// The lower of the ages that it had when first seen by the wall clock of then, and by that of now.
    fn when_seen(self, now: Now) -> Duration {
        let wall = earliest_wall(self.seen, now).saturating_sub(millis_since(self.seen, now));
        Duration::from_millis(wall.saturating_sub(self.stored))
    }
}

/// The time of day in ms since 1970, without what the clock has been set forward since `earlier`.
pub(crate) fn earliest_wall(earlier: Now, now: Now) -> u64 {
    let elapsed = millis_since(earlier, now);
    WallTime::of(now)
        .stamp()
        .min(WallTime::of(earlier).stamp().saturating_add(elapsed))
}

fn millis_since(earlier: Now, now: Now) -> u64 {
    millis_between(earlier.monotonic, now.monotonic)
}

/// 0 if `to` is the earlier one.
pub(crate) fn millis_between(from: Instant, to: Instant) -> u64 {
    to.as_nanos().saturating_sub(from.as_nanos()) / 1_000_000
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_limit_of_an_hour_ends_by_the_elapsed_time_whatever_the_wall_clock_does() {
        const TRUE: u64 = 2_000_000;
        const YEAR: u64 = 365 * 24 * 60;
        let at = |monotonic: u64, wall: u64| Now {
            monotonic: Instant::from_nanos(monotonic * 60_000_000_000),
            wall: wall * 60_000,
        };
        // In minutes: the stored time, the clock when it is first seen and a minute later, and the end.
        for (stored, seen, later, end) in [
            (TRUE, TRUE, TRUE + YEAR, 60),
            (TRUE, TRUE, TRUE - YEAR, 60),
            (TRUE + YEAR, TRUE, TRUE + 1, 60),
            (TRUE - 20, TRUE, TRUE + YEAR, 40),
            (TRUE - 20, TRUE + YEAR, TRUE + 1, 40),
            (TRUE - 20, TRUE + YEAR, TRUE + YEAR + 1, 60),
            (TRUE - 61, TRUE, TRUE + 1, 0),
            (TRUE - 62, TRUE, TRUE + 1, 1),
            (TRUE - 660, TRUE, TRUE + 1, 10),
        ] {
            let age = Age::new(stored * 60_000, at(0, seen));
            let expires = age.expires(Duration::from_secs(3_600), at(1, later));
            assert_eq!(expires, at(end, 0).monotonic, "{stored} {seen} {later}");
        }
    }
}
