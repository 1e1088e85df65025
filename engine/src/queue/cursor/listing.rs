// SPDX-License-Identifier: Apache-2.0
//! The order of [`Cursor::listing`](super::Cursor::listing), in which management lists and changes messages.

use std::ops::Bound::{Excluded, Unbounded};

use hind_model::id::MessageId;
use hind_model::ordered::OrderedSet;

use super::pages::PageWalk;
use super::{Filter, Next, next_unpaged};
use crate::address::pages::Pages;
use crate::queue::Queue;

#[derive(Debug)]
pub(super) struct ListPosition {
    part: Part,
    /// The ids after the first and up to the second were held behind pages at the start. Depaging may release those messages at
    /// any time, so the walk finds them by id.
    held: (MessageId, MessageId),
    /// The ready and scheduled messages that were returned, and that a later part meets again.
    returned: OrderedSet<MessageId>,
}

/// The parts of a listing, in their order.
#[derive(Clone, Copy, Debug)]
enum Part {
    /// After this ready message of this priority. Higher priorities come first.
    Ready(usize, MessageId),
    /// After the scheduled message with this time and id.
    Scheduled(u64, MessageId),
    Pages,
    Held,
}

impl ListPosition {
    pub fn start(queue: &Queue, skips_ready: bool) -> Self {
        let held = queue.cursor.after.first().zip(queue.cursor.after.last());
        Self {
            part: match skips_ready {
                true => Part::Scheduled(0, MessageId(0)),
                false => Part::Ready(9, MessageId(0)),
            },
            held: held
                .map(|(first, last)| (MessageId(first.0 - 1), *last))
                .unwrap_or_default(),
            returned: OrderedSet::new(),
        }
    }

    pub fn next(
        &mut self,
        paged: &mut PageWalk,
        queue: &Queue,
        pages: &Pages,
        filter: Filter<'_>,
    ) -> Next {
        let next = loop {
            match self.part {
                Part::Ready(level, after) => match queue.ready.after(level, after).next() {
                    Some(id) if id <= paged.last => {
                        self.part = Part::Ready(level, id);
                        break Next::of_entry(&queue.entries[id], filter);
                    }
                    _ if level > 0 => self.part = Part::Ready(level - 1, MessageId(0)),
                    _ => self.part = Part::Scheduled(0, MessageId(0)),
                },
                Part::Scheduled(at, after) => match queue
                    .scheduled
                    .range((Excluded((at, after)), Unbounded))
                    .next()
                {
                    Some(&(at, id)) => {
                        self.part = Part::Scheduled(at, id);
                        let entry = queue.entry(id).filter(|_| id <= paged.last);
                        break entry.map_or(Next::Skipped, |it| Next::of_entry(it, filter));
                    }
                    None => self.part = Part::Pages,
                },
                Part::Pages => match paged.next(Some(queue), pages, filter) {
                    Next::End => self.part = Part::Held,
                    next => break next,
                },
                Part::Held => {
                    let until = self.held.1.min(paged.last);
                    break next_unpaged(queue, &mut self.held.0, until, filter)
                        .unwrap_or(Next::End);
                }
            }
        };
        if let Next::Message(found) = &next {
            let id = found.message.id;
            if self.returned.contains(&id) {
                return Next::Skipped;
            }
            let comes_again = found.place.is_some() || self.held.0 < id && id <= self.held.1;
            if comes_again && matches!(self.part, Part::Ready(..) | Part::Scheduled(..)) {
                self.returned.insert(id);
            }
        }
        next
    }
}
