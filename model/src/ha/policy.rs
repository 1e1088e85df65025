// SPDX-License-Identifier: Apache-2.0
//! The `<ha-policy>` element as typed settings.
//!
//! Fields have the XML names in snake_case and the defaults of Artemis's code, which sometimes differ from its manual.
//! Settings that only Hind has are marked as Hind's own.

use std::fmt;
use std::time::Duration;

use crate::words;

use super::connector::Connector;
use super::kubernetes::KubernetesLease;

/// The `<ha-policy>` of a broker.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum HaPolicy {
    /// No peer: active as soon as its log is recovered. `<primary-only>`, the older `<live-only>`, or nothing.
    #[default]
    PrimaryOnly,
    /// Two brokers, each with its own disk.
    Replication(Box<Replication>),
    /// Two brokers over one disk.
    SharedStore(SharedStore),
}

impl HaPolicy {
    /// Whether the broker is configured as a backup.
    #[must_use]
    pub const fn is_backup(&self) -> bool {
        match self {
            Self::PrimaryOnly => false,
            Self::Replication(it) => matches!(it.role, ReplicationRole::Backup(_)),
            Self::SharedStore(it) => matches!(it.role, SharedStoreRole::Backup(_)),
        }
    }

    /// Whether the cluster connections are used. So far they only connect a pair.
    #[must_use]
    pub const fn uses_cluster(&self) -> bool {
        !matches!(self, Self::PrimaryOnly)
    }
}

/// The settings of a broker in a replicated pair (`<replication>`).
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Replication {
    /// Primary or backup.
    pub role: ReplicationRole,
    /// A backup pairs only with a primary of the same group; `None` (default): with any that has no backup.
    pub group_name: Option<String>,
    /// The cluster connection over which the pair connects; `None` (default): the first one.
    pub cluster_name: Option<String>,
    /// How many older copies (`oldreplica.N`) stay when this node takes over another's data; `None`: all. Default 2.
    pub max_saved_replicated_journals_size: Option<u32>,
    /// The timeout for the last step of the initial synchronization, and for each wait before it. Default 30 s.
    pub initial_replication_sync_timeout: Duration,
    /// The pause before a backup tries the next primary. Default 2 s.
    pub retry_replication_wait: Duration,
    /// The arbiter that decides which broker is active in a network partition.
    pub arbiter: Arbiter,
    /// What an active broker without an in-sync backup does when the arbiter is unreachable. Hind's own; default `stop`.
    pub arbiter_loss: ArbiterLoss,
    /// `min-in-sync`, 1 (default) or 2. Hind's own; with 2, nothing is acknowledged while no backup is in sync.
    pub min_in_sync: u32,
    /// What becomes of messages that only one side accepted during a split. Hind's own; default `auto`.
    pub merge_policy: MergePolicy,
}

impl Replication {
    /// With the defaults of `role`.
    #[must_use]
    pub const fn new(role: ReplicationRole) -> Self {
        Self {
            role,
            group_name: None,
            cluster_name: None,
            max_saved_replicated_journals_size: Some(2),
            initial_replication_sync_timeout: Duration::from_secs(30),
            retry_replication_wait: Duration::from_secs(2),
            arbiter: Arbiter::Members(Vote::DEFAULT),
            arbiter_loss: ArbiterLoss::Stop,
            min_in_sync: 1,
            merge_policy: MergePolicy::Auto,
        }
    }
}

/// The configured role of a broker in a replicated pair.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplicationRole {
    /// `<primary>`, the older `<master>`: active while both brokers run.
    Primary {
        /// `check-for-active-server`, the older `check-for-live-server`; default false. It has no effect: a broker of a
        /// pair always checks whether its peer is active before it activates.
        check_for_active_server: bool,
        /// With a lock manager: the node id that competing primaries share; `None` (default): its own.
        coordination_id: Option<String>,
    },
    /// `<backup>`, the older `<slave>`: stands by while both brokers run.
    Backup(Standby),
}

impl ReplicationRole {
    /// A primary with its defaults.
    pub const PRIMARY: Self = Self::Primary {
        check_for_active_server: false,
        coordination_id: None,
    };
    /// A backup with its defaults.
    pub const BACKUP: Self = Self::Backup(Standby::DEFAULT);
}

/// The failback settings of a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Standby {
    /// An active backup gives way to its primary once that has everything; false: the primary stays passive. Default
    /// true.
    pub allow_failback: bool,
    /// After it has given way it stands by again; false: it stops. Default true.
    pub restart_backup: bool,
}

impl Standby {
    /// The defaults.
    pub const DEFAULT: Self = Self {
        allow_failback: true,
        restart_backup: true,
    };
}

/// The service that decides which broker of a replicated pair may be active.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Arbiter {
    /// Neither `<manager>` nor `<witness>`: the other brokers of the cluster vote. A pair without other brokers follows
    /// [`Vote::isolation_policy`].
    Members(Vote),
    /// `<witness>`, Hind's own: a broker, or `hind witness`, which holds no messages. Of several, the majority decides.
    Witnesses(Vec<Connector>),
    /// `<manager>`: a lock outside the cluster.
    Lock(LockService),
}

/// The settings of quorum voting by the members of a cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Vote {
    /// What the pair does when its two sides cannot see each other. Hind's own. `None` (default): `safe`, or the network
    /// check if both brokers have one, until there are enough brokers in the cluster to vote.
    pub isolation_policy: Option<IsolationPolicy>,
    /// How many brokers the cluster needs before they vote; `None` (default): three.
    pub quorum_size: Option<u32>,
    /// How often a backup asks before it gives up and stands by anew. Default 12.
    pub vote_retries: u32,
    /// The pause between two votes. Default 5 s.
    pub vote_retry_wait: Duration,
    /// How long the answers to one vote may take. Default 30 s, written in seconds.
    pub quorum_vote_wait: Duration,
    /// Default false. It has no effect: a broker that lost its peer always requests a vote before it continues alone.
    pub vote_on_replication_failure: bool,
}

