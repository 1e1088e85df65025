// SPDX-License-Identifier: Apache-2.0
//! Paused queues and addresses. They deliver nothing, but still accept messages and settlements.

use super::Queue;

/// The reasons that suspend dispatch, apart from a persisted pause.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct Pauses {
    /// An operator has paused the queue until the broker stops.
    pub queue: bool,
    /// An operator has paused its address, persistently or not.
    pub address: bool,
    /// The site is handing over, or the other site of its mirror is exclusive.
    pub site: bool,
    /// A purge is in progress.
    pub purge: bool,
    /// How many jobs are returning messages to the queue.
    pub returning: u32,
    /// The queue waits for consumers, or for a group rebalance.
    pub dispatch_delay: bool,
}

impl Queue {
    /// Whether an operator has paused it or its address.
    pub fn is_paused(&self) -> bool {
        self.record.paused || self.pauses.queue || self.pauses.address
    }

    /// Whether dispatch is suspended for any reason.
    pub(crate) fn is_suspended(&self) -> bool {
        match self.is_handed_over {
            true => self.pauses.purge || self.pauses.returning > 0,
            false => {
                self.record.paused || self.pauses != Pauses::default() || self.is_rescheduling()
            }
        }
    }

    /// Suspends dispatch until [`Queue::end_pause`] or a restart.
    pub(crate) fn pause(&mut self) {
        self.pauses.queue = true;
    }

    /// Undoes [`Queue::pause`].
    pub(crate) fn end_pause(&mut self) {
        self.pauses.queue = false;
    }

    /// Records whether its address is paused.
    pub(crate) fn follow_address_pause(&mut self, is_paused: bool) {
        self.pauses.address = is_paused;
    }

    /// Records whether its site is paused.
    pub(crate) fn follow_site_pause(&mut self, is_paused: bool) {
        self.pauses.site = is_paused;
    }

    /// Suspends dispatch while a job returns messages, so that they keep their order.
    pub(crate) fn begin_returning(&mut self) {
        self.pauses.returning += 1;
    }

    /// Undoes [`Queue::begin_returning`].
    pub(crate) fn end_returning(&mut self) {
        self.pauses.returning -= 1;
    }
}
