// SPDX-License-Identifier: Apache-2.0
//! Queues that deliver nothing yet: not before there are enough consumers (`consumers-before-dispatch`) or they have been
//! waited for long enough (`delay-before-dispatch`), and not before what was delivered is settled, where groups are given
//! out anew (`group-rebalance-pause-dispatch`).

use super::Queue;

/// How long a queue goes on waiting. Whether it does is in [`Pauses`](super::pause::Pauses).
#[derive(Debug, Default)]
pub(super) struct DispatchDelay {
    /// It waits for more consumers no longer than this, ms since 1970.
    pub until: Option<u64>,
    /// That time has come.
    is_over: bool,
}

impl Queue {
    /// When the next scheduled message is due, in memory or in a page, or the wait for consumers is
    /// over; ms since 1970.
    pub(crate) fn next_scheduled(&self) -> Option<u64> {
        let in_memory = self.scheduled.first().map(|(at, _)| *at);
        let times = in_memory.into_iter().chain(self.cursor.next_due());
        times.chain(self.muster.until).min()
    }

    /// A consumer has come: the time until which the others are waited for begins with the first.
    pub(crate) fn await_others(&mut self, wall: u64) {
        if let Some(delay) = self.options.delay_before_dispatch
            && self.pauses.muster
            && self.muster.until.is_none()
            && !self.muster.is_over
        {
            let delay = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
            self.muster.until = Some(wall.saturating_add(delay));
        }
    }

    /// From now on nothing is delivered until there are enough consumers, and nothing is with any of them.
    pub(super) fn muster_anew(&mut self) {
        self.pauses.muster = true;
        self.muster = DispatchDelay::default();
    }

    /// Its last consumer has left.
    pub(super) fn disband(&mut self) {
        if self.options.consumers_before_dispatch > 0 {
            self.muster_anew();
        }
    }

    /// A time has come; perhaps that until which it waits.
    pub(super) fn end_muster(&mut self, wall: u64) {
        if self.muster.until.is_some_and(|until| until <= wall) {
            self.muster.until = None;
            self.muster.is_over = true;
        }
    }

    /// Whether it may deliver, now that something may have changed.
    pub(super) fn may_go_on(&mut self) -> bool {
        if self.pauses.muster {
            let enough = self.consumers.len() >= self.options.consumers_before_dispatch as usize;
            let mut consumers = self.consumers.values();
            let is_settled = consumers.all(|consumer| consumer.unsettled.is_empty());
            if is_settled && (enough || self.muster.is_over) {
                self.pauses.muster = false;
                self.muster = DispatchDelay::default();
            }
        }
        !self.is_still()
    }
}
