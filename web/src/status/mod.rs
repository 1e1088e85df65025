// SPDX-License-Identifier: Apache-2.0
//! The state of the broker as a whole, which the host supplies without the node's lock.

mod fault;
mod measurements;

use std::sync::Arc;
use std::time::Duration;

use hind_model::finding::Warning;
use hind_model::security::certificate::ServerCertificate;
use hind_model::security::rates::Throttling;
use hind_model::topology::Member;

pub use fault::{Condition, Fault, Severity};
pub use hind_model::measurement::{Histogram, Process};
#[doc(hidden)]
pub use measurements::Load;
pub use measurements::{Dropped, Measurements};

/// Supplies the [`Status`]. It answers at once, also on a backup and while a turn or the journal is stuck.
pub trait Monitor: Send + Sync {
    /// The current status.
    fn status(&self) -> Status;

    /// The latencies, and the figures of the process. This reads files in `/proc`.
    fn measurements(&self) -> Measurements {
        Measurements::default()
    }

    /// Whether the broker has a cluster connection, but no credentials for it.
    #[doc(hidden)]
    fn lacks_cluster_credentials(&self) -> bool {
        false
    }

    /// How many pages and large bodies are known to be unavailable.
    #[doc(hidden)]
    fn unavailable_files(&self) -> usize {
        0
    }

    /// Set while a data directory hangs, and until a broker that has withdrawn returns.
    #[doc(hidden)]
    fn disk_stall(&self) -> Option<DiskStall> {
        None
    }

    /// The certificates of the acceptors and of the web server.
    #[doc(hidden)]
    fn certificates(&self) -> Vec<ServerCertificate> {
        Vec::new()
    }

    /// The addresses of the witnesses or voters that cannot store votes.
    #[doc(hidden)]
    fn failing_voters(&self) -> Vec<String> {
        Vec::new()
    }

    /// The warnings in the log whose conditions have not ended.
    #[doc(hidden)]
    fn warnings(&self) -> Vec<Warning> {
        Vec::new()
    }

    /// How much of its resources the process uses. This reads files in `/proc`.
    #[doc(hidden)]
    fn load(&self) -> Option<Load> {
        None
    }

    /// Whom the rate limits have affected.
    #[doc(hidden)]
    fn throttling(&self) -> Throttling {
        Throttling::default()
    }
}

/// The state of a broker whose disk has stalled.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DiskStall {
    /// An operation on this directory has taken so long.
    Waiting(String, Duration),
    /// The disk answers again, and the broker has yet to return to its pair.
    Withdrawn,
}

/// The broker at one moment. [`Status::faults`] says what is wrong with it.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Status {
    /// The broker's `<name>`.
    pub name: Arc<str>,
    /// Hind's version.
    pub version: Arc<str>,
    /// The node id, once it is known.
    pub node_id: Option<Arc<str>>,
    /// The time since the process started.
    pub uptime: Duration,
    /// What the broker does.
    pub role: Role,
    /// The highest epoch that it knows; 0 before it has read its state.
    pub epoch: u64,
    /// The pair that it belongs to, if any.
    pub pair: Option<Pair>,
    /// The other nodes of its cluster.
    pub members: Arc<[Member]>,
    /// The memory that messages take.
    pub memory: Memory,
    /// The fullest file system under the data directories; `None` without persistence, and before the first measurement.
    pub disk: Option<Disk>,
    /// The acceptors.
    pub acceptors: Vec<Acceptor>,
    /// For how long the running turn has been running.
    pub turn_busy: Option<Duration>,
    /// For how long the journal has been busy with its current write or sync.
    pub journal_busy: Option<Duration>,
    /// For how long acknowledgements have waited for a replica that syncs nothing.
    pub replica_busy: Option<Duration>,
}

/// What a broker does.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Role {
    /// It recovers its journal, or is about to serve.
    #[default]
    Starting,
    /// It is the broker of its node that serves clients.
    Active,
    /// It replicates from its peer, or waits for the peer, the arbiter or the lock of a shared store.
    Passive,
    /// It stops, or hands over to its peer.
    Stopping,
}

