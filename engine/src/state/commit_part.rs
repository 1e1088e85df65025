// SPDX-License-Identifier: Apache-2.0
//! The prepared branches that hold the parts of a large commit or XA branch. FORMAT.md, "Large commits".

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes};
use hind_model::id::{PreparedId, Xid};

use super::prepared::{PreparedBranch, PreparedBranches};
use crate::storage::record::PreparedRecord;

/// `HIND` in ASCII.
const FORMAT: i32 = 0x4849_4e44;
/// Longer than XA allows, so that no client's branch has such an id.
const GLOBAL_LENGTH: usize = Xid::PART_MAX + 1;

/// The meaning of a part's XID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct CommitPart {
    /// A random number that all parts of the commit share.
    pub commit: u128,
    /// The parts count from 0.
    pub index: u32,
    pub kind: PartKind,
}

/// What storing a part decides. The numbers are those in its XID.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum PartKind {
    /// Nothing.
    Inner = 0,
    /// The transaction is committed.
    Last = 1,
    /// The parts belong to the client's XA branch with the next id. A link has no operations, nor has that branch.
    Link = 2,
}

/// The state of a transaction whose parts are stored.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Decision {
    /// It is still being stored, or it is rolled back.
    #[default]
    None,
    /// It is a prepared XA branch.
    InDoubt,
    Committed,
}

/// The stored parts of one commit.
#[derive(Debug, Default)]
pub(crate) struct StoredParts {
    /// The branches, in order.
    pub branches: Vec<PreparedId>,
    pub decision: Decision,
}

impl CommitPart {
    pub fn xid(self) -> Xid {
        let mut global = self.commit.to_le_bytes().to_vec();
        global.resize(GLOBAL_LENGTH, 0);
        let mut branch = self.index.to_le_bytes().to_vec();
        branch.put_u8(self.kind as u8);
        Xid {
            format: FORMAT,
            global: Bytes::from(global),
            branch: Bytes::from(branch),
        }
    }

    /// `None` for the XID of a client's branch.
    pub fn of(xid: &Xid) -> Option<Self> {
        if xid.format != FORMAT || xid.global.len() != GLOBAL_LENGTH {
            return None;
        }
        let (index, kind) = xid.branch.split_first_chunk()?;
        Some(Self {
            commit: u128::from_le_bytes(*xid.global.first_chunk()?),
            index: u32::from_le_bytes(*index),
            kind: match kind {
                [1] => PartKind::Last,
                [2] => PartKind::Link,
                _ => PartKind::Inner,
            },
        })
    }
}

impl PreparedBranches {
    /// The parts of all unfinished large commits.
    pub(crate) fn commit_parts(&self) -> BTreeMap<u128, StoredParts> {
        let records = self.iter().map(|(record, _)| record);
        let parts = records.filter_map(|it| Some((CommitPart::of(&it.xid)?, it.id)));
        let mut commits = BTreeMap::<u128, StoredParts>::new();
        for (part, branch) in BTreeMap::from_iter(parts) {
            let stored = commits.entry(part.commit).or_default();
            stored.branches.push(branch);
            match part.kind {
                PartKind::Last => stored.decision = Decision::Committed,
                PartKind::Link if stored.decision == Decision::None && self.is_linked(branch) => {
                    stored.decision = Decision::InDoubt;
                }
                _ => {}
            }
        }
        commits
    }

    /// Whether a large commit is decided and not yet applied in full. The next start completes it.
    pub fn has_unfinished_commit(&self) -> bool {
        let mut commits = self.commit_parts().into_values();
        commits.any(|it| it.decision == Decision::Committed)
    }

    /// Whether a link's branch is in doubt. Only a salvaged journal can have the one without the other.
    fn is_linked(&self, link: PreparedId) -> bool {
        self.link_of(PreparedId(link.0 + 1)).is_some()
    }

    /// The link of a client's branch, if that is in doubt and stored in parts.
    pub(crate) fn link_of(&self, branch: PreparedId) -> Option<(PreparedId, CommitPart)> {
        self.get(branch).filter(|(it, _)| it.heuristic.is_none())?;
        let (link, _) = self.get(PreparedId(branch.0.checked_sub(1)?))?;
        let part = CommitPart::of(&link.xid).filter(|part| part.kind == PartKind::Link)?;
        Some((link.id, part))
    }

    /// The parts with the operations of a commit, in order.
    pub(crate) fn inner_parts(
        &self,
        commit: u128,
    ) -> impl Iterator<Item = (&PreparedRecord, &PreparedBranch)> {
        self.iter().filter(move |(record, _)| {
            let part = CommitPart::of(&record.xid);
            part.is_some_and(|part| part.commit == commit && part.kind == PartKind::Inner)
        })
    }

    /// The branches that hold the operations of a client's branch: its parts, if it has any, and itself.
    pub(crate) fn contents(
        &self,
        branch: PreparedId,
    ) -> impl Iterator<Item = (&PreparedRecord, &PreparedBranch)> {
        let link = self.link_of(branch).into_iter();
        let parts = link.flat_map(|(_, link)| self.inner_parts(link.commit));
        parts.chain(self.get(branch))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_xid_of_a_part_has_the_documented_bytes_and_is_invalid_for_clients() {
        let (commit, index, kind) = (0x0102, 3, PartKind::Last);
        let part = CommitPart {
            commit,
            index,
            kind,
        };
        let xid = part.xid();
        let global = format!("0201{}", "00".repeat(63));
        assert_eq!(xid.to_string(), format!("1212763716:{global}:0300000001"));
        assert_eq!(CommitPart::of(&xid), Some(part));
        assert!(!xid.is_valid());
    }
}
