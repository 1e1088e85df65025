// SPDX-License-Identifier: Apache-2.0
//! The journal's entry for an unfinished move, on either of its nodes. FORMAT.md, "Cluster entries".

use std::sync::Arc;

use hind_model::id::QueueId;

use super::exchange::Exchange;
pub(super) use crate::journal::record::{Move, MoveStage as Stage};
use crate::journal::record::{Record, Row, RowKey};

impl Move {
    pub(super) fn is(&self, node: &str, time: u64) -> bool {
        self.time == time && *self.node == *node
    }

    /// Stores it with the queues that its source has retired, atomically with another record.
    pub(super) fn store(
        &self,
        retired: &[QueueId],
        with: Option<Record>,
        exchange: &mut Exchange<'_, '_>,
    ) {
        let row = Row::SessionMove {
            client_id: Arc::clone(&exchange.client_id),
            state: self.clone(),
            retired: retired.to_vec(),
        };
        let entry = exchange
            .router
            .store
            .row_record(row, self.time, exchange.turn);
        let unit = Vec::from_iter([entry].into_iter().chain(with));
        exchange
            .router
            .store
            .write(None, &unit, true, exchange.turn);
    }

    /// Changes the number of its session's moves, if the session is still here.
    pub(super) fn count(&self, change: i8, exchange: &mut Exchange<'_, '_>) {
        let sessions = exchange.router.store.client_sessions_mut();
        if let Some(session) = sessions.get_mut(self.session) {
            session.moves = session.moves.saturating_add_signed(change);
        }
    }

    pub(super) fn remove(&self, exchange: &mut Exchange<'_, '_>) {
        self.count(-1, exchange);
        let key = RowKey::SessionMove(self, &exchange.client_id);
        let removal = exchange.router.store.cluster_entries().removal(key);
        exchange
            .router
            .store
            .write(None, removal.as_slice(), true, exchange.turn);
    }
}
