// SPDX-License-Identifier: Apache-2.0
//! Messages that are in the journal for all their queues, and in memory on only some of them so far.

use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::message::Message;

use super::State;
use crate::queue::Queue;

/// A message that a [fan-out](crate::routing::fan_out) is still putting on its queues.
#[derive(Debug)]
pub(crate) struct Arriving {
    pub message: Arc<Message>,
    pub scheduled: u64,
}

impl State {
    /// Makes [`State::apply`] leave it to the caller to put this message on the queues of its record.
    pub(in crate::store) fn begin_arrival(&mut self, message: &Arc<Message>, scheduled: u64) {
        self.large.acquire_of(message);
        let message = Arc::clone(message);
        self.arriving
            .insert(message.id, Arriving { message, scheduled });
    }

    /// Call once the message has been put on each of its queues, or unlogged from those that were deleted.
    pub(in crate::store) fn end_arrival(&mut self, id: MessageId) {
        let arriving = self.arriving.remove(&id).expect("the arrival has begun");
        self.large.release_of(&arriving.message);
    }

    /// The messages that the journal has for a queue, and that are not on it yet.
    pub(crate) fn arriving_on(&self, queue: &Queue) -> impl Iterator<Item = &Arriving> {
        self.arriving.values().filter(move |arriving| {
            let id = arriving.message.id;
            queue.entry(id).is_none() && self.logged.contains(id, queue.id())
        })
    }

    /// The number of routes in the journal that have no queue entry yet, including those to deleted queues.
    pub(super) fn arriving_routes(&self) -> usize {
        let is_on = |queue: QueueId, id: MessageId| {
            let deleted = || self.deleted_queues.get(&queue).map(|queue| &**queue);
            let queue = self.queues.get(queue).or_else(deleted);
            queue.is_some_and(|queue| queue.entry(id).is_some())
        };
        let missing = |id: &MessageId| {
            self.logged
                .queues(*id)
                .filter(|it| !is_on(*it, *id))
                .count()
        };
        self.arriving.keys().map(missing).sum()
    }
}
