// SPDX-License-Identifier: Apache-2.0
//! Queues and addresses that deliver nothing until an operator lets them go on. Messages still come in, and what
//! consumers have they may settle.

use super::Queue;

/// What keeps a queue from delivering, beside what the log says of it.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub(crate) struct Pauses {
    /// An operator, until the broker ends.
    pub queue: bool,
    /// The same of its address, for however long.
    pub address: bool,
    /// It is being emptied.
    pub purge: bool,
    /// It waits for consumers.
    pub muster: bool,
}

impl Queue {
    /// Whether an operator has paused it or its address.
    pub fn is_paused(&self) -> bool {
        self.record.paused || self.pauses.queue || self.pauses.address
    }

    /// Whether nothing may be delivered now.
    pub(crate) fn is_still(&self) -> bool {
        self.record.paused || self.pauses != Pauses::default()
    }
}
