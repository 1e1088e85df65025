// SPDX-License-Identifier: Apache-2.0
//! The order of [`Cursor::browsing`]: the ready messages by priority, then the pages with the held messages between them.
//!
//! Before each message the cursor looks at the ready ones again, because depaging may overtake it.

use hind_model::id::MessageId;

use super::pages::PageWalk;
use super::{Cursor, Filter, Found, InPage, Next, Order};
use crate::address::pages::Pages;
use crate::queue::Queue;
use crate::queue::message_index::ReadyMessages;
use crate::selector_index::Term;

const NO_END: MessageId = MessageId(u64::MAX);

#[derive(Debug, Default)]
pub(super) struct BrowsePosition {
    /// Per priority level: every message up to this id has been examined.
    seen: [MessageId; 10],
    /// The last examined one of the messages that are held behind pages.
    held: MessageId,
    /// The next paged message, while older messages in memory go first.
    upcoming: Option<Found>,
}

impl BrowsePosition {
    pub fn next(
        &mut self,
        paged: &mut PageWalk,
        queue: &Queue,
        pages: &Pages,
        filter: Filter<'_>,
    ) -> Next {
        if let Some(id) = self.next_ready(paged, queue, pages) {
            return self.examine_entry(queue, id, filter);
        }
        if self.upcoming.is_none() {
            match paged.next(Some(queue), pages, filter) {
                Next::Message(found) => self.upcoming = Some(found),
                Next::End => {}
                other => return other,
            }
        }
        let before = self.upcoming.as_ref().map_or(NO_END, |it| it.message.id);
        if queue.may_have_evicted()
            && let Some(id) = self.ready_before(queue, before)
        {
            return self.examine_entry(queue, id, filter);
        }
        let mut held = queue.cursor.after.range(MessageId(self.held.0 + 1)..);
        if let Some(&id) = held.next().filter(|id| **id < before) {
            self.held = id;
            return self.examine_entry(queue, id, filter);
        }
        let Some(found) = self.upcoming.take() else {
            return Next::End;
        };
        let is_on_queue = found.place.is_some_and(|at| {
            pages
                .get(at.page)
                .is_some_and(|it| it.is_pending(queue.id(), at.index))
        });
        match self.mark_seen(found.message.priority, found.message.id) && is_on_queue {
            true => Next::Message(found),
            false => Next::Skipped,
        }
    }

    /// The next ready message that is known to precede the rest of the pages.
    fn next_ready(&self, paged: &mut PageWalk, queue: &Queue, pages: &Pages) -> Option<MessageId> {
        if !queue.may_have_evicted() {
            paged.skip_to(queue.cursor.next);
            return queue.ready.first_after(&self.seen).map(|(_, id)| id);
        }
        let before = match &self.upcoming {
            Some(found) => found.message.id,
            None => paged.seek(Some(queue), pages).map_or(NO_END, |it| it.first),
        };
        self.ready_before(queue, before)
    }

    fn ready_before(&self, queue: &Queue, before: MessageId) -> Option<MessageId> {
        let first = |level: usize| queue.ready.after(level, self.seen[level]).next();
        (0..10).rev().filter_map(first).find(|id| *id < before)
    }

    fn examine_entry(&mut self, queue: &Queue, id: MessageId, filter: Filter<'_>) -> Next {
        let entry = queue
            .entry(id)
            .filter(|it| self.mark_seen(it.message.priority, id));
        entry.map_or(Next::Skipped, |it| Next::of_entry(it, filter))
    }

    /// Returns whether the message is new to the cursor.
    fn mark_seen(&mut self, priority: u8, id: MessageId) -> bool {
        let seen = &mut self.seen[usize::from(priority.min(9))];
        let is_new = id > *seen;
        *seen = id.max(*seen);
        is_new
    }
}

impl Queue {
    /// Whether deliverable messages that depaging has passed may be in their pages only.
    fn may_have_evicted(&self) -> bool {
        self.options.non_destructive
            && (self.cursor.next != InPage::default() || self.cursor.read_before.is_some())
    }
}

impl Cursor {
    /// Moves a browsing cursor past the next ready messages that the queue's index rules out for a selector's terms.
    pub(in crate::queue) fn skip_by_index(
        &mut self,
        queue: &mut Queue,
        terms: &[Term],
        budget: &mut usize,
    ) {
        if let Order::Browsing(position) = &mut self.order
            && !queue.may_have_evicted()
            && let Some((level, _)) = queue.ready.first_after(&position.seen)
        {
            let (level, index) = (
                usize::from(level),
                queue.message_index.get_or_insert_default(),
            );
            let ready = ReadyMessages {
                ids: &queue.ready,
                entries: &queue.entries,
            };
            position.seen[level] = index.skip(ready, terms, level, position.seen[level], budget);
        }
    }
}
