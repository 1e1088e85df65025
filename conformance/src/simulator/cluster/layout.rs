// SPDX-License-Identifier: Apache-2.0
//! The nodes of a simulated cluster, how they are connected, and the features that a seed turns on.

use std::time::Duration;

use hind_model::address::settings::AddressFullPolicy;
use hind_model::ha::cluster::MessageLoadBalancing;

use super::sites::{self, Sites};
use super::{
    FIRST_FEDERATION_SEED, FIRST_FORGETTING_SEED, FIRST_ROAMING_SEED, FIRST_SCALE_DOWN_SEED,
};
use super::{Hosts, settings, view};
use crate::simulator::hosts::{Broker, Configuration, Deployment};
use crate::simulator::random::Random;

/// Which nodes connect to which.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Shape {
    /// Each node lists all others.
    Mesh,
    /// Each node lists only the first one, which lists the second, and learns of the others.
    Introduced,
    /// Three nodes with `max-hops` 2, each connected only to the next.
    Chain,
    /// The same, with connections to the previous node, too.
    TwoWayChain,
}

/// Limits so small that a short run reaches them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Limits {
    /// `max-size-messages` of every address, store-and-forward queues included.
    pub paging_from: Option<u64>,
    /// The policy of the address `tight`.
    pub full_policy: AddressFullPolicy,
    pub id_cache_size: u32,
    pub confirmation_window: u64,
    pub producer_window: Option<u64>,
}

/// Everything that a seed decides about the configuration.
#[derive(Clone, Debug)]
pub(super) struct Layout {
    /// For each node, whether it is a replicated pair.
    pub pairs: Vec<bool>,
    pub shape: Shape,
    pub balancing: MessageLoadBalancing,
    pub redistribution_delay: Option<Duration>,
    /// A Core bridge leads from the first node to the last.
    pub has_bridge: bool,
    /// The nodes have grouping handlers, of which the first one's decides.
    pub has_grouping: bool,
    /// The single broker that scales down to the first node whenever it is stopped. It is started again.
    pub leaver: Option<usize>,
    /// The single broker that the others are told to forget while it is down. It returns, so that its messages can be counted.
    pub forgotten: Option<usize>,
    pub has_devices: bool,
    /// Set if the nodes are separate sites.
    pub sites: Option<Sites>,
    pub allows_failback: bool,
    pub has_large_messages: bool,
    pub has_transactions: bool,
    /// `None`: sizes, timeouts and work budgets have their defaults.
    pub limits: Option<Limits>,
}

impl Layout {
    /// The `id-cache-size` that no run fills.
    pub const AMPLE_CACHE: u32 = 20_000;

    /// Three to five nodes with random features, and those of the seed's kind.
    pub fn of_seed(seed: u64, random: &mut Random) -> Self {
        let mut layout = Self::drawn(random);
        if seed >= FIRST_FORGETTING_SEED && layout.is_chain() {
            layout.shape = Shape::Mesh;
        }
        let has_leaver = match seed {
            FIRST_FEDERATION_SEED.. => return layout.into_sites(Sites::drawn(random)),
            FIRST_SCALE_DOWN_SEED.. => true,
            FIRST_ROAMING_SEED.. => {
                layout.has_devices = true;
                random.chance(25)
            }
            FIRST_FORGETTING_SEED.. => {
                layout.forgotten = Some(layout.single_out());
                false
            }
            _ => false,
        };
        layout.leaver = has_leaver.then(|| layout.single_out());
        layout
    }

