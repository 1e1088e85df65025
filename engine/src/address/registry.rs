// SPDX-License-Identifier: Apache-2.0
//! The broker's addresses, indexed by id, name and wildcard pattern.

use std::ops::Bound::{self, Unbounded};
use std::sync::Arc;

use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::{AddressFullPolicy, AddressSettings};
use hind_model::id::{AddressId, MessageId, QueueId};
use hind_model::ordered::OrderedMap;
use hind_model::time::{Instant, Now};

use super::filters::FilterIndex;
use super::histories::HistoryLink;
use super::ledger::Ledger;
use super::paging::Paging;
use super::usage::Usage;
use super::wildcard::AddressTree;
use crate::id_map::{IdMap, IndexedMap};
use crate::incident::{Incident, Incidents};
use crate::journal::record::AddressRecord;
use crate::notice::RateLimitedCondition;
use crate::wall_time::WallTime;

/// One address: its journal record, its queues, and its run-time state.
#[derive(Debug)]
pub struct Address {
    /// The journal record.
    pub record: AddressRecord,
    /// Whether the address comes from the configuration.
    pub configured: bool,
    /// Whether an operator has paused it until the broker stops.
    pub(crate) paused: bool,
    /// Whether an operator has blocked its producers, until it is unblocked or the broker stops.
    pub(crate) shut: bool,
    /// See [`Addresses::watch`].
    is_watched: bool,
    /// Whether management shows it as internal, until the broker stops.
    pub(crate) internal: bool,
    /// Queues bound to it, oldest first.
    pub queues: Vec<QueueId>,
    /// The address settings that match its name, cached.
    pub settings: Arc<AddressSettings>,
    /// Messages that reached a queue.
    pub routed: u64,
    /// Messages that reached none.
    pub unrouted: u64,
    /// When the last of those was sent, in ms since 1970, and its routing type.
    pub(crate) last_unrouted: Option<(Instant, Option<RoutingType>)>,
    /// Messages dropped because the address or the disk was full.
    pub dropped: u64,
    /// Messages of its queues that expired and were dropped, for want of an expiry address.
    pub dropped_expired: u64,
    /// Messages of its queues that used up their attempts and were dropped, for want of a dead-letter address.
    pub dropped_dead: u64,
    /// What has kept messages from its queues.
    pub(crate) incidents: Incidents,
    /// The round-robin position among the anycast queues.
    pub next_anycast: usize,
    /// Since when it has had no queue, ms since 1970.
    pub unused_since: Option<u64>,
    pub(crate) usage: Usage,
    /// Whether a mirror has created it since the broker started.
    pub(crate) is_from_mirror: bool,
    /// The cached queues that a message may reach, its own and those of matching wildcard addresses, with the value of
    /// `wildcard_changes` at that time.
    pub(crate) reach: Option<(u64, Arc<[QueueId]>)>,
    /// Its queues by their filters, once it has many and one has a filter.
    pub(crate) filters: Option<Box<FilterIndex>>,
    /// The memory of the messages on its queues.
    pub memory: Ledger,
    /// The length of those messages' large bodies, which lie in files, in bytes.
    pub(crate) large_bytes: u64,
    /// How many of its queues hold a message that went to several.
    pub(crate) holders: Option<Box<IdMap<MessageId, u32>>>,
    /// Whether it pages, and into which page.
    pub paging: Paging,
    /// Whether its messages are added to a history.
    pub(crate) history: HistoryLink,
    /// Its history is beyond a limit, and keeps what a named consumer has not read.
    pub(crate) is_history_full: bool,
    /// Limits the rate of the warning that its producers are blocked.
    pub(crate) blocked: RateLimitedCondition,
}

impl Address {
    pub(crate) fn new(record: AddressRecord, settings: Arc<AddressSettings>) -> Self {
        Self {
            record,
            configured: false,
            paused: false,
            shut: false,
            is_watched: false,
            internal: false,
            queues: Vec::new(),
            settings,
            routed: 0,
            unrouted: 0,
            last_unrouted: None,
            dropped: 0,
            dropped_expired: 0,
            dropped_dead: 0,
            incidents: Incidents::default(),
            next_anycast: 0,
            unused_since: None,
            usage: Usage::default(),
            is_from_mirror: false,
            reach: None,
            filters: None,
            memory: Ledger::default(),
            large_bytes: 0,
            holders: None,
            paging: Paging::default(),
            history: HistoryLink::Unknown,
            is_history_full: false,
            blocked: RateLimitedCondition::default(),
        }
    }

    /// Starts the delay of auto-deletion.
    pub(crate) fn note_unused(&mut self, now: Now) {
        self.unused_since = Some(WallTime::of(now).stamp());
        self.usage.left_at = Some(now.monotonic);
    }

