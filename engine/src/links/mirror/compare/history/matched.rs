// SPDX-License-Identifier: Apache-2.0
//! Finds a message among those that earlier passes have matched.
//!
//! A site that cannot read a message gets a second copy from its source. In a dual mirror it then lists that copy, although the
//! original is matched already. Without this search, the two sites would send the message to each other for ever.

use super::index::{Index, Search};
use super::{Key, Parts};
use crate::journal::record::Alignment;
use crate::turn::Turn;

#[derive(Debug)]
pub(super) struct MatchedMessages {
    pub index: Index,
    /// Hides the offsets behind the earlier passes from the index, so that it does not read what this pass adds.
    hidden: Alignment,
    /// The index has read all of the messages.
    is_read: bool,
}

impl MatchedMessages {
    /// `end` is the offset after the last matched message.
    pub fn new(index: Index, end: u64) -> Self {
        let mut hidden = Alignment::default();
        hidden.match_deleted(end..u64::MAX, 0);
        Self {
            index,
            hidden,
            is_read: false,
        }
    }

    /// `None` while the search is unfinished.
    pub fn contains(&mut self, key: Key, to: &mut Parts<'_>, turn: &mut Turn<'_>) -> Option<bool> {
        if self.is_read && self.index.is_newer_than_all(key) {
            return Some(false);
        }
        let search = self.index.find(key, &self.hidden, to, turn);
        self.is_read |= search == Search::Absent;
        (search != Search::Unfinished).then_some(search != Search::Absent)
    }
}
