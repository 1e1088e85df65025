// SPDX-License-Identifier: Apache-2.0
//! The queues that a message on a store-and-forward queue is meant for.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::message::properties::{ROUTE_TO, ROUTED_ANYCAST};
use hind_model::message::{Message, Value};
use hind_model::ordered::{OrderedMap, OrderedSet};

use super::Cluster;
use super::notification::Announcement;
use crate::queue::{Queue, WithPublisher};
use crate::state::State;
use crate::store::Store;

/// A queue of another node.
#[derive(Clone, Debug)]
pub(crate) struct Destination {
    pub queue: Arc<str>,
    pub address: Arc<str>,
    pub routing: RoutingType,
    /// Empty if it has none, or that is unknown.
    pub filter: Arc<str>,
    /// It ends with its consumers.
    pub is_volatile: bool,
}

impl Destination {
    /// A durable subscription without a filter.
    pub fn subscription(address: &Arc<str>, queue: &Arc<str>) -> Self {
        Self {
            queue: Arc::clone(queue),
            address: Arc::clone(address),
            routing: RoutingType::Multicast,
            filter: Arc::default(),
            is_volatile: false,
        }
    }

    /// The destinations of a message that names `count` queues, of which these are `known`.
    pub fn all<'a>(
        message: &Message,
        count: usize,
        known: impl Iterator<Item = &'a Announcement>,
    ) -> Vec<Self> {
        let (address, only) = split_fqqn(&message.address);
        let is_anycast = match message.properties.get(ROUTED_ANYCAST) {
            Some(value) => value == Value::Boolean(true),
            None => message
                .asked_routing()
                .map_or(message.published.is_none(), |it| it == 1),
        };
        let unstated = if is_anycast {
            RoutingType::Anycast
        } else {
            RoutingType::Multicast
        };
        let mut all = Vec::from_iter(known.map(|it| Self {
            queue: it.queue_name().into(),
            address: it.address.clone(),
            routing: it.routing.unwrap_or(unstated),
            filter: it.filter.clone(),
            is_volatile: it.is_volatile(),
        }));
        // A restart forgets the anycast queues of other nodes. They are usually named like their address.
        if is_anycast
            && all.len() < count
            && all.iter().all(|it| it.routing != RoutingType::Anycast)
        {
            all.push(Self {
                queue: only.unwrap_or(address).into(),
                address: address.into(),
                routing: RoutingType::Anycast,
                filter: Arc::default(),
                is_volatile: false,
            });
        }
        all
    }
}

/// The ids by which a message on this store-and-forward queue names the member's queues.
pub(crate) fn remote_ids(queue: &str, message: &Message) -> Option<OrderedSet<u64>> {
    let Value::Bytes(ids) = message.properties.get(&[ROUTE_TO, queue].concat())? else {
        return None;
    };
    Some(OrderedSet::from_iter(
        ids.as_chunks().0.iter().map(|it| u64::from_be_bytes(*it)),
    ))
}

impl Cluster {
    /// The queues that a message on `queue` names, as far as they are known. `None`: it is not on its way to another node.
    pub(crate) fn destinations(
        &self,
        queue: &Queue,
        message: &Message,
    ) -> Option<Vec<Destination>> {
        let ids = queue
            .is_internal()
            .then(|| remote_ids(queue.name(), message))??;
        let address = Arc::from(split_fqqn(&message.address).0);
        let bindings = self
            .bindings
            .matching_queues(&address)
            .flat_map(|(_, it)| self.bindings.of(it));
        let named = bindings.filter(|binding| {
            ids.contains(&binding.announced.id)
                && self
                    .member_of(binding)
                    .is_some_and(|it| it.queue == queue.id())
        });
        // A shared subscription that has ended at the member can live on at other nodes.
        let member = self.members.values().find(|it| it.queue == queue.id());
        let ended = member.into_iter().flat_map(|it| &it.ended);
        let named = named.map(|it| &it.announced);
        let known = named.chain(ended.filter(|it| ids.contains(&it.id)));
        let known = OrderedMap::from_iter(known.map(|it| (it.id, it)));
        Some(Destination::all(message, ids.len(), known.into_values()))
    }

