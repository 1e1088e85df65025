// SPDX-License-Identifier: Apache-2.0
//! Opens connections, and closes them in every subsystem that holds state for them.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, SessionId};

use super::Engine;
use crate::delivery::consumer::close_consumer;
use crate::large_message::download::close_downloads;
use crate::session::facts::ConnectionFacts;
use crate::turn::Turn;

impl Engine {
    /// Registers a new connection.
    pub fn connected(&mut self, client: ConnectionId) {
        self.router.cx.clients.insert(client, Box::default());
        self.management.count_connection();
    }

    /// Records what the host knows about a connection, such as its protocol and remote address.
    pub fn set_connection_facts(
        &mut self,
        client: ConnectionId,
        facts: Arc<ConnectionFacts>,
        turn: &mut Turn<'_>,
    ) {
        if let Some(client) = self.router.cx.clients.get_mut(client) {
            client.facts = facts;
            client.since = turn.now.wall;
        }
        self.router.cx.audit_connection(client, true, turn);
    }

    /// Reports that no login module authenticated a client, for the audit log and notifications.
    pub fn login_failed(&mut self, client: ConnectionId, user: Option<&str>, turn: &mut Turn<'_>) {
        self.router.notify_of_failed_login(client, user, turn);
    }

    /// Removes a connection: rolls back its open transactions and returns its unsettled deliveries to their queues.
    pub fn disconnected(&mut self, client: ConnectionId, turn: &mut Turn<'_>) {
        self.mqtt_sessions
            .disconnect_session(&mut self.router, client, turn);
        self.router.cx.audit_connection(client, false, turn);
        let Some(state) = self.router.cx.clients.get(client) else {
            return;
        };
        let transactions: Vec<_> = state.transactions.keys().copied().collect();
        let consumers: Vec<_> = state.consumers.keys().copied().collect();
        for transaction in transactions {
            self.transactions.rollback_transaction(
                &mut self.router,
                client,
                transaction,
                None,
                turn,
            );
        }
        self.transactions
            .lose_branches(&mut self.router, client, None, turn);
        self.termini
            .leave_termini(&mut self.router, client, None, true, turn);
        for consumer in consumers {
            close_consumer(&mut self.router, (client, consumer), true, turn);
        }
        self.large
            .abort_uploads(&mut self.router.cx, client, None, turn);
        close_downloads(&mut self.router.cx, client);
        self.router.delete_temporary(client, turn);
        self.router.advise_of_disconnection(client, turn);
        self.connection_names.forget(client);
        self.router.flow.forget_credit_requests(client);
        let state = self.router.cx.clients.get(client);
        let sessions = state.map(|state| state.sessions.keys().copied());
        for session in sessions.map(Vec::from_iter).unwrap_or_default() {
            self.router.notify_of_session(client, session, false, turn);
        }
        let state = self.router.cx.clients.remove(client).unwrap_or_default();
        for session in state.sessions.into_values() {
            self.metadata.forget(*session);
        }
        self.router.cx.blocks.forget(client);
    }

    /// Names a connection, and closes the one that its client had before.
    pub(super) fn supersede(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: Arc<str>,
        turn: &mut Turn<'_>,
    ) {
        let user = self.router.cx.user_of(from, session);
        if let Some(former) = self.connection_names.claim(from, (user, name)) {
            turn.events.push((former, Event::Stopping));
            self.disconnected(former, turn);
        }
    }

    /// Notifies all clients that the broker is stopping.
    pub fn stop(&mut self, turn: &mut Turn<'_>) {
        let clients = self.router.cx.clients.keys();
        turn.events
            .extend(clients.map(|client| (client, Event::Stopping)));
    }
}
