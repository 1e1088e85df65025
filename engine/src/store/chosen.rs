// SPDX-License-Identifier: Apache-2.0
//! The queues of this node that were chosen for a message.

use hind_model::id::{AddressId, QueueId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::Store;
use crate::queue::Queue;
use crate::state::Queues;

/// The queues that a sender or an event names.
pub(crate) type Named = SmallVec<[QueueId; 4]>;

/// The queues selected for a message, before those of paging addresses are split off.
#[derive(Debug, Default)]
pub(crate) struct Chosen {
    /// Queues for which the message is journalled.
    pub logged: SmallVec<[QueueId; 1]>,
    /// Queues for which it is kept in memory only.
    pub volatile: SmallVec<[QueueId; 1]>,
    /// The distinct addresses of these queues.
    pub addresses: SmallVec<[AddressId; 2]>,

    /// Those of the queues, sorted, on which a mirror's source has acknowledged the message already. Only further mirrors hear of them.
    pub settled: Option<Box<[QueueId]>>,
}

impl Chosen {
    /// Adds a queue.
    pub fn add(&mut self, queue: &Queue, message: &Message) {
        self.push(queue.id(), queue.address_id(), queue.logs(message));
    }

    /// Adds a queue of `address`, for which the message is journalled or not.
    pub fn push(&mut self, queue: QueueId, address: AddressId, is_logged: bool) {
        match is_logged {
            true => self.logged.push(queue),
            false => self.volatile.push(queue),
        }
        if !self.addresses.contains(&address) {
            self.addresses.push(address);
        }
    }

    /// Removes the queues in `unwanted`, which is sorted.
    pub fn remove(&mut self, unwanted: &[QueueId], queues: &Queues) {
        self.logged.retain(|id| unwanted.binary_search(id).is_err());
        self.volatile
            .retain(|id| unwanted.binary_search(id).is_err());
        let left = self.logged.iter().chain(&self.volatile);
        let left = left.filter_map(|id| queues.get(*id));
        self.addresses
            .retain(|address| left.clone().any(|it| it.address_id() == *address));
    }

    /// Replaces the queues of arriving MQTT sessions by their staging queues, which have the same addresses.
    #[inline]
    pub(super) fn stage(&mut self, store: &Store) {
        if !store.staging().is_empty() {
            for id in self.logged.iter_mut().chain(&mut self.volatile) {
                let staging = store.staging().get(id).and_then(|it| store.queue(*it));
                *id = staging.map_or(*id, Queue::id);
            }
        }
    }

    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = QueueId> {
        self.logged.iter().chain(&self.volatile).copied()
    }

    pub fn len(&self) -> usize {
        self.logged.len() + self.volatile.len()
    }

    /// Whether no queue was selected.
    pub fn is_empty(&self) -> bool {
        self.logged.is_empty() && self.volatile.is_empty()
    }
}
