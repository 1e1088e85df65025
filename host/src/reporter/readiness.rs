// SPDX-License-Identifier: Apache-2.0
//! Decides when a start is complete: the broker serves clients, or stands by.

use std::time::{Duration, Instant};

use hind_web::status::{Replica, Role, Status};

/// How often a report reads the status until the start is complete.
pub(super) const PERIOD_UNTIL_READY: Duration = Duration::from_millis(10);
/// A broker of a pair is passive for a moment before it becomes active, so without a peer it stands by only after this long.
const STANDS_BY_AFTER: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Readiness {
    passive_since: Option<Instant>,
}

impl Readiness {
    /// Whether the start is complete. Without a `status`, the process waits for the network.
    pub fn observe(&mut self, status: Option<&Status>, now: Instant) -> bool {
        let Some(status) = status else {
            return false;
        };
        if status.role != Role::Passive {
            self.passive_since = None;
            return status.role == Role::Active;
        }
        let has_peer = status
            .pair
            .as_ref()
            .is_some_and(|it| it.replica != Replica::Absent);
        has_peer || now >= *self.passive_since.get_or_insert(now) + STANDS_BY_AFTER
    }
}
