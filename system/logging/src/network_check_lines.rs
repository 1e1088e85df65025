// SPDX-License-Identifier: Apache-2.0
//! The log lines of failover by network check.

use hind_ha::pair::CheckEvent;

use super::catalogue::network_check;
use super::line::Line;

/// The line for one event.
pub fn line(event: CheckEvent) -> Line {
    let info = |text: &str| Line::server_info(text.to_owned());
    match event {
        CheckEvent::Agreed => info(
            "Failover by network check is in force: a broker that loses its peer serves if its own check passes. If only \
             the link between the brokers is cut, both serve, and their journals are merged later.",
        ),
        CheckEvent::NotAgreed => network_check::FAILOVER_OFF.line(
            "Failover by network check is off: the peer has no network check, sets isolation-policy, or is an older \
             version. The policy safe applies, so the backup does not take over from a host that is dead or cut off. \
             Give both brokers the same version and a network check.",
        ),
        CheckEvent::Passed => info(
            "Network check passed after the loss of the peer: this broker serves alone unless the peer reconnects first.",
        ),
        CheckEvent::ActiveFailed => network_check::FAILED_ON_ACTIVE.line(
            "Network check failed after the loss of the backup, which may take over. This broker stops serving, and \
             rejoins its peer when the network is back; check this host's network.",
        ),
        CheckEvent::ReplicaFailed => network_check::FAILED_ON_PASSIVE.line(
            "Network check failed after the loss of the active broker. This broker does not take over, and waits for its \
             peer; check this host's network. If the peer is gone for good, run `artemis activation force`.",
        ),
    }
}
