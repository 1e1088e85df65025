// SPDX-License-Identifier: Apache-2.0
//! Whether an address is paging. The `paging` module does the work.

use hind_model::id::PageId;

/// Whether an address pages.
#[derive(Debug, Default)]
pub struct Paging {
    /// Whether new messages go to pages.
    pub active: bool,
    /// The page that takes messages.
    pub open: Option<PageId>,
}
