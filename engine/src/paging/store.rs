// SPDX-License-Identifier: Apache-2.0
//! Starts and stops the paging of an address, and writes its pages.
//!
//! A paged message is in the journal like any other, but stays in memory only until it is written to its page file. Once that
//! file is synced, the journal drops the message.

use std::sync::Arc;

use hind_model::event::Block;
use hind_model::id::{AddressId, ConnectionId, PageId};
use hind_model::ordered::OrderedSet;

use super::PageStore;
use crate::address::histories::HistoryLink;
use crate::address::pages::{Page, Stage};
use crate::clients::Clients;
use crate::journal::page::{Appender, PageHeader};
use crate::journal::record::PagePlace;
use crate::journal::request::{PageRequest, Request};
use crate::notice::Notice;
use crate::queue_operation::ring::trim_ring_pages;
use crate::state::State;
use crate::store::Store;
use crate::store::paged::schedule_depage;
use crate::turn::Turn;

/// Bytes of a page that are collected in memory before they are written.
const PIECE: u64 = 64 * 1024;
/// The same for a history. Each write wakes the disk's thread, and readers at its end take their messages from memory.
const HISTORY_PIECE: u64 = 256 * 1024;
/// The most bytes that all pages together may collect in memory.
const UNWRITTEN_MAX: u64 = 4 * 1024 * 1024;
/// The most bytes in all open pages together. The journal still holds them, so recovery must replay them.
const UNSEALED_MAX: u64 = 32 * 1024 * 1024;
/// The backlog of page writes, in bytes, above which the producers of paging addresses are blocked.
const WRITE_BACKLOG_MAX: u64 = 16 * 1024 * 1024;

impl PageStore {
    /// Bytes of pages handed to the disk and not yet written.
    pub(crate) fn write_backlog(&self) -> u64 {
        self.write_backlog
    }

    /// Resumes paging after replay.
    pub(crate) fn start_paging(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        turn.storage.ask(Request::Page(PageRequest::List));
        self.deleted_before_listing = Some(OrderedSet::new());
        let pages = store.pages().iter();
        let pages: Vec<_> = pages
            .map(|(id, page)| (id, page.address, page.stage))
            .collect();
        for (id, address, stage) in pages {
            let Some(address) = store.address_mut(address) else {
                continue;
            };
            address.paging.active = true;
            let before = match stage {
                Stage::Sealed => None,
                _ => address.paging.open.replace(id),
            };
            if stage != Stage::Sealed {
                self.unwritten.insert(id);
                self.touched.insert(id);
            }
            before
                .into_iter()
                .for_each(|before| self.close_page(store, before));
            schedule_depage(store, id);
        }
        self.resume_histories(store);
        let of = store.pages().iter().map(|(_, page)| page.address);
        for address in of.collect::<OrderedSet<_>>() {
            store.check_page_limit(address, turn);
        }
    }

    /// Deletes the page files that the journal does not know, and notes those that will be rewritten.
    pub(crate) fn delete_unknown(
        &mut self,
        store: &mut Store,
        files: &[PageId],
        turn: &mut Turn<'_>,
    ) {
        Self::report_missing(store, files, turn);
        let deleted = self.deleted_before_listing.take().unwrap_or_default();
        for id in files {
            match store.page(*id) {
                None if deleted.contains(id) => {}
                None => turn.storage.ask(Request::Page(PageRequest::Delete(*id))),
                Some(page) if page.stage < Stage::Sealed => {
                    self.left_over.insert(*id);
                }
                Some(_) => {}
            }
        }
    }

    /// Writes, seals and deletes the pages that are due for it. Runs at the end of a turn.
    pub(crate) fn finish_pages(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        for id in store.take_grown_pages() {
            self.unwritten.insert(id);
            self.touched.insert(id);
        }
        self.close_next_small(store);
        for id in std::mem::take(&mut self.touched) {
            // A page that was written in the meantime may be sealed by now, and must never be written again.
            if self.unwritten.contains(&id) && is_due_to_be_written(store.state(), id) {
                self.write_page(store, id, turn);
            }
        }
        self.bound_unwritten(store, turn);
        self.bound_unsealed(store, turn);
        if !self.closed.is_empty() {
            self.seal_closed(store, turn);
        }
        if store.pages().has_done() {
            self.delete_done(store, turn);
        }
        if !self.blocked.is_empty() {
            self.unblock_producers(store, clients, turn);
        }
        store.release_page_limits(turn);
    }

    /// Whether [`PageStore::finish_pages`] has nothing to do.
    pub(crate) fn is_idle(&self, store: &Store) -> bool {
        let state = store.state();
        let has_pages =
            self.open > 0 || state.pages().unwritten_bytes() > 0 || state.pages().has_done();
        let has_changes =
            !self.touched.is_empty() || !self.closed.is_empty() || self.has_small_to_close(state);
        !has_pages && !has_changes && self.blocked.is_empty() && !store.has_page_work()
    }

