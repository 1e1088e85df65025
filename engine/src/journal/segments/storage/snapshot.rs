// SPDX-License-Identifier: Apache-2.0
//! Keeps segments for `hind backup`. Like a replica's first copy, it reads the log from its oldest segment.

use super::Storage;
use crate::journal::Scarcity;
use crate::journal::request::Segment;

impl Storage {
    /// The segments, each with a length that covers its records so far and no later one.
    #[doc(hidden)]
    pub fn snapshot(&self) -> Vec<(Segment, u64)> {
        assert!(!self.unit_open, "a snapshot ends between units");
        let length = |(segment, size)| match self.current {
            Some(current) if current.segment == segment => (segment, current.offset),
            _ => (segment, size),
        };
        self.live.sizes().map(length).collect()
    }

    /// Keeps this segment and the later ones until the next call. Only for the broker that writes the journal.
    #[doc(hidden)]
    pub fn keep_for_snapshot(&mut self, from: Option<Segment>) {
        let was_held = self.is_held_by_snapshot();
        self.snapshot_from = from;
        if was_held && !self.is_held_by_snapshot() {
            // Segments are released when a batch is stored, and an idle broker writes none.
            self.note();
        }
    }

    /// Whether the oldest segment stays only because of a snapshot.
    #[doc(hidden)]
    pub fn is_held_by_snapshot(&self) -> bool {
        self.snapshot_from.is_some() && self.live.oldest_retired() >= self.snapshot_from
    }

    /// Whether the disk blocks producers.
    #[doc(hidden)]
    pub fn is_space_scarce(&self) -> bool {
        self.compaction.scarcity() > Scarcity::Ample
    }
}
