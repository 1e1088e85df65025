// SPDX-License-Identifier: Apache-2.0
//! Exclusive queues: one consumer receives all messages until it closes (manual, chapter Exclusive Queues).

use hind_model::id::MessageId;

use super::Queue;
use crate::consumer_key::ConsumerKey;

impl Queue {
    /// The consumer that receives all messages, if there is one.
    pub fn exclusive_consumer(&self) -> Option<ConsumerKey> {
        self.exclusive
    }

    /// The exclusive consumer and its next message, if it can take one now.
    pub(super) fn next_of_exclusive(
        &mut self,
        key: ConsumerKey,
        unsettled_max: usize,
        budget: &mut usize,
    ) -> Option<(ConsumerKey, MessageId)> {
        let consumer = self.consumers.get(&key)?;
        if !consumer.can_receive() || consumer.unsettled.len() >= unsettled_max {
            return None;
        }
        Some((key, self.next_for(key, budget)?))
    }

    /// Whether this consumer may receive messages: no other consumer is the exclusive one.
    pub(super) fn is_served(&self, key: &ConsumerKey) -> bool {
        self.exclusive.is_none_or(|exclusive| exclusive == *key)
    }
}
