// SPDX-License-Identifier: Apache-2.0
//! A listing that a later call can continue: the messages that are not paged by their ids, and then the pages.
//!
//! Neither depaging nor a delivery moves a message in this order, so a scan in several calls sees each once.

use std::fmt;

use hind_model::id::{MessageId, PageId};

use super::{BulkOperation, PORTION, Step, Task};
use crate::failure::Failure;
use crate::queue::page_cursor::Place;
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
    /// `None` unless it is a scan.
    pub(super) fn position(&self) -> Option<ScanPosition> {
        match &self.task {
            Task::List(listing) => listing.position,
            Task::Change(_) => None,
        }
    }

    /// Visits the next portion of the messages that are not paged.
    pub(super) fn scan_unpaged(&mut self, state: &State, after: MessageId) {
        self.step = Step::Pages(Place::default(), 0);
        let (Some(queue), Task::List(listing)) = (state.queues().get(self.queue), &mut self.task)
        else {
            return;
        };
        let entries = queue.entries_after(after).take(PORTION);
        for (id, entry) in entries.take_while(|(id, _)| *id <= self.last) {
            self.step = Step::Unpaged(id);
            if entry.paged.is_none() {
                listing.add_at(ScanPosition::Unpaged(id), &entry.message, entry.attempts);
            }
        }
    }
}
