// SPDX-License-Identifier: Apache-2.0
//! One consumer receives all messages until it closes: because the queue is exclusive (manual, chapter Exclusive Queues), or
//! because the consumer has requested it, as in ActiveMQ Classic.

use std::cmp::Reverse;

use hind_model::id::MessageId;

use super::Queue;
use crate::keys::ConsumerKey;

impl Queue {
    /// The consumer that receives all messages, if there is one.
    pub fn exclusive_consumer(&self) -> Option<ConsumerKey> {
        self.exclusive
    }

    /// Records a consumer's request for all messages. It replaces an earlier request only with a higher priority.
    pub(crate) fn request_exclusive(&mut self, key: ConsumerKey) {
        let Some(consumer) = self.consumers.get_mut(&key) else {
            return;
        };
        consumer.is_exclusive = true;
        let priority = consumer.priority;
        let current = self.exclusive.and_then(|key| self.consumers.get(&key));
        if current.is_none_or(|current| !current.is_exclusive || current.priority < priority) {
            self.exclusive = Some(key);
            // The groups of other consumers would never be delivered.
            self.reset_groups();
        }
    }

    /// Replaces the exclusive consumer by the oldest with the highest priority that has requested it, if there is one.
    pub(super) fn choose_exclusive(&mut self) {
        let requesting = self.consumers.iter().filter(|(_, it)| it.is_exclusive);
        let first = requesting.min_by_key(|(_, it)| (Reverse(it.priority), it.opened_at));
        self.exclusive = first.map(|(key, _)| *key);
    }

    /// After a change of options: in a queue that is not exclusive, only a consumer's own request counts.
    pub(super) fn end_exclusive_option(&mut self) {
        let has_requested = |key: &_| self.consumers.get(key).is_some_and(|it| it.is_exclusive);
        self.exclusive =
            (self.exclusive).filter(|key| self.options.exclusive || has_requested(key));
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
