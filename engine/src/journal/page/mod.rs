// SPDX-License-Identifier: Apache-2.0
//! The format of a page's file: a header that names its address, and one entry per message. FORMAT.md, "Pages".
//!
//! [`Appender`] encodes the file and [`Entries`] decodes it, chunk by chunk.

mod appender;
mod entries;
mod head;
mod header;
#[cfg(test)]
mod tests;

pub(crate) use appender::timed_entry_size;
pub use appender::{Appender, entry_size};
pub use entries::{Entries, Entry, Resume};
pub use header::PageHeader;
