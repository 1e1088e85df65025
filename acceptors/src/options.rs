// SPDX-License-Identifier: Apache-2.0
//! What a broker is told before it starts: plain values, no text left to parse.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use hind_config::broker::core::CriticalAnalyzer;
use hind_config::broker::network_check::NetworkCheck;
use hind_ha::cluster::{BroadcastGroup, DiscoveryGroup};
use hind_ha::peer::codec::Greeting;
use hind_ha::shared_store::StoreSettings;
use hind_model::id::ConnectionId;
use hind_model::protocol;
use hind_model::security::exchange::Method;
use hind_model::time::Now;

use crate::arbiter::{ArbiterOptions, CoordinatorOptions};
use crate::auth::login::{Authenticator, LoginChecker};
use crate::auth::session_permits::SessionPermits;
use crate::connector::dialer::Dialer;
use crate::disk::usage::{FreeSpaceLimit, Fullest};
use crate::logging::lines::Line;
use crate::peer::cluster::ClusterOptions;

pub use hind_ha::input::Input;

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

/// The other brokers of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PeerOptions {
    /// What this one says to them, and expects to hear: `cluster-user` and `cluster-password`.
    pub greeting: Greeting,
    /// Those to which it keeps a link (`host:port`).
    pub dial: Vec<String>,
    /// Where it announces itself.
    pub announce: Vec<BroadcastGroup>,
    /// To whom of those that announce themselves there it keeps a link.
    pub dials: Dials,
    /// Where others announce themselves.
    pub discover: Option<DiscoveryGroup>,
}

/// To whom a broker keeps a link: of a pair one is enough.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Dials {
    /// The others do.
    Nobody,
    /// The others do not.
    Everybody,
    /// The one with the higher address does: this is its own.
    Below(String),
}

impl Dials {
    /// Whether to the one at this address.
    pub fn include(&self, address: &str) -> bool {
        match self {
            Self::Nobody => false,
            Self::Everybody => true,
            Self::Below(own) => address < own.as_str(),
        }
    }
}

/// Where durable state lives.
#[derive(Clone, Debug, Default)]
pub struct Directories {
    /// `journal-directory`: all records.
    pub journal: PathBuf,
    /// `node-manager-lock-directory`: where two brokers with one store find its lock; `None`: in the journal directory.
    pub lock: Option<PathBuf>,
    /// `bindings-directory`: kept for its name and place; Hind writes bindings to the journal.
    pub bindings: PathBuf,
    /// `large-messages-directory`.
    pub large_messages: PathBuf,
    /// `paging-directory`.
    pub paging: PathBuf,
    /// Whether a missing journal directory is created (`create-journal-dir`).
    pub create_journal: bool,
    /// Whether a missing bindings directory is created (`create-bindings-dir`).
    pub create_bindings: bool,
}

/// How the journal is written.
#[derive(Clone, Debug)]
pub struct JournalOptions {
    /// `journal-file-size`, in bytes.
    pub segment_size: u64,
    /// `journal-pool-files`: how many idle files are kept; `None` for all.
    pub pool_files: Option<usize>,
    /// `journal-min-files`: how many idle files are prepared ahead.
    pub min_files: usize,
    /// `journal-datasync`: `fdatasync`, else `fsync`.
    pub datasync: bool,
    /// Whether segments are read ahead in recovery, by threads that each have some in memory.
    pub read_ahead: bool,
    /// `journal-buffer-timeout`: the longest a batch may wait for company.
    pub buffer_timeout: Duration,
}

impl Default for JournalOptions {
    fn default() -> Self {
        Self {
            segment_size: 10 << 20,
            pool_files: Some(10),
            min_files: 2,
            datasync: true,
            read_ahead: true,
            buffer_timeout: Duration::from_micros(500),
        }
    }
}

/// Who checks logins, and how.
#[derive(Clone)]
pub struct LoginOptions {
    /// The login modules.
    pub authenticator: Arc<dyn Authenticator>,
    /// `authentication-cache-size`: successful logins remembered; 0 for none.
    pub cache_size: usize,
    /// `security-invalidation-interval`: for how long.
    pub cache_for: Duration,
    /// How long the answer to a wrong password is held back.
    pub failure_delay: Duration,
    /// Checks that may run at once.
    pub concurrency: usize,
    /// Who may have how many sessions.
    pub seats: Arc<SessionPermits>,
}

impl LoginOptions {
    /// Artemis's defaults.
    pub fn new(authenticator: Arc<dyn Authenticator>) -> Self {
        Self {
            authenticator,
            cache_size: 1000,
            cache_for: Duration::from_secs(10),
            failure_delay: Duration::from_millis(300),
            concurrency: 4,
            seats: Arc::default(),
        }
    }
}

impl fmt::Debug for LoginOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LoginOptions")
            .field("cache_size", &self.cache_size)
            .field("cache_for", &self.cache_for)
            .finish_non_exhaustive()
    }
}

