// SPDX-License-Identifier: Apache-2.0
//! What one call of the engine may touch besides the engine itself.

use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::time::Now;
use smallvec::SmallVec;

use crate::notice::Notice;
use crate::storage::Storage;
use crate::storage::record::Record;

/// What a step of the engine may touch besides itself: the time, the storage (owned by the node, so that live operation,
/// recovery and a standby change durable state in one place), and where to put consequences.
#[derive(Debug)]
pub struct Turn<'a> {
    /// When this happens.
    pub now: Now,
    /// Where records go.
    pub storage: &'a mut Storage,
    /// What clients are told.
    pub events: &'a mut Vec<(ConnectionId, Event)>,
    /// What the log is told.
    pub notices: &'a mut Vec<Notice>,
}

/// Records that become durable together; almost always one or two.
pub(crate) type Unit = SmallVec<[Record; 2]>;
