// SPDX-License-Identifier: Apache-2.0
//! The rows that keep a mirror's copy complete, and free of repetitions. FORMAT.md, "Rows of a mirror's copy".

use std::sync::Arc;

use hind_model::id::{QueueId, SettingId};

use super::{ClusterEntry, HistoryId, Row, Table};
use crate::journal::layout::{Reader, Sink};

/// The content of such a row.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum CopyRow {
    /// With a bit for each message of the block that was consumed here.
    Consumed(IdBlock, IdBits),
    /// Of a history here with that of a source, by the hash of the source's node id.
    Alignment(HistoryId, u64, Alignment),
    /// Of the stored offset with this name.
    Revision(HistoryId, Arc<str>, Revision),
    /// Of the message with this id, against the node with this hash.
    Claim(u64, u64, DuplicateClaim),
    /// The broker has started empty, and the mirror of this connection has not reached its target since.
    Unmet(Arc<str>),
}

/// What tells a [`CopyRow`] from all others.
#[derive(Clone, Copy, Debug)]
pub(crate) enum CopyKey<'a> {
    Consumed(IdBlock),
    Alignment(HistoryId, u64),
    Revision(HistoryId, &'a str),
    Claim(u64, u64),
    Unmet(&'a str),
}

/// 512 consecutive ids of one origin on one queue. The queue's name and the origin are hashed.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct IdBlock {
    pub queue: u64,
    pub origin: u64,
    pub number: u64,
}

pub(crate) type IdBits = [u64; 8];

/// Which messages of a history are known to be in a source's history too, and where. Those are *matched*.
///
/// *Invariant*: the stretches ascend, and do not overlap.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Alignment {
    /// This broker needs none of the source's messages before this offset of the source.
    pub next: u64,
    /// The source's own id of the message before `next`. A restored source has another message there.
    pub last_id: u64,
    /// The source's offset after the last message that retention has removed here, and that is in no stretch.
    pub deleted_end: u64,
    pub stretches: Vec<Stretch>,
}

/// Consecutive offsets of an [`Alignment`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Stretch {
    pub first: u64,
    pub end: u64,
    /// The source has the message at `first + n` no later than at `source + n`, and before `source_end`.
    pub source: u64,
    pub source_end: u64,
    /// How many of its messages are not matched. It is not known which.
    pub unmatched: u64,
}

/// The last reset, removal or change of owner of a stored offset. The higher revision wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Revision {
    /// ms since 1970, but above that of the revision before; 0 if there was no such change.
    pub time: u64,
    pub is_removed: bool,
}

/// A message with a duplicate id that this half of a dual mirror has accepted from a producer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct DuplicateClaim {
    /// As in its events' [`Claim`](crate::store::mirrors::claims::Claim).
    pub time: u64,
    pub seen: u64,
    pub address: Arc<str>,
    /// The CRC-32C of the duplicate id.
    pub checksum: u32,
    /// Its queues, each with whether the message has left it without having been consumed.
    pub queues: Vec<(QueueId, bool)>,
}

impl CopyKey<'_> {
    pub const fn table(self) -> Table {
        match self {
            Self::Consumed(_) => Table::MirrorConsumed,
            Self::Alignment(..) => Table::MirrorAlignments,
            Self::Revision(..) => Table::OffsetRevisions,
            Self::Claim(..) => Table::DuplicateClaims,
            Self::Unmet(_) => Table::UnmetMirrors,
        }
    }

    /// It is unique within its table.
    pub fn text(self) -> String {
        match self {
            Self::Consumed(it) => format!("{:x} {:x} {:x}", it.queue, it.origin, it.number),
            Self::Alignment(history, source) => format!("{} {source:x}", history.0),
            Self::Claim(message, node) => format!("{message:x} {node:x}"),
            Self::Revision(history, name) => format!("{} {name}", history.0),
            Self::Unmet(name) => name.to_owned(),
        }
    }
}