impl Vote {
    /// The defaults.
    pub const DEFAULT: Self = Self {
        isolation_policy: None,
        quorum_size: None,
        vote_retries: 12,
        vote_retry_wait: Duration::from_secs(5),
        quorum_vote_wait: Duration::from_secs(30),
        vote_on_replication_failure: false,
    };
}

words! {
    /// Which broker of a pair without an arbiter is active in a network partition.
    IsolationPolicy {
        /// The active broker; the backup takes over only with proof that the active broker is dead.
        Safe = "safe",
        /// The backup; the active broker stops first.
        SafeStandby = "safe-standby",
        /// Both; their messages are merged when they reconnect.
        Available = "available",
    }
}

words! {
    /// What becomes of messages that only the losing side of a split accepted.
    MergePolicy {
        /// They are sent on the winning side, each once.
        Auto = "auto",
        /// They wait on an address of their own for an operator.
        Park = "park",
        /// They stay in the copy that was set aside.
        Discard = "discard",
    }
}

words! {
    /// What an active node without a peer does when it can no longer reach its arbiter.
    ArbiterLoss {
        /// It acknowledges nothing until the arbiter answers again.
        Stop = "stop",
        /// It goes on; a forced activation elsewhere would then split the pair.
        Continue = "continue",
    }
}

/// A lock that outlives both brokers (`<manager>`).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum LockService {
    /// Locks of the operating system on files that both can see (`FileBasedLockManager`).
    File {
        /// An existing folder (`locks-folder`).
        locks_folder: String,
    },
    /// ZooKeeper, by the paths and formats of the Java broker (`CuratorDistributedLockManager`, the default).
    ZooKeeper(ZooKeeper),
    /// etcd, Hind's own.
    Etcd(Etcd),
    /// A Lease object in Kubernetes (`KubeLockManager`).
    Kubernetes(KubernetesLease),
}

/// The TLS parameters for a lock manager, named as in connectors (`trustStorePath` …), with unmasked passwords.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct TlsParameters(pub Vec<(String, String)>);

/// Passwords never reach a log.
impl fmt::Debug for TlsParameters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names = self.0.iter().map(|(name, _)| name);
        f.debug_set().entries(names).finish()
    }
}

/// The connection settings for etcd.
#[derive(Clone, PartialEq, Eq)]
pub struct Etcd {
    /// `http://host:port` or `https://…` of each server (`endpoints`, between commas).
    pub endpoints: Vec<String>,
    /// Used for `https` endpoints.
    pub tls: TlsParameters,
    /// What all keys begin with (`prefix`). Default `/hind`.
    pub prefix: String,
    /// After so long without contact the lock is free for others, in whole seconds (`lease-ttl`). Default 18 s.
    pub lease_ttl: Duration,
    /// A name and its password (`user`, `password`), if it asks for them.
    pub user: Option<(String, String)>,
}

/// Passwords never reach a log.
impl fmt::Debug for Etcd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Etcd");
        let shown = shown.field("endpoints", &self.endpoints);
        let shown = shown.field("prefix", &self.prefix);
        shown
            .field("lease_ttl", &self.lease_ttl)
            .finish_non_exhaustive()
    }
}

/// The connection settings for ZooKeeper, with Artemis's property names.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ZooKeeper {
    /// `host:port` between commas, maybe followed by a path (`connect-string`).
    pub connect_string: String,
    /// `None`: in the clear.
    pub tls: Option<TlsParameters>,
    /// The folder in which everything lies (`namespace`).
    pub namespace: Option<String>,
    /// After so long without contact the lock is free for others (`session-ms`). Default 18 s.
    pub session: Duration,
    /// The share of a session, in percent, that must be left for it to be used again (`session-percent`). Default 33.
    pub session_percent: u32,
    /// How long a connection may take (`connection-ms`). Default 8 s.
    pub connection: Duration,
    /// How often a request is repeated (`retries`); `None`, written −1: without end. Default 1.
    pub retries: Option<u32>,
    /// The pause before it is repeated (`retries-ms`). Default 1 s.
    pub retry_wait: Duration,
}

impl ZooKeeper {
    /// With defaults for all but the address.
    #[must_use]
    pub const fn new(connect_string: String) -> Self {
        Self {
            connect_string,
            tls: None,
            namespace: None,
            session: Duration::from_secs(18),
            session_percent: 33,
            connection: Duration::from_secs(8),
            retries: Some(1),
            retry_wait: Duration::from_secs(1),
        }
    }
}

/// The settings of a broker in a shared-store pair (`<shared-store>`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SharedStore {
    /// Primary or backup.
    pub role: SharedStoreRole,
    /// An orderly stop lets the peer take over; false (default): it leaves the peer waiting.
    pub failover_on_shutdown: bool,
}

/// The configured role of a broker in a shared-store pair.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SharedStoreRole {
    /// `<primary>`, the older `<master>`: active while both brokers run.
    Primary {
        /// Whether starting the broker blocks until it is active. Default true.
        wait_for_activation: bool,
    },
    /// `<backup>`, the older `<slave>`: waits for the lock of the store.
    Backup(Standby),
}

impl SharedStoreRole {
    /// A primary with its defaults.
    pub const PRIMARY: Self = Self::Primary {
        wait_for_activation: true,
    };
    /// A backup with its defaults.
    pub const BACKUP: Self = Self::Backup(Standby::DEFAULT);
}
