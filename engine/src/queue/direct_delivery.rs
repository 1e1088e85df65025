// SPDX-License-Identifier: Apache-2.0
//! Direct delivery: the fast path on which a message passes an empty queue to a waiting consumer without being
//! enqueued.

use std::sync::Arc;

use hind_model::command::Settling;
use hind_model::event::{Delivery, Event, Packet};
use hind_model::id::{ConnectionId, DeliveryId};
use hind_model::message::{Message, Qos};
use hind_model::time::Now;

use super::Queue;
use super::deliver::qos_of;
use crate::journal::record::Flight;
use crate::mqtt_state::ClientSessions;

impl Queue {
    /// Delivers a message to the only consumer of an empty queue. `None`: the message must be enqueued instead.
    pub(crate) fn deliver_directly(
        &mut self,
        message: &Arc<Message>,
        now: Now,
        sessions: &mut ClientSessions,
    ) -> Option<(ConnectionId, Event)> {
        let is_busy = !self.entries.is_empty() || self.consumers.len() != 1 || self.is_suspended();
        let is_own_kind = self.options.exclusive || self.options.non_destructive;
        if is_busy || is_own_kind || !self.is_free_of_groups(message) {
            return None;
        }
        let (key, consumer) = self.consumers.iter_mut().next()?;
        let key = *key;
        if !consumer.can_receive() || !consumer.takes_all() {
            return None;
        }
        let qos = match consumer.settling {
            Settling::ByDelivery => return None,
            Settling::BySending => Qos::AtMostOnce,
            Settling::ByPacket(most) => most.min(qos_of(message)),
        };
        let session = consumer.client_session.and_then(|id| sessions.get_mut(id));
        if session.as_ref().is_some_and(|session| session.kept) {
            // Earlier deliveries to this session may be waiting at the gate.
            return None;
        }
        let is_own = self.temporary && self.options.max_consumers == Some(1);
        let mut packet = None;
        if qos != Qos::AtMostOnce {
            let session = session.filter(|session| is_own && session.packets.has_room())?;
            let flight = Flight {
                queue: self.record.id,
                message: message.id,
                qos,
                place: None,
            };
            let id = session.packets.assign(flight);
            let again = false;
            packet = Some(Packet { id, qos, again });
        }
        consumer.charge(message);
        consumer.note_delivery(packet.is_some(), now);
        let is_exhausted = !consumer.can_receive();
        self.counters.added += 1;
        self.counters.acknowledged += 1;
        let delivery = Delivery {
            consumer: key.1,
            delivery: DeliveryId(0),
            packet,
            message: Arc::clone(message),
            attempts: 0,
        };
        if is_exhausted {
            self.consumer_changed(key);
        }
        Some((key.0, Event::Deliver(delivery)))
    }
}
