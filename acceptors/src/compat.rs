// SPDX-License-Identifier: Apache-2.0
//! Deprecated paths of modules and types that have moved, so that programs written for version 0.1.0 still compile.
//!
//! Each module here is re-exported by the crate's module of the same name. The workspace itself uses the new paths.

pub(crate) mod cluster;

use std::io;
use std::sync::Arc;
use std::time::Duration;

use hind_engine::storage::request::Completion;
use hind_ha::input::Input;
use hind_ha::peer::PeerRequest;
use hind_model::topology::Topology;
use tokio::sync::watch;

use crate::acceptor::registry::Acceptors;
use crate::disk::bulk::Bulk;
use crate::disk::group_commit::DiskQueue;
use crate::disk::store_lock::StoreLock;
use crate::logging::line::Line;
use crate::peer::Peers;
use crate::runtime::backlog::Backlog;
use crate::runtime::deferred::DeferredQueue;
use crate::runtime::turn::{DiskPort, NodeInterface, Turn};
use crate::supervisor::deferred::DeferredEffects;
use crate::supervisor::watchdog::Watchdog;
use crate::system::clock::Clock;

pub(crate) mod root {
    #[deprecated(note = "use arbiter::witness")]
    pub use crate::arbiter::witness;
    #[deprecated(note = "use connector::dialer")]
    pub use crate::connector::dialer;
    #[deprecated(note = "use peer::cluster")]
    pub use crate::peer::cluster;
    #[deprecated(note = "use startup::assembly")]
    pub use crate::startup::assembly;
    #[deprecated(note = "use startup::global_max_size")]
    pub use crate::startup::global_max_size;
    #[deprecated(note = "use startup::pairing")]
    pub use crate::startup::pairing;

    pub mod host {
        #[deprecated(note = "use auth::login")]
        pub use crate::auth::login;
        #[deprecated(note = "use auth::login_modules")]
        pub use crate::auth::login_modules;
        #[deprecated(note = "use auth::session_permits")]
        pub use crate::auth::session_permits as seats;
        #[deprecated(note = "use connection::SharedContext")]
        pub use crate::connection::SharedContext as House;
        #[deprecated(note = "use disk")]
        pub use crate::disk;
        #[deprecated(note = "use disk::fence")]
        pub use crate::disk::fence;
        #[deprecated(note = "use disk::lock_file")]
        pub use crate::disk::lock_file;
        #[deprecated(note = "use disk::parking")]
        pub use crate::disk::parking as reserve;
        #[deprecated(note = "use disk::store_lock")]
        pub use crate::disk::store_lock;
        #[deprecated(note = "use disk::usage")]
        pub use crate::disk::usage as disk_fill;
        #[deprecated(note = "use logging::limit_lines")]
        pub use crate::logging::limit_lines;
        #[deprecated(note = "use logging::lines")]
        pub use crate::logging::lines;
        #[deprecated(note = "use logging::log")]
        pub use crate::logging::log;
        #[deprecated(note = "use logging::pair_lines")]
        pub use crate::logging::pair_lines;
        #[deprecated(note = "use logging::quota")]
        pub use crate::logging::quota;
        #[deprecated(note = "use peer::discovery")]
        pub use crate::peer::discovery;
        #[deprecated(note = "use runtime::backlog")]
        pub use crate::runtime::backlog;
        #[deprecated(note = "use runtime::mailbox")]
        pub use crate::runtime::mailbox;
        #[deprecated(note = "use runtime::turn")]
        pub use crate::runtime::turn;
        #[deprecated(note = "use supervisor::analyzer")]
        pub use crate::supervisor::analyzer;
        #[deprecated(note = "use supervisor::deferred")]
        pub use crate::supervisor::deferred as chores;
        #[deprecated(note = "use supervisor::markers")]
        pub use crate::supervisor::markers;
        #[deprecated(note = "use supervisor::watchdog")]
        pub use crate::supervisor::watchdog;
        #[deprecated(note = "use system::allocator")]
        pub use crate::system::allocator;
        #[deprecated(note = "use system::clock")]
        pub use crate::system::clock;
        #[deprecated(note = "use system::entropy")]
        pub use crate::system::entropy;
        #[deprecated(note = "use system::memory")]
        pub use crate::system::memory;
        #[deprecated(note = "use system::signals")]
        pub use crate::system::signals;
    }
}

pub(crate) mod acceptor {
    #[deprecated(note = "use acceptor::registry")]
    pub use crate::acceptor::registry as doors;
}

pub(crate) mod connection {
    #[deprecated(note = "use connection::reattach")]
    pub use crate::connection::reattach as succession;
    #[deprecated(note = "use socket::outbox")]
    pub use crate::socket::outbox;
}

pub(crate) mod allocator {
    #[deprecated(note = "use LOW_MEMORY_BYTES")]
    pub use crate::system::allocator::LOW_MEMORY_BYTES as LITTLE;
    #[deprecated(note = "use minimize_retention")]
    pub use crate::system::allocator::minimize_retention as be_frugal;
    #[deprecated(note = "use trim")]
    pub use crate::system::allocator::trim as give_back;
}

pub(crate) mod analyzer {
    #[deprecated(note = "use Monitored")]
    pub use crate::supervisor::analyzer::Monitored as Ward;
}

pub(crate) mod assembly {
    #[deprecated(note = "use set_domain_authenticator")]
    pub use crate::startup::assembly::set_domain_authenticator as judge;
}

