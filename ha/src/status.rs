// SPDX-License-Identifier: Apache-2.0
//! The state of a node in a few words, which a host publishes after every turn for health probes and metrics.

use hind_engine::engine::summary::Summary;
use hind_engine::journal::Position;
use hind_engine::management::facts::Backup;

/// A node at the end of a turn. Taking it allocates nothing and does not depend on the amount of data.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct NodeStatus {
    /// What the node does.
    pub phase: Phase,
    /// The highest epoch that it knows; 0 before it has read its state.
    pub epoch: u64,
    /// The engine's figures.
    pub engine: Summary,
    /// Its pair, if it belongs to one.
    pub pair: Option<PairStatus>,
}

/// A [`Stage`](crate::activation::stage::Stage) as an operator sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Phase {
    /// It recovers its journal, or is about to serve.
    #[default]
    Starting,
    /// It serves.
    Active,
    /// It replicates from its peer, or waits for the peer, the arbiter or the lock of a shared store.
    Passive,
    /// It stops, or hands over.
    Stopping,
}

/// A pair, as one of its brokers sees it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct PairStatus {
    /// The brokers share a store. Otherwise they replicate.
    pub shares_store: bool,
    /// The state of the passive broker, which may be this one.
    pub replica: Backup,
    /// The records that the connected replica has not synced, and the bytes in flight to its disk.
    pub lag: Option<(u64, u64)>,
    /// The position that the replica has reached, if acknowledgements wait only for it to advance.
    pub awaited: Option<Position>,
    /// Client traffic is suspended for lack of a lease.
    pub is_suspended: bool,
    /// An arbiter decides which broker is active.
    pub is_arbitrated: bool,
    /// Whether the arbiter answered the last request; `None` if this broker does not ask it.
    pub arbiter_answers: Option<bool>,
}
