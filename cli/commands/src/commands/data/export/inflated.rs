// SPDX-License-Identifier: Apache-2.0
//! [`Inflated`]: the content of a body that a Core producer has compressed (`compressLargeMessage`).

use bytes::{Buf, Bytes};
use flate2::{Decompress, FlushDecompress, Status};
use hind_acceptors::stored::{StoredData, Unreadable};
use hind_model::message::Message;
use hind_model::protocol::INFLATED_MAX;
use std::io;

/// The longest part, in bytes.
const PART: usize = 96 * 1024;

/// The length of a compressed body after inflation, in bytes. `None`: the body is not compressed, is damaged, or exceeds
/// [`INFLATED_MAX`].
pub fn size(data: &StoredData, message: &Message) -> Option<u64> {
    if !message.is_compressed() {
        return None;
    }
    Inflated::new(data, message).try_fold(0, |size, part| {
        Some(size + part.ok()?.len() as u64).filter(|size| *size <= INFLATED_MAX)
    })
}

/// The parts of the inflated body, as Core encodes it. A caller stops at the first error.
pub struct Inflated<'a> {
    /// The parts of the body's file.
    file: Box<dyn Iterator<Item = Result<Bytes, Unreadable>> + 'a>,
    /// Bytes that have been read and not inflated.
    input: Bytes,
    state: Decompress,
    is_at_end: bool,
}

impl<'a> Inflated<'a> {
    pub fn new(data: &'a StoredData, message: &Message) -> Self {
        let file = message.body.large().into_iter();
        Self {
            file: Box::new(file.flat_map(|body| data.body(body))),
            input: message.body.inline().cloned().unwrap_or_default(),
            state: Decompress::new(true),
            is_at_end: false,
        }
    }

    fn step(&mut self) -> io::Result<Bytes> {
        if self.input.is_empty()
            && let Some(read) = self.file.next()
        {
            self.input = read.map_err(|cause| io::Error::other(cause.0))?;
        }
        let (mut part, before) = (Vec::with_capacity(PART), self.state.total_in());
        let status = self
            .state
            .decompress_vec(&self.input, &mut part, FlushDecompress::None)?;
        let consumed = (self.state.total_in() - before) as usize;
        self.input.advance(consumed);
        self.is_at_end = status == Status::StreamEnd;
        if !self.is_at_end && consumed == 0 && part.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        Ok(part.into())
    }
}

impl Iterator for Inflated<'_> {
    type Item = io::Result<Bytes>;

    fn next(&mut self) -> Option<Self::Item> {
        (!self.is_at_end).then(|| self.step())
    }
}
