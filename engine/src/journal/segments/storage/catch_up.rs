// SPDX-License-Identifier: Apache-2.0
//! Queries for a replica that catches up from the segments while the active broker keeps writing.

use super::Storage;
use crate::journal::Position;
use crate::journal::request::{Request, Segment};

impl Storage {
    /// The first position that the log still has. Reading from here to the end gives the complete state (FORMAT.md,
    /// "Compaction").
    pub fn oldest(&self) -> Position {
        let oldest = self.live.firsts().next();
        oldest.map_or(self.appended.next(), |(_, first)| first)
    }

    /// The segments that hold the stored records from this position on, ascending. Read them with [`Request::ReadSegment`] and
    /// [`Content::stream`](crate::journal::Content::stream), up to what is [`stored`](Self::stored) at this call. `None` if the
    /// log begins after the position or ends before it: the replica must then start empty, from [`oldest`](Self::oldest).
    pub fn segments_from(&self, position: Position) -> Option<Vec<Segment>> {
        if position < self.oldest() || position > self.appended.next() {
            return None;
        }
        let stored = self
            .live
            .firsts()
            .filter(|(_, first)| *first <= self.stored);
        let mut segments: Vec<_> = stored.collect();
        let behind = segments.partition_point(|(_, first)| *first <= position);
        let from = if position > self.stored {
            segments.len()
        } else {
            behind.saturating_sub(1)
        };
        Some(segments.drain(from..).map(|(segment, _)| segment).collect())
    }

    /// The last position of the log in this segment. The file may hold further records that were cut after a crash.
    pub fn last_in(&self, segment: Segment) -> Position {
        let mut behind = self.live.firsts().skip_while(|(it, _)| *it <= segment);
        let next = behind.next().map(|(_, first)| Position(first.0 - 1));
        next.unwrap_or(self.appended)
    }

    /// The segment that holds this position; `None` if the log does not have it.
    /// [`Content::offset_of`](crate::journal::Content::offset_of) gives the offset.
    pub fn segment_of(&self, position: Position) -> Option<Segment> {
        if position > self.appended {
            return None;
        }
        let holds = |(_, first): &(Segment, Position)| *first <= position;
        let last = self.live.firsts().take_while(holds).last();
        last.map(|(segment, _)| segment)
    }

    /// Whether the log would hold a complete state if it were [cut](Request::Cut) here. If not, compaction has moved an earlier
    /// record after this position and released its segment, and a replica must start empty instead
    /// ([`clear_request`](Self::clear_request)).
    pub fn is_whole_at(&self, position: Position) -> bool {
        position >= self.whole_from && position.next() >= self.oldest()
    }

    /// Keeps the segments that hold this position or a later one from being released, until the next call.
    pub fn keep_from(&mut self, position: Option<Position>) {
        self.keep = position;
    }

    /// Ends [`keep_from`](Self::keep_from), and has the kept segments released by the next batch, even on an idle broker.
    #[doc(hidden)]
    pub fn release_kept(&mut self) {
        if self.keep.take().is_some() && self.live.oldest_retired().is_some() {
            self.note();
        }
    }

    /// The request that deletes all segments before a replica starts with new storage; `None` if there are none.
    pub fn clear_request(&self) -> Option<Request> {
        let stale = self.stale.segments.iter().map(|(segment, _)| *segment);
        let log = self.live.firsts().map(|(segment, _)| segment);
        let segment = stale.chain(log).min()?;
        Some(Request::Cut { segment, offset: 0 })
    }
}
