// SPDX-License-Identifier: Apache-2.0
//! The inactivity monitor: keep-alives to the client, and the limit on its silence.

use std::time::Duration;

use hind_model::time::{Instant, Now};

use crate::codec::Preferences;

/// The broker does not send keep-alives more often than this.
const KEEP_ALIVE_MIN: Duration = Duration::from_millis(20);

/// The timers of both directions. Both sides use the lower of their two durations.
#[derive(Debug)]
pub(crate) struct InactivityMonitor {
    /// How long either side may be silent.
    pub duration: Duration,
    /// How long the client may be silent before its first keep-alive.
    pub first_silence: Duration,
    /// The client starts its keep-alives only after the initial delay, so this lies ahead until then.
    last_received: Instant,
    last_sent: Instant,
}

impl InactivityMonitor {
    /// Starts the timers. `None`: one side has turned the monitor off.
    pub fn negotiate(own: &Preferences, peer: &Preferences, now: Now) -> Option<Self> {
        let lower = |own: i64, peer: i64| Duration::from_millis(own.min(peer).max(0) as u64);
        let duration = lower(own.max_inactivity_ms, peer.max_inactivity_ms);
        let delay = lower(
            own.max_inactivity_initial_delay_ms,
            peer.max_inactivity_initial_delay_ms,
        );
        (!duration.is_zero()).then_some(Self {
            duration,
            first_silence: delay.saturating_add(duration),
            last_received: now.monotonic.after(delay),
            last_sent: now.monotonic,
        })
    }

    pub fn received(&mut self, now: Now) {
        self.last_received = self.last_received.max(now.monotonic);
    }

    pub fn sent(&mut self, now: Now) {
        self.last_sent = now.monotonic;
    }

    /// When a keep-alive is due.
    pub fn keep_alive_at(&self) -> Instant {
        self.last_sent.after(KEEP_ALIVE_MIN.max(self.duration / 3))
    }

    /// When the client has been silent for too long.
    pub fn timeout_at(&self) -> Instant {
        self.last_received.after(self.duration)
    }
}
