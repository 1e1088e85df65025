// SPDX-License-Identifier: Apache-2.0
//! Finds a paged message by its identity.
//!
//! The [spans](crate::store::mirrors::spans) name the page. The page is read only as far as the message, and the messages that were
//! passed are indexed. So acknowledgements in any order read each page once, and those in order need memory for one chunk.

use std::sync::Arc;

use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::site::mirror::MirrorId;

use super::reader::{Paged, Portion, Read, next_portion};
use crate::journal::record::PagePlace;
use crate::paging::Depager;
use crate::queue::cursor::Cursor;
use crate::queue::page_cursor::Place;
use crate::store::Store;
use crate::turn::Turn;

/// The most messages in all indices, which is about 30 MB, and the most indices. An evicted page is read again.
const MESSAGES_MAX: usize = 500_000;
const INDICES_MAX: usize = 16_384;

/// The outcome of a search.
#[derive(Debug)]
pub(super) enum Located {
    /// The message's id here, its place, and the message if that was asked for.
    At(MessageId, PagePlace, Option<Arc<Message>>),
    /// Search again after the next read.
    Reading,
    Nowhere,
}

/// An index covers the messages of one queue in one page.
type IndexKey = (PageId, QueueId);

/// Why a message is searched.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Purpose {
    /// The message is about to leave its queue, and so leaves the index.
    Remove,
    /// The same, and the result has the message.
    Expire,
    /// The message may stay.
    Look,
}

/// The indices of the pages that acknowledgements have read.
///
/// *Invariant*: `messages` is the sum of the indices' lengths.
#[derive(Debug, Default)]
pub(super) struct Locator {
    indices: OrderedMap<IndexKey, Index>,
    messages: usize,
    /// The latest chunk whose messages were needed themselves.
    loaded: Vec<Paged>,
    /// The queue and the id of a search that waits for a read, and its page. The indices of the earlier pages may be evicted by then.
    waiting: Option<(QueueId, u64, PageId)>,
}

/// The messages before the reader's position that were on one queue.
#[derive(Debug)]
struct Index {
    reader: Cursor,
    /// Reads an indexed message again.
    loader: Option<Cursor>,
    /// By their id at their origin, and their index in the page.
    messages: OrderedMap<(u64, u32), Indexed>,
}

#[derive(Debug)]
struct Indexed {
    origin: Arc<str>,
    id: MessageId,
    offset: u64,
}

impl Index {
    fn is_waiting(&self) -> bool {
        self.reader.is_waiting() || self.loader.as_ref().is_some_and(Cursor::is_waiting)
    }

    fn add(&mut self, found: &[Paged], node: &Arc<str>) {
        let mut origin = Arc::clone(node);
        for Paged {
            place,
            offset,
            message,
        } in found
        {
            let (id, offset) = (message.id, *offset);
            let identity = MirrorId::of(message).unwrap_or(MirrorId {
                origin: node,
                id: id.0,
            });
            if *origin != *identity.origin {
                origin = identity.origin.into();
            }
            let origin = Arc::clone(&origin);
            self.messages
                .insert((identity.id, place.index), Indexed { origin, id, offset });
        }
    }
}

impl Locator {
    pub fn complete(&mut self, read: Read<'_>) {
        let page = read.page;
        let of_page = self
            .indices
            .range((page, QueueId(0))..=(page, QueueId(u64::MAX)));
        for key in Vec::from_iter(of_page.map(|(key, _)| *key)) {
            if let Some(index) = self.indices.get_mut(&key) {
                index.reader.end_read(read);
                index.loader.iter_mut().for_each(|it| _ = it.end_read(read));
            }
        }
    }

    /// Searches the pages of a queue.
    pub fn locate(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        queue: QueueId,
        wanted: MirrorId<'_>,
        purpose: Purpose,
        turn: &mut Turn<'_>,
    ) -> Located {
        let waiting = self
            .waiting
            .take_if(|it| (it.0, it.1) == (queue, wanted.id));
        let mut from = waiting.map_or(PageId(0), |it| it.2);
        while let Some(page) = Self::next_candidate(store, queue, wanted, from) {
            self.make_room(store, (page, queue));
            match self.search(store, depager, (page, queue), wanted, purpose, turn) {
                Located::Reading => {
                    self.waiting = Some((queue, wanted.id, page));
                    return Located::Reading;
                }
                Located::Nowhere => from = PageId(page.0 + 1),
                located => return located,
            }
        }
        Located::Nowhere
    }

