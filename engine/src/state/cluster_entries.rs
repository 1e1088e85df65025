// SPDX-License-Identifier: Apache-2.0
//! What a node remembers for its cluster: the queues of message groups, deleted retained messages, and unfinished scale-downs.
//! FORMAT.md, "Cluster entries".
//!
//! Each entry is stored as an unreadable security setting. Level 1 keeps and ignores such a record, whereas a new kind of record
//! would keep release 0.1.0 from opening the journal, or from following it as a backup.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use hind_model::id::SettingId;

use crate::storage::Liveness;
use crate::storage::record::{Key, Record, SettingKind, SettingRecord};

/// The memory of an entry beside its texts, in bytes.
const OVERHEAD: usize = 256;

/// The table that an entry belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Table {
    /// The key is a group id, a dot and a routing name; the value is the cluster name of the group's queue.
    Groups,
    /// The key is the address of a deleted retained message; the value is empty if a client of this node deleted it.
    Deletions,
    /// The key is the id of a node that scales down; the value is its target's address, a space, and its target's node id.
    ScaleDowns,
}

impl Table {
    /// What precedes the key in the name of a record.
    const fn prefix(self) -> &'static str {
        match self {
            Self::Groups => "\0group\0",
            Self::Deletions => "\0deleted\0",
            Self::ScaleDowns => "\0scale-down\0",
        }
    }
}

/// An entry of a [`Table`]. It replaces an entry with the same key and a lower id.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Entry {
    /// From the same sequence as message ids.
    pub id: SettingId,
    pub table: Table,
    pub key: Arc<str>,
    /// When the decision or the deletion was made, ms since 1970.
    pub time: u64,
    pub value: Arc<str>,
}

impl Entry {
    /// The record that stores it. [`Record::SettingRemoved`] removes it.
    pub fn record(&self) -> Record {
        Record::Setting(self.setting())
    }

    fn setting(&self) -> SettingRecord {
        SettingRecord {
            id: self.id,
            kind: SettingKind::Security,
            name: [self.table.prefix(), &self.key].concat().into(),
            text: format!("@{} {}", self.time, self.value).into(),
        }
    }

    /// `None` for a setting that an operator has made.
    pub(super) fn read(record: &SettingRecord) -> Option<Self> {
        let (time, value) = record.text.strip_prefix('@')?.split_once(' ')?;
        let mut tables = [Table::Groups, Table::Deletions, Table::ScaleDowns].into_iter();
        let (table, key) =
            tables.find_map(|it| Some((it, record.name.strip_prefix(it.prefix())?)))?;
        Some(Self {
            id: record.id,
            table,
            key: key.into(),
            time: time.parse().ok()?,
            value: value.into(),
        })
    }
}

/// About how much memory an entry with these texts takes, in bytes.
pub(crate) fn weight(key: &str, value: &str) -> usize {
    OVERHEAD + key.len() + value.len()
}

/// The entries of every [`Table`].
#[derive(Debug, Default)]
pub(crate) struct ClusterEntries {
    pub groups: Entries,
    pub deletions: Entries,
    pub scale_downs: Entries,
}

impl ClusterEntries {
    /// Adds an entry, unless its key has a newer one.
    pub(super) fn put(&mut self, entry: Entry, live: &mut Liveness) {
        let entries = match entry.table {
            Table::Groups => &mut self.groups,
            Table::Deletions => &mut self.deletions,
            Table::ScaleDowns => &mut self.scale_downs,
        };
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
        self.groups.remove(id);
        self.deletions.remove(id);
        self.scale_downs.remove(id);
    }

    /// The record of an entry, for compaction.
    pub(super) fn record(&self, id: SettingId) -> Option<SettingRecord> {
        let tables = [&self.groups, &self.deletions, &self.scale_downs];
        let found = tables.into_iter().find_map(|it| it.by_id.get(&id));
        found.map(Entry::setting)
    }
}

/// The entries of one table.
///
/// *Invariants*: `by_key` indexes every entry of `by_id`; `bytes` is the sum of their weights.
#[derive(Debug, Default)]
pub(crate) struct Entries {
    by_id: BTreeMap<SettingId, Entry>,
    by_key: BTreeMap<Arc<str>, SettingId>,
    bytes: usize,
}

impl Entries {
    pub fn get(&self, key: &str) -> Option<&Entry> {
        self.by_id.get(self.by_key.get(key)?)
    }

    /// The entries with an id above `id`, oldest first.
    pub fn after(&self, id: u64) -> impl Iterator<Item = &Entry> {
        let later = (Bound::Excluded(SettingId(id)), Bound::Unbounded);
        self.by_id.range(later).map(|(_, entry)| entry)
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::security_json;

    /// These texts are part of format level 2.
    #[test]
    fn entries_are_stored_as_settings_that_grant_nothing() {
        for (table, key, value, name, text) in [
            (
                Table::Groups,
                "g 1.q",
                "q node",
                "\0group\0g 1.q",
                "@17 q node",
            ),
            (Table::Deletions, "a.b", "", "\0deleted\0a.b", "@17 "),
            (
                Table::ScaleDowns,
                "n",
                "h:1 t",
                "\0scale-down\0n",
                "@17 h:1 t",
            ),
        ] {
            let entry = Entry {
                id: SettingId(5),
                table,
                key: key.into(),
                time: 17,
                value: value.into(),
            };
            let stored = entry.setting();
            assert_eq!(
                (stored.kind, &*stored.name, &*stored.text),
                (SettingKind::Security, name, text)
            );
            assert!(security_json::parse(text).is_err());
            assert_eq!(Entry::read(&stored), Some(entry));
        }
    }
}
