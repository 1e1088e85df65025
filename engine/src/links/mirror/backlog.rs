// SPDX-License-Identifier: Apache-2.0
//! Gives a new mirror the messages that were there before it: address by address, and within one in the order of their ids.
//!
//! The pass follows an address until it has caught up with its producers; from then on routing makes the events. The pass pauses
//! while the mirror's queue is long, so a backlog is not stored twice while the target is down.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::{AddressId, MessageId, PageId, QueueId};
use hind_model::message::Message;
use hind_model::site::mirror::{MirrorId, Traits};

use super::is_compared;
use super::reader::{Paged, Portion, Read, next_portion};
use crate::links::mirror::source::progress_record;
use crate::paging::Depager;
use crate::queue::Queue;
use crate::queue::cursor::Cursor;
use crate::queue::page_cursor::Place;
use crate::routing::Router;
use crate::store::Store;
use crate::store::commit::Change;
use crate::store::commit::mirror_send::{To, describe_send, repetition, wrap_send};
use crate::store::commit::placement::Placement;
use crate::store::mirrors::Source;
use crate::store::mirrors::history::Recording;
use crate::turn::Turn;

/// The pass pauses while this many events wait for the target.
pub(super) const WINDOW: u64 = 4_096;

/// The position of a pass within the pages of its address.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    reader: Option<Cursor>,
    read: VecDeque<Paged>,
}

/// What comes next on an address.
enum Next {
    Message(Arc<Message>, Vec<QueueId>),
    /// The disk is reading, or the budget has ended.
    Later,
    End,
}

impl Backlog {
    pub fn complete(&mut self, read: Read<'_>) {
        self.reader.iter_mut().for_each(|it| _ = it.end_read(read));
    }

    /// Whether [`Backlog::advance`] would make progress.
    pub fn is_ready(&self, store: &Store, source: &Source) -> bool {
        source
            .backlog
            .is_some_and(|it| !awaits_link(store, source, it.0))
            && !self.reader.as_ref().is_some_and(Cursor::is_waiting)
            && store.message_count(source.queue) < WINDOW
    }

    /// Makes the next events, atomically with the progress of the pass.
    pub fn advance(
        &mut self,
        router: &mut Router<'_>,
        index: usize,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) {
        let source = &router.store.mirrors().sources[index];
        let (before, queue) = (source.backlog, source.queue);
        let room = WINDOW.saturating_sub(router.store.message_count(queue));
        let (mut events, mut sent) = (Vec::new(), before);
        while let Some((address, after)) =
            sent.filter(|_| !router.store.is_exhausted() && (events.len() as u64) < room)
        {
            match self.next(router.store, index, address, after, depager, turn) {
                Next::Later => break,
                Next::End => {
                    *self = Self::default();
                    let next = router.store.addresses().next_after(address);
                    sent = next.map(|it| (it.record.id, MessageId(0)));
                }
                Next::Message(message, mut queues) => {
                    sent = Some((address, after.max(message.id)));
                    join_other_addresses(router.store, index, address, &message, &mut queues);
                    let event = event_of(router.store, index, &message, &queues, turn);
                    events.extend(
                        event.and_then(|it| Placement::moved(router.store, it, queue, 0, turn)),
                    );
                    router.store.spend(4);
                }
            }
        }
        let source = &mut router.store.mirrors_mut().sources[index];
        assert!(
            sent.is_none() || before <= sent,
            "a backlog never sends a message again"
        );
        source.backlog = sent;
        if sent.is_none() {
            source.sent_ahead.clear();
        }
        if sent != before || !events.is_empty() {
            let mut change = Change::new(None, true);
            change.place_all(events);
            change.write_last([progress_record(router.store, index, turn)]);
            router.store.commit(&mut change, turn);
        }
    }

    /// The oldest message of the address that is newer than `after`, in memory or in a page, with its queues.
    fn next(
        &mut self,
        store: &mut Store,
        index: usize,
        address: AddressId,
        after: MessageId,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) -> Next {
        store.spend(1);
        if !store.is_mirrored_address(address) {
            return Next::End;
        }
        let of = store.address(address);
        let ids = of.map(|it| it.queues.clone()).unwrap_or_default();
        if !of.is_some_and(|it| {
            store.mirrors().sources[index]
                .settings
                .selects(&it.record.name)
        }) {
            return Next::End;
        }
        if awaits_link(store, &store.mirrors().sources[index], address)
            || !self.fill(store, address, after, depager, turn)
        {
            return Next::Later;
        }
        store.spend_each(ids.len() / 4);
        let queues = || {
            ids.iter()
                .filter_map(|id| store.queue(*id))
                .filter(|it| store.is_mirrored(it))
        };
        // A depaged message may be found here as well as in its page, and is then passed over in the page.
        let in_memory = queues().filter_map(|it| it.entries_after(after).next());
        let in_memory = in_memory.min_by_key(|(id, _)| *id).map(|(_, entry)| entry);
        let is_older =
            |it: &mut Paged| in_memory.is_none_or(|entry| it.message.id <= entry.message.id);
        let (message, place) = match (self.read.pop_front_if(is_older), in_memory) {
            (Some(found), _) => (found.message, Some(found.place)),
            (None, Some(entry)) => (Arc::clone(&entry.message), entry.paged),
            (None, None) => return Next::End,
        };
        let page = place.and_then(|it| Some((store.page(it.page)?, it.index)));
        let holders = queues().filter(|it| {
            it.entry(message.id).is_some()
                || page.is_some_and(|(page, index)| page.is_pending(it.id(), index))
        });
        let holders = holders.map(|it| it.id()).collect();
        Next::Message(message, holders)
    }

