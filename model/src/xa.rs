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
    /// XAER_RMERR: the XID exceeds [`Xid::PART_MAX`](crate::id::Xid::PART_MAX).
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
            Self::Unknown => "no XA transaction branch has this XID",
            Self::Duplicate => "an XA transaction branch with this XID already exists",
            Self::Protocol => {
                "the state of the XA transaction branch does not allow this operation"
            }
            Self::Failed => "the XID is invalid: a part of it is longer than 64 bytes",
            Self::RolledBack => "the XA transaction branch is rollback-only",
            Self::TimedOut => "the XA transaction branch timed out",
            Self::HeuristicallyCommitted => {
                "the XA transaction branch was heuristically committed by an operator"
            }
            Self::HeuristicallyRolledBack => {
                "the XA transaction branch was heuristically rolled back by an operator"
            }
        })
    }
}
