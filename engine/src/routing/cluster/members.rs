// SPDX-License-Identifier: Apache-2.0
//! Adds and removes members, and creates their store-and-forward queues.

use std::ops::Bound::Included;
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::ha::cluster::MessageLoadBalancing;
use hind_model::id::QueueId;

use crate::bindings::{delete_address, delete_queue, ensure_own_queue};
use crate::cluster::Cluster;
use crate::cluster::member::{Member, MemberId};
use crate::routing::Router;
use crate::settings::ClusteredSettings;
use crate::settings::store_and_forward::{INFIX, is_store_and_forward};
use crate::store::Store;
use crate::turn::Turn;

/// The id and the name of a store-and-forward queue.
pub(crate) type MemberQueue = (QueueId, Arc<str>);

impl Router<'_> {
    /// Adds a member of the cluster connection with this index, unless it is known. Returns the name of its
    /// store-and-forward queue, which exists afterwards.
    pub(crate) fn add_member(
        &mut self,
        connection: usize,
        node_id: &str,
        turn: &mut Turn<'_>,
    ) -> Arc<str> {
        let settings = self.store.settings().clone();
        let name: Arc<str> = format!("{}{node_id}", name_prefix(&settings, connection)).into();
        let queue = ensure_queue(self.store, &name, turn);
        let known = self.cluster.find_member(connection, node_id);
        if let Some(member) = known.and_then(|id| self.cluster.members.get_mut(&id)) {
            member.queue = queue;
            return name;
        }
        let of = settings.cluster.connections.get(connection);
        let balancing = of.map_or(MessageLoadBalancing::Off, |it| it.message_load_balancing);
        let member = Member::new(connection, node_id.into(), queue, name.clone(), balancing);
        let id = MemberId(self.store.new_id(turn));
        self.cluster.members.insert(id, member);
        self.cluster.begin_outage(id, turn.now.monotonic);
        name
    }

    /// Removes a member that has left for good. Nothing is routed to it any more. Its store-and-forward queue is deleted if
    /// it is empty.
    pub(crate) fn remove_member(&mut self, connection: usize, node_id: &str, turn: &mut Turn<'_>) {
        if let Some(queue) = self.remove_member_only(connection, node_id, turn) {
            self.delete_unused_forwarding(queue, turn);
        }
    }

    /// Removes a member, and returns its store-and-forward queue, which stays.
    pub(crate) fn remove_member_only(
        &mut self,
        connection: usize,
        node_id: &str,
        turn: &mut Turn<'_>,
    ) -> Option<MemberQueue> {
        let id = self.cluster.find_member(connection, node_id);
        self.cluster
            .set_member_connected(self.store, connection, node_id, false, false, turn);
        let member = self.cluster.members.remove(&id?)?;
        self.cluster.review_join();
        self.cluster.resend_retained(self.store);
        if member.bindings > 0 {
            self.cluster.begin_review(false);
        }
        Some((member.queue, member.queue_name))
    }

    /// Deletes a store-and-forward queue if it is empty and no member has it.
    pub(crate) fn delete_unused_forwarding(
        &mut self,
        (queue, name): MemberQueue,
        turn: &mut Turn<'_>,
    ) {
        let address = self.store.addresses().id(&name);
        let is_used = self.cluster.members.values().any(|it| it.queue == queue);
        if !is_used && self.store.message_count(queue) == 0 {
            delete_queue(self.store, self.clients, None, queue, turn);
            let address = address.and_then(|id| self.store.address(id));
            if let Some(address) = address.filter(|it| it.queues.is_empty()) {
                delete_address(self.store, None, address.record.id, turn);
            }
        }
    }
}

