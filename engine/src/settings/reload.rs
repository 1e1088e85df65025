// SPDX-License-Identifier: Apache-2.0
//! The settings that a configuration reload can change (manual, chapter Configuration Reload).

use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::security::permissions::Permissions;
use hind_model::settings::{AcceptorFacts, DivertDeployment, Matches};

use super::{AddressDeployment, Settings};
use crate::audit::Audit;

/// The part of [`Settings`] that a reload applies. The rest takes effect at a restart.
#[derive(Clone, PartialEq, Debug)]
pub struct Reloadable {
    /// Addresses and queues that must exist.
    pub addresses: Vec<AddressDeployment>,
    /// The configured diverts.
    pub diverts: Vec<DivertDeployment>,
    /// Address settings per match.
    pub address_settings: Matches<AddressSettingsOverrides>,
    /// Permissions per match.
    pub security: Matches<Permissions>,
    /// The enabled audit loggers.
    pub audit: Audit,
    /// What management shows of the acceptors.
    pub acceptors: Vec<AcceptorFacts>,
}

impl From<Settings> for Reloadable {
    fn from(settings: Settings) -> Self {
        Self {
            addresses: settings.addresses,
            diverts: settings.diverts,
            address_settings: settings.address_settings,
            security: settings.security,
            audit: settings.audit,
            acceptors: settings.management.acceptors,
        }
    }
}

impl Reloadable {
    pub(crate) fn apply_to(self, settings: &mut Settings) {
        settings.addresses = self.addresses;
        settings.diverts = self.diverts;
        settings.address_settings = self.address_settings;
        settings.security = self.security;
        settings.audit = self.audit;
        settings.management.acceptors = self.acceptors;
    }
}
