// SPDX-License-Identifier: Apache-2.0
//! The bounded queue of responses that one connection still expects.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// The request that a response belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// A message that was sent then, in µs.
    Message(i64),
    Commit,
    /// The closing of the session.
    Close,
}

#[derive(Debug, Default)]
struct Inner {
    expected: VecDeque<Expected>,
    /// The receiving thread has ended.
    ended: bool,
}

/// The expected responses, shared by the sending and the receiving thread.
#[derive(Debug)]
pub struct Pending {
    max: usize,
    inner: Mutex<Inner>,
    capacity: Condvar,
}

impl Pending {
    pub fn new(max: usize) -> Self {
        Self {
            max,
            inner: Mutex::default(),
            capacity: Condvar::new(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether one more would have to wait.
    pub fn is_full(&self) -> bool {
        self.lock().expected.len() >= self.max
    }

    /// Waits for capacity and only then calls `expected`, so that a message is stamped when it can be sent. False if
    /// the receiving thread has ended.
    pub fn push(&self, expected: impl FnOnce() -> Expected) -> bool {
        let mut inner = self.lock();
        while inner.expected.len() >= self.max && !inner.ended {
            inner = self
                .capacity
                .wait(inner)
                .unwrap_or_else(PoisonError::into_inner);
        }
        inner.expected.push_back(expected());
        !inner.ended
    }

    /// Removes the request that the next response belongs to.
    pub fn pop(&self) -> Option<Expected> {
        let mut inner = self.lock();
        let was_full = inner.expected.len() >= self.max;
        let answered = inner.expected.pop_front();
        drop(inner);
        if was_full {
            self.capacity.notify_one();
        }
        answered
    }

    /// There will be no more answers.
    pub fn end(&self) {
        self.lock().ended = true;
        self.capacity.notify_all();
    }
}
