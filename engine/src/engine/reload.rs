// SPDX-License-Identifier: Apache-2.0
//! Applies a changed configuration at run time (manual, chapter Configuration Reload).

use std::sync::Arc;

use hind_model::settings::ClusterSettings;

use super::Engine;
use crate::management::drift::{FileReport, PeerFiles};
use crate::notice::Notice;
use crate::settings::reload::Reloadable;
use crate::turn::Turn;

impl Engine {
    /// Records the state of this broker's files and of its peers' files, for management.
    #[doc(hidden)]
    pub fn set_file_reports(&mut self, own: Arc<FileReport>, peers: Vec<PeerFiles>) {
        self.management.drift.files = Some(own);
        self.management.drift.peers = peers;
    }

    /// Takes the Core bridges, connectors and discovery groups for the next [`Engine::configure`] or [`Engine::reconfigure`].
    pub fn configure_cluster(&mut self, anew: ClusterSettings) {
        self.store.state_mut().configure_cluster(anew);
    }

    /// Stores a new configuration for when the node becomes active. Creates and deletes nothing.
    pub fn configure(&mut self, anew: Reloadable) {
        self.store.state_mut().configure(anew);
    }

    /// Applies a new configuration as a restart would: creates the new resources, and deletes the removed ones if their
    /// address settings allow it.
    pub fn reconfigure(&mut self, anew: Reloadable, turn: &mut Turn<'_>) {
        turn.notices.push(Notice::Reconfiguring);
        let before = self.store.state_mut().configure(anew);
        self.management
            .drift
            .note_reload(&before, self.store.state(), turn);
        self.management
            .reopen_changed_acceptors(self.store.settings(), &before.management.acceptors);
        self.clients.review_permissions(&self.store);
        self.consumers.acknowledgement_checks.review(&self.store);
        self.deploy_mirrors(turn);
        self.deploy_bridges(turn);
        self.deployment.redeploy_all(&mut router!(self), turn);
    }
}
