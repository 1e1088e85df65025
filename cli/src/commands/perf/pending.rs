// SPDX-License-Identifier: Apache-2.0
//! Answers that are to come over one connection, in order, and how many there may be.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

/// What an answer is to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Expected {
    /// A message that was sent then, in µs.
    Message(i64),
    Commit,
    /// The last thing that was said.
    Close,
}

#[derive(Debug, Default)]
struct Inner {
    expected: VecDeque<Expected>,
    /// Nobody hears answers any more.
    ended: bool,
}

/// Shared by the thread that sends and the one that hears.
#[derive(Debug)]
pub struct Pending {
    max: usize,
    inner: Mutex<Inner>,
    room: Condvar,
}

impl Pending {
    pub fn new(max: usize) -> Self {
        Self {
            max,
            inner: Mutex::default(),
            room: Condvar::new(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether one more would have to wait.
    pub fn is_full(&self) -> bool {
        self.lock().expected.len() >= self.max
    }

    /// Waits for room, and only then asks what is expected: a message is stamped when it can leave. False: nobody hears
    /// answers any more.
    pub fn push(&self, expected: impl FnOnce() -> Expected) -> bool {
        let mut inner = self.lock();
        while inner.expected.len() >= self.max && !inner.ended {
            inner = self
                .room
                .wait(inner)
                .unwrap_or_else(PoisonError::into_inner);
        }
        inner.expected.push_back(expected());
        !inner.ended
    }

    /// An answer has come: to what?
    pub fn pop(&self) -> Option<Expected> {
        let mut inner = self.lock();
        let was_full = inner.expected.len() >= self.max;
        let answered = inner.expected.pop_front();
        drop(inner);
        if was_full {
            self.room.notify_one();
        }
        answered
    }

    /// There will be no more answers.
    pub fn end(&self) {
        self.lock().ended = true;
        self.room.notify_all();
    }
}
