// SPDX-License-Identifier: Apache-2.0
//! The prepared branches that hold the parts of a large commit. FORMAT.md, "Large commits".

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes};
use hind_model::id::{PreparedId, Xid};

use super::prepared::PreparedBranches;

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
    /// Storing the last part commits the transaction.
    pub is_last: bool,
}

/// The stored parts of one commit.
#[derive(Debug, Default)]
pub(crate) struct StoredParts {
    /// The branches, in order.
    pub branches: Vec<PreparedId>,
    /// Whether the last part is among them.
    pub is_committed: bool,
}

impl CommitPart {
    pub fn xid(self) -> Xid {
        let mut global = self.commit.to_le_bytes().to_vec();
        global.resize(GLOBAL_LENGTH, 0);
        let mut branch = self.index.to_le_bytes().to_vec();
        branch.put_u8(u8::from(self.is_last));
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
        let (index, last) = xid.branch.split_first_chunk()?;
        Some(Self {
            commit: u128::from_le_bytes(*xid.global.first_chunk()?),
            index: u32::from_le_bytes(*index),
            is_last: last == [1],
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
            stored.is_committed |= part.is_last;
        }
        commits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_xid_of_a_part_has_the_documented_bytes_and_is_invalid_for_clients() {
        let (commit, index, is_last) = (0x0102, 3, true);
        let part = CommitPart {
            commit,
            index,
            is_last,
        };
        let xid = part.xid();
        let global = format!("0201{}", "00".repeat(63));
        assert_eq!(xid.to_string(), format!("1212763716:{global}:0300000001"));
        assert_eq!(CommitPart::of(&xid), Some(part));
        assert!(!xid.is_valid());
    }
}
