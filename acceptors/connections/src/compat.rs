// SPDX-License-Identifier: Apache-2.0
//! Deprecated names, so that programs written for version 0.1.0 still compile. The workspace itself uses the new ones.

pub(crate) mod cluster;

use std::sync::Arc;
use std::time::Duration;

use hind_disk::StoreListener;
use hind_ha::input::Input;
use hind_ha::peer::PeerRequest;
use hind_ha::shared_store::StoreEvent;
use hind_model::topology::Topology;
use hind_system::clock::Clock;
use tokio::sync::watch;

use crate::acceptor::registry::Acceptors;
use crate::deferred::DeferredEffects;
use crate::peer::Peers;
use crate::runtime::backlog::Backlog;
use crate::runtime::deferred::DeferredQueue;
use crate::runtime::turn::{DiskPort, NodeInterface, Turn};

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

pub(crate) mod turn {
    #[deprecated(note = "use NodeInterface")]
    pub use crate::runtime::turn::NodeInterface as Brain;
}

pub(crate) mod deferred {
    #[deprecated(note = "use DeferredEffect")]
    pub use crate::deferred::DeferredEffect as Chore;
    #[deprecated(note = "use DeferredEffects")]
    pub use crate::deferred::DeferredEffects as Chores;
}

pub(crate) mod login {
    #[deprecated(note = "use LoginChecker")]
    pub use crate::login::LoginChecker as LoginDesk;
}

pub(crate) mod session_permits {
    #[deprecated(note = "use SessionPermits")]
    pub use crate::session_permits::SessionPermits as Seats;
}

pub(crate) mod reattach {
    #[deprecated(note = "use Reattachable")]
    pub use crate::connection::reattach::Reattachable as Heir;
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
impl DeferredEffects {
    #[deprecated(note = "use DeferredQueue::node_panicked")]
    pub fn node_broke(&self) {
        self.node_panicked();
    }
}

impl StoreListener for Turn {
    fn on_store_event(&self, event: StoreEvent) {
        self.submit(Input::Store(event));
    }
}
