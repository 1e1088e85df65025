// SPDX-License-Identifier: Apache-2.0
//! What a node is made from: its settings and its seed.

use hind_engine::engine::Engine;
use hind_model::random::Random;
use hind_model::settings::Clustered;

use crate::identity::{BrokerId, NodeId, NodeState};

pub use hind_model::ha::NodeSettings as Settings;
/// The node's settings with those of the cluster.
pub type ClusteredSettings = Clustered<Settings>;

/// Randomness for names and ids, from the host.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Seed(pub u128);

impl Seed {
    /// Sixteen random bytes for each of a broker id and a node id. `salt` tells apart the ids of one run.
    pub(crate) fn ids(self, salt: u64) -> (BrokerId, NodeId) {
        let high = u64::try_from(self.0 >> 64).expect("shifted to 64 bits");
        let mut random = Random::new(high ^ salt);
        let mut id =
            || (u128::from(random.number()) << 64 | u128::from(random.number())).to_be_bytes();
        (BrokerId(id()), NodeId(id()))
    }

    /// The number that tells this run of the broker from its others.
    pub(crate) fn run(self) -> u32 {
        crc32c::crc32c(&self.0.to_le_bytes())
    }
}

/// An engine without any state.
pub(crate) fn new_engine(settings: &ClusteredSettings, seed: Seed) -> Engine {
    let low = u64::try_from(seed.0 & u128::from(u64::MAX)).expect("masked to 64 bits");
    let (base, cluster) = (settings.engine.clone(), settings.cluster.clone());
    Engine::clustered(Clustered { base, cluster }, low)
}

/// The identity of a broker without `node.state`. In a pair it has no node id until it has asked its peer.
pub(crate) fn first_identity(settings: &Settings, seed: Seed) -> NodeState {
    let (broker, node) = seed.ids(0);
    match &settings.pair {
        Some(pair) => match pair.coordination {
            Some(shared) => NodeState::first(broker, shared),
            None if pair.primary && !settings.journal.persistence => NodeState::first(broker, node),
            None => NodeState::first_standby(broker),
        },
        None => NodeState::first(broker, node),
    }
}