    /// The queues that the copies of a dead or expired message name as their origin, one copy each. `None`: it is unknown.
    pub(crate) fn origins(&self, queue: &Queue, message: &Message) -> Vec<Option<Arc<str>>> {
        match self.destinations(queue, message) {
            None => vec![Some(queue.name().clone())],
            Some(all) if all.is_empty() => vec![None],
            Some(all) => all.into_iter().map(|it| Some(it.queue)).collect(),
        }
    }

    /// The local queue or remote binding that takes a message in place of a queue that is gone: another anycast queue of the
    /// address, or a subscription of the same name. One with a consumer is preferred, and then a local one. A disabled one comes last.
    pub(crate) fn substitute(
        &self,
        state: &State,
        gone: &Destination,
        message: &Message,
    ) -> Option<QueueId> {
        let is_anycast = gone.routing == RoutingType::Anycast;
        let is_any = is_anycast && split_fqqn(&message.address).1.is_none();
        let address = state.addresses().named(&gone.address).filter(|_| is_any);
        let others = address
            .into_iter()
            .flat_map(|it| &it.queues)
            .filter_map(|id| state.queues().get(*id));
        let local = others
            .chain(state.queues().named(&gone.queue))
            .filter(|it| {
                *it.address_name() == gone.address
                    && it.routing() == gone.routing
                    && it.accepts_moved(message)
            });
        let local = local.map(|it| {
            (
                (
                    it.is_open(),
                    self.precedence_of(it.record()),
                    !it.consumers().is_empty(),
                    2,
                ),
                it.id(),
            )
        });
        let name = if is_anycast {
            &gone.address
        } else {
            &gone.queue
        };
        let namesakes = self.bindings.namesakes(&gone.address, name).into_iter();
        let remote = namesakes
            .flat_map(|it| self.bindings.of(it))
            .filter(|binding| {
                binding
                    .announced
                    .routing
                    .is_none_or(|it| it == gone.routing)
                    && (is_any || *binding.announced.queue_name() == *gone.queue)
                    && binding.filter.as_ref().is_none_or(|it| {
                        it.matches(&WithPublisher {
                            message,
                            publisher: || None,
                        })
                    })
                    && self.member_of(binding).is_some_and(|it| !it.is_forgotten)
            });
        let remote = remote.map(|it| {
            let is_reachable = self.is_reachable(it);
            let is_wanted = is_reachable && it.consumers.take(message);
            (
                (
                    true,
                    self.remote_precedence(it),
                    is_wanted,
                    u8::from(is_reachable),
                ),
                it.id,
            )
        });
        Some(local.chain(remote).max_by_key(|(rank, _)| *rank)?.1)
    }

    /// Whether one of the nodes whose ids `selects` takes, which may be this one, has a queue with the name, address and routing
    /// type of an announced one.
    pub(crate) fn has_namesake(
        &self,
        store: &Store,
        announced: &Announcement,
        selects: impl Fn(&str) -> bool,
    ) -> bool {
        let name = announced.queue_name();
        let local = store.queues().named(name).is_some_and(|it| {
            *it.address_name() == announced.address && Some(it.routing()) == announced.routing
        });
        let namesakes = (self.bindings).namesakes(&announced.address, &announced.routing_name);
        let mut remote = namesakes.into_iter().flat_map(|it| self.bindings.of(it));
        local && selects(store.node_id())
            || remote.any(|it| it.announced.queue_name() == name && selects(it.announced.node_id()))
    }

    /// A remote queue of this name that the address reaches; a reachable one if there is any.
    pub(crate) fn remote_queue(&self, address: &Arc<str>, queue: &str) -> Option<QueueId> {
        let bindings = self
            .bindings
            .matching_queues(address)
            .flat_map(|(_, it)| self.bindings.of(it));
        let named = bindings
            .filter(|it| it.announced.queue_name() == queue && self.member_of(it).is_some());
        Some(named.max_by_key(|it| self.is_reachable(it))?.id)
    }
}
