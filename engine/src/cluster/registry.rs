// SPDX-License-Identifier: Apache-2.0
//! All remote bindings, indexed by id, by cluster name, and by address and routing name.

use std::cell::Cell;
use std::ops::Bound;
use std::sync::Arc;

use hind_model::address::name::WildcardSyntax;
use hind_model::id::QueueId;
use hind_model::ordered::OrderedMap;
use hind_model::ordered::OrderedSet;
use hind_model::selector::Fields;
use smallvec::SmallVec;

use super::binding::RemoteBinding;
use super::member::MemberId;
use crate::address::wildcard::AddressTree;
use crate::id_map::IdMap;
use crate::selector_index::{INDEXED_MIN, SelectorIndex, Term};

/// The remote queues of one address and routing name. A message goes to one of them, or to their local counterpart.
#[derive(Debug, Default)]
pub(crate) struct Namesakes {
    pub bindings: SmallVec<[QueueId; 2]>,
    /// The round-robin position.
    pub next: Cell<usize>,
}

/// An address and a routing name.
pub(crate) type RoutingKey = (Arc<str>, Arc<str>);

/// The remote bindings.
///
/// With `max-hops` above 1, several members may announce the same queue. Only the shortest *path* is routed to and passed
/// on; the others replace it when it is removed.
///
/// *Invariants*: `paths` lists every binding, nearest first and then oldest first; `namesakes` lists the first of each;
/// `wildcards` holds the wildcard addresses of `namesakes`; no list is empty.
#[derive(Debug)]
pub(crate) struct RemoteBindings {
    syntax: WildcardSyntax,
    by_id: IdMap<QueueId, Box<RemoteBinding>>,
    paths: OrderedMap<Arc<str>, SmallVec<[QueueId; 2]>>,
    namesakes: OrderedMap<RoutingKey, Namesakes>,
    wildcards: AddressTree<Arc<str>>,
    /// The bindings of `namesakes` by their filters, for each address that has many and one with a filter.
    filters: OrderedMap<Arc<str>, SelectorIndex<QueueId>>,
    weight: u64,
}

impl RemoteBindings {
    pub fn new(syntax: WildcardSyntax) -> Self {
        Self {
            syntax,
            by_id: IdMap::default(),
            paths: OrderedMap::new(),
            namesakes: OrderedMap::new(),
            wildcards: AddressTree::new(syntax),
            filters: OrderedMap::new(),
            weight: 0,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Their estimated memory, in bytes.
    pub fn weight(&self) -> u64 {
        self.weight
    }

    pub fn get(&self, id: QueueId) -> Option<&RemoteBinding> {
        self.by_id.get(id).map(|it| &**it)
    }

    /// The caller must not change what the member has announced: that is indexed.
    pub fn get_mut(&mut self, id: QueueId) -> Option<&mut RemoteBinding> {
        self.by_id.get_mut(id).map(|it| &mut **it)
    }

    /// The binding with the next higher id.
    pub fn next_after(&self, id: QueueId) -> Option<&RemoteBinding> {
        Some(self.by_id.after(id).next()?.1)
    }

    /// The nearest binding of each queue.
    pub fn iter(&self) -> impl Iterator<Item = &RemoteBinding> {
        self.named_with("")
    }

    /// The nearest binding of each queue whose name begins with `prefix`.
    pub fn named_with<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = &'a RemoteBinding> {
        let paths = self
            .paths
            .range::<str, _>((Bound::Included(prefix), Bound::Unbounded));
        let paths = paths.take_while(move |(name, _)| name.starts_with(prefix));
        paths.filter_map(|(_, ids)| self.get(*ids.first()?))
    }

    /// The binding that a member has announced under this cluster name.
    pub fn find(&self, member: MemberId, cluster_name: &str) -> Option<&RemoteBinding> {
        let paths = self.paths.get(cluster_name)?.iter();
        let mut paths = paths.filter_map(|id| self.get(*id));
        paths.find(|it| it.member == member)
    }

    /// The shortest path to the queue with this cluster name.
    pub fn nearest(&self, cluster_name: &str) -> Option<&RemoteBinding> {
        self.get(*self.paths.get(cluster_name)?.first()?)
    }

    /// Whether a binding is the shortest path to its queue.
    pub fn is_nearest(&self, binding: &RemoteBinding) -> bool {
        let paths = self.paths.get(&binding.announced.cluster_name);
        paths.and_then(|it| it.first()) == Some(&binding.id)
    }

    /// The remote queues of exactly this address and routing name.
    pub fn namesakes(&self, address: &Arc<str>, routing_name: &Arc<str>) -> Option<&Namesakes> {
        self.namesakes.get(&(address.clone(), routing_name.clone()))
    }

    /// The remote queues of exactly this address, by routing name.
    pub fn on<'a>(
        &'a self,
        address: &'a Arc<str>,
    ) -> impl Iterator<Item = (&'a RoutingKey, &'a Namesakes)> {
        let from = self.namesakes.range((address.clone(), Arc::default())..);
        from.take_while(move |(key, _)| key.0 == *address)
    }

