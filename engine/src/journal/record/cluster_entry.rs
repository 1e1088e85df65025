// SPDX-License-Identifier: Apache-2.0
//! The records of what a node stores about its links to other brokers. FORMAT.md, "Cluster entries".

use std::borrow::Cow;

use hind_model::id::{MessageId, QueueId, SettingId};

use super::kind;
use super::row::Row;
use super::sites::{PeerSite, Tombstone};
use crate::journal::layout::{Reader, Sink};

/// The table that a [`ClusterEntry`] belongs to. The numbers are those in the record; [`Row`] has their content.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Table {
    Groups = 0,
    Deletions = 1,
    ScaleDowns = 2,
    Connectors = 3,
    Bridges = 4,
    SessionMoves = 5,
    Mirrors = 6,
    MirrorAcknowledgements = 7,
    MirrorSpans = 8,
    RouterTargets = 9,
    Stamps = 10,
    /// This table and the later ones have record kinds of their own, because they need level 5 or above.
    PreservedCounts = 11,
    StandIns = 12,
    PeerSites = 13,
    Tombstones = 14,

    MirrorConsumed = 15,
    MirrorAlignments = 16,
    OffsetRevisions = 17,
    MirrorTransactions = 18,
    DuplicateClaims = 19,
    RankClock = 20,
    UnmetMirrors = 21,
    ReplacedValues = 22,
    ReceivedSends = 23,
    Incarnations = 24,
    LinkedQueues = 25,
    SubscriptionMarks = 26,
    SetSize = 27,
}

impl Table {
    /// Every table, by number.
    pub(crate) const ALL: [Self; 28] = [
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
        Self::PreservedCounts,
        Self::StandIns,
        Self::PeerSites,
        Self::Tombstones,
        Self::MirrorConsumed,
        Self::MirrorAlignments,
        Self::OffsetRevisions,
        Self::MirrorTransactions,
        Self::DuplicateClaims,
        Self::RankClock,
        Self::UnmetMirrors,
        Self::ReplacedValues,
        Self::ReceivedSends,
        Self::Incarnations,
        Self::LinkedQueues,
        Self::SubscriptionMarks,
        Self::SetSize,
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
    /// When the decision or the deletion was made, ms since 1970; 0 for a connector or a bridge.
    pub time: u64,
    pub(crate) row: Box<Row>,
}

impl ClusterEntry {
    pub(crate) fn new(id: SettingId, time: u64, row: Row) -> Self {
        let row = Box::new(row);
        Self { id, time, row }
    }

    /// Its table.
    pub fn table(&self) -> Table {
        self.row.key().table()
    }

    /// Its key and its value, as they are stored.
    pub fn texts(&self) -> (Cow<'_, str>, Cow<'_, str>) {
        (self.row.key().text(), self.row.value())
    }