/// A pair, as one of its brokers sees it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Pair {
    /// The brokers share a store. Otherwise they replicate.
    pub shares_store: bool,
    /// This broker is configured as the primary.
    pub is_primary: bool,
    /// This broker's address (`host:port`).
    pub address: Option<Arc<str>>,
    /// The other broker's address (`host:port`), if it is known.
    pub peer_address: Option<Arc<str>>,
    /// The state of the replica: the peer if this broker is active, and otherwise this broker.
    pub replica: Replica,
    /// What the connected replica has yet to sync. Only the active broker of a replicated pair knows it.
    pub lag: Option<Lag>,
    /// This broker is active, but suspends client traffic because its lease has expired.
    pub is_suspended: bool,
    /// The arbiter, if one decides which broker is active.
    pub arbiter: Option<Arbiter>,
}

/// The state of the passive broker of a pair.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Replica {
    /// The brokers are not in contact.
    #[default]
    Absent,
    /// It catches up, and cannot take over yet.
    Synchronizing,
    /// It can take over: it is in sync, or waits for the lock of the shared store.
    InSync,
    /// As [`Absent`](Self::Absent), and acknowledgements wait for a replica (`min-in-sync` 2).
    #[doc(hidden)]
    AwaitedAbsent,
    /// As [`Synchronizing`](Self::Synchronizing), and acknowledgements wait until it is in sync (`min-in-sync` 2).
    #[doc(hidden)]
    AwaitedSynchronizing,
    /// This broker is a spare: it is in contact with the active one, and waits for the place of the replica.
    #[doc(hidden)]
    Spare,
}

/// How far a replica is behind.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Lag {
    /// Journal records that it has not synced.
    pub records: u64,
    /// Bytes that are in flight to its disk. The part of the journal that it has yet to be sent does not count.
    pub bytes: u64,
}

/// The arbiter of a pair.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Arbiter {
    /// `witness`, `cluster`, `zookeeper`, `etcd`, `kubernetes` or `file`.
    pub kind: &'static str,
    /// Whether it answered the last request. `None` on a replica, which does not ask it.
    pub is_reachable: Option<bool>,
}

/// The memory that messages take, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Memory {
    /// In use.
    pub used: u64,
    /// `global-max-size`.
    pub limit: Option<u64>,
}

/// A file system, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Disk {
    /// Its size.
    pub total: u64,
    /// What is available to the broker.
    pub free: u64,
    /// What must stay free by `max-disk-usage` or `min-disk-free`.
    pub free_min: u64,
    /// It has reached that limit or the broker's reserve, so `disk-full-policy` applies to producers.
    pub is_full: bool,
}

/// An acceptor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Acceptor {
    /// Its name.
    pub name: Arc<str>,
    /// Whether it takes clients.
    pub state: AcceptorState,
}

/// Whether an acceptor takes clients.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum AcceptorState {
    /// It listens.
    Open,
    /// It waits for its lock coordinator.
    Inactive,
    /// It was stopped, or could not bind its port.
    Down,
}

impl Role {
    /// All roles.
    pub const ALL: [Self; 4] = [Self::Starting, Self::Active, Self::Passive, Self::Stopping];

    /// The name in metrics and health reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Starting => "starting",
            Self::Active => "active",
            Self::Passive => "passive",
            Self::Stopping => "stopping",
        }
    }
}

impl Replica {
    /// The states of a pair without spares or `min-in-sync`.
    pub const ALL: [Self; 3] = [Self::Absent, Self::Synchronizing, Self::InSync];

    /// One state for each [name](Self::name).
    pub(crate) fn named() -> impl Iterator<Item = Self> {
        Self::ALL.into_iter().chain([Self::Spare])
    }

    /// Whether acknowledgements wait until it is in sync.
    pub(crate) const fn is_awaited(self) -> bool {
        matches!(self, Self::AwaitedAbsent | Self::AwaitedSynchronizing)
    }

    /// The name in metrics and health reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Absent | Self::AwaitedAbsent => "absent",
            Self::Synchronizing | Self::AwaitedSynchronizing => "synchronizing",
            Self::InSync => "in-sync",
            Self::Spare => "spare",
        }
    }
}
