// SPDX-License-Identifier: Apache-2.0
//! What a node stores about other brokers: the queues of message groups, deleted retained messages, unfinished scale-downs,
//! and the connectors, bridges and stamps that management has created. FORMAT.md, "Cluster entries".

use std::ops::Bound;
use std::sync::Arc;

use hind_model::id::SettingId;
use hind_model::ordered::OrderedMap;

use crate::journal::Liveness;
use crate::journal::record::{ClusterEntry, Key, Record, Row, RowKey, Table};

/// The memory of an entry beside its texts, in bytes.
const OVERHEAD: usize = 256;

/// About how much memory an entry with these texts takes, in bytes.
pub(crate) fn weight(key: &str, value: &str) -> usize {
    OVERHEAD + key.len() + value.len()
}

/// The [`weight`] of an entry.
pub(crate) fn weight_of(entry: &ClusterEntry) -> usize {
    let (key, value) = entry.texts();
    let lists = match &*entry.row {
        Row::ReceivedSend(it) => size_of_val(&*it.copies),
        _ => 0,
    };
    weight(&key, &value) + lists
}

/// The entries of every [`Table`].
#[derive(Debug, Default)]
pub(crate) struct ClusterEntries([Entries; Table::ALL.len()]);

impl ClusterEntries {
    /// The entries of one table.
    pub fn of(&self, table: Table) -> &Entries {
        &self.0[table as usize]
    }

    /// The rows of one table, oldest first.
    pub fn rows(&self, table: Table) -> impl Iterator<Item = &Row> {
        self.of(table).after(0).map(|it| &*it.row)
    }

    /// The entry with this key.
    pub fn entry(&self, key: RowKey<'_>) -> Option<&ClusterEntry> {
        let entries = self.of(key.table());
        entries.by_id.get(entries.by_key.get(&*key.text())?)
    }

    /// The row with this key.
    pub fn row(&self, key: RowKey<'_>) -> Option<&Row> {
        Some(&self.entry(key)?.row)
    }

    /// The record that removes the entry with this key, if there is one.
    pub fn removal(&self, key: RowKey<'_>) -> Option<Record> {
        Some(Record::SettingRemoved(self.entry(key)?.id))
    }

    /// The entries of all tables.
    pub fn iter(&self) -> impl Iterator<Item = &ClusterEntry> {
        self.0.iter().flat_map(|entries| entries.by_id.values())
    }

    /// Adds an entry, unless its key has a newer one.
    pub(super) fn put(&mut self, entry: ClusterEntry, live: &mut Liveness) {
        let entries = &mut self.0[entry.table() as usize];
        let key = Arc::<str>::from(entry.row.key().text());
        if let Some(&before) = entries.by_key.get(&key) {
            if before != entry.id {
                live.dead(Key::Setting(before.min(entry.id)));
            }
            if before > entry.id {
                return;
            }
            entries.remove(before);
        }
        entries.bytes += weight_of(&entry);
        entries.by_key.insert(key, entry.id);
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
            self.by_key.remove(&*entry.row.key().text());
            self.bytes -= weight_of(&entry);
        }
    }
}

impl super::State {
    /// Describes the entries of unfinished work, of which a broker at rest has none; for the simulator.
    #[doc(hidden)]
    pub fn pending_entries(&self) -> impl Iterator<Item = String> {
        let tables = [
            Table::ScaleDowns,
            Table::SessionMoves,
            Table::SubscriptionMarks,
            Table::MirrorAcknowledgements,
            Table::MirrorTransactions,
        ];
        let rows = tables
            .into_iter()
            .flat_map(|it| self.cluster_entries.rows(it));
        rows.map(|it| format!("{it:?}"))
    }

    /// Whether this site has lost data, and has not caught up with this node of another site; for the simulator.
    #[doc(hidden)]
    pub fn is_behind(&self, node: &str) -> bool {
        let peer = self.cluster_entries.row(RowKey::PeerSite(node));
        matches!(peer, Some(Row::PeerSite(it)) if it.is_behind())
    }
}