    pub(super) fn kind(&self) -> u8 {
        match self.table() {
            Table::PreservedCounts => kind::PRESERVED_COUNT,
            Table::StandIns => kind::STAND_IN,
            Table::SubscriptionMarks => kind::SUBSCRIPTION_MARK,
            Table::PeerSites => kind::PEER_SITE,
            Table::Tombstones => kind::TOMBSTONE,
            Table::MirrorConsumed
            | Table::MirrorAlignments
            | Table::OffsetRevisions
            | Table::DuplicateClaims
            | Table::UnmetMirrors => kind::MIRROR_COPY,
            Table::MirrorTransactions => kind::MIRROR_TRANSACTION,
            Table::RankClock => kind::RANK_CLOCK,
            Table::ReplacedValues => kind::REPLACED_VALUE,
            Table::ReceivedSends => kind::RECEIVED_SEND,
            Table::Incarnations => kind::INCARNATION,
            Table::LinkedQueues => kind::LINKED_QUEUE,
            Table::SetSize => kind::SET_SIZE,
            _ => kind::CLUSTER_ENTRY,
        }
    }

    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.id.0);
        match &*self.row {
            Row::PreservedCount { pattern, is_on } => {
                out.u8(u8::from(*is_on));
                out.text(pattern);
            }
            Row::RankClock { millis, lead } => out.u64s([*millis, *lead]),
            Row::MirrorCopy(row) => row.encode(out),
            Row::ReplacedValue(queue, message) => out.u64s([queue.0, message.0]),
            Row::Subscription(mark) => mark.encode(out),
            Row::ReceivedSend(row) => row.encode(out),
            Row::SetSize(brokers) => out.u8(*brokers),
            Row::Incarnation { first, random } => out.u64s([*first, *random]),
            Row::LinkedQueue(queue) | Row::StandIn(queue) | Row::MirrorTransaction(queue) => {
                out.u64(queue.0)
            }
            Row::PeerSite(peer) => peer.encode(out),
            Row::Tombstone(tombstone) => {
                out.u64(self.time);
                tombstone.encode(out);
            }
            _ => {
                let (key, value) = self.texts();
                out.u8(self.table() as u8);
                out.u64(self.time);
                out.text(&key);
                out.text(&value);
            }
        }
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let id = SettingId(from.u64()?);
        let table = *Table::ALL.get(usize::from(from.u8()?))?;
        let (time, key, value) = (from.u64()?, from.shared_text()?, from.shared_text()?);
        from.end()?;
        Some(Self::new(id, time, Row::parse(table, &key, &value)?))
    }

    pub(super) fn decode_preserved_count(mut from: Reader<'_>) -> Option<Self> {
        let id = SettingId(from.u64()?);
        let is_on = from.u8().filter(|it| *it <= 1)? == 1;
        let pattern = from.shared_text()?;
        from.end()?;
        Some(Self::new(id, 0, Row::PreservedCount { pattern, is_on }))
    }

    pub(super) fn decode_peer_site(mut from: Reader<'_>) -> Option<Self> {
        let (id, peer) = (SettingId(from.u64()?), PeerSite::decode(&mut from)?);
        from.end()?;
        Some(Self::new(id, 0, Row::PeerSite(Box::new(peer))))
    }

    pub(super) fn decode_tombstone(mut from: Reader<'_>) -> Option<Self> {
        let (id, time, tombstone) = (
            SettingId(from.u64()?),
            from.u64()?,
            Tombstone::decode(&mut from)?,
        );
        from.end()?;
        Some(Self::new(id, time, Row::Tombstone(tombstone)))
    }

    pub(super) fn decode_queue(mut from: Reader<'_>, row: fn(QueueId) -> Row) -> Option<Self> {
        let (id, queue) = (SettingId(from.u64()?), QueueId(from.u64()?));
        from.end()?;
        Some(Self::new(id, 0, row(queue)))
    }

    pub(super) fn decode_incarnation(mut from: Reader<'_>) -> Option<Self> {
        let [id, first, random] = from.u64s()?;
        from.end()?;
        Some(Self::new(
            SettingId(id),
            0,
            Row::Incarnation { first, random },
        ))
    }

    pub(super) fn decode_rank_clock(mut from: Reader<'_>) -> Option<Self> {
        let (id, millis, lead) = (SettingId(from.u64()?), from.u64()?, from.u64()?);
        from.end()?;
        Some(Self::new(id, 0, Row::RankClock { millis, lead }))
    }

    pub(super) fn decode_set_size(mut from: Reader<'_>) -> Option<Self> {
        let (id, brokers) = (SettingId(from.u64()?), from.u8()?);
        from.end()?;
        Some(Self::new(id, 0, Row::SetSize(brokers)))
    }

    pub(super) fn decode_replaced_value(mut from: Reader<'_>) -> Option<Self> {
        let [id, queue, message] = from.u64s()?;
        from.end()?;
        Some(Self::new(
            SettingId(id),
            0,
            Row::ReplacedValue(QueueId(queue), MessageId(message)),
        ))
    }
}
