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
}
