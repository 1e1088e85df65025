// SPDX-License-Identifier: Apache-2.0
//! The inputs of a node.

use std::sync::Arc;
use std::time::Duration;

pub use hind_engine::flow_control::DiskSpace;
use hind_engine::journal::request::Completion;
use hind_engine::management::client_events::ClientEvent;
use hind_engine::management::connection_router::RouterReport;
use hind_engine::management::drift::FileReport;
use hind_engine::management::facts::{ConnectionFacts, LockState};
use hind_engine::management::host::{HostAnswer, HostState};
use hind_engine::settings::reload::Reloadable;
use hind_model::command::Command;
use hind_model::ha::cluster::{ClusterConnection, ClusterUser};
use hind_model::id::{ConnectionId, Ticket};
use hind_model::outgoing::OutgoingId;
use hind_model::security::certificate::ServerCertificate;
use hind_model::security::rates::Throttling;
use hind_model::settings::Clustered;
use hind_model::site::SiteSettings;
use hind_model::time::Instant;
use hind_model::topology::Member;

use crate::arbiter::Answer;
use crate::peer::{LinkId, PeerEvent};
use crate::query::QueryRequest;
use crate::store_lock::StoreEvent;

/// One input of a turn.
#[derive(Clone, PartialEq, Debug)]
pub enum Input {
    /// The process has started. It is the first input, and comes once.
    Start,
    /// A client's connection has been accepted.
    Connected(ConnectionId),
    /// The host's facts about a new connection; they precede its commands.
    Introduced(ConnectionId, Arc<ConnectionFacts>),
    /// The login modules have rejected a client, which gave this user name.
    Rejected(ConnectionId, Option<String>),
    /// Commands of a client, in order.
    Client(ConnectionId, Vec<Command>),
    /// A client's connection is gone; nothing of it follows.
    Disconnected(ConnectionId),
    /// The disk has answered.
    Disk(Completion),
    /// An event on a link to another broker.
    Peer(LinkId, PeerEvent),
    /// The arbiter's answer to the request that was sent at this time.
    Arbiter(Instant, Answer),
    /// The brokers of the cluster that answer as voters (`host:port`, sorted), and how many are required for voting.
    /// `None` ends voting.
    Voters(Option<(Vec<String>, usize)>),
    /// A topology update about a node of the cluster.
    Member(Member),
    /// Join a cluster through these connections. A node whose settings have cluster connections ignores it.
    Join(Box<ClusterUser>, Vec<ClusterConnection>),
    /// A link that the host keeps by itself to the cluster's broker at this address has opened (`true`) or closed.
    Reached(Arc<str>, bool),
    /// An outgoing connection has ended or could not be made, for this reason. It follows the connection's `Disconnected`.
    OutgoingEnded(OutgoingId, String),
    /// The discovery group of this name has found a broker at this address (`true`), or has lost it.
    Discovered(Arc<str>, Arc<str>, bool),
    /// An event at the lock of a shared store.
    Store(StoreEvent),
    /// The state of this lock coordinator's lock.
    Lock(Arc<str>, LockState),
    /// How full the disk is.
    DiskUsage(DiskUsage),
    /// How much disk space producers may still use.
    DiskSpace(DiskSpace),
    /// The age of the oldest unfinished operation on a data directory. The host repeats it several times a second while an
    /// operation is slow, and reports zero once afterwards.
    #[doc(hidden)]
    DiskWait(Duration),
    /// Whether a majority of the voters can store, whenever that changes.
    #[doc(hidden)]
    ArbiterStores(bool),
    /// The nodes of the cluster, as another broker has named them to this passive one. Only management reads them.
    #[doc(hidden)]
    ClusterSeen(Arc<[Member]>),
    /// The configuration was reloaded.
    Configuration(Box<Reloadable>),
    /// The same with the cluster settings, of which the Core bridges, connectors and discovery groups are applied.
    ClusteredConfiguration(Box<Clustered<Reloadable>>),
    /// The same with the connections to other sites.
    #[doc(hidden)]
    SiteConfiguration(Box<Clustered<Reloadable>>, Arc<SiteSettings>),
    /// The answer to [`HostCommand::Manage`](crate::effect::HostCommand::Manage).
    Managed(Ticket, Box<HostAnswer>),
    /// The state of the host, for management.
    HostState(Box<HostState>),
    /// Whom the host's rate limits have affected, for `hind why`.
    #[doc(hidden)]
    Throttling(Box<Throttling>),
    /// The findings that only the host knows.
    #[doc(hidden)]
    Findings(Box<hind_model::finding::HostFindings>),
    /// What the host measures on a connection that it has [introduced](Self::Introduced).
    #[doc(hidden)]
    Traffic(ConnectionId, Arc<hind_engine::management::facts::Traffic>),
    /// Refusals and disconnections of clients, for `hind why`.
    #[doc(hidden)]
    ClientEvents(Vec<ClientEvent>),
    /// The certificates that the host presents, for `hind why`.
    #[doc(hidden)]
    Certificates(Vec<ServerCertificate>),
    /// A report of the host's connection routers. A node that does not serve ignores it.
    #[doc(hidden)]
    ConnectionRouter(Box<RouterReport>),
    /// An operator's request.
    Operator(Operation),
    /// An operator gives up the messages of the pages and large bodies that are unavailable now.
    #[doc(hidden)]
    GiveUpFiles,
    /// A management query. [`Node::take_answers`](crate::Node::take_answers) has its answer after this turn or a later one.
    Query(Box<QueryRequest>),
    /// A deadline may have passed.
    Time,
    /// Turns `failover-on-shutdown` of a shared store on until the node restarts.
    #[doc(hidden)]
    FailoverOnShutdown,
    /// The next part of the archive of `hind backup`.
    #[doc(hidden)]
    ArchivePart(Box<crate::snapshot::ArchivePart>),
    /// The state of the configuration files, whenever it changes.
    #[doc(hidden)]
    Files(Arc<FileReport>),
}

/// How full the disk under the data directory is, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct DiskUsage {
    /// The size of the file system.
    pub total: u64,
    /// The space that is available to this process.
    pub free: u64,
}

/// An operator's request to the node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Operation {
    /// Stop in order: notify the clients, store what is in flight, and end the process.
    Stop,
    /// Become active although the peer may hold newer messages.
    Force,
}
