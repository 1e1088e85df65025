// SPDX-License-Identifier: Apache-2.0
//! The pages of histories among all pages. They belong to no address or queue, and only their history deletes them.

use std::sync::Arc;

use hind_model::id::{AddressId, LargeId, PageId};
use hind_model::message::Message;
use smallvec::SmallVec;

use super::{Page, Pages, Stage, Unwritten};
use crate::address::history_part::HistoryPart;
use crate::journal::Liveness;
use crate::journal::file::FIRST_HISTORY_PAGE;
use crate::journal::page::timed_entry_size;
use crate::journal::record::{
    EntryContent, HistoryEntry, HistoryPage, HistoryPlace, Key, MessageRecord, PagePlace,
};

impl Page {
    /// What the page of a history takes on the disk once it is written, with its large bodies.
    pub(crate) fn history_bytes(&self) -> u64 {
        self.bytes + self.history.as_ref().map_or(0, |it| it.large_bytes)
    }

    /// What the files of a sealed page of a history take beyond that, at most.
    pub(crate) fn history_padding(&self) -> u64 {
        const BLOCK: u64 = 4_096;
        match self.stage {
            Stage::Sealed => {
                self.bytes.next_multiple_of(BLOCK) - self.bytes + BLOCK * self.large.len() as u64
            }
            _ => 0,
        }
    }
}

impl Pages {
    /// The pages of all histories, oldest first.
    #[doc(hidden)]
    pub fn of_histories(&self) -> impl Iterator<Item = (PageId, &Page)> {
        let pages = self.by_id.range(FIRST_HISTORY_PAGE..);
        pages.map(|(id, page)| (*id, page))
    }

    /// A page of a history, with its part of that.
    pub(crate) fn of_history(&self, id: PageId) -> Option<(&Page, &HistoryPart)> {
        let page = self.by_id.get(&id)?;
        Some((page, page.history.as_deref()?))
    }

    /// The page of a place, which is created if necessary, and counts the place as assigned.
    pub(in crate::address) fn history_page(&mut self, at: &HistoryPlace) -> &mut Page {
        let page = self.by_id.entry(at.place.page).or_insert_with(|| {
            let first = at.offset - u64::from(at.place.index);
            let mut page = Page::new(AddressId(0));
            page.history = Some(Box::new(HistoryPart::new(at.history, first, at.time)));
            page
        });
        page.messages = page.messages.max(at.place.index.saturating_add(1));
        page
    }

    /// Adds a message to the page of a history, unless it is there. Returns the bytes that it takes on the disk.
    pub(in crate::address) fn put_in_history(
        &mut self,
        at: &HistoryPlace,
        message: &Arc<Message>,
    ) -> u64 {
        let (page, index) = (self.history_page(at), at.place.index);
        let slot = match page.unwritten.back() {
            Some(last) if last.index >= index => {
                page.unwritten.binary_search_by_key(&index, |it| it.index)
            }
            _ => Err(page.unwritten.len()),
        };
        let (Err(slot), Some(part)) = (slot, &mut page.history) else {
            return 0;
        };
        if index < page.in_file {
            return 0;
        }
        let record = MessageRecord {
            message: Arc::clone(message),
            routes: SmallVec::new(),
        };
        let (size, in_memory) = (timed_entry_size(&record), message.size());
        part.note_time(index, at.time);
        page.bytes += size;
        page.unwritten_bytes += in_memory;
        page.unwritten.insert(slot, Unwritten { index, record });
        if let Some(large) = message.body.large() {
            part.large_bytes += large.size;
            page.large.insert(index, large.id);
            self.large.acquire(large.id);
        }
        self.unwritten_bytes += in_memory;
        size + message.body.in_file()
    }

    /// Replaces what is known of a page of a history by its record.
    pub(in crate::address) fn seal_history_page(
        &mut self,
        record: &HistoryPage,
        live: &mut Liveness,
    ) {
        live.dead(Key::OpenPage(record.id));
        let page = self.by_id.entry(record.id);
        let page = page.or_insert_with(|| Page::new(AddressId(0)));
        let part = HistoryPart::new(record.history, record.first, record.time);
        let part = page.history.get_or_insert_with(|| Box::new(part));
        part.seal(&record.index, record.time);
        part.large_bytes = record.large_bytes;
        page.stage = Stage::Sealed;
        (page.messages, page.in_file) = (record.messages, record.messages);
        (page.bytes, page.written) = (record.size, record.size);
        (page.unwritten, page.pieces) = Default::default();
        self.unwritten_bytes -= std::mem::take(&mut page.unwritten_bytes);
        let before = std::mem::replace(&mut page.large, record.large.clone());
        let acquire = |body: &LargeId| self.large.acquire(*body);
        record.large.values().for_each(acquire);
        (before.into_values()).for_each(|body| self.large.release(body));
    }

    /// The messages of a history's page that are not in its file, as records that need no other.
    #[doc(hidden)]
    pub fn history_entries(&self, id: PageId) -> impl Iterator<Item = HistoryEntry> {
        self.of_history(id)
            .into_iter()
            .flat_map(move |(page, part)| {
                page.unwritten
                    .iter()
                    .map(move |Unwritten { index, record }| HistoryEntry {
                        at: HistoryPlace {
                            history: part.history,
                            place: PagePlace {
                                page: id,
                                index: *index,
                            },
                            offset: part.first + u64::from(*index),
                            time: part.time_of(*index),
                        },
                        content: EntryContent::Own(record.clone()),
                    })
            })
    }

    /// The record of a sealed page of a history.
    pub(crate) fn history_record(&self, id: PageId) -> Option<HistoryPage> {
        let (page, part) = self.of_history(id)?;
        Some(HistoryPage {
            id,
            history: part.history,
            first: part.first,
            messages: page.messages,
            size: page.written,
            time: part.last_time,
            index: part.index.clone(),
            large: page.large.clone(),
            large_bytes: part.large_bytes,
        })
    }
}
