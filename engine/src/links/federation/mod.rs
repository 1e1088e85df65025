// SPDX-License-Identifier: Apache-2.0
//! The links to other sites: which ones the policies want, and their retries; see [`hind_model::site`].
//!
//! [`Bridges`](crate::links::bridge::Bridges) makes the connections. Messages do not pass through here.
//!
//! After its handshake a broker connection is an ordinary one, so credit, settlement and large messages exist once.

mod demand;
mod link;
mod orphans;
mod peer;
mod statement;
mod view;

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::ConnectionId;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::security::permissions::Permission;
use hind_model::site::{BrokerConnection, Direction, Policy, Scope, SiteCommand, SiteSettings};
use hind_model::time::{Instant, Now};

use crate::address::divert::Diverts;
use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::cluster::Cluster;
use crate::keys::SessionKey;
use crate::routing::Router;
use crate::store::Store;
use crate::store::facts::{Fact, Subject};
use crate::turn::Turn;

pub(crate) use link::{LinkState, Stage};
pub(crate) use peer::Peer;
pub(crate) use view::PolicyState;

/// The other sites that are connected, whichever side has made the connection.
#[derive(Debug, Default)]
pub(crate) struct Sites {
    pub settings: Arc<SiteSettings>,
    peers: OrderedMap<ConnectionId, Peer>,
    /// The diverts' [generation](crate::address::divert::Diverts::generation) that the links reflect.
    diverts: u64,
    /// What was created, changed or deleted, or has gained or lost a consumer.
    changed: OrderedSet<Subject>,
    orphans: orphans::Orphans,
}

impl Sites {
    /// A connection that this broker has made is established. `node` is the other site's id.
    pub(crate) fn established(
        &mut self,
        id: ConnectionId,
        connection: &BrokerConnection,
        node: Option<Arc<str>>,
        now: Instant,
    ) {
        if let Some(node) = node.clone().filter(|_| !connection.federations.is_empty()) {
            self.orphans.expect(id, node, now);
        }
        let peer = self.peer(id);
        (peer.node, peer.is_dialled) = (node, true);
        for policy in &connection.policies {
            peer.adopt(Arc::clone(policy));
        }
        if let Some(mirror) = &connection.mirror {
            peer.adopt(mirror.policy(&connection.name).into());
        }
    }

    /// A session of an accepted connection has declared its role.
    pub(crate) fn declared(&mut self, clients: &Clients, caller: SessionKey, now: Instant) {
        let node = clients
            .get(caller.connection)
            .and_then(|it| it.sessions.get(&caller.session)?.client_id.clone());
        if let Some(node) =
            node.filter(|_| clients.role_of(caller.connection, caller.session) == Role::Federation)
        {
            self.orphans.expect(caller.connection, node, now);
        }
    }

    /// A connection is gone, and its links with it.
    pub(crate) fn closed(&mut self, cluster: &mut Cluster, id: ConnectionId) {
        if self.peers.remove(&id).is_some() && self.peers.is_empty() {
            self.changed.clear();
            cluster.upstreams.changed = None;
        }
    }

    /// Handles a report from the machine of a connection.
    pub(crate) fn command(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        command: SiteCommand,
        turn: &mut Turn<'_>,
    ) {
        if let SiteCommand::MaySend(session, address, ticket) = command {
            let result = clients.authorize(store, from, session, Permission::Send, &address);
            return clients.answer(store, from, Some(ticket), result, turn);
        }
        self.peer(from).command(store, clients, command, turn);
    }

    /// Notes a change that may start or end a link.
    pub(crate) fn note(&mut self, cluster: &mut Cluster, diverts: &Diverts, fact: &Fact) {
        if matches!(fact, Fact::QueueCreated { queue, .. } if queue.is_durable && queue.record.routing == RoutingType::Multicast)
        {
            cluster.note_subscription();
        }
        if self.is_in_use() {
            self.changed.extend(fact.subject());
            // The demand on a divert's address belongs to the queues of its forwarding addresses.
            if let Fact::AddressPut { record, .. } | Fact::AddressDeleted { record, .. } = fact
                && (diverts.of(&record.name).iter()).any(|it| it.deployment.address == record.name)
            {
                let follows = |it: &&mut Peer| it.policies.iter().any(|it| it.divert_bindings);
                self.peers
                    .values_mut()
                    .filter(follows)
                    .for_each(Peer::rescan);
            }
        }
    }

    fn peer(&mut self, id: ConnectionId) -> &mut Peer {
        self.peers.entry(id).or_insert_with(|| Peer::new(id))
    }

    /// The connections on which this broker federates the queues of a node, newest first.
    pub(crate) fn queue_upstreams(&self, node: &str) -> impl Iterator<Item = ConnectionId> {
        let pulls = |it: &Arc<Policy>| {
            it.kind.is_federation() && it.scope == Scope::Queue && it.direction == Direction::From
        };
        let peers = self.peers.iter().rev().filter(move |(_, it)| {
            it.node.as_deref() == Some(node) && it.policies.iter().any(pulls)
        });
        peers.map(|(id, _)| *id)
    }

    /// Whether any other site is connected.
    pub(crate) fn is_in_use(&self) -> bool {
        !self.peers.is_empty() || self.orphans.deadline().is_some()
    }

    /// When [`Sites::review`] has work.
    pub(crate) fn deadline(&self, cluster: &Cluster, now: Now) -> Option<Instant> {
        if !self.is_in_use() {
            return None;
        }
        match self.changed.is_empty()
            && cluster
                .upstreams
                .changed
                .as_ref()
                .is_none_or(OrderedSet::is_empty)
        {
            true => self
                .peers
                .values()
                .filter_map(|it| it.deadline(now))
                .chain(self.orphans.deadline())
                .min(),
            false => Some(now.monotonic),
        }
    }

    /// Starts and ends links as the demand has changed, and runs their timers.
    pub(crate) fn review(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        for peer in self.peers.values_mut() {
            peer.state_reach(router, turn);
        }
        let diverts = &router.own.diverts;
        if std::mem::replace(&mut self.diverts, diverts.generation) != diverts.generation {
            self.peers.values_mut().for_each(Peer::rescan);
        }
        while !router.store.is_exhausted()
            && let Some(subject) = self.changed.pop_first().or_else(|| {
                router
                    .cluster
                    .upstreams
                    .changed
                    .as_mut()?
                    .pop_first()
                    .map(Subject::Queue)
            })
        {
            for peer in self.peers.values_mut() {
                peer.review(router, subject, turn);
            }
        }
        for peer in self.peers.values_mut() {
            peer.expire(router, turn);
            peer.scan(router, turn);
        }
        self.orphans.review(router.store, router.clients, turn);
    }
}
