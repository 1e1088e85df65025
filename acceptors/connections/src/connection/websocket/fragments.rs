// SPDX-License-Identifier: Apache-2.0
//! Fragmented WebSocket messages of a client (RFC 6455, 5.4).
//!
//! The WebSocket library collects a whole message in memory. The protocols read a byte stream and have their own limits, so
//! each fragment is presented to the library as a message, and a message of any size needs the memory of one frame.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;

use super::deflate::Inflated;

const FIN: u8 = 0x80;
const OPCODE: u8 = 0x0f;
const CONTINUATION: u8 = 0;
const TEXT: u8 = 1;
const BINARY: u8 = 2;
/// The longest frame header, in bytes.
const HEADER_MAX: usize = 14;

/// Follows the frames of a byte stream and rewrites the first byte of each fragment.
#[derive(Debug, Default)]
struct Rewriter {
    /// Text fragments stay text, so that they are refused.
    binary_only: bool,
    in_message: bool,
    header: [u8; HEADER_MAX],
    header_len: usize,
    payload_left: u64,
}

impl Rewriter {
    fn rewrite(&mut self, mut bytes: &mut [u8]) -> io::Result<()> {
        loop {
            let left = usize::try_from(self.payload_left).unwrap_or(usize::MAX);
            let skipped = left.min(bytes.len());
            self.payload_left -= skipped as u64;
            let Some((byte, rest)) = bytes[skipped..].split_first_mut() else {
                return Ok(());
            };
            if self.header_len == 0 {
                *byte = self.first_byte(*byte)?;
            }
            self.header[self.header_len] = *byte;
            self.header_len += 1;
            let mut header = io::Cursor::new(&self.header[..self.header_len]);
            if let Some((_, length)) = FrameHeader::parse(&mut header).map_err(io::Error::other)? {
                (self.header_len, self.payload_left) = (0, length);
            }
            bytes = rest;
        }
    }

    /// Anything but a fragment stays as it is, for the library to judge.
    fn first_byte(&mut self, byte: u8) -> io::Result<u8> {
        let (opcode, is_final) = (byte & OPCODE, byte & FIN != 0);
        match (opcode, self.in_message) {
            (TEXT | BINARY, true) => Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "a WebSocket message begins before the previous one has ended [RFC 6455 5.4]",
            )),
            (TEXT, false) if is_final || self.binary_only => Ok(byte | FIN),
            // A text fragment may end inside a character, so it cannot be checked as UTF-8.
            (TEXT | BINARY, false) | (CONTINUATION, true) => {
                self.in_message = !is_final;
                Ok(byte & !OPCODE | FIN | BINARY)
            }
            _ => Ok(byte),
        }
    }
}

/// The socket of a WebSocket, on which no message that is read is fragmented.
#[derive(Debug)]
pub(super) struct Unfragmented {
    pub inner: Inflated,
    rewriter: Rewriter,
}

impl Unfragmented {
    pub fn new(inner: Inflated, binary_only: bool) -> Self {
        let rewriter = Rewriter {
            binary_only,
            ..Rewriter::default()
        };
        Self { inner, rewriter }
    }
}

impl AsyncRead for Unfragmented {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        ready!(Pin::new(&mut self.inner).poll_read(cx, buffer))?;
        Poll::Ready(self.rewriter.rewrite(&mut buffer.filled_mut()[before..]))
    }
}

impl AsyncWrite for Unfragmented {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Masked frames with these first bytes and payload lengths.
    fn frames(frames: &[(u8, usize)]) -> Vec<u8> {
        let mut bytes = Vec::new();
        for &(first, length) in frames {
            bytes.push(first);
            match (u8::try_from(length), u16::try_from(length)) {
                (Ok(short @ ..126), _) => bytes.push(0x80 | short),
                (_, Ok(medium)) => bytes.extend([0xfe].into_iter().chain(medium.to_be_bytes())),
                _ => bytes.extend([0xff].into_iter().chain((length as u64).to_be_bytes())),
            }
            bytes.resize(bytes.len() + 4 + length, 1);
        }
        bytes
    }

    #[test]
    fn fragments_become_messages_wherever_the_reads_end() {
        let sent = [
            (0x01, 5),
            (0x89, 3),
            (0x00, 0),
            (0x80, 300),
            (0x81, 70_000),
            (0x80, 1),
        ];
        let read = [
            (0x82, 5),
            (0x89, 3),
            (0x82, 0),
            (0x82, 300),
            (0x81, 70_000),
            (0x80, 1),
        ];
        for size in (1..40).chain([100_000]) {
            let (mut bytes, mut rewriter) = (frames(&sent), Rewriter::default());
            for chunk in bytes.chunks_mut(size) {
                rewriter.rewrite(chunk).expect("well formed");
            }
            assert!(bytes == frames(&read), "reads of {size} bytes");
        }
    }

    #[test]
    fn a_message_inside_another_is_refused() {
        let mut bytes = frames(&[(0x02, 1), (0x82, 1)]);
        assert!(Rewriter::default().rewrite(&mut bytes).is_err());
    }

    #[test]
    fn whatever_the_first_byte_only_first_bytes_are_changed() {
        for first in 0..=255 {
            let sent = frames(&[(first, 130), (0x80, 2)]);
            let mut bytes = sent.clone();
            let result = Rewriter::default().rewrite(&mut bytes);
            assert_eq!(bytes[1..138], sent[1..138], "{first}: {result:?}");
            assert_eq!(bytes[139..], sent[139..], "{first}: {result:?}");
        }
    }
}
