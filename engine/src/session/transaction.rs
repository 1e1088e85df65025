// SPDX-License-Identifier: Apache-2.0
//! The open transactions of a connection.

use hind_model::command::{Outcome, Send};
use hind_model::id::{MessageId, QueueId, SessionId, Xid};
use hind_model::time::Instant;
use hind_model::xa::XaError;

/// A session is at work on a branch, and calls it by a number of its connection.
#[derive(Debug)]
pub(crate) struct AtWork {
    /// The session.
    pub session: SessionId,
    /// The branch.
    pub(crate) xid: Xid,
    /// Why there is nothing to work on any more, if so.
    pub(crate) over: Option<XaError>,
}

/// An open transaction. Nothing of it is durable or visible before its commit.
#[derive(Debug)]
pub struct Transaction {
    /// Its session; of a branch the one that began it.
    pub session: SessionId,
    /// When it is rolled back for having been open too long.
    pub deadline: Instant,
    /// What it does, in order.
    pub operations: Vec<Operation>,
    /// Bytes of the messages in it.
    pub bytes: u64,
    /// Why it can no longer be committed, if so.
    pub failed: Option<hind_model::event::Refusal>,
}

/// One operation of a transaction.
#[derive(Clone, Debug)]
pub enum Operation {
    /// Send a message (checked and with its address created when it was asked for).
    Send(Send),
    /// Settle messages of a queue; they are in the transaction's hands.
    Settle {
        /// The queue.
        queue: QueueId,
        /// The messages.
        messages: Vec<MessageId>,
        /// What became of them.
        outcome: Outcome,
    },
}

impl Operation {
    /// One message was accepted by its consumer.
    pub(crate) fn acknowledgement(queue: QueueId, message: MessageId) -> Self {
        Self::Settle {
            queue,
            messages: vec![message],
            outcome: Outcome::Accepted,
        }
    }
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
