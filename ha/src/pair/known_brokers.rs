// SPDX-License-Identifier: Apache-2.0
//! The addresses of a set's brokers, which the active one passes on. `ha/PROTOCOL.md`, §17.
//!
//! An AMQP client learns addresses only when it connects. A replica that has just taken over has no link to a closed spare
//! yet, and must name it nevertheless.

use std::sync::Arc;

use hind_engine::journal::Level;
use hind_model::ordered::OrderedMap;

use super::order::View;
use super::{Peer, send};
use crate::peer::{LinkId, Message};

/// The most addresses that are remembered, and the most that are sent.
const ADDRESSES_MAX: usize = 8;

/// Volatile. It gives the hints for clients, and shows the brokers for which publications are kept (M11).
#[derive(Debug, Default)]
pub(super) struct KnownBrokers {
    /// Those that the last active broker has named, and the replicas of this one, the latest first.
    remembered: Vec<Arc<str>>,
    /// The last list that was sent, and its receivers.
    sent: (Vec<Arc<str>>, Vec<LinkId>),
}

impl KnownBrokers {
    /// The active broker has sent its list.
    pub fn learn(&mut self, mut addresses: Vec<Arc<str>>) {
        addresses.truncate(ADDRESSES_MAX);
        self.remembered = addresses;
    }

    /// Forgets a list that lacks the active broker. An empty backup may have got it from another node.
    pub fn follow(&mut self, active: &Arc<str>) {
        if !self.remembered.contains(active) {
            self.remembered.clear();
        }
    }

    /// The linked brokers, and then the remembered ones. An address can occur twice.
    pub fn all<'a>(
        &'a self,
        links: &'a OrderedMap<LinkId, Peer>,
    ) -> impl Iterator<Item = &'a Arc<str>> {
        let hellos = links.values().filter_map(|peer| peer.hello.as_ref());
        hellos.map(|hello| &hello.address).chain(&self.remembered)
    }

    /// On the active broker: sends the list if it or the links have changed. The brokers of a pair know each other anyway.
    pub fn announce(
        &mut self,
        own: &Arc<str>,
        links: &OrderedMap<LinkId, Peer>,
        view: &mut View<'_>,
    ) {
        if let Some(peer) = view
            .state
            .peer
            .as_ref()
            .filter(|it| !self.remembered.contains(it))
        {
            self.remembered.insert(0, Arc::clone(peer));
            self.remembered.truncate(ADDRESSES_MAX);
        }
        let mut list = vec![Arc::clone(own)];
        for address in self.all(links) {
            if !list.contains(address) && list.len() < ADDRESSES_MAX {
                list.push(Arc::clone(address));
            }
        }
        let receivers = links
            .iter()
            .filter(|(_, it)| it.hello.is_some() && it.level >= Level::THIRD);
        let next = (list, receivers.map(|(link, _)| *link).collect());
        if next.0.len().max(self.sent.0.len()) > 2 && next != self.sent {
            self.sent = next;
            for link in &self.sent.1 {
                send(*link, Message::Brokers(self.sent.0.clone()), view);
            }
        }
    }

    /// On the active broker: whether it knows more than two brokers.
    pub fn has_spares(&self) -> bool {
        self.sent.0.len() > 2
    }

    /// On the active broker: the addresses of the other brokers in a set with spares.
    pub fn others(&self) -> &[Arc<str>] {
        match self.has_spares() {
            true => &self.sent.0[1..],
            false => &[],
        }
    }

    /// Forgets the brokers that have no link.
    pub fn forget(&mut self) {
        self.remembered.clear();
    }
}
