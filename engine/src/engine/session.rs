// SPDX-License-Identifier: Apache-2.0
//! Sessions: opening, closing, and the commands in between.

use hind_model::command::{Metadata, SessionCommand};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, ConsumerId, SessionId};

use super::Engine;
use super::deferred::ClosingSession;
use crate::audit_log::remember_caller;
use crate::clients::Clients;
use crate::clients::session::Session;
use crate::clients::session::role::Role;
use crate::delivery::consumer::close_consumer;
use crate::delivery::credit::stop_consumers;
use crate::flow_control::producer_credit::CreditRequest;
use crate::keys::SessionKey;
use crate::plugin_log::{Change, log_metadata, log_session};
use crate::store::Store;
use crate::turn::Turn;

/// The metadata key of a session's client id.
const CLIENT_ID: &str = "jms-client-id";
/// The metadata keys by which Core, AMQP and OpenWire keep their client ids unique.
const CLIENT_ID_KEYS: [&str; 3] = [CLIENT_ID, "amqp-container-id", "openwire-client-id"];
/// The maximum size of a session's metadata in bytes, keys included.
const METADATA_BYTES_MAX: usize = 64 * 1024;

impl Engine {
    /// Opens a session.
    #[cold]
    pub(super) fn open_session(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        mut session: Session,
        turn: &mut Turn<'_>,
    ) {
        session.since = turn.wall().stamp();
        session.has_foreign_client_id = session.client_id.as_deref().is_some_and(|it| {
            !self
                .clients
                .allows_client_id(&self.store, from, &session.identity, it)
        });
        if self.clients.role(from) == Role::OwnSiteLink {
            session.trust();
        }
        if let Some(client) = self.clients.get_mut(from) {
            session.given_name.clone_from(&client.given_name);
            for rights in &client.rights {
                session.apply(rights);
            }
            client.sessions.insert(id, Box::new(session));
            if self.clients.role(from).is_outgoing() {
                return;
            }
            self.management.count_session();
            if self.store.settings().security_enabled {
                self.clients.count_login(true);
            }
        }
        self.flow
            .block_on_full_disk(&self.store, &mut self.clients, from, turn);
        log_session(&self.store, &self.clients, from, id, Change::Opened, turn);
        router!(self).notify_of_session(from, id, true, turn);
    }

    /// Closes a session and replies, now or in later turns.
    pub(super) fn close_session_for_client(
        &mut self,
        from: ConnectionId,
        session: ClosingSession,
        turn: &mut Turn<'_>,
    ) {
        match self.close_session(from, session.id, session.lost, turn) {
            true => self
                .clients
                .answer(&mut self.store, from, session.ticket, Ok(()), turn),
            false => self.deferred.continue_closing(from, session),
        }
    }

    /// Closes a session: rolls back its open transactions, closes its consumers and aborts its uploads. Returns false if the
    /// work budget ended first; another call continues.
    pub(super) fn close_session(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        lost: bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        let Some(client) = self.clients.get(from) else {
            return true;
        };
        let open = client
            .transactions
            .iter()
            .filter(|(_, transaction)| transaction.session == id);
        let transactions: Vec<_> = open.map(|(id, _)| *id).collect();
        for transaction in transactions {
            self.transactions.rollback_transaction(
                &mut router!(self),
                from,
                transaction,
                None,
                turn,
            );
        }
        if lost {
            self.transactions
                .lose_branches(&mut router!(self), from, Some(id), turn);
        }
        self.termini.leave_termini(
            &mut router!(self),
            &mut self.purges,
            from,
            Some(id),
            lost,
            turn,
        );
        if !self.close_consumers(from, Some(id), lost, turn) {
            return false;
        }
        self.large
            .abort_uploads(&mut self.store, &mut self.clients, from, Some(id), turn);
        self.transactions
            .leave_branches(&mut self.clients, from, id);
        self.flow
            .refuse_credit_requests(&mut self.store, &mut self.clients, from, id, turn);
        self.publish_facts(turn);
        let change = Change::Closed { failed: lost };
        log_session(&self.store, &self.clients, from, id, change, turn);
        router!(self).notify_of_session(from, id, false, turn);
        remember_caller(&self.store, &mut self.clients, from);
        let client = self.clients.get_mut(from);
        if let Some(session) = client.and_then(|client| client.sessions.remove(&id)) {
            self.metadata.forget(*session);
        }
        true
    }

