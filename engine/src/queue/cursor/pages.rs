// SPDX-License-Identifier: Apache-2.0
//! The paged part of every [`Cursor`](super::Cursor): from page to page, and in each through its file and its unwritten messages.

use std::sync::Arc;

use bytes::{Buf, Bytes};
use hind_model::id::{AddressId, MessageId, PageId, QueueId};
use hind_model::message::Message;

use super::{Filter, Found, InPage, Next};
use crate::address::pages::{Page, Pages};
use crate::journal::index_set::IndexSet;
use crate::journal::page::Entries;
use crate::journal::record::{LastAddress, PagePlace};
use crate::queue::Queue;

/// Whose messages a walk visits.
#[derive(Clone, Copy, Debug)]
pub(super) enum Scope {
    Queue(QueueId),
    Address(AddressId),
    /// Only the page in which the walk begins, for one queue or for all.
    Page(Option<QueueId>),
}

impl Scope {
    pub fn queue(self) -> Option<QueueId> {
        match self {
            Self::Queue(id) => Some(id),
            Self::Address(_) => None,
            Self::Page(id) => id,
        }
    }

    fn any_pending(self, page: &Page, test: impl Fn(&IndexSet) -> bool) -> bool {
        match self.queue() {
            Some(id) => page.share(id).is_some_and(|it| test(&it.pending)),
            None => page.shares().any(|(_, it)| test(&it.pending)),
        }
    }

    fn includes(self, page: &Page, index: u32) -> bool {
        page.history.is_some() || self.any_pending(page, |it| it.contains(index))
    }

    fn includes_any_from(self, page: &Page, index: u32) -> bool {
        match page.history {
            Some(_) => matches!(self, Self::Page(None)) && index < page.messages,
            None => self.any_pending(page, |it| it.last() >= Some(index)),
        }
    }
}

/// The bytes of the current page from the walk's offset on.
#[derive(Debug, Default)]
pub(super) enum Buffer {
    #[default]
    Empty,
    Reading,
    Filled {
        bytes: Bytes,
        is_cut_short: bool,
    },
}

/// A position in pages. The position stays at the end of the last page, because that page may grow.
#[derive(Debug)]
pub(super) struct PageWalk {
    pub scope: Scope,
    /// Newer messages are left out.
    pub last: MessageId,
    pub stops_at_gate: bool,
    pub at: InPage,
    pub buffer: Buffer,
    pub unreadable: u64,
    /// Whether a page that the walk has left had more messages for the queue than the walk met there.
    pub has_missed_arrival: bool,
    met_in_page: u32,
    /// The length that the next read needs to hold a whole message.
    at_least: u64,
    has_met_damage: bool,
    addresses: LastAddress,
}

impl PageWalk {
    pub fn new(scope: Scope) -> Self {
        Self {
            scope,
            last: MessageId(u64::MAX),
            stops_at_gate: false,
            at: InPage::default(),
            buffer: Buffer::Empty,
            unreadable: 0,
            has_missed_arrival: false,
            met_in_page: 0,
            at_least: 0,
            has_met_damage: false,
            addresses: LastAddress::default(),
        }
    }

    /// Moves forward to `place`, unless the walk is past it.
    pub fn skip_to(&mut self, place: InPage) {
        if place.page > self.at.page {
            (self.at, self.buffer) = (place, Buffer::Empty);
            (self.met_in_page, self.at_least) = (0, 0);
        } else if place.page == self.at.page && place.index > self.at.index {
            self.at.index = place.index;
            if matches!(self.buffer, Buffer::Empty) {
                self.at.offset = self.at.offset.max(place.offset);
            }
        }
    }

