// SPDX-License-Identifier: Apache-2.0
//! The diverts of the broker, indexed by name and address (manual, chapter Diverting and Splitting Message Flows).

use std::sync::Arc;

use hind_model::address::name::WildcardSyntax;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::selector::Selector;

use super::wildcard::AddressTree;

pub use hind_model::settings::{ADD_HEADERS, DivertDeployment, DivertRouting};

/// A deployed divert with its parsed filter.
#[derive(Debug)]
pub struct Divert {
    /// The configuration.
    pub deployment: DivertDeployment,
    pub(crate) filter: Option<Selector>,
}

impl Divert {
    /// Whether it diverts the message.
    pub(crate) fn accepts(&self, message: &Message) -> bool {
        let filter = self.filter.as_ref();
        filter.is_none_or(|filter| filter.matches(message))
    }
}

/// All diverts.
///
/// *Invariant*: `by_address` has exactly the diverts in `by_name`, in the order of their insertion.
#[derive(Debug)]
pub struct Diverts {
    by_name: OrderedMap<Arc<str>, Arc<Divert>>,
    by_address: AddressTree<Vec<Arc<Divert>>>,
    /// The round-robin position among diverts that share a routing name.
    pub(crate) next: usize,
    /// Rises with each change.
    pub(crate) generation: u64,
}

impl Diverts {
    pub(crate) fn new(syntax: WildcardSyntax) -> Self {
        Self {
            by_name: OrderedMap::new(),
            by_address: AddressTree::new(syntax),
            next: 0,
            generation: 0,
        }
    }

    /// Whether there is no divert.
    pub fn is_empty(&self) -> bool {
        self.by_name.is_empty()
    }

    /// All diverts, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = &Divert> {
        self.by_name.values().map(Arc::as_ref)
    }

    /// The divert with this name.
    pub fn named(&self, name: &str) -> Option<&Divert> {
        self.by_name.get(name).map(Arc::as_ref)
    }

    /// The diverts that apply to this address.
    pub(crate) fn of(&self, address: &str) -> Vec<Arc<Divert>> {
        let mut found = Vec::new();
        self.by_address
            .matching(address, |_, diverts| found.extend(diverts.iter().cloned()));
        found
    }

    pub(crate) fn insert(&mut self, divert: Arc<Divert>) {
        self.generation += 1;
        let address = divert.deployment.address.clone();
        let name = divert.deployment.name.clone();
        match self.by_address.get_mut(&address) {
            Some(diverts) => diverts.push(divert.clone()),
            None => {
                self.by_address.insert(&address, vec![divert.clone()]);
            }
        }
        self.by_name.insert(name, divert);
    }

    pub(crate) fn remove(&mut self, name: &str) -> bool {
        self.generation += 1;
        let Some(divert) = self.by_name.remove(name) else {
            return false;
        };
        let address = &divert.deployment.address;
        if let Some(diverts) = self.by_address.get_mut(address) {
            diverts.retain(|other| !Arc::ptr_eq(other, &divert));
            if diverts.is_empty() {
                self.by_address.remove(address);
            }
        }
        true
    }
}

/// Keeps one of the diverts that share a routing name, round robin from the position `next`.
pub(crate) fn round_robin(next: &mut usize, diverts: &mut Vec<Arc<Divert>>) {
    let name = |divert: &Arc<Divert>| divert.deployment.routing_name.clone();
    let mut shared: Vec<Arc<str>> = diverts.iter().filter_map(name).collect();
    shared.sort_unstable();
    shared.dedup();
    for shared in shared {
        let is_one = |divert: &&Arc<Divert>| name(divert).as_ref() == Some(&shared);
        let count = diverts.iter().filter(is_one).count();
        if count < 2 {
            continue;
        }
        let (mut place, chosen) = (0, *next % count);
        *next = next.wrapping_add(1);
        diverts.retain(|divert| {
            let one = is_one(&divert);
            place += usize::from(one);
            !one || place == chosen + 1
        });
    }
}
