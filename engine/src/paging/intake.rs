// SPDX-License-Identifier: Apache-2.0
//! Decides which messages of a page a queue takes into memory now, and which stay in the page until they are due.

use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::message::Message;

use super::depage::{Pass, ReadMessage};
use super::depage_limit::{depage_window, has_prefetched, may_depage};
use super::non_destructive::reveal_up_to;
use crate::address::ledger::Ledger;
use crate::journal::record::{Mark, MessageRecord, PagePlace};
use crate::keys::ConsumerKey;
use crate::queue::Entry;
use crate::queue::page_cursor::{Place, Purpose};
use crate::queue_operation::packet_id::reserve_again;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The connection that sent a paged message; 0 if unknown.
pub(crate) fn origin_of(state: &State, place: PagePlace) -> ConnectionId {
    let page = state.pages().get(place.page);
    page.map_or_else(ConnectionId::default, |page| page.origins.of(place.index))
}

/// The read position of a message in a page.
pub(super) fn position_of(state: &State, place: PagePlace) -> Place {
    let page = state.pages().get(place.page);
    Place {
        page: place.page,
        index: place.index,
        offset: page.map_or(0, |it| it.offset_of(place.index)),
    }
}

/// Drops a depaged message from memory. It stays in its page.
pub(super) fn evict(store: &mut Store, id: QueueId, message: MessageId) -> Option<Entry> {
    let entry = store.evict(id, message)?;
    if let Some(place) = entry.paged.filter(|_| entry.message.expiration != 0) {
        check_expiry_at(store, id, place, entry.message.expiration);
    }
    Some(entry)
}

/// Has a message in a page read at `wall`, if the expiry scan has passed over it. That scan does not come back.
pub(crate) fn check_expiry_at(store: &mut Store, id: QueueId, place: PagePlace, time: u64) {
    let queue = store.queue(id);
    if queue.is_some_and(|it| place.index < it.cursor().parts.unscanned(place.page)) {
        leave_until(store, id, position_of(store.state(), place), time);
    }
}

/// What a pass does with one message.
enum Intake {
    /// Into memory; ahead of the cursor if it is for a searching consumer.
    Take(Option<ConsumerKey>),
    Leave,
    /// The pass ends before it.
    Stop,
}

impl Pass {
    /// Takes messages of a page into the queue's memory. Returns where it stopped if they did not all fit.
    pub(super) fn take_in(
        self,
        store: &mut Store,
        found: Vec<ReadMessage>,
        turn: &mut Turn<'_>,
    ) -> Option<Place> {
        for ReadMessage {
            index,
            offset,
            record,
        } in found
        {
            let (page, message) = (self.from.page, &record.message);
            let place = PagePlace { page, index };
            let Some(mark) = mark_of_absent(store.state(), self.queue, place, message.id) else {
                continue;
            };
            let at = Place {
                page,
                index,
                offset: offset.unwrap_or(self.from.offset),
            };
            let intake = match self.purpose {
                _ if has_expired(store.state(), self.queue, message, self.wall) => {
                    Intake::Take(None)
                }
                Purpose::Next => self.intake_in_order(store, at, message, mark),
                Purpose::Due => self.intake_if_due(store, at, message, mark),
                Purpose::Search => self.intake_for_search(store, at, message, mark),
            };
            match intake {
                Intake::Take(finder) => self.take_one(store, place, &record, mark, finder, turn),
                Intake::Leave => {}
                Intake::Stop => return Some(at),
            }
        }
        None
    }

    fn intake_in_order(
        self,
        store: &mut Store,
        at: Place,
        message: &Message,
        mark: Mark,
    ) -> Intake {
        if self.leaves_scheduled(store, at, message, mark) {
            Intake::Leave
        } else if !has_prefetched(store.state(), self.queue)
            && may_depage(store, self.queue, self.purpose)
        {
            Intake::Take(None)
        } else {
            Intake::Stop
        }
    }

    /// If no consumer that accepts the message can take it now, they all stay at it while the others search on.
    fn intake_for_search(
        self,
        store: &mut Store,
        at: Place,
        message: &Message,
        mark: Mark,
    ) -> Intake {
        if self.leaves_scheduled(store, at, message, mark) {
            return Intake::Leave;
        }
        let (origin, window) = (
            origin_at(store.state(), at),
            depage_window(store, self.queue),
        );
        let Some(queue) = store.queue_mut(self.queue) else {
            return Intake::Leave;
        };
        let takers = queue.searching_for(self.from, message, origin, &mut { usize::MAX });
        if let Some(finder) = takers.iter().find(|it| queue.can_search(**it, window)) {
            return Intake::Take(Some(*finder));
        }
        takers
            .into_iter()
            .for_each(|it| queue.stop_searching(it, at));
        Intake::Leave
    }

    /// Leaves a message in its page if it is not due yet and memory is short.
    fn leaves_scheduled(self, store: &mut Store, at: Place, message: &Message, mark: Mark) -> bool {
        let is_for_now = is_handed_over(store.state(), self.queue)
            || mark.scheduled <= self.wall.stamp()
            || may_hold_scheduled(store, self.queue);
        if !is_for_now {
            leave_behind(store, self.queue, at, message, mark.scheduled);
        }
        !is_for_now
    }

