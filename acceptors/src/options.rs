// SPDX-License-Identifier: Apache-2.0
//! The options of a broker: typed values, with no text left to parse.
//!
//! Each module defines its own options. [`BrokerOptions`] combines them, and this module re-exports the common ones.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hind_config::broker::core::CriticalAnalyzer;
use hind_config::broker::network_check::NetworkCheck;
use hind_ha::peer::codec::Greeting;
use hind_ha::shared_store::StoreSettings;

use crate::arbiter::{ArbiterOptions, CoordinatorOptions};
use crate::auth::login::Authenticator;
use crate::connector::dialer::Dialer;
use crate::disk::usage::{FreeSpaceLimit, Fullest};
use crate::logging::line::Line;
use crate::peer::cluster::ClusterOptions;

pub use hind_ha::input::Input;

pub use crate::acceptor::options::{AcceptorOptions, Domain, Machine, Opening, Served};
pub use crate::auth::login::LoginOptions;
pub use crate::connection::Protocol;
pub use crate::disk::options::{Directories, JournalOptions};
pub use crate::peer::options::{Dials, PeerOptions};

/// Everything the host needs to know about a broker. The node has been told its own part already.
#[derive(Clone, Debug)]
pub struct BrokerOptions {
    /// The broker's name, for the log.
    pub name: String,
    /// The version the log shows.
    pub version: String,
    /// The doors.
    pub acceptors: Vec<AcceptorOptions>,
    /// Protocols to announce at start (AMQ221043): module and key, for example `hind-stomp` and `STOMP`.
    pub modules: Vec<(String, String)>,
    /// What else the log says at start.
    pub start_lines: Vec<Line>,
    /// Where durable state lives.
    pub directories: Directories,
    /// How the journal is written; `None` when `persistence-enabled` is false.
    pub journal: Option<JournalOptions>,
    /// How long to wait for a data directory that another process has locked.
    pub lock_patience: Duration,
    /// The other brokers of its cluster, if it has any.
    pub peers: Option<PeerOptions>,
    /// How it reaches the other brokers.
    pub dialer: Dialer,
    /// How it finds the other nodes of its cluster, if it is in one.
    pub cluster: Option<ClusterOptions>,
    /// Who decides which half of a pair serves, if a third party does.
    pub arbiter: Option<ArbiterOptions>,
    /// Who may ask it to vote on other pairs; `None`: nobody.
    pub voted_for: Option<Greeting>,
    /// The locks that decide whether some acceptors are open.
    pub coordinators: Vec<CoordinatorOptions>,
    /// Which half of a pair over one disk it is, if it is one.
    pub store: Option<StoreSettings>,
    /// What tells that it is cut off from the network, and has to stop serving until it is not.
    pub network_check: Option<NetworkCheck>,
    /// What is done about a part of it that is stuck; `None`: nothing.
    pub critical_analyzer: Option<CriticalAnalyzer>,
    /// It is the backup of a pair, of either kind.
    pub backup: bool,
    /// Where `STOP_ME` and `KILL_ME` may appear.
    pub marker_directory: Option<PathBuf>,
    /// Whether `KILL_ME` is obeyed (`run --allow-kill`).
    pub kill_allowed: bool,
    /// `configuration-file-refresh-period`: how often files are looked at that may have changed; `None` for never.
    pub refresh_period: Option<Duration>,
    /// What else is looked at again and again.
    pub watches: Vec<Arc<dyn Watch>>,
    /// How often the disk is measured; `None` for never.
    pub disk_scan_period: Option<Duration>,
    /// Which of the file systems under its folders counts then.
    pub fullest_disk: Fullest,
    /// The node's limit on disk usage. Near it, the host deletes idle files instead of keeping them for reuse.
    pub free_space_limit: Option<FreeSpaceLimit>,
    /// Whether the process is the broker's own: SIGTERM, SIGINT and SIGHUP stop it, SIGQUIT logs its state, and it takes
    /// all the file descriptors it may have.
    pub signals: bool,
    /// Who checks logins, and how.
    pub login: LoginOptions,
    /// Threads that serve sockets; at least 1. By default one per processor, from 2 to 16.
    pub workers: usize,
    /// Bytes the node may hold unwritten before sockets are no longer read.
    pub backlog_limit: u64,
    /// Whether there is little memory: it is given back to the system rather than kept for the next need.
    pub frugal: bool,
    /// Whether the broker waits for its clients to leave by themselves before it stops, and how long; without a time, for ever.
    pub patience: Option<Option<Duration>>,
    /// How long clients may take to leave once the broker stops, before they are cut off.
    pub stop_grace: Duration,
    /// How long an orderly stop may take before the process ends anyway.
    pub stop_timeout: Duration,
}

impl BrokerOptions {
    /// A broker without doors that keeps nothing, to be filled in.
    pub fn new(name: &str, authenticator: Arc<dyn Authenticator>) -> Self {
        Self {
            name: name.to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            acceptors: Vec::new(),
            modules: Vec::new(),
            start_lines: Vec::new(),
            directories: Directories::default(),
            journal: None,
            lock_patience: Duration::ZERO,
            peers: None,
            dialer: Dialer::default(),
            cluster: None,
            arbiter: None,
            voted_for: None,
            coordinators: Vec::new(),
            store: None,
            network_check: None,
            critical_analyzer: None,
            backup: false,
            marker_directory: None,
            kill_allowed: false,
            refresh_period: None,
            watches: Vec::new(),
            disk_scan_period: None,
            fullest_disk: Fullest::MostUsed,
            free_space_limit: None,
            signals: false,
            login: LoginOptions::new(authenticator),
            workers: thread::available_parallelism().map_or(2, |it| it.get().clamp(2, 16)),
            backlog_limit: 64 << 20,
            frugal: false,
            patience: None,
            stop_grace: Duration::from_secs(5),
            stop_timeout: Duration::from_secs(30),
        }
    }
}

/// Something outside of the broker that may change while it runs.
pub trait Watch: Send + Sync + fmt::Debug {
    /// How often it is looked at.
    fn period(&self) -> Duration;

    /// Looks at it, in a thread of its own; what follows from a change.
    fn look(&self) -> Option<News>;
}

/// What is to be done about a change outside.
#[derive(Debug)]
pub struct News {
    /// What the node is to hear.
    pub input: Input,
    /// Acceptors that are to close for good.
    pub gone: Vec<String>,
    /// Those that are to open, some of them in the place of one that is gone.
    pub come: Vec<AcceptorOptions>,
}

impl From<Input> for News {
    fn from(input: Input) -> Self {
        Self {
            input,
            gone: Vec::new(),
            come: Vec::new(),
        }
    }
}
