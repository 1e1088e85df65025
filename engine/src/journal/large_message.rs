// SPDX-License-Identifier: Apache-2.0
//! The file of a large message's body: chunks, each followed by a checksum. FORMAT.md, "Large messages".

use std::mem;

use bytes::{BufMut, Bytes, BytesMut};
use hind_model::id::LargeId;
use hind_model::message::LargeBody;

/// The size of a chunk in the file, with its checksum. The last chunk may be shorter.
pub const CHUNK: usize = 128 * 1024;
/// The size of the checksum.
const CHECKSUM: usize = 4;
/// The body bytes in a full chunk.
const HELD: usize = CHUNK - CHECKSUM;

/// A part of a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Span {
    /// Its offset in bytes.
    pub offset: u64,
    /// Its length in bytes.
    pub length: u32,
}

/// The chunks of a body.
#[derive(Clone, Copy, Debug)]
pub struct Chunks(pub LargeBody);

impl Chunks {
    /// The number of chunks.
    pub fn count(self) -> u64 {
        self.0.size.div_ceil(HELD as u64)
    }

    /// The number of the chunk that holds the body's byte at `offset`, and the body bytes before it in that chunk.
    pub(crate) fn locate(offset: u64) -> (u64, usize) {
        (offset / HELD as u64, (offset % HELD as u64) as usize)
    }

    /// The span of the chunk with that number (from 0).
    ///
    /// # Panics
    /// If there is no such chunk.
    pub fn span(self, number: u64) -> Span {
        assert!(number < self.count(), "a chunk of this body");
        let left = self.0.size - number * HELD as u64;
        let held = u32::try_from(left.min(HELD as u64)).expect("a chunk is small");
        Span {
            offset: number * CHUNK as u64,
            length: held + CHECKSUM as u32,
        }
    }

    /// The body bytes of a chunk; `None` if the bytes that were read do not verify as that chunk.
    pub fn open(self, number: u64, mut read: Bytes) -> Option<Bytes> {
        if read.len() != self.span(number).length as usize {
            return None;
        }
        let written = read.split_off(read.len() - CHECKSUM);
        (checksum(self.0.id, number, &read).to_le_bytes() == *written).then_some(read)
    }
}

/// Whether these bytes of a file are the chunk of that number, for a reader that does not know the body's size.
pub(super) fn chunk_is_intact(body: LargeId, number: u64, chunk: &[u8]) -> bool {
    let parts = chunk.split_last_chunk::<CHECKSUM>();
    parts.is_some_and(|(held, written)| checksum(body, number, held).to_le_bytes() == *written)
}

/// CRC-32C over the body's id, the chunk's number and its content, so that a misplaced chunk is detected too.
fn checksum(body: LargeId, number: u64, held: &[u8]) -> u32 {
    crc32c::crc32c_append(checksum_of_place(body, number), held)
}

/// The checksum of an empty chunk.
fn checksum_of_place(body: LargeId, number: u64) -> u32 {
    let mut place = [0; 16];
    place[..8].copy_from_slice(&body.0.to_le_bytes());
    place[8..].copy_from_slice(&number.to_le_bytes());
    crc32c::crc32c(&place)
}

/// Bytes to append to the file: a chunk, or a part of one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Piece {
    /// The end of the previous piece.
    pub offset: u64,
    /// Body bytes, followed by the checksum at the end of a chunk.
    pub bytes: Bytes,
    /// The number of body bytes.
    pub held: u64,
}

/// Splits a body into chunks as it arrives. Buffers the incomplete last chunk, unless memory is scarce.
#[derive(Debug)]
pub struct Writer {
    body: LargeBody,
    chunk: BytesMut,
    /// The length and checksum of the part of the incomplete chunk that has been handed out already.
    flushed: (usize, u32),
}

impl Writer {
    /// A writer for the new file of that id.
    pub fn new(id: LargeId) -> Self {
        Self {
            body: LargeBody { id, size: 0 },
            chunk: BytesMut::new(),
            flushed: (0, 0),
        }
    }

    /// The body's id and its size so far.
    pub fn body(&self) -> LargeBody {
        self.body
    }

    /// Bytes of memory that the unfinished chunk takes.
    pub fn held(&self) -> u64 {
        self.chunk.capacity() as u64
    }

    /// Adds bytes of the body and returns the pieces to write: the completed chunks and, if memory is `scarce`, the rest too.
    pub fn push(&mut self, mut bytes: &[u8], scarce: bool) -> Vec<Piece> {
        let mut pieces = Vec::new();
        while !bytes.is_empty() {
            let taken = bytes.len().min(HELD - self.flushed.0 - self.chunk.len());
            if self.chunk.capacity() == 0 {
                let whole = CHUNK - self.flushed.0;
                self.chunk
                    .reserve(if scarce { taken + CHECKSUM } else { whole });
            }
            self.chunk.put_slice(&bytes[..taken]);
            self.body.size += taken as u64;
            bytes = &bytes[taken..];
            if self.flushed.0 + self.chunk.len() == HELD {
                pieces.extend(self.finish());
            }
        }
        if scarce && !self.chunk.is_empty() {
            let (offset, held) = self.take_buffered();
            pieces.push(Piece {
                offset,
                held: held.len() as u64,
                bytes: held.freeze(),
            });
        }
        pieces
    }

