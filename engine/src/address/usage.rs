// SPDX-License-Identifier: Apache-2.0
//! The timers of auto-deletion, for an address or a queue.

use std::time::Duration;

use hind_model::time::Instant;

/// How long an address has been without queues, or a queue without consumers. A new queue or consumer resets it.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    /// When the last queue or consumer left.
    pub left_at: Option<Instant>,
    /// The last argument of [`Usage::observe`], and since when it is unchanged.
    quiet: Option<(u64, Instant)>,
}

impl Usage {
    /// Returns how long `activity`, a number that each message changes, has had its value; `None` if the value is new.
    /// Scans call this, so a message need not touch a timer.
    pub fn observe(&mut self, activity: u64, now: Instant) -> Option<Duration> {
        match self.quiet {
            Some((before, since)) if before == activity => Some(now.since(since)),
            _ => {
                self.quiet = Some((activity, now));
                None
            }
        }
    }
}
