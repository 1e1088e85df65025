// SPDX-License-Identifier: Apache-2.0
//! Collects a batch: records are encoded into one buffer, which is split only around a large body or at a new segment.

use std::mem;

use bytes::Bytes;

use super::head::{ALIGNMENT, CHECKED_FROM, HEAD, Head, generation, record_size};
use crate::journal::checksum::BodyChecksums;
use crate::journal::pieces::{OWN_PIECE, Pieces};
use crate::journal::record::Record;
use crate::journal::request::{Segment, Write};

/// The buffer grows by steps of this.
const CHUNK: usize = 256 * 1024;
/// Full buffers kept for reuse: about as many as are in flight to the disk under load.
const KEPT: usize = 8;

/// Collects the writes of a batch.
#[derive(Debug, Default)]
pub(super) struct Collector {
    pieces: Pieces<CHUNK, KEPT>,
    writes: Vec<Write>,
    /// A record's payload without its body.
    envelope: Vec<u8>,
    /// Where the bytes in `pieces` begin.
    place: Option<(Segment, u64)>,
    /// Bytes collected.
    pub bytes: u64,
    pub checksums: BodyChecksums,
}

impl Collector {
    pub fn is_empty(&self) -> bool {
        self.bytes == 0
    }

    /// Continues at `offset` of `segment`.
    pub fn go_to(&mut self, segment: Segment, offset: u64) {
        self.finish_write();
        self.place = Some((segment, offset));
    }

    pub fn raw(&mut self, bytes: &[u8]) {
        self.pieces.reserve(bytes.len());
        self.pieces.buffer.extend_from_slice(bytes);
        self.bytes += bytes.len() as u64;
    }

    /// Encodes the payload of the next record and returns its length in bytes.
    pub fn encode(&mut self, record: &Record) -> usize {
        /// A buffer larger than this is freed: few records need it.
        const LONG: usize = 64 * 1024;
        if self.envelope.capacity() > LONG {
            self.envelope = Vec::new();
        }
        self.envelope.clear();
        record.encode_envelope(&mut self.envelope);
        self.envelope.len() + record.body().map_or(0, Bytes::len)
    }

    /// Appends the record that was [encoded](Self::encode) last: its head, its envelope and its body.
    pub fn record(&mut self, segment: Segment, head: &Head, body: Option<&Bytes>) {
        let size = record_size(head.payload);
        let body = body.filter(|body| !body.is_empty());
        let own_piece = body.filter(|body| body.len() >= OWN_PIECE);
        self.pieces.reserve(size - own_piece.map_or(0, Bytes::len));
        let start = self.pieces.buffer.len();
        self.pieces.buffer.extend_from_slice(&head.encode(segment));
        self.pieces.buffer.extend_from_slice(&self.envelope);
        if let (Some(body), None) = (body, own_piece) {
            self.pieces.buffer.extend_from_slice(body);
        }
        let mut checksum = crc32c::crc32c(&self.pieces.buffer[start + CHECKED_FROM..]);
        if let Some(body) = own_piece {
            checksum = self.checksums.append(checksum, body);
        }
        self.pieces.buffer[start..start + 4].copy_from_slice(&checksum.to_le_bytes());
        let written = self.pieces.buffer.len() - start + own_piece.map_or(0, Bytes::len);
        assert_eq!(
            written,
            HEAD + head.payload,
            "it is the record encoded last"
        );
        if let Some(body) = own_piece {
            self.pieces.share(body);
        }
        let padding = &[0; ALIGNMENT][..size - written];
        self.pieces.buffer.extend_from_slice(padding);
        self.bytes += size as u64;
    }

    /// Appends a record from the replication stream unchanged, except for the generation, which becomes this segment's.
    pub fn foreign(&mut self, segment: Segment, record: &Bytes) {
        const GENERATION: usize = 4;
        let own_piece = record.len() >= OWN_PIECE;
        let copied = if own_piece {
            CHECKED_FROM
        } else {
            record.len()
        };
        self.pieces.reserve(copied);
        let buffer = &mut self.pieces.buffer;
        buffer.extend_from_slice(&record[..GENERATION]);
        buffer.extend_from_slice(&generation(segment).to_le_bytes());
        buffer.extend_from_slice(&record[CHECKED_FROM..copied]);
        if own_piece {
            self.pieces.share(&record.slice(CHECKED_FROM..));
        }
        self.bytes += record.len() as u64;
    }

    fn finish_write(&mut self) {
        let pieces = self.pieces.take();
        if pieces.is_empty() {
            return;
        }
        let (segment, offset) = self.place.expect("bytes follow a place");
        self.writes.push(Write {
            segment,
            offset,
            pieces,
        });
    }

    /// Takes the writes so far. Later records continue directly after them.
    pub fn take(&mut self) -> Vec<Write> {
        self.finish_write();
        if let (Some((_, offset)), Some(last)) = (&mut self.place, self.writes.last()) {
            *offset = last.offset + last.len();
        }
        self.bytes = 0;
        mem::take(&mut self.writes)
    }
}
