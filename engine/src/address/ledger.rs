// SPDX-License-Identifier: Apache-2.0
//! Memory accounting of messages, by address and in total.

use hind_model::message::Message;

/// The number and size of a set of messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Ledger {
    /// The number of messages.
    pub messages: u64,
    /// Their size in bytes.
    pub bytes: u64,
}

impl Ledger {
    pub(crate) fn add(&mut self, bytes: u64) {
        self.messages += 1;
        self.bytes += bytes;
    }

    pub(crate) fn subtract(&mut self, bytes: u64) {
        self.messages -= 1;
        self.bytes -= bytes;
    }
}

/// The memory of a message beyond its own bytes, as `conformance/scripts/growth.py` measures it: its envelope, its queue entry and
/// its entries in the journal's indexes.
pub(crate) const OVERHEAD: u64 = 352;

/// The memory charged for a message, in bytes.
pub fn weight(message: &Message) -> u64 {
    message.size() + OVERHEAD
}
