// SPDX-License-Identifier: Apache-2.0
//! Timers for the scheduled messages of queues.

use hind_model::id::QueueId;
use hind_model::time::Now;

use super::Context;

/// How many scheduled messages of one queue are made ready in one go.
const SCHEDULE_PORTION: usize = 4_096;

impl Context {
    /// When the next scheduled message is due, in ms since 1970.
    pub(crate) fn next_alarm(&self) -> Option<u64> {
        self.alarms.first().map(|(at, _)| *at)
    }

    /// Looks at the queue again when its next scheduled message is due.
    pub(crate) fn set_alarm(&mut self, id: QueueId) {
        let Some(queue) = self.state.queues.get_mut(id) else {
            return;
        };
        let next = queue.next_scheduled();
        if next == queue.alarm {
            return;
        }
        if let Some(at) = std::mem::replace(&mut queue.alarm, next) {
            self.alarms.remove(&(at, id));
        }
        self.alarms.extend(next.map(|at| (at, id)));
    }

    /// The queue is about to go: nothing is due on it any more.
    pub(crate) fn clear_alarm(&mut self, id: QueueId) {
        let queue = self.state.queues.get_mut(id);
        if let Some(at) = queue.and_then(|queue| queue.alarm.take()) {
            self.alarms.remove(&(at, id));
        }
    }

    /// How many queues wait for a time.
    pub(crate) fn alarm_count(&self) -> usize {
        self.alarms.len()
    }

    /// Lets scheduled messages whose time has come be delivered, a portion of each queue; the next is due at once.
    pub(crate) fn release_scheduled(&mut self, now: Now) {
        let due = self.alarms.range(..=(now.wall, QueueId(u64::MAX)));
        let queues: Vec<QueueId> = due.map(|(_, queue)| *queue).collect();
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(id) {
                queue.release_due(now.wall, SCHEDULE_PORTION);
            }
            self.mark_dirty(id);
            self.set_alarm(id);
        }
    }
}
