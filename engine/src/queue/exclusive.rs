// SPDX-License-Identifier: Apache-2.0
//! Exclusive queues: one consumer is given everything for as long as it stays (manual, chapter Exclusive Queues).

use hind_model::id::MessageId;

use super::Queue;
use crate::consumer_key::ConsumerKey;

impl Queue {
    /// The consumer that is given everything, if there is one.
    pub fn exclusive_consumer(&self) -> Option<ConsumerKey> {
        self.exclusive
    }

    /// The same consumer, with what it takes next, if it takes anything now.
    pub(super) fn next_of_exclusive(
        &mut self,
        key: ConsumerKey,
        unsettled_max: usize,
        looks: &mut usize,
    ) -> Option<(ConsumerKey, MessageId)> {
        let consumer = self.consumers.get(&key)?;
        if !consumer.is_hungry() || consumer.unsettled.len() >= unsettled_max {
            return None;
        }
        Some((key, self.next_for(key, looks)?))
    }

    /// Whether this consumer may be given anything, as long as another one has not all of it.
    pub(super) fn is_served(&self, key: &ConsumerKey) -> bool {
        self.exclusive.is_none_or(|exclusive| exclusive == *key)
    }
}
