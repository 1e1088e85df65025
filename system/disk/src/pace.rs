// SPDX-License-Identifier: Apache-2.0
//! Predicts from the last syncs whether the next one should wait for more batches, and whether a worker may run it.

use std::time::Duration;

/// The statistics of recent syncs that steer group commit.
#[derive(Debug)]
pub struct Pace {
    /// `journal-buffer-timeout`.
    longest: Duration,
    /// Syncs that take less are fast.
    fast: Duration,
    /// The sync requests that the last sync covered, plus those that arrived during it.
    group_size: usize,
    /// How long the last sync took.
    sync: Duration,
    /// The number of consecutive fast syncs that had a single request.
    lone_syncs: u32,
}

impl Pace {
    /// How long a worker may be away from its sockets. For longer syncs, waking two threads adds little.
    pub const FAST: Duration = Duration::from_millis(1);
    /// The consecutive fast syncs with a single request after which the load counts as light.
    pub const CALM_AFTER: u32 = 16;

    /// Never advises a wait longer than `longest`. If `fast` is zero, the load never counts as light.
    pub fn new(longest: Duration, fast: Duration) -> Self {
        Self {
            longest,
            fast,
            group_size: 0,
            sync: Duration::ZERO,
            lone_syncs: 0,
        }
    }

    /// How many sync requests to wait for, and how long at most; `None` to start at once.
    pub fn advice(&self) -> Option<(usize, Duration)> {
        /// Below this a sleep costs more than it gathers.
        const WORTHWHILE: Duration = Duration::from_micros(20);
        let timeout = (self.sync / 2).min(self.longest);
        (self.group_size > 1 && timeout >= WORTHWHILE).then_some((self.group_size, timeout))
    }

    /// Whether the load is light: the next sync is likely to have a single request, and to be fast.
    pub fn is_calm(&self) -> bool {
        self.lone_syncs >= Self::CALM_AFTER
    }

    /// Whether the last sync was fast.
    pub fn is_fast(&self) -> bool {
        self.sync < self.fast
    }

    /// Ends light load after a large write, whose sender does not wait for each reply.
    pub fn disturb(&mut self) {
        self.lone_syncs = 0;
    }

    /// Records a round that covered `taken` sync requests in the time `sync`, while `waiting` more arrived. A round without
    /// a sync is ignored.
    pub fn learn(&mut self, taken: usize, waiting: usize, sync: Duration) {
        if taken == 0 {
            return;
        }
        self.group_size = taken + waiting;
        self.sync = sync;
        self.lone_syncs = if self.group_size == 1 && sync < self.fast {
            self.lone_syncs.saturating_add(1)
        } else {
            0
        };
    }
}
