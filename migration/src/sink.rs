// SPDX-License-Identifier: Apache-2.0
//! The receiver of an import's result.

use std::io;

use hind_engine::journal::record::{AddressRecord, MessageRecord, Record};
use hind_model::id::LargeId;

/// How much of Artemis's data has been read.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Progress {
    /// Bytes read so far.
    pub done: u64,
    /// Bytes to read in all.
    pub total: u64,
}

/// Stores what an import produces. Each method fails if that cannot be stored, which ends the import.
///
/// Addresses and queues come first. A queue's messages come in the order of their delivery: those for the journal, then the paged
/// ones. The last record is an `IdCounter` above every id.
pub trait Sink {
    /// A record for the journal.
    fn record(&mut self, record: Record) -> io::Result<()>;

    /// A message that stays paged, with the queues of `address` that it is still on. All those of one address come in one run.
    fn paged(&mut self, address: &AddressRecord, message: MessageRecord) -> io::Result<()>;

    /// The next part of a large body. One body is complete before another begins, and before the message that names it.
    fn large_part(&mut self, body: LargeId, part: &[u8], is_last: bool) -> io::Result<()>;

    /// Called at least once for each file.
    fn progress(&mut self, progress: Progress);

    /// Called before the import fails at a record whose layout this release does not know, and which is so probably intact.
    #[doc(hidden)]
    fn stop_at_unknown_layout(&mut self) {}
}
