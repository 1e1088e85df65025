// SPDX-License-Identifier: Apache-2.0
//! What a broker logs on SIGQUIT, where a JVM prints a thread dump.

use std::net::SocketAddr;
use std::time::Duration;

use hind_connections::connection::SharedContext;

/// One line about the broker. Takes no lock of the node, so it also works while a turn hangs.
pub(crate) fn state(
    context: &SharedContext,
    uptime: Duration,
    acceptors: &[(String, SocketAddr)],
    connections: usize,
) -> String {
    let serving = match *context.serves.borrow() {
        true => "serving clients",
        false => "not serving clients",
    };
    let turn = context.turn.running_for().map_or_else(
        || "no turn running".to_owned(),
        |running| format!("turn running for {} ms", running.as_millis()),
    );
    let acceptors: Vec<_> = acceptors
        .iter()
        .map(|(name, at)| format!("{name} at {at}"))
        .collect();
    let pair = context
        .turn
        .topology()
        .map_or_else(String::new, |topology| {
            format!(
                ", active broker {}, backup {}, other cluster nodes {}",
                topology.active.as_deref().unwrap_or("unknown"),
                topology.backup.as_deref().unwrap_or("none"),
                topology.members.len()
            )
        });
    format!(
        "node {}, up {} s, {serving}, {turn}{pair}; acceptors [{}], connections {connections}, login budget in use {} bytes",
        context.node_id.get().map_or("unknown", |id| id),
        uptime.as_secs(),
        acceptors.join(", "),
        context.login_budget.used()
    )
}
