// SPDX-License-Identifier: Apache-2.0
//! Reads a page's file, chunk by chunk.

use std::ops::Range;

use bytes::Bytes;
use hind_model::id::PageId;

use super::head::{ALIGNMENT, CHECKED_FROM, HEAD, Head};
use super::header::{FIXED, Found, PageHeader};
use crate::journal::layout::Reader;
use crate::journal::record::{LastAddress, MessageRecord};

/// The entries of one chunk of a page's file, in order. Damaged ones are skipped and reported.
///
/// A reader starts with a chunk of any length at offset 0; [`Entries::resume`] gives the offset and minimum length of the next.
/// A damaged range ends where an entry verifies again. A head has its own checksum, so a damaged payload costs only that entry
/// and needs no search.
///
/// A file that is truncated between two entries looks intact; only the message count in the journal reveals the loss.
#[derive(Debug)]
pub struct Entries<'a> {
    page: PageId,
    /// Where in the file the chunk begins.
    offset: u64,
    chunk: &'a Bytes,
    /// How much of the chunk has been read.
    at: usize,
    last: bool,
    at_least: usize,
    header: Option<PageHeader>,
    damaged: Vec<Range<u64>>,
}

/// Where reading continues after a chunk.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Resume {
    /// Where the next chunk begins, in bytes from the start of the file.
    pub offset: u64,
    /// The minimum length of the next chunk: that of its first entry, if the head has been read. A chunk that is shorter
    /// because the file ends is the last one.
    pub at_least: usize,
}

/// One message in a page's file, checksum verified.
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    /// Its number in the page.
    pub index: u32,
    /// Where it begins, in bytes from the start of the file.
    pub offset: u64,
    time: Option<u64>,
    payload: &'a [u8],
    chunk: &'a Bytes,
}

enum Parsed<'a> {
    Entry(Entry<'a>, usize),
    Header(PageHeader, usize),
    Damaged(usize),
    /// The chunk is exhausted; this many bytes are needed from here on.
    Cut(usize),
}

impl<'a> Entries<'a> {
    /// The entries of `chunk`, which begins at `offset` of the file of `page`. `last`: the file ends with it.
    pub fn new(page: PageId, offset: u64, chunk: &'a Bytes, last: bool) -> Self {
        assert!(
            offset.is_multiple_of(ALIGNMENT as u64),
            "entries begin at multiples of 8"
        );
        Self {
            page,
            offset,
            chunk,
            at: 0,
            last,
            at_least: HEAD,
            header: None,
            damaged: Vec::new(),
        }
    }

    /// The header, once the iteration has begun, if the chunk is the first and it verifies.
    pub fn header(&self) -> Option<&PageHeader> {
        self.header.as_ref()
    }

    /// Where reading continues, once the iteration has ended.
    pub fn resume(&self) -> Resume {
        Resume {
            // A damaged file can end anywhere, and later entries are appended behind the gap.
            offset: self.place().next_multiple_of(ALIGNMENT as u64),
            at_least: self.at_least,
        }
    }

    /// The damaged ranges of the file so far, ascending. A range that reaches the end of the chunk may continue in the next.
    pub fn damaged(&self) -> &[Range<u64>] {
        &self.damaged
    }

    /// The file offset of the next byte to read.
    fn place(&self) -> u64 {
        self.offset + self.at as u64
    }

    fn parse_next(&self) -> Parsed<'a> {
        let rest = &self.chunk[self.at..];
        if rest.is_empty() {
            return Parsed::Cut(HEAD);
        }
        let parsed = if self.place() == 0 {
            self.at_header(rest)
        } else {
            self.at_entry(rest)
        };
        match parsed {
            Parsed::Cut(_) if self.last => Parsed::Damaged(rest.len()),
            parsed => parsed,
        }
    }

    fn at_header(&self, rest: &'a [u8]) -> Parsed<'a> {
        match PageHeader::find(rest, self.page) {
            Found::Header(header, size) => Parsed::Header(header, size),
            // The name's length may be what is damaged.
            Found::Cut(_) if self.last && rest.len() > FIXED => Parsed::Damaged(FIXED),
            Found::Cut(size) => Parsed::Cut(size),
            Found::Nothing => Parsed::Damaged(FIXED),
        }
    }

    fn at_entry(&self, rest: &'a [u8]) -> Parsed<'a> {
        if rest.len() < HEAD {
            return Parsed::Cut(HEAD);
        }
        let Some(head) = Head::verify(rest, self.page) else {
            return Parsed::Damaged(ALIGNMENT);
        };
        let size = head.size();
        let Some(whole) = rest.get(..size) else {
            return Parsed::Cut(size);
        };
        if crc32c::crc32c(&whole[CHECKED_FROM..]) != head.checksum {
            return Parsed::Damaged(size);
        }
        let mut payload = Reader(&whole[HEAD..HEAD + head.payload]);
        let entry = Entry {
            time: head.is_timed.then(|| payload.u64()).flatten(),
            index: head.index,
            offset: self.place(),
            payload: payload.0,
            chunk: self.chunk,
        };
        Parsed::Entry(entry, size)
    }

    fn damage(&mut self, length: usize) {
        let from = self.place();
        let to = from + length as u64;
        match self.damaged.last_mut() {
            Some(before) if before.end == from => before.end = to,
            _ => self.damaged.push(from..to),
        }
        self.at += length;
    }
}

impl<'a> Iterator for Entries<'a> {
    type Item = Entry<'a>;

    fn next(&mut self) -> Option<Entry<'a>> {
        loop {
            match self.parse_next() {
                Parsed::Entry(entry, size) => {
                    self.at += size;
                    return Some(entry);
                }
                Parsed::Header(header, size) => {
                    self.header = Some(header);
                    self.at += size;
                }
                Parsed::Damaged(length) => self.damage(length),
                Parsed::Cut(at_least) => {
                    self.at_least = at_least;
                    return None;
                }
            }
        }
    }
}

impl Entry<'_> {
    /// Decodes the message into copies of its parts; `None` if the payload is malformed despite a valid checksum.
    pub fn decode(&self, addresses: &mut LastAddress) -> Option<MessageRecord> {
        MessageRecord::decode(Reader(self.payload), addresses)
    }

    /// The message, whose body and properties are parts of the chunk and keep it in memory; `None` as above.
    pub fn decode_shared(&self, addresses: &mut LastAddress) -> Option<MessageRecord> {
        MessageRecord::decode_keeping(Reader(self.payload), addresses, |part| {
            self.chunk.slice_ref(part)
        })
    }

    /// When the message was added to its history, ms since 1970; `None` in the pages of queues.
    #[doc(hidden)]
    pub fn time(&self) -> Option<u64> {
        self.time
    }

    /// Bytes of the message's payload.
    pub fn payload_len(&self) -> usize {
        self.payload.len()
    }
}
