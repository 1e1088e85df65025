// SPDX-License-Identifier: Apache-2.0
//! Reads the data directory of a stopped or killed Artemis broker, and turns it into Hind's records.
//!
//! The crate is pure: the host supplies the files as a [`Source`], and stores the result as a [`Sink`].
#![forbid(unsafe_code)]

mod activity;
mod bindings;
mod branches;
mod context;
mod duplicate_ids;
mod error;
mod fields;
mod import;
mod journal;
pub mod message;
pub mod mqtt;
mod paging;
mod queues;
mod references;
pub mod settings;
mod sink;
mod source;
mod summary;

pub use activity::Activity;
pub use error::{Error, Unreadable};
pub use import::{Options, import};
pub use sink::{Progress, Sink};
pub use source::{Directory, Entry, FileName, Source};
pub use summary::{QueueSummary, Summary};
