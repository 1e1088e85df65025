// SPDX-License-Identifier: Apache-2.0
//! Connections come and go.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::ConnectionId;

use crate::engine::{Engine, Turn};
use crate::management::facts::ConnectionFacts;

impl Engine {
    /// A client has connected.
    pub fn connected(&mut self, client: ConnectionId) {
        self.clients.insert(client, Box::default());
        self.management.connections += 1;
    }

    /// What the host knows of a client that has connected.
    pub fn introduced(
        &mut self,
        client: ConnectionId,
        facts: Arc<ConnectionFacts>,
        turn: &mut Turn<'_>,
    ) {
        if let Some(client) = self.clients.get_mut(client) {
            client.facts = facts;
            client.since = turn.now.wall;
        }
        self.audit_connection(client, true, turn);
    }

    /// A client is gone: what it held goes back, what it had open is undone.
    pub fn disconnected(&mut self, client: ConnectionId, turn: &mut Turn<'_>) {
        self.leave(client, turn);
        self.audit_connection(client, false, turn);
        let Some(state) = self.clients.get(client) else {
            return;
        };
        let transactions: Vec<_> = state.transactions.keys().copied().collect();
        let consumers: Vec<_> = state.consumers.keys().copied().collect();
        for transaction in transactions {
            self.rollback_transaction(client, transaction, None, turn);
        }
        self.lose_branches(client, None, turn);
        self.leave_termini(client, None, true, turn);
        for consumer in consumers {
            self.close_consumer((client, consumer), true, turn);
        }
        self.abort_uploads(client, None, turn);
        self.close_downloads(client);
        self.delete_temporary(client, turn);
        self.rooms.forget(client, None);
        let sessions = self
            .clients
            .get(client)
            .map(|it| it.sessions.keys().copied());
        for session in sessions.map(Vec::from_iter).unwrap_or_default() {
            self.notify_of_session(client, session, false, turn);
        }
        let state = self.clients.remove(client).unwrap_or_default();
        for session in state.sessions.into_values() {
            self.said.forget(*session);
        }
        self.blocks.forget(client);
    }

    /// The broker is stopping: clients are told.
    pub fn stop(&mut self, turn: &mut Turn<'_>) {
        turn.events.extend(
            self.clients
                .keys()
                .into_iter()
                .map(|client| (client, Event::Stopping)),
        );
    }

    /// Clients connected.
    pub fn client_count(&self) -> usize {
        self.clients.len()
    }
}
