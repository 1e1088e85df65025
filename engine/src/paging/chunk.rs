// SPDX-License-Identifier: Apache-2.0
//! The part of a page's file that one read has returned.

use hind_model::id::PageId;

/// Where the bytes of a completed read are in their page.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PageChunk {
    pub page: PageId,
    /// The file offset of the first byte.
    pub offset: u64,
    /// Whether the file ended before the requested length.
    pub is_cut_short: bool,
}
