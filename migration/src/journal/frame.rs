// SPDX-License-Identifier: Apache-2.0
//! The framing of the records in one journal file, and what the bytes between them mean.

use memchr::memmem::Finder;

use crate::fields::Fields;
use crate::settings;

/// The length of a file's header.
pub(super) const HEADER: usize = 16;

/// The bounds of the block size to which Artemis pads each write with asynchronous I/O. A file can show a larger one.
const BLOCK_MIN: usize = 512;
const BLOCK_USUAL: usize = 4_096;

/// The header of a journal file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Header {
    /// The file's place in the journal. A recycled file gets a new one, and keeps its name and its old records.
    pub id: i64,
    /// Format 2 has a byte in each record that counts its compactions.
    has_compact_count: bool,
}

impl Header {
    /// The header that the control file of a compaction is read with.
    pub const CONTROL: Self = Self {
        id: 0,
        has_compact_count: true,
    };

    pub fn read(bytes: &[u8]) -> Result<Self, String> {
        let mut from = Fields(bytes);
        match (from.i32(), from.i32(), from.i64()) {
            (Some(format @ (1 | 2)), Some(0), Some(id)) => Ok(Self {
                id,
                has_compact_count: format == 2,
            }),
            _ => Err(format!(
                "the header {bytes:02x?} is of no known journal format"
            )),
        }
    }

    /// What each record of the file's current use has behind its first byte.
    fn stamp(self) -> [u8; 4] {
        (self.id as i32 & i32::MAX).to_be_bytes()
    }
}

/// A record's operation.
#[derive(Clone, Copy, Debug)]
pub(super) enum Frame<'a> {
    /// Only for the replay of retained journals.
    Event,
    /// An addition or update, and its transaction.
    Write(Option<u64>, Write<'a>),
    /// The deletion of an id, and its transaction.
    Delete(Option<u64>, u64),
    /// `records` is the number of the transaction's records in this file.
    Prepare {
        transaction: u64,
        records: u32,
        xid: &'a [u8],
    },
    Commit {
        transaction: u64,
        records: u32,
    },
    Rollback(u64),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Write<'a> {
    pub id: u64,
    pub kind: u8,
    pub is_update: bool,
    pub payload: &'a [u8],
    /// The bytes of the record before its payload.
    pub head: u8,
}

/// What a file holds at an offset.
#[derive(Clone, Copy, Debug)]
pub(super) enum Found<'a> {
    Record(Frame<'a>),
    /// This many bytes before a further record are neither records nor padding.
    Damage(usize),
    /// The last record is incomplete.
    TornTail,
}

/// The records of a file with their offsets. Like Artemis, it searches for the next record after any that does not verify.
pub(super) struct Frames<'a> {
    bytes: &'a [u8],
    header: Header,
    stamps: Finder<'static>,
    /// The end of the last record.
    at: usize,
    block: usize,
}

impl<'a> Frames<'a> {
    pub fn new(bytes: &'a [u8], header: Header) -> Self {
        Self {
            bytes,
            header,
            stamps: Finder::new(&header.stamp()).into_owned(),
            at: HEADER,
            block: BLOCK_USUAL,
        }
    }

    /// The record at `start` and its length, without a look at the length that closes it.
    fn unverified(&self, start: usize) -> Option<(Frame<'a>, usize)> {
        let record = self.bytes.get(start..)?;
        let mut from = Fields(record);
        let operation = from.u8()?;
        if from.take(4)? != self.header.stamp() {
            return None;
        }
        from.take(usize::from(self.header.has_compact_count))?;
        let transaction = match operation {
            13..=15 | 17..=19 => Some(from.u64()?),
            _ => None,
        };
        let frame = match operation {
            10..=14 => {
                let (id, length, kind) = (from.u64()?, from.count()?, from.u8()?);
                let write = Write {
                    id,
                    kind,
                    is_update: matches!(operation, 12 | 14),
                    head: (record.len() - from.0.len()) as u8,
                    payload: from.take(length as usize)?,
                };
                match operation {
                    10 => Frame::Event,
                    _ => Frame::Write(transaction, write),
                }
            }
            15 => {
                let id = from.u64()?;
                from.block()?;
                Frame::Delete(transaction, id)
            }
            16 => Frame::Delete(None, from.u64()?),
            17 => Frame::Prepare {
                transaction: transaction?,
                records: from.i32()? as u32,
                xid: from.block()?,
            },
            18 => Frame::Commit {
                transaction: transaction?,
                records: from.i32()? as u32,
            },
            19 => Frame::Rollback(transaction?),
            _ => return None,
        };
        Some((frame, record.len() - from.0.len() + 4))
    }

