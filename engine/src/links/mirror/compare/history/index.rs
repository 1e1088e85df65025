// SPDX-License-Identifier: Apache-2.0
//! Finds a message by its identity among the unmatched ones of a history, in bounded memory.

use std::collections::VecDeque;

use hind_model::ordered::{OrderedMap, OrderedSet};

use super::{Key, Parts, Read, end_read, key_of, origin_hash, read};
use crate::history::cursor::{Cursor, Found, HistoryRead};
use crate::journal::record::{Alignment, HistoryId};
use crate::links::mirror::compare::target::other_origins;
use crate::store::Store;
use crate::turn::Turn;

/// The offsets in a block, and the most blocks whose keys are in memory.
const BLOCK: u64 = 8_192;
const LOADED_MAX: usize = 4;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Search {
    At(u64),
    Absent,
    /// Search again, after the read if there is one.
    Unfinished,
}

#[derive(Debug, Default)]
struct Block {
    /// Its messages before this offset have been read.
    read: u64,
    /// Their lowest and highest id for each origin. So a block is read again only if it may have a message.
    ids: OrderedMap<u64, (u64, u64)>,
    keys: Option<OrderedSet<(Key, u64)>>,
}

#[derive(Debug)]
pub(super) struct Index {
    cursor: Cursor,
    blocks: OrderedMap<u64, Block>,
    /// The blocks that have their keys, oldest first.
    loaded: VecDeque<u64>,
    /// The highest id that was read of each origin.
    newest: OrderedMap<u64, u64>,
    /// An unfinished search: its key, its offset, and whether it has begun again at the oldest message.
    search: Option<(Key, u64, bool)>,
    /// The hashes of this node and of its other sources. The source has their messages up to the id `delivered`.
    others: Vec<u64>,
    delivered: u64,
    /// The lowest offset that was read with a message which the source has not got from here.
    pub undelivered: u64,
}

impl Index {
    pub fn new(store: &Store, history: HistoryId, source: &str) -> Self {
        let back = store.mirrors().back_to(source);
        Self {
            cursor: Cursor::of_mirror(history),
            blocks: OrderedMap::new(),
            loaded: VecDeque::new(),
            newest: OrderedMap::new(),
            search: None,
            others: other_origins(store, source),
            delivered: back.map_or(0, |it| match store.message_count(it.queue) {
                0 => store.last_id().0,
                _ => it.confirmed.0,
            }),
            undelivered: u64::MAX,
        }
    }

    pub fn is_waiting(&self) -> bool {
        self.cursor.is_waiting()
    }

    pub fn complete(&mut self, read: Read<'_>) {
        end_read(&mut self.cursor, read);
    }

    /// Whether a message was sent to this node or to another of its sources.
    pub fn has_other_origin(&self, (origin, _): Key) -> bool {
        self.others.contains(&origin)
    }

    /// Whether a message is newer than all of its origin that were read.
    pub fn is_newer_than_all(&self, (origin, id): Key) -> bool {
        self.newest.get(&origin).is_none_or(|it| *it < id)
    }

    /// Searches behind the last match, where the message usually is, and then from the oldest message to the newest.
    pub fn find(
        &mut self,
        key: Key,
        alignment: &Alignment,
        to: &mut Parts<'_>,
        turn: &mut Turn<'_>,
    ) -> Search {
        let history = to.store.histories().get(self.cursor.history());
        let (first, next) = history.map_or((0, 0), |it| (it.bounds().first, it.bounds().next));
        let resumed = self.search.take().filter(|it| it.0 == key);
        let (_, mut at, mut has_wrapped) = resumed.unwrap_or((key, alignment.end(), false));
        loop {
            at = alignment.next_unmatched(at.max(first)).start;
            if at >= next {
                if std::mem::replace(&mut has_wrapped, true) {
                    return Search::Absent;
                }
                at = 0;
                continue;
            }
            let number = at / BLOCK;
            let (block, end) = (
                self.blocks.entry(number).or_default(),
                next.min((number + 1) * BLOCK),
            );
            if let Some(keys) = &block.keys
                && let Some(&found) = keys.range((key, 0)..=(key, u64::MAX)).next()
            {
                return Search::At(found.1);
            }
            let unread = alignment.next_unmatched(block.read.max(number * BLOCK).max(first));
            let may_have = block
                .ids
                .get(&key.0)
                .is_some_and(|it| (it.0..=it.1).contains(&key.1));
            if block.keys.is_none() && (may_have || unread.start < end) {
                (block.keys, block.read) = (Some(OrderedSet::new()), 0);
                self.note_loaded(number);
            } else if unread.start < end {
                if self.cursor.offset() != unread.start {
                    self.cursor.seek(unread.start);
                }
                if let HistoryRead::Found(found) =
                    read(&mut self.cursor, unread.end.min(end), to, turn)
                {
                    self.add(number, &found, origin_hash(to.store.node_id()));
                }
            } else {
                at = end;
                // A history that grows between the turns must not keep the search from ending.
                if at == next {
                    continue;
                }
            }
            to.store.spend(1);
            if self.is_waiting() || to.store.is_exhausted() && self.cursor.offset() < next {
                self.search = Some((key, at, has_wrapped));
                return Search::Unfinished;
            }
        }
    }

    /// Forgets a message that is matched.
    pub fn remove(&mut self, key: Key, offset: u64) {
        if let Some(keys) = self
            .blocks
            .get_mut(&(offset / BLOCK))
            .and_then(|it| it.keys.as_mut())
        {
            keys.remove(&(key, offset));
        }
    }

    fn note_loaded(&mut self, number: u64) {
        self.loaded.push_back(number);
        if self.loaded.len() > LOADED_MAX
            && let Some(oldest) = self
                .loaded
                .pop_front()
                .and_then(|it| self.blocks.get_mut(&it))
        {
            oldest.keys = None;
        }
    }

    fn add(&mut self, number: u64, found: &[Found], own: u64) {
        let block = self.blocks.entry(number).or_default();
        block.read = self.cursor.offset();
        for Found {
            offset, message, ..
        } in found
        {
            let key @ (origin, id) = key_of(message, own);
            let ids = block.ids.entry(origin).or_insert((id, id));
            *ids = (ids.0.min(id), ids.1.max(id));
            let newest = self.newest.entry(origin).or_default();
            *newest = id.max(*newest);
            block.keys.get_or_insert_default().insert((key, *offset));
            if message.id.0 > self.delivered && self.others.contains(&origin) {
                self.undelivered = self.undelivered.min(*offset);
            }
        }
    }
}
