// SPDX-License-Identifier: Apache-2.0
//! Where messages end.

use super::super::scenario::{Address, DIVERTED, Scenario, Site};
use crate::simulator::feature::Feature::*;
use crate::simulator::swarm::message::{COLOURS, Message};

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
    /// One of many subscriptions with a filter. It takes the colour with this number.
    Filtered(usize),
    /// The subscription that MQTT clients on all nodes share.
    Shared,
    /// The wildcard subscription of the remote site's first node.
    FarWild,
    /// The subscription of an MQTT session.
    Session,
    /// The subscription of this node of the remote site.
    Far(usize),
    Stream,
    Dead,
    Expired,
    Moved,
    /// The results of workers.
    Done,
}

impl Kind {
    /// Whether it gets a message in place of another queue.
    pub fn is_side(self) -> bool {
        matches!(self, Self::Dead | Self::Expired | Self::Moved | Self::Done)
    }

    pub fn is_far(self) -> bool {
        matches!(self, Self::Far(_) | Self::FarWild)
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
            (Workers, Kind::Done),
            (SharedSubscription, Kind::Shared),
            (ManyFilters, Kind::Filtered(0)),
            (ManyFilters, Kind::Filtered(1)),
        ];
        let others = others
            .into_iter()
            .chain(far)
            .chain(
                address
                    .has(Wildcard)
                    .then_some((AddressFederation, Kind::FarWild)),
            )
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

    /// Whether a link to the remote site carries its messages.
    pub fn is_linked(self, scenario: &Scenario) -> bool {
        self.kind.is_far()
            || self.kind == Kind::First && scenario.addresses[self.address].remote_queue().is_some()
    }

    /// The queue of an MQTT subscription, on whichever nodes that is.
    pub fn mqtt_queue(self, scenario: &Scenario) -> Option<String> {
        let owner = match self.kind {
            Kind::Session => "device",
            Kind::Shared => "team",
            _ => return None,
        };
        let address = &scenario.addresses[self.address];
        Some(format!("{}.{}", address.part(owner), address.name()))
    }

    /// Its queue on a node, also if that belongs to an MQTT subscription.
    pub fn any_queue(self, node: usize, scenario: &Scenario) -> Option<String> {
        self.queue(node, scenario)
            .or_else(|| self.mqtt_queue(scenario))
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
            Kind::Done => address.part("done"),
            Kind::FarWild if is_remote && node.index == 0 => address.part("farwild"),
            Kind::First if is_remote => address.remote_queue()?,
            _ if is_remote => return None,
            Kind::First => address.first_queue(),
            Kind::Second => address.part("second"),
            Kind::Wild => address.part("wild"),
            Kind::Moved => address.part("moved"),
            Kind::Filtered(it) => address.part(&format!("filtered{it}")),
            Kind::FarWild | Kind::Shared | Kind::Far(_) | Kind::Session | Kind::Stream => {
                return None;
            }
        })
    }
}

/// The addresses that a message passes, each with whether it stays there.
pub fn path(scenario: &Scenario, first: usize, message: &Message) -> Vec<(usize, bool)> {
    let mut path = Vec::new();
    for address in &scenario.addresses[first..] {
        let is_taken = address.has(ExclusiveDivert) && message.colour == Some(DIVERTED);
        path.push((address.number, !is_taken));
        if !address.has(Divert) || address.has(ExclusiveDivert) && !is_taken {
            break;
        }
    }
    path
}

/// The places that a message reaches, each with whether its filter rejects it.
pub fn destinations(scenario: &Scenario, first: usize, message: &Message) -> Vec<(Place, bool)> {
    let mut all = Vec::new();
    for (number, _) in path(scenario, first, message).into_iter().filter(|it| it.1) {
        let address = &scenario.addresses[number];
        let is_for_queue = number == first && message.destination.contains("::");
        let is_rejected = address.rejected.is_some() && address.rejected == message.colour;
        for place in Place::all_of(address, scenario) {
            if !is_for_queue
                || matches!(place.kind, Kind::First | Kind::Stream)
                || place.kind.is_side()
            {
                all.push((
                    place,
                    match place.kind {
                        Kind::First => is_rejected,
                        Kind::Filtered(it) => message.colour != Some(COLOURS[it]),
                        _ => false,
                    },
                ));
            }
        }
    }
    all
}
