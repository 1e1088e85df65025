// SPDX-License-Identifier: Apache-2.0
//! Delivers one message to one consumer: how the delivery is settled, and under which delivery or packet id.

use hind_model::address::routing_type::RoutingType;
use hind_model::command::Settling;
use hind_model::event::{Delivery, Event, Packet};
use hind_model::id::{ConnectionId, ConsumerId, DeliveryId, MessageId};
use hind_model::message::properties::CONNECTION_CLIENT_ID;
use hind_model::message::{Message, Qos};
use hind_model::selector::{Fields, Value};
use hind_model::time::Now;

use super::dispatch::{Dispatched, Guarded};
use super::naming::without_former_name;
use super::{Place, Queue};
use crate::journal::record::{Flight, Record};
use crate::keys::ConsumerKey;
use crate::mqtt_state::ClientSessions;

/// How one delivery is settled.
enum Terms {
    ByDelivery,
    BySending,
    /// By MQTT packet id. The record, if any, stores a newly assigned id.
    ByPacket(Packet, Option<Record>),
    /// No delivery, because the client accepts no more packets for now.
    Stalled,
}

/// A message with its publisher's client id, for filters. Not every protocol puts that id into the message.
pub(crate) struct WithPublisher<'m, P> {
    pub message: &'m Message,
    pub publisher: P,
}

impl<'m, P: Fn() -> Option<&'m str>> Fields for WithPublisher<'m, P> {
    fn field<'a>(&'a self, name: &str) -> Option<Value<'a>> {
        let field = self.message.field(name);
        if field.is_some() || name != CONNECTION_CLIENT_ID {
            return field;
        }
        // An empty id, so that a no-local filter passes the messages of a publisher without one.
        Some(Value::Text((self.publisher)().unwrap_or_default()))
    }

    fn is_opaque(&self, name: &str) -> bool {
        self.message.is_opaque(name)
    }

    fn text_body(&self) -> Option<&[u8]> {
        self.message.text_body()
    }
}

impl Queue {
    /// Whether this is a shared subscription, on which MQTT reserves in-flight messages for their client.
    pub fn is_shared_subscription(&self) -> bool {
        self.is_shared() && self.routing() == RoutingType::Multicast
    }

    /// Whether several consumers may read the queue.
    pub fn is_shared(&self) -> bool {
        self.options.max_consumers != Some(1)
    }

    /// Delivers a ready message to a consumer that accepts it, or marks the consumer as stalled.
    pub(super) fn deliver(
        &mut self,
        key: ConsumerKey,
        id: MessageId,
        now: Now,
        sessions: &mut ClientSessions,
        events: &mut Vec<(ConnectionId, Event)>,
        dispatched: &mut Dispatched,
    ) {
        let terms = self.terms(key, id, sessions, dispatched);
        if let Terms::Stalled = terms {
            if let Some(consumer) = self.consumers.get_mut(&key) {
                consumer.stalled = true;
            }
            self.consumer_changed(key);
            return;
        }
        let mut marked = None;
        if self.options.exclusive || self.groups.is_some() {
            marked = self.take_group(key, id);
        }
        let stays = self.options.non_destructive;
        if stays {
            self.scan_past(key, id);
        } else if self.message_index.is_some() || self.groups.is_some() {
            let message = self.entries[id].message.clone();
            self.update_indexes(&message, false);
        }
        let entry = self.entries.get_mut(id).expect("ready ids have entries");
        let consumer = self
            .consumers
            .get_mut(&key)
            .expect("chosen among the consumers");
        if entry.place == Place::Ready && !stays {
            self.ready.remove(entry.message.priority, id);
            self.ready_bytes -= entry.message.size();
        }
        if !stays {
            entry.place = Place::Delivering;
            self.delivering.add(&entry.message);
            if let Some(place) = entry.paged {
                self.cursor.ahead.delivered_to(place, key);
            }
        }
        let message = marked.as_ref().unwrap_or(&entry.message);
        let renamed = match &consumer.naming {
            Some(naming) => Some(naming.named(message)),
            None => without_former_name(message),
        };
        consumer.charge(renamed.as_ref().unwrap_or(&entry.message));
        consumer.note_delivery(!matches!(terms, Terms::BySending), now);
        let (delivery, packet, record) = match terms {
            Terms::ByDelivery => (consumer.unsettled.push(id), None, None),
            // The client must settle a large message once it has read the body.
            Terms::BySending if entry.message.body.large().is_some() => {
                (consumer.unsettled.push(id), None, None)
            }
            Terms::BySending => {
                dispatched.sent.extend((!stays).then_some(id));
                (DeliveryId(0), None, None)
            }
            Terms::ByPacket(packet, record) => (DeliveryId(0), Some(packet), record),
            Terms::Stalled => unreachable!("returned above"),
        };
        let delivery = Delivery {
            consumer: key.1,
            delivery,
            packet,
            message: renamed.or(marked).unwrap_or_else(|| entry.message.clone()),
            attempts: entry.attempts,
        };
        let session = consumer.client_session.and_then(|id| sessions.get(id));
        match session.filter(|session| session.kept) {
            None => events.push((key.0, Event::Deliver(delivery))),
            Some(session) => dispatched.packets.push(Guarded {
                session: session.id,
                to: key.0,
                delivery,
                record,
            }),
        }
        let is_exhausted = !consumer.can_receive();
        self.round_robin.serve(key);
        if is_exhausted {
            self.consumer_changed(key);
        }
    }

