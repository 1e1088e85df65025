// SPDX-License-Identifier: Apache-2.0
//! The settings of an instance that `hind restore --trial` has filled: they name nothing outside it.

use hind_model::ha::cluster::Cluster;
use hind_model::ha::policy::HaPolicy;
use hind_model::settings::ClusterSettings;
use hind_model::site::SiteSettings;

use crate::broker::colocated::Colocation;
use crate::broker::journal::Paths;
use crate::broker::listings::Listings;
use crate::settings::Settings;

impl Settings {
    /// The journal directory of a trial, relative to its instance. The configured one may be another broker's.
    #[doc(hidden)]
    pub const TRIAL_JOURNAL: &str = "data/journal";

    /// The name of the original broker, if these are the settings of a trial.
    #[doc(hidden)]
    #[must_use]
    pub fn trial_of(&self) -> Option<&str> {
        self.trial_of.as_deref()
    }

    /// Removes everything by which a trial of the broker `original` could reach another broker or its files.
    #[doc(hidden)]
    pub fn isolate(&mut self, original: &str) {
        self.trial_of = Some(original.to_owned());
        self.persistence_enabled = true;
        self.paths = Paths {
            bindings: "data/bindings".to_owned(),
            journal: Self::TRIAL_JOURNAL.to_owned(),
            lock: None,
            large_messages: "data/large-messages".to_owned(),
            paging: "data/paging".to_owned(),
            create_bindings: true,
            create_journal: true,
        };
        self.ha_policy = HaPolicy::PrimaryOnly;
        self.colocation = Colocation::None;
        self.cluster = Cluster::default();
        self.listings = Listings::default();
        self.sites = SiteSettings::default();
        // The connectors stay for the bridges that management has stored. The dialer refuses them.
        self.forwarding = ClusterSettings {
            user: None,
            connections: Vec::new(),
            bridges: Vec::new(),
            discovery_groups: Vec::new(),
            broadcast_groups: Vec::new(),
            grouping: None,
            scale_down: None,
            ..self.forwarding.clone()
        };
        self.connectors.clear();
        self.lock_coordinators.clear();
        self.connection_routers.clear();
        self.network_check = None;
        self.trace_export = None;
        for acceptor in &mut self.acceptors {
            acceptor.lock_coordinator = None;
            acceptor.parameters.retain(|it| it.name != "router");
        }
    }
}
