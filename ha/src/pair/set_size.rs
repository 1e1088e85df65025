// SPDX-License-Identifier: Apache-2.0
//! How many brokers a set has, so that a restart does not forget an absent one. `ha/PROTOCOL.md`, M12.
//!
//! The journal holds a number and no addresses, so a broker at a new address replaces an absent one without an operator.

use hind_engine::journal::Level;

use super::order::View;
use super::{Pair, Peer};

/// The number of brokers, as far as it is known.
#[derive(Debug, Default)]
pub(super) struct SetSize {
    /// The number in the journal, or 0.
    stored: u8,
    /// The most that this broker has counted at once while it served.
    counted: u8,
}

impl SetSize {
    pub fn brokers(&self) -> u8 {
        self.stored.max(self.counted)
    }
}

impl Peer {
    /// A spare without a node id may still join another node.
    fn is_member(&self) -> bool {
        self.has_joined || self.hello.as_ref().is_some_and(|it| it.node.is_some())
    }
}

impl Pair {
    /// Sets the number that the journal holds.
    pub(crate) fn know_set_size(&mut self, brokers: u8) {
        self.size.stored = brokers;
    }

    /// The number of brokers, if the journal should have it and does not.
    pub(crate) fn unstored_set_size(&self) -> Option<u8> {
        Some(self.size.counted).filter(|it| *it > self.size.stored.max(2))
    }

    /// This broker and those linked ones that pass a test. A broker that has lost its data can briefly have two links.
    pub(super) fn count_brokers(&self, passes: impl Fn(&Peer) -> bool) -> u8 {
        let addresses = || {
            let peers = self.links.values().filter(|it| passes(it));
            peers.filter_map(|it| Some(&it.hello.as_ref()?.address))
        };
        let distinct = addresses()
            .enumerate()
            .filter(|(index, address)| !addresses().take(*index).any(|it| it == *address));
        u8::try_from(1 + distinct.count()).unwrap_or(u8::MAX)
    }

    /// On the active broker: counts the brokers. An arbiter prevents the split brain, and the number would lock an older broker out.
    pub(super) fn review_set_size(&mut self) {
        let is_older = |it: &Peer| it.hello.is_some() && it.level < Level::SIXTH;
        if self.is_arbitrated() || self.links.values().any(is_older) {
            return;
        }
        let absent = u8::from(self.misses_primary());
        let mut counted = self.size.counted;
        let mut nameless = Vec::new();
        for (link, peer) in self.links.iter().filter(|(_, it)| it.hello.is_some()) {
            let linked = self.count_brokers(|it| it.is_member() || std::ptr::eq(it, peer));
            let brokers = linked.saturating_add(absent).max(peer.set_size);
            match peer.is_member() {
                true => counted = counted.max(brokers),
                false if brokers > peer.set_size => nameless.push((*link, brokers)),
                false => {}
            }
        }
        self.size.counted = counted;
        for (link, brokers) in nameless {
            self.link_mut(link).set_size = brokers;
        }
    }

    /// An operator has declared the absent brokers gone for good.
    pub(crate) fn forget_absent_brokers(&mut self, view: &mut View<'_>) {
        self.size.counted = 0;
        self.links.values_mut().for_each(|it| it.set_size = 0);
        self.known.forget();
        self.advance(view);
    }
}
