// SPDX-License-Identifier: Apache-2.0
//! The state that all connections of a broker share.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use hind_model::id::ConnectionId;
use tokio::sync::watch;

use crate::arbiter::vote_server::VoteServer;
use crate::auth::login::LoginChecker;
use crate::connection::reattach::Names;
use crate::logging::quota::Quota;
use crate::peer::Peers;
use crate::runtime::backlog::Backlog;
use crate::runtime::turn::Turn;
use crate::socket::login_budget::LoginBudget;
use crate::system::clock::Clock;

/// What all connections of a broker share.
#[derive(Debug)]
pub struct SharedContext {
    /// The clock.
    pub clock: Clock,
    /// The way to the node.
    pub turn: Arc<Turn>,
    /// The other brokers of the cluster.
    pub peers: Arc<Peers>,
    /// Where this broker votes on other pairs, if it does.
    pub(crate) vote_server: OnceLock<Arc<VoteServer>>,
    /// Whether clients are served here.
    pub serves: watch::Sender<bool>,
    /// Whether sockets may be read.
    pub backlog: Arc<Backlog>,
    /// Who checks logins.
    pub login: Arc<LoginChecker>,
    /// The memory of connections that have not logged in.
    pub(crate) login_budget: Arc<LoginBudget>,
    /// How often the same thing is logged.
    pub quota: Quota,
    /// The node's id, once it has said it: before any door opens.
    pub node_id: OnceLock<Arc<str>>,
    /// By which names clients find the machine they had.
    pub names: Names,
    /// The next connection's number.
    pub next_connection: AtomicU64,
}

impl SharedContext {
    /// A number for a new connection, never given twice.
    pub fn connection_id(&self) -> ConnectionId {
        ConnectionId(self.next_connection.fetch_add(1, Ordering::Relaxed))
    }
}