    fn terms(
        &mut self,
        key: ConsumerKey,
        id: MessageId,
        sessions: &mut ClientSessions,
        dispatched: &mut Dispatched,
    ) -> Terms {
        let consumer = &self.consumers[&key];
        let (settling, of) = (consumer.settling, consumer.client_session);
        if self.options.non_destructive && settling != Settling::ByDelivery {
            // The message stays on the queue, so it needs no acknowledgement.
            return Terms::BySending;
        }
        if let Some(packet) = self.sent_before(id, key, sessions, dispatched) {
            return packet;
        }
        let most = match settling {
            Settling::ByDelivery => return Terms::ByDelivery,
            Settling::BySending => return Terms::BySending,
            Settling::ByPacket(most) => most,
        };
        let entry = &self.entries[id];
        let (qos, place) = (most.min(qos_of(&entry.message)), entry.paged);
        if qos == Qos::AtMostOnce {
            return Terms::BySending;
        }
        let Some(session) = of.and_then(|id| sessions.get_mut(id)) else {
            // The session ended in this turn, and the consumer is about to close.
            return Terms::Stalled;
        };
        if !session.packets.has_room() {
            session.stalled.push((self.record.id, key));
            return Terms::Stalled;
        }
        let flight = Flight {
            queue: self.record.id,
            message: id,
            qos,
            place: place.or_else(|| self.stream()?.places.get(&id).copied()),
        };
        let packet = Packet {
            id: session.packets.assign(flight),
            qos,
            again: false,
        };
        let record = session.kept.then_some(Record::PacketSent {
            session: session.id,
            packet: packet.id,
            flight,
        });
        Terms::ByPacket(packet, record)
    }

    /// The terms for a message that was in flight when its client disconnected. The same client gets it under the same
    /// packet id. If it goes to another client, an id of QoS 1 is freed.
    fn sent_before(
        &self,
        id: MessageId,
        to: ConsumerKey,
        sessions: &mut ClientSessions,
        dispatched: &mut Dispatched,
    ) -> Option<Terms> {
        if sessions.away.is_empty() {
            return None;
        }
        let key = (self.record.id, id);
        let (owner, packet) = *sessions.away.get(&key)?;
        let consumer = &self.consumers[&to];
        let session = sessions.get_mut(owner)?;
        let flight = session.packets.flight(packet)?;
        let by_packet = matches!(consumer.settling, Settling::ByPacket(_));
        let is_same = consumer.client_session == Some(owner) && by_packet;
        if !is_same {
            // A QoS 2 client would take the next message with this id for a repetition, so it must get a PUBREL first.
            if flight.qos != Qos::ExactlyOnce {
                session.packets.completed(packet);
                let void = Record::PacketCompleted {
                    session: owner,
                    packet,
                };
                dispatched.records.extend(session.kept.then_some(void));
            }
            sessions.away.remove(&key);
            return None;
        }
        if !session.packets.has_open_room() {
            session.stalled.push((self.record.id, to));
            return Some(Terms::Stalled);
        }
        session.packets.resend(packet);
        sessions.away.remove(&key);
        let packet = Packet {
            id: packet,
            qos: flight.qos,
            again: true,
        };
        Some(Terms::ByPacket(packet, None))
    }

    /// The delivery slots of all consumers, including settled ones that have not been cleared out.
    pub fn unsettled_slots(&self) -> usize {
        let slots = self
            .consumers
            .values()
            .map(|consumer| consumer.unsettled.slots());
        slots.sum()
    }

    /// The first active consumer of a connection on this queue.
    pub(crate) fn active_of(&self, connection: ConnectionId) -> Option<ConsumerKey> {
        let of = (connection, ConsumerId(0))..=(connection, ConsumerId(u64::MAX));
        let mut of = self.consumers.range(of);
        of.find(|(_, consumer)| consumer.active)
            .map(|(key, _)| *key)
    }

    /// Records that an MQTT client has acknowledged a packet of this queue.
    pub(crate) fn note_packet_acknowledged(&mut self, by: ConnectionId, now: Now) {
        let consumer = match self.consumers.len() {
            1 => self.consumers.iter_mut().next(),
            _ => self.consumers.range_mut((by, ConsumerId(0))..).next(),
        };
        if let Some((_, consumer)) = consumer.filter(|(key, _)| key.0 == by) {
            (consumer.last_acknowledged, consumer.unanswered_since) = (Some(now), None);
        }
    }

    /// Resumes delivery to a consumer whose client accepts packets again.
    pub(crate) fn unstall(&mut self, key: ConsumerKey) {
        if let Some(consumer) = self.consumers.get_mut(&key) {
            consumer.stalled = false;
            self.consumer_changed(key);
        }
    }
}

/// The highest QoS with which a message may be delivered. Only messages published by MQTT have a limit.
pub(super) fn qos_of(message: &Message) -> Qos {
    let published = message.published.as_ref();
    published.map_or(Qos::ExactlyOnce, |published| published.qos)
}
