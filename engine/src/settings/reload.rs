// SPDX-License-Identifier: Apache-2.0
//! The configuration says something else while the broker runs (manual, chapter Configuration Reload).

use std::sync::Arc;

use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::security::permissions::Permissions;

use super::{AddressDeployment, Settings};
use crate::address::divert::{DivertDeployment, Diverts};
use crate::audit::Audit;
use crate::engine::{Engine, Turn};
use crate::management::facts::AcceptorFacts;
use crate::notice::Notice;
use crate::state::State;
use hind_model::settings::Matches;

/// What counts as soon as the configuration says it; everything else of [`Settings`] waits for a restart.
#[derive(Clone, PartialEq, Debug)]
pub struct Reloadable {
    /// Addresses and queues that must exist.
    pub addresses: Vec<AddressDeployment>,
    /// Where messages go beside the address they are sent to, or instead.
    pub diverts: Vec<DivertDeployment>,
    /// What was written per match.
    pub address_settings: Matches<AddressSettingsOverrides>,
    /// Permissions per match.
    pub security: Matches<Permissions>,
    /// What the audit log is told.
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
    fn apply_to(self, settings: &mut Settings) {
        settings.addresses = self.addresses;
        settings.diverts = self.diverts;
        settings.address_settings = self.address_settings;
        settings.security = self.security;
        settings.audit = self.audit;
        settings.management.acceptors = self.acceptors;
    }
}

impl State {
    /// This is configured now. What operators have made goes on ruling where it names the same match.
    fn configure(&mut self, anew: Reloadable) {
        anew.apply_to(Arc::make_mut(&mut self.configured));
        self.settings = Arc::clone(&self.configured);
        self.let_made_rule();
        for id in self.addresses.ids() {
            if let Some(address) = self.addresses.get_mut(id) {
                address.settings = Self::settings_of(&self.settings, &address.record.name);
            }
        }
    }
}

impl Engine {
    /// Takes what is configured now for when the node serves: nothing is made or deleted.
    pub fn configure(&mut self, anew: Reloadable) {
        self.state.configure(anew);
        self.settings = self.state.settings();
    }

    /// Acts by what is configured now, as a restart would: what is new is made, and what is gone goes if its address
    /// settings say so.
    pub fn reconfigure(&mut self, anew: Reloadable, turn: &mut Turn<'_>) {
        turn.notices.push(Notice::Reconfiguring);
        let before = Arc::clone(&self.settings);
        self.configure(anew);
        // One that is written otherwise now is another one, and open.
        let (before, now) = (
            &before.management.acceptors,
            &self.settings.management.acceptors,
        );
        let is_there = |name: &Arc<str>| {
            let mut same = before.iter().filter(|it| it.name == *name);
            same.any(|it| now.contains(it))
        };
        self.management.stopped_acceptors.retain(is_there);
        self.forget_grants();
        // They are in no log, and are all made again.
        self.diverts = Diverts::new(self.settings.wildcard);
        for id in self.state.addresses.ids() {
            if let Some(address) = self.state.addresses.get_mut(id) {
                address.configured = false;
            }
        }
        for id in self.state.queues.ids() {
            if let Some(queue) = self.state.queues.get_mut(id) {
                queue.configured = false;
            }
        }
        self.deploy_all(turn);
        turn.notices.push(Notice::Reconfigured);
    }
}
