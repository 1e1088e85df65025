// SPDX-License-Identifier: Apache-2.0
//! Of several clients that have spoken, the first one is heard first.
//!
//! A worker that finds several sockets readable wakes their connections in that order, but runs the last one of them before
//! the others: what it has just woken is most often what it has work for. So a client could subscribe, another one publish a
//! few microseconds later, and the message pass the subscription.

use std::cell::Cell;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};

use hind_model::id::ConnectionId;
use parking_lot::Mutex;

thread_local! {
    /// How many connections this worker has woken since it ran one of them, and the last of these.
    static WOKEN: Cell<(u32, ConnectionId)> = Cell::default();
}

/// How a connection is woken when its client has spoken.
#[derive(Debug)]
pub struct Arrival {
    call: Arc<Call>,
    waker: Waker,
}

#[derive(Debug)]
struct Call {
    id: ConnectionId,
    task: Mutex<Waker>,
}

impl Wake for Call {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        let (woken, _) = WOKEN.get();
        WOKEN.set((woken.saturating_add(1), self.id));
        self.task.lock().wake_by_ref();
    }
}

impl Arrival {
    /// That of a connection which has not been polled.
    pub fn new(id: ConnectionId) -> Self {
        let call = Arc::new(Call {
            id,
            task: Mutex::new(Waker::noop().clone()),
        });
        Self {
            waker: Waker::from(Arc::clone(&call)),
            call,
        }
    }

    /// Whether others are to be heard before: this one runs first only because it was woken last. Their turn comes if it is
    /// polled again behind them.
    pub fn jumps_queue(&self) -> bool {
        let (woken, last) = WOKEN.take();
        woken > 1 && last == self.call.id
    }

    /// What to wait for the client's next word with.
    pub fn waker(&self, cx: &Context<'_>) -> &Waker {
        self.call.task.lock().clone_from(cx.waker());
        &self.waker
    }
}
