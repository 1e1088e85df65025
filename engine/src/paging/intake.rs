// SPDX-License-Identifier: Apache-2.0
//! Decides which messages of a page a queue takes into memory now, and which stay in the page until they are due.

use hind_model::id::{ConnectionId, MessageId, PageId, QueueId};
use hind_model::message::Message;

use super::depage::{Pass, ReadMessage};
use super::depage_limit::{depage_window, has_prefetched, may_depage};
use super::non_destructive::reveal_up_to;
use crate::address::ledger::Ledger;
use crate::consumer_key::ConsumerKey;
use crate::queue::page_cursor::{Place, Purpose};
use crate::queue_operation::packet_id::reserve_again;
use crate::state::State;
use crate::storage::page::Entry;
use crate::storage::record::{LastAddress, Mark, MessageRecord, PagePlace};
use crate::store::Store;
use crate::turn::Turn;

/// Whether a message in a page is needed, and so worth copying out of the read buffer.
pub(super) fn is_wanted(
    state: &State,
    pass: Pass,
    entry: &Entry<'_>,
    addresses: &mut LastAddress,
) -> bool {
    pass.purpose != Purpose::Search
        || entry
            .decode_shared(addresses)
            .and_then(|record| searching_consumer(state, pass, entry.index, &record.message))
            .is_some()
}

/// The searching consumer that accepts a message, if any.
fn searching_consumer(
    state: &State,
    pass: Pass,
    index: u32,
    message: &Message,
) -> Option<ConsumerKey> {
    let queue = state.queues().get(pass.queue)?;
    let origin = origin_of(
        state,
        PagePlace {
            page: pass.from.page,
            index,
        },
    );
    queue.searching_consumer(message, origin, pass.from, pass.window)
}

/// The connection that sent a paged message; 0 if unknown.
pub(crate) fn origin_of(state: &State, place: PagePlace) -> ConnectionId {
    let page = state.pages().get(place.page);
    page.map_or_else(ConnectionId::default, |page| page.origins.of(place.index))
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
            let place = PagePlace {
                page: self.from.page,
                index,
            };
            let message = &record.message;
            let Some(mark) = mark_of_absent(store.state(), self.queue, place, message.id) else {
                continue;
            };
            if !self.is_for_now(store, place, message, mark) {
                continue;
            }
            let enough = self.purpose == Purpose::Next && has_prefetched(store.state(), self.queue);
            let searches = self.purpose == Purpose::Search;
            let takes = searches || (!enough && may_depage(store, self.queue, self.purpose));
            if !has_expired(store.state(), self.queue, message, self.wall) && !takes {
                if self.purpose == Purpose::Due {
                    wait_for_capacity(store, self.queue, place.page);
                    continue;
                }
                return Some(Place {
                    page: place.page,
                    index,
                    offset: offset.unwrap_or(self.from.offset),
                });
            }
            let finder = if searches {
                searching_consumer(store.state(), self, index, message)
            } else {
                None
            };
            self.take_one(store, place, &record, mark, finder, turn);
            let window = depage_window(store, self.queue);
            if let Some((finder, queue)) = finder.zip(store.queue_mut(self.queue)) {
                let behind = Place {
                    page: place.page,
                    index: index + 1,
                    offset: offset.unwrap_or(self.from.offset),
                };
                queue.stop_search_if_full(finder, behind, window);
            }
        }
        None
    }

    /// Whether a message is to be taken now. One that is not due yet is left in its page.
    fn is_for_now(
        self,
        store: &mut Store,
        place: PagePlace,
        message: &Message,
        mark: Mark,
    ) -> bool {
        if has_expired(store.state(), self.queue, message, self.wall) {
            return true;
        }
        match self.purpose {
            Purpose::Due => self.is_due(store, place, message, mark),
            Purpose::Search
                if searching_consumer(store.state(), self, place.index, message).is_none() =>
            {
                false
            }
            Purpose::Search | Purpose::Next => {
                let now = is_handed_over(store.state(), self.queue)
                    || mark.scheduled <= self.wall
                    || may_hold_scheduled(store, self.queue);
                if !now {
                    leave_behind(store, self.queue, place.page, message, mark);
                }
                now
            }
        }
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
        store.put_on(id, &record.message, mark.count, mark.scheduled);
        store.mark_paged(id, message, place, finder);
        if let Some(queue) = store.queue_mut(id) {
            queue.set_origin(message, origin);
            queue.uncount_added();
        }
        if reserve_again(store, id, message, turn) {
            return;
        }
        if has_expired(store.state(), id, &record.message, turn.now.wall) {
            store.mark_expired(id, message);
        } else {
            store.make_ready(id, message, turn.now);
        }
    }

    /// Whether a message that was left in its page is due. One that the sequential read has not reached is never due here,
    /// although it may expire.
    fn is_due(self, store: &mut Store, place: PagePlace, message: &Message, mark: Mark) -> bool {
        let queue = store.queue(self.queue);
        let next = queue.map_or_else(Place::default, |queue| queue.cursor().next);
        let come_to = (place.page, place.index) < (next.page, next.index);
        if is_handed_over(store.state(), self.queue) {
            return come_to;
        }
        if come_to && mark.scheduled <= self.wall {
            return true;
        }
        let scheduled = if come_to { mark.scheduled } else { 0 };
        let mark = Mark { scheduled, ..mark };
        leave_behind(store, self.queue, place.page, message, mark);
        false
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
fn has_expired(state: &State, id: QueueId, message: &Message, wall: u64) -> bool {
    message.is_expired(wall) && !state.client_sessions().is_away(id, message.id)
}

/// Whether all messages of the queue are due, because it is being handed to another node.
fn is_handed_over(state: &State, id: QueueId) -> bool {
    state.queues().get(id).is_some_and(|it| it.is_handed_over())
}

/// Leaves a message in its page until it is due or expires.
fn leave_behind(store: &mut Store, id: QueueId, page: PageId, message: &Message, mark: Mark) {
    let is_away = store.client_sessions().is_away(id, message.id);
    let expiration = if is_away { 0 } else { message.expiration };
    let times = [mark.scheduled, expiration].into_iter();
    if let Some(at) = times.filter(|at| *at != 0).min() {
        leave_until(store, id, page, at);
    }
}

/// Marks a page whose due messages must wait for capacity in the depage window.
fn wait_for_capacity(store: &mut Store, id: QueueId, page: PageId) {
    if let Some(queue) = store.queue_mut(id) {
        queue.wait_for_capacity(page);
    }
}

pub(super) fn leave_until(store: &mut Store, id: QueueId, page: PageId, at: u64) {
    if let Some(queue) = store.queue_mut(id) {
        queue.leave_in_page(page, at);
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
