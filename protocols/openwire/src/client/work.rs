// SPDX-License-Identifier: Apache-2.0
//! What local transactions and XA branches have in common.

use hind_model::id::{self, SessionId};

use crate::context::Context;
use crate::replay::Replay;
use crate::requests::Lane;

/// The most open local transactions of one connection, and the most XA branches that it works on.
pub(crate) const TRANSACTIONS_MAX: usize = 1_000;

/// A transaction to which the client may add sends and acknowledgements.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Work {
    pub id: id::TransactionId,
    /// The engine session that its sends go through. The producer's own may close before the transaction ends.
    pub session: SessionId,
    /// It may have begun on a former connection, and has no acknowledgement on this one.
    pub is_replayed: bool,
    /// The client's number of the session that sent its last message.
    pub sender: Option<i64>,
}

impl Work {
    pub fn new(session: SessionId, replay: &Replay, cx: &mut Context<'_>) -> Self {
        Self {
            id: id::TransactionId(cx.number()),
            session,
            is_replayed: replay.is_running(cx.now),
            sender: None,
        }
    }

    pub fn lane(&self) -> Lane {
        Lane::Transaction(self.id)
    }
}
