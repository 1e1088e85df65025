// SPDX-License-Identifier: Apache-2.0
//! The queue of events from the node to one connection.

use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};

use hind_model::event::Event;
use parking_lot::Mutex;

/// The events that a connection has not taken yet, and the waker of its task.
///
/// Bounded by what the connection asked for: consumers' credit and the tickets it may have open.
#[derive(Debug, Default)]
pub struct Mailbox {
    inner: Mutex<Inner>,
}

#[derive(Debug, Default)]
struct Inner {
    events: VecDeque<Event>,
    /// The connection's task, while it sleeps.
    waker: Option<Waker>,
}

impl Mailbox {
    /// Adds events, in order. Returns the task to wake, the first time after it fell asleep.
    #[must_use]
    pub fn put(&self, events: impl IntoIterator<Item = Event>) -> Option<Waker> {
        let mut inner = self.inner.lock();
        if inner.events.capacity() == 0 {
            // Most connections never have more than one event queued.
            inner.events.reserve_exact(1);
        }
        inner.events.extend(events);
        inner.waker.take()
    }

    /// Moves all events to `events`, which must be empty; `false` if there are none. This also unregisters the waker, so a
    /// task that runs the turn itself is not woken needlessly.
    pub fn take(&self, events: &mut VecDeque<Event>) -> bool {
        let mut inner = self.inner.lock();
        inner.waker = None;
        std::mem::swap(&mut inner.events, events);
        !events.is_empty()
    }

    /// Ready if there are events; otherwise registers the task's waker.
    pub fn poll_any(&self, cx: &Context<'_>) -> Poll<()> {
        let mut inner = self.inner.lock();
        if !inner.events.is_empty() {
            return Poll::Ready(());
        }
        inner.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}
