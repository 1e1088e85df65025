// SPDX-License-Identifier: Apache-2.0
//! PUBACK, PUBREC, PUBREL and PUBCOMP.

use hind_model::event::Refusal;
use hind_model::id::{ClientSessionId, ConnectionId, PacketId};

use crate::audit_log::messages::audit_acknowledged;
use crate::clients::Clients;
use crate::fate::Fate;
use crate::journal::record::Record;
use crate::keys::QueuedMessage;
use crate::queue_operation::packet_id::deliver_reserved;
use crate::store::Store;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;

const UNKNOWN: Refusal = Refusal::Unknown("packet id");

/// PUBACK: removes the message from its queue, and frees the packet id.
pub(crate) fn acknowledge_packet(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    id: ClientSessionId,
    packet: PacketId,
    confirmed: bool,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    end_packet(
        store,
        clients,
        from,
        id,
        packet,
        Reply::PubAck { confirmed },
        turn,
    )
}

/// PUBREC: removes the message from its queue. The packet id stays in use until PUBCOMP.
pub(super) fn receive_packet(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    id: ClientSessionId,
    packet: PacketId,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let session = store.client_sessions().get(id);
    if session.is_some_and(|session| session.packets.is_received(packet)) {
        store.wait_for_everything(from, turn);
        return Ok(());
    }
    end_packet(store, clients, from, id, packet, Reply::PubRec, turn)
}

/// The packet with which a client takes a message.
#[derive(Clone, Copy)]
enum Reply {
    PubAck { confirmed: bool },
    PubRec,
}

fn end_packet(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    id: ClientSessionId,
    packet: PacketId,
    reply: Reply,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let (received, confirmed) = match reply {
        Reply::PubAck { confirmed } => (false, confirmed),
        Reply::PubRec => (true, true),
    };
    let session = store.client_sessions_mut().get_mut(id).ok_or(UNKNOWN)?;
    let flight = session.packets.flight(packet).ok_or(UNKNOWN)?;
    let kept = session.kept;
    if store
        .client_sessions()
        .is_away(flight.queue, flight.message)
    {
        // The message has this id, but was not sent on this connection.
        return Err(UNKNOWN);
    }
    let is_there = store.queue_mut(flight.queue).is_some_and(|queue| {
        queue.note_packet_acknowledged(from, turn.now);
        queue.entry(flight.message).is_some()
    });
    if store.settings().audit.message {
        audit_acknowledged(store, clients, from, flight.queue, &[flight.message], turn);
    }
    if kept {
        let removal = Removal::Packet {
            session: id,
            packet,
            flight,
            received,
        };
        store.commit_removal(Some(from), removal, confirmed, turn);
    } else {
        if is_there {
            let queued = QueuedMessage::new(flight.queue, flight.message);
            let removal = Removal::Message(queued, Fate::Acknowledged);
            store.commit_removal(Some(from), removal, confirmed, turn);
        }
        if let Some(session) = store.client_sessions_mut().get_mut(id) {
            match received {
                true => session.packets.received(packet),
                false => session.packets.completed(packet),
            }
        }
    }

    if is_there {
        store.mark_dirty(flight.queue);
    }
    resume_stalled(store, id, turn);
    Ok(())
}

/// PUBCOMP: frees the packet id.
pub(super) fn complete_packet(
    store: &mut Store,
    from: ConnectionId,
    id: ClientSessionId,
    packet: PacketId,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let session = store.client_sessions_mut().get_mut(id).ok_or(UNKNOWN)?;
    if !session.packets.is_received(packet) {
        return Err(UNKNOWN);
    }
    if session.kept {
        let session = id;
        let record = Record::PacketCompleted { session, packet };
        store.write(Some(from), &[record], false, turn);
    } else {
        session.packets.completed(packet);
    }
    resume_stalled(store, id, turn);
    Ok(())
}

/// PUBREL: the client will not send the message with this packet id again.
pub(super) fn release_packet(
    store: &mut Store,
    from: ConnectionId,
    id: ClientSessionId,
    packet: PacketId,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let session = store.client_sessions_mut().get_mut(id).ok_or(UNKNOWN)?;
    if !session.packets.is_inbound(packet) {
        return Err(UNKNOWN);
    }
    if session.kept {
        let session = id;
        let record = Record::PacketReleased { session, packet };
        let sync = store.settings().sync_non_transactional;
        store.write(Some(from), &[record], sync, turn);
    } else {
        session.packets.released(packet);
    }
    Ok(())
}

/// Resumes the stalled consumers of a session that accepts packets again.
fn resume_stalled(store: &mut Store, id: ClientSessionId, turn: &mut Turn<'_>) {
    let Some(session) = store.client_sessions_mut().get_mut(id) else {
        return;
    };
    if session.stalled.is_empty() || !session.packets.has_room() {
        return;
    }
    for (queue, consumer) in std::mem::take(&mut session.stalled) {
        if let Some(of) = store.queue_mut(queue) {
            of.unstall(consumer);
            store.mark_dirty(queue);
        }
        deliver_reserved(store, consumer, queue, turn);
    }
}
