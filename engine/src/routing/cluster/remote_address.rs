// SPDX-License-Identifier: Apache-2.0
//! Addresses that have queues on other nodes, and perhaps none here.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};
use hind_model::message::reply_to::ReplyKind;

use crate::bindings::temporary::delete_temporary_address;
use crate::cluster::Cluster;
use crate::cluster::binding::RemoteBinding;
use crate::cluster::notification::Announcement;
use crate::journal::record::{AddressRecord, Record};
use crate::routing::Router;
use crate::routing::advisory::Advisories;
use crate::store::Store;
use crate::turn::Turn;

/// An address as the remote queues on it show it.
#[derive(Clone, Debug)]
pub(crate) struct RemoteAddress {
    pub routing: Vec<RoutingType>,
    pub is_temporary: bool,
}

/// The remote queues that are bound to exactly this address.
pub(crate) fn bindings_on<'a>(
    cluster: &'a Cluster,
    address: &'a Arc<str>,
) -> impl Iterator<Item = &'a RemoteBinding> {
    let namesakes = cluster.bindings.on(address);
    namesakes.flat_map(|(_, it)| cluster.bindings.of(it))
}

/// Whether a remote queue is bound to exactly this address.
pub(crate) fn has_remote_queues(cluster: &Cluster, address: &Arc<str>) -> bool {
    !cluster.bindings.is_empty() && cluster.bindings.on(address).next().is_some()
}

/// Whether a message to this address may reach a remote queue, also through a wildcard.
pub(crate) fn reaches_remote_queues(cluster: &Cluster, address: &str) -> bool {
    !cluster.bindings.is_empty()
        && cluster
            .bindings
            .matching_queues(&address.into())
            .next()
            .is_some()
}

/// Whether an anycast message to this address may be routed to a remote queue.
pub(crate) fn reaches_remote_anycast(cluster: &Cluster, address: &Arc<str>) -> bool {
    if cluster.bindings.is_empty() {
        return false;
    }
    let namesakes = cluster
        .bindings
        .matching_queues(address)
        .filter(|(key, _)| key.0 == key.1);
    let mut bindings = namesakes.flat_map(|(_, it)| cluster.bindings.of(it));
    bindings.any(|binding| {
        binding.announced.routing != Some(RoutingType::Multicast) && takes_anycast(cluster, binding)
    })
}

/// Whether new anycast messages may go to a binding. A reply must reach its temporary queue even without load balancing.
pub(crate) fn takes_anycast(cluster: &Cluster, binding: &RemoteBinding) -> bool {
    let member = cluster.member_of(binding);
    member.is_some_and(|member| member.shares_load() || binding.announced.is_temporary())
}

/// The remote queue that is the temporary destination of this name. A local queue of that name would only strand replies.
pub(crate) fn remote_temporary<'a>(
    cluster: &'a Cluster,
    name: &Arc<str>,
) -> Option<&'a RemoteBinding> {
    if cluster.bindings.is_empty() {
        return None;
    }
    let mut bindings = cluster.bindings.of(cluster.bindings.namesakes(name, name)?);
    bindings.find(|it| it.announced.is_temporary() && cluster.member_of(it).is_some())
}

impl Cluster {
    /// An address that exists on another node, and that a client of this one cannot or should not create for itself.
    pub(crate) fn remote_address(&self, store: &Store, name: &Arc<str>) -> Option<RemoteAddress> {
        if !has_remote_queues(self, name) || store.addresses().id(name).is_some() {
            return None;
        }
        let is_temporary = remote_temporary(self, name).is_some();
        if !is_temporary && store.settings_for(name).auto_create_addresses {
            return None;
        }
        let has = |routing: &RoutingType| {
            bindings_on(self, name).any(|it| it.announced.routing.is_none_or(|it| it == *routing))
        };
        let routing = [RoutingType::Multicast, RoutingType::Anycast];
        Some(RemoteAddress {
            routing: routing.into_iter().filter(has).collect(),
            is_temporary,
        })
    }

    /// Creates the local counterpart of a [`Cluster::remote_address`], which routing needs.
    pub(crate) fn adopt_address(&self, store: &mut Store, name: &Arc<str>, turn: &mut Turn<'_>) {
        let Some(remote) = self.remote_address(store, name) else {
            return;
        };
        let id = AddressId(store.new_id(turn));
        let record = AddressRecord {
            id,
            name: name.clone(),
            anycast: remote.routing.contains(&RoutingType::Anycast),
            multicast: remote.routing.contains(&RoutingType::Multicast),
            auto_created: true,
            paused: false,
            temporary: remote.is_temporary,
        };
        store.write(None, &[Record::Address(record)], false, turn);
        if let Some(address) = store.address_mut(id) {
            address.note_unused(turn.now);
        }
    }

    /// Tells OpenWire clients of a temporary destination on another node. They refuse to send to one that they have not heard of.
    pub(super) fn binding_appeared(
        &self,
        advisories: &mut Advisories,
        id: QueueId,
        turn: &mut Turn<'_>,
    ) {
        let announced = self.bindings.get(id).map(|it| &it.announced);
        let Some(announced) =
            announced.filter(|it| it.is_temporary() && it.routing_name == it.address)
        else {
            return;
        };
        let kind = match announced.routing {
            Some(RoutingType::Multicast) => ReplyKind::TemporaryTopic,
            _ => ReplyKind::TemporaryQueue,
        };
        advisories
            .temporary
            .add(kind, &announced.address, turn.events);
    }
}

/// Removes what this node has kept for a temporary destination on another node.
pub(super) fn binding_vanished(
    router: &mut Router<'_>,
    announced: &Announcement,
    turn: &mut Turn<'_>,
) {
    let name = &announced.address;
    if !announced.is_temporary() || remote_temporary(router.cluster, name).is_some() {
        return;
    }
    if router.store.queues().named(name).is_none() {
        router.own.advisories.temporary.remove(name, turn.events);
    }
    if let Some(address) = router.store.addresses().id(name) {
        delete_temporary_address(router.store, None, address, turn);
    }
}
