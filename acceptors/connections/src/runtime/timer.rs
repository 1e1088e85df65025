// SPDX-License-Identifier: Apache-2.0
//! The node's deadline, shared by the thread that runs a turn and the task that waits for it.

use std::sync::atomic::{AtomicU64, Ordering};

use hind_model::time::Instant;
use tokio::sync::Notify;

/// The timer for the node's deadline.
///
/// It is reset only for an earlier deadline. A later one costs just one needless wake-up.
#[derive(Debug)]
pub(super) struct Timer {
    wanted: AtomicU64,
    awaited: AtomicU64,
    pub moved: Notify,
}

impl Default for Timer {
    fn default() -> Self {
        Self {
            wanted: AtomicU64::new(u64::MAX),
            awaited: AtomicU64::new(u64::MAX),
            moved: Notify::new(),
        }
    }
}

impl Timer {
    /// Sets the deadline. Returns whether the timer's task had to be woken.
    pub fn set(&self, deadline: Option<Instant>) -> bool {
        let wanted = deadline.map_or(u64::MAX, Instant::as_nanos);
        self.wanted.store(wanted, Ordering::SeqCst);
        let earlier = wanted < self.awaited.load(Ordering::SeqCst);
        if earlier {
            self.moved.notify_one();
        }
        earlier
    }

    /// The deadline to sleep until.
    pub fn arm(&self) -> Option<Instant> {
        let mut wanted = self.wanted.load(Ordering::SeqCst);
        loop {
            self.awaited.store(wanted, Ordering::SeqCst);
            let again = self.wanted.load(Ordering::SeqCst);
            if again >= wanted {
                return (wanted < u64::MAX).then(|| Instant::from_nanos(wanted));
            }
            wanted = again;
        }
    }

    /// Clears the deadline that has passed; the next turn sets a new one.
    pub fn fired(&self) {
        self.wanted.store(u64::MAX, Ordering::SeqCst);
        self.awaited.store(u64::MAX, Ordering::SeqCst);
    }
}
