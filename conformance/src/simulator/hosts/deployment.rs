// SPDX-License-Identifier: Apache-2.0
//! What the hosts need to know of the brokers that they run.

use std::fmt;

use hind_ha::ClusteredSettings;
use hind_ha::pair::PairOptions;
use hind_model::ha::PairSettings;
use hind_model::ha::policy::{ArbiterLoss, IsolationPolicy, MergePolicy};
use hind_model::site::SiteSettings;

use super::STALL_TIMEOUT;
use super::acceptors::Acceptors;

/// One broker of a node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Broker {
    pub node: usize,
    /// 0 for the primary, 1 for its backup and 2 or 3 for a further one; or [`Broker::COPY`].
    pub rank: usize,
}

impl fmt::Display for Broker {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", ['p', 'b', 's', 't', 'c'][self.rank], self.node)
    }
}

impl Broker {
    /// The rank of the broker that runs on a cloned disk. Its node is the one after the last.
    pub const COPY: usize = 4;

    pub fn host(self) -> String {
        self.to_string()
    }

    pub fn address(self) -> String {
        format!("{}:61616", self.host())
    }

    /// Its settings in a replicated pair that prevents a split brain.
    pub fn pair(self, allow_failback: bool) -> PairSettings {
        let peer = Self {
            rank: usize::from(self.rank == 0),
            ..self
        };
        PairSettings {
            primary: self.rank == 0,
            coordination: None,
            group: format!("node{}", self.node).into(),
            address: self.address().into(),
            peer_address: Some(peer.address().into()),
            allow_failback,
            saved_max: Some(2),
            isolation: Some(IsolationPolicy::Safe),
            arbiter_loss: ArbiterLoss::Stop,
            merge: MergePolicy::Auto,
        }
    }
}

/// The settings of one broker.
#[derive(Clone, Debug)]
pub struct Configuration {
    pub node: ClusteredSettings,
    pub sites: SiteSettings,
}

/// The nodes of a run.
pub(in crate::simulator) trait Deployment: Sized {
    /// Whether a model follows every step of the brokers. It gets [`Observed`](super::Observed) events, and expects a command to take
    /// effect when it arrives.
    const IS_OBSERVED: bool = false;

    /// The number of brokers of each node.
    fn sizes(&self) -> Vec<usize>;

    /// What a broker reads at a start or a reload.
    fn configuration(&mut self, broker: Broker) -> Configuration;

    /// Whether some processes get a work budget so small that ordinary commands take several turns.
    fn has_small_budgets(&self) -> bool;

    fn acceptors(&self) -> Acceptors {
        Acceptors::default()
    }

    fn pair_options(&self, _: Broker) -> PairOptions {
        PairOptions {
            stall_timeout: Some(STALL_TIMEOUT),
            ..PairOptions::default()
        }
    }

    /// Whether brokers state their runs to each other. Otherwise their links are those of release 0.5.0.
    fn states_runs(&self) -> bool {
        false
    }

    /// Whether each pair is offered changing sets of voters, as in a cluster whose nodes join and leave.
    fn has_voters(&self) -> bool {
        false
    }

    /// Whether the brokers of each node share a store, instead of replicating.
    fn shares_stores(&self) -> bool {
        false
    }

    /// Whether the hosts log each change of a queue.
    fn watches_queues(&self) -> bool {
        false
    }

    /// All brokers, by node.
    fn brokers(&self) -> impl Iterator<Item = Broker> {
        let nodes = self.sizes().into_iter().enumerate();
        nodes.flat_map(|(node, size)| (0..size).map(move |rank| Broker { node, rank }))
    }
}
