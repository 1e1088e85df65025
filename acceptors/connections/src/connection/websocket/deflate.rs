// SPDX-License-Identifier: Apache-2.0
//! Compressed messages of a WebSocket: `permessage-deflate` (RFC 7692).
//!
//! The WebSocket library knows no extensions. So what comes in is inflated under it, frame by frame, and it sees a client that
//! does not compress; what goes out is handed to it as finished frames.

use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use flate2::{Compress, Compression, Decompress, FlushCompress, FlushDecompress, Status};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_tungstenite::tungstenite::protocol::frame::FrameHeader;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{Data, OpCode};
use tokio_util::io::poll_read_buf;

use crate::socket::Socket;

/// What ends every compressed message, and is not sent [RFC 7692 7.2.1].
const TAIL: [u8; 4] = [0, 0, 0xff, 0xff];
/// Bytes by which a buffer grows at least.
const STEP: usize = 4096;

/// The negotiated parameters of `permessage-deflate`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Agreement {
    /// No message of the broker refers to an earlier one.
    no_context_takeover: bool,
    /// The client has asked for the largest window, which the response must confirm.
    names_window: bool,
}

impl Agreement {
    /// Takes up one of the offers in `Sec-WebSocket-Extensions`. `None`: it is of something else, or cannot be met, as a window
    /// of less than 32 KiB [RFC 7692 7].
    pub fn of(offer: &str) -> Option<Self> {
        let mut words = offer.split(';').map(str::trim);
        words.next().filter(|name| *name == "permessage-deflate")?;
        let (mut agreed, mut seen) = (Self::default(), Vec::new());
        for word in words {
            let (name, value) = match word.split_once('=') {
                Some((name, value)) => (name.trim(), Some(value.trim().trim_matches('"'))),
                None => (word, None),
            };
            match (name, value) {
                _ if seen.contains(&name) => return None,
                ("server_no_context_takeover", None) => agreed.no_context_takeover = true,
                ("server_max_window_bits", Some("15")) => agreed.names_window = true,
                ("client_no_context_takeover" | "client_max_window_bits", None) => {}
                ("client_max_window_bits", Some(bits)) if matches!(bits.parse(), Ok(8..=15_u8)) => {
                }
                _ => return None,
            }
            seen.push(name);
        }
        Some(agreed)
    }

    /// The value of `Sec-WebSocket-Extensions` in the response.
    pub const fn answer(self) -> &'static str {
        match (self.no_context_takeover, self.names_window) {
            (false, false) => "permessage-deflate",
            (true, false) => "permessage-deflate; server_no_context_takeover",
            (false, true) => "permessage-deflate; server_max_window_bits=15",
            (true, true) => {
                "permessage-deflate; server_no_context_takeover; server_max_window_bits=15"
            }
        }
    }
}

/// Compresses the messages for one client. It holds about 300 KiB for as long as that is connected.
#[derive(Debug)]
pub(super) struct Deflater {
    stream: Compress,
    no_context_takeover: bool,
}

impl Deflater {
    pub fn new(agreed: Agreement) -> Self {
        Self {
            stream: Compress::new(Compression::fast(), false),
            no_context_takeover: agreed.no_context_takeover,
        }
    }

    /// The compressed form of a message, or of the next part of one. It is never empty.
    ///
    /// # Errors
    /// The compressor has failed.
    pub fn compress(&mut self, payload: &[u8], ends_message: bool) -> io::Result<Bytes> {
        let mut out = Vec::new();
        // Apart, because a call that still has something to hand out does nothing else.
        self.deflate(payload, FlushCompress::None, &mut out)?;
        self.deflate(&[], FlushCompress::Sync, &mut out)?;
        assert!(out.ends_with(&TAIL), "a flush ends in an empty block");
        if ends_message {
            out.truncate(out.len() - TAIL.len());
            if self.no_context_takeover {
                self.stream.reset();
            }
        }
        Ok(out.into())
    }

