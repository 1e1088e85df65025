// SPDX-License-Identifier: Apache-2.0
//! Lookups of sessions and consumers, and permission checks.

use std::sync::Arc;

use hind_model::address::name::{QUALIFIER, split_fqqn};
use hind_model::address::routing_type::RoutingType;
use hind_model::event::Refusal;
use hind_model::id::{ClientSessionId, ConnectionId, ConsumerId, QueueId, SessionId};
use hind_model::security::permissions::Permission;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::time::Instant;

use super::Clients;
use super::denials::Denials;
use crate::clients::session::reviews::Review;
use crate::clients::session::{Session, rule_of_queue};
use crate::keys::{ConsumerKey, SessionKey};
use crate::queue::Queue;
use crate::queue::consumer::Consumer;
use crate::store::Store;

/// How many security checks of one kind have succeeded and failed. Both stay 0 while security is disabled.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Checks {
    pub succeeded: u64,
    pub failed: u64,
}

impl Clients {
    pub(crate) fn user_of(&self, from: ConnectionId, session: SessionId) -> Arc<str> {
        let session = self
            .by_id
            .get(from)
            .and_then(|client| client.sessions.get(&session));
        session.map_or_else(|| "".into(), |session| session.identity.user.clone())
    }

    /// A session of a connection.
    pub(crate) fn session_mut(&mut self, of: ConnectionId, id: SessionId) -> Option<&mut Session> {
        Some(self.by_id.get_mut(of)?.sessions.get_mut(&id)?)
    }

    /// The MQTT session of a connection.
    pub(crate) fn client_session_of(&self, from: ConnectionId) -> Option<ClientSessionId> {
        self.by_id.get(from)?.client_session
    }

    /// The queue of a consumer.
    pub(crate) fn queue_of(&self, (client, consumer): ConsumerKey) -> Option<QueueId> {
        let client = self.by_id.get(client)?;
        client.consumers.get(&consumer).copied()
    }

