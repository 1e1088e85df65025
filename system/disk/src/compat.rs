// SPDX-License-Identifier: Apache-2.0
//! Deprecated names, so that programs written for version 0.1.0 still compile. The workspace itself uses the new ones.

use std::io;
use std::sync::Arc;

use hind_engine::journal::request::Completion;
use hind_ha::shared_store::StoreEvent;
use hind_system::clock::Clock;

use crate::bulk::Bulk;
use crate::group_commit::DiskQueue;
use crate::store_lock::StoreLock;

/// The `Turn` that [`StoreLock::watch`] takes, which is a type of a crate above this one.
pub trait StoreListener: Send + Sync + 'static {
    /// Passes an event of the shared store to the node.
    fn on_store_event(&self, event: StoreEvent);
}

pub(crate) mod group_commit {
    #[deprecated(note = "use FollowUp")]
    pub use crate::group_commit::FollowUp as Left;
}

pub(crate) mod parking {
    #[deprecated(note = "use Parking")]
    pub use crate::parking::Parking as Reserve;
}

#[doc(hidden)]
impl StoreLock {
    #[deprecated(note = "use release")]
    pub fn let_go(&self) {
        self.release();
    }

    #[deprecated(note = "use monitor")]
    pub fn watch(self: &Arc<Self>, turn: &Arc<impl StoreListener>, clock: Clock) -> io::Result<()> {
        let turn = Arc::clone(turn);
        self.monitor(clock, move |event| turn.on_store_event(event))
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
