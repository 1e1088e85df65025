// SPDX-License-Identifier: Apache-2.0
//! Watches the disk operations: logs one that stalls, reports waits to a replicated node, and carries out its withdrawal.

use std::sync::Arc;
use std::time::Duration;

use hind_connections::connection::SharedContext;
use hind_ha::input::Input;
use hind_logging::catalogue::disks;
use hind_logging::line::Line;
use hind_startup::disks::Disks;
use hind_startup::withdrawals;

use super::Supervisor;

/// Samples the disk operations until the broker ends.
pub(crate) async fn watch(disks: Arc<Disks>, context: Arc<SharedContext>) {
    let is_replicated = context.peers.is_configured();
    let longest = Duration::from_millis(if is_replicated { 250 } else { 1_000 });
    let period = (disks.stall_timeout / 10).clamp(Duration::from_millis(10), longest);
    let (mut was_waiting, mut stall) = (false, None);
    loop {
        tokio::time::sleep(period).await;
        let wait = disks.activity.sample(period);
        if is_replicated && (wait.is_some() || was_waiting) {
            let waited = wait.map_or(Duration::ZERO, |it| it.age);
            context.turn.submit(Input::DiskWait(waited));
        }
        was_waiting = wait.is_some();
        let stalled = disks.stalled();
        match (std::mem::replace(&mut stall, stalled), stalled) {
            (None, Some(wait)) => disks::STALLED.log(format!(
                "An operation on {} has not finished in {:.1} s. Clients that need it wait. Check the disk.",
                disks.describe(wait.place),
                wait.age.as_secs_f64()
            )),
            (Some(wait), None) => Line::server_info(format!(
                "The stalled operation on {} has finished after {:.1} s",
                disks.describe(wait.place),
                wait.age.as_secs_f64()
            ))
            .log(),
            _ => {}
        }
    }
}

impl Supervisor {
    /// Leaves to the other brokers what a process that has died would leave. The acceptors are closed already.
    pub(super) async fn withdraw(&mut self) {
        self.arbiter = None;
        self.is_scaling_down = false;
        self.context.peers.stop_dialing();
        self.monitor.set_withdrawn();
        self.publish_acceptors();
        if let Some(address) = &self.context.turn.pair_address {
            withdrawals::record(address);
        }
        self.coordinators.end().await;
    }
}
