// SPDX-License-Identifier: Apache-2.0
//! Copies the body of a merged large message into a file of the active broker.

use bytes::Bytes;
use hind_engine::journal::file::File;
use hind_engine::journal::large_message::{CHUNK, Chunks, Piece, Writer};
use hind_engine::journal::request::Request;
use hind_model::id::LargeId;
use hind_model::message::LargeBody;

use crate::peer::{FileMessage, Message, PIECE};

/// A requested piece begins and ends between chunks.
const _: () = assert!((PIECE as usize).is_multiple_of(CHUNK));

/// The transfer of one body. Its chunks are written anew, because their checksums cover the body's id.
#[derive(Debug)]
pub(super) struct BodyTransfer {
    from: LargeBody,
    writer: Writer,
    chunks: u64,
    pub stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Stage {
    Receiving,
    Sealing,
    Complete,
    /// The peer's file is damaged, or the peer no longer needs it.
    Gone,
}

impl BodyTransfer {
    pub fn new(from: LargeBody, to: LargeId) -> Self {
        Self {
            from,
            writer: Writer::new(to),
            chunks: 0,
            stage: Stage::Receiving,
        }
    }

    /// The body's id on this broker.
    pub fn to(&self) -> LargeId {
        self.writer.body().id
    }

    /// The request for the next piece.
    pub fn want(&self) -> Message {
        let offset = self.offset();
        Message::File(File::Body(self.from.id), FileMessage::Want { offset })
    }

    fn offset(&self) -> u64 {
        self.chunks * CHUNK as u64
    }

    /// Whether the message is the reply to that request.
    pub fn waits_for(&self, message: &Message) -> bool {
        let Message::File(File::Body(id), message) = message else {
            return false;
        };
        let is_next = match message {
            FileMessage::Piece { offset, .. } => *offset == self.offset(),
            FileMessage::Gone => true,
            _ => false,
        };
        is_next && *id == self.from.id && self.stage == Stage::Receiving
    }

    /// Takes the requested piece, or `None` if the peer has no file. Returns the disk requests.
    pub fn take(&mut self, part: Option<Bytes>) -> Vec<Request> {
        assert_eq!(
            self.stage,
            Stage::Receiving,
            "a sealed or deleted body is not written"
        );
        let file = File::Body(self.to());
        let Some(pieces) = part.and_then(|part| self.copy(part)) else {
            self.stage = Stage::Gone;
            return vec![file.delete()];
        };
        let pieces = pieces.into_iter();
        let mut requests: Vec<Request> = pieces
            .map(|piece| file.append(piece.offset, piece.bytes))
            .collect();
        if self.writer.body().size == self.from.size {
            self.stage = Stage::Sealing;
            requests.push(file.seal());
        }
        requests
    }

    /// Re-encodes the chunks of a piece; `None` if one is damaged, or there is none.
    fn copy(&mut self, mut part: Bytes) -> Option<Vec<Piece>> {
        let chunks = Chunks(self.from);
        let mut pieces = Vec::new();
        while !part.is_empty() && self.chunks < chunks.count() {
            let length = chunks.span(self.chunks).length as usize;
            let chunk = part.split_to(length.min(part.len()));
            let held = chunks.open(self.chunks, chunk)?;
            pieces.extend(self.writer.push(&held, false));
            self.chunks += 1;
        }
        if self.chunks == chunks.count() {
            pieces.extend(self.writer.finish());
        }
        (!pieces.is_empty()).then_some(pieces)
    }
}
