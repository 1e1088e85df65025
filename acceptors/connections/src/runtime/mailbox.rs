// SPDX-License-Identifier: Apache-2.0
//! The queue of events from the node to one connection.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};

use hind_engine::management::facts::Traffic;
use hind_model::event::Event;
use parking_lot::Mutex;
use tokio::sync::mpsc;

/// The events that a connection has not taken yet, and the waker of its task.
///
/// Bounded by what the connection asked for: consumers' credit and the tickets it may have open.
#[derive(Debug, Default)]
pub struct Mailbox {
    inner: Mutex<Inner>,
    /// Many of the connection's commands wait in the node, so its socket is not to be read.
    is_throttled: AtomicBool,
    /// See [`Mailbox::request_input`].
    is_input_requested: AtomicBool,
    pub(crate) traffic: Arc<Traffic>,
}

/// Whoever has requested input waits until every copy of this is dropped.
pub(super) type InputRequest = mpsc::Sender<Infallible>;

#[derive(Debug, Default)]
struct Inner {
    events: VecDeque<Event>,
    /// The connection's task, while it sleeps.
    waker: Option<Waker>,
    /// The throttle was lifted, or input was requested, since the task last looked.
    is_resumed: bool,
    input_request: Option<InputRequest>,
}

impl Mailbox {
    pub(crate) fn with(traffic: Traffic) -> Self {
        let traffic = Arc::new(traffic);
        Self {
            inner: Mutex::default(),
            is_throttled: AtomicBool::default(),
            is_input_requested: AtomicBool::default(),
            traffic,
        }
    }

    /// Adds events, in order. Returns the task to wake, the first time after it fell asleep.
    #[must_use]
    pub fn put(&self, events: impl IntoIterator<Item = Event>) -> Option<Waker> {
        let mut inner = self.inner.lock();
        let events = events.into_iter();
        if inner.events.capacity() == 0 {
            // Most connections never have more than one event queued.
            inner.events.reserve_exact(events.size_hint().0);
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

    /// Stops or resumes reading from the connection. Returns the task to wake.
    #[must_use]
    pub fn throttle(&self, is_throttled: bool) -> Option<Waker> {
        self.is_throttled.store(is_throttled, Ordering::Release);
        if is_throttled {
            return None;
        }
        let mut inner = self.inner.lock();
        inner.is_resumed = true;
        inner.waker.take()
    }

    /// Whether the connection is not to be read from.
    pub fn is_throttled(&self) -> bool {
        self.is_throttled.load(Ordering::Acquire)
    }

    /// Asks the connection to submit all that its socket has received. Returns the task to wake.
    #[must_use]
    pub(super) fn request_input(&self, request: InputRequest) -> Option<Waker> {
        let mut inner = self.inner.lock();
        (inner.input_request, inner.is_resumed) = (Some(request), true);
        self.is_input_requested.store(true, Ordering::Release);
        inner.waker.take()
    }

    pub(crate) fn is_input_requested(&self) -> bool {
        self.is_input_requested.load(Ordering::Acquire)
    }

    /// The connection has submitted the requested input.
    pub(crate) fn end_input_request(&self) {
        let mut inner = self.inner.lock();
        self.is_input_requested.store(false, Ordering::Release);
        inner.input_request = None;
    }

    /// Ready if there are events or reading may resume; otherwise registers the task's waker.
    pub fn poll_any(&self, cx: &Context<'_>) -> Poll<()> {
        let mut inner = self.inner.lock();
        if std::mem::take(&mut inner.is_resumed) || !inner.events.is_empty() {
            return Poll::Ready(());
        }
        inner.waker = Some(cx.waker().clone());
        Poll::Pending
    }
}
