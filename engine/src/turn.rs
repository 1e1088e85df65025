// SPDX-License-Identifier: Apache-2.0
//! The per-call context of the engine: time, storage and output buffers.

use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::time::Now;
use smallvec::SmallVec;

use crate::journal::Storage;
use crate::journal::record::Record;
use crate::notice::Notice;
use crate::wall_time::WallTime;

/// The context of one call of the engine: the time, the storage and the output buffers. The node owns the storage, so that
/// normal operation, recovery and a backup change durable state in one place.
#[derive(Debug)]
pub struct Turn<'a> {
    /// The time of this turn.
    pub now: Now,
    /// The journal, to which the engine appends records.
    pub storage: &'a mut Storage,
    /// Output: replies and deliveries for clients.
    pub events: &'a mut Vec<(ConnectionId, Event)>,
    /// Output: log events for the host to format.
    pub notices: &'a mut Vec<Notice>,
}

impl Turn<'_> {
    pub(crate) const fn wall(&self) -> WallTime {
        WallTime::of(self.now)
    }
}

/// Records that become durable atomically; almost always one or two.
pub(crate) type Unit = SmallVec<[Record; 2]>;
