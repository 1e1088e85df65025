// SPDX-License-Identifier: Apache-2.0
//! Messages in page files.

pub(crate) mod basics;
mod page_faults;
mod page_memory;
mod page_search;
mod read_ahead;
