// SPDX-License-Identifier: Apache-2.0
//! The node's calls about scale-down, and its job.

use hind_model::ha::connector::Connector;

use super::Engine;
use crate::links::scale_down::has_clients;
use crate::management::facts::NodeRequest;
use crate::turn::Turn;

impl Engine {
    /// Begins to hand all messages to another node, unless that is under way or over. `first` is tried before the configured
    /// targets. [`NodeRequest::ScaledDown`] reports the end, and whether any call had `stops` set.
    pub fn scale_down(&mut self, first: Option<&Connector>, stops: bool, turn: &mut Turn<'_>) {
        self.scale_downs.begin(first, stops, turn);
    }

    /// Continues what the last run has left unfinished: this node's scale-down, and the redirects for members that have scaled down.
    pub fn restore_scale_downs(&mut self, turn: &mut Turn<'_>) {
        self.scale_downs.restore(&self.store, &self.cluster, turn);
    }

    /// Whether a scale-down is under way.
    pub fn is_scaling_down(&self) -> bool {
        self.scale_downs.is_departing()
    }

    /// Whether a scale-down is under way, and all clients but the cluster's bridges have left.
    #[doc(hidden)]
    pub fn scales_down_without_clients(&self) -> bool {
        self.is_scaling_down() && !has_clients(&self.store, &self.clients)
    }

    /// Whether a scale-down has ended, completely or not.
    pub fn has_scaled_down(&self) -> bool {
        self.scale_downs.has_departed()
    }

    /// Takes messages and runs the bridges again after a scale-down has ended.
    pub fn resume_after_scale_down(&mut self, turn: &mut Turn<'_>) {
        self.roaming.is_leaving = false;
        self.scale_downs
            .resume(&mut router!(self), &mut self.bridges, turn);
    }

    pub(super) fn continue_scale_downs(&mut self, turn: &mut Turn<'_>) {
        for node in std::mem::take(&mut self.cluster.to_forget) {
            if !self.cluster.reaches_node(&node) {
                self.scale_downs.forget(&mut router!(self), &node, turn);
                self.management.request_of_node(NodeRequest::Forget(node));
            }
        }
        let mut stuck = Vec::new();
        if let Some(end) = self.scale_downs.proceed(
            &mut router!(self),
            &mut self.bridges,
            &mut self.roaming,
            &mut stuck,
            turn,
        ) {
            self.management
                .request_of_node(NodeRequest::ScaledDown(end));
        }
        for client in stuck {
            if !self.deferred.is_leaving(client) {
                self.disconnected(client, turn);
            }
        }
    }
}
