// SPDX-License-Identifier: Apache-2.0
//! Settings that operators create through management. They survive a restart, and override the configured settings of the same
//! match.

use hind_model::id::SettingId;
use hind_model::ordered::OrderedMap;

use crate::journal::record::{SettingKind, SettingRecord};

/// The address settings, security settings and diverts that operators have created through management.
///
/// *Invariant*: kind and name identify a setting.
#[derive(Debug, Default)]
pub struct RuntimeSettings(pub(crate) OrderedMap<SettingId, SettingRecord>);

impl RuntimeSettings {
    /// The journal record of a setting.
    pub fn record(&self, id: SettingId) -> Option<SettingRecord> {
        self.0.get(&id).cloned()
    }

    /// The setting of that kind and name.
    pub fn named(&self, kind: SettingKind, name: &str) -> Option<&SettingRecord> {
        let mut all = self.of(kind);
        all.find(|record| *record.name == *name)
    }

    /// The settings of a kind, the oldest first.
    pub fn of(&self, kind: SettingKind) -> impl Iterator<Item = &SettingRecord> {
        self.0.values().filter(move |record| record.kind == kind)
    }
}
