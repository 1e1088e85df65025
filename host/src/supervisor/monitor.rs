// SPDX-License-Identifier: Apache-2.0
//! Assembles a broker's [`Status`] from what the node, the disks and the supervisor have published.
//!
//! It takes no lock that is held during a turn or any I/O, and has no task or timer of its own.

use std::collections::VecDeque;
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use hind_arbiters::{ArbiterOptions, LockOptions};
use hind_connections::connection::SharedContext;
use hind_disk::usage::FreeSpaceLimit;
use hind_engine::management::facts::Backup;
use hind_ha::input::DiskUsage;
use hind_ha::status::{NodeStatus, PairStatus, Phase};
use hind_logging::{line, warnings};
use hind_model::finding::{HostFindings, Warning};
use hind_model::security::certificate::ServerCertificate;
use hind_model::security::rates::Throttling;
use hind_model::topology::Topology;
use hind_startup::disks::Disks;
use hind_startup::options::BrokerOptions;
use hind_system::process;
use hind_web::status::{
    Acceptor, Arbiter, Disk, DiskStall, Dropped, Lag, Load, Measurements, Memory, Monitor, Pair,
    Replica, Role, Status,
};
use parking_lot::Mutex;

/// For how long after a read the status counts as watched.
const WATCHED_FOR: Duration = Duration::from_secs(120);

/// The [`Monitor`] of one run of a broker. It does not keep the broker alive, and reports it as starting once it is gone.
#[derive(Debug)]
pub(crate) struct BrokerMonitor {
    name: Arc<str>,
    is_primary: bool,
    arbiter_kind: Option<&'static str>,
    free_space_limit: Option<FreeSpaceLimit>,
    context: Weak<SharedContext>,
    disks: Weak<Disks>,
    host: Mutex<Host>,
    /// Tells the log lines of this broker from those of the others in the process.
    label: Option<Arc<str>>,
    /// How many connections had been opened at each of the last seconds, the latest first.
    opened: Mutex<VecDeque<(Instant, u64)>>,
    pub(super) certificates: Mutex<Vec<ServerCertificate>>,
    pub(super) failing_voters: Mutex<Vec<String>>,
    /// Why the acceptors could not be opened.
    pub failure: OnceLock<String>,
}

/// What the supervisor has published.
#[derive(Clone, Debug, Default)]
struct Host {
    acceptors: Vec<Acceptor>,
    /// The acceptors have been opened to clients, and not closed since.
    is_open: bool,
    /// The broker has announced that it is passive.
    has_stood_by: bool,
    is_stopping: bool,
    /// The broker has left its pair until its disk works again.
    has_withdrawn: bool,
    last_read: Option<Instant>,
}

impl BrokerMonitor {
    pub fn new(options: &BrokerOptions, context: &Arc<SharedContext>, disks: &Arc<Disks>) -> Self {
        // The first call starts the count.
        process::uptime();
        Self {
            name: options.name.as_str().into(),
            is_primary: !options.backup,
            arbiter_kind: options.arbiter.as_ref().map(arbiter_kind),
            free_space_limit: options.disk_scan_period.and(options.free_space_limit),
            context: Arc::downgrade(context),
            disks: Arc::downgrade(disks),
            host: Mutex::default(),
            label: line::thread_label(),
            opened: Mutex::default(),
            certificates: Mutex::default(),
            failing_voters: Mutex::default(),
            failure: OnceLock::new(),
        }
    }

    pub(super) fn set_acceptors(&self, acceptors: Vec<Acceptor>, is_open: bool) {
        let mut host = self.host.lock();
        (host.acceptors, host.is_open) = (acceptors, is_open);
    }

    pub(super) fn set_standing_by(&self) {
        self.host.lock().has_stood_by = true;
    }

    /// Whether the broker has announced that it is passive, and has not opened its acceptors to clients since.
    pub fn stands_by(&self) -> bool {
        let host = self.host.lock();
        host.has_stood_by && !host.is_open
    }

