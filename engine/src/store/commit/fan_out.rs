// SPDX-License-Identifier: Apache-2.0
//! Puts a stored message on thousands of queues, a portion per turn.

use std::sync::Arc;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use smallvec::IntoIter;

use super::placement::{Placement, deliver_directly};
use super::removal::purge_returned;
use crate::journal::Position;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// The extra [work](crate::work) for a queue that is not in the processor's cache, and may have to allocate.
const COLD_QUEUE: u64 = 3;

/// A stored message and the queues that it is not on yet.
#[derive(Debug)]
pub(in crate::store) struct FanOut {
    from: ConnectionId,
    message: Arc<Message>,
    scheduled: u64,
    attempts: u32,
    /// Must be durable before the message is delivered.
    position: Position,
    logged: IntoIter<[QueueId; 1]>,
    volatile: IntoIter<[QueueId; 1]>,
    /// The connections that continue after it.
    waiting: Vec<ConnectionId>,
}

impl Store {
    /// Whether a stored message is not on all its queues yet.
    pub(crate) fn has_fan_out(&self) -> bool {
        !self.fan_outs.is_empty()
    }

    /// Lets a connection wait until all stored messages are on their queues. Returns false if they are already.
    pub(crate) fn wait_for_fan_outs(&mut self, client: ConnectionId) -> bool {
        self.fan_outs
            .back_mut()
            .map(|last| last.waiting.push(client))
            .is_some()
    }

    /// Continues the oldest fan-out. If that ends within the work budget, returns the connections that have waited for it.
    pub(crate) fn continue_fan_out(&mut self, turn: &mut Turn<'_>) -> Option<Vec<ConnectionId>> {
        let mut job = self.fan_outs.pop_front()?;
        if !job.enqueue_portion(self, turn) {
            self.fan_outs.push_front(job);
            return None;
        }
        self.state.end_arrival(job.message.id);
        for client in job.waiting.iter().filter(|it| **it != job.from) {
            // Some queues may still wait at the gate, which that client's next messages must not pass.
            self.wait_for_everything(*client, turn);
        }
        Some(job.waiting)
    }
}

impl FanOut {
    /// Takes over the queues of a message whose arrival has begun and whose records were applied.
    pub(super) fn new(placement: &mut Placement, from: ConnectionId, position: Position) -> Self {
        let queues = std::mem::take(&mut placement.queues);
        Self {
            from,
            message: Arc::clone(&placement.message),
            scheduled: placement.scheduled,
            attempts: placement.attempts,
            position,
            logged: queues.logged.into_iter(),
            volatile: queues.volatile.into_iter(),
            waiting: Vec::new(),
        }
    }

    /// Returns whether the message has reached its last queue.
    fn enqueue_portion(&mut self, store: &mut Store, turn: &mut Turn<'_>) -> bool {
        while !store.is_exhausted() {
            store.spend(COLD_QUEUE);
            if let Some(queue) = self.logged.next() {
                if !self.enqueue_on(store, queue, turn) {
                    let id = self.message.id;
                    store.state.unlog(queue, id, turn.storage.live());
                }
            } else if let Some(queue) = self.volatile.next() {
                let is_due = self.scheduled == 0
                    && self.attempts == 0
                    && store.gate().is_open(self.position);
                if !is_due || !deliver_directly(store, queue, &self.message, turn) {
                    self.enqueue_on(store, queue, turn);
                }
            } else {
                return true;
            }
        }
        false
    }

    /// Puts the message on one queue. Returns false if the queue has been deleted.
    fn enqueue_on(&self, store: &mut Store, queue: QueueId, turn: &mut Turn<'_>) -> bool {
        let id = self.message.id;
        store
            .state
            .put_on(queue, &self.message, self.attempts, self.scheduled);
        let found = store.queue_mut(queue);
        if !found.is_some_and(|queue| queue.set_origin(id, self.from)) {
            return false;
        }
        store.enqueue(Some(self.from), queue, id, self.position, turn.now);
        // The queue may have lost its last consumer since it was matched.
        purge_returned(store, queue, &[id], turn);
        true
    }
}

/// The most queues that one turn routes this message to. Without a journal record, a queue costs much less.
pub(crate) fn queues_at_once(state: &State, message: &Message) -> usize {
    let portions = if message.durable { 2 } else { 16 };
    state.work().portion().saturating_mul(portions)
}
