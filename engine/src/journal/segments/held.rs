// SPDX-License-Identifier: Apache-2.0
//! Records that recovery has read and not yet applied, because a later segment may show them to be a late tail.

use std::collections::VecDeque;

use crate::journal::record::Record;
use crate::journal::request::Segment;
use crate::journal::{Branch, Position};

/// Records that a broker wrote after another had taken the shared store and recovered it. They are not part of the log.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LateTail {
    /// The epoch of its last record.
    pub branch: Branch,
    /// Its first record.
    pub first: Position,
    /// Its last record.
    pub last: Position,
    /// The segments that contain it, ascending.
    pub segments: Vec<Segment>,
}

/// A record that has been read.
#[derive(Debug)]
pub(super) struct Held {
    pub record: Record,
    pub position: Position,
    pub segment: Segment,
    pub size: u64,
    /// The epoch of the record before it.
    pub before: Option<Branch>,
    pub begins_unit: bool,
}

/// Complete units, in log order and without gaps.
#[derive(Debug, Default)]
pub(super) struct HeldUnits {
    records: VecDeque<Held>,
}

impl HeldUnits {
    /// Bounds the memory when the headers show no sync (`journal-sync-*` is off).
    const SEGMENTS_MAX: u64 = 4;

    pub fn push(&mut self, held: Held) {
        self.records.push_back(held);
    }

    /// The oldest record, if it cannot be late: the header of `segment` states that it was synced, so a broker that listed
    /// this segment has read it.
    pub fn pop_settled(&mut self, segment: Segment, synced: Position) -> Option<Held> {
        self.records.pop_front_if(|held| {
            held.position <= synced || segment.0 - held.segment.0 >= Self::SEGMENTS_MAX
        })
    }

    pub fn pop(&mut self) -> Option<Held> {
        self.records.pop_front()
    }

    /// Removes the records from `first` on, and returns the first of them. `None`, and no change, unless a held unit begins
    /// there.
    pub fn cut(&mut self, first: Position) -> Option<Held> {
        let index = self.records.partition_point(|held| held.position < first);
        let held = self.records.get(index)?;
        if held.position != first || !held.begins_unit {
            return None;
        }
        self.records.drain(index..).next()
    }
}
