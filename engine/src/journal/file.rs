// SPDX-License-Identifier: Apache-2.0
//! Page files and large-message files as one type, for code that copies or verifies files without decoding them.

use bytes::Bytes;
use hind_model::id::{LargeId, PageId};
use hind_model::message::Message;

use super::record::{HistoryRecord, Record};
use super::request::{
    Completion, LargeCompletion, LargeRequest, PageCompletion, PageRequest, Request,
};

/// The pages of histories have ids from this one on, so that every layer can tell them from the pages of queues.
#[doc(hidden)]
pub const FIRST_HISTORY_PAGE: PageId = PageId(1 << 62);
/// What the names of their files begin with.
#[doc(hidden)]
pub const HISTORY_PREFIX: &str = "hind-history-";

/// Whether a page belongs to a history.
#[doc(hidden)]
pub fn is_history(page: PageId) -> bool {
    page >= FIRST_HISTORY_PAGE
}

/// A file that journal records refer to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum File {
    /// A page's file.
    Page(PageId),
    /// The file of a large message's body.
    Body(LargeId),
}

/// Where a [`File`] is. Each directory may have a volume of its own.
#[doc(hidden)]
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Directory {
    /// `paging-directory`.
    Paging,
    /// `large-messages-directory`.
    LargeMessages,
}

impl Directory {
    /// Both directories.
    pub const ALL: [Self; 2] = [Self::Paging, Self::LargeMessages];
}

impl File {
    /// The directory that it is in.
    #[doc(hidden)]
    pub fn directory(self) -> Directory {
        match self {
            Self::Page(_) => Directory::Paging,
            Self::Body(_) => Directory::LargeMessages,
        }
    }

    /// Its name in the paging or large-messages directory.
    pub fn name(self) -> String {
        match self {
            Self::Page(page) if is_history(page) => {
                format!("{HISTORY_PREFIX}{}.hpg", page.0 - FIRST_HISTORY_PAGE.0)
            }
            Self::Page(page) => format!("hind-page-{}.hpg", page.0),
            Self::Body(body) => format!("hind-large-{}.hlm", body.0),
        }
    }

    /// The request to overwrite a damaged part with these bytes.
    pub fn patch(self, offset: u64, bytes: Bytes) -> Request {
        match self {
            Self::Page(page) => Request::Page(PageRequest::Patch {
                page,
                offset,
                bytes,
            }),
            Self::Body(body) => Request::Large(LargeRequest::Patch {
                body,
                offset,
                bytes,
            }),
        }
    }

    /// The disk's answer to a [`read`](Self::read) that found these bytes.
    pub fn was_read(self, offset: u64, bytes: Bytes) -> Completion {
        match self {
            Self::Page(page) => Completion::Page(PageCompletion::Read {
                page,
                offset,
                bytes,
            }),
            Self::Body(body) => Completion::Large(LargeCompletion::Read {
                body,
                offset,
                bytes,
            }),
        }
    }

    /// The disk's answer to a [`read`](Self::read) that failed.
    #[doc(hidden)]
    pub fn was_unreadable(self, offset: u64, why: String) -> Completion {
        match self {
            Self::Page(page) => Completion::Page(PageCompletion::Unreadable { page, offset, why }),
            Self::Body(body) => {
                Completion::Large(LargeCompletion::Unreadable { body, offset, why })
            }
        }
    }

    /// The request to append at `offset`, the end of the file. At 0 it creates the file.
    pub fn append(self, offset: u64, bytes: Bytes) -> Request {
        match self {
            Self::Page(page) => Request::Page(PageRequest::Append {
                page,
                offset,
                pieces: vec![bytes],
            }),
            Self::Body(body) => Request::Large(LargeRequest::Append {
                body,
                offset,
                bytes,
            }),
        }
    }

    /// The request to sync the complete file and its directory entry.
    pub fn seal(self) -> Request {
        match self {
            Self::Page(page) => Request::Page(PageRequest::Seal(page)),
            Self::Body(body) => Request::Large(LargeRequest::Seal(body)),
        }
    }

    /// The request to read up to `length` bytes from `offset`.
    pub fn read(self, offset: u64, length: u32) -> Request {
        match self {
            Self::Page(page) => Request::Page(PageRequest::Read {
                page,
                offset,
                length,
            }),
            Self::Body(body) => Request::Large(LargeRequest::Read {
                body,
                offset,
                length,
            }),
        }
    }

    /// The request to delete the file.
    pub fn delete(self) -> Request {
        match self {
            Self::Page(page) => Request::Page(PageRequest::Delete(page)),
            Self::Body(body) => Request::Large(LargeRequest::Delete(body)),
        }
    }
}

impl Record {
    /// The files that must be complete on the disk before this record is in a journal.
    pub fn files(&self) -> Vec<File> {
        let body = |message: &Message| message.body.large().map(|large| File::Body(large.id));
        match self {
            Self::Message(record) | Self::Retained(record) => {
                body(&record.message).into_iter().collect()
            }
            Self::Paged(record) => body(&record.message.message).into_iter().collect(),
            Self::PreparedSend(record) => body(&record.message.message).into_iter().collect(),
            Self::Page(record) => {
                let bodies = record.large.values().map(|body| File::Body(*body));
                bodies.chain([File::Page(record.id)]).collect()
            }
            Self::History(HistoryRecord::Page(record)) => {
                let bodies = record.large.values().map(|body| File::Body(*body));
                bodies.chain([File::Page(record.id)]).collect()
            }
            Self::History(record) => {
                Vec::from_iter(record.message().and_then(|it| body(&it.message)))
            }
            _ => Vec::new(),
        }
    }
}
