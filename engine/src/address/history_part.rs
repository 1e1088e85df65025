// SPDX-License-Identifier: Apache-2.0
//! What a page of a history has beyond other pages: the offset of its first message, times, and a sparse index.

use std::collections::VecDeque;

use hind_model::time::Now;

use crate::journal::index_set::IndexSet;
use crate::journal::record::{HistoryId, IndexPoint};

/// The least bytes between two points of the index. A seek reads at most this much in vain.
const SPACING: u64 = 128 * 1024;

/// The part of a history that is in one page.
///
/// *Invariants*: `index` and `times` ascend; `times` covers the messages that are not in the file.
#[derive(Debug, Default)]
pub(crate) struct HistoryPart {
    pub history: HistoryId,
    /// The offset of the message with index 0.
    pub first: u64,
    /// The times of its first and its last message, ms since 1970.
    pub first_time: u64,
    pub last_time: u64,
    /// When this run has last added a message.
    pub extended: Option<Now>,
    /// The bytes of its large bodies.
    pub large_bytes: u64,
    /// The indices at which the damage begins that has been logged.
    pub reported: IndexSet,
    pub index: Vec<IndexPoint>,
    /// The first index of each run of messages with the same time.
    times: VecDeque<(u32, u64)>,
}

impl HistoryPart {
    pub(super) fn new(history: HistoryId, first: u64, time: u64) -> Self {
        Self {
            history,
            first,
            first_time: time,
            last_time: time,
            ..Self::default()
        }
    }

    /// Notes the time of a message. Within a unit and after compaction, messages may come in any order.
    pub(super) fn note_time(&mut self, index: u32, time: u64) {
        (self.first_time, self.last_time) = (self.first_time.min(time), self.last_time.max(time));
        let earlier = self.times.iter().rposition(|(_, at)| *at <= time);
        match earlier.map(|run| (run, &mut self.times[run])) {
            Some((_, (first, at))) if *at == time => *first = index.min(*first),
            Some((run, _)) => self.times.insert(run + 1, (index, time)),
            None => self.times.push_front((index, time)),
        }
    }

    /// The time of a message that is not in the file.
    pub fn time_of(&self, index: u32) -> u64 {
        let after = self.times.partition_point(|(first, _)| *first <= index);
        let run = self.times.get(after.saturating_sub(1));
        run.map_or(self.last_time, |(_, time)| *time)
    }

    /// Notes that the next message is written at `byte` of the file, and returns its time.
    pub fn write(&mut self, index: u32, byte: u64) -> u64 {
        while self.times.get(1).is_some_and(|(first, _)| *first <= index) {
            self.times.pop_front();
        }
        let time = self.time_of(index);
        if self.index.last().is_none_or(|it| byte >= it.byte + SPACING) {
            self.index.push(IndexPoint { index, byte, time });
        }
        time
    }

    /// Takes the index of the sealed file.
    pub(super) fn seal(&mut self, index: &[IndexPoint], last_time: u64) {
        self.times = VecDeque::new();
        self.index = index.to_vec();
        self.first_time = index.first().map_or(last_time, |it| it.time);
        self.last_time = last_time;
    }

    /// The last point of the index that is `before` what a reader wants, or else the start of the file.
    pub fn point(&self, before: impl Fn(&IndexPoint) -> bool) -> IndexPoint {
        let last = self.index.partition_point(before).checked_sub(1);
        last.map_or_else(IndexPoint::default, |at| self.index[at])
    }
}
