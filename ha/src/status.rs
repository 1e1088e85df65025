// SPDX-License-Identifier: Apache-2.0
//! The state of a node in a few words, which a host publishes after every turn for health probes and metrics.

use std::sync::Arc;

use hind_engine::engine::summary::Summary;
use hind_engine::management::facts::Backup;
use hind_engine::storage::Position;
use hind_model::time::Instant;

use crate::activation::stage::Stage;
use crate::node::Node;
use crate::pair::{Progress, Role};
use crate::replication::{Feed, Replication};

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

/// A [`Stage`] as an operator sees it.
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

impl Node {
    /// The last time at which another broker was known to serve this node id, while this one is passive.
    pub fn served_elsewhere(&self) -> Option<Instant> {
        match &self.store {
            Some(store) => store.held_elsewhere(),
            None => self.replication.as_ref()?.pair.served_elsewhere(),
        }
    }

    /// Whether the node may serve in a moment, so that a client should wait here.
    pub fn may_serve_soon(&self) -> bool {
        match (&self.activation, &self.store, &self.replication) {
            (Stage::AwaitingLock, Some(store), _) => store.may_take_over(),
            (Stage::Standing, _, Some(replication)) => replication.pair.may_take_over(),
            _ => true,
        }
    }

    /// The current status.
    pub fn status(&self) -> NodeStatus {
        let (phase, engine) = (self.phase(), self.engine.summary());
        let replicated = self.replication.as_ref().map(|it| self.pair_status(it));
        let shared = self.store.as_ref().map(|store| PairStatus {
            shares_store: true,
            replica: match store.held_elsewhere() {
                Some(_) => Backup::Waiting,
                None => engine.backup,
            },
            ..PairStatus::default()
        });
        NodeStatus {
            phase,
            epoch: self.identity.as_ref().map_or(0, |identity| identity.epoch),
            engine,
            pair: replicated.or(shared),
        }
    }

    /// Where clients and the peer reach this broker (`host:port`), if it belongs to a pair.
    pub fn pair_address(&self) -> Option<&Arc<str>> {
        let replicated = self.settings.pair.as_ref().map(|pair| &pair.address);
        replicated.or_else(|| self.settings.store.as_ref()?.address.as_ref())
    }

    fn phase(&self) -> Phase {
        match (&self.activation, self.role()) {
            (Stage::Serving, Some(Role::Frozen { .. })) => Phase::Stopping,
            (Stage::Serving, _) => Phase::Active,
            (Stage::Standing, Some(Role::Starting | Role::Claiming)) => Phase::Starting,
            (Stage::Standing | Stage::Rejoining(_), _) => Phase::Passive,
            (Stage::AwaitingLock, _) => {
                let waits = self.served_elsewhere().is_some() || !self.may_serve_soon();
                if waits {
                    Phase::Passive
                } else {
                    Phase::Starting
                }
            }
            (
                Stage::Stopping
                | Stage::Ceased
                | Stage::Parting { .. }
                | Stage::Marking
                | Stage::Ended,
                _,
            ) => Phase::Stopping,
            _ => Phase::Starting,
        }
    }

    fn pair_status(&self, replication: &Replication) -> PairStatus {
        let pair = &replication.pair;
        let lag = match pair.role() {
            Role::Active(active) if active.progress != Progress::None => Some((
                (self.storage.appended().0).saturating_sub(active.replicated.0),
                replication.feed.as_ref().map_or(0, Feed::backlog),
            )),
            _ => None,
        };
        let gate_limit = replication.gate_limit().filter(|_| !pair.is_suspended());
        PairStatus {
            lag,
            awaited: gate_limit.filter(|limit| *limit < self.storage.stored()),
            ..pair.status()
        }
    }
}
