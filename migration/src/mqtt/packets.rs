// SPDX-License-Identifier: Apache-2.0
//! The packet ids that Artemis has stored for MQTT clients.
//!
//! Artemis 2.56 stores the ids of unacknowledged deliveries, those between PUBREC and PUBCOMP, and those of QoS 2 messages that
//! a client has not released. Earlier versions lose them at a restart.

use std::collections::{BTreeMap, BTreeSet};

use hind_engine::journal::record::{ClientSessionRecord, Flight, MessageRecord};
use hind_model::id::{MessageId, PacketId, QueueId};
use hind_model::message::{Qos, properties};
use hind_model::value::core::{Cursor, DecodeError, Utf16, read_java};
use rustc_hash::FxHashMap;

/// The packet ids of all clients.
#[derive(Debug, Default)]
pub(super) struct Packets {
    clients: BTreeMap<String, ClientPackets>,
    /// The id in Hind, the QoS and the queues of each message in flight, by its id in Artemis. It has no queues unless it is in the journal.
    messages: FxHashMap<MessageId, (MessageId, Qos, Vec<QueueId>)>,
}

/// The packet ids of one client.
#[derive(Debug, Default)]
pub(super) struct ClientPackets {
    sent: BTreeMap<PacketId, MessageId>,
    /// In the order of their PUBRECs.
    pub received: Vec<PacketId>,
    pub inbound: BTreeSet<PacketId>,
}

/// A number as a packet id, if it is one.
pub(super) fn packet_id(number: i64) -> Option<PacketId> {
    let number = u16::try_from(number).ok()?;
    (number != 0).then_some(PacketId(number))
}

impl Packets {
    pub fn of(&mut self, client_id: &str) -> &mut ClientPackets {
        self.clients.entry(client_id.to_owned()).or_default()
    }

    /// Reads the record of a delivery: its own id, a version, the client id, the message's id and address, and the packet id.
    pub fn read_sent(&mut self, payload: &[u8]) -> Result<(), DecodeError> {
        let from = &mut Cursor::new(payload);
        from.take(9)?;
        let client_id = read_java(from)?;
        let message = MessageId(from.i64()?.cast_unsigned());
        Utf16::read(from)?;
        let number = from.i32()?;
        let packet = packet_id(number.into()).ok_or(DecodeError::Length(number))?;
        self.of(&client_id).sent.insert(packet, message);
        self.messages.entry(message).or_default();
        Ok(())
    }

    pub fn routed(&mut self, original: MessageId, record: &MessageRecord) {
        let message = &record.message;
        let Some((id, qos, queues)) = self.messages.get_mut(&original) else {
            return;
        };
        let stated = message.properties.get(properties::MQTT_QOS);
        let stated = stated.and_then(|it| Qos::from_number(it.as_integer()?.try_into().ok()?));
        let published = message.published.as_ref().map(|it| it.qos);
        *id = message.id;
        *qos = published.or(stated).unwrap_or(Qos::ExactlyOnce);
        queues.extend(record.routes.iter().map(|route| route.queue));
    }

    /// Moves a client's packet ids into its record. `granted` gives the QoS of its subscription to a queue.
    pub fn fill(
        &mut self,
        record: &mut ClientSessionRecord,
        granted: impl Fn(QueueId) -> Option<Qos>,
    ) {
        let packets = self.clients.remove(&*record.client_id).unwrap_or_default();
        let mut used = BTreeSet::new();
        record.inbound.extend(packets.inbound);
        let received = packets.received.into_iter();
        record
            .received
            .extend(received.filter(|it| used.insert(*it)));
        for (packet, message) in packets.sent {
            if used.contains(&packet) {
                continue;
            }
            match self.take_flight(message, &granted) {
                Some(flight) => record.sent.push((packet, flight)),
                // The message is paged or gone. Without a PUBREL, a QoS 2 client would discard the next one with this id.
                None => record.received.push(packet),
            }
        }
    }

    fn take_flight(
        &mut self,
        message: MessageId,
        granted: impl Fn(QueueId) -> Option<Qos>,
    ) -> Option<Flight> {
        let (id, published, queues) = self.messages.get_mut(&message)?;
        let (place, qos) = queues.iter().enumerate().find_map(|(place, queue)| {
            let qos = granted(*queue)?.min(*published);
            (qos != Qos::AtMostOnce).then_some((place, qos))
        })?;
        Some(Flight {
            queue: queues.swap_remove(place),
            message: *id,
            qos,
            place: None,
        })
    }

    /// The number of packet ids that no session has taken.
    pub fn left(&self) -> usize {
        let count = |it: &ClientPackets| it.sent.len() + it.received.len() + it.inbound.len();
        self.clients.values().map(count).sum()
    }
}
