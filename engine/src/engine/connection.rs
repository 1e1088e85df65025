// SPDX-License-Identifier: Apache-2.0
//! Opens connections, and closes them in every subsystem that holds state for them.

use std::sync::Arc;

use hind_model::event::Event;
use hind_model::id::{ConnectionId, SessionId};

use super::Engine;
use crate::audit_log::audit_connection;
use crate::bindings::temporary::delete_temporary;
use crate::clients::session::facts::ConnectionFacts;
use crate::delivery::consumer::close_consumer;
use crate::delivery::redelivery::{count_held_deliveries, uncount_held_deliveries};
use crate::large_message::download::close_downloads;
use crate::plugin_log::{Change, log_session};
use crate::routing::plugin_events::report_connection;
use crate::turn::Turn;

impl Engine {
    /// Registers a new connection.
    pub fn connected(&mut self, client: ConnectionId) {
        self.clients.insert(&mut self.store, client, Box::default());
        self.management.count_connection();
    }

    /// Records what the host knows about a connection, such as its protocol and remote address.
    pub fn set_connection_facts(
        &mut self,
        client: ConnectionId,
        facts: Arc<ConnectionFacts>,
        turn: &mut Turn<'_>,
    ) {
        if facts.protocol == ConnectionFacts::OUTGOING {
            self.mark_outgoing(client);
        }
        if let Some(client) = self.clients.get_mut(client) {
            client.facts = facts;
            client.since = turn.wall().stamp();
        }
        audit_connection(&self.store, &self.clients, client, true, turn);
        report_connection(&mut router!(self), client, true, turn);
    }

    /// Reports that no login module authenticated a client, for the audit log and notifications.
    pub fn login_failed(&mut self, client: ConnectionId, user: Option<&str>, turn: &mut Turn<'_>) {
        self.clients.count_login(false);
        router!(self).notify_of_failed_login(client, user, turn);
    }

    /// Removes a connection after its deferred commands: rolls back its open transactions and returns its unsettled
    /// deliveries to their queues.
    pub fn disconnected(&mut self, client: ConnectionId, turn: &mut Turn<'_>) {
        self.clients
            .forget_mirror_waits(&mut self.store, client, turn);

        let is_known = self.clients.contains(client);
        let must_wait = is_known && self.deferred.must_wait(&self.store, &self.clients, client);
        if must_wait || !self.close_connection(client, turn) && is_known {
            self.deferred.push_disconnection(client);
        }
    }

    /// Closes a connection. Returns false if the work budget ended first or its jobs go on; another call continues.
    pub(super) fn close_connection(&mut self, client: ConnectionId, turn: &mut Turn<'_>) -> bool {
        let is_released = match self.clients.client_session_of(client) {
            // The next connection of an MQTT client may take the same queues as soon as this one has left the session.
            Some(_) => {
                self.close_surplus_consumers(client, true, turn)
                    && self.unmetered(|engine| engine.release_connection(client, turn))
            }
            None => self.release_connection(client, turn),
        };
        let is_closed = is_released && self.clients.jobs_of(client) == 0;
        if is_closed {
            self.remove_connection(client, turn);
        }
        is_closed
    }

    /// Closes consumers until few enough are left for one step. Returns false if the work budget ended first.
    pub(super) fn close_surplus_consumers(
        &mut self,
        client: ConnectionId,
        lost: bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        const AT_ONCE: usize = 256;
        while let Some(state) = self.clients.get(client)
            && state.consumers.len() > AT_ONCE
            && let Some((&id, _)) = state.consumers.last_key_value()
        {
            if self.store.is_exhausted() {
                return false;
            }
            close_consumer(
                &mut router!(self),
                &mut self.purges,
                (client, id),
                lost,
                turn,
            );
        }
        true
    }

    /// Ends a connection's transactions, consumers, transfers and temporary queues. Returns false if the work budget ended
    /// first.
    fn release_connection(&mut self, client: ConnectionId, turn: &mut Turn<'_>) -> bool {
        let state = self.clients.get_mut(client);
        if !state.is_some_and(|state| std::mem::replace(&mut state.is_closing, true)) {
            self.begin_release(client, turn);
        }
        if !self.close_consumers(client, None, true, turn) {
            return false;
        }
        self.large
            .abort_uploads(&mut self.store, &mut self.clients, client, None, turn);
        close_downloads(&mut self.store, &mut self.clients, client);
        delete_temporary(&mut self.store, &mut self.clients, client, turn)
    }