    /// Reads until a paged message newer than `after` is at hand. Returns false if it is not known yet whether there is one.
    fn fill(
        &mut self,
        store: &mut Store,
        address: AddressId,
        after: MessageId,
        depager: &mut Depager,
        turn: &mut Turn<'_>,
    ) -> bool {
        let cursor = self.reader.get_or_insert_with(|| {
            // After a restart, the pages before that of the last message are done.
            let pages = store.pages().after(address, PageId(0));
            let begun = pages.take_while(|(_, it)| it.first <= after).last();
            let page = begun.map_or(PageId(0), |(id, _)| id);
            Cursor::pages_of_address(address).starting_at(Place {
                page,
                ..Place::default()
            })
        });
        while self.read.is_empty() {
            if store.is_exhausted() {
                return false;
            }
            let newer = |found| Paged::of(found).filter(|it| it.message.id > after);
            match next_portion(cursor, store, depager, newer, turn) {
                Portion::Messages(found) => self.read.extend(found),
                Portion::Waiting => return false,
                Portion::End => break,
            }
        }
        true
    }
}

/// Leaves out the queues for which a message has been sent ahead, and adds those of later addresses that have it in memory:
/// its own address and the wildcard addresses that match that.
fn join_other_addresses(
    store: &mut Store,
    index: usize,
    address: AddressId,
    message: &Message,
    queues: &mut Vec<QueueId>,
) {
    let ahead = &mut store.mirrors_mut().sources[index].sent_ahead;
    queues.retain(|queue| !ahead.remove(&(*queue, message.id)));
    let own = store
        .addresses()
        .id(split_fqqn(&message.address).0)
        .filter(|_| !queues.is_empty());
    let Some(reach) = own.map(|it| store.addresses_mut().matching_queues(it)) else {
        return;
    };
    let source = &store.mirrors().sources[index];
    let has_it = |it: &&Queue| {
        it.address_id() > address
            && it.entry(message.id).is_some()
            && store.is_mirrored(it)
            && source.settings.selects(it.address_name())
    };
    let later = Vec::from_iter(
        reach
            .iter()
            .filter_map(|id| store.queue(*id))
            .filter(has_it)
            .map(Queue::id),
    );
    store.spend_each(reach.len() / 4);
    let ahead = &mut store.mirrors_mut().sources[index].sent_ahead;
    queues.extend(
        later
            .into_iter()
            .filter(|queue| ahead.insert((*queue, message.id))),
    );
}

/// The event for a message on these queues, unless the mirror does not want it.
fn event_of(
    store: &mut Store,
    index: usize,
    message: &Message,
    queues: &[QueueId],
    turn: &mut Turn<'_>,
) -> Option<Message> {
    let source = &store.mirrors().sources[index];
    let is_from_there =
        MirrorId::of(message).is_some_and(|it| Some(it.origin) == source.target.as_deref());
    if queues.is_empty()
        || is_from_there
        || !source.settings.selects(split_fqqn(&message.address).0)
    {
        return None;
    }
    let extension = repetition(store, index, message, Traits::REPEATED, turn);
    let source = &store.mirrors().sources[index];
    let recording = (source.has_addenda && has_history(store, split_fqqn(&message.address).0))
        .then_some(Recording::Backlog);
    let event = describe_send(
        store,
        source,
        message,
        To::Queues(queues),
        extension,
        None,
        turn.wall(),
    );
    Some(wrap_send(store, source, message, &event, recording))
}

/// Whether an address has a history with messages that a comparison would send.
fn has_history(store: &Store, address: &str) -> bool {
    let history = store.histories().named(address);
    history.is_some_and(|it| it.pages().next().is_some() && is_compared(store, it))
}

/// Whether the backlog pauses at an address until the target is known. Its queued messages would otherwise enter the target's history
/// ahead of the consumed ones.
fn awaits_link(store: &Store, source: &Source, address: AddressId) -> bool {
    (source.target.is_none() || source.awaits_handshake(store.state()))
        && store.address(address).is_some_and(|it| {
            !it.queues.is_empty()
                && source.settings.selects(&it.record.name)
                && has_history(store, &it.record.name)
        })
}
