// SPDX-License-Identifier: Apache-2.0
//! The messages of a queue as an operator sees them: in the order in which they will be delivered, without taking any.

use std::ops::Bound::{Excluded, Unbounded};

use hind_model::id::MessageId;

use super::{Entry, Place, Queue};

/// How far somebody has looked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Seen {
    /// Up to this message of those of a priority, the highest first.
    Ready(u8, MessageId),
    /// All of those, and what is due up to this time, and at it up to this message.
    Scheduled(u64, MessageId),
}

impl Default for Seen {
    /// Nothing yet.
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

    /// The next messages that wait for a consumer or for their time, about `limit`, none younger than `last`, and how far
    /// that is; `None`: there are no more.
    pub(crate) fn look_further(
        &self,
        seen: Seen,
        last: MessageId,
        limit: usize,
    ) -> (Vec<MessageId>, Option<Seen>) {
        let (found, next) = match seen {
            Seen::Ready(level, after) => {
                let found = self.ready.after(usize::from(level), after);
                let found: Vec<_> = found.take(limit).take_while(|id| *id <= last).collect();
                let next = match (found.last(), level.checked_sub(1)) {
                    (Some(last), _) => Seen::Ready(level, *last),
                    (None, Some(lower)) => Seen::Ready(lower, MessageId(0)),
                    (None, None) => Seen::Scheduled(0, MessageId(0)),
                };
                (found, next)
            }
            Seen::Scheduled(at, after) => {
                let due = self.scheduled.range((Excluded((at, after)), Unbounded));
                let due: Vec<_> = due.take(limit).copied().collect();
                let Some((at, after)) = due.last().copied() else {
                    return (Vec::new(), None);
                };
                let old = due.into_iter().filter(|(_, id)| *id <= last);
                (old.map(|(_, id)| id).collect(), Seen::Scheduled(at, after))
            }
        };
        (found, Some(next))
    }
}
