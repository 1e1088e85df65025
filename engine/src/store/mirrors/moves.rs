// SPDX-License-Identifier: Apache-2.0
//! The removals that a synchronous mirror is told of only when another node has the message.
//!
//! A message that is redistributed, or dead-lettered to another node, leaves its queue here before that node's target has it. If
//! this node's target removed it at once, the loss of the site would lose a confirmed message. After a restart, a comparison
//! makes up for the removals that were waiting.

use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::ordered::OrderedMap;

use crate::fate::Fate;
use crate::keys::QueuedMessage;
use crate::state::State;

/// The most removals that wait. The target keeps further messages until a comparison removes them.
const WAITING_MAX: usize = 100_000;

#[derive(Debug)]
pub(in crate::store) struct DeferredRemoval {
    pub of: QueuedMessage,
    pub origin: Arc<str>,
    pub id: u64,
    pub is_durable: bool,
    pub fate: Fate,
}

#[derive(Debug, Default)]
pub(crate) struct Moves {
    /// By the message's copy.
    waiting: OrderedMap<QueuedMessage, DeferredRemoval>,
    /// For a queue and a store-and-forward queue, the last copy that has gone from one to the other.
    last: OrderedMap<(QueueId, QueueId), MessageId>,
}

impl Moves {
    pub(in crate::store) fn defer(&mut self, copy: QueuedMessage, removal: DeferredRemoval) {
        self.last
            .insert((removal.of.queue, copy.queue), copy.message);
        if self.waiting.len() < WAITING_MAX {
            self.waiting.insert(copy, removal);
        }
    }

    /// A message leaves its queue. Returns the removal that has waited for that.
    pub(in crate::store) fn depart(&mut self, copy: QueuedMessage) -> Option<DeferredRemoval> {
        let removal = self.waiting.remove(&copy)?;
        let way = (removal.of.queue, copy.queue);
        if self.last.get(&way) == Some(&copy.message) {
            self.last.remove(&way);
        }
        Some(removal)
    }

    /// Whether the target may rightly have messages that have left this queue.
    pub fn is_under_way(&self, queue: QueueId) -> bool {
        let next = self.last.range((queue, QueueId(0))..).next();
        next.is_some_and(|(way, _)| way.0 == queue)
    }

    /// Forgets the copies that were purged or deleted with their queues.
    pub fn prune(&mut self, state: &State) {
        let before = self.last.len();
        self.last.retain(|way, _| state.message_count(way.1) > 0);
        if self.last.len() < before {
            self.waiting
                .retain(|copy, _| state.message_count(copy.queue) > 0);
        }
    }
}