/// One acceptor of the configuration.
#[derive(Clone, Debug)]
pub struct AcceptorOptions {
    /// Its name.
    pub name: String,
    /// Hosts to listen on, as written (`0.0.0.0`, `::`, `localhost` …); at least one.
    pub hosts: Vec<String>,
    /// The port; 0 for any free one.
    pub port: u16,
    /// What may be spoken here, in the order of the configuration.
    pub protocols: Vec<Served>,
    /// How long a client may take until it has a session; `None` for ever.
    pub handshake_timeout: Option<Duration>,
    /// `connectionsAllowed`; `None` for any number.
    pub connections_allowed: Option<usize>,
    /// `tcpNoDelay`.
    pub tcp_no_delay: bool,
    /// `tcpSendBufferSize` in bytes; `None` leaves it to the system.
    pub send_buffer: Option<usize>,
    /// `tcpReceiveBufferSize` in bytes; `None` leaves it to the system.
    pub receive_buffer: Option<usize>,
    /// `backlog`: connections the system may hold ready.
    pub backlog: u32,
    /// It is open while this lock coordinator holds its lock; `None`: always.
    pub lock: Option<Arc<str>>,
    /// `proxyProtocolEnabled`: every connection begins with a header that says whose it is.
    pub proxy_protocol: bool,
    /// How TLS is spoken, if it is: then nothing else is.
    pub tls: Option<Arc<hind_tls::Server>>,
    /// Who checks logins here (`securityDomain`); `None`: whoever does so for the broker.
    pub login: Option<Domain>,
    /// Who knows the clients of AMQP that log in by SCRAM (`saslLoginConfigScope`); `None`: whoever checks the others.
    pub scram: Option<Domain>,
    /// Why the acceptor stays closed; `None` opens it.
    pub closed_reason: Option<String>,
    /// `webSocketMaxFramePayloadLength`, in bytes.
    pub web_socket_frame_max: usize,
    /// `webSocketEncoderType=text`: frames go out as text where they are UTF-8.
    pub web_socket_text: bool,
    /// `webSocketCompressionSupported`: messages are compressed for clients that ask for it.
    pub web_socket_compression: bool,
    /// The parameters as written, for the log.
    pub params: BTreeMap<String, String>,
}

impl AcceptorOptions {
    /// An acceptor with Artemis's defaults.
    pub fn new(name: &str, host: &str, port: u16, protocols: Vec<Served>) -> Self {
        Self {
            name: name.to_owned(),
            hosts: vec![host.to_owned()],
            port,
            protocols,
            handshake_timeout: Some(Duration::from_secs(10)),
            connections_allowed: None,
            tcp_no_delay: true,
            send_buffer: None,
            receive_buffer: None,
            backlog: 1024,
            lock: None,
            proxy_protocol: false,
            tls: None,
            login: None,
            scram: None,
            closed_reason: None,
            web_socket_frame_max: 65536,
            web_socket_text: false,
            web_socket_compression: false,
            params: BTreeMap::new(),
        }
    }

    /// The realms that it names.
    pub fn domains(&mut self) -> impl Iterator<Item = &mut Domain> {
        self.login.iter_mut().chain(&mut self.scram)
    }
}

/// A realm of login.config that an acceptor names.
#[derive(Clone, Debug)]
pub struct Domain {
    /// Its name.
    pub name: String,
    /// Its modules at work; `None` where login.config is not asked.
    pub desk: Option<Arc<LoginChecker>>,
}

impl Domain {
    /// One that has not been read.
    pub fn named(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            desk: None,
        }
    }
}

/// A protocol an acceptor speaks.
#[derive(Clone)]
pub struct Served {
    /// Which one.
    pub protocol: Protocol,
    /// What makes its machines; `None` while the protocol is not built.
    pub machine: Option<Machine>,
}

impl fmt::Debug for Served {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Served")
            .field("protocol", &self.protocol)
            .field("built", &self.machine.is_some())
            .finish()
    }
}

/// Makes the machine of one connection.
pub type Machine = Arc<dyn Fn(&Opening) -> Box<dyn protocol::Connection> + Send + Sync>;

/// What is known of a connection when its machine is made.
#[derive(Clone, Debug)]
pub struct Opening {
    /// Its number.
    pub id: ConnectionId,
    /// The client's address.
    pub peer: SocketAddr,
    /// Unpredictable, for session ids.
    pub seed: u64,
    /// When.
    pub now: Now,
    /// Which node it has come to.
    pub node_id: Arc<str>,
    /// The ways to log in there by an exchange instead of a password; the same for all who come through one acceptor.
    pub methods: Arc<[Arc<dyn Method>]>,
}

/// The protocols Artemis's acceptors know.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Protocol {
    /// Artemis's own.
    Core,
    /// AMQP 1.0.
    Amqp,
    /// MQTT 3.1, 3.1.1, 5.
    Mqtt,
    /// STOMP 1.0, 1.1, 1.2.
    Stomp,
    /// ActiveMQ "Classic"'s own.
    OpenWire,
    /// The ancestor of Core.
    HornetQ,
}

impl Protocol {
    /// All of them, in the order in which a first byte is looked at.
    pub const ALL: [Self; 6] = [
        Self::Core,
        Self::Amqp,
        Self::Mqtt,
        Self::Stomp,
        Self::OpenWire,
        Self::HornetQ,
    ];

    /// The word used in broker.xml and in the log.
    pub const fn word(self) -> &'static str {
        match self {
            Self::Core => "CORE",
            Self::Amqp => "AMQP",
            Self::Mqtt => "MQTT",
            Self::Stomp => "STOMP",
            Self::OpenWire => "OPENWIRE",
            Self::HornetQ => "HORNETQ",
        }
    }

    /// Whether a client may be connected for any time before it opens a session; whether it is there is then the
    /// protocol's question.
    pub const fn opens_sessions_later(self) -> bool {
        matches!(self, Self::Core | Self::HornetQ)
    }

    /// The protocol of a word of broker.xml, in any case.
    pub fn from_word(word: &str) -> Option<Self> {
        Self::ALL
            .into_iter()
            .find(|protocol| protocol.word().eq_ignore_ascii_case(word))
    }
}