    fn begin_release(&mut self, client: ConnectionId, turn: &mut Turn<'_>) {
        self.store.spend(2);
        self.mqtt_sessions.disconnect_session(
            &mut router!(self),
            &mut self.purges,
            client,
            "tcp_closed",
            turn,
        );
        audit_connection(&self.store, &self.clients, client, false, turn);
        let Some(state) = self.clients.get(client) else {
            return;
        };
        self.management.client_events.note_consumers(client, state);
        for id in Vec::from_iter(state.transactions.keys().copied()) {
            self.transactions
                .rollback_transaction(&mut router!(self), client, id, None, turn);
        }
        self.transactions
            .lose_branches(&mut router!(self), client, None, turn);
        self.termini.leave_termini(
            &mut router!(self),
            &mut self.purges,
            client,
            None,
            true,
            turn,
        );
    }

    fn remove_connection(&mut self, client: ConnectionId, turn: &mut Turn<'_>) {
        if !self.clients.contains(client) {
            return;
        }
        self.publish_facts(turn);
        self.routing
            .advisories
            .advise_of_disconnection(&mut self.store, client, turn);
        (self.bridges).end_downstreams(&mut router!(self), client, turn);
        self.connection_names.forget(client);
        self.flow.forget_credit_requests(client);
        let state = self.clients.get(client);
        let sessions = state.map(|state| state.sessions.keys().copied());
        for session in sessions.map(Vec::from_iter).unwrap_or_default() {
            let lost = Change::Closed { failed: true };
            log_session(&self.store, &self.clients, client, session, lost, turn);
            router!(self).notify_of_session(client, session, false, turn);
        }
        report_connection(&mut router!(self), client, false, turn);
        let state = self
            .clients
            .remove(&mut self.store, client)
            .unwrap_or_default();
        self.routing
            .system_topics
            .statistics
            .note_closed_connection(&state);
        for session in state.sessions.into_values() {
            self.metadata.forget(*session);
        }

        self.sites.closed(&mut self.cluster, client);
        self.routing.carriers.closed(client);
        self.clients
            .federated
            .closed(client, |it| self.store.queue(it).is_some());
        self.mirrors.closed(&mut self.store, client);
        self.clients
            .forget_mirror_waits(&mut self.store, client, turn);
        if let Some(forwarded) = self.clients.take_forwarded(client) {
            self.bridges
                .connection_closed(&mut router!(self), client, forwarded, turn);
        }
    }

    /// Names a connection, and closes the one that its client had before.
    pub(super) fn supersede(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        name: Arc<str>,
        turn: &mut Turn<'_>,
    ) {
        let user = self.clients.user_of(from, session);
        if let Some(former) = self.connection_names.claim(from, (user, name)) {
            turn.events.push((former, Event::Stopping));
            // The client's next commands need the former connection's consumers and names, and it repeats what was not
            // answered there.
            self.deferred.forget(former);
            self.unmetered(|engine| engine.release_connection(former, turn));
            self.remove_connection(former, turn);
        }
    }

    /// The other broker of the pair is about to take over, and will not learn how the connections end here. Marks the messages
    /// that they hold as redelivered.
    #[doc(hidden)]
    pub fn prepare_hand_over(&mut self, turn: &mut Turn<'_>) {
        count_held_deliveries(&mut self.store, &self.clients, turn);
    }

    /// The hand-over does not take place, so the connections go on.
    #[doc(hidden)]
    pub fn cancel_hand_over(&mut self, turn: &mut Turn<'_>) {
        uncount_held_deliveries(&mut self.store, turn);
    }

    /// Notifies all clients that the broker is stopping.
    pub fn stop(&mut self, turn: &mut Turn<'_>) {
        self.bridges.shut_down();
        self.roaming.shut_down();
        self.scale_downs.shut_down(&self.store, &self.clients, turn);
        turn.events
            .extend(self.clients.iter().map(|(id, _)| (id, Event::Stopping)));
    }
}
