// SPDX-License-Identifier: Apache-2.0
//! The addresses and queues as a message would find them: those that exist, and those that its send would have created.

use std::ops::Deref;
use std::rc::Rc;
use std::sync::Arc;

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{AddressId, QueueId};
use hind_model::ordered::OrderedMap;

use crate::address::full_policy::Admission;
use crate::cluster::registry::RoutingKey;
use crate::management::explain::EXAMINED_MAX;
use crate::management::operation::Look;
use crate::paging::admission::admission_of;
use crate::queue::Queue;
use crate::routing::cluster::remote_address::{reaches_remote_anycast, reaches_remote_queues};
use crate::storage::record::QueueRecord;

/// The broker's bindings and round-robin positions, with the changes that the message has caused so far.
pub(super) struct Sketch<'a> {
    look: Look<'a, ()>,
    /// The routing types that addresses would gain, including those of new addresses.
    added: Vec<(Arc<str>, RoutingType)>,
    created: Vec<Rc<Queue>>,
    /// The positions among the anycast queues of an address that have advanced.
    pub next_anycast: OrderedMap<Arc<str>, usize>,
    /// The same among the queues of a routing name on all nodes.
    pub next_namesake: OrderedMap<RoutingKey, usize>,
    /// The position among diverts that share a routing name.
    pub next_divert: usize,
    /// The diverts that the message has passed through, and how many copies they have made.
    pub path: Vec<Arc<str>>,
    pub copies: usize,
    /// The addresses whose queues have had the message.
    pub passed: Vec<Arc<str>>,
}

/// A queue that exists or would be created.
#[derive(Clone)]
pub(super) enum Bound<'a> {
    Existing(&'a Queue),
    New(Rc<Queue>),
}

/// An address and, for an FQQN, one of its queues.
pub(super) struct Target<'a> {
    pub address: Arc<str>,
    pub queue: Option<Bound<'a>>,
}

impl Deref for Bound<'_> {
    type Target = Queue;

    fn deref(&self) -> &Queue {
        match self {
            Self::Existing(queue) => queue,
            Self::New(queue) => queue,
        }
    }
}

impl<'a> Sketch<'a> {
    pub fn new(look: Look<'a, ()>) -> Self {
        Self {
            look,
            added: Vec::new(),
            created: Vec::new(),
            next_anycast: OrderedMap::new(),
            next_namesake: OrderedMap::new(),
            next_divert: look.router.own.diverts.next,
            path: Vec::new(),
            copies: 0,
            passed: Vec::new(),
        }
    }

    pub fn exists(&self, address: &str) -> bool {
        self.look.cx.state.addresses.id(address).is_some()
            || self.added.iter().any(|it| *it.0 == *address)
    }

    /// Whether the address has that routing type.
    pub fn has(&self, address: &str, routing: RoutingType) -> bool {
        let existing = self.look.cx.state.addresses.named(address);
        existing.is_some_and(|it| it.has(routing))
            || self
                .added
                .iter()
                .any(|it| *it.0 == *address && it.1 == routing)
    }

    /// Creates an address, or gives it a routing type.
    pub fn add_address(&mut self, address: &str, routing: RoutingType) {
        self.added.push((address.into(), routing));
    }

    /// Creates a queue with the defaults of its address.
    pub fn add_queue(&mut self, address: &str, name: &str, routing: RoutingType, filter: &str) {
        let settings = self.look.cx.settings_for(address);
        let record = QueueRecord {
            id: QueueId(0),
            name: name.into(),
            address: AddressId(0),
            routing,
            filter: filter.into(),
            user: Arc::default(),
            options: QueueOptionsOverrides::default()
                .resolve(&settings)
                .to_record(),
            auto_created: true,
            paused: false,
        };
        self.created
            .push(Rc::new(Queue::new(record, address.into(), true)));
    }

