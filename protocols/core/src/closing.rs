// SPDX-License-Identifier: Apache-2.0
//! When the broker disconnects a client, so that none of its calls is left without a reply.
//!
//! A client that comes back makes several calls on channel 1, one after the other: is this the right broker, does it still
//! have this session, create another one. Artemis's clients wait 30 s for each answer, and hear neither a farewell nor the end
//! of the connection meanwhile. So the farewell comes with an answer to whatever may be under way, and a moment later if
//! the next call may just be on its way.

use std::time::Duration;

use hind_model::time::Instant;

/// After so long without a call none is expected of a client that has a session.
const MOMENT: Duration = Duration::from_millis(200);
/// One without is coming back: it asks in a moment, or in a second if its machine has much to do.
const ARRIVAL: Duration = Duration::from_millis(1_500);

/// Whether the broker is about to disconnect the client, and when.
#[derive(Debug)]
pub(crate) struct Closing {
    /// When it last called, or came.
    called: Instant,
    at: Option<Instant>,
}

impl Closing {
    /// A client comes.
    pub fn new(now: Instant) -> Self {
        Self {
            called: now,
            at: None,
        }
    }

    /// It calls.
    pub fn called(&mut self, now: Instant) {
        self.called = now;
    }

    /// It is to go.
    pub fn begin(&mut self, has_session: bool) {
        let moment = if has_session { MOMENT } else { ARRIVAL };
        self.at.get_or_insert(self.called.after(moment));
    }

    /// Whether it is to go as soon as it calls.
    pub fn has_begun(&self) -> bool {
        self.at.is_some()
    }

    /// When it is told to go at the latest.
    pub fn deadline(&self) -> Option<Instant> {
        self.at
    }

    /// Whether it is to be told now.
    pub fn is_due(&self, now: Instant) -> bool {
        self.at.is_some_and(|at| at <= now)
    }
}
