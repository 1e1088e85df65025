// SPDX-License-Identifier: Apache-2.0
//! Lists the messages of a queue for management, in delivery order and without consuming them.

use hind_model::id::MessageId;

use super::{Entry, Place, Queue};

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

    /// The ready entry that is delivered next after the one with this priority and id; the first for `None`.
    pub(crate) fn ready_after(&self, last: Option<(u8, MessageId)>) -> Option<&Entry> {
        let (priority, id) = last.unwrap_or((9, MessageId(0)));
        let priority = usize::from(priority.min(9));
        let lower = (0..priority)
            .rev()
            .flat_map(|it| self.ready.after(it, MessageId(0)));
        self.entries
            .get(self.ready.after(priority, id).chain(lower).next()?)
    }

    /// The scheduled messages, earliest first.
    pub(crate) fn scheduled_entries(&self) -> impl Iterator<Item = &Entry> {
        self.scheduled
            .iter()
            .filter_map(|(_, id)| self.entries.get(*id))
    }
}
