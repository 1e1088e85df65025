// SPDX-License-Identifier: Apache-2.0
//! The record of a drained queue. FORMAT.md, "Drained queues".

use std::sync::Arc;

use hind_model::id::{QueueId, SettingId};

use crate::journal::layout::{Reader, Sink};

/// The queue of a shared subscription that this node has deleted while the subscription continued on another node.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DrainedRecord {
    /// From the same sequence as the ids of settings, so it orders the deletions.
    pub id: SettingId,
    /// The id by which forwarded messages name the queue.
    pub queue: QueueId,
    /// The queue's name.
    pub name: Arc<str>,
    /// The queue's address.
    pub address: Arc<str>,
}

impl DrainedRecord {
    pub(super) fn encode(&self, out: &mut impl Sink) {
        out.u64s([self.id.0, self.queue.0]);
        out.text(&self.name);
        out.text(&self.address);
    }

    pub(super) fn decode(mut from: Reader<'_>) -> Option<Self> {
        let record = Self {
            id: SettingId(from.u64()?),
            queue: QueueId(from.u64()?),
            name: from.shared_text()?,
            address: from.shared_text()?,
        };
        from.end()?;
        Some(record)
    }
}
