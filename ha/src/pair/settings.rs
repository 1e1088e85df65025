// SPDX-License-Identifier: Apache-2.0
//! The configuration of one broker of a replicated pair.

use std::sync::Arc;

use crate::identity::NodeId;
use crate::policy::{ArbiterLoss, IsolationPolicy, MergePolicy};

/// What the configuration says of this half of the pair.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PairSettings {
    /// It is the primary.
    pub primary: bool,
    /// The node id that both have from the start, if both are primaries: the first to claim serves. It needs an arbiter.
    pub coordination: Option<NodeId>,
    /// Brokers pair only within their group.
    pub group: Arc<str>,
    /// Where its clients and its peer reach it (`host:port`).
    pub address: Arc<str>,
    /// Where the other half is, until it has said so itself.
    pub peer_address: Option<Arc<str>>,
    /// Hands back to the primary as soon as that has everything.
    pub allow_failback: bool,
    /// How many ends of its log stay that were set aside and are of no use any more; `None`: all.
    pub saved_max: Option<u32>,
    /// Who goes on when the two cannot see each other; `None`: an arbiter decides. The same on both sides.
    pub isolation: Option<IsolationPolicy>,
    /// What this one does when it serves alone and the arbiter is silent.
    pub arbiter_loss: ArbiterLoss,
    /// What becomes of what only one of them has acknowledged.
    pub merge: MergePolicy,
}
