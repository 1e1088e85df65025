// SPDX-License-Identifier: Apache-2.0
//! Timers for the scheduled messages of queues.

use hind_model::id::QueueId;
use hind_model::ordered::OrderedSet;
use hind_model::time::{Instant, Now};

use super::Store;
use crate::queue::Queue;
use crate::queue::alarm::Alarm;
use crate::wall_time::WallTime;

/// The maximum number of scheduled messages that are released at a time.
const SCHEDULE_PORTION: usize = 4_096;

/// The [`Alarm`] of each queue, earliest first.
#[derive(Debug, Default)]
pub(super) struct Alarms {
    scheduled: OrderedSet<(u64, QueueId)>,
    delays: OrderedSet<(Instant, QueueId)>,
}

impl Alarms {
    fn replace(&mut self, id: QueueId, former: Alarm, next: Alarm) {
        if let Some(at) = former.scheduled {
            self.scheduled.remove(&(at, id));
        }
        if let Some(at) = former.delay {
            self.delays.remove(&(at, id));
        }
        self.scheduled.extend(next.scheduled.map(|at| (at, id)));
        self.delays.extend(next.delay.map(|at| (at, id)));
    }

    fn due(&self, now: Now) -> impl Iterator<Item = QueueId> {
        let last = QueueId(u64::MAX);
        let scheduled = self
            .scheduled
            .range(..=(WallTime::of(now).stamp(), last))
            .map(|it| it.1);
        scheduled.chain(self.delays.range(..=(now.monotonic, last)).map(|it| it.1))
    }
}

impl Store {
    /// When the next scheduled message is due, or the next delay ends.
    pub(crate) fn next_alarm(&self, now: Now) -> Option<Instant> {
        let scheduled = self.alarms.scheduled.first().map(|it| now.at_wall(it.0));
        scheduled
            .into_iter()
            .chain(self.alarms.delays.first().map(|it| it.0))
            .min()
    }

    /// Ends the hand-over of a queue, whose remaining messages keep their schedules. The queue's timer continues that work.
    pub(crate) fn end_hand_over(&mut self, id: QueueId, wall: WallTime) {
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
        self.alarms.replace(id, former, next);
    }

    /// Cancels the timer of a queue that is about to be deleted.
    pub(crate) fn clear_alarm(&mut self, id: QueueId) {
        let queue = self.state.queues.get_mut(id);
        if let Some(former) = queue.map(Queue::cancel_alarm) {
            self.alarms.replace(id, former, Alarm::default());
        }
    }

    /// The number of queues that have a timer.
    pub(crate) fn alarm_count(&self) -> usize {
        let ids = self.alarms.scheduled.iter().map(|it| it.1);
        OrderedSet::from_iter(ids.chain(self.alarms.delays.iter().map(|it| it.1))).len()
    }

    /// Makes due scheduled messages deliverable. If the work budget ends first, the timer fires again at once.
    pub(crate) fn release_scheduled(&mut self, now: Now) {
        let portion = SCHEDULE_PORTION.min(self.state.work.portion());
        let queues = Vec::from_iter(self.alarms.due(now).take(portion));
        for id in queues {
            if let Some(queue) = self.state.queues.get_mut(id) {
                let examined = queue.reschedule(WallTime::of(now), portion);
                let released =
                    queue.release_due(WallTime::of(now), portion) + queue.end_delays(now, portion);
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
