// SPDX-License-Identifier: Apache-2.0
//! A connection's topology subscription: which nodes it is sent, initially and when they change.

use std::sync::Arc;
use std::time::Duration;

use hind_model::protocol::Outbound;
use hind_model::time::{Instant, Now};
use hind_model::topology::{Member, Topology};

use crate::cluster;
use crate::codec::{Packet, Version, channel};
use crate::connection::Connection;
use crate::context::send_packet;

/// Which part of the topology a connection is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Subscription {
    /// Nothing: the peer has not subscribed.
    None,
    /// Its own node. The peer subscribed at this time and has not asked for a session yet.
    Unclassified(Instant),
    /// Its own node: the peer is a client.
    Client,
    /// All nodes, although the peer has not identified itself as a member. An Artemis broker of a pair uses such a connection
    /// to count its voters and to find its primary.
    Observer,
    /// All nodes: the peer is a cluster member.
    Member,
}

impl Subscription {
    /// Clients ask for a session at once. A peer that pings after this long without having asked is an observer.
    const CLIENT_SESSION_TIMEOUT: Duration = Duration::from_secs(10);

    /// Whether the peer is sent all nodes.
    pub(crate) fn covers_all_nodes(self) -> bool {
        matches!(self, Self::Observer | Self::Member)
    }

    /// Whether a ping at `now` shows that the peer is an observer.
    pub(crate) fn is_observer_at(self, now: Instant) -> bool {
        matches!(self, Self::Unclassified(since) if now.since(since) >= Self::CLIENT_SESSION_TIMEOUT)
    }
}

impl Connection {
    /// Sends the initial topology. The client waits for the packet that is marked as the last.
    pub(crate) fn send_topology(&self, now: Now, out: &mut Outbound) {
        let Some(topology) = &self.topology else {
            let standalone = cluster::standalone(&self.node_id, now, self.version);
            return send_control(&standalone, self.version, out);
        };
        let others = match self.subscription.covers_all_nodes() {
            true => self.other_nodes(),
            false => &[],
        };
        let own = cluster::member(
            &cluster::own_node(topology),
            others.is_empty(),
            &self.options.reach,
            self.version,
        );
        send_control(&own, self.version, out);
        for (number, other) in (1..).zip(others) {
            let other = cluster::member(
                other,
                number == others.len(),
                &self.options.reach,
                self.version,
            );
            send_control(&other, self.version, out);
        }
    }

    /// Takes a new topology from the engine, and sends subscribers what has changed.
    pub(crate) fn update_topology(&mut self, topology: Arc<Topology>, out: &mut Outbound) {
        let known = self.topology.as_ref();
        if known.is_some_and(|known| known.event > topology.event) {
            return;
        }
        let is_newer = known.is_none_or(|known| known.event < topology.event);
        self.node_id = Arc::clone(&topology.node_id);
        if is_newer && self.subscription != Subscription::None && topology.active.is_some() {
            let update = cluster::member(
                &cluster::own_node(&topology),
                false,
                &self.options.reach,
                self.version,
            );
            send_control(&update, self.version, out);
        }
        if self.subscription.covers_all_nodes() {
            self.send_changes(self.other_nodes(), &topology.members, out);
        }
        self.topology = Some(topology);
    }

    /// The other nodes of the cluster.
    pub(crate) fn other_nodes(&self) -> &[Member] {
        self.topology.as_ref().map_or(&[], |it| &it.members)
    }

    /// Sends the changes of the other nodes from `before` to `after`.
    pub(crate) fn send_changes(&self, before: &[Member], after: &[Member], out: &mut Outbound) {
        for update in cluster::changes(before, after) {
            let update = cluster::member(&update, false, &self.options.reach, self.version);
            send_control(&update, self.version, out);
        }
    }

    /// A peer that uses channel 1 is a client. It must not fail over to other nodes, so any that it was sent are withdrawn.
    pub(crate) fn classify_as_client(&mut self, out: &mut Outbound) {
        match self.subscription {
            Subscription::Observer => self.send_changes(self.other_nodes(), &[], out),
            Subscription::Unclassified(_) => {}
            _ => return,
        }
        self.subscription = Subscription::Client;
    }

    /// Whether this broker is passive.
    pub(crate) fn is_passive(&self) -> bool {
        self.topology.as_ref().is_some_and(|it| !it.is_here)
    }
}

fn send_control(packet: &Packet, version: Version, out: &mut Outbound) {
    send_packet(packet, channel::CONTROL, version, out);
}
