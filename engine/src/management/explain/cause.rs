// SPDX-License-Identifier: Apache-2.0
//! The causes that an explanation can name, in the order in which it names them.

use Class::{Blocked, Broker, Loss, Routine, Stuck, Waiting};

/// What a cause means for the list of all that needs attention, which has this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Class {
    /// It is listed once, and not for each queue.
    Broker,
    /// Producers cannot send.
    Blocked,
    /// Messages wait although they should move.
    Stuck,
    /// Messages have gone missing.
    Loss,
    /// Messages wait for a consumer.
    Waiting,
    /// It was configured that way, and is not listed.
    Routine,
}

/// A cause precedes those that it can bring about.
const CAUSES: &[(&str, Class)] = &[
    ("standby", Broker),
    ("suspended", Broker),
    ("min-in-sync", Broker),
    ("disk-full", Broker),
    ("mirror-catching-up", Broker),
    ("certificate-expired", Broker),
    ("certificate-not-yet-valid", Broker),
    ("paused", Stuck),
    ("mirror-paused", Waiting),
    ("mirror-sync", Blocked),
    ("address-blocked", Blocked),
    ("address-full", Blocked),
    ("disabled", Blocked),
    ("rate-limited", Blocked),
    ("connection-limit", Blocked),
    ("session-limit", Blocked),
    ("login-unavailable", Blocked),
    ("login-ended", Blocked),
    ("login-refused", Blocked),
    ("client-id-conflict", Blocked),
    ("not-owner", Blocked),
    ("logins-throttled", Blocked),
    ("connections-refused", Blocked),
    ("max-consumers", Routine),
    ("permission-denied", Broker),
    ("cluster-credentials", Broker),
    ("site-disconnected", Broker),
    ("reload-failed", Broker),
    ("edit-hidden", Broker),
    ("users-differ", Broker),
    ("site-stopped", Routine),
    ("bridge-stopped", Stuck),
    ("bridge-paused", Stuck),
    ("bridge-disconnected", Stuck),
    ("bridge-refused", Stuck),
    ("bridge-blocked", Stuck),
    ("node-unknown", Stuck),
    ("link-down", Stuck),
    ("link-failed", Stuck),
    ("link-refused", Stuck),
    ("mirror-stalled", Stuck),
    ("mirror-differs", Loss),
    ("mirror-left-to-other-site", Stuck),
    ("mirror-standby", Routine),
    ("federation-orphan", Stuck),
    ("load-balancing", Stuck),
    ("redistribution-off", Stuck),
    ("redistribution-delay", Stuck),
    ("similar-name", Stuck),
    ("wrong-routing-type", Loss),
    ("slow-consumer", Waiting),
    ("request-refused", Waiting),
    ("tls-failed", Waiting),
    ("wrong-protocol", Waiting),
    ("handshake-timeout", Waiting),
    ("protocol-error", Waiting),
    ("client-timeout", Waiting),
    ("client-error", Waiting),
    ("certificate-expiring", Waiting),
    ("destination-refused", Routine),
    ("closed-by-broker", Routine),
    ("connection-lost", Routine),
    ("session-offline", Waiting),
    ("dead-lettered", Loss),
    ("redelivery-loop", Loss),
    ("consumers-before-dispatch", Stuck),
    ("group-rebalance", Stuck),
    ("consumer-stopped", Stuck),
    ("exclusive-pinned", Stuck),
    ("group-pinned", Stuck),
    ("missing-role", Stuck),
    ("selector-mismatch", Stuck),
    ("no-credit", Stuck),
    ("unacknowledged", Stuck),
    ("prepared-transaction", Stuck),
    ("open-transaction", Stuck),
    ("purge-on-no-consumers", Routine),
    ("diverted", Routine),
    ("filter-mismatch", Routine),
    ("stream-lag", Loss),
    ("auto-deleted", Loss),
    ("producer-clock", Loss),
    ("expired", Loss),
    ("dropped", Loss),
    ("refused", Loss),
    ("duplicate", Loss),
    ("no-consumer", Waiting),
    ("unrouted", Loss),
    ("replaced", Routine),
    ("redelivery-delay", Routine),
    ("scheduled", Routine),
    ("missing", Routine),
];

/// A cause's place in the order, and its class. `None` for one that only a newer node knows.
pub(super) fn rank(cause: &str) -> Option<(usize, Class)> {
    let place = CAUSES.iter().position(|(name, _)| *name == cause)?;
    Some((place, CAUSES[place].1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_guide_describes_every_cause() {
        let guide = include_str!("../../../../docs/guides/why.md");
        for (cause, _) in CAUSES {
            assert!(guide.contains(&format!("\n| `{cause}` |")), "{cause}");
        }
    }
}
