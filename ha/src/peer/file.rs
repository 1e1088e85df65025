// SPDX-License-Identifier: Apache-2.0
//! The messages about pages and large bodies, and their encoding.
//!
//! ```text
//! u8 which: 0 page, 1 body    u64 number    u8 what    u64 offset    u32 crc of the bytes    bytes, to the end
//! ```

use bytes::{Bytes, BytesMut};
use hind_engine::journal::file::File;
use hind_engine::journal::layout::{Reader, Sink};
use hind_model::id::{LargeId, PageId};

/// A message between the brokers of a pair about one page or large body.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FileMessage {
    /// The active broker appends to the file.
    Append {
        /// In bytes from its start.
        offset: u64,
        /// The bytes, in consecutive pieces.
        pieces: Vec<Bytes>,
    },
    /// The active broker has completed the file, and syncs it.
    Seal,
    /// The active broker deletes the file.
    Delete,
    /// A request for the next piece of a file that the sender lacks.
    Want {
        /// In bytes from its start.
        offset: u64,
    },
    /// Reply to [`Want`](Self::Want). Fewer than [`PIECE`] bytes mean that the file ends there, so far.
    Piece {
        /// In bytes from its start.
        offset: u64,
        /// The file's content from that offset.
        bytes: Bytes,
    },
    /// Reply to [`Want`](Self::Want): the sender's journal has released the file. While a file that it needs is
    /// unavailable, the sender does not reply.
    Gone,
    /// A request for the receiver's copy of a part that is damaged at the sender. From level 2 on.
    Fetch {
        /// In bytes from the start of the file.
        offset: u64,
        /// How many bytes.
        length: u32,
    },
    /// Reply to [`Fetch`](Self::Fetch). From level 2 on.
    Copy {
        /// That of the request.
        offset: u64,
        /// Fewer than requested at the end of the file; none if the sender does not have the file.
        bytes: Bytes,
    },
}

/// The size of a [`FileMessage::Piece`], in bytes.
pub const PIECE: u32 = 512 * 1024;

/// The length of a file message without its content and frame kind.
const HEAD: usize = 22;

impl FileMessage {
    /// Encodes the head into `out`, and returns the content, which is sent after it.
    pub(super) fn encode<'a>(&'a self, file: File, out: &mut BytesMut) -> &'a [Bytes] {
        let (which, number) = match file {
            File::Page(page) => (0, page.0),
            File::Body(body) => (1, body.0),
        };
        let (what, offset, bytes): (u8, u64, &[Bytes]) = match self {
            Self::Append { offset, pieces } => (0, *offset, pieces),
            Self::Seal => (1, 0, &[]),
            Self::Delete => (2, 0, &[]),
            Self::Want { offset } => (3, *offset, &[]),
            Self::Piece { offset, bytes } => (4, *offset, std::slice::from_ref(bytes)),
            Self::Gone => (5, 0, &[]),
            Self::Fetch { offset, .. } => (6, *offset, &[]),
            Self::Copy { offset, bytes } => (7, *offset, std::slice::from_ref(bytes)),
        };
        out.u8(which);
        out.u64(number);
        out.u8(what);
        out.u64(offset);
        match self {
            Self::Fetch { length, .. } => {
                out.u32(crc32c::crc32c(&length.to_le_bytes()));
                out.u32(*length);
            }
            _ => out.u32(checksum(bytes)),
        }
        bytes
    }

    /// Decodes what follows the frame kind.
    pub(super) fn decode(mut frame: Bytes) -> Option<(File, Self)> {
        if frame.len() < HEAD {
            return None;
        }
        let bytes = frame.split_off(HEAD);
        let mut head = Reader(&frame);
        let (which, number, what) = (head.bits(1)?, head.u64()?, head.u8()?);
        let (offset, crc) = (head.u64()?, head.u32()?);
        let file = match which {
            0 => File::Page(PageId(number)),
            _ => File::Body(LargeId(number)),
        };
        if checksum(std::slice::from_ref(&bytes)) != crc {
            return None;
        }
        let message = match what {
            0 => Self::Append {
                offset,
                pieces: vec![bytes],
            },
            4 => Self::Piece { offset, bytes },
            6 => Self::Fetch {
                offset,
                length: u32::from_le_bytes(bytes[..].try_into().ok()?),
            },
            7 => Self::Copy { offset, bytes },
            _ if !bytes.is_empty() => return None,
            1 => Self::Seal,
            2 => Self::Delete,
            3 => Self::Want { offset },
            5 => Self::Gone,
            _ => return None,
        };
        Some((file, message))
    }
}

fn checksum(pieces: &[Bytes]) -> u32 {
    let pieces = pieces.iter();
    pieces.fold(0, |crc, piece| crc32c::crc32c_append(crc, piece))
}
