// SPDX-License-Identifier: Apache-2.0
//! What an import has found.

use std::sync::Arc;

use crate::error::Unreadable;
use crate::settings::User;

/// The result of an import.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Summary {
    /// The imported queues, by name.
    pub queues: Vec<QueueSummary>,
    /// Other things that were imported: a plural noun and its count.
    pub counts: Vec<(&'static str, u64)>,
    /// What was read and is not imported, or not in full: one sentence each, with the consequence.
    pub warnings: Vec<String>,
    /// The users of the basic security manager. The host stores them before it completes the import.
    pub users: Vec<User>,
    /// The first of the unreadable records that were skipped.
    pub skipped: Vec<Unreadable>,
    /// The number of all of them.
    pub skipped_count: u64,
}

/// The messages of one queue.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct QueueSummary {
    /// Its name.
    pub name: Arc<str>,
    /// Its address.
    pub address: Arc<str>,
    /// All its messages.
    pub messages: u64,
    /// Those that are paged.
    pub paged: u64,
    /// Those that are large.
    pub large: u64,
    /// Those that are scheduled.
    pub scheduled: u64,
}
