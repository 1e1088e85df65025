// SPDX-License-Identifier: Apache-2.0
//! The connections whose consumers may have lost their permission, and how far the check of each has come.

use hind_model::id::{ConnectionId, ConsumerId, SessionId};
use hind_model::ordered::OrderedMap;

/// The check of one connection.
#[derive(Debug, Default)]
pub(crate) struct Review {
    /// The consumers before this one have been checked.
    pub next: ConsumerId,
    /// The sessions that have lost a role. Where messages can require roles, their consumers filter by the old ones.
    pub demoted: Vec<SessionId>,
}

/// The checks that are under way.
#[derive(Debug, Default)]
pub(crate) struct Reviews {
    pub of_connections: OrderedMap<ConnectionId, Review>,
    /// All connections from this one on are still to be checked.
    pub all_from: Option<ConnectionId>,
}

impl Reviews {
    pub fn is_empty(&self) -> bool {
        self.of_connections.is_empty() && self.all_from.is_none()
    }

    pub const fn begin_all(&mut self) {
        self.all_from = Some(ConnectionId(0));
    }

    /// Begins the check of a connection, or begins it again.
    pub fn begin(&mut self, connection: ConnectionId) -> &mut Review {
        let review = self.of_connections.entry(connection).or_default();
        review.next = ConsumerId::default();
        review
    }
}