    /// Moves to the page that has the next message, and returns that page.
    pub fn seek<'a>(&mut self, queue: Option<&Queue>, pages: &'a Pages) -> Option<&'a Page> {
        if let Some(page) = pages.get(self.at.page) {
            if self.scope.includes_any_from(page, self.at.index) {
                return Some(page);
            }
            self.has_missed_arrival |=
                queue.is_some_and(|it| page.left(it.id()) > self.met_in_page);
        }
        self.buffer = Buffer::Empty;
        let address = match self.scope {
            Scope::Queue(_) => queue?.address_id(),
            Scope::Address(id) => id,
            Scope::Page(_) => return None,
        };
        let mut later = pages.after(address, PageId(self.at.page.0.checked_add(1)?));
        let (id, page) =
            later.find(|(_, it)| it.first <= self.last && self.scope.includes_any_from(it, 0))?;
        self.skip_to(InPage {
            page: id,
            ..InPage::default()
        });
        Some(page)
    }

    pub fn next(&mut self, queue: Option<&Queue>, pages: &Pages, filter: Filter<'_>) -> Next {
        let Some(page) = self.seek(queue, pages) else {
            return Next::End;
        };
        match std::mem::take(&mut self.buffer) {
            _ if self.stops_at_gate && self.at.index >= page.visible() => Next::End,
            _ if self.at.index >= page.in_file => self.next_unwritten(page, filter),
            Buffer::Filled {
                bytes,
                is_cut_short,
            } => self.next_in_file(page, bytes, is_cut_short, filter),
            Buffer::Empty | Buffer::Reading => {
                self.at.offset = self.at.offset.max(page.offset_of(self.at.index));
                Next::Read(self.at, self.at_least)
            }
        }
    }

    fn next_unwritten(&mut self, page: &Page, filter: Filter<'_>) -> Next {
        let index = self.at.index;
        match page
            .unwritten
            .get(page.unwritten.partition_point(|it| it.index < index))
        {
            Some(one) if one.index > index => self.skip_unread(page, one.index),
            Some(one) if self.scope.includes(page, index) => {
                let message = &one.record.message;
                let selected = filter
                    .is_none_or(|it| it(message))
                    .then(|| Arc::clone(message));
                self.pass_message(selected, page.written)
            }
            _ => self.skip_unread(page, index + 1),
        }
    }

    fn next_in_file(
        &mut self,
        page: &Page,
        mut bytes: Bytes,
        is_cut_short: bool,
        filter: Filter<'_>,
    ) -> Next {
        let InPage { index, offset, .. } = self.at;
        let is_last = is_cut_short || offset + bytes.len() as u64 >= page.written;
        let mut entries = Entries::new(self.at.page, offset, &bytes, is_last);
        let entry = entries.find(|it| it.index >= index);
        self.has_met_damage |= is_cut_short || !entries.damaged().is_empty();
        let resume = entries.resume();
        let (next, end) = match entry {
            None if is_last => return self.skip_unread(page, page.in_file),
            None => {
                (self.at.offset, self.at_least) = (resume.offset, resume.at_least as u64);
                return Next::Skipped;
            }
            Some(entry) if entry.index > index => (
                self.skip_unread(page, entry.index.min(page.in_file)),
                entry.offset,
            ),
            Some(_) if !self.scope.includes(page, index) => {
                (self.skip_unread(page, index + 1), resume.offset)
            }
            Some(entry) => {
                let is_rejected = filter.is_some_and(|selects| {
                    let shared = entry.decode_shared(&mut self.addresses);
                    shared.is_some_and(|it| !selects(&it.message))
                });
                let copy = (!is_rejected)
                    .then(|| entry.decode(&mut self.addresses))
                    .flatten();
                self.unreadable += u64::from(!is_rejected && copy.is_none());
                (
                    self.pass_message(copy.map(|it| it.message), entry.offset),
                    resume.offset,
                )
            }
        };
        bytes.advance((end - offset) as usize);
        (self.at.offset, self.at_least) = (end, 0);
        self.buffer = Buffer::Filled {
            bytes,
            is_cut_short,
        };
        next
    }

    /// Moves past a message of the scope, and returns it if it is selected.
    fn pass_message(&mut self, selected: Option<Arc<Message>>, offset: u64) -> Next {
        let InPage { page, index, .. } = self.at;
        self.at.index += 1;
        self.met_in_page += 1;
        match selected.filter(|it| it.id <= self.last) {
            Some(message) => Next::Message(Found {
                message,
                place: Some(PagePlace { page, index }),
                offset,
            }),
            None => Next::Skipped,
        }
    }

    /// Moves to the index `end`, and counts the scope's messages on the way as unreadable.
    fn skip_unread(&mut self, page: &Page, end: u32) -> Next {
        // A history does not record which of its indices have a message.
        if page.history.is_none() || self.has_met_damage {
            let missing = (self.at.index..end).filter(|it| self.scope.includes(page, *it));
            self.unreadable += missing.count() as u64;
        }
        self.at.index = end;
        Next::Skipped
    }
}
