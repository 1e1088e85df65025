// SPDX-License-Identifier: Apache-2.0
//! A listing that a later call can continue: the messages that are not paged by their ids, and then the pages.
//!
//! Neither depaging nor a delivery moves a message in this order, so a scan in several calls sees each once.

use std::fmt;

use hind_model::id::{MessageId, PageId};

use super::{BulkOperation, Task};
use crate::failure::Failure;
use crate::paging::intake::mark_of_absent;
use crate::queue::cursor::Found;
use crate::state::State;

/// Where a message is in a scan.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::management) enum ScanPosition {
    Unpaged(MessageId),
    /// With its index in the page. A file offset is never taken from a caller.
    Paged(PageId, u32),
}

impl ScanPosition {
    /// Reads its text; an empty one precedes all messages.
    pub fn parse(text: &str) -> Result<Self, Failure> {
        let parsed = || match text.split_once('.') {
            None if text.is_empty() => Some(Self::Unpaged(MessageId(0))),
            None => Some(Self::Unpaged(MessageId(text.parse().ok()?))),
            Some((page, index)) => {
                Some(Self::Paged(PageId(page.parse().ok()?), index.parse().ok()?))
            }
        };
        parsed()
            .ok_or_else(|| Failure::new("Invalid position in the queue; start the search again"))
    }

    /// The position that follows.
    pub fn next(self) -> Self {
        match self {
            Self::Unpaged(id) => Self::Unpaged(MessageId(id.0.saturating_add(1))),
            Self::Paged(page, index) => Self::Paged(page, index.saturating_add(1)),
        }
    }
}

impl fmt::Display for ScanPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unpaged(id) => write!(f, "{}", id.0),
            Self::Paged(page, index) => write!(f, "{}.{index}", page.0),
        }
    }
}

impl BulkOperation {
    pub(super) fn is_scan(&self) -> bool {
        matches!(&self.task, Task::List(listing) if listing.position.is_some())
    }

    /// Lists a message in any state, with its position.
    pub(super) fn add_to_scan(&mut self, state: &State, found: &Found) {
        let id = found.message.id;
        let entry = state.queues().get(self.queue).and_then(|it| it.entry(id));
        let in_page = || Some(mark_of_absent(state, self.queue, found.place?, id)?.count);
        if let Some(attempts) = entry.map(|it| it.attempts).or_else(in_page)
            && let Task::List(listing) = &mut self.task
        {
            let position = found.place.map_or(ScanPosition::Unpaged(id), |it| {
                ScanPosition::Paged(it.page, it.index)
            });
            listing.add_at(position, &found.message, attempts);
        }
    }

    /// In a scan of all messages: lists that the cursor has just skipped `count` unreadable ones, if any.
    pub(super) fn add_gap_to_scan(&mut self, count: u64) {
        if count > 0
            && self.is_scan()
            && let Task::List(listing) = &mut self.task
            && listing.only.is_none()
        {
            let next = self.cursor.position_in_pages();
            listing.add_gap(ScanPosition::Paged(next.page, next.index - 1), count);
        }
    }
}
