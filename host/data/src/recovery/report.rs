// SPDX-License-Identifier: Apache-2.0
//! What a recovery has kept, and what is lost.

use std::path::PathBuf;

/// The outcome of [`recover`](super::recover).
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Report {
    /// The first damage in the journal; `None` if the journal is intact and was left as it is.
    pub damage: Option<String>,
    /// Where the damaged journal is kept.
    pub kept_in: Option<PathBuf>,
    /// The journal records that are lost.
    pub gaps: Vec<Gap>,
    /// Queues whose own record is lost. They were made again as anycast queues without filter or options.
    pub stand_ins: Vec<String>,
    /// Messages whose page entry or large body is lost. The broker logs and removes each when its turn comes.
    pub lost_messages: Vec<LostMessages>,
    /// Each queue with its number of messages, the lost ones included.
    pub queues: Vec<(String, u64)>,
    /// Each history.
    #[doc(hidden)]
    pub histories: Vec<KeptHistory>,
}

/// What is left of the history of an address.
#[doc(hidden)]
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KeptHistory {
    /// The address.
    pub address: String,
    /// The messages that can be read.
    pub kept: u64,
    /// The offsets within its bounds that have no readable message.
    pub lost: u64,
}

/// Journal records that follow one another and cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Gap {
    /// The position of the first.
    pub first: u64,
    /// The position of the last; `None` if the end of the journal is lost.
    pub last: Option<u64>,
    /// The id of the last intact message before them.
    pub after_message: Option<u64>,
    /// The id of the first intact message after them.
    pub before_message: Option<u64>,
}

/// Messages of one queue in one damaged file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LostMessages {
    /// The file's name.
    pub file: String,
    /// The queue; `None` for the page of a history, and for a body whose message is in a page, retained, or in a prepared transaction.
    pub queue: Option<String>,
    /// The number of lost messages; 0 if the file cannot be read, and may be intact.
    pub count: u64,
    /// What is wrong with the file.
    pub why: String,
}