    /// Whether so many page writes are under way that producers must wait.
    pub(crate) fn is_backlogged(&self, store: &Store) -> bool {
        self.write_backlog > store.share_of_memory(16, WRITE_BACKLOG_MAX)
    }

    /// Blocks a producer if its address is paging or keeps a history, and the backlog of page writes is too large.
    #[inline]
    pub(crate) fn wait_for_pages(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        if self.write_backlog == 0 || !self.is_backlogged(store) {
            return;
        }
        let address = store.address(id);
        if let Some(address) = address.filter(|it| {
            it.paging.active || it.pages_by_policy() && matches!(it.history, HistoryLink::On(_))
        }) {
            let name = address.record.name.clone();
            self.blocked.insert(name.clone());
            turn.events
                .extend(clients.block(from, Block::AddressFull(name)));
        }
    }

    fn unblock_producers(&mut self, store: &Store, clients: &mut Clients, turn: &mut Turn<'_>) {
        if self.write_backlog > store.share_of_memory(16, WRITE_BACKLOG_MAX) / 2 {
            return;
        }
        for name in std::mem::take(&mut self.blocked) {
            turn.events
                .extend(clients.unblock(&Block::AddressFull(name)));
        }
    }

    /// Writes the oldest pages while too much is in memory. The newest messages may be consumed before they need
    /// writing.
    fn bound_unwritten(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let limit = store.share_of_memory(16, UNWRITTEN_MAX);
        if store.pages().unwritten_bytes() <= limit {
            return;
        }
        // Thousands of quiet histories must not all get their files at once.
        for written in 0.. {
            let target = if written < 16 { limit / 2 } else { limit };
            if store.pages().unwritten_bytes() <= target {
                return;
            }
            let Some(id) = self.unwritten.first().copied() else {
                return;
            };
            self.write_page(store, id, turn);
        }
    }

    /// Writes a page's unwritten messages to its file.
    fn write_page(&mut self, store: &mut Store, id: PageId, turn: &mut Turn<'_>) {
        self.unwritten.remove(&id);
        let Some(page) = store.page(id) else {
            return;
        };
        let closed = page.stage > Stage::Open;
        let address = store.address(page.address);
        let name = address_of(store.state(), page).map_or("", |name| name);
        let limit = address.map_or(u64::MAX, |address| address.settings.page_size_bytes);
        let file = self.files.entry(id).or_insert_with(|| {
            Appender::new(&PageHeader {
                page: id,
                address: page.address,
                name: name.to_owned(),
            })
        });
        let unwritten = store.take_unwritten(id);
        let mut history = store.page_mut(id).and_then(|it| it.history.as_mut());
        for kept in unwritten {
            let time = history.as_mut().map(|it| it.write(kept.index, file.end()));
            file.push_timed(kept.index, time, &kept.record);
        }
        let more = file.collected();
        self.write_backlog += more;
        if closed {
            *self.sealing.entry(id).or_default() += more;
        } else {
            self.open += more;
        }
        let request = file.take();
        let written = file.end();
        turn.storage.ask_all(request.map(Request::Page));
        if let Some(page) = store.page_mut(id) {
            page.pieces.push((page.in_file, written));
            page.written = written;
        }
        if written >= limit {
            self.close_page(store, id);
        }
    }

    /// Closes the largest open pages while the journal holds too many paged messages.
    fn bound_unsealed(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let limit = store.share_of_memory(8, UNSEALED_MAX);
        if self.open <= limit {
            return;
        }
        let files = self.files.iter();
        let open = files.filter(|(id, _)| !self.sealing.contains_key(id));
        let mut open: Vec<_> = open.map(|(id, file)| (file.end(), *id)).collect();
        open.sort_unstable();
        while self.open > limit / 2
            && let Some((_, id)) = open.pop()
        {
            self.close_page(store, id);
            if self.unwritten.contains(&id) {
                self.write_page(store, id, turn);
            }
        }
    }

    /// Closes a page to new messages so that it can be sealed.
    pub(crate) fn close_page(&mut self, store: &mut Store, id: PageId) {
        let Some(page) = store.page_mut(id) else {
            return;
        };
        if page.stage > Stage::Open {
            return;
        }
        page.close();
        if page.unwritten_bytes > 0 {
            self.unwritten.insert(id);
            self.touched.insert(id);
        }
        let address = page.address;
        let written = self.files.get(&id).map_or(0, Appender::end);
        self.open -= written;
        self.sealing.insert(id, written);
        self.closed.insert(id);
        if let Some(address) = store.address_mut(address)
            && address.paging.open == Some(id)
        {
            address.paging.open = None;
        }
    }

    fn seal_closed(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        for id in self.closed.clone() {
            let Some(page) = store.page_mut(id) else {
                self.closed.remove(&id);
                continue;
            };
            // A sealed page must not contain a message that could still be lost with the end of the journal.
            let complete = page.reserved == 0 && page.held.is_empty();
            if complete && page.unwritten.is_empty() {
                page.stage = Stage::Sealing;
                self.closed.remove(&id);
                let address = page.address;
                turn.storage.ask(Request::Page(PageRequest::Seal(id)));
                trim_ring_pages(store, address, turn);
            }
        }
    }

