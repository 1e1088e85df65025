// SPDX-License-Identifier: Apache-2.0
//! Lookups of sessions and consumers, and permission checks.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::event::Refusal;
use hind_model::id::{AddressId, ClientSessionId, ConnectionId, ConsumerId, QueueId, SessionId};
use hind_model::security::permissions::Permission;

use super::Context;
use crate::consumer_key::ConsumerKey;
use crate::context::Fact;
use crate::queue::Queue;
use crate::queue::consumer::Consumer;
use crate::session::Session;

/// How many security checks of one kind have succeeded and failed. Both stay 0 while security is disabled.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    pub succeeded: u64,
    pub failed: u64,
}

impl Context {
    pub(crate) fn user_of(&self, from: ConnectionId, session: SessionId) -> Arc<str> {
        let session = self
            .clients
            .get(from)
            .and_then(|client| client.sessions.get(&session));
        session.map_or_else(|| "".into(), |session| session.identity.user.clone())
    }

    /// A session of a connection.
    pub(crate) fn session_mut(&mut self, of: ConnectionId, id: SessionId) -> Option<&mut Session> {
        Some(self.clients.get_mut(of)?.sessions.get_mut(&id)?)
    }

    /// The MQTT session of a connection.
    pub(crate) fn client_session_of(&self, from: ConnectionId) -> Option<ClientSessionId> {
        self.clients.get(from)?.client_session
    }

    /// The notification address, if it has a queue other than those of cluster members.
    pub(crate) fn notification_address(&self) -> Option<AddressId> {
        let name = &self.settings.management.notification_address;
        let address = self.state.addresses.named(name)?;
        let mut queues = address
            .queues
            .iter()
            .filter_map(|id| self.state.queues.get(*id));
        queues
            .any(|queue| !queue.is_unroutable())
            .then_some(address.record.id)
    }

    /// Notes a denied permission, to be audited and notified.
    pub(crate) fn note_denied(&mut self, user: Arc<str>, permission: Permission, name: &Arc<str>) {
        let address = split_fqqn(name).0.into();
        self.note(Fact::Denied {
            user,
            permission,
            address,
        });
    }

    /// The queue of a consumer.
    pub(crate) fn queue_of(&self, (client, consumer): ConsumerKey) -> Option<QueueId> {
        let client = self.clients.get(client)?;
        client.consumers.get(&consumer).copied()
    }

    /// A consumer by its key; `None` for a browser.
    pub(crate) fn consumer_mut(&mut self, key: ConsumerKey) -> Option<&mut Consumer> {
        let queue = self.queue_of(key)?;
        self.state.queues.get_mut(queue)?.consumer_mut(key)
    }

    /// The number of client connections.
    pub(crate) fn client_count(&self) -> usize {
        self.clients.len() - self.outgoing.len()
    }

    /// Checks that the session's user has a permission on an address or FQQN.
    pub(crate) fn authorize(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        let session = self
            .clients
            .get_mut(from)
            .and_then(|client| client.sessions.get_mut(&session));
        let session = session.ok_or(Refusal::Unknown("session"))?;
        let result = session.authorize(&self.settings, permission, name);
        if result.is_err() {
            let user = session.identity.user.clone();
            self.denials.add(session, permission, name);
            self.note_denied(user, permission, name);
            self.authorizations.failed += 1;
        } else {
            self.authorizations.succeeded += u64::from(self.settings.security_enabled);
        }
        result
    }

    /// Whether the session is that of another broker of the cluster.
    pub(crate) fn is_member(&self, from: ConnectionId, session: SessionId) -> bool {
        let session = self
            .clients
            .get(from)
            .and_then(|it| it.sessions.get(&session));
        session.is_some_and(|session| session.identity.is_member)
    }

    /// Whether the session may do what is reserved for the cluster user. Without security, any session may.
    pub(crate) fn acts_as_member(&self, from: ConnectionId, session: SessionId) -> bool {
        !self.settings.security_enabled || self.is_member(from, session)
    }

    /// Checks that the session [acts as a member](Self::acts_as_member). The refusal names `permission` on `name`.
    pub(crate) fn authorize_member(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        if self.acts_as_member(from, session) {
            return Ok(());
        }
        let user = self.user_of(from, session);
        self.note_denied(user.clone(), permission, name);
        self.authorizations.failed += 1;
        let (address, queue) = split_fqqn(name);
        Err(Refusal::NotAuthorized {
            user,
            permission,
            address: address.into(),
            queue: queue.map(Into::into),
        })
    }

    /// Checks a permission on a queue: by the security settings of its FQQN, or else of its address.
    pub(crate) fn authorize_queue(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        address: &str,
        queue: &str,
    ) -> Result<(), Refusal> {
        if !self.settings.security_enabled {
            return Ok(());
        }
        let name = format!("{address}{QUALIFIER}{queue}").into();
        self.authorize(from, session, permission, &name)
    }

    /// With `temporary-queues-private`, checks that no other connection owns the queue of this name.
    pub(crate) fn check_not_private(
        &mut self,
        (from, session): (ConnectionId, SessionId),
        permission: Permission,
        queue: &str,
    ) -> Result<(), Refusal> {
        if !self.settings.security.access().has_private_temporary_queues {
            return Ok(());
        }
        let found = self.state.queues.named(queue);
        let Some(found) = found.filter(|it| it.owner().is_some_and(|owner| owner != from)) else {
            return Ok(());
        };
        let (address, user) = (
            Arc::clone(found.address_name()),
            self.user_of(from, session),
        );
        if self.is_member(from, session) || self.is_outgoing(from) {
            return Ok(());
        }
        self.note_denied(Arc::clone(&user), permission, &address);
        self.authorizations.failed += 1;
        let queue = Some(queue.into());
        Err(Refusal::NotAuthorized {
            user,
            permission,
            address,
            queue,
        })
    }

    /// The consumers of a session, with their queues.
    pub(crate) fn consumers_of(
        &self,
        client: ConnectionId,
        session: SessionId,
    ) -> impl Iterator<Item = (ConsumerId, &Queue, &Consumer)> {
        let consumers = self.clients.get(client).map(|client| &client.consumers);
        let all = consumers
            .into_iter()
            .flatten()
            .filter_map(move |(id, queue)| {
                let queue = self.state.queues.get(*queue)?;
                Some((*id, queue, &**queue.consumers().get(&(client, *id))?))
            });
        all.filter(move |(_, _, consumer)| consumer.session == session)
    }

    /// The number of sessions that have cached a permission.
    pub(crate) fn cached_grants(&self) -> usize {
        let sessions = self.clients.values().flat_map(|of| of.sessions.values());
        sessions.filter(|session| session.has_grant()).count()
    }

    /// The security settings have changed. Clears the permissions that sessions have cached, and has all consumers reviewed.
    pub(crate) fn review_permissions(&mut self) {
        self.permission_changes += 1;
        if self.settings.security_enabled && self.settings.security.access().rechecks {
            self.reviews.begin_all();
        }
        self.forget_grants();
    }

    /// Clears the permissions that sessions have cached.
    pub(crate) fn forget_grants(&mut self) {
        let sessions = self
            .clients
            .values_mut()
            .flat_map(|of| of.sessions.values_mut());
        sessions.for_each(|session| session.forget_grant());
    }
}
