// SPDX-License-Identifier: Apache-2.0
//! A segment as read from the disk. The reading thread verifies and decodes its records, outside the node's turn.

use std::fmt;
use std::ops::{Deref, Range};

use bytes::Bytes;

use super::damage::Damage;
use super::head::{HEAD, Head, generation, record_size};
use super::header::{Found, HEADER, Header};
use crate::journal::Position;
use crate::journal::record::{LastAddress, Record, kind};
use crate::journal::request::Segment;

/// The whole content of a segment's file.
///
/// *Invariants*: `records` are the consecutive records after the header that verify. [`Replay`](super::Replay) decides whether
/// they belong to the log.
#[derive(Clone)]
pub struct Content {
    bytes: Bytes,
    header: Option<Header>,
    pub(super) records: Vec<Verified>,
}

/// A record with a valid checksum.
#[derive(Clone)]
pub(super) struct Verified {
    pub head: Head,
    pub offset: usize,
    /// `None`: the format is unknown.
    pub record: Option<Record>,
}

impl Content {
    /// Verifies and decodes the file of `segment`. This is most of the work of recovery, and needs only the bytes. Bodies are
    /// copied. No input makes it panic.
    pub fn of(segment: Segment, bytes: Bytes) -> Self {
        let mut records = Vec::new();
        let header = match Header::find(&bytes, segment) {
            Found::Header(header) => Some(header),
            _ => None,
        };
        if header.is_some() {
            let generation = generation(segment);
            let mut near = LastAddress::default();
            let mut offset = HEADER;
            while let Some((head, payload)) = Head::verify(&bytes, offset, generation) {
                records.push(Verified {
                    head,
                    offset,
                    record: Record::decode(head.kind, payload, &mut near),
                });
                offset += record_size(head.payload);
            }
        }
        Self {
            bytes,
            header,
            records,
        }
    }

    /// The records at `from` to `to`, both included, as a replica [follows](super::Storage::follow) them: in pieces of
    /// whole records, each about 256 KiB long or one record. The bytes are shared.
    ///
    /// Nothing after `to` is examined, so that part may still be being written.
    pub fn stream(&self, from: Position, to: Position) -> Vec<Bytes> {
        const PIECE: usize = 256 * 1024;
        let mut pieces: Vec<Range<usize>> = Vec::new();
        let records = self
            .in_order()
            .skip_while(|record| record.head.position < from);
        for record in records.take_while(|record| record.head.position <= to) {
            let end = record.offset + record_size(record.head.payload);
            match pieces.last_mut() {
                // Notes between two records are included.
                Some(last) if end - last.start <= PIECE => last.end = end,
                _ => pieces.push(record.offset..end),
            }
        }
        let pieces = pieces.into_iter();
        pieces.map(|piece| self.with_zero_padding(piece)).collect()
    }

    /// The bytes of whole records. No checksum covers their padding, so it can be damaged or missing, and a replica refuses that.
    fn with_zero_padding(&self, piece: Range<usize>) -> Bytes {
        let first = self.records.partition_point(|it| it.offset < piece.start);
        let paddings = (self.records[first..].iter())
            .take_while(|it| it.offset < piece.end)
            .map(|it| it.offset + HEAD + it.head.payload..it.offset + record_size(it.head.payload));
        let is_zero = |bytes: &[u8]| bytes.iter().all(|it| *it == 0);
        if (paddings.clone()).all(|it| self.bytes.get(it).is_some_and(is_zero)) {
            return self.bytes.slice(piece);
        }
        let mut copy = self.bytes[piece.start..piece.end.min(self.bytes.len())].to_vec();
        copy.resize(piece.len(), 0);
        for padding in paddings {
            copy[padding.start - piece.start..padding.end - piece.start].fill(0);
        }
        copy.into()
    }

    /// The segment's last position at or before `to`.
    pub fn last_up_to(&self, to: Position) -> Option<Position> {
        let positions = self.in_order().map(|record| record.head.position);
        positions.take_while(|position| *position <= to).last()
    }

    /// The segment's last position at or before `to` that ends a unit. A replica accepts only complete units.
    pub fn last_whole_up_to(&self, to: Position) -> Option<Position> {
        let records = self.in_order();
        let records = records.take_while(|record| record.head.position <= to);
        let whole = records.filter(|record| !record.head.more).last();
        Some(whole?.head.position)
    }

    /// Where the record at this position begins, in bytes from the start of the segment.
    pub fn offset_of(&self, position: Position) -> Option<u64> {
        let mut records = self.in_order();
        let record = records.find(|record| record.head.position == position)?;
        Some(record.offset as u64)
    }

