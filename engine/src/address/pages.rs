// SPDX-License-Identifier: Apache-2.0
//! The pages of all addresses, with the messages that are pending in each for each queue.

mod history;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use hind_model::id::{AddressId, LargeId, PageId, QueueId};
use hind_model::message::Message;

use crate::body_references::References;
use crate::journal::Liveness;
use crate::journal::file::FIRST_HISTORY_PAGE;
use crate::journal::record::{
    Key, Mark, MessageRecord, PagePlace, PageRecord, PagedRecord, Route, Share,
};

pub use super::page::{Page, Stage, Unwritten};

/// The pages of one address, and their totals.
#[derive(Debug, Default)]
pub struct OfAddress {
    /// The pages, oldest first.
    pub pages: BTreeSet<PageId>,
    /// The pending messages, counted once per queue.
    pub left: u64,
    /// The pending messages of each queue that has any.
    pub queues: BTreeMap<QueueId, u64>,
    /// Bytes of the messages in the pages, pending or not.
    pub bytes: u64,
}

impl OfAddress {
    fn add(&mut self, queue: QueueId, messages: u64) {
        if messages > 0 {
            self.left += messages;
            *self.queues.entry(queue).or_default() += messages;
        }
    }

    fn subtract(&mut self, queue: QueueId, messages: u64) {
        let Some(left) = self.queues.get_mut(&queue) else {
            return;
        };
        self.left -= messages;
        *left -= messages;
        if *left == 0 {
            self.queues.remove(&queue);
        }
    }
}

/// All pages.
///
/// *Invariant*: an address is in `by_address` exactly if it has a page.
#[derive(Debug, Default)]
pub struct Pages {
    by_id: BTreeMap<PageId, Page>,
    by_address: BTreeMap<AddressId, OfAddress>,
    /// Pages without pending messages. Their files are deleted once that is durable.
    done: Vec<(PageId, Page)>,
    /// Bytes of messages in memory that are to be written.
    unwritten_bytes: u64,
    /// The large bodies of messages in pages.
    pub(crate) large: References,
}

impl Pages {
    /// The page with this id.
    pub fn get(&self, id: PageId) -> Option<&Page> {
        self.by_id.get(&id)
    }

    /// A page, for changes that are not journalled.
    pub(crate) fn get_mut(&mut self, id: PageId) -> Option<&mut Page> {
        self.by_id.get_mut(&id)
    }

