// SPDX-License-Identifier: Apache-2.0
//! Page reads for browsers. The messages are not kept, so they affect neither the queue's cursor nor its memory.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{MessageId, PageId, QueueId};
use hind_model::message::Message;

use super::Consumers;
use crate::journal::page::Entries;
use crate::journal::record::{LastAddress, PagePlace};
use crate::keys::ConsumerKey;
use crate::paging::chunk::PageChunk;
use crate::paging::intake::origin_of;
use crate::paging::{Depager, Reader};
use crate::queue::Place;
use crate::queue::page_cursor::Place as InPage;
use crate::store::Store;
use crate::turn::Turn;

/// Bytes read at once: as many as the browser has credit for, within these bounds.
const CHUNK: std::ops::RangeInclusive<u64> = 64 * 1024..=1024 * 1024;
/// The most browsers that read from the disk at the same time.
const READS_MAX: usize = 2;

impl Consumers {
    /// Browses a page from `place` on: from memory if that part is not in the file yet.
    pub(super) fn browse_page(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        key: ConsumerKey,
        id: QueueId,
        place: InPage,
        turn: &mut Turn<'_>,
    ) {
        let page = store.page(place.page);
        if page.is_some_and(|page| place.index >= page.in_file) {
            return self.browse_unwritten(store, key, id, place, turn);
        }
        let queue = store.queue_mut(id);
        let Some(browser) = queue.and_then(|queue| queue.browser_mut(key)) else {
            return;
        };
        let at_least = browser.begin_read(place);
        if self.browsing.reading >= READS_MAX {
            self.browsing.held.push_back((id, key));
            return;
        }
        self.browsing.reading += 1;
        let credit = u64::try_from(browser.credit.bytes).unwrap_or(0);
        let length = credit.clamp(*CHUNK.start(), *CHUNK.end());
        let length = length.max(at_least);
        depager.request_read(store.state(), Reader::Browser(id, key), place, length, turn);
    }

    fn browse_unwritten(
        &mut self,
        store: &mut Store,
        key: ConsumerKey,
        id: QueueId,
        from: InPage,
        turn: &mut Turn<'_>,
    ) {
        let Some(page) = store.page(from.page) else {
            return;
        };
        let visible = page.visible();
        let kept = page.unwritten.iter();
        let kept = kept.filter(|one| (from.index..visible).contains(&one.index));
        let kept: Vec<(u32, Arc<Message>)> = kept
            .map(|one| (one.index, one.record.message.clone()))
            .collect();
        let mut to = InPage {
            index: visible,
            ..from
        };
        for (index, message) in kept {
            if !browse_up_to(store, key, id, message.id, turn) {
                to.index = index;
                break;
            }
            if is_browsed(store, key, id, from.page, index, &message, turn.now.wall) {
                deliver_to_browser(store, key, id, message, turn);
            }
        }
        self.browse_from(store, key, id, to, 0);
    }

    /// Delivers the messages of a chunk that was read for a browser.
    pub(crate) fn browse_chunk(
        &mut self,
        store: &mut Store,
        id: QueueId,
        key: ConsumerKey,
        chunk: PageChunk,
        bytes: &Bytes,
        turn: &mut Turn<'_>,
    ) {
        let queue = store.queue(id);
        let Some(from) = queue.and_then(|queue| Some(queue.browsers().get(&key)?.position()))
        else {
            return;
        };
        let Some(page) = store.page(chunk.page) else {
            return self.browse_from(store, key, id, from, 0);
        };
        let last = chunk.is_cut_short || chunk.offset + bytes.len() as u64 >= page.written;
        let end = page.in_file.min(page.visible());
        let mut entries = Entries::new(chunk.page, chunk.offset, bytes, last);
        let mut addresses = LastAddress::default();
        let mut index = from.index;
        for entry in entries.by_ref() {
            if entry.index < from.index {
                continue;
            }
            let record = entry.decode_shared(&mut addresses);
            let message = record.as_ref().map(|record| &record.message);
            let before = message.map_or(MessageId(0), |message| message.id);
            if entry.index >= end || !browse_up_to(store, key, id, before, turn) {
                let to = InPage {
                    page: chunk.page,
                    index: entry.index.min(end),
                    offset: entry.offset,
                };
                return self.browse_from(store, key, id, to, 0);
            }
            index = entry.index + 1;
            let is_browsed = message.is_some_and(|it| {
                is_browsed(store, key, id, chunk.page, entry.index, it, turn.now.wall)
            });
            if let Some(record) = is_browsed.then(|| entry.decode(&mut addresses)).flatten() {
                deliver_to_browser(store, key, id, record.message, turn);
            }
        }
        let resume = entries.resume();
        let to = InPage {
            page: chunk.page,
            index: if last { index.max(end) } else { index },
            offset: resume.offset,
        };
        let at_least = if last { 0 } else { resume.at_least as u64 };
        self.browse_from(store, key, id, to, at_least);
    }