    pub(super) fn set_stopping(&self) {
        self.host.lock().is_stopping = true;
    }

    pub(super) fn set_withdrawn(&self) {
        self.host.lock().has_withdrawn = true;
    }

    /// Whether the status is being read, and has a disk limit to report on.
    pub(super) fn wants_disk_usage(&self) -> bool {
        let host = self.host.lock();
        let is_watched = host.last_read.is_some_and(|at| at.elapsed() < WATCHED_FOR);
        is_watched && self.free_space_limit.is_some()
    }

    /// The measurement may be newer than the node's, and a passive node takes none.
    fn disk(&self, usage: DiskUsage, node: &NodeStatus) -> Disk {
        let free_min = self.free_space_limit.map(|limit| limit.bytes(usage.total));
        let is_at_limit = free_min.is_some_and(|min| usage.free <= min && usage.total > 0);
        Disk {
            total: usage.total,
            free: usage.free,
            free_min: free_min.unwrap_or(0),
            is_full: node.engine.is_disk_full || is_at_limit,
        }
    }

    fn pair(&self, pair: PairStatus, own: Option<&Arc<str>>, topology: &Topology) -> Pair {
        let mut both = topology.active.iter().chain(&topology.backup);
        let kind = self.arbiter_kind.filter(|_| pair.is_arbitrated);
        Pair {
            shares_store: pair.shares_store,
            is_primary: self.is_primary,
            address: own.cloned(),
            peer_address: both.find(|address| Some(*address) != own).cloned(),
            replica: match pair.replica {
                Backup::Absent => Replica::Absent,
                Backup::Copying => Replica::Synchronizing,
                Backup::InSync | Backup::Waiting => Replica::InSync,
                Backup::AwaitedAbsent => Replica::AwaitedAbsent,
                Backup::AwaitedCopying => Replica::AwaitedSynchronizing,
                Backup::Spare => Replica::Spare,
            },
            lag: pair.lag.map(|(records, bytes)| Lag { records, bytes }),
            is_suspended: pair.is_suspended,
            arbiter: kind.map(|kind| Arbiter {
                kind,
                is_reachable: pair.arbiter_answers,
            }),
        }
    }
}

impl BrokerMonitor {
    /// The findings for the node. Asking for them does not make the status count as watched.
    pub(super) fn findings(&self) -> HostFindings {
        self.current_status().findings(self)
    }

    /// Call it every second.
    pub(super) fn sample_connections(&self, opened: u64) {
        const SAMPLES: usize = 11;
        let mut samples = self.opened.lock();
        samples.truncate(SAMPLES - 1);
        samples.push_front((Instant::now(), opened));
    }

    fn current_status(&self) -> Status {
        let identity = Status {
            name: Arc::clone(&self.name),
            version: env!("CARGO_PKG_VERSION").into(),
            uptime: process::uptime(),
            ..Status::default()
        };
        let (Some(context), Some(disks)) = (self.context.upgrade(), self.disks.upgrade()) else {
            return identity;
        };
        let host = self.host.lock().clone();
        let turn = &context.turn;
        let (node, topology) = (turn.snapshot.node(), turn.topology().unwrap_or_default());
        let turn_busy = turn.running_for();
        // A stuck turn also holds up the disk thread that runs it, and the replica's reports.
        let without_turn = |busy: Duration| busy.saturating_sub(turn_busy.unwrap_or_default());
        let awaited = turn.snapshot.replica_awaited();
        let replica_busy = awaited.map(|since| context.clock.monotonic().since(since));
        let own = turn.pair_address.as_ref();
        Status {
            node_id: context.node_id.get().cloned(),
            role: role(node.phase, &host),
            epoch: node.epoch,
            pair: node.pair.map(|pair| self.pair(pair, own, &topology)),
            members: Arc::clone(&topology.members),
            memory: Memory {
                used: node.engine.memory_used,
                limit: node.engine.memory_limit,
            },
            disk: disks.scan.usage().map(|usage| self.disk(usage, &node)),
            acceptors: host.acceptors,
            turn_busy,
            journal_busy: disks.busy_for().map(without_turn),
            replica_busy: replica_busy.map(without_turn),
            ..identity
        }
    }
}

