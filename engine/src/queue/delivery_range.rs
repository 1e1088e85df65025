// SPDX-License-Identifier: Apache-2.0
//! Delivers the first ready messages of an ordinary queue to its only available consumer, without choosing a consumer for each.
//!
//! A range has the same events and counts as its deliveries would have one by one.

use hind_model::command::Settling;
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConnectionId, DeliveryId};
use hind_model::time::Now;

use super::dispatch::{Dispatched, RoundLimits};
use super::{Place, Queue};
use crate::keys::ConsumerKey;
use crate::wall_time::WallTime;

impl Queue {
    /// The consumer that gets each ready message in order, if no feature of the queue examines a delivery.
    #[inline]
    pub(super) fn consumer_of_range(&self) -> Option<ConsumerKey> {
        let is_ordinary = self.scanners.is_none()
            && self.groups.is_none()
            && self.message_index.is_none()
            && self.exclusive.is_none()
            && !self.options.exclusive
            && !self.options.non_destructive
            && self.cursor.ahead.is_empty();
        self.available.only().filter(|_| is_ordinary)
    }

    /// Delivers to the [consumer of a range](Queue::consumer_of_range), and returns the number of deliveries. It stops before a message
    /// that needs [`Queue::deliver`].
    pub(super) fn deliver_range(
        &mut self,
        key: ConsumerKey,
        limits: &RoundLimits,
        now: Now,
        events: &mut Vec<(ConnectionId, Event)>,
        dispatched: &mut Dispatched,
    ) -> usize {
        let consumer = self.consumers.get_mut(&key).expect("it is available");
        let awaits_outcome = match consumer.settling {
            _ if consumer.client_session.is_some() || consumer.naming.is_some() => return 0,
            Settling::ByPacket(_) => return 0,
            Settling::ByDelivery => true,
            Settling::BySending => false,
        };
        let (before, wall) = (events.len(), WallTime::of(now).stamp());
        while events.len() - before < limits.deliveries
            && consumer.credit.is_left()
            && consumer.unsettled.len() < limits.unsettled
            && let Some(id) = self.ready.first()
        {
            let entry = self.entries.get_mut(id).expect("ready ids have entries");
            let message = &entry.message;
            // A former name is a directive.
            if message.properties.has_directives()
                || message.is_expired(wall)
                || message.body.large().is_some()
            {
                break;
            }
            entry.place = Place::Delivering;
            self.ready.remove(message.priority, id);
            self.ready_bytes -= message.size();
            self.delivering.add(message);
            consumer.charge(message);
            let delivery = match awaits_outcome {
                true => consumer.unsettled.push(id),
                false => {
                    dispatched.sent.push(id);
                    DeliveryId(0)
                }
            };
            let delivery = Delivery {
                consumer: key.1,
                delivery,
                packet: None,
                message: message.clone(),
                attempts: entry.attempts,
            };
            events.push((key.0, Event::Deliver(delivery)));
        }
        let count = events.len() - before;
        if count > 0 {
            consumer.note_delivery(awaits_outcome, now);
            self.round_robin.serve(key);
            if !consumer.can_receive() {
                self.consumer_changed(key);
            }
        }
        count
    }
}