    /// Ends that delay, because a queue is bound to the address.
    pub(crate) fn note_used(&mut self) {
        (self.unused_since, self.usage) = (None, Usage::default());
    }

    /// Whether an operator has paused the address.
    pub fn is_paused(&self) -> bool {
        self.record.paused || self.paused
    }

    /// The bytes that count against `max-size-bytes`.
    ///
    /// Large bodies count unless the address pages: paging would not free anything, because they are on disk already.
    pub fn size(&self) -> u64 {
        match self.settings.address_full_policy {
            AddressFullPolicy::Page => self.memory.bytes,
            _ => self.memory.bytes + self.large_bytes,
        }
    }

    /// Whether it has that routing type.
    pub fn has(&self, routing: RoutingType) -> bool {
        match routing {
            RoutingType::Anycast => self.record.anycast,
            RoutingType::Multicast => self.record.multicast,
        }
    }

    /// Its routing types, in the order Artemis prints them.
    pub fn routing_types(&self) -> Vec<RoutingType> {
        [RoutingType::Multicast, RoutingType::Anycast]
            .into_iter()
            .filter(|routing| self.has(*routing))
            .collect()
    }
}

/// All addresses.
///
/// *Invariants*: `by_name` and `by_id` hold the same addresses; `wildcards` those whose name is a wildcard.
#[derive(Debug)]
pub struct Addresses {
    syntax: WildcardSyntax,
    by_id: IndexedMap<AddressId, Address>,
    by_name: OrderedMap<Arc<str>, AddressId>,
    /// Bytes of all names.
    names: u64,
    wildcards: AddressTree<AddressId>,
    /// Counts the changes to wildcard addresses and their queues, each of which invalidates every cached `reach`.
    wildcard_changes: u64,
    /// The watched addresses that may have changed.
    changed: Vec<AddressId>,
}

impl Addresses {
    /// An empty registry.
    pub fn new(syntax: WildcardSyntax) -> Self {
        Self {
            syntax,
            by_id: IdMap::default(),
            by_name: OrderedMap::new(),
            names: 0,
            wildcards: AddressTree::new(syntax),
            wildcard_changes: 0,
            changed: Vec::new(),
        }
    }

    /// The estimated memory of the addresses without their messages, in bytes.
    pub fn weight(&self) -> u64 {
        const EACH: u64 = 512;
        self.names + EACH * self.by_id.len() as u64
    }

    /// The id of the address with this name.
    pub fn id(&self, name: &str) -> Option<AddressId> {
        self.by_name.get(name).copied()
    }

    /// The address with this name.
    pub fn named(&self, name: &str) -> Option<&Address> {
        self.by_id.get(*self.by_name.get(name)?)
    }

    /// The address with this id.
    pub fn get(&self, id: AddressId) -> Option<&Address> {
        self.by_id.get(id)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: AddressId) -> Option<&mut Address> {
        let address = self.by_id.get_mut(id)?;
        if address.is_watched {
            address.is_watched = false;
            self.changed.push(id);
        }
        Some(address)
    }

    /// Has [`Addresses::next_changed`] return the address once, after it is next borrowed for a change or is removed.
    pub(crate) fn watch(&mut self, id: AddressId) {
        if let Some(address) = self.by_id.get_mut(id) {
            address.is_watched = true;
        }
    }

    #[inline]
    pub(crate) fn has_changed(&self) -> bool {
        !self.changed.is_empty()
    }

    pub(crate) fn next_changed(&mut self) -> Option<AddressId> {
        self.changed.pop()
    }

