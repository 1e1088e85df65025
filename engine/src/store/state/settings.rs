// SPDX-License-Identifier: Apache-2.0
//! Combines the configuration with the settings that operators have created at run time.

use std::sync::Arc;

use hind_model::address::settings::AddressSettings;
use hind_model::id::{AddressId, SettingId};
use hind_model::ordered::OrderedMap;
use hind_model::settings::ClusterSettings;
use hind_model::settings::matches::MatchSet;
use hind_model::site::mirror::is_mirror_queue;

use super::State;
use super::cluster_entries::ClusterEntries;
use crate::additions::Additions;
use crate::address::histories::HistoryLink;
use crate::journal::Liveness;
use crate::journal::record::{
    ClusterEntry, Key, Row, RowKey, SettingKind, SettingRecord, Table, level_2,
};
use crate::settings::reload::Reloadable;
use crate::settings::store_and_forward::{KEPT, is_store_and_forward};
use crate::settings::{ClusteredSettings, Settings, address_json, security_json};

/// One merged value for all addresses that have the same matches.
#[derive(Debug, Default)]
pub(super) struct MergedSettings {
    by_matches: OrderedMap<MatchSet, Arc<AddressSettings>>,
}

impl MergedSettings {
    /// The cache starts again at this size. Addresses keep the values that they have.
    const ENTRIES_MAX: usize = 16_384;

    /// The settings of an address. `settings` must be the same in every call.
    pub fn of(&mut self, settings: &ClusteredSettings, address: &str) -> Arc<AddressSettings> {
        if is_store_and_forward(settings, address) || is_mirror_queue(address) || address == KEPT {
            return State::merged_settings_of(settings, address);
        }
        if self.by_matches.len() >= Self::ENTRIES_MAX {
            self.by_matches.clear();
        }
        let name = settings.lookup_name(address);
        let merged = self
            .by_matches
            .entry(settings.address_settings.set_of(&name));
        Arc::clone(merged.or_insert_with(|| State::merged_settings_of(settings, address)))
    }
}

impl State {
    /// The security settings, connectors and bridges that management has created, oldest first. A connector or a bridge is a
    /// security setting with a reserved name, as the data tools have listed it since format level 2.
    #[doc(hidden)]
    pub fn listed_security_settings(&self) -> Vec<SettingRecord> {
        let tables = [Table::Connectors, Table::Bridges].map(|it| self.cluster_entries.of(it));
        let entries = tables.into_iter().flat_map(|entries| entries.after(0));
        let settings = self.made.of(SettingKind::Security).cloned();
        let mut all = Vec::from_iter(settings.chain(entries.map(level_2::setting_of)));
        all.sort_by_key(|record| record.id);
        all
    }

    /// Adds or replaces a run-time setting.
    pub(super) fn apply_setting(&mut self, record: &SettingRecord) {
        self.made.0.insert(record.id, record.clone());
        self.put_override(record.kind, &record.name, Some(&record.text));
    }

    /// Removes a cluster entry, or a run-time setting so that the configured one applies again.
    pub(super) fn apply_setting_removed(&mut self, id: SettingId, live: &mut Liveness) {
        if let Some(record) = self.made.0.remove(&id) {
            self.put_override(record.kind, &record.name, None);
        }
        let entry = self.cluster_entries.get(id);
        let stamps = entry
            .filter(|it| matches!(it.table(), Table::Stamps | Table::PreservedCounts))
            .cloned();
        self.cluster_entries.remove(id);
        if let Some(stamps) = stamps {
            self.apply_stamps(&stamps);
        }
        live.dead(Key::Setting(id));
    }

    /// Applies the address settings again whose [`Additions`] an entry has added or removed. Compaction may
    /// move the two records past each other.
    pub(super) fn apply_stamps(&mut self, entry: &ClusterEntry) {
        if let Row::Stamps { pattern, .. } | Row::PreservedCount { pattern, .. } = &*entry.row
            && let Some(setting) = self.made.named(SettingKind::Address, pattern)
        {
            let text = Arc::clone(&setting.text);
            self.put_override(SettingKind::Address, pattern, Some(&text));
        }
    }

    /// Overrides the setting of a match; `None` restores the configured one, if there is one.
    fn put_override(&mut self, kind: SettingKind, pattern: &str, text: Option<&str>) {
        override_setting(
            &mut Arc::make_mut(&mut self.settings).base,
            &self.configured,
            stored_additions(&self.cluster_entries, pattern),
            kind,
            pattern,
            text,
        );
        if kind == SettingKind::Address {
            self.invalidate_address_settings();
        }
    }