    /// Closes the consumers of a connection, or of one of its sessions. If the work budget ends first, stops the session
    /// of the next one, so that it does not receive what the closed ones return, and returns false.
    pub(super) fn close_consumers(
        &mut self,
        from: ConnectionId,
        session: Option<SessionId>,
        lost: bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        // A federation that gives its connection up closes its session, while it may still be storing messages.
        let lost = lost
            || self.clients.naming_peer(from).is_some()
                && session.is_some_and(|it| self.clients.role_of(from, it).is_link());
        let mut next = ConsumerId(0);
        while let Some((id, of)) = next_consumer(&self.store, &self.clients, from, session, next) {
            if self.store.is_exhausted() {
                if let Some(of) = of
                    && self
                        .clients
                        .session_mut(from, of)
                        .is_some_and(|it| !it.stopped)
                {
                    stop_consumers(&mut self.store, &mut self.clients, from, of, true);
                }
                return false;
            }
            close_consumer(&mut router!(self), &mut self.purges, (from, id), lost, turn);
            next = id;
        }
        true
    }

    /// Handles a command for an open session.
    pub(super) fn session_command(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        command: SessionCommand,
        turn: &mut Turn<'_>,
    ) {
        match command {
            SessionCommand::Start => {
                stop_consumers(&mut self.store, &mut self.clients, from, id, false)
            }
            SessionCommand::Stop(ticket) => {
                stop_consumers(&mut self.store, &mut self.clients, from, id, true);
                self.clients
                    .answer(&mut self.store, from, ticket, Ok(()), turn);
            }
            SessionCommand::Barrier(ticket) => {
                self.clients
                    .answer(&mut self.store, from, Some(ticket), Ok(()), turn);
            }
            SessionCommand::Metadata(metadata) => {
                let result = self.set_metadata(from, id, &metadata);
                if result.is_ok() {
                    log_metadata(&self.store, from, id, &metadata, turn);
                }
                self.clients
                    .answer(&mut self.store, from, metadata.ticket, result, turn);
            }
            SessionCommand::Room {
                address,
                patient,
                ticket,
            } => {
                let request = CreditRequest {
                    session: id,
                    ticket,
                    address,
                    waits_on_fail: patient,
                };
                self.flow
                    .request_credit(&mut self.store, &mut self.clients, from, request, turn);
            }
            SessionCommand::Supersede(name) => self.supersede(from, id, name, turn),
            SessionCommand::AddProducer(producer) => {
                let most = self.store.settings().limits.consumers;
                let session = self.clients.session_mut(from, id);
                if let Some(session) = session.filter(|session| session.producers.len() < most) {
                    let since = turn.wall();
                    session
                        .producers
                        .insert(producer.id, (*producer, since.stamp()));
                }
            }
            SessionCommand::RemoveProducer(producer) => {
                if let Some(session) = self.clients.session_mut(from, id) {
                    session.producers.remove(&producer);
                }
            }
            SessionCommand::Open { .. } | SessionCommand::Close(_) | SessionCommand::Lose => {}
        }
    }

    fn set_metadata(
        &mut self,
        from: ConnectionId,
        id: SessionId,
        entry: &Metadata,
    ) -> Result<(), Refusal> {
        let session = self.clients.get(from).and_then(|it| it.sessions.get(&id));
        if CLIENT_ID_KEYS.contains(&&*entry.key)
            && session.is_some_and(|it| {
                !self
                    .clients
                    .allows_client_id(&self.store, from, &it.identity, &entry.value)
            })
        {
            // AMQP and OpenWire clients generate an id if the application sets none. Such an id is accepted, and reserves nothing.
            return match *entry.key == *CLIENT_ID {
                true => Err(self.clients.refuse_client_id(
                    &mut self.store,
                    SessionKey::new(from, id),
                    &entry.value,
                )),
                false => Ok(()),
            };
        }
        let session = self.clients.session_mut(from, id);
        let session = session.ok_or(Refusal::Unknown("session"))?;
        let before = session.metadata.get(&entry.key);
        let is_own = before == Some(&entry.value);
        if entry.unique && self.metadata.count(&entry.key, &entry.value) > usize::from(is_own) {
            return Err(Refusal::MetadataInUse(entry.value.clone()));
        }
        let others = session
            .metadata
            .iter()
            .filter(|(key, _)| **key != entry.key);
        let size: usize = others.map(|(key, value)| key.len() + value.len()).sum();
        if size + entry.key.len() + entry.value.len() > METADATA_BYTES_MAX {
            return Err(Refusal::LimitReached("metadata of one session"));
        }
        self.metadata.set(session, &entry.key, &entry.value);
        if *entry.key == *CLIENT_ID {
            session.client_id = Some(entry.value.clone());
            session.has_foreign_client_id = false;
            session.forget_grant();
        }
        Ok(())
    }
}

/// The first consumer from `first` on that belongs to the session, or to any; with its session.
fn next_consumer(
    store: &Store,
    clients: &Clients,
    client: ConnectionId,
    session: Option<SessionId>,
    first: ConsumerId,
) -> Option<(ConsumerId, Option<SessionId>)> {
    let consumers = clients.get(client)?.consumers.range(first..);
    let mut with_sessions = consumers.map(|(id, queue)| {
        let queue = store.queue(*queue);
        (*id, queue.and_then(|it| it.session_of((client, *id))))
    });
    with_sessions.find(|(_, of)| session.is_none() || *of == session)
}
