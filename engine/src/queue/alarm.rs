// SPDX-License-Identifier: Apache-2.0
//! The time at which the engine must release a queue's next scheduled message.

use super::Queue;

impl Queue {
    /// Sets its timer to the next scheduled message. Returns the former and the new time, if they differ.
    pub(crate) fn update_alarm(&mut self) -> Option<(Option<u64>, Option<u64>)> {
        let next = self.next_scheduled();
        (next != self.alarm).then(|| (std::mem::replace(&mut self.alarm, next), next))
    }

    /// Cancels its timer, and returns the time that it was set to.
    pub(crate) fn cancel_alarm(&mut self) -> Option<u64> {
        self.alarm.take()
    }
}
