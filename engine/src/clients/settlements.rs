// SPDX-License-Identifier: Apache-2.0
//! Settlements and rollbacks whose work takes several turns.

use std::vec;

use hind_model::id::{ConnectionId, QueueId};

use super::Clients;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::turn::Turn;

/// Settlements that a turn has left.
#[derive(Debug)]
pub(crate) struct Settlements {
    pub from: Option<ConnectionId>,
    pub operations: vec::IntoIter<Operation>,
    pub kind: SettlementKind,
    /// The queues to which messages return. They deliver nothing meanwhile, or newer messages would overtake those.
    pub suspended: Vec<QueueId>,
}

/// What happens to the operations of [`Settlements`].
#[derive(Clone, Copy, Debug)]
pub(crate) enum SettlementKind {
    /// Their outcome is applied. `confirmed`: the client waits until that is durable.
    Apply { confirmed: bool },
    /// They are rolled back.
    Undo,
}

impl Clients {
    /// Leaves settlements for later turns. Their connection and their queues wait.
    pub(crate) fn defer_settlements(&mut self, store: &mut Store, settlements: Settlements) {
        store.suspend_queues(&settlements.suspended);
        self.begin_job(settlements.from);
        self.settlements.push_back(settlements);
    }

    #[inline]
    pub(crate) fn has_settlements(&self) -> bool {
        !self.settlements.is_empty()
    }

    /// The settlements whose turn it is. They must be repeated or ended.
    pub(crate) fn next_settlements(&mut self) -> Option<Settlements> {
        self.settlements.pop_front()
    }

    /// Gives unfinished settlements another turn, behind the others.
    pub(crate) fn repeat_settlements(&mut self, settlements: Settlements) {
        self.settlements.push_back(settlements);
    }

    /// Resumes the queues and the connection that have waited for settlements.
    pub(crate) fn end_settlements(
        &mut self,
        store: &mut Store,
        settlements: Settlements,
        turn: &mut Turn<'_>,
    ) {
        store.resume_queues(settlements.suspended);
        self.end_job(store, settlements.from, turn);
    }
}
