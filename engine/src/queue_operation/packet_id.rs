// SPDX-License-Identifier: Apache-2.0
//! MQTT packet ids of sends and deliveries: duplicate detection for QoS 2, and redelivery under the same id.

use crc32c::{crc32c, crc32c_append};
use hind_model::event::{Delivery, Event, Packet, Refusal};
use hind_model::id::{ConnectionId, MessageId, PacketId, QueueId};
use hind_model::message::{Message, Qos};

use crate::clients::Clients;
use crate::gate::Held;
use crate::journal::record::{Flight, Record};
use crate::keys::ConsumerKey;
use crate::queue::Queue;
use crate::queue::dispatch::Guarded;
use crate::store::Store;
use crate::turn::{Turn, Unit};

/// Whether the client has already sent a message with this packet id and not released it. Refused without an MQTT session.
pub(crate) fn is_duplicate_packet(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    packet: PacketId,
    turn: &Turn<'_>,
) -> Result<bool, Refusal> {
    let client = clients.get(from);
    let id = client.and_then(|client| client.client_session);
    let session = id.and_then(|id| store.client_sessions().get(id));
    let session = session.ok_or(Refusal::Unknown("client session"))?;
    let is_known = session.packets.is_inbound(packet);
    if is_known {
        store.wait_for_original(from, turn);
    }
    Ok(is_known)
}

/// Frees a packet id under which a persistent session has taken another message. In a cluster, the client may have released the
/// id in a second session.
pub(crate) fn free_reused_packet(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    packet: PacketId,
    message: &Message,
    turn: &mut Turn<'_>,
) {
    let session = clients
        .client_session_of(from)
        .and_then(|id| store.client_sessions_mut().get_mut(id));
    let Some(session) = session.filter(|it| it.kept) else {
        return;
    };
    let of_length = crc32c_append(
        crc32c(message.address.as_bytes()),
        &message.body.len().to_be_bytes(),
    );
    let checksum = message
        .body
        .inline()
        .map_or(of_length, |it| crc32c_append(of_length, it));
    if session.packets.replace_checksum(packet, checksum) {
        let session = session.id;
        store.write(
            Some(from),
            &[Record::PacketReleased { session, packet }],
            false,
            turn,
        );
    }
}

/// Records the packet id of a received message: in `unit` if the session is persistent, or else in memory.
pub(crate) fn record_packet(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    packet: PacketId,
    unit: &mut Unit,
) {
    let client = clients.get(from);
    let Some(id) = client.and_then(|client| client.client_session) else {
        return;
    };
    let Some(session) = store.client_sessions_mut().get_mut(id) else {
        return;
    };
    if session.kept {
        let session = id;
        unit.push(Record::PacketTaken { session, packet });
    } else {
        session.packets.taken(packet);
    }
}

/// Sends deliveries that have packet ids, in order, once the records of those ids are durable.
pub(crate) fn deliver_packets(store: &mut Store, given: Vec<Guarded>, turn: &mut Turn<'_>) {
    let sync = store.settings().sync_non_transactional;
    for guarded in given {
        let records = guarded.record.as_slice();
        store.write(None, records, sync, turn);
        let event = Event::Deliver(guarded.delivery);
        let Some(session) = store.client_sessions().get(guarded.session) else {
            continue;
        };
        let mut given = if records.is_empty() {
            session.given
        } else {
            turn.storage.appended()
        };
        if store.gate().is_open(given) {
            turn.events.push((guarded.to, event));
        } else {
            given = store.gate_mut().hold(given, Held::Reply(guarded.to, event));
        }
        if let Some(session) = store.client_sessions_mut().get_mut(guarded.session) {
            session.given = given;
        }
    }
}

/// Redelivers the messages of a shared subscription that are reserved for this consumer's client, which may already have
/// received them.
pub(crate) fn deliver_reserved(
    store: &mut Store,
    key: ConsumerKey,
    queue_id: QueueId,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = store.queue(queue_id) else {
        return;
    };
    if !queue.is_shared_subscription() || store.client_sessions().away.is_empty() {
        return;
    }
    let of = queue
        .consumers()
        .get(&key)
        .and_then(|one| one.client_session);
    let Some(session) = of.and_then(|id| store.client_sessions().get(id)) else {
        return;
    };
    let mut again = Vec::new();
    for (packet, flight) in session.packets.all_sent() {
        if flight.queue == queue_id && is_reserved(queue, flight) {
            again.push((packet, flight));
        }
    }
    again.sort_unstable_by_key(|(_, flight)| flight.message);
    for (packet, flight) in again {
        if !send_again(store, key, packet, flight, turn) {
            return;
        }
    }
}

/// Redelivers a reserved message under its packet id, if it is in memory and not in delivery. Returns `false` if the client
/// has reached its Receive Maximum.
fn send_again(
    store: &mut Store,
    key: ConsumerKey,
    id: PacketId,
    flight: Flight,
    turn: &mut Turn<'_>,
) -> bool {
    let queue = store.queue(flight.queue);
    let Some(entry) = queue.and_then(|queue| queue.entry(flight.message)) else {
        return true;
    };
    // Another user may have resumed the session.
    let consumer = queue.and_then(|queue| queue.consumers().get(&key));
    if consumer.is_some_and(|it| !it.may_have(&entry.message)) {
        return true;
    }
    let Some(owner) = store
        .client_sessions()
        .owner_of(flight.queue, flight.message)
    else {
        return true;
    };
    let (message, attempts) = (entry.message.clone(), entry.attempts);
    if let Some(session) = store.client_sessions_mut().get_mut(owner) {
        if !session.packets.has_open_room() {
            // [MQTT-3.3.4-9] The rest follows when the client acknowledges its open packets.
            session.stalled.push((flight.queue, key));
            return false;
        }
        session.packets.resend(id);
    }
    store.clear_away((flight.queue, flight.message));
    if let Some(queue) = store.queue_mut(flight.queue) {
        queue.unreserve(flight.message);
    }
    let delivery = Delivery {
        consumer: key.1,
        delivery: Default::default(),
        packet: Some(Packet {
            id,
            qos: flight.qos,
            again: true,
        }),
        message,
        attempts,
    };
    turn.events.push((key.0, Event::Deliver(delivery)));
    true
}

/// Reserves a depaged message for the client that may already have received it, and redelivers it if that client is
/// connected. Returns whether it was reserved.
pub(crate) fn reserve_again(
    store: &mut Store,
    queue_id: QueueId,
    message: MessageId,
    turn: &mut Turn<'_>,
) -> bool {
    let sessions = store.client_sessions();
    let Some((session, packet)) = sessions.sent_before(queue_id, message) else {
        return false;
    };
    let Some(flight) = session.packets.flight(packet) else {
        return false;
    };
    let connection = session.connection;
    let queue = store.queue_mut(queue_id);
    let Some(queue) = queue.filter(|queue| is_reserved(queue, flight)) else {
        return false;
    };
    queue.reserve(message);
    let consumer = connection.and_then(|connection| queue.active_of(connection));
    if let Some(consumer) = consumer {
        send_again(store, consumer, packet, flight, turn);
    }
    true
}

/// Whether only this session's client may receive the message: QoS 2 on a shared subscription.
pub(crate) fn is_reserved(queue: &Queue, flight: Flight) -> bool {
    flight.qos == Qos::ExactlyOnce && queue.is_shared_subscription() && !queue.is_handed_over()
}
