// SPDX-License-Identifier: Apache-2.0
//! Settings that operators make while the broker runs. They outlive a restart, and where they name the same match as the
//! configuration they rule in its place.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{AddressId, ConnectionId, SettingId};

use super::Settings;
use crate::engine::{Engine, Turn};
use crate::management::{address_settings, security_settings};
use crate::state::State;
use crate::storage::Liveness;
use crate::storage::record::{Key, Record, SettingKind, SettingRecord};

/// So many of them at most: each is looked at where an address is made.
const SETTINGS_MAX: usize = 10_000;

/// All of them.
///
/// *Invariant*: there is one of a kind and name.
#[derive(Debug, Default)]
pub struct MadeSettings(BTreeMap<SettingId, SettingRecord>);

impl MadeSettings {
    /// What the log says of one.
    pub fn record(&self, id: SettingId) -> Option<SettingRecord> {
        self.0.get(&id).cloned()
    }

    /// The one of that name.
    pub fn named(&self, kind: SettingKind, name: &str) -> Option<&SettingRecord> {
        let mut all = self.of(kind);
        all.find(|record| *record.name == *name)
    }

    /// All of a kind, the oldest first.
    pub fn of(&self, kind: SettingKind) -> impl Iterator<Item = &SettingRecord> {
        self.0.values().filter(move |record| record.kind == kind)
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
            let made = text.and_then(|text| address_settings::parse(text).ok());
            let ruling = made.or_else(|| configured.address_settings.get(pattern).cloned());
            settings.address_settings.put(pattern, ruling);
        }
        SettingKind::Security => {
            let made = text.and_then(|text| security_settings::parse(text).ok());
            let ruling = made.or_else(|| configured.security.get(pattern).cloned());
            settings.security.put(pattern, ruling);
        }
        // The engine makes them when it has the log behind it.
        SettingKind::Divert => {}
    }
}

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
    fn ruled_by(&self, pattern: &str) -> Vec<AddressId> {
        let matches = &self.settings.address_settings;
        let addresses = self.addresses.iter();
        let ruled = addresses.filter(|address| {
            matches.rules(pattern, &self.settings.lookup_name(&address.record.name))
        });
        ruled.map(|address| address.record.id).collect()
    }
}

impl Engine {
    /// Keeps a setting, in place of one of the same kind and name. Its text has been read.
    ///
    /// # Errors
    /// There are too many.
    pub(crate) fn make_setting(
        &mut self,
        from: ConnectionId,
        (kind, name): (SettingKind, &str),
        text: String,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let known = self.state.made.named(kind, name).map(|record| record.id);
        if known.is_none() && self.state.made.0.len() >= SETTINGS_MAX {
            return Err(Refusal::LimitReached("settings made by management"));
        }
        let record = SettingRecord {
            id: known.unwrap_or_else(|| SettingId(self.new_id(turn))),
            kind,
            name: name.into(),
            text: text.into(),
        };
        self.commit(Some(from), &[Record::Setting(record)], true, turn);
        self.follow_setting(kind, name, turn);
        Ok(())
    }

    /// Forgets a setting; whether there was one of that name.
    pub(crate) fn unmake_setting(
        &mut self,
        from: ConnectionId,
        (kind, name): (SettingKind, &str),
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(id) = self.state.made.named(kind, name).map(|record| record.id) else {
            return false;
        };
        self.commit(Some(from), &[Record::SettingRemoved(id)], true, turn);
        self.follow_setting(kind, name, turn);
        true
    }

    /// Acts by what rules now.
    fn follow_setting(&mut self, kind: SettingKind, name: &str, turn: &mut Turn<'_>) {
        self.settings = self.state.settings();
        match kind {
            SettingKind::Address => {
                for id in self.state.ruled_by(name) {
                    self.keep_for_later(id, turn);
                }
            }
            SettingKind::Security => self.forget_grants(),
            SettingKind::Divert => {}
        }
    }

    /// What sessions were allowed is looked up again.
    pub(crate) fn forget_grants(&mut self) {
        let sessions = self
            .clients
            .values_mut()
            .flat_map(|of| of.sessions.values_mut());
        sessions.for_each(|session| session.forget_grant());
    }
}