    /// Moves a browser past the file of an unreadable page. The loss is reported when the queue itself reads it.
    pub(crate) fn browse_past(
        &mut self,
        store: &mut Store,
        page_id: PageId,
        id: QueueId,
        key: ConsumerKey,
    ) {
        let page = store.page(page_id);
        let end = page.map_or(u32::MAX, |page| page.in_file);
        let to = InPage {
            page: page_id,
            index: end,
            offset: 0,
        };
        self.browse_from(store, key, id, to, 0);
    }

    /// Accounts for the end of a browser's read, and lets waiting browsers run.
    pub(crate) fn finish_browser_read(&mut self) {
        self.browsing.reading -= 1;
        let free = READS_MAX.saturating_sub(self.browsing.reading);
        let held = self.browsing.held.len().min(free);
        let next = self.browsing.held.drain(..held);
        self.browsing.runnable.extend(next);
    }

    /// How many browsers wait for a page read.
    pub(crate) fn browser_reads(&self) -> usize {
        self.browsing.reading
    }

    /// Stores a browser's page position, and schedules it again.
    fn browse_from(
        &mut self,
        store: &mut Store,
        key: ConsumerKey,
        id: QueueId,
        to: InPage,
        at_least: u64,
    ) {
        let queue = store.queue_mut(id);
        if let Some(browser) = queue.and_then(|queue| queue.browser_mut(key)) {
            browser.end_read(to, at_least);
            self.schedule_browser(store, key, id);
        }
    }
}

/// Delivers the unpaged messages that precede `up_to`. Returns whether the browser has credit left.
pub(super) fn browse_up_to(
    store: &mut Store,
    key: ConsumerKey,
    id: QueueId,
    up_to: MessageId,
    turn: &mut Turn<'_>,
) -> bool {
    let queue = store.queue_mut(id);
    queue.is_some_and(|it| it.browse_behind_pages(key, up_to, turn.now.wall, turn.events))
}

/// Whether a browser is to receive a paged message: it matches, is pending for the queue, is due, and is not being
/// delivered.
fn is_browsed(
    store: &mut Store,
    key: ConsumerKey,
    id: QueueId,
    page: PageId,
    index: u32,
    message: &Message,
    wall: u64,
) -> bool {
    let share = store.page(page).and_then(|page| page.share(id));
    let Some(share) = share.filter(|share| share.pending.contains(index)) else {
        return false;
    };
    let mark = share.marks.get(&index);
    let is_due = mark.is_none_or(|mark| mark.scheduled <= wall);
    let origin = origin_of(store.state(), PagePlace { page, index });
    let Some(queue) = store.queue_mut(id) else {
        return false;
    };
    let entry = queue.entry(message.id);
    let is_free = entry.is_none_or(|it| matches!(it.place, Place::Ready | Place::Ahead));
    let browser = queue.browser_mut(key);
    browser.is_some_and(|it| it.examine(message, origin, key.0, wall)) && is_due && is_free
}

fn deliver_to_browser(
    store: &mut Store,
    key: ConsumerKey,
    id: QueueId,
    message: Arc<Message>,
    turn: &mut Turn<'_>,
) {
    let queue = store.queue_mut(id);
    let browser = queue.and_then(|queue| queue.browser_mut(key));
    turn.events
        .extend(browser.map(|browser| browser.deliver(key, message)));
}