impl Monitor for BrokerMonitor {
    fn status(&self) -> Status {
        self.host.lock().last_read = Some(Instant::now());
        self.current_status()
    }

    fn warnings(&self) -> Vec<Warning> {
        warnings::current(&self.label)
    }

    fn load(&self) -> Option<Load> {
        let samples = self.opened.lock().clone();
        let rate = samples
            .front()
            .zip(samples.back())
            .filter(|_| samples.len() > 1);
        Some(Load {
            process: process::measure(),
            memory_max: hind_system::memory::Memory::granted().map(|it| it.bytes),
            connection_rate: rate
                .map(|(last, first)| (last.1 - first.1) as f64 / (last.0 - first.0).as_secs_f64()),
            oldest_disk_operation: self.disks.upgrade()?.oldest_operation(),
        })
    }

    fn lacks_cluster_credentials(&self) -> bool {
        let context = self.context.upgrade();
        context.is_some_and(|it| it.turn.lacks_cluster_credentials)
    }

    fn unavailable_files(&self) -> usize {
        let context = self.context.upgrade();
        context.map_or(0, |it| it.turn.snapshot.unavailable_files())
    }

    fn disk_stall(&self) -> Option<DiskStall> {
        let disks = self.disks.upgrade()?;
        match disks.stalled() {
            Some(wait) => Some(DiskStall::Waiting(disks.describe(wait.place), wait.age)),
            None => (self.host.lock().has_withdrawn).then_some(DiskStall::Withdrawn),
        }
    }

    fn failing_voters(&self) -> Vec<String> {
        self.failing_voters.lock().clone()
    }

    fn certificates(&self) -> Vec<ServerCertificate> {
        self.certificates.lock().clone()
    }

    fn throttling(&self) -> Throttling {
        let context = self.context.upgrade();
        context.map(|it| it.throttling()).unwrap_or_default()
    }

    fn measurements(&self) -> Measurements {
        let context = self.context.upgrade();
        let snapshot = context.as_ref().map(|context| &context.turn.snapshot);
        let node = snapshot.map(|it| it.node()).unwrap_or_default();
        let syncs = self.disks.upgrade().map(|disks| disks.syncs().histogram());
        Measurements {
            turns: snapshot.map(|it| it.turns()).unwrap_or_default(),
            dropped: Dropped {
                full: node.engine.dropped_full,
                expired: node.engine.dropped_expired,
                undeliverable: node.engine.dropped_dead,
            },
            syncs: syncs.unwrap_or_default(),
            process: process::measure(),
        }
    }
}

/// The node serves a moment before the acceptors open, and through a graceful shutdown.
fn role(phase: Phase, host: &Host) -> Role {
    match phase {
        Phase::Starting if host.has_withdrawn => Role::Starting,
        _ if host.is_stopping => Role::Stopping,
        Phase::Active if host.is_open => Role::Active,
        Phase::Starting | Phase::Active => Role::Starting,
        Phase::Passive => Role::Passive,
        Phase::Stopping => Role::Stopping,
    }
}

fn arbiter_kind(options: &ArbiterOptions) -> &'static str {
    match options {
        ArbiterOptions::Voters { .. } => "witness",
        ArbiterOptions::Cluster(_) => "cluster",
        ArbiterOptions::Lock(LockOptions::Files(_)) => "file",
        ArbiterOptions::Lock(LockOptions::ZooKeeper(..)) => "zookeeper",
        ArbiterOptions::Lock(LockOptions::Etcd(..)) => "etcd",
        ArbiterOptions::Lock(LockOptions::Kubernetes(_)) => "kubernetes",
    }
}
