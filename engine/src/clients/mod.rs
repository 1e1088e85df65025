// SPDX-License-Identifier: Apache-2.0
//! The connections and their sessions: what they are, what they may do, and the replies that wait for them.

mod access;
pub(crate) mod callers;
pub(crate) mod claimant;
mod client_id;
pub(crate) mod denials;
pub(crate) mod doubts;
pub(crate) mod federated;
pub(crate) mod outgoing;
pub(crate) mod reading;
pub(crate) mod replies;
pub mod session;
pub(crate) mod settlements;

use std::collections::VecDeque;

use hind_model::event::{Block, Event};
use hind_model::id::{ConnectionId, ConsumerId, QueueId};
use hind_model::management::Caller;
use hind_model::ordered::OrderedMap;

use crate::clients::session::Client;
use crate::clients::session::blocks::Blocks;
use crate::clients::session::reviews::Reviews;
use crate::id_map::IndexedMap;
use crate::store::Store;
use access::Checks;
use callers::{Callers, Concluded};
use denials::Denials;
use outgoing::Forwarded;
use replies::Replies;
use settlements::Settlements;

/// Owns the connections. Other modules borrow one [`Client`] at a time.
///
/// *Invariants*: the [`Store`] knows the same connections; `outgoing` has those whose role is outgoing.
#[derive(Debug, Default)]
pub(crate) struct Clients {
    pub federated: federated::Federated,
    pub doubts: doubts::Doubts,
    /// The consumers of links that cannot name their messages until the pair allows format level 5, with their queues.
    pub unnamed_links: OrderedMap<(ConnectionId, ConsumerId), QueueId>,
    /// Boxed, because the map moves its values.
    by_id: IndexedMap<ConnectionId, Box<Client>>,
    /// The counts of the closed consumers of each connection that this broker has made.
    outgoing: OrderedMap<ConnectionId, Forwarded>,
    replies: Replies,
    /// The callers of management queries, which have no connection.
    callers: Callers,
    /// The connections whose producers are blocked.
    blocks: Blocks,
    /// Logins: each session that opens, and each rejected client.
    authentications: Checks,
    /// Permission checks.
    authorizations: Checks,
    /// The latest permissions that sessions were denied.
    denials: Denials,
    /// The consumers whose permission must be checked again.
    reviews: Reviews,
    /// Counts the changes of security settings and of users' rights.
    permission_changes: u64,
    /// Settlements and rollbacks that continue in later turns.
    settlements: VecDeque<Settlements>,
}

impl Clients {
    pub(crate) fn insert(&mut self, store: &mut Store, id: ConnectionId, client: Box<Client>) {
        store.add_connection(id);
        self.by_id.insert(id, client);
    }

    pub(crate) fn remove(&mut self, store: &mut Store, id: ConnectionId) -> Option<Box<Client>> {
        store.remove_connection(id);
        self.blocks.forget(id);
        self.by_id.remove(id)
    }

    #[inline]
    pub(crate) fn get(&self, id: ConnectionId) -> Option<&Client> {
        Some(self.by_id.get(id)?)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: ConnectionId) -> Option<&mut Client> {
        Some(self.by_id.get_mut(id)?)
    }

    #[inline]
    pub(crate) fn contains(&self, id: ConnectionId) -> bool {
        self.by_id.contains_key(id)
    }

    /// All connections, in the order of their ids.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (ConnectionId, &Client)> {
        self.from(ConnectionId(0))
    }

    /// The connections from `first` on.
    pub(crate) fn from(
        &self,
        first: ConnectionId,
    ) -> impl Iterator<Item = (ConnectionId, &Client)> {
        self.by_id.from(first).map(|(id, client)| (id, &**client))
    }

    /// Blocks a connection's producers. Returns the event for it, unless it was blocked already.
    pub(crate) fn block(
        &mut self,
        client: ConnectionId,
        reason: Block,
    ) -> Option<(ConnectionId, Event)> {
        self.blocks.begin(client, reason)
    }

    /// Ends a reason. Returns the events for the connections that no other reason blocks.
    pub(crate) fn unblock(&mut self, reason: &Block) -> Vec<(ConnectionId, Event)> {
        self.blocks.end(reason)
    }

    /// See [`Callers::add`].
    pub(crate) fn add_caller(&mut self, caller: Caller) -> ConnectionId {
        self.callers.add(caller)
    }

    pub(crate) fn caller(&self, id: ConnectionId) -> Option<&Caller> {
        self.callers.get(id)
    }

    pub(crate) fn remove_caller(&mut self, id: ConnectionId) {
        self.callers.remove(id);
    }

    /// Keeps the outcome of a query's operation for [`Clients::take_outcomes`].
    pub(crate) fn conclude(&mut self, outcome: Concluded) {
        self.callers.outcomes.push(outcome);
    }

    pub(crate) fn take_outcomes(&mut self) -> Vec<Concluded> {
        std::mem::take(&mut self.callers.outcomes)
    }
}
