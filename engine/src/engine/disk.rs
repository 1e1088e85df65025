// SPDX-License-Identifier: Apache-2.0
//! Reports from the disk, passed to the subsystems that wait for them.

use bytes::Bytes;
use hind_model::id::PageId;

use super::Engine;
use crate::flow_control::DiskSpace;
use crate::journal::file::File;
use crate::journal::request::{LargeCompletion, PageCompletion};
use crate::notice::Notice;
use crate::paging::Reader;
use crate::paging::chunk::PageChunk;
use crate::paging::unavailable::pass_over;
use crate::queue::cursor::PageRead;
use crate::turn::Turn;

impl Engine {
    /// The host has measured the disk. Writes that it has not completed count against the new figures.
    pub fn disk_space(&mut self, space: DiskSpace, turn: &mut Turn<'_>) {
        self.flow.note_disk_space(space);
        self.free_history(turn);
        let under_way =
            turn.storage.backlog() + self.large.unwritten_bytes() + self.pages.write_backlog();
        self.flow
            .set_disk_space(&mut self.store, &mut self.clients, space, under_way, turn);
    }

    /// Reports the size of the disk and its free space, in bytes. Once `max-disk-usage` or `min-disk-free` is reached,
    /// every address follows its `disk-full-policy`.
    pub fn disk_usage(&mut self, total: u64, free: u64, turn: &mut Turn<'_>) {
        self.management.record_disk_usage(total, free);
        self.flow
            .note_disk_usage(self.store.settings(), total, free);
        self.free_history(turn);
        self.flow
            .set_disk_usage(&mut self.store, &mut self.clients, total, free, turn);
    }

    /// Has the oldest history deleted while the disk is near a limit. Until none is left, producers are not blocked.
    fn free_history(&mut self, turn: &Turn<'_>) {
        let (shortage, now) = (self.flow.disk_shortage(), turn.now.monotonic);
        let can_free = !self.store.histories().is_empty()
            && self.retention.set_shortage(&self.store, shortage, now);
        self.flow.expect_freed_space(can_free);
    }

    /// Handles the completion of a page request.
    pub fn page_completed(&mut self, completion: PageCompletion, turn: &mut Turn<'_>) {
        match completion {
            PageCompletion::Pages(files) => {
                self.pages.delete_unknown(&mut self.store, &files, turn)
            }
            PageCompletion::Appended(_, bytes) => self.pages.page_appended(bytes),
            PageCompletion::Sealed(id) => self.pages.page_sealed(&mut self.store, id, turn),
            PageCompletion::Read {
                page,
                offset,
                bytes,
            } => self.page_read(page, offset, &bytes, turn),
            PageCompletion::Unreadable { page, offset, why } => {
                self.page_unreadable(page, offset, &why, turn);
            }
            PageCompletion::SetAside(_, file) => {
                turn.notices.push(Notice::PageSetAside { file });
            }
        }
    }

    /// Handles the completion of a request for the body of a large message.
    pub fn large_completed(&mut self, completion: LargeCompletion, turn: &mut Turn<'_>) {
        if let Some(read) =
            self.large
                .handle_completion(&mut self.store, &mut self.clients, completion, turn)
        {
            self.management.body_read(read);
        }
    }

    /// Lets queues go on without the messages of a file whose read at `offset` keeps failing; `None` ends that.
    #[doc(hidden)]
    pub fn set_passed_over(&mut self, file: File, offset: Option<u64>) {
        match file {
            File::Page(page) => self.depager.set_passed_over(page, offset.is_some()),
            File::Body(body) => self.large.set_passed_over(body, offset),
        }
    }

    /// Passes a page chunk to those that have asked for it.
    fn page_read(&mut self, page: PageId, offset: u64, bytes: &Bytes, turn: &mut Turn<'_>) {
        let read = self.depager.finish_read(page, offset);
        let cut_short = offset + (bytes.len() as u64) < read.until;
        let part = (page, offset);
        let chunk = PageChunk {
            page,
            offset,
            is_cut_short: cut_short,
        };
        let result = PageRead {
            page,
            offset,
            bytes,
            is_cut_short: cut_short,
        };
        for reader in read.readers {
            match reader {
                Reader::Queue(id, purpose) => {
                    self.depager
                        .read_chunk(&mut self.store, id, purpose, chunk, bytes, turn)
                }
                Reader::Browser(id, key) => self.consumers.browse_read(
                    &mut self.store,
                    &mut self.depager,
                    (id, key),
                    result,
                    turn,
                ),
                Reader::Stream(id) => {
                    self.consumers
                        .streams
                        .page_read(id, part, Ok((bytes, cut_short)))
                }
                Reader::BulkOperation => self.management.page_read(result),
                Reader::HistoryJob => self
                    .management
                    .history_jobs
                    .page_read(part, Ok((bytes, cut_short))),
                Reader::Mirror => {
                    self.mirrors
                        .page_read(&mut self.store, &mut self.clients, result, turn)
                }
            }
        }
    }

    /// Handles a failed read of a page chunk. The readers that do not wait for a retry skip the rest of the file.
    fn page_unreadable(&mut self, page: PageId, offset: u64, why: &str, turn: &mut Turn<'_>) {
        let part = (page, offset);
        let read = self.depager.read_failed(&self.store, part, why, turn);
        for id in read.waiting_streams {
            self.consumers.streams.read_is_delayed(id);
        }
        let result = PageRead {
            page,
            offset,
            bytes: &Bytes::new(),
            is_cut_short: true,
        };
        for reader in read.leaving {
            match reader {
                Reader::Queue(id, purpose) => pass_over(&mut self.store, id, purpose, turn),
                Reader::Browser(id, key) => self.consumers.browse_read(
                    &mut self.store,
                    &mut self.depager,
                    (id, key),
                    result,
                    turn,
                ),
                Reader::Stream(id) => self.consumers.streams.page_read(id, part, Err(why)),
                Reader::BulkOperation => self.management.page_read(result),
                Reader::HistoryJob => self.management.history_jobs.page_read(part, Err(why)),
                Reader::Mirror => {
                    self.mirrors
                        .page_read(&mut self.store, &mut self.clients, result, turn)
                }
            }
        }
    }
}
