// SPDX-License-Identifier: Apache-2.0
//! When the log says that acknowledgements wait for a replica (A9).

use std::time::Duration;

use hind_model::time::Instant;

use crate::event::HaEvent;

/// A shorter wait is not logged. One follows every start, failback and change of the voter set.
const LOGGED_AFTER: Duration = Duration::from_secs(2);

/// Whether the active broker waits for a replica, as far as the log is concerned.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum ReplicaWait {
    #[default]
    None,
    /// It waits, and the warning is due at this time.
    Unlogged(Instant),
    Logged,
}

impl ReplicaWait {
    /// Takes the state at the end of a turn, and returns what is to be logged.
    pub fn update(&mut self, waits: bool, now: Instant) -> Option<HaEvent> {
        let (next, event) = match (*self, waits) {
            (Self::None, true) => (Self::Unlogged(now.after(LOGGED_AFTER)), None),
            (Self::Unlogged(due), true) if due <= now => {
                (Self::Logged, Some(HaEvent::AwaitsReplica))
            }
            (same, true) => (same, None),
            (Self::Logged, false) => (Self::None, Some(HaEvent::AcknowledgesAgain)),
            (_, false) => (Self::None, None),
        };
        *self = next;
        event
    }

    /// When the warning is due.
    pub fn deadline(self) -> Option<Instant> {
        match self {
            Self::Unlogged(due) => Some(due),
            Self::None | Self::Logged => None,
        }
    }
}