impl CopyRow {
    pub fn key(&self) -> CopyKey<'_> {
        match self {
            Self::Consumed(block, _) => CopyKey::Consumed(*block),
            Self::Alignment(history, source, _) => CopyKey::Alignment(*history, *source),
            Self::Revision(history, name, _) => CopyKey::Revision(*history, name),
            Self::Claim(message, node, _) => CopyKey::Claim(*message, *node),
            Self::Unmet(name) => CopyKey::Unmet(name),
        }
    }

    pub(super) fn encode(&self, out: &mut impl Sink) {
        match self {
            Self::Consumed(block, bits) => {
                out.u8(0);
                out.u64s([block.queue, block.origin, block.number]);
                out.u64s(*bits);
            }
            Self::Alignment(history, source, alignment) => {
                out.u8(1);
                out.u64s([
                    history.0,
                    *source,
                    alignment.next,
                    alignment.last_id,
                    alignment.deleted_end,
                ]);
                out.count(alignment.stretches.len());
                for it in &alignment.stretches {
                    out.u64s([it.first, it.end, it.source, it.source_end, it.unmatched]);
                }
            }
            Self::Revision(history, name, revision) => {
                out.u8(2);
                out.u64(history.0);
                out.text(name);
                revision.encode(out);
            }
            Self::Claim(message, node, claim) => {
                out.u8(3);
                out.u64s([*message, *node, claim.time, claim.seen]);
                out.text(&claim.address);
                out.u32(claim.checksum);
                out.count(claim.queues.len());
                for (queue, is_conceded) in &claim.queues {
                    out.u64(queue.0);
                    out.u8((*is_conceded).into());
                }
            }
            Self::Unmet(name) => {
                out.u8(4);
                out.text(name);
            }
        }
    }

    pub(super) fn decode_entry(mut from: Reader<'_>) -> Option<ClusterEntry> {
        let id = SettingId(from.u64()?);
        let row = match from.u8()? {
            0 => {
                let [queue, origin, number] = from.u64s()?;
                Self::Consumed(
                    IdBlock {
                        queue,
                        origin,
                        number,
                    },
                    from.u64s()?,
                )
            }
            1 => Self::Alignment(
                HistoryId(from.u64()?),
                from.u64()?,
                Alignment::decode(&mut from)?,
            ),
            2 => Self::Revision(
                HistoryId(from.u64()?),
                from.shared_text()?,
                Revision::decode(&mut from)?,
            ),
            3 => Self::Claim(
                from.u64()?,
                from.u64()?,
                DuplicateClaim {
                    time: from.u64()?,
                    seen: from.u64()?,
                    address: from.shared_text()?,
                    checksum: from.u32()?,
                    queues: from.list(9, |it| Some((QueueId(it.u64()?), it.bits(1)? == 1)))?,
                },
            ),
            4 => Self::Unmet(from.shared_text()?),
            _ => return None,
        };
        from.end()?;
        Some(ClusterEntry::new(id, 0, Row::MirrorCopy(row)))
    }
}

impl Alignment {
    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let [next, last_id, deleted_end] = from.u64s()?;
        let stretches = from.list(40, |it| {
            let [first, end, source, source_end, unmatched] = it.u64s()?;
            (unmatched < end.checked_sub(first)?).then_some(Stretch {
                first,
                end,
                source,
                source_end,
                unmatched,
            })
        })?;
        let is_valid = stretches.is_sorted_by(|a, b| a.end <= b.first);
        is_valid.then_some(Self {
            next,
            last_id,
            deleted_end,
            stretches,
        })
    }
}

impl Revision {
    pub fn encode(self, out: &mut impl Sink) {
        out.u64(self.time);
        out.u8(u8::from(self.is_removed));
    }

    pub fn decode(from: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            time: from.u64()?,
            is_removed: from.bits(1)? == 1,
        })
    }
}
