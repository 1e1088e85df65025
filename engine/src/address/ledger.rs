// SPDX-License-Identifier: Apache-2.0
//! What the messages in memory weigh, by address and in total.

use hind_model::message::Message;

/// Messages in memory, and what they take.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Ledger {
    /// How many messages.
    pub messages: u64,
    /// How many bytes.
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

/// What a message in memory takes beside its own bytes: its envelope, its entry on a queue, in the index of the log and
/// in the index of the journal, as measured (docs/performance.md).
pub(crate) const OVERHEAD: u64 = 352;

/// What a message is charged with, in bytes.
pub fn weight(message: &Message) -> u64 {
    message.size() + OVERHEAD
}
