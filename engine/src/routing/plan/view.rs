// SPDX-License-Identifier: Apache-2.0
//! The addresses and queues that a plan is made for: the broker's, and those that it would create.

use std::borrow::Cow;
use std::cell::Cell;
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};

use super::naming::Requester;
use crate::address::divert::Diverts;
use crate::address::full_policy::Admission;
use crate::address::registry::Address;
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::flow_control::FlowControl;
use crate::journal::record::{AddressRecord, QueueRecord};
use crate::paging::PageStore;
use crate::queue::{Queue, scoped_name};
use crate::routing::cluster::remote_address::reaches_remote_queues;
use crate::store::Store;

/// Read access to what routing depends on.
///
/// What is to be created has a provisional id. A result that was computed with [creations](View::into_creations) must therefore
/// be computed again once they exist.
#[derive(Debug)]
pub(crate) struct View<'a> {
    pub store: &'a Store,
    pub clients: &'a Clients,
    pub pages: &'a PageStore,
    pub cluster: &'a Cluster,
    pub flow: &'a FlowControl,
    pub diverts: &'a Diverts,
    /// `None`: new queues get the names that were asked for.
    pub requester: Option<Requester<'a>>,
    /// Only so many of an address's queues are examined.
    pub reach_max: usize,
    /// [`View::reach`] has met an address whose list was not cached.
    pub has_missed_cache: Cell<bool>,
    draft: Option<Box<Draft>>,
}

#[derive(Debug, Default)]
struct Draft {
    creations: Vec<Creation>,
    addresses: Vec<Address>,
    routing_types: Vec<(AddressId, RoutingType)>,
    queues: Vec<Queue>,
}

/// An address or a queue that is created on first use.
#[derive(Clone, Debug)]
pub(crate) enum Creation {
    /// An address, or a further routing type of one.
    Address {
        name: Arc<str>,
        routing: RoutingType,
        creator: Creator,
    },
    /// An address for the queues that other nodes have on it.
    Remote(Arc<str>),
    /// An address for the wildcard queues or diverts that match its name. Artemis routes to those without an address.
    Bound(Arc<str>),
    /// A durable queue.
    Queue {
        address: Arc<str>,
        name: Arc<str>,
        routing: RoutingType,
        filter: Arc<str>,
        creator: Creator,
    },
}

/// For whom something is created.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Creator {
    /// The client that uses it, who needs the permission.
    Client,
    /// The broker, for diverted or undelivered messages.
    Broker,
}

impl<'a> View<'a> {
    #[inline]
    pub fn new(
        store: &'a Store,
        clients: &'a Clients,
        pages: &'a PageStore,
        cluster: &'a Cluster,
        flow: &'a FlowControl,
        diverts: &'a Diverts,
    ) -> Self {
        Self {
            store,
            clients,
            pages,
            cluster,
            flow,
            diverts,
            requester: None,
            reach_max: usize::MAX,
            has_missed_cache: Cell::new(false),
            draft: None,
        }
    }

    /// What must be created, in order.
    pub fn creations(&self) -> &[Creation] {
        self.draft.as_ref().map_or(&[], |it| &it.creations)
    }

    #[inline]
    pub fn into_creations(self) -> Option<Vec<Creation>> {
        self.draft.map(|it| it.creations)
    }

    #[inline]
    pub fn address(&self, id: AddressId) -> Option<&Address> {
        let drafted = || {
            self.draft
                .as_ref()?
                .addresses
                .iter()
                .find(|it| it.record.id == id)
        };
        self.store.address(id).or_else(drafted)
    }

    pub fn address_named(&self, name: &str) -> Option<&Address> {
        let drafted = || {
            self.draft
                .as_ref()?
                .addresses
                .iter()
                .find(|it| *it.record.name == *name)
        };
        self.store.addresses().named(name).or_else(drafted)
    }

    /// Whether an address has a routing type.
    pub fn has(&self, address: &Address, routing: RoutingType) -> bool {
        let added = (address.record.id, routing);
        address.has(routing)
            || self
                .draft
                .as_ref()
                .is_some_and(|it| it.routing_types.contains(&added))
    }

    #[inline]
    pub fn queue(&self, id: QueueId) -> Option<&Queue> {
        let drafted = || self.drafted_queues().find(|it| it.id() == id);
        self.store.queue(id).or_else(drafted)
    }

    pub fn queue_named(&self, name: &str) -> Option<&Queue> {
        let drafted = || self.drafted_queues().find(|it| **it.name() == *name);
        self.store.queues().named(name).or_else(drafted)
    }

    /// The queue that the two parts of an FQQN mean.
    pub fn queue_on(&self, address: &str, name: &str) -> Option<&Queue> {
        let drafted = || {
            self.drafted_queues().find(|it| {
                **it.address_name() == *address
                    && (**it.name() == *name
                        || scoped_name::plain(it.name(), address) == Some(name))
            })
        };
        self.store
            .queues()
            .on_address(address, name)
            .or_else(drafted)
    }

