// SPDX-License-Identifier: Apache-2.0
//! The type of a reading of the wall clock. The tidy test denies the bare number in [`Now`] to the other modules.

use std::time::Duration;

use hind_model::time::Now;

/// The time of day by this host's clock, which may be wrong and may step.
///
/// It makes and judges *stamps*: the ms since 1970 that a message, a record or a report carries. Two readings cannot be compared or
/// subtracted. A timer or an order within a run uses [`Now::monotonic`], and a limit on the age of a stamp uses `Age`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WallTime(u64);

impl WallTime {
    /// For a read in which nothing is to expire or to become due.
    pub const EPOCH: Self = Self(0);

    pub const fn of(now: Now) -> Self {
        Self(now.wall)
    }

    pub const fn stamp(self) -> u64 {
        self.0
    }

    /// The stamp of an expiration or a scheduled delivery.
    pub fn stamp_after(self, delay: Duration) -> u64 {
        self.0
            .saturating_add(u64::try_from(delay.as_millis()).unwrap_or(u64::MAX))
    }

    /// The apparent age of a stamp in ms; 0 if it lies ahead. It changes with the clock, so it must not decide a deletion.
    pub const fn age_of(self, stamp: u64) -> u64 {
        self.0.saturating_sub(stamp)
    }
}
