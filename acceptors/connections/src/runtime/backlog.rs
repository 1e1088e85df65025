// SPDX-License-Identifier: Apache-2.0
//! Back-pressure: stops reading sockets while too many bytes are queued for the node and the disk.

use std::sync::atomic::{AtomicU64, Ordering};
use std::task::{Context, Poll, Waker};

use parking_lot::Mutex;

/// A switch for the reads of all sockets: shut above a limit of queued bytes, open again at half of it.
#[derive(Debug)]
pub struct Backlog {
    limit: u64,
    /// Counts the transitions; even while open.
    phase: AtomicU64,
    waiting: Mutex<Vec<Waker>>,
}

impl Backlog {
    /// Shuts above `limit` bytes.
    pub fn new(limit: u64) -> Self {
        Self {
            limit,
            phase: AtomicU64::new(0),
            waiting: Mutex::new(Vec::new()),
        }
    }

    /// Reports the size of the node's inbox, and shuts if that alone exceeds the limit.
    pub fn grown_to(&self, bytes: u64) {
        if bytes > self.limit {
            self.shut();
        }
    }

    /// Reports the bytes in the inbox and unwritten in the node, at the end of a turn.
    pub fn set(&self, bytes: u64) {
        if bytes > self.limit {
            self.shut();
        } else if bytes <= self.limit / 2 && self.is_shut() {
            let mut waiting = self.waiting.lock();
            if self.is_shut() {
                self.phase.fetch_add(1, Ordering::SeqCst);
            }
            let waiting = std::mem::take(&mut *waiting);
            waiting.into_iter().for_each(Waker::wake);
        }
    }

    fn is_shut(&self) -> bool {
        !self.phase.load(Ordering::SeqCst).is_multiple_of(2)
    }

    fn shut(&self) {
        if !self.is_shut() {
            let _waiting = self.waiting.lock();
            if !self.is_shut() {
                self.phase.fetch_add(1, Ordering::SeqCst);
            }
        }
    }

    /// Ready if sockets may be read; otherwise the task is woken when they may. The caller keeps `asked`, initially 0, so
    /// that its waker is registered only once.
    pub fn poll_open(&self, cx: &Context<'_>, asked: &mut u64) -> Poll<()> {
        let phase = self.phase.load(Ordering::SeqCst);
        if phase.is_multiple_of(2) {
            return Poll::Ready(());
        }
        if *asked != phase {
            let mut waiting = self.waiting.lock();
            if self.phase.load(Ordering::SeqCst) != phase {
                return Poll::Ready(());
            }
            waiting.push(cx.waker().clone());
            *asked = phase;
        }
        Poll::Pending
    }
}
