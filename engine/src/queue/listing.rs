// SPDX-License-Identifier: Apache-2.0
//! Lists the messages of a queue for management, in delivery order and without consuming them.

use std::ops::Bound::{Excluded, Unbounded};

use hind_model::id::MessageId;

use super::{Entry, Place, Queue};

/// The position of a listing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ListPosition {
    /// After this ready message of this priority. Higher priorities come first.
    Ready(u8, MessageId),
    /// After all ready messages, and after the scheduled message with this time and id.
    Scheduled(u64, MessageId),
}

impl Default for ListPosition {
    /// The start of the queue.
    fn default() -> Self {
        Self::Ready(9, MessageId(0))
    }
}

impl Queue {
    /// The messages that are with consumers, in no order.
    pub(crate) fn with_consumers(&self) -> impl Iterator<Item = (MessageId, &Entry)> {
        let entries = self.entries();
        entries.filter(|(_, entry)| entry.place == Place::Delivering)
    }

    /// The oldest message that is ready, whatever its priority.
    pub(crate) fn oldest_ready(&self) -> Option<&Entry> {
        self.entry(self.ready.oldest()?)
    }

    /// The ready messages, in the order of their delivery.
    pub(crate) fn ready_entries(&self) -> impl Iterator<Item = &Entry> {
        self.ready.iter().filter_map(|id| self.entries.get(id))
    }

    /// The scheduled messages, earliest first.
    pub(crate) fn scheduled_entries(&self) -> impl Iterator<Item = &Entry> {
        self.scheduled
            .iter()
            .filter_map(|(_, id)| self.entries.get(*id))
    }

    /// The next ready or scheduled messages, at most `limit` and none newer than `last`, and the position after them;
    /// `None` at the end.
    pub(crate) fn list_next(
        &self,
        seen: ListPosition,
        last: MessageId,
        limit: usize,
    ) -> (Vec<MessageId>, Option<ListPosition>) {
        let (found, next) = match seen {
            ListPosition::Ready(level, after) => {
                let found = self.ready.after(usize::from(level), after);
                let found: Vec<_> = found.take(limit).take_while(|id| *id <= last).collect();
                let next = match (found.last(), level.checked_sub(1)) {
                    (Some(last), _) => ListPosition::Ready(level, *last),
                    (None, Some(lower)) => ListPosition::Ready(lower, MessageId(0)),
                    (None, None) => ListPosition::Scheduled(0, MessageId(0)),
                };
                (found, next)
            }
            ListPosition::Scheduled(at, after) => {
                let due = self.scheduled.range((Excluded((at, after)), Unbounded));
                let due: Vec<_> = due.take(limit).copied().collect();
                let Some((at, after)) = due.last().copied() else {
                    return (Vec::new(), None);
                };
                let old = due.into_iter().filter(|(_, id)| *id <= last);
                (
                    old.map(|(_, id)| id).collect(),
                    ListPosition::Scheduled(at, after),
                )
            }
        };
        (found, Some(next))
    }
}