    /// The last piece, at the end of the body.
    pub fn finish(&mut self) -> Option<Piece> {
        if self.flushed.0 + self.chunk.len() == 0 {
            return None;
        }
        let (offset, mut chunk) = self.take_buffered();
        let held = chunk.len() as u64;
        let (_, checksum) = mem::take(&mut self.flushed);
        chunk.put_u32_le(checksum);
        Some(Piece {
            offset,
            bytes: chunk.freeze(),
            held,
        })
    }

    /// Takes the buffered part of the last chunk, with its offset in the file.
    fn take_buffered(&mut self) -> (u64, BytesMut) {
        let number = (self.body.size - 1) / HELD as u64;
        let (flushed, before) = match self.flushed {
            (0, _) => (0, checksum_of_place(self.body.id, number)),
            flushed => flushed,
        };
        let held = mem::take(&mut self.chunk);
        self.flushed = (flushed + held.len(), crc32c::crc32c_append(before, &held));
        (number * CHUNK as u64 + flushed as u64, held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: LargeId = LargeId(7);

    fn body(size: usize) -> Vec<u8> {
        (0..size).map(|n| (n % 251) as u8).collect()
    }

    fn written(body: &[u8], part: usize) -> (LargeBody, Vec<u8>) {
        written_while(body, part, |_| false)
    }

    fn written_while(
        body: &[u8],
        part: usize,
        scarce: impl Fn(usize) -> bool,
    ) -> (LargeBody, Vec<u8>) {
        let mut writer = Writer::new(ID);
        let (mut file, mut held) = (Vec::new(), 0);
        let mut append = |piece: Piece| {
            assert_eq!(piece.offset, file.len() as u64);
            file.extend_from_slice(&piece.bytes);
            held += piece.held;
        };
        for (number, part) in body.chunks(part).enumerate() {
            let scarce = scarce(number);
            writer.push(part, scarce).into_iter().for_each(&mut append);
            assert!(!scarce || writer.held() == 0, "nothing stays in memory");
        }
        writer.finish().into_iter().for_each(&mut append);
        assert_eq!(held, body.len() as u64);
        (writer.body(), file)
    }

    fn read(large: LargeBody, file: &[u8], number: u64) -> Option<Bytes> {
        let span = Chunks(large).span(number);
        let start = span.offset as usize;
        let end = (start + span.length as usize).min(file.len());
        let bytes = file.get(start..end).unwrap_or_default();
        Chunks(large).open(number, Bytes::copy_from_slice(bytes))
    }

    #[test]
    fn a_body_of_any_size_comes_back_however_it_arrived() {
        for size in [1, 2, HELD - 1, HELD, HELD + 1, 2 * HELD, 3 * HELD + 17] {
            let whole = body(size);
            for piece in [1000, HELD - 1, HELD, 3 * HELD] {
                let (large, file) = written(&whole, piece);
                assert_eq!(large.size, size as u64);
                let back: Vec<u8> = (0..Chunks(large).count())
                    .flat_map(|number| read(large, &file, number).expect("unchanged"))
                    .collect();
                assert!(back == whole, "{size} in pieces of {piece}");
            }
        }
    }

    #[test]
    fn the_file_is_the_same_whenever_memory_was_scarce() {
        for size in [1, HELD - 1, HELD, HELD + 1, 3 * HELD + 17] {
            let whole = body(size);
            for part in [1000, HELD, HELD + 5000] {
                let usual = written(&whole, part);
                assert_eq!(written_while(&whole, part, |_| true), usual);
                assert_eq!(written_while(&whole, part, |number| number % 3 == 1), usual);
            }
        }
    }

    #[test]
    fn a_changed_bit_a_chunk_in_the_wrong_place_and_a_short_file_are_seen() {
        let (large, file) = written(&body(2 * HELD + 9), 10_000);
        for at in [0, 5000, HELD, CHUNK - 1, CHUNK, file.len() - 1] {
            let mut changed = file.clone();
            changed[at] ^= 0x10;
            let number = (at / CHUNK) as u64;
            assert_eq!(read(large, &changed, number), None, "changed at {at}");
            assert!(read(large, &changed, (number + 1) % 3).is_some());
        }
        let mut swapped = file.clone();
        swapped.rotate_left(CHUNK);
        assert_eq!(read(large, &swapped, 0), None);
        let other = LargeBody {
            id: LargeId(8),
            ..large
        };
        assert_eq!(read(other, &file, 0), None);
        for cut in [1, 9, CHUNK] {
            assert_eq!(read(large, &file[..file.len() - cut], 2), None);
        }
    }

    #[test]
    fn an_empty_body_has_no_chunk() {
        let mut writer = Writer::new(ID);
        assert!(writer.push(&[], true).is_empty());
        assert_eq!(writer.finish(), None);
        assert_eq!(Chunks(writer.body()).count(), 0);
    }
}
