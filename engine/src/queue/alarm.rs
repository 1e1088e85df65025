// SPDX-License-Identifier: Apache-2.0
//! The times at which the engine must release a queue's messages.

use hind_model::id::MessageId;
use hind_model::time::{Instant, Now};

use super::{Place, Queue};
use crate::wall_time::WallTime;

/// The most redelivery delays of a queue that the monotonic clock times. Further ones end by their stored delivery time alone.
const REDELIVERIES_MAX: usize = 10_000;

/// The timers of a queue, one for each clock.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Alarm {
    /// The next delivery time that a message carries, in ms since 1970.
    pub scheduled: Option<u64>,
    /// The next end of a redelivery delay or of `delay-before-dispatch`.
    pub delay: Option<Instant>,
}

impl Queue {
    /// When the next scheduled message is due, in memory or in a page; ms since 1970.
    pub(super) fn next_scheduled(&self) -> Option<u64> {
        if self.is_rescheduling() {
            return Some(0);
        }
        let in_memory = self.scheduled.first().map(|(at, _)| *at);
        in_memory.into_iter().chain(self.cursor.next_due()).min()
    }

    /// Brings its timers up to date. Returns the former and the new ones, if they differ.
    pub(crate) fn update_alarm(&mut self) -> Option<(Alarm, Alarm)> {
        if self.scheduled.is_empty() {
            self.redeliveries.clear();
        }
        let redelivery = self.redeliveries.keys().next().map(|it| it.0);
        let next = Alarm {
            scheduled: self.next_scheduled(),
            delay: redelivery
                .into_iter()
                .chain(self.dispatch_delay.until)
                .min(),
        };
        (next != self.alarm).then(|| (std::mem::replace(&mut self.alarm, next), next))
    }

    /// Cancels its timers, and returns them.
    pub(crate) fn cancel_alarm(&mut self) -> Alarm {
        std::mem::take(&mut self.alarm)
    }

    /// Lets the present schedule of a message end at `end` even if the wall clock is set back.
    pub(crate) fn limit_delay(&mut self, id: MessageId, end: Instant) {
        if let Some(entry) = self.entries.get(id)
            && entry.scheduled != 0
            && self.redeliveries.len() < REDELIVERIES_MAX
        {
            self.redeliveries.insert((end, id), entry.scheduled);
        }
    }

    /// Ends at most `limit` delays that have passed, and returns their number.
    pub(crate) fn end_delays(&mut self, now: Now, limit: usize) -> usize {
        self.expire_dispatch_delay(now.monotonic);
        let (wall, mut ended) = (WallTime::of(now), 0);
        while ended < limit
            && let Some(first) = self
                .redeliveries
                .first_entry()
                .filter(|it| it.key().0 <= now.monotonic)
        {
            let (id, at) = (first.key().1, first.remove());
            if self
                .entries
                .get(id)
                .is_some_and(|it| it.place == Place::Scheduled && it.scheduled == at)
            {
                self.hold(id);
                self.set_delivery_time(id, at.min(wall.stamp()));
                self.release(id, wall);
            }
            ended += 1;
        }
        ended
    }
}
