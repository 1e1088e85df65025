// SPDX-License-Identifier: Apache-2.0
//! Settings that operators make while the broker runs. They outlive a restart, and where they name the same match as the
//! configuration they rule in its place.

use std::collections::BTreeMap;

use hind_model::id::SettingId;

use crate::storage::record::{SettingKind, SettingRecord};

/// All of them.
///
/// *Invariant*: there is one of a kind and name.
#[derive(Debug, Default)]
pub struct MadeSettings(pub(crate) BTreeMap<SettingId, SettingRecord>);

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
