// SPDX-License-Identifier: Apache-2.0
//! The record of one part of a large commit or XA branch. FORMAT.md, "Large commits".

use hind_model::id::{MessageId, PreparedId, QueueId};

use super::prepared::{decode_acknowledged, encode_acknowledged};
use crate::journal::layout::{Reader, Sink};

/// The place of a part in its transaction.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct CommitPart {
    /// A random number that all parts of the commit share.
    pub commit: u128,
    /// The parts count from 0.
    pub index: u32,
    pub kind: PartKind,
}

/// What storing a part decides. The numbers are those in the record.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum PartKind {
    /// Nothing.
    Inner = 0,
    /// The transaction is committed.
    Last = 1,
    /// The parts belong to the client's XA branch with the next id. A link has no operations, nor has that branch.
    Link = 2,
}

/// A part without its messages. Those and its end have the records of a prepared XA branch with the same id.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CommitPartRecord {
    pub(crate) id: PreparedId,
    pub(crate) part: CommitPart,
    /// When it was stored, ms since 1970.
    pub(crate) at: u64,
    /// Messages that leave their queues when it is applied, in the order in which they were acknowledged.
    pub(crate) acknowledged: Vec<(QueueId, MessageId)>,
}

impl CommitPart {
    pub(super) fn encode(self, out: &mut impl Sink) {
        out.put(&self.commit.to_le_bytes());
        out.u32(self.index);
        out.u8(self.kind as u8);
    }

    pub(super) fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let kinds = [PartKind::Inner, PartKind::Last, PartKind::Link];
        Some(Self {
            commit: u128::from_le_bytes(from.id()?),
            index: from.u32()?,
            kind: *kinds.get(usize::from(from.u8()?))?,
        })
    }
}

impl CommitPartRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64(self.id.0);
        self.part.encode(out);
        out.u64(self.at);
        encode_acknowledged(&self.acknowledged, out);
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let record = Self {
            id: PreparedId(from.u64()?),
            part: CommitPart::decode(&mut from)?,
            at: from.u64()?,
            acknowledged: decode_acknowledged(&mut from)?,
        };
        from.end()?;
        Some(record)
    }
}
