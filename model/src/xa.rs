// SPDX-License-Identifier: Apache-2.0
//! The errors of distributed transactions (X/Open XA).

use std::fmt;

/// The failure of an XA operation; see [`XaError::code`] for the code of `XAException`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum XaError {
    /// XAER_NOTA: no branch has this XID.
    Unknown,
    /// XAER_DUPID: a branch with this XID exists.
    Duplicate,
    /// XAER_PROTO: the branch's state does not allow the operation.
    Protocol,
    /// XAER_RMERR: the broker could not execute the operation.
    Failed,
    /// XA_RBROLLBACK: the branch is rollback-only, or was rolled back.
    RolledBack,
    /// XA_RBTIMEOUT: the branch timed out.
    TimedOut,
    /// XA_HEURCOM: an operator has committed the branch.
    HeuristicallyCommitted,
    /// XA_HEURRB: an operator has rolled the branch back.
    HeuristicallyRolledBack,
}

impl XaError {
    /// The code of `XAException`.
    pub const fn code(self) -> i32 {
        match self {
            Self::Unknown => -4,
            Self::Duplicate => -8,
            Self::Protocol => -6,
            Self::Failed => -3,
            Self::RolledBack => 100,
            Self::TimedOut => 106,
            Self::HeuristicallyCommitted => 7,
            Self::HeuristicallyRolledBack => 6,
        }
    }
}

impl fmt::Display for XaError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unknown => "there is no such branch",
            Self::Duplicate => "there is a branch of that name",
            Self::Protocol => "the branch is in another state",
            Self::Failed => "the branch could not be ended",
            Self::RolledBack => "the branch can only be rolled back",
            Self::TimedOut => "the branch was open for too long",
            Self::HeuristicallyCommitted => "the branch was committed by an operator",
            Self::HeuristicallyRolledBack => "the branch was rolled back by an operator",
        })
    }
}
