// SPDX-License-Identifier: Apache-2.0
//! How much history must be deleted to keep the disk at a distance from the limits that block producers.

use super::{DiskSpace, FlowControl};
use crate::settings::Settings;

/// The distance from a configured limit is a sixteenth of the space that the limit allows, up to this many bytes.
const DISTANCE_MAX: u64 = 256 * 1024 * 1024;

/// The bytes that the disk lacked of its headroom at the last measurement.
#[derive(Debug, Default)]
pub(super) struct Headroom {
    /// Before `max-disk-usage` or `min-disk-free`.
    configured: u64,
    /// Before the broker's own reserve.
    reserve: u64,
    /// Deleting history still frees space, so only an exhausted disk stops producers.
    pub is_freed: bool,
}

impl FlowControl {
    /// Compares the disk with its configured limits. `total` and `free` are in bytes.
    pub(crate) fn note_disk_usage(&mut self, settings: &Settings, total: u64, free: u64) {
        let unused = |max: u8| total / 100 * u64::from(100_u8.saturating_sub(max));
        let least = (settings.max_disk_usage.map(unused)).max(settings.min_disk_free);
        let wanted = least.filter(|_| total > 0).map_or(0, |least| {
            least.saturating_add((total.saturating_sub(least) / 16).min(DISTANCE_MAX))
        });
        self.disk_budget.headroom.configured = wanted.saturating_sub(free);
    }

    /// Compares the disk with the reserve. The distance is as much as is allowed for sends in flight.
    pub(crate) fn note_disk_space(&mut self, space: DiskSpace) {
        let distance = space.until_refused.saturating_sub(space.until_blocked);
        self.disk_budget.headroom.reserve = match space.until_blocked {
            // Both figures end at 0, so the real shortage is unknown.
            0 => distance.max(DISTANCE_MAX / 16),
            spare => distance.saturating_sub(spare),
        };
    }

    /// The bytes that the disk lacks of its headroom.
    pub(crate) fn disk_shortage(&self) -> u64 {
        let headroom = &self.disk_budget.headroom;
        headroom.configured.max(headroom.reserve)
    }

    /// Sets whether deleting history still frees space.
    pub(crate) fn expect_freed_space(&mut self, is_freed: bool) {
        self.disk_budget.headroom.is_freed = is_freed;
    }
}
