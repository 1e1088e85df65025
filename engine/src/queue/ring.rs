// SPDX-License-Identifier: Apache-2.0
//! Ring queues: above `ring-size`, the message at the head is removed (manual, chapter Ring Queue). Delivering,
//! scheduled and paged messages do not count until they are ready.
//!
//! Mirrored sites can have their messages in different orders. They remove the one with the lowest [`Rank`] instead.

use hind_model::id::MessageId;
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::Rank;

use super::standby::Standby;
use super::{Place, Queue};

/// The time and the node of a rank, and its message.
type Key = (u64, u32, MessageId);

/// The ranked messages of each priority. Some may no longer be ready.
#[derive(Debug, Default)]
pub(super) struct RingRanks([OrderedSet<Key>; 10]);

impl RingRanks {
    pub fn remove(&mut self, message: &Message) {
        if let Some(key) = key_of(message) {
            self.0[usize::from(message.priority)].remove(&key);
        }
    }

    fn newest(&self) -> Option<MessageId> {
        self.0
            .iter()
            .filter_map(OrderedSet::last)
            .max()
            .map(|it| it.2)
    }
}

fn key_of(message: &Message) -> Option<Key> {
    Rank::of(&message.properties).map(|it| (it.time, it.node, message.id))
}

impl Queue {
    /// Holds the surplus messages for the engine to remove. A queue that was longer when its size was lowered does not
    /// shrink at once, but does not grow either.
    pub(super) fn take_surplus(&mut self, standby: Option<&Standby>, gone: &mut Vec<MessageId>) {
        let Some(size) = self.options.ring_size else {
            return;
        };
        let size = usize::try_from(size).unwrap_or(usize::MAX);
        // The site that acts on the newest message displaces the others.
        if let Some(standby) = standby
            && let Some(last) = self.entries.last()
        {
            let ranks = self
                .ring_ranks
                .as_ref()
                .filter(|_| key_of(&last.message).is_some());
            let newest = ranks.and_then(|it| self.entries.get(it.newest()?));
            if standby.includes(&newest.unwrap_or(last).message) {
                // The surplus goes when the standby ends.
                let allowed = newest.map_or(usize::MAX, |_| self.ring_len);
                self.ring_len = self.ready.len().min(allowed);
                return;
            }
        }
        while self.ready.len() > size.max(self.ring_len)
            && let Some(head) = self.ready.first()
        {
            let id = self.take_lowest_rank(head).unwrap_or(head);
            self.hold(id);
            gone.push(id);
        }
        self.record_ring_len();
    }

    /// Records a message that has become ready.
    pub(super) fn track_ring_rank(&mut self, id: MessageId) {
        if let Some(entry) = self.entries.get(id)
            && let Some(key) = key_of(&entry.message)
        {
            self.ring_ranks.get_or_insert_default().0[usize::from(entry.message.priority)]
                .insert(key);
        }
    }

    /// The ready message with the head's priority and the lowest rank; `None` if the head has no rank.
    fn take_lowest_rank(&mut self, head: MessageId) -> Option<MessageId> {
        let ranks = self.ring_ranks.as_mut()?;
        let head = &self.entries.get(head)?.message;
        let ranks = &mut ranks.0[usize::from(head.priority)];
        if !ranks.contains(&key_of(head)?) {
            return None;
        }
        std::iter::from_fn(|| ranks.pop_first().map(|it| it.2)).find(|id| {
            self.entries
                .get(*id)
                .is_some_and(|it| it.place == Place::Ready)
        })
    }

    /// Records the current length, which the queue may keep whatever its `ring-size`.
    pub(crate) fn record_ring_len(&mut self) {
        self.ring_len = self.ready.len();
    }
}
