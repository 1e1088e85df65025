// SPDX-License-Identifier: Apache-2.0
//! Decides which events of a bridge are logged, so that a failure that repeats is logged once.

use std::time::Duration;

use crate::notice::bridge::BridgeEvent;

/// A connection that has lasted this long has ended a series of failures.
pub(super) const STABLE_AFTER: Duration = Duration::from_secs(10);

/// The most distinct failures that are logged between two stable connections.
const FAILURES_MAX: usize = 8;

/// The failures that were logged since the last stable connection.
#[derive(Debug, Default)]
pub(super) struct FailureLog {
    failures: Vec<BridgeEvent>,
    /// The connections that were lost before they became stable.
    unstable: u32,
}

impl FailureLog {
    /// Whether a failure is new, and is to be logged.
    pub fn is_new(&mut self, failure: &BridgeEvent) -> bool {
        let mut failure = failure.clone();
        // A broker's refusal may name the client's port, which differs for each attempt.
        if let BridgeEvent::Unreachable { reason, .. } = &mut failure {
            reason.retain(|it| !it.is_ascii_digit());
        }
        let is_new = self.failures.len() < FAILURES_MAX && !self.failures.contains(&failure);
        if is_new {
            self.failures.push(failure);
        }
        is_new
    }

    /// Whether connections keep breaking at once, so that the next one is logged only when it is stable.
    pub fn is_flapping(&self) -> bool {
        self.unstable >= 3
    }

    /// Whether the loss of a connection that has lasted this long is to be logged.
    pub fn lost(&mut self, lasted: Duration) -> bool {
        if lasted >= STABLE_AFTER {
            *self = Self::default();
            return true;
        }
        let was_logged = !self.is_flapping();
        self.unstable = self.unstable.saturating_add(1);
        was_logged
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusals_that_differ_only_in_a_port_are_logged_once() {
        let mut log = FailureLog::default();
        let refusals = [
            ("a:1", "from h:40001"),
            ("a:1", "from h:40002"),
            ("a:2", "from h:40003"),
            ("a:1", "reset"),
        ];
        let are_new = refusals.map(|(address, reason)| {
            log.is_new(&BridgeEvent::Unreachable {
                address: address.into(),
                reason: reason.to_owned(),
                is_harmless: false,
            })
        });
        assert_eq!(are_new, [true, false, true, true]);
    }
}
