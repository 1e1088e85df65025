// SPDX-License-Identifier: Apache-2.0
//! Combines the configuration with the settings that operators have created at run time.

use std::sync::Arc;

use hind_model::id::{AddressId, SettingId};

use super::State;
use crate::settings::reload::Reloadable;
use crate::settings::{Settings, address_json, security_json};
use crate::storage::Liveness;
use crate::storage::record::{Key, SettingKind, SettingRecord};

impl State {
    /// Something has been set, or set anew.
    pub(crate) fn apply_setting(&mut self, record: &SettingRecord) {
        self.made.0.insert(record.id, record.clone());
        self.rule(record.kind, &record.name, Some(&record.text));
    }

    /// What the configuration says counts again.
    pub(crate) fn apply_setting_removed(&mut self, id: SettingId, live: &mut Liveness) {
        if let Some(record) = self.made.0.remove(&id) {
            self.rule(record.kind, &record.name, None);
        }
        live.dead(Key::Setting(id));
    }

    /// Lets a setting rule; `None`: that of the configuration, if it has one.
    fn rule(&mut self, kind: SettingKind, pattern: &str, text: Option<&str>) {
        override_setting(
            Arc::make_mut(&mut self.settings),
            &self.configured,
            kind,
            pattern,
            text,
        );
        if kind == SettingKind::Address {
            self.merge_settings_anew(pattern);
        }
    }

    /// Lets everything that has been made rule over what is configured. What addresses have of it is still to be merged.
    pub(super) fn let_made_rule(&mut self) {
        let settings = Arc::make_mut(&mut self.settings);
        for record in self.made.0.values() {
            override_setting(
                settings,
                &self.configured,
                record.kind,
                &record.name,
                Some(&record.text),
            );
        }
    }

    fn merge_settings_anew(&mut self, pattern: &str) {
        for id in self.ruled_by(pattern) {
            if let Some(address) = self.addresses.get_mut(id) {
                address.settings = Self::settings_of(&self.settings, &address.record.name);
            }
        }
    }

    /// Addresses that a match of the address settings is about.
    pub(crate) fn ruled_by(&self, pattern: &str) -> Vec<AddressId> {
        let matches = &self.settings.address_settings;
        let addresses = self.addresses.iter();
        let ruled = addresses.filter(|address| {
            matches.rules(pattern, &self.settings.lookup_name(&address.record.name))
        });
        ruled.map(|address| address.record.id).collect()
    }
}

impl State {
    /// This is configured now. What operators have made goes on ruling where it names the same match.
    pub(crate) fn configure(&mut self, anew: Reloadable) {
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

/// Lets a setting rule; `None`: that of the configuration, if it has one. What cannot be read, because a later version
/// has written it, changes nothing.
fn override_setting(
    settings: &mut Settings,
    configured: &Settings,
    kind: SettingKind,
    pattern: &str,
    text: Option<&str>,
) {
    match kind {
        SettingKind::Address => {
            let made = text.and_then(|text| address_json::parse(text).ok());
            let ruling = made.or_else(|| configured.address_settings.get(pattern).cloned());
            settings.address_settings.put(pattern, ruling);
        }
        SettingKind::Security => {
            let made = text.and_then(|text| security_json::parse(text).ok());
            let ruling = made.or_else(|| configured.security.get(pattern).cloned());
            settings.security.put(pattern, ruling);
        }
        // The engine makes them when it has the log behind it.
        SettingKind::Divert => {}
    }
}