    /// The settings as they would be with this run-time setting of a match, or without one.
    pub(crate) fn settings_with(
        &self,
        kind: SettingKind,
        pattern: &str,
        text: Option<&str>,
        additions: Additions,
    ) -> ClusteredSettings {
        let mut settings = ClusteredSettings::clone(&self.settings);
        override_setting(
            &mut settings.base,
            &self.configured,
            additions,
            kind,
            pattern,
            text,
        );
        settings
    }

    /// Applies all run-time settings over the configuration. The caller then merges each address's settings again.
    pub(super) fn apply_overrides(&mut self) {
        let settings = &mut Arc::make_mut(&mut self.settings).base;
        for record in self.made.0.values() {
            override_setting(
                settings,
                &self.configured,
                stored_additions(&self.cluster_entries, &record.name),
                record.kind,
                &record.name,
                Some(&record.text),
            );
        }
    }

    /// Starts to merge the settings of all addresses again. Beyond the first thousand, that takes further calls of
    /// [`State::refresh_address_settings`].
    fn invalidate_address_settings(&mut self) {
        const AT_ONCE: u64 = 8_192;
        self.merged_settings = MergedSettings::default();
        self.stale_after = Some(AddressId(0));
        let left = self.work.allow(AT_ONCE.min(self.work.budget()));
        self.refresh_address_settings();
        self.work.allow(left);
    }

    /// Updates addresses that have outdated settings. Returns false if the work budget ended first.
    pub(crate) fn refresh_address_settings(&mut self) -> bool {
        while let Some(after) = self.stale_after {
            if self.work.is_exhausted() {
                return false;
            }
            self.stale_after = self.addresses.next_after(after).map(|it| it.record.id);
            if let Some(id) = self.stale_after {
                self.refresh_settings_of(id);
            }
        }
        true
    }

    /// Updates the settings of one address.
    pub(crate) fn refresh_settings_of(&mut self, id: AddressId) {
        // Matching the name against the patterns, and merging what matches.
        self.work.spend(8);
        if let Some(address) = self.addresses.get_mut(id) {
            address.history = HistoryLink::Unknown;
            address.settings = self
                .merged_settings
                .of(&self.settings, &address.record.name);
        }
    }

    /// Takes the reloadable cluster settings for the next [`State::configure`].
    pub(crate) fn configure_cluster(&mut self, reloaded: ClusterSettings) {
        let cluster = &mut Arc::make_mut(&mut self.configured).cluster;
        cluster.bridges = reloaded.bridges;
        cluster.connectors = reloaded.connectors;
        cluster.discovery_groups = reloaded.discovery_groups;
    }

    /// Applies a reloaded configuration. Run-time settings still override those of the same match. Returns the previous
    /// configuration.
    pub(crate) fn configure(&mut self, reloaded: Reloadable) -> Arc<ClusteredSettings> {
        let before = Arc::clone(&self.configured);
        reloaded.apply_to(&mut Arc::make_mut(&mut self.configured).base);
        self.settings = Arc::clone(&self.configured);
        self.apply_overrides();
        self.invalidate_address_settings();
        before
    }
}

fn stored_additions(entries: &ClusterEntries, pattern: &str) -> Additions {
    let mut stored = match entries.row(RowKey::Stamps(pattern)) {
        Some(Row::Stamps { additions, .. }) => *additions,
        _ => Additions::default(),
    };
    stored.preserves_count = match entries.row(RowKey::PreservedCount(pattern)) {
        Some(Row::PreservedCount { is_on, .. }) => Some(*is_on),
        _ => None,
    };
    stored
}

/// Overrides the setting of a match; `None` restores the configured one, if there is one. A text that cannot be parsed, because
/// a later version wrote it, counts as `None`.
fn override_setting(
    settings: &mut Settings,
    configured: &Settings,
    stored: Additions,
    kind: SettingKind,
    pattern: &str,
    text: Option<&str>,
) {
    match kind {
        SettingKind::Address => {
            let runtime = text.and_then(|text| address_json::parse(text).ok());
            let of_file = Additions::of_match(&configured.address_settings, pattern);
            let mut additions = if runtime.is_some() { stored } else { of_file };
            // A tool that does not know the history settings must not end a history.
            additions.history = additions.history.or(of_file.history);
            additions.put(&mut settings.address_settings, pattern);
            let effective = runtime.or_else(|| configured.address_settings.get(pattern).cloned());
            settings.address_settings.put(pattern, effective);
        }
        SettingKind::Security => {
            let runtime = text.and_then(|text| security_json::parse(text).ok());
            let effective = runtime.or_else(|| configured.security.get(pattern).cloned());
            settings.security.put(pattern, effective);
        }
        // The router deploys diverts after recovery.
        SettingKind::Divert => {}
    }
}