    /// All pages of queues, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (PageId, &Page)> {
        self.by_id
            .range(..FIRST_HISTORY_PAGE)
            .map(|(id, page)| (*id, page))
    }

    /// The number of pages of queues.
    pub fn len(&self) -> usize {
        self.by_address.values().map(|of| of.pages.len()).sum()
    }

    /// Whether queues have no page.
    pub fn is_empty(&self) -> bool {
        self.by_address.is_empty()
    }

    /// The pages of an address.
    pub fn of(&self, address: AddressId) -> Option<&OfAddress> {
        self.by_address.get(&address)
    }

    /// The pages of an address from this one on, oldest first.
    pub fn after(&self, address: AddressId, from: PageId) -> impl Iterator<Item = (PageId, &Page)> {
        let pages = self.by_address.get(&address);
        let ids = pages.into_iter().flat_map(move |of| of.pages.range(from..));
        ids.filter_map(|id| Some((*id, self.by_id.get(id)?)))
    }

    /// Bytes of messages that wait in memory to be written to their page.
    pub fn unwritten_bytes(&self) -> u64 {
        self.unwritten_bytes
    }

    /// Reserves the next index in a page, which is created if necessary.
    pub(crate) fn reserve(&mut self, id: PageId, address: AddressId) -> PagePlace {
        let page = self.page(id, address);
        let index = page.messages;
        page.messages += 1;
        page.reserved += 1;
        PagePlace { page: id, index }
    }

    /// Takes a page's unwritten messages, which count as in the file from now on.
    pub(crate) fn take_unwritten(&mut self, id: PageId) -> VecDeque<Unwritten> {
        let Some(page) = self.by_id.get_mut(&id) else {
            return VecDeque::new();
        };
        self.unwritten_bytes -= std::mem::take(&mut page.unwritten_bytes);
        page.in_file = page
            .unwritten
            .back()
            .map_or(page.in_file, |last| last.index + 1);
        std::mem::take(&mut page.unwritten)
    }

    /// Adds a message to its page for these queues. `logged`: the message is in the journal.
    pub(crate) fn put(
        &mut self,
        place: PagePlace,
        address: AddressId,
        message: &Arc<Message>,
        routes: &[Route],
        logged: bool,
    ) {
        let page = self.page(place.page, address);
        if page.stage == Stage::Sealed {
            return;
        }
        let (unwritten, bytes) = (page.unwritten_bytes, page.bytes);
        let bodies = page.large.len();
        let fresh = page.put(place.index, message, routes, logged);
        let has_body = page.large.len() > bodies;
        let added = page.bytes - bytes;
        self.unwritten_bytes += page.unwritten_bytes - unwritten;
        if let Some(of) = self.by_address.get_mut(&address) {
            fresh.into_iter().for_each(|queue| of.add(queue, 1));
            of.bytes += added;
        }
        if has_body {
            self.large.acquire_of(message);
        }
    }

    /// Ends the reservation of an index, whether or not a message was added.
    pub(crate) fn filled(&mut self, place: PagePlace, live: &mut Liveness) {
        if let Some(page) = self.by_id.get_mut(&place.page) {
            page.reserved -= 1;
        }
        self.drop_if_done(place.page, live);
    }

    /// Applies the record of a paged message.
    pub(crate) fn apply_paged(&mut self, record: &PagedRecord) {
        let MessageRecord { message, routes } = &record.message;
        self.put(record.place, record.address, message, routes, true);
    }

    /// Applies the record of a sealed page.
    pub(crate) fn apply_page(&mut self, record: &PageRecord, live: &mut Liveness) {
        live.dead(Key::OpenPage(record.id));
        let page = self.page(record.id, record.address);
        let (before, bytes) = (page.pending_counts(), page.bytes);
        let bodies: Vec<LargeId> = page.large().collect();
        let unwritten = match page.stage {
            Stage::Sealing | Stage::Sealed => page.mark_sealed(record),
            Stage::Open | Stage::Closed => page.restore(record),
        };
        let (now, bytes_now) = (page.pending_counts(), page.bytes);
        let bodies_now: Vec<LargeId> = page.large().collect();
        bodies_now
            .into_iter()
            .for_each(|body| self.large.acquire(body));
        bodies.into_iter().for_each(|body| self.large.release(body));
        self.unwritten_bytes -= unwritten;
        if let Some(of) = self.by_address.get_mut(&record.address) {
            now.into_iter()
                .for_each(|(queue, left)| of.add(queue, left));
            before
                .into_iter()
                .for_each(|(queue, left)| of.subtract(queue, left));
            of.bytes = of.bytes + bytes_now - bytes;
        }
        self.drop_if_done(record.id, live);
    }

    /// Removes a paged message from a queue, and returns whether it was pending.
    pub(crate) fn acknowledge(
        &mut self,
        queue: QueueId,
        place: PagePlace,
        live: &mut Liveness,
    ) -> bool {
        let Some(page) = self.by_id.get_mut(&place.page) else {
            return false;
        };
        let address = page.address;
        let share = page.share_mut(queue);
        let was_there = share.pending.remove(place.index);
        share.marks.remove(&place.index);
        if let Some(body) = page.take_unneeded_body(place.index) {
            self.large.release(body);
        }
        if let Some(of) = self.by_address.get_mut(&address) {
            of.subtract(queue, u64::from(was_there));
        }
        if was_there {
            self.drop_if_done(place.page, live);
        }
        was_there
    }

    /// Sets the delivery count and scheduled time of a pending message.
    pub(crate) fn mark(&mut self, queue: QueueId, place: PagePlace, mark: Mark) {
        if let Some(page) = self.by_id.get_mut(&place.page) {
            let share = page.share_mut(queue);
            if share.pending.contains(place.index) {
                share.marks.insert(place.index, mark);
            }
        }
    }

    /// Removes all of a queue's messages from a page.
    pub(crate) fn purge(&mut self, queue: QueueId, id: PageId, live: &mut Liveness) {
        let Some(page) = self.by_id.get_mut(&id) else {
            return;
        };
        let Ok(at) = page.share_at(queue) else {
            return;
        };
        let (_, share) = page.shares.remove(at);
        let with_body: Vec<u32> = page.large.keys().copied().collect();
        for body in with_body
            .into_iter()
            .filter_map(|index| page.take_unneeded_body(index))
        {
            self.large.release(body);
        }
        if let Some(of) = self.by_address.get_mut(&page.address) {
            of.subtract(queue, u64::from(share.pending.len()));
        }
        self.drop_if_done(id, live);
    }

    /// Removes a deleted queue's messages from the pages of its address, or (`None`) from all pages.
    pub(crate) fn remove_queue(
        &mut self,
        queue: QueueId,
        of: Option<AddressId>,
        live: &mut Liveness,
    ) {
        let has_share = |(_, page): &(PageId, &Page)| page.share(queue).is_some();
        let pages: Vec<PageId> = match of {
            Some(of) => self
                .after(of, PageId(0))
                .filter(has_share)
                .map(|(id, _)| id)
                .collect(),
            None => self.iter().filter(has_share).map(|(id, _)| id).collect(),
        };
        for page in pages {
            self.purge(queue, page, live);
        }
    }

    /// The record of a sealed page.
    pub(crate) fn record(
        &self,
        id: PageId,
        is_logged: impl Fn(QueueId) -> bool,
    ) -> Option<PageRecord> {
        let page = self.by_id.get(&id)?;
        let share = |(queue, share): &(QueueId, Share)| {
            let pending = share.pending.intersection(&page.durable);
            let mut marks = share.marks.clone();
            marks.retain(|index, _| pending.contains(*index));
            let wanted = is_logged(*queue) && !pending.is_empty();
            wanted.then_some((*queue, Share { pending, marks }))
        };
        Some(PageRecord {
            id,
            address: page.address,
            messages: page.messages,
            size: page.written,
            first: page.first,
            expires: page.expires,
            durable: page.durable.clone(),
            shares: page.shares.iter().filter_map(share).collect(),
            large: page.large.clone(),
        })
    }

    /// Takes the pages without pending messages, so that their files can be deleted.
    pub(crate) fn take_done(&mut self) -> Vec<(PageId, Page)> {
        std::mem::take(&mut self.done)
    }

    /// Whether a page without pending messages waits for deletion.
    pub fn has_done(&self) -> bool {
        !self.done.is_empty()
    }

    fn page(&mut self, id: PageId, address: AddressId) -> &mut Page {
        self.by_id.entry(id).or_insert_with(|| {
            self.by_address.entry(address).or_default().pages.insert(id);
            Page::new(address)
        })
    }

    fn drop_if_done(&mut self, id: PageId, live: &mut Liveness) {
        if self.by_id.get(&id).is_some_and(Page::is_done) {
            self.drop_page(id, live);
        }
    }

    /// Removes a page, and has its file deleted.
    pub(super) fn drop_page(&mut self, id: PageId, live: &mut Liveness) {
        let Some(mut page) = self.by_id.remove(&id) else {
            return;
        };
        page.unwritten.clear();
        for body in std::mem::take(&mut page.large).into_values() {
            self.large.release(body);
        }
        live.dead(Key::OpenPage(id));
        live.dead(Key::Page(id));
        self.unwritten_bytes -= std::mem::take(&mut page.unwritten_bytes);
        if let Some(of) = self.by_address.get_mut(&page.address) {
            of.pages.remove(&id);
            of.bytes -= page.bytes;
            if of.pages.is_empty() {
                assert_eq!(of.left, 0, "pending messages without a page");
                self.by_address.remove(&page.address);
            }
        }
        self.done.push((id, page));
    }

    /// Checks the invariants; for the simulator and tests.
    ///
    /// # Panics
    /// If one does not hold.
    pub fn check(&self) {
        let mut unwritten = 0;
        let mut left: BTreeMap<AddressId, BTreeMap<QueueId, u64>> = BTreeMap::new();
        for (id, page) in &self.by_id {
            assert!(!page.is_done(), "page {id} should be gone");
            let in_memory = page.unwritten.iter();
            let sum: u64 = in_memory.map(|one| one.record.message.size()).sum();
            assert_eq!(sum, page.unwritten_bytes, "page {id}: bytes in memory");
            unwritten += sum;
            if page.history.is_some() {
                continue;
            }
            let of = left.entry(page.address).or_default();
            for (queue, count) in page.pending_counts() {
                *of.entry(queue).or_default() += count;
            }
        }
        assert_eq!(unwritten, self.unwritten_bytes, "bytes of pages in memory");
        for of in self.by_address.values() {
            assert_eq!(
                of.left,
                of.queues.values().sum::<u64>(),
                "what is left of pages"
            );
        }
        let listed = self.by_address.iter();
        let listed: BTreeMap<_, _> = listed.map(|(id, of)| (*id, of.queues.clone())).collect();
        assert_eq!(left, listed, "what is left of pages, by queue");
    }
}