    fn deflate(
        &mut self,
        mut input: &[u8],
        flush: FlushCompress,
        out: &mut Vec<u8>,
    ) -> io::Result<()> {
        loop {
            out.reserve(STEP.max(input.len() / 2));
            let before = self.stream.total_in();
            self.stream.compress_vec(input, out, flush)?;
            input.advance(usize::try_from(self.stream.total_in() - before).map_err(invalid)?);
            // Room that is left over shows that nothing is held back.
            if input.is_empty() && out.len() < out.capacity() {
                return Ok(());
            }
        }
    }
}

/// Turns the frames of one client into those that it would have sent without compression.
///
/// *Limits*: a frame has `frame_max` bytes of payload at most, as it comes and inflated: inflating stops there.
#[derive(Debug)]
pub(super) struct Inflater {
    stream: Decompress,
    frame_max: usize,
    /// The message whose frames are arriving is compressed.
    is_amid: bool,
    /// The last block was marked final, and nothing has come since [RFC 7692 7.2.3.4].
    has_ended: bool,
}

impl Inflater {
    pub fn new(frame_max: usize) -> Self {
        Self {
            stream: Decompress::new(false),
            frame_max,
            is_amid: false,
            has_ended: false,
        }
    }

    /// Takes the next frame from `received`, if it is whole. A frame that is not compressed, or has the compression bit
    /// where it must not, is passed on unchanged for the library to judge.
    fn next(&mut self, received: &mut BytesMut) -> io::Result<Option<Bytes>> {
        let mut cursor = Cursor::new(&received[..]);
        let Some((mut header, length)) = FrameHeader::parse(&mut cursor).map_err(invalid)? else {
            return Ok(None);
        };
        let start = received.len() - cursor.remaining();
        let length = usize::try_from(length)
            .ok()
            .filter(|it| *it <= self.frame_max);
        let end = start + length.ok_or_else(too_long)?;
        if received.len() < end {
            return Ok(None);
        }
        let mut frame = received.split_to(end);
        let is_compressed = match header.opcode {
            OpCode::Data(Data::Text | Data::Binary) => header.rsv1,
            OpCode::Data(Data::Continue) => self.is_amid && !header.rsv1,
            _ => false,
        };
        let Some(mask) = header.mask.filter(|_| is_compressed) else {
            return Ok(Some(frame.freeze()));
        };
        let payload = &mut frame[start..];
        for (byte, mask) in payload.iter_mut().zip(mask.iter().cycle()) {
            *byte ^= mask;
        }
        let mut inflated = Vec::new();
        self.inflate(payload, &mut inflated)?;
        if header.is_final && !std::mem::take(&mut self.has_ended) {
            self.inflate(&TAIL, &mut inflated)?;
        }
        self.is_amid = !header.is_final;
        // A client's frames have to have a mask; this one changes nothing.
        (header.rsv1, header.mask) = (false, Some([0; 4]));
        let length = inflated.len() as u64;
        let mut plain = BytesMut::with_capacity(header.len(length) + inflated.len()).writer();
        header.format(length, &mut plain).map_err(invalid)?;
        let mut plain = plain.into_inner();
        plain.extend_from_slice(&inflated);
        Ok(Some(plain.freeze()))
    }

    fn inflate(&mut self, mut input: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        let mut is_full = false;
        while !input.is_empty() || is_full {
            if out.len() == out.capacity() {
                // One byte beyond the limit shows that it is passed.
                out.reserve_exact(STEP.max(out.len()).min(self.frame_max + 1 - out.len()));
            }
            let before = (self.stream.total_in(), out.len());
            let status = self
                .stream
                .decompress_vec(input, out, FlushDecompress::Sync)?;
            let taken = usize::try_from(self.stream.total_in() - before.0).map_err(invalid)?;
            if out.len() > self.frame_max {
                return Err(too_long());
            }
            if taken == 0 && out.len() == before.1 && !input.is_empty() {
                return Err(invalid("a compressed message cannot be read on"));
            }
            input.advance(taken);
            self.has_ended = status == Status::StreamEnd;
            is_full = out.len() == out.capacity() && !self.has_ended;
            if self.has_ended {
                self.stream.reset(false);
            }
        }
        Ok(())
    }
}

