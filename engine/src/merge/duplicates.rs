// SPDX-License-Identifier: Apache-2.0
//! Decides which merged messages a producer has sent to both brokers. `ha/PROTOCOL.md`, M4.
//!
//! In a cluster, the target may know a duplicate id without having the message: it has forwarded the message, or a scale-down has
//! brought only the id. So the source names the messages that it has got from another broker, and those are never skipped.

use hind_model::id::QueueId;
use hind_model::message::Message;

use super::target::MergeTarget;
use crate::journal::record::MessageRecord;
use crate::queue::admission::Exclusion;
use crate::routing::named::reaches;
use crate::settings::store_and_forward::is_store_and_forward;
use crate::state::State;
use crate::state::bridge_id_cache::is_bridge_cache;
use crate::store::duplicate_id::{address_of, duplicate_id};

/// Whether another broker has sent the source a message since the split.
pub(super) fn has_forwarded(state: &State, highest_id: u64) -> bool {
    let mut ids = state.duplicates().iter();
    ids.any(|(cache, sequence, _)| sequence > highest_id && is_bridge_cache(cache))
}

/// Whether a message of the source has a duplicate id that its arrival did not put into the cache.
pub(super) fn is_forwarded(state: &State, record: &MessageRecord) -> bool {
    let message = &*record.message;
    let Some(id) = duplicate_id(message) else {
        return false;
    };
    // A producer's id is stored with that of its message, but a copy for another node or a mirror has a later one.
    let mut queues = (record.routes.iter()).filter_map(|it| state.queues().get(it.queue));
    let is_copy = queues.any(|it| !reaches(state.settings(), message, it.address_name()));
    let sequence = state.duplicates().sequence(address_of(message), &id);
    sequence.is_none_or(|it| it != message.id.0 && !is_copy)
}

impl MergeTarget {
    /// Whether a producer has sent the message here too. An id from before the split is that of a message which the source has
    /// only moved. Merged messages leave no id, because one may come in several items; the source's ids follow them.
    pub(super) fn is_duplicate(&self, state: &State, message: &Message) -> bool {
        let sequence = duplicate_id(message)
            .and_then(|id| state.duplicates().sequence(address_of(message), &id));
        sequence.is_some_and(|it| self.is_new(it))
            && self.forwarded != Some(message.id)
            && !self.has_unmarked_members(state)
    }

    /// Whether the local counterpart of a source's queue is disabled, or filters the message out. It may then lack the local copy.
    pub(super) fn refuses(&self, state: &State, queue: QueueId, message: &Message) -> bool {
        let here = (self.queues.get(&queue)).and_then(|it| state.queues().named(&it.name));
        here.is_some_and(|it| {
            let exclusion = it.exclusion_by_name(message, || None);
            matches!(exclusion, Some(Exclusion::Disabled | Exclusion::Filter))
        })
    }

    /// Without `use-duplicate-detection`, the source cannot tell a member's message from a producer's.
    fn has_unmarked_members(&self, state: &State) -> bool {
        let (settings, mut queues) = (state.settings(), self.queues.values());
        let mut connections = settings.cluster.connections.iter();
        connections.any(|it| !it.use_duplicate_detection)
            && queues.any(|it| is_store_and_forward(settings, &it.name))
    }
}
