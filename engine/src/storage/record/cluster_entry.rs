// SPDX-License-Identifier: Apache-2.0
//! The records of what a node stores about its links to other brokers. FORMAT.md, "Cluster entries".

use std::sync::Arc;

use hind_model::id::SettingId;

use crate::storage::layout::{Reader, Sink};

/// The table that a [`ClusterEntry`] belongs to. The numbers are those in the record.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Table {
    /// The key is a group id, a dot and a routing name; the value is the cluster name of the group's queue.
    Groups = 0,
    /// The key is the address of a deleted retained message; the value is empty if a client of this node deleted it.
    Deletions = 1,
    /// The key is the id of a node that scales down; the value is its target's address, a space, and its target's node id.
    ScaleDowns = 2,
    /// The key is the name of a connector that management has added; the value is its URL.
    Connectors = 3,
    /// The key is the name of a bridge that management has created; the value is the JSON of `createBridge`.
    Bridges = 4,
    /// The key is a time, a node id and an MQTT client id; the value is the state of that session's move.
    SessionMoves = 5,
    /// The key is `to` and the name of a mirror's connection, or `target`; the value is how far its backlog has been sent.
    Mirrors = 6,
    /// The key is a queue and the identity of a message; the value is how a mirror has acknowledged it.
    MirrorAcknowledgements = 7,
    /// The key is a page and an origin; the value is the range of the ids of that origin's messages in the page.
    MirrorSpans = 8,
    /// The key is the name of a connection router, a NUL and a client's key; the value is the node id of its target.
    RouterTargets = 9,
    /// The key is the match of address settings that management has set; the value is the JSON of their stamps and history settings.
    Stamps = 10,
}

impl Table {
    /// Every table, by number.
    pub(crate) const ALL: [Self; 11] = [
        Self::Groups,
        Self::Deletions,
        Self::ScaleDowns,
        Self::Connectors,
        Self::Bridges,
        Self::SessionMoves,
        Self::Mirrors,
        Self::MirrorAcknowledgements,
        Self::MirrorSpans,
        Self::RouterTargets,
        Self::Stamps,
    ];
    /// The tables that format level 2 can store.
    pub(crate) const OF_LEVEL_2: [Self; 5] = *Self::ALL.first_chunk().expect("the first five");
}

/// An entry of a [`Table`]. It replaces an entry with the same key and a lower id.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ClusterEntry {
    /// From the same sequence as the ids of settings and messages.
    pub id: SettingId,
    /// Its table.
    pub table: Table,
    /// Identifies it within its table.
    pub key: Arc<str>,
    /// When the decision or the deletion was made, ms since 1970; 0 for a connector or a bridge.
    pub time: u64,
    /// As its table defines.
    pub value: Arc<str>,
}

impl ClusterEntry {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.id.0);
        out.u8(self.table as u8);
        out.u64(self.time);
        out.text(&self.key);
        out.text(&self.value);
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let entry = Self {
            id: SettingId(from.u64()?),
            table: *Table::ALL.get(usize::from(from.u8()?))?,
            time: from.u64()?,
            key: from.shared_text()?,
            value: from.shared_text()?,
        };
        from.end()?;
        Some(entry)
    }
}
