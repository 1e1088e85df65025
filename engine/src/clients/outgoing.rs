// SPDX-License-Identifier: Apache-2.0
//! The roles of connections, and the counts of those that this broker has made to others.

use hind_model::id::{ConnectionId, SessionId};
use hind_model::security::rights::PeerRole;

use super::Clients;
use crate::clients::session::Client;
use crate::clients::session::role::Role;
use crate::queue::consumer::Consumer;
use crate::store::Store;
use crate::store::mirrors::acting::Taker;

/// What the consumers of an outgoing connection have done.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Forwarded {
    pub sent: u64,
    pub acknowledged: u64,
    /// Sent and not confirmed: now, or when the consumer closed.
    pub unconfirmed: u64,
}

impl Forwarded {
    fn of(consumer: &Consumer) -> Self {
        Self {
            sent: consumer.delivered.messages,
            acknowledged: consumer.acknowledged,
            unconfirmed: consumer.unsettled.len() as u64,
        }
    }

    pub fn plus(self, other: Self) -> Self {
        Self {
            sent: self.sent + other.sent,
            acknowledged: self.acknowledged + other.acknowledged,
            unconfirmed: self.unconfirmed + other.unconfirmed,
        }
    }
}

impl Clients {
    /// The role of a connection; that of a client if it is gone.
    #[inline]
    pub(crate) fn role(&self, id: ConnectionId) -> Role {
        self.get(id).map(|it| it.role).unwrap_or_default()
    }

    /// The role of a session.
    #[inline]
    pub(crate) fn role_of(&self, id: ConnectionId, session: SessionId) -> Role {
        let of = |it: &Client| {
            it.role
                .with(it.sessions.get(&session).and_then(|it| it.role))
        };
        self.get(id).map(of).unwrap_or_default()
    }

    /// Why the consumers of a session take messages.
    pub(crate) fn taker_of(&self, id: ConnectionId, session: SessionId) -> Taker {
        let declared = || self.get(id)?.sessions.get(&session)?.role;
        match self.role_of(id, session) {
            Role::Client | Role::Node => Taker::Client,
            Role::Federation | Role::Site => Taker::Demand,
            Role::OwnSiteLink if declared() == Some(PeerRole::Federation) => Taker::Demand,
            Role::OwnSiteLink | Role::OwnBridge => Taker::Bridge,
        }
    }

    /// Gives a session the role that its handshake has established.
    pub(crate) fn set_role(
        &mut self,
        store: &Store,
        id: ConnectionId,
        session: SessionId,
        role: PeerRole,
    ) {
        let is_allowed = role != PeerRole::Cluster || self.acts_as_member(store, id, session);
        if let Some(client) = self.get_mut(id).filter(|_| is_allowed)
            && let Some(session) = client.sessions.get_mut(&session)
        {
            session.role = Some(role);
            if (client.role, role) == (Role::Client, PeerRole::Cluster) {
                client.role = Role::Node;
            }
        }
    }

    /// Notes that this broker has made a connection. Returns whether that is new.
    pub(crate) fn mark_outgoing(&mut self, id: ConnectionId) -> bool {
        let Some(client) = self.get_mut(id).filter(|it| !it.role.is_outgoing()) else {
            return false;
        };
        client.role = Role::OwnBridge;
        self.outgoing.insert(id, Forwarded::default());
        true
    }

    /// Notes that an outgoing connection leads to another site.
    pub(crate) fn mark_site_link(&mut self, id: ConnectionId) {
        if let Some(client) = self.get_mut(id).filter(|it| it.role.is_outgoing()) {
            client.role = Role::OwnSiteLink;
        }
    }

    /// Removes the counts of a connection that has ended, if it was outgoing.
    pub(crate) fn take_forwarded(&mut self, id: ConnectionId) -> Option<Forwarded> {
        self.outgoing.remove(&id)
    }

    /// The connections that this broker has accepted, from `first` on.
    pub(crate) fn accepted(
        &self,
        first: ConnectionId,
    ) -> impl Iterator<Item = (ConnectionId, &Client)> {
        self.from(first).filter(|(_, it)| !it.role.is_outgoing())
    }

    /// Keeps the counts of a consumer that closes, if its connection is outgoing.
    pub(crate) fn count_forwarded(&mut self, by: ConnectionId, consumer: &Consumer) {
        if let Some(total) = self.outgoing.get_mut(&by) {
            *total = total.plus(Forwarded::of(consumer));
        }
    }

    /// The counts of an outgoing connection, with its open consumers.
    pub(crate) fn forwarded_by(&self, store: &Store, id: ConnectionId) -> Forwarded {
        let closed = self.outgoing.get(&id).copied().unwrap_or_default();
        let consumers = self.get(id).map(|client| &client.consumers);
        let open = consumers.into_iter().flatten().filter_map(|(of, queue)| {
            let consumer = store.queue(*queue)?.consumers().get(&(id, *of))?;
            Some(Forwarded::of(consumer))
        });
        open.fold(closed, Forwarded::plus)
    }
}
