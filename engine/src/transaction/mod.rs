// SPDX-License-Identifier: Apache-2.0
//! Transactions: ordered operations that are applied together at commit. A local transaction belongs to a connection; a
//! branch of a distributed one (X/Open XA) is identified only by its Xid.

mod branches;
mod commit;
pub(crate) mod conclude;
pub(crate) mod end;
mod handed_over;
pub(crate) mod keep;
mod large_branch;
mod large_commit;
mod owner;
mod prepare;
pub(crate) mod scaled_down;
pub(crate) mod withdraw;
pub mod xa;

use hind_model::id::{ConnectionId, TransactionId};
use hind_model::ordered::OrderedSet;
use hind_model::time::Instant;

use branches::Branches;
use large_commit::LargeCommits;
use xa::Request;

pub use crate::clients::session::transaction::Transaction;
pub use crate::state::operation::Operation;

#[doc(hidden)]
pub use crate::compat::transaction::*;

/// How often a commit may write a message: to the journal, and to a page.
const COPIES_AT_COMMIT: u64 = 2;

/// The XA branches that are not prepared, and the timeouts of all open transactions.
///
/// A local transaction is kept with its connection, and a prepared branch is part of the durable state.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    branches: Branches,
    pub large_commits: LargeCommits,
    /// The XA commands that name a branch while it is being prepared in parts. Their connections wait.
    postponed: Vec<Request>,
    /// When each local transaction times out.
    deadlines: OrderedSet<(Instant, ConnectionId, TransactionId)>,
}

impl Transactions {
    /// When the next transaction or branch times out.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        let local = self.deadlines.first().map(|(at, ..)| *at);
        local.into_iter().chain(self.branches.deadline()).min()
    }
}
