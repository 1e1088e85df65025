// SPDX-License-Identifier: Apache-2.0
//! The connections that this broker has made to others. They consume like clients, but appear in no count, list,
//! notification or audit line.

use hind_model::id::{ConnectionId, SessionId};
use hind_model::security::rights::PeerRole;

use super::Context;
use crate::queue::consumer::Consumer;
use crate::session::Client;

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

impl Context {
    /// Whether this broker has made the connection.
    pub(crate) fn is_outgoing(&self, id: ConnectionId) -> bool {
        self.outgoing.contains_key(&id)
    }

    /// Whether it is outgoing, and not to another site. The consumers of such a connection are not announced.
    pub(crate) fn is_core_bridge(&self, id: ConnectionId) -> bool {
        self.is_outgoing(id) && !self.dialled.contains(&id)
    }

    fn role_of(&self, id: ConnectionId, session: SessionId) -> Option<PeerRole> {
        self.clients.get(id)?.sessions.get(&session)?.role
    }

    /// Whether the session belongs to an AMQP federation, or to a connection that this broker has made to another site.
    pub(crate) fn is_site(&self, id: ConnectionId, session: SessionId) -> bool {
        self.dialled.contains(&id) || self.role_of(id, session) == Some(PeerRole::Federation)
    }

    /// Whether the session consumes for another site, whichever side has made the connection.
    pub(crate) fn serves_site(&self, id: ConnectionId, session: SessionId) -> bool {
        self.dialled.contains(&id)
            || self
                .role_of(id, session)
                .is_some_and(|it| it != PeerRole::Cluster)
    }

    /// Gives a session the role that its handshake has established.
    pub(crate) fn set_role(&mut self, id: ConnectionId, session: SessionId, role: PeerRole) {
        let is_allowed = role != PeerRole::Cluster || self.acts_as_member(id, session);
        if let Some(client) = self.clients.get_mut(id).filter(|_| is_allowed)
            && let Some(session) = client.sessions.get_mut(&session)
        {
            session.role = Some(role);
            client.is_cluster_link |= role == PeerRole::Cluster;
        }
    }

    /// The connections that this broker has accepted, from `first` on.
    pub(crate) fn accepted(
        &self,
        first: ConnectionId,
    ) -> impl Iterator<Item = (ConnectionId, &Client)> {
        let all = self.clients.from(first).map(|(id, client)| (id, &**client));
        all.filter(|(id, _)| !self.is_outgoing(*id))
    }

    /// Keeps the counts of a consumer that closes, if its connection is outgoing. Returns whether it is.
    pub(crate) fn count_forwarded(&mut self, by: ConnectionId, consumer: &Consumer) -> bool {
        let Some(total) = self.outgoing.get_mut(&by) else {
            return false;
        };
        *total = total.plus(Forwarded::of(consumer));
        true
    }

    /// The counts of an outgoing connection, with its open consumers.
    pub(crate) fn forwarded_by(&self, id: ConnectionId) -> Forwarded {
        let closed = self.outgoing.get(&id).copied().unwrap_or_default();
        let consumers = self.clients.get(id).map(|client| &client.consumers);
        let open = consumers.into_iter().flatten().filter_map(|(of, queue)| {
            let consumer = self.state.queues.get(*queue)?.consumers().get(&(id, *of))?;
            Some(Forwarded::of(consumer))
        });
        open.fold(closed, Forwarded::plus)
    }
}
