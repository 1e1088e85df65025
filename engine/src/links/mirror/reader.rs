// SPDX-License-Identifier: Apache-2.0
//! Reads one page in chunks, without depaging its messages.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{PageId, QueueId};
use hind_model::message::Message;

use crate::address::pages::Page;
use crate::journal::page::Entries;
use crate::journal::record::{LastAddress, PagePlace};
use crate::paging::{Depager, Reader};
use crate::queue::page_cursor::Place;
use crate::store::Store;
use crate::turn::Turn;

/// Bytes read at once, unless a message is larger.
const CHUNK: u64 = 256 * 1024;
/// The most messages taken at once from the unwritten part of a page.
const PORTION: usize = 1_024;

/// The page and the file offset of a read, and its bytes; `None` if it has failed for good.
pub(crate) type Read<'a> = ((PageId, u64), Option<&'a Bytes>);

/// A message in a page.
#[derive(Clone, Debug)]
pub(super) struct Found {
    pub place: PagePlace,
    /// Its file offset, or that of an earlier message.
    pub offset: u64,
    pub message: Arc<Message>,
}

/// The result of [`PageReader::next`].
#[derive(Debug)]
pub(super) enum Step {
    /// The next messages, of which there may be none.
    Messages(Vec<Found>),
    /// The disk is reading.
    Waiting,
    /// The page has no further message at present.
    End,
}

/// A position in a page, and the read that is under way there.
#[derive(Debug)]
pub(super) struct PageReader {
    next: Place,
    /// The length that the next read needs to hold a whole message.
    at_least: u64,
    stage: Stage,
}

#[derive(Debug)]
enum Stage {
    Idle,
    /// The read must reach this offset, or the file is truncated.
    Reading(u64),
    /// The bytes, and whether the file ends with them.
    Read(Bytes, bool),
}

impl PageReader {
    pub fn at(page: PageId, index: u32, offset: u64) -> Self {
        Self {
            next: Place {
                page,
                index,
                offset,
            },
            at_least: 0,
            stage: Stage::Idle,
        }
    }

    pub fn page(&self) -> PageId {
        self.next.page
    }

    pub fn is_waiting(&self) -> bool {
        matches!(self.stage, Stage::Reading(_))
    }

    /// Takes a completed read, if it is the one that this reader waits for. The rest of an unreadable file is skipped;
    /// depaging reports its messages.
    pub fn complete(&mut self, (part, bytes): Read<'_>) {
        if let Stage::Reading(until) = self.stage
            && part == (self.next.page, self.next.offset)
        {
            let bytes = bytes.cloned().unwrap_or_default();
            let is_truncated = part.1 + (bytes.len() as u64) < until;
            self.stage = Stage::Read(bytes, is_truncated);
        }
    }

    /// The next messages whose indices are `wanted`.
    pub fn next(
        &mut self,
        store: &mut Store,
        depager: &mut Depager,
        wanted: impl Fn(&Page, u32) -> bool,
        turn: &mut Turn<'_>,
    ) -> Step {
        let Some(page) = store.page(self.next.page) else {
            return Step::End;
        };
        let before = self.next.index;
        let found = match std::mem::replace(&mut self.stage, Stage::Idle) {
            Stage::Read(bytes, is_truncated) => self.decode(page, &bytes, is_truncated, wanted),
            reading @ Stage::Reading(_) => {
                self.stage = reading;
                return Step::Waiting;
            }
            Stage::Idle if before < page.in_file => {
                self.next.offset = self.next.offset.max(page.offset_of(before));
                self.stage = Stage::Reading(depager.request_read(
                    store.state(),
                    Reader::Mirror,
                    self.next,
                    self.at_least.max(CHUNK),
                    turn,
                ));
                return Step::Waiting;
            }
            Stage::Idle => {
                let start = page.unwritten.partition_point(|it| it.index < before);
                let mut found = Vec::new();
                for one in page.unwritten.range(start..).take(PORTION) {
                    self.next.index = one.index + 1;
                    found.extend(wanted(page, one.index).then(|| Found {
                        place: PagePlace {
                            page: self.next.page,
                            index: one.index,
                        },
                        offset: page.written,
                        message: Arc::clone(&one.record.message),
                    }));
                }
                if self.next.index == before {
                    return Step::End;
                }
                found
            }
        };
        store.spend(1 + u64::from(self.next.index - before));
        Step::Messages(found)
    }

    fn decode(
        &mut self,
        page: &Page,
        bytes: &Bytes,
        is_truncated: bool,
        wanted: impl Fn(&Page, u32) -> bool,
    ) -> Vec<Found> {
        let Place {
            page: id, offset, ..
        } = self.next;
        let is_last = is_truncated || offset + bytes.len() as u64 >= page.written;
        let mut entries = Entries::new(id, offset, bytes, is_last);
        let (mut found, mut addresses) = (Vec::new(), LastAddress::default());
        for entry in entries.by_ref() {
            if entry.index < self.next.index {
                continue;
            }
            self.next.index = entry.index + 1;
            if wanted(page, entry.index) {
                found.extend(entry.decode(&mut addresses).map(|record| Found {
                    place: PagePlace {
                        page: id,
                        index: entry.index,
                    },
                    offset: entry.offset,
                    message: record.message,
                }));
            }
        }
        let resume = entries.resume();
        self.next.offset = resume.offset;
        self.at_least = if is_last { 0 } else { resume.at_least as u64 };
        if is_last {
            self.next.index = self.next.index.max(page.in_file);
        }
        found
    }
}

/// Whether the message with this index is still on the queue.
pub(super) fn is_pending(page: &Page, queue: QueueId, index: u32) -> bool {
    page.share(queue)
        .is_some_and(|it| it.pending.contains(index))
}
