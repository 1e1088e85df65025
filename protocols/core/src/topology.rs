// SPDX-License-Identifier: Apache-2.0
//! A connection's topology subscription: which nodes it is sent, initially and when they change.

use std::sync::Arc;

use hind_model::protocol::Outbound;
use hind_model::protocol::routing::Routing;
use hind_model::time::Now;
use hind_model::topology::{Member, Topology};

use crate::cluster;
use crate::codec::{Packet, Version, channel};
use crate::connection::Connection;
use crate::context::send_packet;

/// Lower than the number of any real update. With 0, a client would bring back a node that it has seen leave.
const PLACEHOLDER_EVENT: i64 = 1;

/// Which part of the topology a connection is sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Subscription {
    /// Nothing: the peer has not subscribed.
    None,
    /// The nodes whose active broker is known. The peer is a client, which balances its connections over them, or an
    /// Artemis broker of a pair that counts its voters.
    Client,
    /// All nodes: the peer is a cluster member.
    Member,
}

impl Subscription {
    /// The nodes among `members` that the peer is sent.
    fn shown(self, members: &[Member]) -> Vec<&Member> {
        let is_shown = |member: &&Member| match self {
            Self::None => false,
            Self::Client => member.active.is_some(),
            Self::Member => true,
        };
        members.iter().filter(is_shown).collect()
    }
}

impl Connection {
    /// Sends the initial topology, with this node first. The client waits for the packet that is marked as the last.
    ///
    /// Artemis's client notes the broker's version only after a packet has ended that wait, and without the version it requests a
    /// session without its client id. So a client that will be routed is sent the first packet twice.
    pub(crate) fn send_topology(&self, now: Now, out: &mut Outbound) {
        let is_routed = !matches!(self.routing, Routing::Off);
        let Some(topology) = &self.topology else {
            let standalone = |last| cluster::standalone(&self.node_id, now, last, self.version);
            if is_routed {
                send_control(&standalone(false), self.version, out);
            }
            return send_control(&standalone(true), self.version, out);
        };
        let others = self.subscription.shown(&topology.members);
        if is_routed {
            self.send_node(&cluster::own_node(topology), false, out);
        }
        self.send_node(&cluster::own_node(topology), others.is_empty(), out);
        for (number, other) in (1..).zip(&others) {
            self.send_node(other, number == others.len(), out);
        }
    }

    /// Ends the wait of a subscriber that has not logged in, with a node that has no connector. The client takes the one that
    /// it has connected with, and the real topology replaces it.
    ///
    /// Artemis sends a node of its own for this, which clients without `ha` never remove and go on dialling.
    pub(crate) fn send_placeholder(&self, out: &mut Outbound) {
        let mut node = Member {
            node_id: Arc::clone(&self.node_id),
            event: PLACEHOLDER_EVENT,
            ..Member::default()
        };
        // Only the relay of a passive peer subscribes without a ping. It learns no more than where it has connected to.
        let is_probe = self.subscription == Subscription::Member && !self.has_pinged;
        if let Some(topology) = self.topology.as_ref().filter(|it| is_probe && it.is_here) {
            (node.event, node.active) = (Topology::event(0, true, 0), topology.active.clone());
        }
        let packet = |last| cluster::placeholder(&node, last, self.version);
        if !matches!(self.routing, Routing::Off) {
            // See `send_topology`.
            send_control(&packet(false), self.version, out);
        }
        send_control(&packet(true), self.version, out);
    }

    /// The client has logged in. Sends the topology if it has had only the placeholder.
    pub(crate) fn reveal_topology(&mut self, now: Now, out: &mut Outbound) {
        let was_hidden = self.must_log_in();
        self.is_logged_in = true;
        if was_hidden && self.subscription != Subscription::None {
            self.send_topology(now, out);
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
        if self.must_log_in() {
            self.topology = Some(topology);
            return;
        }
        if is_newer && self.subscription != Subscription::None && topology.active.is_some() {
            self.send_node(&cluster::own_node(&topology), false, out);
        }
        let before = self.subscription.shown(known.map_or(&[], |it| &it.members));
        for update in cluster::changes(&before, &self.subscription.shown(&topology.members)) {
            self.send_node(&update, false, out);
        }
        self.topology = Some(topology);
    }

    fn send_node(&self, node: &Member, last: bool, out: &mut Outbound) {
        let groups = self.scale_down_groups.as_ref();
        let group = groups.and_then(|it| it.get(&node.node_id)).map(|it| &**it);
        let update = cluster::member(node, group, last, &self.options.reach, self.version);
        send_control(&update, self.version, out);
    }

    /// Whether this broker is passive.
    pub(crate) fn is_passive(&self) -> bool {
        self.topology.as_ref().is_some_and(|it| !it.is_here)
    }
}

fn send_control(packet: &Packet, version: Version, out: &mut Outbound) {
    send_packet(packet, channel::CONTROL, version, out);
}
