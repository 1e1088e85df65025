// SPDX-License-Identifier: Apache-2.0
//! Keeps one cluster bridge for each cluster connection and member.

use std::sync::Arc;

use hind_model::ha::cluster::{ClusterConnection, Peers};
use hind_model::ordered::OrderedMap;
use hind_model::outgoing::Order;
use hind_model::topology::Member;

use super::endpoint::connector_at;
use super::target::MemberTarget;
use super::{Bridge, BridgeId, Bridges, Control, Departed, Target};
use crate::cluster::Cluster;
use crate::routing::Router;
use crate::turn::Turn;
use crate::work::BINDING;

impl Bridges {
    /// The cluster bridges, each with its target.
    pub(crate) fn to_members(&self) -> impl Iterator<Item = (BridgeId, &Bridge, &MemberTarget)> {
        self.iter().filter_map(|(id, bridge)| match &bridge.target {
            Target::Member(target) => Some((id, bridge, target)),
            Target::Configured(_) | Target::Site(_) => None,
        })
    }

    /// Records the other nodes of the cluster. [`Bridges::serve_cluster`] acts on it.
    pub(crate) fn set_members(&mut self, members: &Arc<[Member]>) {
        self.is_stale |= self.is_running && self.members != *members;
        self.members = Arc::clone(members);
    }

    /// Whether [`Bridges::serve_cluster`] has work.
    pub(crate) fn has_cluster_work(&self, cluster: &Cluster) -> bool {
        self.is_stale || !cluster.outbox.is_empty()
    }

    /// Follows the topology, and passes the router's messages for members to their bridges.
    pub(crate) fn serve_cluster(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        if self.is_stale {
            self.is_stale = !self.follow_members(router, turn);
            self.reschedule();
        }
        let outbox = std::mem::take(&mut router.cluster.outbox);
        let connected = self.to_members();
        let connected = connected.filter(|(_, it, _)| it.connected_to().is_some());
        let connected =
            OrderedMap::from_iter(connected.map(|(_, it, to)| (&to.member.node_id, it)));
        router.store.spend_each(outbox.len());
        for (node, message) in outbox {
            if let Some(bridge) = connected.get(&node) {
                bridge.order(router.store, router.clients, Order::Send(message), turn);
            }
        }
    }

    /// Whether an operator has stopped the cluster connection with this index.
    pub(crate) fn is_connection_stopped(&self, index: usize) -> bool {
        self.stopped_connections.contains(&index)
    }

    /// Starts or stops the bridges of a cluster connection. Returns whether that is a change.
    pub(crate) fn set_connection_started(
        &mut self,
        router: &mut Router<'_>,
        index: usize,
        is_started: bool,
        turn: &mut Turn<'_>,
    ) -> bool {
        if is_started {
            self.is_stale = self.is_running;
            return self.stopped_connections.remove(&index);
        }
        let own = self.to_members().filter(|(_, _, it)| it.index == index);
        for id in Vec::from_iter(own.map(|(id, ..)| id)) {
            self.remove_member(id, router, turn);
        }
        self.stopped_connections.insert(index)
    }

