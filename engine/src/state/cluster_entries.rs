// SPDX-License-Identifier: Apache-2.0
//! What a node stores about other brokers: the queues of message groups, deleted retained messages, unfinished scale-downs,
//! and the connectors, bridges and stamps that management has created. FORMAT.md, "Cluster entries".

use std::ops::Bound;
use std::sync::Arc;

use hind_model::id::SettingId;
use hind_model::ordered::OrderedMap;

use crate::storage::Liveness;
use crate::storage::record::{ClusterEntry, Key, Table};

/// The memory of an entry beside its texts, in bytes.
const OVERHEAD: usize = 256;

/// About how much memory an entry with these texts takes, in bytes.
pub(crate) fn weight(key: &str, value: &str) -> usize {
    OVERHEAD + key.len() + value.len()
}

/// The entries of every [`Table`].
#[derive(Debug, Default)]
pub(crate) struct ClusterEntries([Entries; Table::ALL.len()]);

impl ClusterEntries {
    /// The entries of one table.
    pub fn of(&self, table: Table) -> &Entries {
        &self.0[table as usize]
    }

    /// The entries of all tables.
    pub fn iter(&self) -> impl Iterator<Item = &ClusterEntry> {
        self.0.iter().flat_map(|entries| entries.by_id.values())
    }

    /// Adds an entry, unless its key has a newer one.
    pub(super) fn put(&mut self, entry: ClusterEntry, live: &mut Liveness) {
        let entries = &mut self.0[entry.table as usize];
        if let Some(&before) = entries.by_key.get(&entry.key) {
            if before != entry.id {
                live.dead(Key::Setting(before.min(entry.id)));
            }
            if before > entry.id {
                return;
            }
            entries.remove(before);
        }
        entries.bytes += weight(&entry.key, &entry.value);
        entries.by_key.insert(entry.key.clone(), entry.id);
        entries.by_id.insert(entry.id, entry);
    }

    pub(super) fn remove(&mut self, id: SettingId) {
        self.0.iter_mut().for_each(|entries| entries.remove(id));
    }

    pub(super) fn get(&self, id: SettingId) -> Option<&ClusterEntry> {
        self.0.iter().find_map(|entries| entries.by_id.get(&id))
    }
}

/// The entries of one table.
///
/// *Invariants*: `by_key` indexes every entry of `by_id`; `bytes` is the sum of their weights.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    by_id: OrderedMap<SettingId, ClusterEntry>,
    by_key: OrderedMap<Arc<str>, SettingId>,
    bytes: usize,
}

impl Entries {
    pub fn get(&self, key: &str) -> Option<&ClusterEntry> {
        self.by_id.get(self.by_key.get(key)?)
    }

    /// The entries with an id above `id`, oldest first.
    pub fn after(&self, id: u64) -> impl Iterator<Item = &ClusterEntry> {
        let later = (Bound::Excluded(SettingId(id)), Bound::Unbounded);
        self.by_id.range(later).map(|(_, entry)| entry)
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// The sum of their [`weight`]s.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    fn remove(&mut self, id: SettingId) {
        if let Some(entry) = self.by_id.remove(&id) {
            self.by_key.remove(&entry.key);
            self.bytes -= weight(&entry.key, &entry.value);
        }
    }
}