pub(crate) mod login_modules {
    #[deprecated(note = "use cluster_credentials")]
    pub use crate::auth::login_modules::cluster_credentials as member;
    #[deprecated(note = "use with_cluster_user")]
    pub use crate::auth::login_modules::with_cluster_user as with_members;
}

pub(crate) mod markers {
    #[deprecated(note = "use take")]
    pub use crate::supervisor::markers::take as look;
}

pub(crate) mod pairing {
    #[deprecated(note = "use pair_settings")]
    pub use crate::startup::pairing::pair_settings as half;
}

pub(crate) mod network_check {
    #[deprecated(note = "use supervisor::network::wait_for_network")]
    pub use crate::supervisor::network::wait_for_network;
}

pub(crate) mod lines {
    #[deprecated(note = "use broker::starting_line")]
    pub use crate::broker::starting_line as starting;
    #[deprecated(note = "use logging::line")]
    pub use crate::logging::line::{Level, Logger};
}

pub(crate) mod turn {
    #[deprecated(note = "use NodeInterface")]
    pub use crate::runtime::turn::NodeInterface as Brain;
}

pub(crate) mod deferred {
    #[deprecated(note = "use DeferredEffect")]
    pub use crate::supervisor::deferred::DeferredEffect as Chore;
    #[deprecated(note = "use DeferredEffects")]
    pub use crate::supervisor::deferred::DeferredEffects as Chores;
}

pub(crate) mod group_commit {
    #[deprecated(note = "use FollowUp")]
    pub use crate::disk::group_commit::FollowUp as Left;
}

pub(crate) mod parking {
    #[deprecated(note = "use Parking")]
    pub use crate::disk::parking::Parking as Reserve;
}

pub(crate) mod arbiter {
    #[deprecated(note = "use ArbiterClient")]
    pub use crate::arbiter::ArbiterClient as Desk;
    #[deprecated(note = "use VoterSearch")]
    pub use crate::arbiter::VoterSearch as Electors;
    #[deprecated(note = "use read_register")]
    pub use crate::arbiter::read_register as look;
}

pub(crate) mod login {
    #[deprecated(note = "use LoginChecker")]
    pub use crate::auth::login::LoginChecker as LoginDesk;
}

pub(crate) mod session_permits {
    #[deprecated(note = "use SessionPermits")]
    pub use crate::auth::session_permits::SessionPermits as Seats;
}

pub(crate) mod reattach {
    #[deprecated(note = "use Reattachable")]
    pub use crate::connection::reattach::Reattachable as Heir;
}

pub(crate) mod pattern {
    #[deprecated(note = "use LogEvent")]
    pub use crate::logging::log::pattern::LogEvent as Said;
}

#[doc(hidden)]
impl Turn {
    #[deprecated(note = "use watch_topology")]
    pub fn topology_news(&self) -> watch::Receiver<Option<Arc<Topology>>> {
        self.watch_topology()
    }

    #[deprecated(note = "use with_queues")]
    pub fn new(
        node: Box<dyn NodeInterface>,
        clock: Clock,
        disk: DiskPort,
        deferred: Arc<DeferredEffects>,
        backlog: Arc<Backlog>,
        peers: Arc<Peers>,
    ) -> Self {
        let queue = Arc::clone(peers.queue());
        drop(peers);
        Self::with_queues(node, clock, disk, deferred, backlog, queue)
    }
}

#[doc(hidden)]
impl Peers {
    #[deprecated(note = "use is_configured")]
    pub fn may_come(&self) -> bool {
        self.is_configured()
    }

    #[deprecated(note = "use queue().push")]
    pub fn carry_out(self: &Arc<Self>, requests: &mut Vec<PeerRequest>) {
        self.queue().push(requests);
    }
}

#[doc(hidden)]
impl Acceptors {
    #[deprecated(note = "use coordinated_by")]
    pub fn behind(&self, lock: &str) -> Vec<String> {
        self.coordinated_by(lock)
    }

    #[deprecated(note = "use disconnect_after")]
    pub fn hurry_after(&self, grace: Duration) {
        self.disconnect_after(grace);
    }
}

#[doc(hidden)]
impl Line {
    #[deprecated(note = "use log")]
    pub fn say(&self) {
        self.log();
    }
}

#[doc(hidden)]
impl Watchdog {
    #[deprecated(note = "use check")]
    pub fn look(&mut self, turn: &Turn) -> Option<Line> {
        self.check(turn)
    }
}

#[doc(hidden)]
impl DeferredEffects {
    #[deprecated(note = "use DeferredQueue::node_panicked")]
    pub fn node_broke(&self) {
        self.node_panicked();
    }
}

#[doc(hidden)]
impl StoreLock {
    #[deprecated(note = "use release")]
    pub fn let_go(&self) {
        self.release();
    }

    #[deprecated(note = "use monitor")]
    pub fn watch(self: &Arc<Self>, turn: &Arc<Turn>, clock: Clock) -> io::Result<()> {
        let turn = Arc::clone(turn);
        self.monitor(clock, move |event| turn.submit(Input::Store(event)))
    }
}

#[doc(hidden)]
impl Bulk {
    #[deprecated(note = "use pending_deletion")]
    pub fn doomed(&self) -> Option<u64> {
        self.pending_deletion()
    }
}

#[doc(hidden)]
impl DiskQueue {
    #[deprecated(note = "use flush_idle")]
    pub fn serve_in_lull(&self, answer: impl FnMut(Vec<Completion>)) {
        self.flush_idle(answer);
    }
}
