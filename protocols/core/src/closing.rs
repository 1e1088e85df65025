// SPDX-License-Identifier: Apache-2.0
//! The timing of a disconnect by the broker, so that none of the client's calls is left without a response.
//!
//! A reconnecting client makes several calls on channel 1 in sequence: the failover check, a reattachment, a new session.
//! Artemis's client waits 30 s for each response, and meanwhile notices neither a DISCONNECT nor the closed socket. So the
//! DISCONNECT is accompanied by a response to any pending call, and is delayed while the next call may be on its way.

use std::time::Duration;

use hind_model::time::Instant;

/// How long after its last call another one is expected from a client that has a session.
const GRACE_WITH_SESSION: Duration = Duration::from_millis(200);
/// The same for a client without a session. It is reconnecting, and on a busy machine its next call can take a second.
const GRACE_WITHOUT_SESSION: Duration = Duration::from_millis(1_500);

/// Whether the broker is about to disconnect the client, and when.
#[derive(Debug)]
pub(crate) struct Closing {
    /// The time of the client's last call, or of its connecting.
    last_call: Instant,
    at: Option<Instant>,
}

impl Closing {
    /// The state of a new connection.
    pub fn new(now: Instant) -> Self {
        Self {
            last_call: now,
            at: None,
        }
    }

    /// Records a call on channel 1.
    pub fn record_call(&mut self, now: Instant) {
        self.last_call = now;
    }

    /// Schedules the disconnect.
    pub fn begin(&mut self, has_session: bool) {
        let grace = if has_session {
            GRACE_WITH_SESSION
        } else {
            GRACE_WITHOUT_SESSION
        };
        self.at.get_or_insert(self.last_call.after(grace));
    }

    /// Whether the disconnect is scheduled. The client's next call then triggers it.
    pub fn has_begun(&self) -> bool {
        self.at.is_some()
    }

    /// When the client is disconnected at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        self.at
    }

    /// Whether the deadline has passed.
    pub fn is_due(&self, now: Instant) -> bool {
        self.at.is_some_and(|at| at <= now)
    }
}
