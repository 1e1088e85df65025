// SPDX-License-Identifier: Apache-2.0
//! The durable queues that each journal message is still on.

use hind_model::id::{MessageId, QueueId};

use crate::id_map::IdMap;
use crate::journal::record::Route;

/// The queues of each live journal message.
///
/// *Invariants*: a message is in at most one of the maps; no set of queues is empty.
#[derive(Debug, Default)]
pub(super) struct Logged {
    /// Messages that were routed to one queue. Most are, and they need no set.
    single: IdMap<MessageId, QueueId>,
    shared: IdMap<MessageId, IdMap<QueueId, ()>>,
}

impl Logged {
    /// The number of messages.
    pub fn len(&self) -> usize {
        self.single.len() + self.shared.len()
    }

    /// The number of queue entries of all messages.
    pub fn entries(&self) -> usize {
        self.single.len() + self.shared.values().map(IdMap::len).sum::<usize>()
    }

    pub fn ids(&self) -> impl Iterator<Item = MessageId> {
        self.single.keys().chain(self.shared.keys())
    }

    pub fn queues(&self, message: MessageId) -> impl Iterator<Item = QueueId> + Clone {
        let shared = self.shared.get(message).into_iter().flat_map(IdMap::keys);
        self.single.get(message).copied().into_iter().chain(shared)
    }

    pub fn contains(&self, message: MessageId, queue: QueueId) -> bool {
        let shared = self.shared.get(message);
        self.single.get(message) == Some(&queue) || shared.is_some_and(|it| it.contains_key(queue))
    }

    /// Replaces the queues of a message.
    pub fn set(&mut self, message: MessageId, routes: &[Route]) {
        if !self.shared.is_empty() {
            self.shared.remove(message);
        }
        if let [only] = routes {
            self.single.insert(message, only.queue);
            return;
        }
        self.single.remove(message);
        let mut queues = IdMap::default();
        for route in routes {
            queues.insert(route.queue, ());
        }
        if !queues.is_empty() {
            self.shared.insert(message, queues);
        }
    }

    /// Removes a message from one queue, and returns whether that was its last.
    pub fn remove(&mut self, message: MessageId, queue: QueueId) -> bool {
        if self.single.get(message) == Some(&queue) {
            return self.single.remove(message).is_some();
        }
        let Some(queues) = self.shared.get_mut(message) else {
            return false;
        };
        queues.remove(queue);
        queues.is_empty() && self.shared.remove(message).is_some()
    }
}
