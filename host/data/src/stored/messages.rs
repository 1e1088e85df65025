// SPDX-License-Identifier: Apache-2.0
//! Reads the messages of an address in the order of its queues, from the journal and from pages, and their large bodies.

use std::collections::BTreeMap;
use std::fs;
use std::io;

use bytes::Bytes;
use hind_disk::read_at;
use hind_engine::address::page::{Page, Stage};
use hind_engine::journal::file::File;
use hind_engine::journal::large_message::Chunks;
use hind_engine::journal::page::Entries;
use hind_engine::journal::record::LastAddress;
use hind_model::id::{AddressId, MessageId, PageId, QueueId};
use hind_model::message::LargeBody;

use super::{MessageRecord, PagePlace, Route, StoredData};
use crate::recovery::files;

/// How much of a page is read at once, unless one entry is larger.
const PAGE_PART: usize = 1 << 20;

/// Which messages are read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Selection {
    /// Whether those in the journal are.
    pub journal: bool,
    /// The most pages of the address.
    pub pages: usize,
}

impl Selection {
    /// Every message.
    pub const ALL: Self = Self {
        journal: true,
        pages: usize::MAX,
    };
}

/// What [`StoredData::messages`] finds.
#[derive(Clone, Debug)]
pub enum Item {
    /// A message with the queues of the address that it is still on, and its place if it is paged.
    Message(MessageRecord, Option<PagePlace>),
    /// Messages that a queue should have in a page.
    Lost {
        /// The queue.
        queue: QueueId,
        /// Their number.
        count: u64,
        /// What is wrong with the page.
        cause: Unreadable,
    },
}

/// A page or large body that is missing or damaged, with the name of its file and the reason.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Unreadable(pub String);

impl Unreadable {
    fn of(file: File, why: impl std::fmt::Display) -> Self {
        Self(format!("{}: {why}", file.name()))
    }
}

impl StoredData {
    /// Passes on the messages of an address's queues, each queue's oldest first.
    ///
    /// # Errors
    /// The first that `visit` returns.
    pub fn messages(
        &self,
        address: AddressId,
        selection: Selection,
        visit: &mut dyn FnMut(Item) -> io::Result<()>,
    ) -> io::Result<()> {
        let mut journal = match selection.journal {
            true => self.in_journal(address),
            false => BTreeMap::new(),
        };
        let pages = self.state.pages.after(address, PageId(0));
        for (id, page) in pages.take(selection.pages) {
            self.in_page(id, page, &mut |item| {
                if let Item::Message(paged, _) = &item {
                    let is_older = |id: &MessageId| *id < paged.message.id;
                    while let Some(older) = journal.first_entry().filter(|it| is_older(it.key())) {
                        visit(Item::Message(older.remove(), None))?;
                    }
                }
                visit(item)
            })?;
        }
        let mut newer = journal.into_values();
        newer.try_for_each(|record| visit(Item::Message(record, None)))
    }

    fn in_journal(&self, address: AddressId) -> BTreeMap<MessageId, MessageRecord> {
        let mut records = BTreeMap::new();
        let address = self.state.addresses.get(address);
        let queues = address.into_iter().flat_map(|address| &address.queues);
        for queue in queues.filter_map(|id| self.state.queues.get(*id)) {
            for (id, entry) in queue.entries() {
                let record = records.entry(id).or_insert_with(|| MessageRecord {
                    message: entry.message.clone(),
                    routes: std::iter::empty().collect(),
                });
                record.routes.push(Route {
                    queue: queue.id(),
                    count: entry.attempts,
                    scheduled: entry.scheduled,
                });
            }
        }
        records
    }

    fn in_page(
        &self,
        id: PageId,
        page: &Page,
        visit: &mut dyn FnMut(Item) -> io::Result<()>,
    ) -> io::Result<()> {
        let shares = page.shares();
        let mut left: BTreeMap<QueueId, u64> = shares
            .map(|(queue, share)| (*queue, share.pending.len().into()))
            .collect();
        let mut found = |index: u32, record: &MessageRecord| {
            let Some(record) = pending(page, index, record) else {
                return Ok(());
            };
            for route in &record.routes {
                left.entry(route.queue)
                    .and_modify(|it| *it = it.saturating_sub(1));
            }
            visit(Item::Message(record, Some(PagePlace { page: id, index })))
        };
        let mut why = "damaged or truncated".to_owned();
        if page.stage == Stage::Sealed {
            if let Err(error) = self.read_page(id, &mut found)? {
                why = error.to_string();
            }
        } else {
            // The journal has all messages of a page whose file is not complete.
            let mut unwritten = page.unwritten.iter();
            unwritten.try_for_each(|it| found(it.index, &it.record))?;
        }
        for (queue, count) in left.into_iter().filter(|(_, count)| *count > 0) {
            let cause = Unreadable::of(File::Page(id), &why);
            visit(Item::Lost {
                queue,
                count,
                cause,
            })?;
        }
        Ok(())
    }

    /// Passes on the intact entries of a page's file. The outer error is that of `found`, the inner one the file's.
    fn read_page(
        &self,
        id: PageId,
        found: &mut dyn FnMut(u32, &MessageRecord) -> io::Result<()>,
    ) -> io::Result<io::Result<()>> {
        let file = match fs::File::open(files::path(File::Page(id), &self.directories)) {
            Ok(file) => file,
            Err(error) => return Ok(Err(error)),
        };
        let mut addresses = LastAddress::default();
        let (mut offset, mut length) = (0, PAGE_PART);
        loop {
            let part = match read_at(&file, offset, length) {
                Ok(part) => part,
                Err(error) => return Ok(Err(error)),
            };
            let is_last = part.len() < length;
            let mut entries = Entries::new(id, offset, &part, is_last);
            for entry in entries.by_ref() {
                if let Some(record) = entry.decode_shared(&mut addresses) {
                    found(entry.index, &record)?;
                }
            }
            if is_last {
                return Ok(Ok(()));
            }
            let resume = entries.resume();
            (offset, length) = (resume.offset, resume.at_least.max(PAGE_PART));
        }
    }

    /// The parts of a large body, each verified. A caller stops at the first error.
    pub fn body(&self, body: LargeBody) -> impl Iterator<Item = Result<Bytes, Unreadable>> {
        let name = File::Body(body.id);
        let file = fs::File::open(files::path(name, &self.directories));
        let chunks = Chunks(body);
        (0..chunks.count()).map(move |number| {
            let file = file.as_ref().map_err(|error| Unreadable::of(name, error))?;
            let span = chunks.span(number);
            let read = read_at(file, span.offset, span.length as usize);
            let read = read.map_err(|error| Unreadable::of(name, error))?;
            let damaged = || Unreadable::of(name, format!("damaged at byte {}", span.offset));
            chunks.open(number, read).ok_or_else(damaged)
        })
    }
}

/// The message at an index of a page, with the queues that have not acknowledged it; `None` if all have.
pub(super) fn pending(page: &Page, index: u32, record: &MessageRecord) -> Option<MessageRecord> {
    let shares = page.shares().filter(|(_, it)| it.pending.contains(index));
    let routes = shares.map(|(queue, share)| {
        let mark = share.marks.get(&index);
        Route {
            queue: *queue,
            count: mark.map_or(0, |mark| mark.count),
            scheduled: mark.map_or(0, |mark| mark.scheduled),
        }
    });
    let record = MessageRecord {
        message: record.message.clone(),
        routes: routes.collect(),
    };
    (!record.routes.is_empty()).then_some(record)
}
