// SPDX-License-Identifier: Apache-2.0
//! The open transactions of a connection.

use hind_model::event::Refusal;
use hind_model::id::{SessionId, Xid};
use hind_model::time::Instant;
use hind_model::xa::XaError;

use crate::state::operation::Operation;

/// The association of a session with an XA branch. The connection refers to it by a transaction id.
#[derive(Debug)]
pub(crate) struct Association {
    /// The session.
    pub session: SessionId,
    /// The branch.
    pub(crate) xid: Xid,
    /// The error for further work, if the branch has ended.
    pub(crate) over: Option<XaError>,
}

/// An open transaction. Nothing of it is durable or visible before its commit.
#[derive(Debug)]
pub struct Transaction {
    /// The session that began the transaction.
    pub session: SessionId,
    /// When the transaction times out and is rolled back.
    pub deadline: Instant,
    /// The operations, in order.
    pub operations: Vec<Operation>,
    /// Bytes of the messages in it.
    pub bytes: u64,
    /// Why it can no longer be committed, if so.
    pub failed: Option<Refusal>,
}

impl Transaction {
    /// An empty transaction.
    pub fn new(session: SessionId, deadline: Instant) -> Self {
        Self {
            session,
            deadline,
            operations: Vec::new(),
            bytes: 0,
            failed: None,
        }
    }
}
