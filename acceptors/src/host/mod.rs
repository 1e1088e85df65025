// SPDX-License-Identifier: Apache-2.0
//! The only home of threads, files and the clock.

pub mod allocator;
pub mod analyzer;
pub mod backlog;
pub mod chores;
pub mod clock;
pub(crate) mod data_directory;
mod directory;
pub mod discovery;
pub mod disk;
pub mod disk_fill;
pub mod entropy;
pub mod fence;
mod integrity_lines;
pub mod limit_lines;
pub mod lines;
pub mod lock_file;
pub mod log;
pub mod login;
pub mod login_modules;
pub mod mailbox;
pub mod markers;
pub mod memory;
mod network_check_lines;
pub mod pair_lines;
pub mod quota;
pub mod reserve;
mod scram;
pub mod seats;
pub mod signals;
pub(crate) mod state_report;
pub mod store_lock;
pub mod turn;
pub mod watchdog;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use hind_model::id::ConnectionId;
use tokio::sync::watch;

use crate::booth::Booth;
use crate::connection::login_budget::LoginBudget;
use crate::connection::succession::Names;
use crate::peer::Peers;
use backlog::Backlog;
use clock::Clock;
use login::LoginDesk;
use quota::Quota;
use turn::Turn;

/// What all connections of a broker share.
#[derive(Debug)]
pub struct House {
    /// The clock.
    pub clock: Clock,
    /// The way to the node.
    pub turn: Arc<Turn>,
    /// The other brokers of the cluster.
    pub peers: Arc<Peers>,
    /// Where this broker votes on other pairs, if it does.
    pub(crate) booth: OnceLock<Arc<Booth>>,
    /// Whether clients are served here.
    pub serves: watch::Sender<bool>,
    /// Whether sockets may be read.
    pub backlog: Arc<Backlog>,
    /// Who checks logins.
    pub login: Arc<LoginDesk>,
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

impl House {
    /// A number for a new connection, never given twice.
    pub fn connection_id(&self) -> ConnectionId {
        ConnectionId(self.next_connection.fetch_add(1, Ordering::Relaxed))
    }
}
