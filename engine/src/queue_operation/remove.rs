// SPDX-License-Identifier: Apache-2.0
//! Removes messages from a queue for good.

use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::site::mirror::MirrorId;

use crate::fate::{Counter, Fate};
use crate::journal::record::{Flight, HistoryRecord, PagePlace, Record};
use crate::keys::QueuedMessage;
use crate::plugin_log::log_acknowledged;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::mirrors::{mirror_departure, mirror_removal};
use crate::turn::{Turn, Unit};

/// Removes messages from a queue atomically.
pub(crate) fn remove_messages(
    store: &mut Store,
    from: Option<ConnectionId>,
    queue_id: QueueId,
    messages: &[MessageId],
    fate: Fate,
    confirmed: bool,
    turn: &mut Turn<'_>,
) {
    let mut unit = Unit::new();
    for message in messages {
        remove_message(store, queue_id, *message, fate, &mut unit, turn);
    }
    let sync = confirmed && store.settings().sync_non_transactional;
    store.write(from, &unit, sync, turn);
}

/// Tells the tracer, the logging plugin, and the mirrors or a stream's offset, of a message that is about to leave its queue.
#[inline]
fn report_departure(
    store: &mut Store,
    queued: QueuedMessage,
    fate: Fate,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    if let Some((tracer, state, _)) = store.tracer()
        && let Some(queue) = state.queues().get(queued.queue)
    {
        tracer.departed(queue, queued.message, fate, turn.now);
    }
    if fate.counter() == Counter::Acknowledged {
        log_acknowledged(store, queued.queue, queued.message, turn);
    }
    match store.stream_queue_mut(queued.queue) {
        Some(queue) => {
            advance_offset(queue, queued.message, unit);
            // This frees memory for its next messages.
            store.mark_dirty(queued.queue);
        }
        None => mirror_removal(store, queued, fate, unit, turn),
    }
}

/// Adds to `unit` the offset that a named stream consumer reaches by acknowledging a message.
fn advance_offset(queue: &mut Queue, message: MessageId, unit: &mut Unit) {
    let Some(stored) = queue.stream_mut().and_then(|it| it.remove(message)) else {
        return;
    };
    match unit.last_mut() {
        Some(Record::History(HistoryRecord::Offset(last))) if last.id == stored.id => {
            *last = stored
        }
        _ => unit.push(Record::History(HistoryRecord::Offset(stored))),
    }
}

/// Removes a message from a queue and counts it: with a record in `unit` if it is journalled, or else at once.
pub(crate) fn remove_message(
    store: &mut Store,
    queue_id: QueueId,
    message: MessageId,
    fate: Fate,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    report_departure(
        store,
        QueuedMessage::new(queue_id, message),
        fate,
        unit,
        turn,
    );
    let Some(queue) = store.queue_mut(queue_id) else {
        return;
    };
    let Some(entry) = queue.entry(message) else {
        return;
    };
    let logs = queue.logs(&entry.message);
    let paged = entry.paged;
    queue.count_fate(fate, 1, turn.now.wall);
    if let Some((session, packet)) = store.recall_packet(queue_id, message) {
        unit.push(Record::PacketCompleted { session, packet });
    }
    if let Some(place) = paged {
        store.mark_window_freed(queue_id);
        erase_paged(store, queue_id, place, message, unit, turn);
    } else if logs {
        unit.push(Record::Acknowledge {
            queue: queue_id,
            message,
        });
    } else {
        store.take_off(queue_id, message);
    }
}

/// Removes and counts a message that is pending in a page, and perhaps not in memory. Mirrors are told if `identity` is known,
/// with whether the message is durable.
pub(crate) fn remove_paged(
    store: &mut Store,
    queued: QueuedMessage,
    place: PagePlace,
    identity: Option<(MirrorId<'_>, bool)>,
    fate: Fate,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    store.count_fate(queued.queue, fate, 1, turn.now.wall);
    if let Some((identity, is_durable)) = identity {
        mirror_departure(store, queued, identity, is_durable, fate, unit, turn);
    }
    // Also for a message that is not in memory, because the address stops paging with its last one.
    store.mark_window_freed(queued.queue);
    erase_paged(store, queued.queue, place, queued.message, unit, turn);
}

/// Acknowledges a message of a stored MQTT session. The record of its packet removes it from the queue's memory.
pub(crate) fn remove_in_flight(
    store: &mut Store,
    flight: Flight,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let fate = Fate::Acknowledged;
    report_departure(
        store,
        QueuedMessage::new(flight.queue, flight.message),
        fate,
        unit,
        turn,
    );
    let Some(queue) = store.queue_mut(flight.queue) else {
        return;
    };
    let Some(paged) = queue.entry(flight.message).map(|it| it.paged) else {
        return;
    };
    queue.count_fate(fate, 1, turn.now.wall);
    if let Some(place) = paged {
        erase_paged(store, flight.queue, place, flight.message, unit, turn);
    }
}

/// Removes a paged message that has been counted: with a record in `unit` if it is durable, or else at once.
pub(super) fn erase_paged(
    store: &mut Store,
    queue: QueueId,
    place: PagePlace,
    message: MessageId,
    unit: &mut Unit,
    turn: &mut Turn<'_>,
) {
    let of = store.queue(queue);
    let logs = of.is_some_and(|queue| queue.logs_page(place.page));
    let page = store.page(place.page);
    if logs && page.is_some_and(|page| page.is_durable(place.index)) {
        unit.push(Record::PageAcknowledge {
            queue,
            place,
            message,
        });
    } else {
        let live = turn.storage.live();
        store.acknowledge_paged(queue, place, message, live);
    }
}
