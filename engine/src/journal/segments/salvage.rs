// SPDX-License-Identifier: Apache-2.0
//! Reads every intact record of a damaged journal. FORMAT.md, "Salvage".

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use super::damage::Damage;
use super::head::{ALIGNMENT, HEAD, Head, generation, record_size};
use super::header::{Found, HEADER, Header};
use super::manifest::Manifest;
use crate::journal::Position;
use crate::journal::record::{LastAddress, Record, kind};
use crate::journal::request::Segment;

/// Like [`Replay`](super::Replay), but it continues after damage, and hands out the intact records of a damaged unit too.
///
/// *Invariants*: records that a later run replaced after a crash are not handed out, nor is an unfinished unit at the end.
#[derive(Debug)]
pub struct Salvage {
    to_read: VecDeque<Segment>,
    manifest: Manifest,
    /// The position that the next record should have; 0 before the first.
    next: Position,
    /// The highest epoch read.
    epoch: u64,
    /// The highest position that a header or note shows to have been synced.
    synced: Position,
    /// Records that are not known to be synced: a later segment may replace them.
    unconfirmed: VecDeque<(Head, Record)>,
    /// The journal does not begin where it should.
    lacks_start: bool,
    lacks_end: bool,
    found: Salvaged,
}

/// What a [`Salvage`] has found.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Salvaged {
    /// How many records were handed out.
    pub records: u64,
    /// The position of the last of them.
    pub last: Position,
    /// The positions of lost records, ascending. A range may include records that compaction had already released.
    pub gaps: Vec<RangeInclusive<u64>>,
    /// Records after `last` may be lost.
    pub lacks_end: bool,
    /// The highest epoch read.
    pub highest_epoch: u64,
}

impl Salvaged {
    /// No record after this position is lost.
    pub fn lost_up_to(&self) -> Position {
        match self.lacks_end {
            true => Position(u64::MAX),
            false => Position(self.gaps.last().map_or(0, |gap| *gap.end())),
        }
    }
}

impl Salvage {
    /// A salvage of these segments. `manifest` is the default if there is none.
    pub fn new(mut segments: Vec<Segment>, manifest: Manifest) -> Self {
        segments.sort_unstable();
        let lacks = |segment: Segment| segment.0 > 0 && !segments.contains(&segment);
        Self {
            lacks_start: lacks(manifest.oldest),
            lacks_end: lacks(manifest.newest),
            to_read: segments.into(),
            manifest,
            next: Position(0),
            epoch: 0,
            synced: Position(0),
            unconfirmed: VecDeque::new(),
            found: Salvaged::default(),
        }
    }

    /// The segment to be read next; `None` when it is time to [`finish`](Self::finish).
    pub fn next_segment(&self) -> Option<Segment> {
        self.to_read.front().copied()
    }

    /// Reads the file of the next segment.
    ///
    /// # Errors
    /// It holds intact data of an unknown format, which must not be skipped.
    pub fn segment(
        &mut self,
        segment: Segment,
        bytes: &[u8],
        out: &mut impl FnMut(Position, Record),
    ) -> Result<(), Damage> {
        assert_eq!(self.to_read.pop_front(), Some(segment), "segments in order");
        self.lacks_end |= self.manifest.check_length(segment, bytes.len()).is_err();
        let generation = generation(segment);
        let first = match Header::find(bytes, segment) {
            Found::Newer => return Err(newer(segment)),
            Found::Header(header) if header.branch.epoch < self.epoch => return Ok(()),
            Found::Header(header) => Some((header.first, header.synced)),
            Found::Nothing | Found::Foreign => Head::verify(bytes, HEADER, generation)
                .filter(|(head, _)| head.kind != kind::SYNCED)
                .map(|(head, _)| (head.position, Position(0))),
        };
        match first {
            Some((first, synced)) => self.enter(first, synced, out),
            None => self.lacks_start |= self.next.0 == 0,
        }
        let mut near = LastAddress::default();
        let mut offset = HEADER;
        while offset + HEAD <= bytes.len() {
            let Some((head, payload)) = Head::verify(bytes, offset, generation) else {
                offset = self.skip(bytes, offset, generation);
                continue;
            };
            offset += record_size(head.payload);
            let record = Record::decode(head.kind, payload, &mut near);
            self.take(head, record.ok_or_else(|| newer(segment))?, out);
        }
        Ok(())
    }

    /// A segment begins at `first`. Records read at or after that position were torn, and it replaces them.
    fn enter(&mut self, first: Position, synced: Position, out: &mut impl FnMut(Position, Record)) {
        while self
            .unconfirmed
            .pop_back_if(|(head, _)| head.position >= first)
            .is_some()
        {}
        if self.next.0 == 0 && !self.lacks_start {
            self.found.last = Position(first.0.saturating_sub(1));
        }
        self.next = first;
        self.confirm(synced, out);
    }

    /// Where to look after a record that does not verify. Its stated length is used if a record follows there, so that
    /// the body of a damaged message is not searched for records.
    fn skip(&self, bytes: &[u8], offset: usize, generation: u32) -> usize {
        let head = Head::peek(bytes, offset, generation);
        let end = head.map(|head| offset + record_size(head.payload));
        let is_next = |end: &usize| {
            let after = Head::verify(bytes, *end, generation);
            after.is_some_and(|(head, _)| head.position <= self.next.next())
        };
        end.filter(is_next).unwrap_or(offset + ALIGNMENT)
    }

    fn take(&mut self, head: Head, record: Record, out: &mut impl FnMut(Position, Record)) {
        if head.branch.epoch < self.epoch {
            return;
        }
        if let Record::Synced(note) = record {
            return self.confirm(note.synced, out);
        }
        if head.position >= self.next {
            self.epoch = head.branch.epoch;
            self.next = Position(head.position.0.saturating_add(1));
            self.unconfirmed.push_back((head, record));
        }
    }

    fn confirm(&mut self, synced: Position, out: &mut impl FnMut(Position, Record)) {
        self.synced = self.synced.max(synced);
        let is_synced = |(head, _): &mut (Head, Record)| head.position <= synced;
        while let Some((head, record)) = self.unconfirmed.pop_front_if(is_synced) {
            let expected = self.found.last.next();
            if head.position > expected {
                self.found.gaps.push(expected.0..=head.position.0 - 1);
            }
            self.found.last = head.position;
            self.found.records += 1;
            out(head.position, record);
        }
    }

    /// All segments have been read: hands out the last records.
    pub fn finish(mut self, out: &mut impl FnMut(Position, Record)) -> Salvaged {
        assert!(self.to_read.is_empty(), "every segment has been read");
        let synced = self.synced.max(self.manifest.synced);
        let is_unfinished = |(head, _): &mut (Head, Record)| head.more && head.position > synced;
        while self.unconfirmed.pop_back_if(is_unfinished).is_some() {}
        self.confirm(Position(u64::MAX), out);
        Salvaged {
            lacks_end: self.lacks_end || self.found.last < synced,
            highest_epoch: self.epoch,
            ..self.found
        }
    }
}

fn newer(segment: Segment) -> Damage {
    Damage {
        is_newer: true,
        ..Damage::of_file(segment, "written by a newer version of Hind".to_owned())
    }
}