    fn drawn(random: &mut Random) -> Self {
        let shape = random.weighted(&[
            (5, Shape::Mesh),
            (3, Shape::Introduced),
            (1, Shape::Chain),
            (1, Shape::TwoWayChain),
        ]);
        let nodes = match shape {
            Shape::Mesh | Shape::Introduced => random.between(3, 5),
            Shape::Chain | Shape::TwoWayChain => 3,
        };
        let limits = Limits {
            paging_from: random.chance(40).then(|| random.between(3, 20)),
            full_policy: random.weighted(&[
                (3, AddressFullPolicy::Page),
                (1, AddressFullPolicy::Block),
                (1, AddressFullPolicy::Fail),
            ]),
            id_cache_size: random.pick(&[Self::AMPLE_CACHE, Self::AMPLE_CACHE, 64, 16]),
            confirmation_window: random.pick(&[10 << 20, 4_096]),
            producer_window: random.pick(&[None, Some(1 << 20), Some(8_192)]),
        };
        let delay = Duration::from_millis(random.pick(&[0, 5, 200]));
        let mut layout = Self {
            pairs: (0..nodes).map(|_| random.chance(45)).collect(),
            shape,
            balancing: random.weighted(&[
                (6, MessageLoadBalancing::OnDemand),
                (2, MessageLoadBalancing::Strict),
                (2, MessageLoadBalancing::OffWithRedistribution),
                (1, MessageLoadBalancing::Off),
            ]),
            redistribution_delay: random.chance(55).then_some(delay),
            has_bridge: random.chance(50),
            has_grouping: false,
            leaver: None,
            forgotten: None,
            has_devices: false,
            sites: None,
            allows_failback: random.chance(50),
            has_large_messages: random.chance(50),
            has_transactions: random.chance(50),
            limits: Some(limits),
        };
        let shares_load = matches!(
            layout.balancing,
            MessageLoadBalancing::OnDemand | MessageLoadBalancing::Strict
        );
        layout.has_grouping = shares_load && shape != Shape::Chain && random.chance(35);
        layout
    }

    /// Federation moves a message to wherever its consumer is, as redistribution does.
    fn into_sites(mut self, sites: Sites) -> Self {
        self.pairs.truncate(sites::NODES);
        Self {
            shape: Shape::Mesh,
            balancing: MessageLoadBalancing::OnDemand,
            redistribution_delay: Some(Duration::ZERO),
            has_bridge: true,
            has_grouping: false,
            sites: Some(sites),
            ..self
        }
    }

    /// Prepares the second node for leaving, and returns it. A group would move with its messages.
    fn single_out(&mut self) -> usize {
        (self.pairs[1], self.has_grouping) = (false, false);
        1
    }

    /// Single brokers with default settings, which all list the first one.
    pub fn plain(nodes: usize) -> Self {
        Self {
            pairs: vec![false; nodes],
            shape: Shape::Introduced,
            balancing: MessageLoadBalancing::OnDemand,
            redistribution_delay: None,
            has_bridge: false,
            has_grouping: false,
            leaver: None,
            forgotten: None,
            has_devices: false,
            sites: None,
            allows_failback: false,
            has_large_messages: false,
            has_transactions: false,
            limits: None,
        }
    }

    pub fn nodes(&self) -> usize {
        self.pairs.len()
    }

    pub fn is_chain(&self) -> bool {
        matches!(self.shape, Shape::Chain | Shape::TwoWayChain)
    }

    /// Whether the cluster connection of `from` lists the brokers of another node `to`.
    pub fn lists(&self, from: usize, to: usize) -> bool {
        match self.shape {
            Shape::Mesh => from != to,
            Shape::Introduced => to == usize::from(from == 0),
            Shape::Chain => to == from + 1,
            Shape::TwoWayChain => to.abs_diff(from) == 1,
        }
    }

    /// Whether a message can travel from one node to another.
    pub fn reaches(&self, from: usize, to: usize) -> bool {
        self.shape != Shape::Chain || from <= to
    }

    /// Whether messages leave a queue that has no consumer.
    pub fn redistributes(&self) -> bool {
        use MessageLoadBalancing::{OffWithRedistribution, OnDemand};
        self.redistribution_delay.is_some()
            && matches!(self.balancing, OnDemand | OffWithRedistribution)
    }

    /// Whether a message can move on from a queue on which it could have been delivered.
    pub fn moves_messages(&self) -> bool {
        self.redistributes() || self.leaver.or(self.forgotten).is_some()
    }

    /// Whether a producer can rely on its duplicate ids for the whole run.
    pub fn keeps_all_ids(&self) -> bool {
        (self.limits).is_none_or(|limits| limits.id_cache_size == Self::AMPLE_CACHE)
    }
}

impl Deployment for Layout {
    fn sizes(&self) -> Vec<usize> {
        self.pairs.iter().map(|it| 1 + usize::from(*it)).collect()
    }

    fn configuration(&mut self, broker: Broker) -> Configuration {
        Configuration {
            node: settings::node(self, broker),
            sites: sites::settings(self, broker.node),
        }
    }

    fn has_small_budgets(&self) -> bool {
        self.limits.is_some()
    }

    fn routes_in_flight(hosts: &Hosts) -> Vec<(usize, usize)> {
        view::routes_in_flight(hosts)
    }
}