    /// Returns false if the work budget ended first; another call continues.
    fn follow_members(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> bool {
        let (settings, members) = (
            Arc::clone(router.store.settings()),
            Arc::clone(&self.members),
        );
        if settings.cluster.user.is_none() {
            return true;
        }
        let known = self.to_members();
        let known = known.map(|(id, _, it)| ((it.index, Arc::clone(&it.member.node_id)), id));
        let known = OrderedMap::from_iter(known);
        for (index, connection) in settings.cluster.connections.iter().enumerate() {
            for member in members.iter() {
                match known.get(&(index, Arc::clone(&member.node_id))) {
                    Some(id) => self.update_member(*id, member, router, turn),
                    None if self.is_connection_stopped(index) => {}
                    None if !is_bridged(connection, member) => {}
                    None if router.store.is_exhausted() => return false,
                    None => self.add_member(index, connection, member, router, turn),
                }
            }
        }
        true
    }

    fn add_member(
        &mut self,
        index: usize,
        connection: &ClusterConnection,
        member: &Member,
        router: &mut Router<'_>,
        turn: &mut Turn<'_>,
    ) {
        router.store.spend(BINDING);
        let queue = router.add_member(index, &member.node_id, turn);
        let target = Target::Member(MemberTarget {
            index,
            connection: Arc::new(connection.clone()),
            member: member.clone(),
            leaves: None,
        });
        let mut bridge = Bridge::new(Arc::clone(&queue), queue, target);
        bridge.set_control(router, Control::Started, &mut self.requests, turn);
        self.add(bridge);
    }

    fn update_member(
        &mut self,
        id: BridgeId,
        member: &Member,
        router: &mut Router<'_>,
        turn: &mut Turn<'_>,
    ) {
        let Some(bridge) = self.all.get_mut(&id) else {
            return;
        };
        let Target::Member(target) = &mut bridge.target else {
            return;
        };
        let before = std::mem::replace(&mut target.member, member.clone());
        let is_back = member.is_reached && !before.is_reached;
        if before.event == member.event && before.active == member.active && !is_back {
            return;
        }
        if bridge.control == Control::GivenUp {
            router.add_member(target.index, &member.node_id, turn);
            bridge.set_control(router, Control::Started, &mut self.requests, turn);
        }
        let moved_to = member.active.as_ref();
        let moved_to = moved_to.filter(|_| member.active != before.active);
        bridge.follow(moved_to, &mut self.requests);
    }

    /// After a cluster bridge has lost its connection or could not make one: decides whether its node has left for good.
    pub(super) fn review_member(
        &mut self,
        id: BridgeId,
        router: &mut Router<'_>,
        turn: &mut Turn<'_>,
    ) {
        let Some(bridge) = self.all.get(&id) else {
            return;
        };
        let Target::Member(target) = &bridge.target else {
            return;
        };
        let (index, node) = (target.index, Arc::clone(&target.member.node_id));
        let is_announced = self.members.iter().any(|it| it.node_id == node);
        let queue = router.store.queues().named(&bridge.queue);
        let waiting = queue.map(|it| router.store.message_count(it.id()));
        let known = router.cluster.find_member(index, &node);
        let known = known.and_then(|id| router.cluster.members.get(&id));
        let policy = router.store.settings().address_settings.departure(index);
        let is_awaited = known.is_some_and(|it| {
            // Before its first list, a member without stored queues may still have MQTT sessions.
            let is_unknown = it.generation == 0 && it.is_awaited() && !it.is_overdue;
            it.bindings > 0 || policy.awaits_return || is_unknown
        });
        let is_needed = waiting.is_some_and(|it| it > 0 || is_awaited);
        match (bridge.control, &target.leaves) {
            (Control::Removed, _) => {}
            (Control::GivenUp, _) => router.remove_member(index, &node, turn),
            (_, Some(Some(target))) => {
                let (connection, target) = (index, Arc::clone(target));
                self.departed.push(Departed {
                    connection,
                    node,
                    target,
                });
                self.control(router, id, Control::Removed, turn);
            }
            _ if !is_announced && !is_needed => self.remove_member(id, router, turn),
            // An operator has deleted the store-and-forward queue, to make this node forget the other's queues.
            _ if waiting.is_none() => {
                router.remove_member(index, &node, turn);
                router.add_member(index, &node, turn);
            }
            _ if !is_announced => router.cluster.member_stops(index, &node),
            _ => {}
        }
    }

    fn remove_member(&mut self, id: BridgeId, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        if let Some((index, node)) = self.all.get(&id).and_then(Bridge::served_member) {
            router.remove_member(index, &node, turn);
        }
        self.control(router, id, Control::Removed, turn);
    }
}

/// Whether a cluster connection forwards to a member. As in Artemis, one without peers only receives.
fn is_bridged(connection: &ClusterConnection, member: &Member) -> bool {
    let mut addresses = member.active.iter().chain(&member.backup);
    match &connection.peers {
        _ if member.active.is_none() => false,
        Peers::Static {
            connectors,
            allow_direct_connections_only: true,
        } => addresses.any(|it| connector_at(connectors, it).is_some()),
        Peers::Static { connectors, .. } => !connectors.is_empty(),
        Peers::Discovered(_) | Peers::Resolved(_) => true,
    }
}
