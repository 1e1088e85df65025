// SPDX-License-Identifier: Apache-2.0
//! Encodes a page's file, to be appended a portion at a time.

use std::mem;

use bytes::{BufMut, Bytes};
use hind_model::id::PageId;

use super::head::{ALIGNMENT, CHECKED_FROM, HEAD, Head, TIME, size};
use super::header::PageHeader;
use crate::journal::pieces::{OWN_PIECE, Pieces};
use crate::journal::record::MessageRecord;
use crate::journal::request::PageRequest;

/// The buffer grows by steps of this.
const CHUNK: usize = 64 * 1024;

/// How many bytes the message will occupy in a page's file.
pub fn entry_size(record: &MessageRecord) -> u64 {
    size(record.payload_len()) as u64
}

/// How many bytes the message will occupy in the page of a history.
pub(crate) fn timed_entry_size(record: &MessageRecord) -> u64 {
    size(TIME + record.payload_len()) as u64
}

/// Collects the bytes to append to one page's file.
///
/// *Invariants*: what [`Appender::take`] hands out follows, without a gap, what it handed out before.
#[derive(Debug)]
pub struct Appender {
    page: PageId,
    /// Where in the file the bytes collected begin.
    offset: u64,
    collected: u64,
    pieces: Pieces<CHUNK, 0>,
}

impl Appender {
    /// An appender for a new file, the header already collected.
    pub fn new(header: &PageHeader) -> Self {
        let bytes = header.encode();
        let mut pieces = Pieces::default();
        pieces.buffer.put_slice(&bytes);
        Self {
            page: header.page,
            offset: 0,
            collected: bytes.len() as u64,
            pieces,
        }
    }

    /// Collects one message and returns its size in the file ([`entry_size`]).
    pub fn push(&mut self, index: u32, record: &MessageRecord) -> u64 {
        self.push_timed(index, None, record)
    }

    /// [`Appender::push`] with the time that each message has in the page of a history.
    #[doc(hidden)]
    pub fn push_timed(&mut self, index: u32, time: Option<u64>, record: &MessageRecord) -> u64 {
        let payload = record.payload_len() + time.map_or(0, |_| TIME);
        let size = size(payload);
        let body = record.body();
        let own_piece = body.filter(|body| body.len() >= OWN_PIECE);
        self.pieces.reserve(size - own_piece.map_or(0, Bytes::len));
        let start = self.pieces.buffer.len();
        self.pieces
            .buffer
            .put_slice(&Head::encode(self.page, index, payload, time.is_some()));
        if let Some(time) = time {
            self.pieces.buffer.put_u64_le(time);
        }
        record.encode_envelope(&mut self.pieces.buffer);
        let padding = &[0; ALIGNMENT][..size - HEAD - payload];
        if own_piece.is_none() {
            self.pieces.buffer.put_slice(body.map_or(&[], |body| body));
            self.pieces.buffer.put_slice(padding);
        }
        let mut checksum = crc32c::crc32c(&self.pieces.buffer[start + CHECKED_FROM..]);
        if let Some(body) = own_piece {
            checksum = crc32c::crc32c_append(checksum, body);
            checksum = crc32c::crc32c_append(checksum, padding);
        }
        self.pieces.buffer[start..start + 4].copy_from_slice(&checksum.to_le_bytes());
        let written = self.pieces.buffer.len() - start;
        let beside = own_piece.map_or(0, |body| body.len() + padding.len());
        assert_eq!(written + beside, size, "the length was counted right");
        if let Some(body) = own_piece {
            self.pieces.share(body);
            self.pieces.buffer.put_slice(padding);
        }
        self.collected += size as u64;
        size as u64
    }

    /// Bytes collected and not yet taken.
    pub fn collected(&self) -> u64 {
        self.collected
    }

    /// Where the file will end when everything pushed so far has been appended, in bytes from its start.
    pub fn end(&self) -> u64 {
        self.offset + self.collected
    }

    /// The request that appends what has been collected; `None` if there is nothing.
    pub fn take(&mut self) -> Option<PageRequest> {
        let pieces = self.pieces.take();
        if pieces.is_empty() {
            return None;
        }
        assert_eq!(
            pieces.iter().map(|it| it.len() as u64).sum::<u64>(),
            self.collected,
            "the next portion follows this one without a gap"
        );
        let offset = self.offset;
        self.offset += mem::take(&mut self.collected);
        Some(PageRequest::Append {
            page: self.page,
            offset,
            pieces,
        })
    }
}
