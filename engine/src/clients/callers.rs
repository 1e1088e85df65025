// SPDX-License-Identifier: Apache-2.0
//! The callers of the management queries that are in progress.

use hind_model::id::{ConnectionId, SessionId};
use hind_model::json::Json;
use hind_model::management::Caller;
use hind_model::ordered::OrderedMap;

use crate::failure::Failure;
use crate::journal::Position;

/// Operations and jobs know their originator by a [`ConnectionId`], so each query gets one that no connection has. It is not
/// among the [`Clients`](super::Clients), and so appears in no count, list or notification.
#[derive(Debug, Default)]
pub(crate) struct Callers {
    by_id: OrderedMap<ConnectionId, Caller>,
    /// Queries so far.
    count: u64,
    /// The outcomes that have not been added to their queries yet.
    pub outcomes: Vec<Concluded>,
}

/// The outcome of an operation that a query has called.
#[derive(Debug)]
pub(crate) struct Concluded {
    pub from: ConnectionId,
    /// Distinguishes the calls of one query.
    pub session: SessionId,
    pub outcome: Result<Json, Failure>,
    /// A limit has cut the result short.
    pub is_truncated: bool,
    /// The end of the journal when the operation ended.
    pub position: Position,
}

impl Callers {
    /// Registers the caller of a new query. Ids count down from the top, and those of connections count up.
    pub fn add(&mut self, caller: Caller) -> ConnectionId {
        self.count += 1;
        let id = ConnectionId(u64::MAX - self.count);
        self.by_id.insert(id, caller);
        id
    }

    pub fn get(&self, id: ConnectionId) -> Option<&Caller> {
        self.by_id.get(&id)
    }

    pub fn remove(&mut self, id: ConnectionId) {
        self.by_id.remove(&id);
    }
}
