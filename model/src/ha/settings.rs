// SPDX-License-Identifier: Apache-2.0
//! The settings of a node, and of its role in a pair.

use std::sync::Arc;

use super::NodeId;
use super::policy::{ArbiterLoss, HaPolicy, IsolationPolicy, MergePolicy, Standby};
use crate::settings::{EngineSettings, JournalSettings};

/// All settings of a node.
#[derive(Clone, Debug, Default)]
pub struct NodeSettings {
    /// The engine's settings.
    pub engine: EngineSettings,
    /// The journal's settings.
    pub journal: JournalSettings,
    /// The `<ha-policy>`.
    pub policy: HaPolicy,
    /// Set if the broker belongs to a replicated pair.
    pub pair: Option<PairSettings>,
    /// Whether the broker offers failover by network check to its peer.
    pub fails_over_by_network_check: bool,
    /// Set if the broker belongs to a shared-store pair.
    pub store: Option<StoreSettings>,
    /// Where the other nodes of the cluster reach this one (`host:port`). Set only in a cluster, and not for a pair.
    pub address: Option<Arc<str>>,
}

/// The settings of one broker of a replicated pair.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PairSettings {
    /// Whether the broker is configured as a primary.
    pub primary: bool,
    /// The node id of two competing primaries (`coordination-id`); the first to claim it is active. Needs an arbiter.
    pub coordination: Option<NodeId>,
    /// Brokers pair only within their group (`group-name`).
    pub group: Arc<str>,
    /// Where clients and the peer reach this broker (`host:port`).
    pub address: Arc<str>,
    /// The peer's address, used until the peer announces its own.
    pub peer_address: Option<Arc<str>>,
    /// Whether an active backup hands back to the primary as soon as that is in sync.
    pub allow_failback: bool,
    /// How many set-aside journal tails are kept after they are no longer needed; `None`: all.
    pub saved_max: Option<u32>,
    /// Which broker stays active in a network partition; `None`: an arbiter decides. The same on both brokers.
    pub isolation: Option<IsolationPolicy>,
    /// What the broker does when it is active without a backup and the arbiter does not answer.
    pub arbiter_loss: ArbiterLoss,
    /// What happens to messages that only one broker accepted during a split brain.
    pub merge: MergePolicy,
}

/// The settings of one broker of a shared-store pair.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoreSettings {
    /// Whether the broker is configured as the primary.
    pub primary: bool,
    /// Where clients reach this broker (`host:port`), if configured.
    pub address: Option<Arc<str>>,
    /// Whether the peer takes over after an orderly stop; otherwise it waits for this broker's return.
    pub failover_on_shutdown: bool,
    /// What a backup does when the primary returns.
    pub standby: Standby,
}
