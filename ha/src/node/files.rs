// SPDX-License-Identifier: Apache-2.0
//! Passes the reports on the configuration files between the host, the other brokers of the pair and the engine.

use std::sync::Arc;

use hind_engine::management::drift::FileReport;

use super::Node;
use crate::effect::Effects;

impl Node {
    pub(super) fn take_file_report(&mut self, report: Arc<FileReport>, effects: &mut Effects) {
        self.files = Some(report);
        self.exchange_files(effects);
    }

    /// Call it when this broker's report, a peer's report or the links may have changed.
    pub(super) fn exchange_files(&mut self, effects: &mut Effects) {
        if let (Some(replication), Some(topology)) = (&mut self.replication, self.engine.topology())
        {
            replication
                .pair_mut()
                .share_members(&topology.members, &mut effects.peers);
        }
        if let Some(own) = &self.files {
            let replication = self.replication.as_mut();
            let peers = replication.map(|it| {
                it.pair_mut()
                    .exchange_files(&own.shared, &mut effects.peers)
            });
            self.engine
                .set_file_reports(Arc::clone(own), peers.unwrap_or_default());
        }
    }
}
