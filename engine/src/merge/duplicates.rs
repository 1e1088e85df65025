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
use crate::settings::store_and_forward::{KEPT, is_store_and_forward};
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
    /// The local id of the message, if a producer has sent it here too. An id from before the split is that of a message which the
    /// source has only moved. Merged messages leave no id, because one may come in several items; the source's ids follow them.
    pub(super) fn local_copy(&self, state: &State, message: &Message) -> Option<u64> {
        let id = duplicate_id(message)?;
        let copy = state.duplicates().sequence(address_of(message), &id)?;
        let counts = self.forwarded != Some(message.id) && !self.has_unmarked_members(state);
        (counts && self.is_new(copy)).then_some(copy)
    }

    /// Whether a queue of the source needs no second copy of a message. The cache has the id even if no queue took the local
    /// copy, so the local queue must have accepted such messages ever since.
    pub(super) fn has_got(
        &self,
        state: &State,
        queue: QueueId,
        message: &Message,
        copy: u64,
    ) -> bool {
        let Some(record) = self.queues.get(&queue) else {
            return true;
        };
        // The local copy was routed to the other nodes, and kept for unknown subscriptions, like the source's.
        if is_store_and_forward(state.settings(), &record.name) || *record.name == *KEPT {
            return true;
        }
        state.queues().named(&record.name).is_some_and(|it| {
            let exclusion = it.exclusion_by_name(message, || None);
            state.queues().is_unchanged_since(it.id(), copy)
                && !matches!(exclusion, Some(Exclusion::Disabled | Exclusion::Filter))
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
