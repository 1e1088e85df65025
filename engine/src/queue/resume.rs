// SPDX-License-Identifier: Apache-2.0
//! Deliveries that pass from one consumer to the next of the same [terminus](crate::delivery::terminus).

use hind_model::command::Deliveries;
use hind_model::event::{Delivery, Event};
use hind_model::id::ConnectionId;

use super::consumer::Unsettled;
use super::{Place, Queue};
use crate::keys::ConsumerKey;

impl Queue {
    /// Whether the queue has no consumer, and no terminus whose link may resume.
    pub(crate) fn has_no_consumers(&self) -> bool {
        self.consumers.is_empty() && self.sources == 0
    }

    /// Whether an AMQP link is attached to it that may resume, or was.
    pub(crate) fn has_sources(&self) -> bool {
        self.sources > 0
    }

    /// Takes a consumer's unsettled deliveries, and reserves their messages.
    pub(crate) fn suspend(&mut self, key: ConsumerKey) -> Unsettled {
        let consumer = self.consumers.get_mut(&key);
        let unsettled = consumer.map(|it| std::mem::take(&mut it.unsettled));
        let unsettled = unsettled.unwrap_or_default();
        for id in unsettled.iter() {
            if self
                .entry(id)
                .is_some_and(|it| it.place == Place::Delivering)
            {
                self.reserve(id);
            }
        }
        unsettled
    }

    /// Hands suspended deliveries to a new consumer.
    pub(crate) fn resume(&mut self, key: ConsumerKey, unsettled: Unsettled) {
        unsettled.iter().for_each(|id| self.unreserve(id));
        if let Some(consumer) = self.consumers.get_mut(&key) {
            debug_assert!(consumer.unsettled.is_empty());
            consumer.unsettled = unsettled;
        }
    }

    /// Sends resumed deliveries again. They get new credit before any other message.
    pub(crate) fn deliver_resumed(
        &mut self,
        key: ConsumerKey,
        events: &mut Vec<(ConnectionId, Event)>,
    ) {
        let Some(consumer) = self.consumers.get_mut(&key) else {
            return;
        };
        while consumer.credit.is_left()
            && let Some(delivery) = consumer.resumed.pop_front()
        {
            let message = consumer.unsettled.message(delivery);
            let Some(entry) = message.and_then(|id| self.entries.get(id)) else {
                consumer.unsettled.settle(Deliveries::One(delivery));
                continue;
            };
            consumer.charge(&entry.message);
            let delivery = Delivery {
                consumer: key.1,
                delivery,
                packet: None,
                message: entry.message.clone(),
                attempts: entry.attempts,
            };
            events.push((key.0, Event::Deliver(delivery)));
        }
    }
}
