// SPDX-License-Identifier: Apache-2.0
//! Paging: [`PageStore`] writes the messages of full addresses to page files, and [`Depager`] reads them back (manual, chapter
//! Paging).

pub(crate) mod chunk;
pub(crate) mod damage;
pub(crate) mod depage;
pub(crate) mod depage_limit;
pub(crate) mod history;
pub(crate) mod intake;
pub(crate) mod non_destructive;

pub(crate) mod paged_message;
mod pass_filter;
mod read;
pub(crate) mod search;
pub(crate) mod store;
pub(crate) mod unavailable;

use std::sync::Arc;

use hind_model::id::{PageId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};

use crate::journal::page::Appender;
use crate::keys::ConsumerKey;
use crate::queue::page_cursor::Purpose;
use read::{ReadQueue, Retries};

/// The write side of paging: the page files that are open or being sealed.
#[derive(Debug, Default)]
pub(crate) struct PageStore {
    /// Pages with messages that are in memory and not in their file.
    unwritten: OrderedSet<PageId>,
    /// Pages that take no more messages and have not been handed to the disk for sealing.
    closed: OrderedSet<PageId>,
    /// The files being written.
    files: OrderedMap<PageId, Appender>,
    /// Bytes in the files of open pages.
    open: u64,
    /// Bytes in the files of closed pages whose messages the journal still holds.
    sealing: OrderedMap<PageId, u64>,
    /// Pages that have received a message in this turn.
    touched: OrderedSet<PageId>,

    /// Addresses whose producers are blocked until the disk catches up.
    blocked: OrderedSet<Arc<str>>,
    /// Files of an earlier run whose pages are to be written again.
    left_over: OrderedSet<PageId>,
    /// Until the files are listed at the start: the pages whose files are deleted once the journal is synced.
    deleted_before_listing: Option<OrderedSet<PageId>>,
    /// Bytes handed to the disk and not yet written.
    write_backlog: u64,
    pub appends: history::Appends,
}

/// The read side of paging: the page reads that are in progress or waiting.
#[derive(Debug, Default)]
pub(crate) struct Depager {
    /// Reads in progress, by page and offset.
    reads: OrderedMap<(PageId, u64), Read>,
    retries: Retries,
    /// Pages that have been unavailable for so long that queues go on without them.
    passed_over: OrderedSet<PageId>,
    /// Queues that wait until fewer reads are in progress.
    waiting: ReadQueue,
    /// A page with an intact entry that this build cannot decode.
    unknown_format: Option<PageId>,
    /// How often a queue was checked for messages to read.
    checks: u64,
}

/// A page read in progress.
#[derive(Debug, Default)]
pub(crate) struct Read {
    /// The offset that the read must reach. A shorter result means that the file was truncated.
    pub until: u64,
    pub readers: Vec<Reader>,
    /// How often the read has failed.
    pub failures: usize,
}

/// Who waits for a page read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Reader {
    Queue(QueueId, Purpose),
    Browser(QueueId, ConsumerKey),
    /// The stream consumer with this queue.
    Stream(QueueId),
    BulkOperation,
    /// A replay or a search of a history.
    HistoryJob,
    Mirror,
}
