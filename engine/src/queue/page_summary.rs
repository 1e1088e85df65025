// SPDX-License-Identifier: Apache-2.0
//! The values that some fields have in each block of a queue's pages, so that a search reads only the blocks that may match.
//!
//! The searches that use the summaries also make them, from the messages that they read.

use hind_model::id::PageId;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;

use super::page_cursor::Place;
use crate::selector_index::{Idleness, IndexedFields, Key, Term};

/// A block ends after so many messages, or bytes of its file. A search reads a whole block for one message.
const BLOCK_MESSAGES: u32 = 512;
const BLOCK_BYTES: u64 = 256 * 1024;
/// The most keys of one queue, of four bytes each. Every search reads the pages beyond them.
const KEYS_MAX: usize = 8 << 20;
/// The memory of a block without its keys, in keys.
const BLOCK_WEIGHT: usize = 20;

/// Consecutive messages of one page.
#[derive(Debug)]
pub(crate) struct Block {
    start: Place,
    pub end: Place,
    /// The keys of those that were pending for the queue. They ascend once the block is stored.
    keys: Vec<Key>,
}

/// The summaries of one queue.
///
/// *Invariants*: no two blocks overlap; `weight` is the sum over them.
#[derive(Debug, Default)]
pub(crate) struct PageSummaries {
    fields: IndexedFields,
    blocks: OrderedMap<(PageId, u32), Block>,
    weight: usize,
    pub(super) idleness: Idleness,
}

impl Block {
    fn is_full_at(&self, next: Place) -> bool {
        next.index - self.start.index >= BLOCK_MESSAGES
            || next.offset.saturating_sub(self.start.offset) >= BLOCK_BYTES
    }

    fn weight(&self) -> usize {
        BLOCK_WEIGHT + self.keys.len()
    }
}

impl PageSummaries {
    pub(super) fn is_empty(&self) -> bool {
        self.fields.is_empty()
    }

    /// Starts again with the fields of these terms, if it lacks one.
    pub(super) fn add_fields(&mut self, terms: &[Term]) {
        if self.fields.add(terms) {
            (self.blocks, self.weight) = Default::default();
        }
    }

    /// The block with the message at `place`.
    pub fn block_at(&self, place: Place) -> Option<&Block> {
        let before = self.blocks.range(..=(place.page, place.index)).next_back();
        let (_, block) = before?;
        (block.end.page == place.page && block.end.index > place.index).then_some(block)
    }

    /// Whether a message of a block may meet all these terms.
    pub(super) fn may_match(&self, block: &Block, terms: &[Term]) -> bool {
        let mut known = terms.iter().filter(|it| self.fields.covers(it));
        known.all(|term| match term.keys.len() > block.keys.len() {
            true => term.has_any(&block.keys),
            false => (term.keys.iter()).any(|it| block.keys.binary_search(it).is_ok()),
        })
    }

    /// Begins to summarize the messages from `place` on, unless that is done or not wanted.
    pub fn summarizer(&self, place: Place) -> Option<Summarizer<'_>> {
        if self.fields.is_empty() || self.weight >= KEYS_MAX || self.block_at(place).is_some() {
            return None;
        }
        let next = self.blocks.range((place.page, place.index)..).next();
        let next = next.filter(|((page, _), _)| *page == place.page);
        Some(Summarizer {
            fields: &self.fields,
            until: next.map_or(u32::MAX, |((_, index), _)| *index),
            blocks: vec![empty_block(place)],
        })
    }

    /// Stores the blocks of a [`Summarizer`]. The first is joined to the one before it while that has room.
    pub(super) fn insert(&mut self, blocks: Vec<Block>) {
        for mut block in blocks {
            let start = (block.start.page, block.start.index);
            if let Some((&at, before)) = self.blocks.range(..start).next_back()
                && (before.end.page, before.end.index) == start
                && !before.is_full_at(block.end)
                && let Some(before) = self.blocks.remove(&at)
            {
                self.weight -= before.weight();
                block.start = before.start;
                block.keys.extend(before.keys);
            }
            block.keys.sort();
            block.keys.dedup();
            block.keys.shrink_to_fit();
            self.weight += block.weight();
            (self.blocks).insert((block.start.page, block.start.index), block);
        }
    }

    pub(super) fn forget_page(&mut self, page: PageId) {
        while let Some((&at, block)) = self.blocks.range((page, 0)..=(page, u32::MAX)).next() {
            self.weight -= block.weight();
            self.blocks.remove(&at);
        }
    }
}

fn empty_block(start: Place) -> Block {
    Block {
        start,
        end: start,
        keys: Vec::new(),
    }
}

/// Makes blocks from the messages of one read.
pub(crate) struct Summarizer<'a> {
    fields: &'a IndexedFields,
    /// The index at which the read must end, because the next block begins there.
    pub until: u32,
    blocks: Vec<Block>,
}

impl Summarizer<'_> {
    /// Adds the next message that is pending for the queue.
    pub fn add(&mut self, place: Place, message: &Message) {
        if let Some(last) = self.blocks.last_mut().filter(|it| it.is_full_at(place)) {
            last.end = place;
            self.blocks.push(empty_block(place));
        }
        if let Some(last) = self.blocks.last_mut() {
            last.keys.extend(self.fields.keys_of(message));
        }
    }

    /// The blocks, of which the last ends before `end`.
    pub fn finish(mut self, end: Place) -> Vec<Block> {
        if let Some(last) = self.blocks.last_mut() {
            last.end = end;
        }
        self.blocks.retain(|it| it.end.index > it.start.index);
        self.blocks
    }
}
