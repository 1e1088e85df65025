// SPDX-License-Identifier: Apache-2.0
//! Which client ids a user may use, and whose MQTT session it may end, resume or take over.

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::ConnectionId;
use hind_model::security::permissions::Permission;
use hind_model::security::rights::OwnershipPolicy;
use hind_model::security::user::Identity;
use hind_model::time::Instant;

use super::Clients;
use super::claimant::Claimant;
use crate::keys::SessionKey;
use crate::mqtt_state::sessions::ClientSession;
use crate::queue::Queue;
use crate::store::Store;

/// What a subscription of an MQTT session reads.
enum Source<'a> {
    Queue(&'a Queue),
    /// The history of this address.
    Stream(&'a str),
}

impl Source<'_> {
    fn grants(&self, claimant: &Claimant<'_>, permission: Permission) -> bool {
        match self {
            Self::Queue(it) => claimant.may(permission, &it.fqqn()),
            Self::Stream(address) => claimant.may(permission, address),
        }
    }

    /// A queue's creator counts too, so that one withdrawn permission does not lock a device out of its session.
    fn may_be_read_by(&self, claimant: &Claimant<'_>) -> bool {
        match self {
            Self::Queue(it) => {
                it.record().user == claimant.identity.user
                    || self.grants(claimant, Permission::Consume)
            }
            Self::Stream(_) => self.grants(claimant, Permission::Browse),
        }
    }

    /// An MQTT 5 client needs the permissions of durable queues for all of its queues, so those always count.
    fn may_be_deleted_by(&self, claimant: &Claimant<'_>) -> bool {
        self.grants(claimant, Permission::DeleteDurableQueue)
            || matches!(self, Self::Queue(it) if !it.is_durable())
                && self.grants(claimant, Permission::DeleteNonDurableQueue)
    }
}

impl Clients {
    /// Whether `allowed-client-ids` lets a user of this connection use a client id.
    pub(crate) fn allows_client_id(
        &self,
        store: &Store,
        from: ConnectionId,
        identity: &Identity,
        client_id: &str,
    ) -> bool {
        let settings = store.settings();
        let Some(allowed) = &settings.security.access().client_ids else {
            return true;
        };
        let common_name = self.get(from).and_then(|it| it.common_name.as_deref());
        !settings.security_enabled
            || self.role(from).is_outgoing()
            || allowed.allows(client_id, &identity.user, common_name.unwrap_or_default())
            || Claimant::new(store, identity, "").is_administrator()
    }

    /// The refusal of a client id that [`Clients::allows_client_id`] does not allow.
    pub(crate) fn refuse_client_id(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        client_id: &str,
    ) -> Refusal {
        let what =
            format!("the client id {client_id}: it matches no pattern of allowed-client-ids");
        self.refuse_claim(store, caller, &what)
    }

    /// The refusal of a CONNECT for another user's session.
    pub(crate) fn refuse_session(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        client_id: &str,
    ) -> Refusal {
        let what = format!(
            "the client id {client_id}: its MQTT session belongs to another user. Choose another id, or have an administrator call setMqttSessionOwner"
        );
        self.refuse_claim(store, caller, &what)
    }

    /// Checks that a CONNECT may have its client id, and the session of that id on this node.
    pub(crate) fn authorize_connect(
        &mut self,
        store: &mut Store,
        caller: SessionKey,
        client_id: &str,
        now: Instant,
    ) -> Result<(), Refusal> {
        let session = self.session_mut(caller.connection, caller.session);
        if session.is_some_and(|it| it.has_foreign_client_id) {
            return Err(self.refuse_client_id(store, caller, client_id));
        }
        match self.passes(store, caller, |it| {
            self.may_take_session(it, client_id, now)
        }) {
            true => Ok(()),
            false => Err(self.refuse_session(store, caller, client_id)),
        }
    }

    /// Whether a user on another node may have the session of a client id on this one. Artemis, earlier releases and nodes without
    /// owners name no user, and their clients may have any session.
    pub(crate) fn admits_remote(
        &self,
        store: &mut Store,
        user: Option<&Identity>,
        client_id: &str,
        now: Instant,
    ) -> bool {
        let Some(user) = user else {
            return true;
        };
        let claimant = Claimant::new(store, user, client_id);
        let may_take = self.may_take_session(&claimant, client_id, now);
        store.spend(claimant.work());
        may_take
    }

    /// The user of an MQTT connection, if sessions have owners.
    pub(crate) fn mqtt_user(&self, store: &Store, connection: ConnectionId) -> Option<&Identity> {
        let session = self.get(connection)?.sessions.values().next()?;
        (store.ownership() != OwnershipPolicy::None).then_some(&session.identity)
    }

    /// The owner of an MQTT session. One that ends with its connection belongs to that connection's user.
    pub(crate) fn session_owner<'a>(
        &'a self,
        store: &'a Store,
        session: &ClientSession,
    ) -> Option<&'a Arc<str>> {
        store
            .owner(session.id.0)
            .or_else(|| Some(&self.mqtt_user(store, session.connection?)?.user))
    }

    fn may_take_session(&self, claimant: &Claimant<'_>, client_id: &str, now: Instant) -> bool {
        let store = claimant.store;
        let session = store.client_sessions().of_client(client_id);
        let Some(session) = session.filter(|it| it.ends_at.is_none_or(|at| at > now)) else {
            return true;
        };
        let sources = || self.sources_of(store, session);
        let may_delete = || match sources().next() {
            Some(_) => sources().all(|it| it.may_be_deleted_by(claimant)),
            // Otherwise any user could disconnect a device that only publishes, and have its will published.
            None => {
                let (delete, mut will) = (Permission::DeleteDurableQueue, session.will.iter());
                claimant.may_by_default(delete)
                    && will.all(|it| claimant.may(delete, &it.will.message.address))
            }
        };
        claimant.may_take(
            self.session_owner(store, session),
            || sources().all(|it| it.may_be_read_by(claimant)),
            may_delete,
        )
    }

    /// What the stored subscriptions of a session and the consumers of its connection read.
    fn sources_of<'a>(
        &'a self,
        store: &'a Store,
        session: &ClientSession,
    ) -> impl Iterator<Item = Source<'a>> + use<'a> {
        let stored = store
            .client_sessions()
            .subscriptions_by_filter(session.id)
            .filter_map(|it| {
                let stream = || Some(Source::Stream(store.state().stream_in(&it.queue)?.0));
                store
                    .queues()
                    .named(&it.queue)
                    .map(Source::Queue)
                    .or_else(stream)
            });
        let client = session.connection.and_then(|it| self.get(it));
        let open = client
            .into_iter()
            .flat_map(|it| it.consumers.values())
            .filter_map(|id| store.queue(*id));
        stored.chain(open.map(|it| match it.is_stream() {
            true => Source::Stream(it.address_name()),
            false => Source::Queue(it),
        }))
    }
}
