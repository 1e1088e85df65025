// SPDX-License-Identifier: Apache-2.0
//! The options of a broker: typed values, with no text left to parse.
//!
//! Each module defines its own options. [`BrokerOptions`] combines them, and this module re-exports the common ones.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hind_arbiters::{ArbiterOptions, CoordinatorOptions};
use hind_config::broker::connection_routers::ConnectionRouter;
use hind_config::broker::core::CriticalAnalyzer;
use hind_config::broker::network_check::NetworkCheck;
use hind_connections::connector::dialer::Dialer;
use hind_connections::login::Authenticator;
use hind_connections::login_throttle::SharedThrottle;
use hind_connections::peer::cluster::ClusterOptions;
use hind_disk::usage::{FreeSpaceLimit, Fullest};
use hind_engine::management::drift::FileReport;
use hind_ha::peer::codec::Greeting;
use hind_ha::shared_store::StoreSettings;
use hind_logging::line::Line;
use hind_model::json::Json;
use hind_model::security::certificate::ServerCertificate;
use hind_model::security::rates::RateSettings;

pub use hind_engine::management::host::{HostAnswer, Password, UserRequest, WebRequest};
pub use hind_ha::input::Input;

pub use hind_connections::acceptor::options::{AcceptorOptions, Domain, Machine, Opening, Served};
pub use hind_connections::connection::Protocol;
pub use hind_connections::login::LoginOptions;
pub use hind_connections::peer::options::{Dials, PeerOptions};
pub use hind_disk::options::{Directories, JournalOptions};

/// The host's options for one broker. The node gets its own settings separately.
#[derive(Clone, Debug)]
pub struct BrokerOptions {
    /// The broker's name, for the log.
    pub name: String,
    /// The version the log shows.
    pub version: String,
    /// The acceptors.
    pub acceptors: Vec<AcceptorOptions>,
    /// Protocols to announce at start (AMQ221043): module and key, for example `hind-stomp` and `STOMP`.
    pub modules: Vec<(String, String)>,
    /// Further lines to log at start.
    pub start_lines: Vec<Line>,
    /// Where durable state lives.
    pub directories: Directories,
    /// How the journal is written; `None` when `persistence-enabled` is false.
    pub journal: Option<JournalOptions>,
    /// How long to wait for a data directory that another process has locked.
    pub lock_patience: Duration,
    /// The replication link, if the broker belongs to a replicated pair.
    pub peers: Option<PeerOptions>,
    /// Opens connections to other brokers.
    pub dialer: Dialer,
    /// The cluster connection, if the broker is in a cluster.
    pub cluster: Option<ClusterOptions>,
    /// The arbiter of the pair, if it has one.
    pub arbiter: Option<ArbiterOptions>,
    /// The credentials with which other pairs may ask this broker to vote; `None`: it does not vote.
    pub voted_for: Option<Greeting>,
    /// The locks that decide whether some acceptors are open.
    pub coordinators: Vec<CoordinatorOptions>,
    /// The broker's role in a shared-store pair, if it belongs to one.
    pub store: Option<StoreSettings>,
    /// The network check. The broker stops serving while it fails.
    pub network_check: Option<NetworkCheck>,
    /// The critical analyzer, which acts on a stuck turn or disk; `None` disables it.
    pub critical_analyzer: Option<CriticalAnalyzer>,
    /// The broker is configured as the backup of a replicated or shared-store pair.
    pub backup: bool,
    /// Where `STOP_ME` and `KILL_ME` may appear.
    pub marker_directory: Option<PathBuf>,
    /// Whether `KILL_ME` is obeyed (`run --allow-kill`).
    pub kill_allowed: bool,
    /// `configuration-file-refresh-period`: how often key stores are checked for changes; `None` for never.
    pub refresh_period: Option<Duration>,
    /// Further resources to poll for changes.
    pub watches: Vec<Arc<dyn Watch>>,
    /// The files that management operations read and change; `None`: those operations fail.
    pub instance: Option<Arc<dyn InstanceFiles>>,
    /// The web server, for management.
    pub web_server: Option<Arc<dyn WebControl>>,
    /// How often the disk is measured; `None` for never.
    pub disk_scan_period: Option<Duration>,
    /// Which file system counts if the data directories are on several.
    pub fullest_disk: Fullest,
    /// The node's limit on disk usage. Near it, the host deletes idle files instead of keeping them for reuse.
    pub free_space_limit: Option<FreeSpaceLimit>,
    /// Whether the broker owns the process: SIGTERM, SIGINT and SIGHUP stop it, SIGQUIT logs its state, and it raises the
    /// limit on open files.
    pub signals: bool,
    /// The login modules and the login cache.
    pub login: LoginOptions,
    /// Threads that serve sockets; at least 1. By default one per processor, from 2 to 16.
    pub workers: usize,
    /// Bytes the node may hold unwritten before sockets are no longer read.
    pub backlog_limit: u64,
    /// Memory is scarce, so freed memory is returned to the system instead of being kept for reuse.
    pub frugal: bool,
    /// Graceful shutdown: how long a stop waits for clients to disconnect. `None` does not wait; `Some(None)` has no limit.
    pub patience: Option<Option<Duration>>,
    /// How long clients may take to leave once the broker stops, before they are cut off.
    pub stop_grace: Duration,
    /// How long an orderly stop may take before the process ends anyway.
    pub stop_timeout: Duration,
}

