// SPDX-License-Identifier: Apache-2.0
//! The stored parts of large commits and XA branches. FORMAT.md, "Large commits".

use hind_model::id::{MessageId, PreparedId, QueueId, Xid};
use hind_model::ordered::OrderedMap;

use super::prepared::{PreparedBranch, PreparedBranches};
use crate::journal::record::{CommitPart, CommitPartRecord, PartKind, PreparedRecord, Record};

/// What operations are prepared as.
#[derive(Clone, Copy, Debug)]
pub(crate) enum BranchName<'a> {
    /// A client's XA branch.
    Client(&'a Xid),
    /// A part of a large commit or XA branch.
    Part(CommitPart),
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

impl BranchName<'_> {
    /// The record that prepares it at the time `at`.
    pub fn record(
        self,
        id: PreparedId,
        at: u64,
        acknowledged: Vec<(QueueId, MessageId)>,
    ) -> Record {
        match self {
            Self::Client(xid) => Record::Prepared(PreparedRecord {
                id,
                xid: xid.clone(),
                at,
                heuristic: None,
                acknowledged,
            }),
            Self::Part(part) => Record::CommitPart(Box::new(CommitPartRecord {
                id,
                part,
                at,
                acknowledged,
            })),
        }
    }
}

impl PreparedBranches {
    /// The parts of all unfinished large commits.
    pub(crate) fn commit_parts(&self) -> OrderedMap<u128, StoredParts> {
        let mut commits = OrderedMap::<u128, StoredParts>::new();
        for (&part, &branch) in self.parts() {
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
        let link = PreparedId(branch.0.checked_sub(1)?);
        let part = self.part(link).filter(|part| part.kind == PartKind::Link)?;
        Some((link, part))
    }

    /// The parts with the operations of a commit, in order.
    pub(crate) fn inner_parts(
        &self,
        commit: u128,
    ) -> impl Iterator<Item = (&PreparedRecord, &PreparedBranch)> {
        self.iter().filter(move |(record, _)| {
            let part = self.part(record.id);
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
