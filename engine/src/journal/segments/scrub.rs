// SPDX-License-Identifier: Apache-2.0
//! Verifies one segment of a running broker's journal, a part at a time. FORMAT.md, "Scrub".

use super::damage::Damage;
use super::head::{HEAD, Head, PAYLOAD_MAX, generation, record_size, u32_at};
use super::header::{Found, HEADER, Header};
use crate::journal::Position;
use crate::journal::record::kind;
use crate::journal::request::{Request, Segment};

/// How much is read at once, unless one record is larger.
const PART: u32 = 256 * 1024;

/// The verification of the records that a segment is known to hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SegmentCheck {
    segment: Segment,
    next: Position,
    last: Position,
    offset: u64,
    length: u32,
}

impl SegmentCheck {
    pub(super) fn new(segment: Segment, first: Position, last: Position) -> Self {
        Self {
            segment,
            next: first,
            last,
            offset: 0,
            length: PART,
        }
    }

    /// The segment.
    pub fn segment(&self) -> Segment {
        self.segment
    }

    /// The read whose answer [`verify`](Self::verify) takes.
    pub fn request(&self) -> Request {
        Request::ReadPart {
            segment: self.segment,
            offset: self.offset,
            length: self.length,
        }
    }

    /// Verifies the part that was read, or takes the reason why it could not be. `Ok(true)`: the segment is intact;
    /// `Ok(false)`: another part is needed.
    ///
    /// # Errors
    /// A record that the segment must hold cannot be read.
    pub fn verify(&mut self, part: Result<&[u8], &str>) -> Result<bool, Damage> {
        let part = part.map_err(|why| self.damaged(0, why))?;
        let mut at = 0;
        if self.offset == 0 {
            if !matches!(Header::find(part, self.segment), Found::Header(_)) {
                return Err(self.damaged(0, "its header cannot be read"));
            }
            at = HEADER;
        }
        while self.next <= self.last {
            let Some((head, _)) = Head::verify(part, at, generation(self.segment)) else {
                return self.continue_reading(part, at).map(|()| false);
            };
            if head.kind != kind::SYNCED {
                if head.position != self.next {
                    return Err(self.damaged(at, "the record is out of sequence"));
                }
                self.next = self.next.next();
            }
            at += record_size(head.payload);
        }
        Ok(true)
    }

    /// The record at `at` does not verify. That is damage unless the end of the part cut it off.
    fn continue_reading(&mut self, part: &[u8], at: usize) -> Result<(), Damage> {
        let rest = part.get(at..).unwrap_or_default();
        let payload = rest.get(..HEAD).map_or(0, |head| u32_at(head, 8) as usize);
        let size = record_size(payload.min(PAYLOAD_MAX));
        if size <= rest.len() {
            return Err(self.damaged(at, "bad checksum"));
        }
        if part.len() < self.length as usize {
            return Err(self.damaged(at, "the file ends within the record"));
        }
        self.offset += at as u64;
        self.length = PART.max(u32::try_from(size).unwrap_or(u32::MAX));
        Ok(())
    }

    fn damaged(&self, at: usize, what: &str) -> Damage {
        Damage {
            offset: self.offset + at as u64,
            position: self.next,
            ..Damage::of_file(self.segment, what.to_owned())
        }
    }
}