impl BrokerOptions {
    /// Options without acceptors or persistence, to be filled in.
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
            instance: None,
            web_server: None,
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

/// An external resource, such as a configuration file, that the broker polls for changes.
pub trait Watch: Send + Sync + fmt::Debug {
    /// The polling period.
    fn period(&self) -> Duration;

    /// Polls the resource, on a thread that may block. `None` if it has not changed.
    fn look(&self) -> Option<News>;
}

/// The files of an instance, for management. Operations run one at a time, on a thread that may block; an error is the text
/// for the caller.
pub trait InstanceFiles: Send + Sync + fmt::Debug {
    /// Reads or changes the users and their roles.
    ///
    /// # Errors
    /// The request is invalid, or a file cannot be used.
    fn users(&self, request: UserRequest) -> HostAnswer;

    /// Reads the configuration again, whether or not it has changed.
    ///
    /// # Errors
    /// It is invalid.
    fn reload(&self) -> Result<News, String>;

    /// Writes the configuration to a file of broker properties.
    ///
    /// # Errors
    /// It is invalid, or the file cannot be written.
    fn export(&self) -> Result<(), String>;

    /// The checksums and errors of the broker properties that were last read, by file name. It must not block.
    fn properties_status(&self) -> Vec<(String, Json)>;

    /// Brings [`InstanceFiles::report`] up to date, and applies nothing.
    #[doc(hidden)]
    fn examine(&self) {}

    /// How the files differ from what is in force. It is the same allocation until that changes. It must not block.
    #[doc(hidden)]
    fn report(&self) -> Option<Arc<FileReport>> {
        None
    }

    /// The connection routers that were last read; `None` if they are never read again.
    #[doc(hidden)]
    fn connection_routers(&self) -> Option<Vec<ConnectionRouter>> {
        None
    }

    /// The rate limits that were last read; `None` if they are never read again.
    #[doc(hidden)]
    fn rate_limits(&self) -> Option<RateSettings> {
        None
    }

    /// The same for `login-throttling-strict`.
    #[doc(hidden)]
    fn is_login_throttle_strict(&self) -> Option<bool> {
        None
    }
}

/// The web server as management sees it. It belongs to the process, and outlives a broker that starts again.
pub trait WebControl: Send + Sync + fmt::Debug {
    /// Carries out an operation, on a thread that may block.
    ///
    /// # Errors
    /// A binding cannot be opened; the text is for the caller.
    fn operate(&self, request: WebRequest) -> Result<(), String>;

    /// Whether it has an open port.
    fn is_started(&self) -> bool;

    /// Forgets its cached logins.
    fn clear_login_cache(&self);

    /// The certificate of each open binding that uses TLS.
    #[doc(hidden)]
    fn certificates(&self) -> Vec<ServerCertificate> {
        Vec::new()
    }

    /// Its throttle of wrong passwords, which the broker's acceptors share.
    #[doc(hidden)]
    fn login_throttle(&self) -> Option<Arc<SharedThrottle>> {
        None
    }
}

/// The effects of a change that a [`Watch`] has found.
#[derive(Debug)]
pub struct News {
    /// The input for the node.
    pub input: Input,
    /// The names of the acceptors to remove.
    pub gone: Vec<String>,
    /// The acceptors to add. One may replace a removed acceptor of the same name.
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
