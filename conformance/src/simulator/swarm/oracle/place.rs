// SPDX-License-Identifier: Apache-2.0
//! Where messages end.

use super::super::scenario::{Address, Scenario, Site};
use crate::simulator::feature::Feature::*;

/// A queue or a history of an address, on all nodes and sites that have it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Place {
    pub address: usize,
    pub kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kind {
    /// The queue that has the address's features. Bridges and queue federation extend it to the remote site.
    First,
    /// A plain subscription.
    Second,
    Wild,
    /// The subscription of an MQTT session.
    Session,
    /// The subscription of this node of the remote site.
    Far(usize),
    Stream,
    Dead,
    Expired,
    Moved,
}

impl Kind {
    /// Those that get a message in place of a queue.
    pub const SIDES: [Self; 3] = [Self::Dead, Self::Expired, Self::Moved];

    pub fn is_side(self) -> bool {
        Self::SIDES.contains(&self)
    }
}

impl Place {
    pub fn all_of(address: &Address, scenario: &Scenario) -> impl Iterator<Item = Self> + use<> {
        let address = *address;
        let far =
            (0..scenario.nodes_of(Site::Remote).len()).map(|it| (AddressFederation, Kind::Far(it)));
        let others = [
            (Topic, Kind::Second),
            (Wildcard, Kind::Wild),
            (Mqtt, Kind::Session),
            (History, Kind::Stream),
            (DeadLetters, Kind::Dead),
            (Expiry, Kind::Expired),
            (Move, Kind::Moved),
        ];
        let others = others
            .into_iter()
            .chain(far)
            .filter(move |it| address.has(it.0));
        let first = (!address.has(StreamOnly)).then_some(Kind::First);
        first
            .into_iter()
            .chain(others.map(|it| it.1))
            .map(move |kind| Self {
                address: address.number,
                kind,
            })
    }

    /// Its queue on a node.
    pub fn queue(self, node: usize, scenario: &Scenario) -> Option<String> {
        let (address, node) = (&scenario.addresses[self.address], scenario.nodes[node]);
        let is_remote = node.site == Site::Remote;
        Some(match self.kind {
            Kind::Dead => address.part("dead"),
            Kind::Expired => address.part("expired"),
            Kind::Far(index) if is_remote && index == node.index => {
                address.part(&format!("far{index}"))
            }
            Kind::First if is_remote => address.remote_queue()?,
            _ if is_remote => return None,
            Kind::First => address.first_queue(),
            Kind::Second => address.part("second"),
            Kind::Wild => address.part("wild"),
            Kind::Moved => address.part("moved"),
            Kind::Far(_) | Kind::Session | Kind::Stream => return None,
        })
    }
}