    /// Whether an FQQN means no queue, and no other queue has its name.
    pub fn is_free(&self, address: &str, name: &str) -> bool {
        self.queue_named(name).is_none() && self.queue_on(address, name).is_none()
    }

    /// The queues of one address, oldest first.
    pub fn queues_on<'s>(&'s self, address: &'s Address) -> impl Iterator<Item = &'s Queue> {
        let existing = address.queues.iter().filter_map(|id| self.store.queue(*id));
        existing.chain(
            self.drafted_queues()
                .filter(|it| it.address_id() == address.record.id),
        )
    }

    fn drafted_queues(&self) -> impl Iterator<Item = &Queue> {
        self.draft.iter().flat_map(|it| &it.queues)
    }

    /// The queues that a message to this address may reach: its own, then those of each matching wildcard address.
    #[inline]
    pub fn matching_queues(&self, id: AddressId) -> Cow<'a, [QueueId]> {
        match self
            .store
            .addresses()
            .cached_reach(id)
            .filter(|_| self.draft.is_none())
        {
            Some(all) => Cow::Borrowed(&all[..all.len().min(self.reach_max)]),
            None => Cow::Owned(self.list_reach(id)),
        }
    }

    #[cold]
    fn list_reach(&self, id: AddressId) -> Vec<QueueId> {
        self.has_missed_cache.set(true);
        let Some(own) = self.address(id) else {
            return Vec::new();
        };
        let addresses = std::iter::once(own).chain(self.wildcards_of(&own.record.name));
        let ids = addresses.flat_map(|address| {
            let drafted = self
                .drafted_queues()
                .filter(|it| it.address_id() == address.record.id);
            address.queues.iter().copied().chain(drafted.map(Queue::id))
        });
        ids.take(self.reach_max).collect()
    }

    /// The other addresses that match a name.
    fn wildcards_of<'s>(&'s self, name: &'s str) -> impl Iterator<Item = &'s Address> {
        let syntax = &self.store.settings().wildcard;
        let drafted = self.draft.iter().flat_map(|it| &it.addresses);
        let drafted = drafted
            .filter(move |it| syntax.routing_enabled && syntax.matches(&it.record.name, name));
        let all = self.store.addresses().matching(name).chain(drafted);
        all.filter(move |it| *it.record.name != *name)
    }

    /// Whether a local or remote queue, a wildcard queue or a divert is bound to the name, which need not be an address.
    pub fn has_bindings(&self, name: &str) -> bool {
        let mut addresses = self
            .address_named(name)
            .into_iter()
            .chain(self.wildcards_of(name));
        addresses.any(|it| self.queues_on(it).next().is_some())
            || !self.diverts.of(name).is_empty()
            || reaches_remote_queues(self.cluster, name)
    }

    /// What the policy of an address does with one more message.
    #[inline]
    pub fn admission(&self, id: AddressId) -> Admission {
        self.address(id)
            .map_or(Admission::Accept, |it| self.store.admission(it))
    }

    /// Whether an address is full and drops messages.
    #[inline]
    pub fn drops(&self, id: AddressId) -> bool {
        self.admission(id) == Admission::Drop
    }

    /// Notes a creation that gives an address these routing types, and returns the address's id.
    pub(super) fn draft_address(
        &mut self,
        name: &Arc<str>,
        routing: &[RoutingType],
        creation: Creation,
    ) -> AddressId {
        let existing = self.address_named(name).map(|it| it.record.id);
        let draft = self.draft.get_or_insert_default();
        let id = existing.unwrap_or(AddressId(u64::MAX - draft.creations.len() as u64));
        if existing.is_none() {
            let record = AddressRecord {
                id,
                name: Arc::clone(name),
                anycast: false,
                multicast: false,
                auto_created: true,
                paused: false,
                temporary: false,
            };
            draft
                .addresses
                .push(Address::new(record, self.store.settings_for(name)));
        }
        draft
            .routing_types
            .extend(routing.iter().map(|it| (id, *it)));
        draft.creations.push(creation);
        id
    }

    /// Notes the creation of a queue with the defaults of its address, and returns its id.
    pub(super) fn draft_queue(
        &mut self,
        address: AddressId,
        name: &str,
        routing: RoutingType,
        filter: &str,
        creator: Creator,
    ) -> Option<QueueId> {
        let of = self.address(address)?;
        let options = QueueOptionsOverrides::default().resolve(&of.settings);
        let (address_name, name, filter) = (
            Arc::clone(&of.record.name),
            Arc::from(name),
            Arc::from(filter),
        );
        let draft = self.draft.get_or_insert_default();
        let id = QueueId(u64::MAX - draft.creations.len() as u64);
        let record = QueueRecord {
            id,
            name: Arc::clone(&name),
            address,
            routing,
            filter: Arc::clone(&filter),
            user: Arc::default(),
            options: options.to_record(),
            auto_created: true,
            paused: false,
        };
        draft
            .queues
            .push(Queue::new(record, Arc::clone(&address_name), true));
        draft.creations.push(Creation::Queue {
            address: address_name,
            name,
            routing,
            filter,
            creator,
        });
        Some(id)
    }
}