    /// All addresses, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = &Address> {
        self.by_name_from(Unbounded)
    }

    /// The addresses from this name on, ordered by name.
    pub(crate) fn by_name_from(&self, from: Bound<&str>) -> impl Iterator<Item = &Address> {
        let ids = self.by_name.range::<str, _>((from, Unbounded));
        ids.filter_map(|(_, id)| self.by_id.get(*id))
    }

    /// The address with the next higher id.
    pub(crate) fn next_after(&self, id: AddressId) -> Option<&Address> {
        Some(self.by_id.after(id).next()?.1)
    }

    /// The number of addresses.
    pub fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Whether there is no address.
    pub fn is_empty(&self) -> bool {
        self.by_id.is_empty()
    }

    /// Adds an address, or replaces its record.
    pub(crate) fn put(
        &mut self,
        record: AddressRecord,
        settings: impl FnOnce(&str) -> Arc<AddressSettings>,
    ) {
        if let Some(address) = self.by_id.get_mut(record.id) {
            address.record = record;
            return;
        }
        let id = record.id;
        if self.syntax.is_wildcard(&record.name) {
            self.wildcards.insert(&record.name, id);
            self.forget_reach();
        }
        self.names += record.name.len() as u64;
        self.by_name.insert(record.name.clone(), id);
        let settings = settings(&record.name);
        self.by_id.insert(id, Address::new(record, settings));
    }

    pub(crate) fn remove(&mut self, id: AddressId) {
        let Some(address) = self.by_id.remove(id) else {
            return;
        };
        self.changed.extend(address.is_watched.then_some(id));
        self.names -= address.record.name.len() as u64;
        self.by_name.remove(&address.record.name);
        if self.syntax.is_wildcard(&address.record.name) {
            self.wildcards.remove(&address.record.name);
            self.forget_reach();
        }
    }

    pub(crate) fn bind(&mut self, id: AddressId, queue: QueueId) {
        let Some(address) = self.by_id.get_mut(id) else {
            return;
        };
        if let Err(place) = address.queues.binary_search(&queue) {
            if address.queues.is_empty() {
                address.queues.reserve_exact(1);
            }
            address.queues.insert(place, queue);
        }
        self.changed(id);
    }

    /// Returns how many younger queues had to move in the address's list.
    pub(crate) fn unbind(&mut self, id: AddressId, queue: QueueId) -> usize {
        let mut moved = 0;
        if let Some(address) = self.by_id.get_mut(id)
            && let Ok(place) = address.queues.binary_search(&queue)
        {
            address.queues.remove(place);
            moved = address.queues.len() - place;
            address.filters.take_if(|_| address.queues.is_empty());
            address.filters.iter_mut().for_each(|it| it.remove(queue));
        }
        self.changed(id);
        moved
    }

    /// Whether a message to that name may reach a queue, also if no address has the name.
    pub(crate) fn has_queues_for(&self, name: &str) -> bool {
        let has_queues = |address: &Address| !address.queues.is_empty();
        let mut found = self.named(name).is_some_and(has_queues);
        if !found && self.syntax.routing_enabled {
            self.wildcards.matching(name, |_, wildcard: &AddressId| {
                found |= self.by_id.get(*wildcard).is_some_and(has_queues);
            });
        }
        found
    }

    /// The address with this name, if there is one, and the wildcard addresses that match the name.
    pub(crate) fn matching(&self, name: &str) -> impl Iterator<Item = &Address> {
        let own = self.id(name);
        let mut ids = Vec::from_iter(own);
        if self.syntax.routing_enabled {
            self.wildcards.matching(name, |_, wildcard: &AddressId| {
                ids.extend(Some(*wildcard).filter(|id| Some(*id) != own));
            });
        }
        ids.into_iter().filter_map(|id| self.by_id.get(id))
    }

    /// Counts a message that did not reach the queues of an address.
    pub(crate) fn count_incident(&mut self, id: AddressId, incident: Incident, now: Instant) {
        if let Some(address) = self.by_id.get_mut(id) {
            address.incidents.add(incident, 1, address.routed, now);
        }
    }

    /// The queues a message to this address may reach: its own, then those of each matching wildcard address.
    pub(crate) fn matching_queues(&mut self, id: AddressId) -> Arc<[QueueId]> {
        let Some(address) = self.by_id.get(id) else {
            return Arc::from([]);
        };
        if let Some((as_of, reach)) = &address.reach
            && *as_of == self.wildcard_changes
        {
            return reach.clone();
        }
        let queues = self.queues_reached(address);
        let reach: Arc<[QueueId]> = match queues.is_empty() {
            true => Arc::default(),
            false => queues.into(),
        };
        if let Some(address) = self.by_id.get_mut(id) {
            address.reach = Some((self.wildcard_changes, reach.clone()));
        }
        reach
    }

    /// As [`Self::matching_queues`], without the cache.
    pub(crate) fn queues_reached(&self, address: &Address) -> Vec<QueueId> {
        let mut queues = address.queues.clone();
        if self.syntax.routing_enabled {
            let by_id = &self.by_id;
            self.wildcards
                .matching(&address.record.name, |_, wildcard: &AddressId| {
                    if *wildcard != address.record.id
                        && let Some(other) = by_id.get(*wildcard)
                    {
                        queues.extend(&other.queues);
                    }
                });
        }
        queues
    }

    /// What [`Self::reach`] has last returned, if that still holds.
    #[inline]
    pub(crate) fn cached_reach(&self, id: AddressId) -> Option<&[QueueId]> {
        let (as_of, reach) = self.by_id.get(id)?.reach.as_ref()?;
        (*as_of == self.wildcard_changes).then_some(reach)
    }

    fn changed(&mut self, id: AddressId) {
        let Some(address) = self.by_id.get_mut(id) else {
            return;
        };
        address.reach = None;
        if self.syntax.is_wildcard(&address.record.name) {
            self.forget_reach();
        }
    }

    fn forget_reach(&mut self) {
        self.wildcard_changes += 1;
    }
}