    /// The damage, given that the file of `segment` must hold the record at `position` and its records end before that.
    pub fn damage(&self, segment: Segment, position: Position) -> Damage {
        let end = self
            .records
            .last()
            .map(|it| it.offset + record_size(it.head.payload));
        Damage {
            offset: end.unwrap_or(0) as u64,
            position,
            ..Damage::of_file(
                segment,
                "bad checksum, or the file is truncated or missing".to_owned(),
            )
        }
    }

    /// The bytes of records that may never have been synced: those after the last record that `synced`, the header or a note
    /// covers. If there is no such record, they include the header. Notes at the end do not count by themselves.
    #[doc(hidden)]
    pub fn unproven(&self, synced: Position) -> Option<Range<usize>> {
        let end_of = |record: &Verified| record.offset + record_size(record.head.payload);
        let mut synced = synced.max(self.header?.synced);
        // Whatever follows the last record in sequence and its notes is from an earlier use of the file.
        let place = |record: &Verified| (record.head.position, record.head.branch);
        let last = self.in_order().last().map(place);
        let (mut start, mut end) = (0, None);
        for record in self
            .records
            .iter()
            .rev()
            .skip_while(|it| Some(place(it)) != last)
        {
            match &record.record {
                Some(Record::Synced(note)) => synced = synced.max(note.synced),
                _ if record.head.position > synced => end = end.or(Some(end_of(record))),
                _ => {
                    start = end_of(record);
                    break;
                }
            }
        }
        let end = end.or((start == 0).then_some(HEADER))?;
        // The padding of the last record need not be in the file.
        Some(start..end.min(self.bytes.len()))
    }

    /// The records without the notes, up to the first one that is out of sequence.
    fn in_order(&self) -> impl Iterator<Item = &Verified> {
        let header = self.header.as_ref();
        let mut next = header.map_or(Position(0), |header| header.first);
        let mut branch = header.map(|header| header.branch);
        let records = self.records.iter();
        records
            .filter(|record| record.head.kind != kind::SYNCED)
            .take_while(move |record| {
                let follows = record.head.follows(next, branch);
                next = record.head.position.next();
                branch = Some(record.head.branch);
                follows
            })
    }
}

impl Deref for Content {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The records are derived from the bytes.
impl PartialEq for Content {
    fn eq(&self, other: &Self) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Content {}

impl fmt::Debug for Content {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Content")
            .field("bytes", &self.bytes.len())
            .field("records", &self.records.len())
            .finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::request::Batch;
    use crate::journal::{Branch, JournalSettings, Storage};

    /// Adds a batch to the file of a segment, and returns the new length.
    fn write(file: &mut Vec<u8>, batch: Option<Batch>, storage: &mut Storage) -> usize {
        let batch = batch.expect("a batch");
        file.extend(batch.writes.iter().flat_map(|it| it.pieces.concat()));
        storage.on_stored(batch.end);
        file.len()
    }

    #[test]
    fn a_replica_follows_records_whose_padding_is_damaged_or_missing() {
        let (mut storage, mut file) = (Storage::new(JournalSettings::default()), Vec::new());
        for epoch in 1..=2 {
            storage.begin(Branch { epoch, holder: 1 }, Vec::new());
            write(&mut file, storage.take_batch(), &mut storage);
        }
        let content = |file: &[u8]| Content::of(Segment(1), Bytes::copy_from_slice(file));
        let stream = |file: &[u8]| content(file).stream(Position(1), Position(2));
        let ends = Vec::from_iter(content(&file).in_order().map(|it| {
            assert!(record_size(it.head.payload) > HEAD + it.head.payload);
            it.offset + HEAD + it.head.payload
        }));
        let mut damaged = file[..ends[1]].to_vec();
        damaged[ends[0]] = 1;
        assert_eq!(stream(&damaged), stream(&file));
    }

    #[test]
    fn only_the_records_after_the_last_proof_of_a_sync_are_unproven() {
        let unproven = |file: &[u8], synced| {
            Content::of(Segment(1), Bytes::copy_from_slice(file)).unproven(Position(synced))
        };
        let (mut storage, mut file) = (Storage::new(JournalSettings::default()), Vec::new());
        let branch = |epoch| Branch { epoch, holder: 1 };
        assert_eq!(unproven(&file, 0), None);

        storage.begin(branch(1), Vec::new());
        let first = write(&mut file, storage.take_batch(), &mut storage);
        assert_eq!(unproven(&file[..HEADER], 0), Some(0..HEADER));
        assert_eq!(unproven(&file, 0), Some(0..first));

        // The second batch begins with a note that covers the first.
        storage.begin(branch(2), Vec::new());
        let second = write(&mut file, storage.take_batch(), &mut storage);
        assert_eq!(unproven(&file, 0), Some(first..second));
        assert_eq!(unproven(&file, 2), None);

        write(&mut file, storage.seal(), &mut storage);
        assert_eq!(unproven(&file, 0), None);
    }
}