    pub fn queue(&self, name: &str) -> Option<Bound<'a>> {
        let created = || self.created.iter().find(|it| **it.name() == *name).cloned();
        let existing = self.look.cx.state.queues.named(name);
        existing
            .map(Bound::Existing)
            .or_else(|| created().map(Bound::New))
    }

    /// The queue that the two parts of an FQQN name.
    pub fn queue_target(&self, address: &str, queue: &str) -> Option<Target<'a>> {
        let queue = self
            .queue(queue)
            .filter(|it| **it.address_name() == *address)?;
        let (address, queue) = (address.into(), Some(queue));
        Some(Target { address, queue })
    }

    /// The queues that are bound to exactly this address, oldest first.
    pub fn queues_on(&self, address: &str) -> impl Iterator<Item = Bound<'a>> {
        let state = &self.look.cx.state;
        let ids = state
            .addresses
            .named(address)
            .into_iter()
            .flat_map(|it| &it.queues);
        let existing = ids
            .take(EXAMINED_MAX + 1)
            .filter_map(|id| state.queues.get(*id));
        let created = self
            .created
            .iter()
            .filter(move |it| **it.address_name() == *address);
        existing
            .map(Bound::Existing)
            .chain(created.cloned().map(Bound::New))
    }

    /// The address, and the wildcard addresses that match it.
    pub fn matching(&self, address: &Arc<str>) -> Vec<Arc<str>> {
        let (state, syntax) = (&self.look.cx.state, &self.look.cx.settings.wildcard);
        let existing = state.addresses.matching(address).map(|it| &it.record.name);
        let added = self.added.iter().map(|it| &it.0);
        let added = added.filter(|it| syntax.routing_enabled && syntax.matches(it, address));
        let mut names = vec![address.clone()];
        for name in existing.chain(added).take(EXAMINED_MAX) {
            let is_listed =
                name == address || state.addresses.id(name).is_none() && names.contains(name);
            names.extend((!is_listed).then(|| name.clone()));
        }
        names
    }

    /// Whether a local queue that meets a condition is bound to the address or to a wildcard that matches it.
    pub fn reaches(&self, address: &Arc<str>, wanted: impl Fn(&Queue) -> bool) -> bool {
        let mut names = self.matching(address).into_iter();
        names.any(|name| self.queues_on(&name).any(|it| wanted(&it)))
    }

    /// Whether a queue on any node or a divert is bound to the name, which need not be an address.
    pub fn has_bindings(&self, address: &str) -> bool {
        self.reaches(&address.into(), |_| true)
            || !self.look.router.own.diverts.of(address).is_empty()
            || reaches_remote_queues(self.look.router.cluster, address)
    }

    /// The address of that name. A missing one is created if it has bindings.
    pub fn bound_address(&mut self, address: &str) -> Option<Target<'a>> {
        if !self.exists(address) {
            self.has_bindings(address)
                .then(|| self.add_address(address, RoutingType::Multicast))?;
        }
        let (address, queue) = (address.into(), None);
        Some(Target { address, queue })
    }

    /// Whether the target is an anycast destination without a queue.
    pub fn lacks_queue(&self, target: &Target<'_>, routing: Option<RoutingType>) -> bool {
        let address = &target.address;
        let is_anycast = routing.map_or(!self.has(address, RoutingType::Multicast), |it| {
            it == RoutingType::Anycast
        });
        is_anycast
            && target.queue.is_none()
            && !reaches_remote_anycast(self.look.router.cluster, address)
            && !self.reaches(address, |it| {
                routing.is_none_or(|routing| routing == it.routing())
            })
    }

    /// What the policy of an address would do with one more message.
    pub fn admission(&self, address: &str) -> Admission {
        let (cx, pages) = (self.look.cx, &*self.look.router.pages);
        match cx.state.addresses.named(address) {
            Some(address) => admission_of(cx, pages, address),
            None if cx.is_globally_full() => {
                Admission::when_full(cx.settings_for(address).address_full_policy)
            }
            None => Admission::Accept,
        }
    }

    /// Whether the target's address drops the message, while diverts, other nodes or wildcard addresses may still take it.
    pub fn overflows(&self, target: &Target<'_>, is_diverted: bool) -> bool {
        let address = &target.address;
        let is_wildcard = |it: &Queue| it.address_name() != address;
        self.admission(address) == Admission::Drop
            && (is_diverted
                || reaches_remote_queues(self.look.router.cluster, address)
                || target.queue.is_none() && self.reaches(address, is_wildcard))
    }
}
