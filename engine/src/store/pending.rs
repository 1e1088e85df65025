// SPDX-License-Identifier: Apache-2.0
//! The queues that have messages to dispatch, to depage or to expire.

use std::collections::VecDeque;

use hind_model::id::{MessageId, QueueId};
use hind_model::ordered::OrderedSet;
use hind_model::time::Now;

use super::Store;
use crate::capacity::release_capacity;
use crate::wall_time::WallTime;

#[derive(Debug, Default)]
pub(super) struct Pending {
    to_dispatch: PendingQueues,
    to_depage: PendingQueues,
    /// Expired messages that are still to be moved to their expiry address.
    expired: VecDeque<(QueueId, MessageId)>,
}

/// Queues that take turns in the order of their ids, also across the end of a work budget.
#[derive(Debug, Default)]
pub(crate) struct PendingQueues {
    queues: OrderedSet<QueueId>,
    next: QueueId,
}

impl PendingQueues {
    pub fn len(&self) -> usize {
        self.queues.len()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.queues.is_empty()
    }

    pub fn contains(&self, queue: QueueId) -> bool {
        self.queues.contains(&queue)
    }

    #[inline]
    fn insert(&mut self, queue: QueueId) {
        // Fast path: the same queue is often marked many times in a row.
        if self.queues.last() != Some(&queue) {
            self.queues.insert(queue);
        }
    }

    fn take(&mut self) -> Option<QueueId> {
        let next = self.queues.range(self.next..).next();
        let id = *next.or_else(|| self.queues.first())?;
        self.queues.remove(&id);
        self.next = QueueId(if self.queues.is_empty() { 0 } else { id.0 + 1 });
        Some(id)
    }
}

impl Store {
    /// Makes a message deliverable, now or at its scheduled time.
    pub(crate) fn make_ready(&mut self, id: QueueId, message: MessageId, now: Now) {
        self.spend(1);
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        match queue.release(message, WallTime::of(now)) {
            Some(_) => self.set_alarm(id),
            None if !queue.needs_dispatch()
                && self.state.pages.is_empty()
                && !queue.is_stream() => {}
            None => self.mark_dirty(id),
        }
    }

    /// Stops delivery from queues to which messages are about to return.
    pub(crate) fn suspend_queues(&mut self, queues: &[QueueId]) {
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(*id) {
                queue.begin_returning();
            }
        }
    }

    /// Undoes [`Store::suspend_queues`].
    pub(crate) fn resume_queues(&mut self, queues: Vec<QueueId>) {
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(id) {
                queue.end_returning();
                self.mark_dirty(id);
            }
        }
    }

    /// Marks a queue for dispatch at the end of the turn.
    pub(crate) fn mark_dirty(&mut self, queue: QueueId) {
        self.pending.to_dispatch.insert(queue);
    }

    #[inline]
    pub(crate) fn dirty(&self) -> &PendingQueues {
        &self.pending.to_dispatch
    }

    pub(crate) fn next_dirty(&mut self) -> Option<QueueId> {
        self.pending.to_dispatch.take()
    }

    /// Marks a queue that may need messages from its pages.
    pub(crate) fn mark_to_depage(&mut self, queue: QueueId) {
        self.pending.to_depage.insert(queue);
    }

    /// Marks a queue that loses a depaged message. That frees capacity for depaging, and for a consumer whose share of the
    /// read-ahead messages is full.
    pub(super) fn mark_window_freed(&mut self, id: QueueId) {
        self.mark_to_depage(id);
        if (self.queue(id)).is_some_and(|it| !it.cursor().ahead.is_empty()) {
            self.mark_dirty(id);
        }
    }

    #[inline]
    pub(crate) fn to_depage(&self) -> &PendingQueues {
        &self.pending.to_depage
    }

    pub(crate) fn next_to_depage(&mut self) -> Option<QueueId> {
        self.pending.to_depage.take()
    }

    /// Notes a held message that is to be moved to its expiry address.
    pub(crate) fn mark_expired(&mut self, queue: QueueId, message: MessageId) {
        self.pending.expired.push_back((queue, message));
    }

    #[inline]
    pub(crate) fn has_expired(&self) -> bool {
        !self.pending.expired.is_empty()
    }

    pub(crate) fn next_expired(&mut self) -> Option<(QueueId, MessageId)> {
        let next = self.pending.expired.pop_front();
        if self.pending.expired.is_empty() {
            release_capacity(&mut self.pending.expired);
        }
        next
    }
}
