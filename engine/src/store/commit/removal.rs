// SPDX-License-Identifier: Apache-2.0
//! Removes messages from queues for good, and counts their fates.

use std::sync::Arc;

use hind_model::id::{AddressId, ClientSessionId, MessageId, PacketId, PageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::site::mirror::MirrorId;
use hind_model::time::Instant;

use super::mirror_command::mirror_deletion;
use crate::fate::{Counter, Fate};
use crate::incident::Incident;
use crate::journal::record::{Flight, HistoryRecord, PagePlace, Record};
use crate::keys::QueuedMessage;
use crate::queue::Queue;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::facts::Subject;
use crate::store::message_log::log_acknowledged;
use crate::store::mirrors::moves::MoveId;
use crate::turn::{Turn, Unit};

/// Messages that leave a queue for good.
#[derive(Debug)]
pub(crate) enum Removal<'a> {
    /// A message in memory.
    Message(QueuedMessage, Fate),
    /// Messages in memory.
    Messages(QueueId, &'a [MessageId], Fate),
    /// A message that is pending in a page, and perhaps not in memory. Mirrors are told if its identity is known.
    Paged {
        queued: QueuedMessage,
        place: PagePlace,
        identity: Option<MirrorId<'a>>,
        fate: Fate,
    },
    /// The queue's messages in all pages before one, except those at the `kept` places. Mirrors are not told. A message that is also in
    /// memory stays there, and is counted when it is removed from there. This removal is not atomic, and must be alone in its change.
    Pages {
        queue: QueueId,
        before: PageId,
        kept: &'a OrderedSet<PagePlace>,
        fate: Fate,
    },
    /// The message that the client of a stored MQTT session acknowledges. `received`: with PUBREC.
    Packet {
        session: ClientSessionId,
        packet: PacketId,
        flight: Flight,
        received: bool,
    },
    /// A message that a mirror's source has removed before it reached this queue. Only further mirrors are told.
    Early(QueueId, Arc<Message>, Fate),
    /// A volatile message of the broker's own that will be placed again. The message no longer counts as added.
    Withdrawn(QueuedMessage),
    /// A queue with all its messages.
    Queue(QueueId),
    /// An address that has no queue.
    Address(AddressId),
}

/// Carries out the removals of a change: with a record if a message is journalled, or else at once.
pub(super) struct Remover<'a> {
    pub store: &'a mut Store,
    pub cause: &'a Cause<'a>,
    /// See [`awaited_move`](super::mirror_removal::awaited_move).
    pub awaited_move: Option<MoveId>,
    pub unit: &'a mut Unit,
    /// The last-value queues that messages leave, each with the id below which replaced ones may stay.
    pub overtaken: Vec<(QueueId, MessageId)>,
}