    fn delete_done(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        for (id, page) in store.take_done_pages() {
            // Replay can finish the known part of a page before a later record restores the rest.
            if store.page(id).is_some() {
                continue;
            }
            self.unwritten.remove(&id);
            self.closed.remove(&id);
            self.forget_file(id);
            if let Some(address) = store.address_mut(page.address) {
                if address.paging.open == Some(id) {
                    address.paging.open = None;
                }
                for queue in address.queues.clone() {
                    if let Some(queue) = store.queue_mut(queue) {
                        queue.forget_page(id);
                    }
                    store.set_alarm(queue);
                    // The queue may have been waiting for this last page.
                    store.mark_to_depage(queue);
                }
            }
            // Otherwise a queue does this when it is depaged.
            if (store.address(page.address)).is_some_and(|it| it.queues.is_empty()) {
                stop_paging_if_done(store, page.address, turn);
            }
            // Before the listing, it is unknown whether an earlier run has left a file.
            let is_unlisted =
                (self.deleted_before_listing.as_mut()).is_some_and(|it| it.insert(id));
            if self.left_over.remove(&id) || page.written > 0 || is_unlisted {
                let delete = Request::Page(PageRequest::Delete(id));
                turn.storage.ask_when_synced(delete);
            }
        }
    }

    fn forget_file(&mut self, id: PageId) {
        let file = self.files.remove(&id);
        if self.sealing.remove(&id).is_none() {
            self.open -= file.map_or(0, |file| file.end());
        }
    }

    /// The disk has written this many bytes to a page file.
    pub(crate) fn page_appended(&mut self, bytes: u64) {
        self.write_backlog = self.write_backlog.saturating_sub(bytes);
    }

    /// Journals a page whose file is synced, so that the journal can drop its messages.
    pub(crate) fn page_sealed(&mut self, store: &mut Store, id: PageId, turn: &mut Turn<'_>) {
        self.forget_file(id);
        let page = store.page(id);
        if page.is_none_or(|page| page.stage != Stage::Sealing) {
            return;
        }
        // The header of the file counts against the limit of a history from now on.
        let history = page.and_then(|it| it.history.as_ref());
        self.appends.to_review.extend(history.map(|it| it.history));
        if let Some(record) = store.state().sealed_page_record(id) {
            store.write(None, &[record], false, turn);
        }
    }
}

/// The name of the address whose queues or history a page belongs to.
pub(super) fn address_of<'a>(state: &'a State, page: &Page) -> Option<&'a Arc<str>> {
    match &page.history {
        Some(part) => Some(&state.histories().get(part.history)?.bounds().address),
        None => Some(&state.addresses().get(page.address)?.record.name),
    }
}

/// Lets queues or streams read a paged message that was waiting at the gate.
pub(crate) fn make_visible(store: &mut Store, place: PagePlace) {
    if let Some(page) = store.page_mut(place.page) {
        page.held.remove(&place.index);
        match &page.history {
            Some(part) => {
                let (history, end) = (part.history, part.first + u64::from(page.visible()));
                store.histories_mut().make_durable(history, end);
            }
            None => schedule_depage(store, place.page),
        }
    }
}

fn is_due_to_be_written(state: &State, id: PageId) -> bool {
    let page = state.pages().get(id);
    page.is_none_or(|page| {
        let address = state.addresses().get(page.address);
        let piece = match page.history {
            Some(_) => HISTORY_PIECE,
            None => address.map_or(PIECE, |it| PIECE.min(it.settings.page_size_bytes)),
        };
        page.unwritten_bytes >= piece || page.stage > Stage::Open
    })
}

/// Stops paging if all pending messages of the address are in memory and it has capacity.
pub(super) fn stop_paging_if_done(store: &mut Store, id: AddressId, turn: &mut Turn<'_>) {
    let Some(address) = store.address(id) else {
        return;
    };
    if !address.paging.active {
        return;
    }
    let left = store.pages().of(id).map_or(0, |of| of.left);
    // Under another policy, a paging address counts as full. Without pages, nothing would check it again.
    if !store.may_stop_paging(address) && (left > 0 || address.pages_by_policy()) {
        return;
    }
    let queues = address.queues.iter().filter_map(|id| store.queue(*id));
    let in_memory: u64 = queues
        .clone()
        .map(|queue| queue.cursor().in_memory.messages)
        .sum();
    // New messages must not overtake read-ahead ones that the cursor has not reached.
    let in_order = queues.clone().all(|queue| queue.cursor().ahead.is_empty());
    if left == in_memory
        && in_order
        && let Some(address) = store.address_mut(id)
    {
        address.paging.active = false;
        let address = address.record.name.clone();
        let fill = store.fill(id);
        turn.notices.push(Notice::PagingStopped { address, fill });
    }
}