    /// The remote queues that a message to this address may reach: its own, then those of matching wildcard addresses.
    pub fn matching_queues<'a>(
        &'a self,
        address: &'a Arc<str>,
    ) -> impl Iterator<Item = (&'a RoutingKey, &'a Namesakes)> {
        self.reached(address).flat_map(|address| self.on(address))
    }

    /// [`RemoteBindings::reach`] without some whose filters cannot match the message.
    pub fn candidates<'a>(
        &'a self,
        address: &'a Arc<str>,
        message: &'a dyn Fields,
    ) -> impl Iterator<Item = (&'a RoutingKey, &'a Namesakes)> {
        self.reached(address).flat_map(move |address| {
            let index = self.filters.get(address).filter(|it| it.is_selective());
            let found = index.into_iter().flat_map(|it| it.candidates(message));
            let keys = OrderedSet::from_iter(found.filter_map(|id| self.key_of(id)));
            let found = keys
                .into_iter()
                .filter_map(|it| self.namesakes.get_key_value(&it));
            found.chain(self.on(address).take_while(move |_| index.is_none()))
        })
    }

    /// An address, and the wildcard addresses with remote queues that match it.
    pub fn reached<'a>(&'a self, address: &'a Arc<str>) -> impl Iterator<Item = &'a Arc<str>> {
        let mut addresses: SmallVec<[&Arc<str>; 4]> = SmallVec::new();
        addresses.push(address);
        if self.syntax.routing_enabled && !self.wildcards.is_empty() {
            self.wildcards.matching(address, |_, wildcard| {
                addresses.extend(Some(wildcard).filter(|it| *it != address));
            });
        }
        addresses.into_iter()
    }

    /// The bindings of some namesakes.
    pub fn of<'a>(&'a self, namesakes: &'a Namesakes) -> impl Iterator<Item = &'a RemoteBinding> {
        namesakes.bindings.iter().filter_map(|id| self.get(*id))
    }

    /// Adds a binding with a new id.
    pub fn insert(&mut self, binding: Box<RemoteBinding>) {
        let (id, rank) = (binding.id, (binding.distance(), binding.id));
        let name = binding.announced.cluster_name.clone();
        self.weight += binding.weight();
        let before = self.by_id.insert(id, binding);
        debug_assert!(before.is_none());
        let (paths, by_id) = (self.paths.entry(name).or_default(), &self.by_id);
        let is_nearer = |id: &QueueId| by_id.get(*id).is_some_and(|it| (it.distance(), *id) < rank);
        let place = paths.partition_point(is_nearer);
        paths.insert(place, id);
        if place == 0 {
            let former = paths.get(1).copied();
            self.list(id);
            former.into_iter().for_each(|former| self.unlist(former));
        }
    }

    pub fn remove(&mut self, id: QueueId) -> Option<Box<RemoteBinding>> {
        let name = self.get(id)?.announced.cluster_name.clone();
        let paths = self.paths.get_mut(&name)?;
        let was_nearest = paths.first() == Some(&id);
        paths.retain(|it| *it != id);
        match paths.first().copied() {
            None => drop(self.paths.remove(&name)),
            Some(next) if was_nearest => self.list(next),
            Some(_) => {}
        }
        if was_nearest {
            self.unlist(id);
        }
        let binding = self.by_id.remove(id)?;
        self.weight -= binding.weight();
        Some(binding)
    }

    fn key_of(&self, id: QueueId) -> Option<RoutingKey> {
        let announced = &self.get(id)?.announced;
        Some((announced.address.clone(), announced.routing_name.clone()))
    }

    /// Makes a binding one that messages are routed to.
    fn list(&mut self, id: QueueId) {
        let Some(key) = self.key_of(id) else {
            return;
        };
        if self.syntax.is_wildcard(&key.0) {
            self.wildcards.insert(&key.0, key.0.clone());
        }
        let address = key.0.clone();
        self.namesakes.entry(key).or_default().bindings.push(id);
        self.index_filter(address, id);
    }

    fn index_filter(&mut self, address: Arc<str>, id: QueueId) {
        let filter = |id| self.by_id.get(id).and_then(|it| it.filter.as_ref());
        if let Some(index) = self.filters.get_mut(&address) {
            index.insert(id, &Term::all_of(filter(id)));
        } else if filter(id).is_some() && self.on(&address).nth(INDEXED_MIN - 1).is_some() {
            let mut index = SelectorIndex::default();
            for binding in self.on(&address).flat_map(|(_, it)| self.of(it)) {
                index.insert(binding.id, &Term::all_of(binding.filter.as_ref()));
            }
            self.filters.insert(address, index);
        }
    }

    fn unlist(&mut self, id: QueueId) {
        let Some(key) = self.key_of(id) else {
            return;
        };
        let Some(namesakes) = self.namesakes.get_mut(&key) else {
            return;
        };
        namesakes.bindings.retain(|it| *it != id);
        if let Some(index) = self.filters.get_mut(&key.0) {
            index.remove(&id);
        }
        if !namesakes.bindings.is_empty() {
            return;
        }
        self.namesakes.remove(&key);
        if self.on(&key.0).next().is_none() {
            self.filters.remove(&key.0);
            if self.syntax.is_wildcard(&key.0) {
                self.wildcards.remove(&key.0);
            }
        }
    }
}