impl Cluster {
    /// Records that the bridge to a member has connected or lost its connection. The member's bindings stay either way.
    pub(crate) fn set_member_connected(
        &mut self,
        store: &mut Store,
        connection: usize,
        node_id: &str,
        is_connected: bool,
        is_hind: bool,
        turn: &mut Turn<'_>,
    ) {
        let id = self.find_member(connection, node_id);
        let Some((id, member)) = id.and_then(|id| Some((id, self.members.get_mut(&id)?))) else {
            return;
        };
        member.is_connected = is_connected;
        if is_connected {
            (member.is_hind, member.down_since) = (is_hind, None);
            (member.is_overdue, member.is_forgotten) = (false, false);
        } else {
            member.is_listening = false;
            self.begin_outage(id, turn.now.monotonic);
        }
        // Third nodes must learn that its consumers are out of reach.
        if !is_connected && self.feeds.iter().any(|feed| feed.max_hops > 1) {
            self.begin_review(false);
        }
        self.note_link(store, id, turn);
    }

    /// Records that a member is stopping in order, or has left the topology. Its non-durable queues end with it, so nothing is kept for them.
    pub(crate) fn member_stops(&mut self, connection: usize, node_id: &str) {
        let id = self.find_member(connection, node_id);
        if let Some(member) = id.and_then(|id| self.members.get_mut(&id))
            && member.stopped.replace(member.generation) != Some(member.generation)
        {
            self.begin_review(false);
        }
    }

    /// Forgets a member that is not connected and whose store-and-forward queue an operator has deleted.
    pub(in crate::routing) fn forget_member_of(&mut self, deleted: QueueId) {
        let members = &mut self.members;
        let before = members.len();
        members.retain(|_, member| member.is_connected || member.queue != deleted);
        if members.len() < before {
            self.review_join();
            self.begin_review(false);
        }
    }
}

/// After recovery: adds a member for each store-and-forward queue of a configured cluster connection, with its stored
/// bindings. They are then in `Router::cluster.members`, not connected.
pub(crate) fn restore_members(router: &mut Router<'_>, turn: &mut Turn<'_>) {
    let settings = router.store.settings().clone();
    let prefix = format!("{}{INFIX}", settings.cluster.internal_prefix);
    let addresses = router.store.addresses().by_name_from(Included(&prefix));
    let addresses = addresses.filter(|address| !address.queues.is_empty());
    let names = addresses.map(|address| address.record.name.clone());
    let names = Vec::from_iter(names.take_while(|name| is_store_and_forward(&settings, name)));
    for name in names {
        // A node id has no dot, whereas the name of a cluster connection may.
        let Some((_, node_id)) = name.rsplit_once('.') else {
            continue;
        };
        let start = &name[..name.len() - node_id.len()];
        let mut connections = 0..settings.cluster.connections.len();
        if let Some(connection) = connections.find(|it| name_prefix(&settings, *it) == start) {
            router.add_member(connection, node_id, turn);
        }
    }
    for member in router.cluster.members.values() {
        router.store.recover_moves(member.queue);
    }
    router.cluster.restore_bindings(router.store, turn);
    router.cluster.restore_stand_ins(router.store, turn);
    router
        .cluster
        .split
        .restore(router.store, turn.now.monotonic);
    router.cluster.begin_join(router.store, turn);
}

/// The start of the names of a cluster connection's store-and-forward queues.
pub(crate) fn name_prefix(settings: &ClusteredSettings, connection: usize) -> String {
    let cluster = &settings.cluster;
    let name = cluster
        .connections
        .get(connection)
        .map_or("", |it| &it.name);
    format!("{}{INFIX}{name}.", cluster.internal_prefix)
}

/// The store-and-forward queue of this name, created if it is missing.
pub(super) fn ensure_queue(store: &mut Store, name: &Arc<str>, turn: &mut Turn<'_>) -> QueueId {
    store.separate_ids(turn.wall());
    let id = ensure_own_queue(
        store,
        name,
        RoutingType::Multicast,
        QueueOptions::of_broker(),
        true,
        turn,
    );
    store.state_mut().reserve_for_broker(id);
    id
}
