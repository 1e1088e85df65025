// SPDX-License-Identifier: Apache-2.0
//! Reads sockets in the order in which they became readable.
//!
//! A worker wakes the tasks of readable sockets in order, but Tokio runs the last one first (its LIFO slot). Without a
//! correction, a message published microseconds after another client's subscription could overtake that subscription.

use std::cell::Cell;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};

use hind_model::id::ConnectionId;
use parking_lot::Mutex;

thread_local! {
    /// How many connections this worker has woken since it ran one of them, and the last of these.
    static WOKEN: Cell<(u32, ConnectionId)> = Cell::default();
}

/// The waker for a connection's reads, which detects when its task runs out of order.
#[derive(Debug)]
pub struct ReadOrder {
    inner: Arc<ReadWaker>,
    waker: Waker,
}

#[derive(Debug)]
struct ReadWaker {
    id: ConnectionId,
    task: Mutex<Waker>,
}

impl Wake for ReadWaker {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let (woken, _) = WOKEN.get();
        WOKEN.set((woken.saturating_add(1), self.id));
        self.task.lock().wake_by_ref();
    }
}

impl ReadOrder {
    /// For a connection that has not been polled yet.
    pub fn new(id: ConnectionId) -> Self {
        let inner = Arc::new(ReadWaker {
            id,
            task: Mutex::new(Waker::noop().clone()),
        });
        Self {
            waker: Waker::from(Arc::clone(&inner)),
            inner,
        }
    }

    /// Whether this task runs ahead of others only because it was woken last. It should then yield.
    pub fn jumps_queue(&self) -> bool {
        let (woken, last) = WOKEN.take();
        woken > 1 && last == self.inner.id
    }

    /// The waker to poll the socket with.
    pub fn waker(&self, cx: &Context<'_>) -> &Waker {
        self.inner.task.lock().clone_from(cx.waker());
        &self.waker
    }
}