    /// The first page from `from` on that may have the message for the queue.
    fn next_candidate(
        store: &mut Store,
        queue: QueueId,
        wanted: MirrorId<'_>,
        from: PageId,
    ) -> Option<PageId> {
        let address = store.queue(queue)?.address_id();
        let (is_own, own) = (**store.node_id() == *wanted.origin, MessageId(wanted.id));
        let mut pages = store.pages().after(address, from).peekable();
        let (mut found, mut examined) = (None, 0);
        while found.is_none()
            && let Some((id, page)) = pages.next()
        {
            examined += 1;
            // The ids of this broker rise from page to page.
            let is_in_range =
                is_own && page.first <= own && pages.peek().is_none_or(|(_, it)| it.first > own);
            let may_have =
                page.left(queue) > 0 && (is_in_range || store.mirrors().spans.covers(id, wanted));
            found = may_have.then_some(id);
        }
        drop(pages);
        store.spend(examined / 8);
        found
    }

    fn search(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        (page, queue): IndexKey,
        wanted: MirrorId<'_>,
        purpose: Purpose,
        turn: &mut Turn<'_>,
    ) -> Located {
        let index = self.indices.entry((page, queue)).or_insert_with(|| Index {
            reader: Cursor::page(page, Some(queue)),
            loader: None,
            messages: OrderedMap::new(),
        });
        let loads = purpose == Purpose::Expire;
        loop {
            let mut known = index.messages.range((wanted.id, 0)..=(wanted.id, u32::MAX));
            let known = known.find(|(_, it)| *it.origin == *wanted.origin);
            let Some((key, id, offset)) = known.map(|(key, it)| (*key, it.id, it.offset)) else {
                match next_portion(&mut index.reader, store, depager, Paged::of, turn) {
                    Portion::Waiting => return Located::Reading,
                    Portion::End => return Located::Nowhere,
                    Portion::Messages(found) => {
                        self.messages += found.len();
                        index.add(&found, store.node_id());
                        self.loaded = if loads { found } else { Vec::new() };
                    }
                }
                continue;
            };
            let place = PagePlace { page, index: key.1 };
            let is_there = store
                .page(page)
                .is_some_and(|it| it.is_pending(queue, place.index));
            let loaded = self.loaded.binary_search_by_key(&place, |it| it.place).ok();
            let message = loaded.map(|at| Arc::clone(&self.loaded[at].message));
            if is_there && loads && message.is_none() {
                let loader = index.loader.get_or_insert_with(|| {
                    Cursor::page(page, Some(queue)).starting_at(Place {
                        page,
                        index: place.index,
                        offset,
                    })
                });
                match next_portion(loader, store, depager, Paged::of, turn) {
                    Portion::Waiting => return Located::Reading,
                    Portion::Messages(found)
                        if loader.unreadable() == 0 || found.iter().any(|it| it.place == place) =>
                    {
                        // Without any, the message is longer than the chunk.
                        index.loader.take_if(|_| !found.is_empty());
                        self.loaded = found;
                        continue;
                    }
                    // The message cannot be read any more.
                    Portion::Messages(_) | Portion::End => index.loader = None,
                }
            }
            if !is_there || purpose != Purpose::Look {
                index.messages.remove(&key);
                self.messages -= 1;
            }
            if is_there {
                return Located::At(id, place, message);
            }
        }
    }

    /// Before an index is added or grows: drops those of deleted pages, and others at the limits.
    fn make_room(&mut self, store: &mut Store, kept: IndexKey) {
        if self.messages < MESSAGES_MAX && self.indices.contains_key(&kept) {
            return;
        }
        store.spend_each(self.indices.len() / 16);
        let (mut count, messages) = (self.indices.len(), &mut self.messages);
        self.indices.retain(|key, index| {
            let is_needed = store.page(key.0).is_some_and(|it| it.left(key.1) > 0);
            let is_surplus = *messages >= MESSAGES_MAX || count >= INDICES_MAX;
            let stays = *key == kept || index.is_waiting() && is_needed || is_needed && !is_surplus;
            if !stays {
                (count, *messages) = (count - 1, *messages - index.messages.len());
            }
            stays
        });
    }
}
