// SPDX-License-Identifier: Apache-2.0
//! The events of histories and their readers that the host logs.

use std::ops::Range;
use std::sync::Arc;

use hind_model::id::PageId;

/// What has happened to a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HistoryEvent {
    /// The messages with these offsets cannot be read from their page, for this reason. Readers skip them.
    Damaged {
        address: Arc<str>,
        page: PageId,
        offsets: Range<u64>,
        why: String,
    },
    /// This many files of histories are missing at the start; the first is named.
    Missing { files: usize, first: PageId },
    /// A consumer has missed these offsets, because retention had deleted them.
    Missed {
        address: Arc<str>,
        consumer: Option<Arc<str>>,
        offsets: Range<u64>,
    },
    /// The oldest pages are deleted before their limits, because the disk is nearly full.
    DiskShort,
    /// No history is kept while the other broker of the pair is of an older release.
    Suspended,
    /// An address gets no history, or a consumer no stored offset, because there are too many.
    TooMany(Arc<str>),
    /// An operator has purged the history of an address.
    Purged { address: Arc<str>, messages: u64 },
    /// A replay begins.
    ReplayStarted(ReplayReport),
    /// A replay has to wait for the first time, for this reason.
    ReplayWaits(ReplayReport, String),
    /// A replay has ended, and its messages are durable.
    ReplayEnded(ReplayReport, ReplayEnd),
}

/// A replay and its progress.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplayReport {
    pub id: u64,
    pub address: Arc<str>,
    pub target: Arc<str>,
    pub user: Arc<str>,
    /// The offset that it examines next.
    pub offset: u64,
    /// The messages that it has sent, and how many of them reached no queue.
    pub messages: u64,
    pub unrouted: u64,
    /// The messages that it has skipped.
    pub deleted: u64,
    pub damaged: u64,
}

/// How a replay ends.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplayEnd {
    Done,
    Cancelled,
    Failed(String),
}