impl Remover<'_> {
    #[inline]
    pub fn remove(&mut self, removal: &Removal<'_>, turn: &mut Turn<'_>) {
        match *removal {
            Removal::Message(queued, fate) => self.remove_message(queued, fate, turn),
            Removal::Messages(queue, messages, fate) => {
                for message in messages {
                    self.remove_message(QueuedMessage::new(queue, *message), fate, turn);
                }
            }
            Removal::Paged {
                queued,
                place,
                identity,
                fate,
            } => self.remove_paged(queued, place, identity, fate, turn),
            Removal::Pages {
                queue,
                before,
                kept,
                fate,
            } => self.remove_pages(queue, before, kept, fate, turn),
            Removal::Packet {
                session,
                packet,
                flight,
                received,
            } => {
                self.remove_in_flight(QueuedMessage::new(flight.queue, flight.message), turn);
                self.unit.push(Record::PacketAcknowledged {
                    session,
                    packet,
                    flight,
                    received,
                });
            }
            Removal::Early(queue, ref message, fate) => {
                self.mirror_removal(queue, message, fate, turn)
            }
            Removal::Withdrawn(queued) => self.withdraw(queued),
            Removal::Queue(id) => self.remove_queue(id, turn),
            Removal::Address(id) => {
                self.unit.push(Record::AddressRemoved(id));
                mirror_deletion(
                    self.store,
                    Subject::Address(id),
                    self.cause.via,
                    self.unit,
                    turn,
                );
            }
        }
    }

    fn remove_message(&mut self, queued: QueuedMessage, fate: Fate, turn: &mut Turn<'_>) {
        self.report_departure(queued, fate, turn);
        let QueuedMessage { queue, message } = queued;
        let Some(of) = self.store.queue_mut(queue) else {
            return;
        };
        let Some(entry) = of.entry(message) else {
            return;
        };
        let (is_logged, paged) = (of.logs(&entry.message), entry.paged);
        of.count_fate(fate, 1, turn.now.monotonic);
        if of.replaces_messages() {
            self.leave_values(queued);
        }
        if matches!(fate, Fate::Forwarded | Fate::Merged) {
            self.unit.extend(self.store.forget_send(queued, turn));
        }
        if let Some((session, packet)) = self.store.state.client_sessions.recall(queue, message) {
            self.unit.push(Record::PacketCompleted { session, packet });
        }
        match paged {
            Some(place) => self.erase_paged(queued, place, turn),
            None if is_logged => self.unit.push(Record::Acknowledge { queue, message }),
            None => self.store.state.discard(queue, message),
        }
    }

    #[inline(never)]
    fn leave_values(&mut self, queued: QueuedMessage) {
        self.unit.extend(self.store.forget_replaced(queued));
        let below = self
            .store
            .queue_mut(queued.queue)
            .and_then(|it| it.leave_values(queued.message));
        self.overtaken.extend(below.map(|it| (queued.queue, it)));
    }

    /// The record of the message's packet takes the message from the queue's memory.
    fn remove_in_flight(&mut self, queued: QueuedMessage, turn: &mut Turn<'_>) {
        self.report_departure(queued, Fate::Acknowledged, turn);
        let Some(queue) = self.store.queue_mut(queued.queue) else {
            return;
        };
        let Some(paged) = queue.entry(queued.message).map(|it| it.paged) else {
            return;
        };
        queue.count_fate(Fate::Acknowledged, 1, turn.now.monotonic);
        if queue.replaces_messages() {
            self.leave_values(queued);
        }
        if let Some(place) = paged {
            self.erase_paged(queued, place, turn);
        }
    }

    #[inline(never)]
    fn remove_paged(
        &mut self,
        queued: QueuedMessage,
        place: PagePlace,
        identity: Option<MirrorId<'_>>,
        fate: Fate,
        turn: &mut Turn<'_>,
    ) {
        // An MQTT packet can outlast its message.
        let page = self.store.page(place.page);
        let share = page.and_then(|it| it.share(queued.queue));
        let count = share.is_some_and(|it| it.pending.contains(place.index));
        self.count_unread(queued.queue, fate, count.into(), turn.now.monotonic);
        if let Some(identity) = identity {
            let is_durable = self
                .store
                .page(place.page)
                .is_some_and(|it| it.is_durable(place.index));
            self.mirror_departure(queued, identity, is_durable, fate, turn);
        }
        self.erase_paged(queued, place, turn);
    }

    /// Each page is a unit of its own, because a queue can have any number of pages.
    #[cold]
    fn remove_pages(
        &mut self,
        queue: QueueId,
        before: PageId,
        kept: &OrderedSet<PagePlace>,
        fate: Fate,
        turn: &mut Turn<'_>,
    ) {
        let Some(of) = self.store.queue(queue) else {
            return;
        };
        let in_memory = of.len() as u64;
        let only_paged = |store: &Store| store.message_count(queue).saturating_sub(in_memory);
        let count = only_paged(self.store);
        let pages = self.store.pages().after(of.address_id(), PageId(0));
        let pages = pages.filter(|(page, it)| *page < before && it.left(queue) > 0);
        for page in Vec::from_iter(pages.map(|(page, _)| page)) {
            self.erase_page(queue, page, kept, turn);
            self.store
                .append(self.cause, &std::mem::take(self.unit), false, turn);
        }
        self.count_unread(
            queue,
            fate,
            count - only_paged(self.store),
            turn.now.monotonic,
        );
    }

    fn erase_page(
        &mut self,
        queue: QueueId,
        page: PageId,
        kept: &OrderedSet<PagePlace>,
        turn: &mut Turn<'_>,
    ) {
        let at = |index| PagePlace { page, index };
        if kept.range(at(0)..=at(u32::MAX)).next().is_some() {
            let share = self.store.page(page).and_then(|it| it.share(queue));
            let pending = share.into_iter().flat_map(|it| it.pending.iter()).map(at);
            for place in Vec::from_iter(pending.filter(|it| !kept.contains(it))) {
                self.erase_paged(QueuedMessage::new(queue, MessageId(0)), place, turn);
            }
        } else if self.store.queue(queue).is_some_and(|it| it.logs_page(page)) {
            self.unit.push(Record::PagePurged { queue, page });
        } else {
            self.store
                .state
                .pages
                .purge(queue, page, turn.storage.live());
        }
    }

    /// Takes a message from its page, and from memory if it is there. Counts nothing.
    pub fn erase_paged(&mut self, queued: QueuedMessage, place: PagePlace, turn: &mut Turn<'_>) {
        let QueuedMessage { queue, message } = queued;
        // Also for a message that is not in memory, because the address stops paging with its last one.
        self.store.mark_window_freed(queue);
        let is_logged = self
            .store
            .queue(queue)
            .is_some_and(|it| it.logs_page(place.page))
            && self
                .store
                .page(place.page)
                .is_some_and(|it| it.is_durable(place.index));
        match is_logged {
            true => self.unit.push(Record::PageAcknowledge {
                queue,
                place,
                message,
            }),
            false => self
                .store
                .state
                .acknowledge_paged(queue, place, message, turn.storage.live()),
        }
    }

    #[cold]
    fn withdraw(&mut self, queued: QueuedMessage) {
        if self
            .store
            .state
            .take_off(queued.queue, queued.message)
            .is_some()
            && let Some(queue) = self.store.queue_mut(queued.queue)
        {
            queue.uncount_added();
        }
    }

    /// The address counts the messages, because the queue's counters end with the queue.
    #[cold]
    fn remove_queue(&mut self, id: QueueId, turn: &mut Turn<'_>) {
        let Some(queue) = self.store.queue(id) else {
            return;
        };
        let (is_durable, is_stream, address) =
            (queue.is_stored(), queue.is_stream(), queue.address_id());
        if queue.replaces_messages() {
            self.unit.extend(
                self.store
                    .replaced_values()
                    .filter(|it| it.0.queue == id)
                    .map(|it| it.1),
            );
        }
        self.store.forget_queue(id);
        // The messages of a stream stay in their history.
        if !is_stream {
            let count = self.store.message_count(id);
            if let Some(address) = self.store.address_mut(address) {
                address.incidents.add(
                    Incident::Left(Fate::QueueDeleted),
                    count,
                    address.routed,
                    turn.now.monotonic,
                );
            }
            self.unit
                .extend(is_durable.then_some(Record::QueueRemoved(id)));
            mirror_deletion(
                self.store,
                Subject::Queue(id),
                self.cause.via,
                self.unit,
                turn,
            );
        }
        if is_stream || !is_durable {
            self.store.state.remove_queue(id, turn.storage.live());
        }
    }

    /// Counts messages that leave their pages without being read.
    fn count_unread(&mut self, id: QueueId, fate: Fate, count: u64, now: Instant) {
        if let Some(queue) = self.store.queue_mut(id) {
            queue.count_fate(fate, count, now);
        }
        if let Some(source) = self
            .store
            .mirrors
            .sources
            .iter_mut()
            .find(|it| it.queue == id)
        {
            source.has_lost_events |= count > 0 && fate != Fate::Acknowledged;
        }
    }

    /// Tells the tracer, the logging plugin, and the mirrors or a stream's offset, of a message that is about to leave its queue.
    #[inline]
    fn report_departure(&mut self, queued: QueuedMessage, fate: Fate, turn: &mut Turn<'_>) {
        let store = &mut *self.store;
        if let Some((tracer, state, _)) = store.tracer()
            && let Some(queue) = state.queues().get(queued.queue)
        {
            tracer.departed(queue, queued.message, fate, turn.now);
        }
        if fate.counter() == Counter::Acknowledged {
            log_acknowledged(store, queued.queue, queued.message, turn);
        }
        if store.mirrors_record().is_some() {
            store.note_consumption(queued, fate, turn);
        }
        if let Some(queue) = store.queues_mut().stream_mut(queued.queue) {
            advance_offset(queue, queued.message, self.unit);
            // This frees memory for the stream's next messages.
            store.mark_dirty(queued.queue);
        } else if store.mirrors.is_on()
            && let Some(entry) = store
                .queue(queued.queue)
                .and_then(|it| it.entry(queued.message))
        {
            let message = Arc::clone(&entry.message);
            self.mirror_removal(queued.queue, &message, fate, turn);
        }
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

/// Removes messages that have come back to a `purge-on-no-consumers` queue after its last consumer left, for example by
/// a rollback.
pub(crate) fn purge_returned(
    store: &mut Store,
    id: QueueId,
    messages: &[MessageId],
    turn: &mut Turn<'_>,
) {
    let queue = store.queue(id);
    if queue.is_some_and(|queue| queue.options().purge_on_no_consumers && queue.has_no_consumers())
    {
        store.commit_removal(
            None,
            Removal::Messages(id, messages, Fate::Purged),
            false,
            turn,
        );
    }
}