    /// Whether the four bytes before `end` state the distance from `start`.
    fn is_closed(&self, start: usize, end: usize) -> bool {
        let stated = self.bytes.get(end - 4..end);
        stated.and_then(|it| Fields(it).count()) == Some((end - start) as u32)
    }

    fn verified(&self, start: usize) -> Option<(Frame<'a>, usize)> {
        let (frame, length) = self.unverified(start)?;
        if self.is_closed(start, start + length) {
            return Some((frame, length));
        }
        Some((self.oversized(frame, start, length)?, length))
    }

    /// Before 2.36, Artemis overstated the size of some diverts and bridges, so that their closing length comes too early.
    fn oversized(&self, frame: Frame<'a>, start: usize, length: usize) -> Option<Frame<'a>> {
        const EXCESS_MAX: usize = 64;
        let Frame::Write(None, write) = frame else {
            return None;
        };
        let kind = settings::oversized(write.kind)?;
        let record = self.bytes.get(start..start + length)?;
        let closing = (length as u32).to_be_bytes();
        let mut ends = record.windows(4).rev().take(EXCESS_MAX);
        ends.any(|it| it == closing)
            .then_some(Frame::Write(None, Write { kind, ..write }))
    }

    /// The offset of the first record behind `start`.
    fn search(&self, mut start: usize) -> Option<usize> {
        loop {
            start += 1;
            start += self.stamps.find(self.bytes.get(start + 1..)?)?;
            if self.verified(start).is_some() {
                return Some(start);
            }
        }
    }

    /// Whether the bytes between two records only fill a block. They are zeros, or whatever was there when Artemis resumed
    /// writing at the next block after a restart.
    fn is_padding(&self, start: usize, end: usize) -> bool {
        let block = self.block.min(1 << end.trailing_zeros());
        if block < BLOCK_MIN || end - start >= block {
            return false;
        }
        let gap = &self.bytes[start..end];
        let Some(last) = gap.iter().rposition(|byte| *byte != 0) else {
            return true;
        };
        // A damaged record before the padding still shows its length at one end.
        let has_head = self
            .unverified(start)
            .is_some_and(|(_, it)| it <= gap.len());
        let mut ends = (start + last + 1..=end).take(3);
        !has_head && !ends.any(|end| end > start + 4 && self.is_closed(start, end))
    }

    fn begins_a_record(&self, start: usize) -> bool {
        let head = self.bytes.get(start..start + 5);
        head.is_some_and(|head| head[0] != 0 && head[1..] == self.header.stamp())
    }
}

impl<'a> Iterator for Frames<'a> {
    type Item = (usize, Found<'a>);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            let start = self.at;
            if let Some((frame, length)) = self.verified(start) {
                self.at += length;
                return Some((start, Found::Record(frame)));
            }
            let Some(next) = self.search(start) else {
                self.at = self.bytes.len();
                return self
                    .begins_a_record(start)
                    .then_some((start, Found::TornTail));
            };
            self.at = next;
            if start == HEADER && next.is_power_of_two() {
                self.block = self.block.max(next);
            }
            if !self.is_padding(start, next) {
                return Some((start, Found::Damage(next - start)));
            }
        }
    }
}