    /// A consumer by its key; `None` for a browser.
    pub(crate) fn consumer_mut<'s>(
        &self,
        store: &'s mut Store,
        key: ConsumerKey,
    ) -> Option<&'s mut Consumer> {
        let queue = self.queue_of(key)?;
        store.queue_mut(queue)?.consumer_mut(key)
    }

    /// The number of client connections.
    pub(crate) fn client_count(&self) -> usize {
        self.by_id.len() - self.outgoing.len()
    }

    /// Whether [`Self::authorize`] is known to succeed. For each use of that, call [`Self::count_granted`].
    pub(crate) fn was_granted(
        &self,
        store: &Store,
        caller: SessionKey,
        permission: Permission,
        name: &Arc<str>,
    ) -> bool {
        let session = self
            .get(caller.connection)
            .and_then(|it| it.sessions.get(&caller.session));
        session.is_some_and(|it| it.was_granted(store.settings(), permission, name))
    }

    #[inline]
    pub(crate) fn count_granted(&mut self, store: &Store) {
        self.authorizations.succeeded += u64::from(store.settings().security_enabled);
    }

    /// Checks that the session's user has a permission on an address or FQQN.
    pub(crate) fn authorize(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        let session = self
            .by_id
            .get_mut(from)
            .and_then(|client| client.sessions.get_mut(&session));
        let session = session.ok_or(Refusal::Unknown("session"))?;
        let result = session.authorize(store.settings(), permission, name);
        if result.is_err() {
            let user = session.identity.user.clone();
            self.denials.add(session, permission, name);
            store.note_denied(user, permission, name);
            self.authorizations.failed += 1;
        } else {
            self.count_granted(store);
        }
        result
    }

    /// Whether the session is that of another broker of the cluster.
    pub(crate) fn is_member(&self, from: ConnectionId, session: SessionId) -> bool {
        let session = self
            .by_id
            .get(from)
            .and_then(|it| it.sessions.get(&session));
        session.is_some_and(|session| session.identity.is_member)
    }

    /// Whether the session may do what is reserved for the cluster user. Without security, any session may.
    pub(crate) fn acts_as_member(
        &self,
        store: &Store,
        from: ConnectionId,
        session: SessionId,
    ) -> bool {
        !store.settings().security_enabled || self.is_member(from, session)
    }

    /// Checks that the session [acts as a member](Self::acts_as_member). The refusal names `permission` on `name`.
    pub(crate) fn authorize_member(
        &mut self,
        store: &mut Store,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        name: &Arc<str>,
    ) -> Result<(), Refusal> {
        if self.acts_as_member(store, from, session) {
            return Ok(());
        }
        let user = self.user_of(from, session);
        store.note_denied(user.clone(), permission, name);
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
        store: &mut Store,
        from: ConnectionId,
        session: SessionId,
        permission: Permission,
        address: &str,
        queue: &str,
    ) -> Result<(), Refusal> {
        if !store.settings().security_enabled {
            return Ok(());
        }
        let name = format!("{address}{QUALIFIER}{queue}").into();
        self.authorize(store, from, session, permission, &name)
    }

    /// With `temporary-queues-private`, checks that no other connection owns the queue of this name.
    pub(crate) fn check_not_private(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        permission: Permission,
        queue: &str,
    ) -> Result<(), Refusal> {
        if !store
            .settings()
            .security
            .access()
            .has_private_temporary_queues
        {
            return Ok(());
        }
        let found = store.queues().named(queue);
        let Some(found) =
            found.filter(|it| it.owner().is_some_and(|owner| owner != caller.connection))
        else {
            return Ok(());
        };
        let (address, user) = (
            Arc::clone(found.address_name()),
            self.user_of(caller.connection, caller.session),
        );
        if self.is_member(caller.connection, caller.session)
            || self.role(caller.connection).is_outgoing()
        {
            return Ok(());
        }
        store.note_denied(Arc::clone(&user), permission, &address);
        self.authorizations.failed += 1;
        let queue = Some(queue.into());
        Err(Refusal::NotAuthorized {
            user,
            permission,
            address,
            queue,
        })
    }

    /// With the strict `ownership-policy`, checks that a queue is not the subscription of another user.
    pub(crate) fn check_subscriber(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        id: QueueId,
    ) -> Result<(), Refusal> {
        let is_owned = |it: &&Queue| {
            store.ownership() == OwnershipPolicy::Strict
                && it.routing() == RoutingType::Multicast
                && !it.is_configured()
                && !it.record().user.is_empty()
        };
        let Some(queue) = store.queue(id).filter(is_owned) else {
            return Ok(());
        };
        let (owner, fqqn) = (Arc::clone(&queue.record().user), queue.fqqn());
        if rule_of_queue(store.settings(), &fqqn).is_some()
            || self.passes(store, caller, |it| {
                it.may_take(Some(&owner), || false, || false)
            })
        {
            return Ok(());
        }
        Err(self.refuse_subscription(store, caller, &fqqn))
    }

    /// The refusal of [`Clients::check_subscriber`].
    pub(crate) fn refuse_subscription(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        fqqn: &str,
    ) -> Refusal {
        let what = format!(
            "the subscription {fqqn}: it belongs to another user. To share it, add a security-setting with that name as its match"
        );
        self.refuse_claim(store, caller, &what)
    }

    /// The consumers of a session, with their queues.
    pub(crate) fn consumers_of<'s>(
        &self,
        store: &'s Store,
        client: ConnectionId,
        session: SessionId,
    ) -> impl Iterator<Item = (ConsumerId, &'s Queue, &'s Consumer)> {
        let consumers = self.by_id.get(client).map(|client| &client.consumers);
        let all = consumers
            .into_iter()
            .flatten()
            .filter_map(move |(id, queue)| {
                let queue = store.queue(*queue)?;
                Some((*id, queue, &**queue.consumers().get(&(client, *id))?))
            });
        all.filter(move |(_, _, consumer)| consumer.session == session)
    }

    /// The number of sessions that have cached a permission.
    pub(crate) fn cached_grants(&self) -> usize {
        let sessions = self.by_id.values().flat_map(|of| of.sessions.values());
        sessions.filter(|session| session.has_grant()).count()
    }

    /// The security settings have changed. Clears the permissions that sessions have cached, and has all consumers reviewed.
    pub(crate) fn review_permissions(&mut self, store: &Store) {
        self.permission_changes += 1;
        if store.settings().security_enabled && store.settings().security.access().rechecks {
            self.reviews.begin_all();
        }
        self.forget_grants();
    }

    /// Clears the permissions that sessions have cached.
    pub(crate) fn forget_grants(&mut self) {
        let sessions = self
            .by_id
            .values_mut()
            .flat_map(|of| of.sessions.values_mut());
        sessions.for_each(|session| session.forget_grant());
    }

    /// A user's rights have changed. The consumers of these sessions of the connection are reviewed.
    pub(crate) fn note_changed_rights(&mut self, client: ConnectionId, demoted: Vec<SessionId>) {
        self.permission_changes += 1;
        if !demoted.is_empty() {
            self.reviews.begin(client).demoted.extend(demoted);
        }
    }

    /// Rises with every change of the security settings or of a user's rights.
    pub(crate) fn permission_changes(&self) -> u64 {
        self.permission_changes
    }

    #[inline]
    pub(crate) fn has_reviews(&self) -> bool {
        !self.reviews.is_empty()
    }

    /// Takes the next connection whose consumers are to be reviewed.
    pub(crate) fn next_review(&mut self) -> Option<(ConnectionId, Review)> {
        if let Some(first) = self.reviews.all_from.take()
            && let Some((id, _)) = self.by_id.from(first).next()
        {
            self.reviews.all_from = id.0.checked_add(1).map(ConnectionId);
            self.reviews.begin(id);
        }
        self.reviews.of_connections.pop_first()
    }

    /// Leaves the rest of a review for a later turn.
    pub(crate) fn continue_review(&mut self, client: ConnectionId, review: Review) {
        self.reviews.of_connections.insert(client, review);
    }

    pub(crate) fn count_login(&mut self, has_succeeded: bool) {
        self.authentications.succeeded += u64::from(has_succeeded);
        self.authentications.failed += u64::from(!has_succeeded);
    }

    pub(crate) fn authentications(&self) -> Checks {
        self.authentications
    }

    pub(crate) fn authorizations(&self) -> Checks {
        self.authorizations
    }

    pub(crate) fn denials(&self) -> &Denials {
        &self.denials
    }

    /// See [`Denials::set_time`].
    #[inline]
    pub(crate) fn date_denials(&mut self, now: Instant) {
        self.denials.set_time(now);
    }
}