fn invalid(why: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

fn too_long() -> io::Error {
    invalid("a frame is longer than webSocketMaxFramePayloadLength, as it comes or inflated")
}

/// The socket of a WebSocket, on which nothing that is read is compressed.
#[derive(Debug)]
pub(super) struct Inflated {
    pub socket: Socket,
    /// `None`: its client does not compress.
    inflater: Option<Inflater>,
    received: BytesMut,
    /// What is left of the frame that is being read.
    plain: Bytes,
}

impl Inflated {
    pub fn new(socket: Socket, inflater: Option<Inflater>) -> Self {
        Self {
            socket,
            inflater,
            received: BytesMut::new(),
            plain: Bytes::new(),
        }
    }
}

impl AsyncRead for Inflated {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let mut socket = Pin::new(&mut this.socket);
        let Some(inflater) = &mut this.inflater else {
            return socket.poll_read(cx, buffer);
        };
        while this.plain.is_empty() {
            let buffered = this.received.len();
            if let Some(frame) = inflater.next(&mut this.received)? {
                if let Some(account) = socket.account() {
                    account
                        .add_input(frame.len().saturating_sub(buffered - this.received.len()))?;
                }
                this.plain = frame;
                continue;
            }
            this.received.reserve(STEP);
            if ready!(poll_read_buf(socket.as_mut(), cx, &mut this.received))? == 0 {
                break;
            }
        }
        let length = this.plain.len().min(buffer.remaining());
        buffer.put_slice(&this.plain.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for Inflated {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio_tungstenite::tungstenite::protocol::frame::Frame;

    use super::*;

    /// A client's frame with this first byte.
    fn masked(first: u8, payload: &[u8]) -> Vec<u8> {
        let mut cursor = Cursor::new([first, 0]);
        let (mut header, _) = FrameHeader::parse(&mut cursor)
            .expect("a header")
            .expect("whole");
        header.mask = Some([1, 2, 3, 4]);
        let mut bytes = Vec::new();
        let frame = Frame::from_payload(header, Bytes::copy_from_slice(payload));
        frame.format(&mut bytes).expect("into memory");
        bytes
    }

    /// The payloads of what these frames become, which arrive byte by byte.
    fn inflated(frames: &[Vec<u8>], frame_max: usize) -> io::Result<Vec<u8>> {
        let (mut inflater, mut received) = (Inflater::new(frame_max), BytesMut::new());
        let mut all = Vec::new();
        for byte in frames.concat() {
            received.put_u8(byte);
            if let Some(frame) = inflater.next(&mut received)? {
                let mut cursor = Cursor::new(frame);
                let (header, _) = FrameHeader::parse(&mut cursor)
                    .expect("a header")
                    .expect("whole");
                assert!(!header.rsv1);
                let mask = header.mask.expect("a mask").into_iter().cycle();
                all.extend(
                    cursor
                        .chunk()
                        .iter()
                        .zip(mask)
                        .map(|(byte, mask)| byte ^ mask),
                );
            }
        }
        Ok(all)
    }

    #[test]
    fn rfc_7692_7_2_3_the_examples_are_read() {
        let hello = masked(0xc1, b"\xf2\x48\xcd\xc9\xc9\x07\0");
        let last_block = masked(0xc1, b"\xf3\x48\xcd\xc9\xc9\x07\0\0");
        let table: [(&[Vec<u8>], &str); 7] = [
            (
                &[
                    masked(0x41, b"\xf2\x48\xcd"),
                    masked(0x89, b"?"),
                    masked(0x80, b"\xc9\xc9\x07\0"),
                ],
                "He?llo",
            ),
            (
                &[hello.clone(), masked(0xc1, b"\xf2\0\x11\0\0")],
                "HelloHello",
            ),
            (&[masked(0xc1, b"\0\x05\0\xfa\xffHello\0")], "Hello"),
            (&[last_block, hello.clone()], "HelloHello"),
            (
                &[masked(0xc1, b"\xf3\x48\xcd\xc9\xc9\x07\0"), hello.clone()],
                "HelloHello",
            ),
            (
                &[masked(
                    0xc1,
                    b"\xf2\x48\x05\0\0\0\xff\xff\xca\xc9\xc9\x07\0",
                )],
                "Hello",
            ),
            (
                &[masked(0xc1, b"\0"), masked(0x81, b"plain"), hello],
                "plainHello",
            ),
        ];
        for (frames, expected) in table {
            let found = inflated(frames, 100).expect("readable");
            assert_eq!(String::from_utf8_lossy(&found), expected);
        }
    }

    #[test]
    fn what_is_deflated_is_inflated_to_the_same_up_to_the_limit_and_no_further() {
        let noise = |at: u32| {
            at.wrapping_mul(at)
                .wrapping_mul(2_654_435_761)
                .to_be_bytes()[0]
        };
        for payload in [
            vec![b'x'; 1],
            vec![b'x'; STEP],
            vec![b'x'; 1 << 20],
            (0..200_000).map(noise).collect(),
        ] {
            for no_context_takeover in [false, true] {
                let mut deflater = Deflater::new(Agreement {
                    no_context_takeover,
                    names_window: false,
                });
                let mut frame = || deflater.compress(&payload, true).expect("compressed");
                let frames = [frame(), frame()].map(|it| masked(0xc2, &it));
                let limit = payload.len().max(frames[0].len()).max(frames[1].len());
                assert!(inflated(&frames, limit).expect("readable") == payload.repeat(2));
                assert!(inflated(&frames, payload.len() - 1).is_err());
                assert!(!no_context_takeover || frames[0] == frames[1]);
            }
        }
    }

    #[test]
    fn a_message_that_is_compressed_in_parts_inflates_as_one() {
        let mut deflater = Deflater::new(Agreement::default());
        let mut part = |text: &[u8], is_last| deflater.compress(text, is_last).expect("compressed");
        let frames = [
            masked(0x42, &part(b"Hello, ", false)),
            masked(0x80, &part(b"Hello", true)),
        ];
        assert_eq!(inflated(&frames, 100).expect("readable"), b"Hello, Hello");
    }

    #[test]
    fn an_invalid_deflate_stream_is_an_error() {
        assert!(inflated(&[masked(0xc2, b"\x07garbage")], 100).is_err());
    }

    #[test]
    fn rfc_7692_7_1_offers_are_taken_up_or_passed_over() {
        for (offer, expected) in [
            ("permessage-deflate", Some("")),
            (" permessage-deflate; client_max_window_bits", Some("")),
            (
                "permessage-deflate; client_max_window_bits=\"10\"; client_no_context_takeover",
                Some(""),
            ),
            (
                "permessage-deflate;server_no_context_takeover",
                Some("; server_no_context_takeover"),
            ),
            (
                "permessage-deflate; server_max_window_bits=15",
                Some("; server_max_window_bits=15"),
            ),
            ("permessage-deflate; server_max_window_bits=10", None),
            ("permessage-deflate; client_max_window_bits=16", None),
            (
                "permessage-deflate; client_max_window_bits; client_max_window_bits",
                None,
            ),
            ("permessage-deflate; more", None),
            ("x-webkit-deflate-frame", None),
        ] {
            let answer = Agreement::of(offer).map(Agreement::answer);
            let parameters = answer.and_then(|it| it.strip_prefix("permessage-deflate"));
            assert_eq!(parameters, expected, "{offer}");
        }
    }
}
