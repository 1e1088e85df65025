// SPDX-License-Identifier: Apache-2.0
//! Timers for the scheduled messages of queues.

use hind_model::id::QueueId;
use hind_model::time::Now;

use super::Store;
use crate::queue::Queue;

/// The maximum number of scheduled messages that are released at a time.
const SCHEDULE_PORTION: usize = 4_096;

impl Store {
    /// When the next scheduled message is due, in ms since 1970.
    pub(crate) fn next_alarm(&self) -> Option<u64> {
        self.alarms.first().map(|(at, _)| *at)
    }

    /// Ends the hand-over of a queue, whose remaining messages keep their schedules. The queue's timer continues that work.
    pub(crate) fn end_hand_over(&mut self, id: QueueId, wall: u64) {
        let (last, portion) = (self.last_id(), SCHEDULE_PORTION.min(self.portion()));
        if let Some(queue) = self.queue_mut(id) {
            queue.end_hand_over(last);
            let examined = queue.reschedule(wall, portion);
            self.spend_each(examined);
        }
        self.set_alarm(id);
    }

    /// Sets the queue's timer to its next scheduled message.
    pub(crate) fn set_alarm(&mut self, id: QueueId) {
        let Some((former, next)) = self.state.queues.get_mut(id).and_then(Queue::update_alarm)
        else {
            return;
        };
        if let Some(at) = former {
            self.alarms.remove(&(at, id));
        }
        self.alarms.extend(next.map(|at| (at, id)));
    }

    /// Cancels the timer of a queue that is about to be deleted.
    pub(crate) fn clear_alarm(&mut self, id: QueueId) {
        let queue = self.state.queues.get_mut(id);
        if let Some(at) = queue.and_then(Queue::cancel_alarm) {
            self.alarms.remove(&(at, id));
        }
    }

    /// The number of queues that have a timer.
    pub(crate) fn alarm_count(&self) -> usize {
        self.alarms.len()
    }

    /// Makes due scheduled messages deliverable. If the work budget ends first, the timer fires again at once.
    pub(crate) fn release_scheduled(&mut self, now: Now) {
        let portion = SCHEDULE_PORTION.min(self.state.work.portion());
        let due = self.alarms.range(..=(now.wall, QueueId(u64::MAX)));
        let queues: Vec<QueueId> = due.map(|(_, queue)| *queue).take(portion).collect();
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(id) {
                let examined = queue.reschedule(now.wall, portion);
                let released = queue.release_due(now.wall, portion);
                self.state.work.spend_each(1 + examined + 2 * released);
            }
            self.mark_dirty(id);
            self.set_alarm(id);
            if self.is_exhausted() {
                return;
            }
        }
    }
}
