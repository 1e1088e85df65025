// SPDX-License-Identifier: Apache-2.0
//! Delayed dispatch. A queue delivers nothing until it has `consumers-before-dispatch` consumers or
//! `delay-before-dispatch` has passed. With `group-rebalance-pause-dispatch`, a rebalance also waits until all
//! deliveries are settled.

use hind_model::time::Instant;

use super::Queue;

/// The timer of `delay-before-dispatch`. Whether dispatch is delayed is in [`Pauses`](super::pause::Pauses).
#[derive(Debug, Default)]
pub(super) struct DispatchDelay {
    /// When the queue stops waiting for more consumers.
    pub until: Option<Instant>,
    /// Whether that time has passed.
    is_over: bool,
}

impl Queue {
    /// When the queue stops waiting for more consumers.
    pub(crate) fn dispatch_delay_end(&self) -> Option<Instant> {
        self.dispatch_delay.until
    }

    /// Starts the `delay-before-dispatch` timer if the consumer that was just added is the first.
    pub(crate) fn start_dispatch_delay(&mut self, now: Instant) {
        if let Some(delay) = self.options.delay_before_dispatch
            && self.pauses.dispatch_delay
            && self.dispatch_delay.until.is_none()
            && !self.dispatch_delay.is_over
        {
            self.dispatch_delay.until = Some(now.after(delay));
        }
    }

    /// Suspends dispatch until there are enough consumers and none has an unsettled delivery.
    pub(super) fn restart_dispatch_delay(&mut self) {
        self.pauses.dispatch_delay = true;
        self.dispatch_delay = DispatchDelay::default();
    }

    /// Delays dispatch again after the last consumer has closed.
    pub(super) fn delay_after_last_consumer(&mut self) {
        if self.options.consumers_before_dispatch > 0 {
            self.restart_dispatch_delay();
        }
    }

    /// Stops the timer if it has expired.
    pub(super) fn expire_dispatch_delay(&mut self, now: Instant) {
        if self.dispatch_delay.until.is_some_and(|until| until <= now) {
            self.dispatch_delay.until = None;
            self.dispatch_delay.is_over = true;
        }
    }

    /// Ends the delay if its conditions are met, and returns whether the queue may dispatch.
    #[cold]
    pub(super) fn try_end_dispatch_delay(&mut self) -> bool {
        if self.pauses.dispatch_delay {
            let enough = self.consumers.len() >= self.options.consumers_before_dispatch as usize;
            let mut consumers = self.consumers.values();
            let is_settled = consumers.all(|consumer| consumer.unsettled.is_empty());
            if is_settled && (enough || self.dispatch_delay.is_over) {
                self.pauses.dispatch_delay = false;
                self.dispatch_delay = DispatchDelay::default();
            }
        }
        !self.is_suspended()
    }
}
