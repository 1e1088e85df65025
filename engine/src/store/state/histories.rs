// SPDX-License-Identifier: Apache-2.0
//! Applies the records of histories, and adds the queues of their readers.

use hind_model::history::stream;
use hind_model::id::PageId;

use super::State;
use crate::journal::Liveness;
use crate::journal::file::{FIRST_HISTORY_PAGE, is_history};
use crate::journal::record::{HistoryRecord, Record};
use crate::queue::Queue;

impl State {
    pub(super) fn apply_history(&mut self, record: &HistoryRecord, live: &mut Liveness) {
        let id = match record {
            HistoryRecord::Bounds(bounds) => bounds.id.0,
            HistoryRecord::Entry(entry) => entry.at.place.page.0 - FIRST_HISTORY_PAGE.0,
            HistoryRecord::Page(page) => page.id.0 - FIRST_HISTORY_PAGE.0,
            HistoryRecord::Offset(offset) => offset.id.0,
            HistoryRecord::Owner(owner) => owner.offset.0,
            HistoryRecord::Removed(id) => id.0,
            HistoryRecord::Rewritten { .. } => return,
        };
        // No other record has the id of a message that reached no queue.
        let message = record.message().map_or(0, |it| it.message.id.0);
        self.highest_id = self.highest_id.max(id).max(message);
        self.histories.apply(record, &mut self.pages, live);
    }

    /// The journal record of a sealed page of any kind.
    pub(crate) fn sealed_page_record(&self, id: PageId) -> Option<Record> {
        Some(match is_history(id) {
            true => Record::History(HistoryRecord::Page(self.pages.history_record(id)?)),
            false => Record::Page(self.page_record(id)?),
        })
    }

    /// Whether an address is a temporary queue or topic, which keeps no history. The address of an ordinary topic is temporary
    /// too if a non-durable subscriber has created it, but has no queue of its own name.
    pub(crate) fn is_temporary_destination(&self, name: &str) -> bool {
        let is_temporary = self
            .addresses
            .named(name)
            .is_some_and(|it| it.record.temporary);
        is_temporary && self.queues.named(name).is_some()
    }

    /// Adds the private queue of a stream consumer.
    pub(crate) fn put_stream(&mut self, queue: Queue) {
        self.queues.insert(queue);
    }

    /// The address and the options in the name of a stream. A queue or address that has the whole name is no stream.
    pub(crate) fn stream_in<'a>(&self, name: &'a str) -> Option<(&'a str, &'a str)> {
        let is_free = || self.queues.named(name).is_none() && self.addresses.id(name).is_none();
        stream::split(name).filter(|_| is_free())
    }
}