    /// A due message that the sequential read has not reached is left to that read, and to the searches.
    fn intake_if_due(self, store: &mut Store, at: Place, message: &Message, mark: Mark) -> Intake {
        let (origin, has_room) = (
            origin_at(store.state(), at),
            may_depage(store, self.queue, self.purpose),
        );
        let Some(queue) = store.queue_mut(self.queue) else {
            return Intake::Leave;
        };
        let next = queue.cursor().next;
        let is_reached = (at.page, at.index) < (next.page, next.index);
        let is_due = mark.scheduled <= queue.due_until(self.wall);
        if is_due && is_reached {
            if has_room && !queue.cursor().is_crowded_before(at) {
                return Intake::Take(None);
            }
            queue.wait_for_capacity(at);
        } else if is_due && (mark.scheduled != 0 || queue.cursor().parts.has_passed_over(at.page)) {
            queue.search_again(message, origin, at);
        }
        if !queue.is_handed_over() {
            leave_behind(
                store,
                self.queue,
                at,
                message,
                if is_due { 0 } else { mark.scheduled },
            );
        }
        Intake::Leave
    }

    fn take_one(
        self,
        store: &mut Store,
        place: PagePlace,
        record: &MessageRecord,
        mark: Mark,
        finder: Option<ConsumerKey>,
        turn: &mut Turn<'_>,
    ) {
        let (id, message) = (self.queue, record.message.id);
        if self.purpose == Purpose::Next {
            release_after(store, id, message, turn);
            reveal_up_to(store, id, Some(message));
        }
        let origin = origin_of(store.state(), place);
        store.depage(id, place, &record.message, mark, finder);
        if let Some(queue) = store.queue_mut(id) {
            queue.set_origin(message, origin);
        }
        if reserve_again(store, id, message, turn) {
            return;
        }
        if has_expired(store.state(), id, &record.message, turn.wall())
            && !store.stands_by(id, &record.message)
        {
            store.mark_expired(id, message);
        } else {
            store.make_ready(id, message, turn.now);
        }
    }
}

/// The delivery count and scheduled time of a message that is pending for the queue and not in memory.
pub(crate) fn mark_of_absent(
    state: &State,
    id: QueueId,
    place: PagePlace,
    message: MessageId,
) -> Option<Mark> {
    let share = state.pages().get(place.page)?.share(id)?;
    let absent = state.queues().get(id)?.entry(message).is_none();
    let left = share.pending.contains(place.index) && absent;
    left.then(|| share.marks.get(&place.index).copied().unwrap_or_default())
}

/// Whether a message has expired. One that a client may already have does not expire, and is sent again in order
/// [MQTT-4.3.3-7].
fn has_expired(state: &State, id: QueueId, message: &Message, wall: WallTime) -> bool {
    message.is_expired(wall.stamp()) && !state.client_sessions().is_away(id, message.id)
}

/// Whether all messages of the queue are due, because it is being handed to another node.
fn is_handed_over(state: &State, id: QueueId) -> bool {
    state.queues().get(id).is_some_and(|it| it.is_handed_over())
}

pub(super) fn origin_at(state: &State, at: Place) -> ConnectionId {
    origin_of(
        state,
        PagePlace {
            page: at.page,
            index: at.index,
        },
    )
}

/// Leaves a message in its page until it expires, or until `scheduled` unless that is 0.
fn leave_behind(store: &mut Store, id: QueueId, at: Place, message: &Message, scheduled: u64) {
    let is_away = store.client_sessions().is_away(id, message.id);
    let expiration = if is_away { 0 } else { message.expiration };
    if let Some(due) = [scheduled, expiration]
        .into_iter()
        .filter(|it| *it != 0)
        .min()
    {
        leave_until(store, id, at, due);
    }
}

pub(super) fn leave_until(store: &mut Store, id: QueueId, at: Place, due: u64) {
    if let Some(queue) = store.queue_mut(id) {
        queue.leave_in_page(at, due);
    }
    store.set_alarm(id);
}

/// Whether a scheduled message may be taken into memory: only while the depage window is less than half full.
fn may_hold_scheduled(store: &Store, id: QueueId) -> bool {
    let queue = store.queue(id);
    let in_memory = queue.map_or_else(Ledger::default, |queue| queue.cursor().in_memory);
    let window = depage_window(store, id);
    in_memory.bytes < window.bytes / 2 && in_memory.messages < window.messages / 2
}

/// Releases the unpaged messages that were held behind pages and are older than `message`.
pub(super) fn release_after(
    store: &mut Store,
    id: QueueId,
    message: MessageId,
    turn: &mut Turn<'_>,
) {
    let Some(queue) = store.queue_mut(id) else {
        return;
    };
    for message in queue.take_held_before(message) {
        store.make_ready(id, message, turn.now);
    }
}
