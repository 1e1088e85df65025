// SPDX-License-Identifier: Apache-2.0
//! Protocol headers and frames [AMQP 2.2, 2.3].

use bytes::BytesMut;
use hind_model::value::amqp::{Cursor, Malformed};
use hind_model::value::put::Put;

use super::{Composite, Encoder};

/// The protocol layer that a protocol header announces.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProtocolId {
    Amqp = 0,
    Tls = 2,
    Sasl = 3,
}

/// The first eight bytes that each peer sends [AMQP 2.2].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ProtocolHeader(pub ProtocolId);

impl ProtocolHeader {
    /// The length in bytes.
    pub const LENGTH: usize = 8;

    /// Reads a header; `None` if it is not one of AMQP 1.0.
    pub fn read(bytes: [u8; Self::LENGTH]) -> Option<Self> {
        let all = [ProtocolId::Amqp, ProtocolId::Tls, ProtocolId::Sasl].map(Self);
        all.into_iter().find(|header| header.bytes() == bytes)
    }

    /// The header as it is sent.
    pub const fn bytes(self) -> [u8; Self::LENGTH] {
        [b'A', b'M', b'Q', b'P', self.0 as u8, 1, 0, 0]
    }
}

/// The frame type [AMQP 2.3.1].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FrameKind {
    Amqp = 0,
    Sasl = 1,
}

/// One frame [AMQP 2.3].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Frame<'a> {
    pub kind: FrameKind,
    /// 0 in a SASL frame.
    pub channel: u16,
    /// A performative and its payload. Empty in a heartbeat [AMQP 2.4.5].
    pub body: &'a [u8],
    /// The size of the whole frame in bytes.
    pub length: usize,
}

impl<'a> Frame<'a> {
    /// The length of the fixed frame header in bytes.
    const HEAD: usize = 8;

    /// Reads the frame at the start of `input`; `None` if it is incomplete. `max` is the largest allowed size in bytes.
    ///
    /// # Errors
    /// The frame exceeds `max`, or its header is invalid.
    pub fn next(input: &'a [u8], max: usize) -> Result<Option<Self>, Malformed> {
        let mut cursor = Cursor::new(input);
        let Ok(length) = cursor.length(true) else {
            return Ok(None);
        };
        if length < Self::HEAD {
            let detail = "the frame size is less than the 8 bytes of a frame header";
            return Err(Malformed::framing("AMQP 2.3.1", detail));
        }
        if length > max {
            let detail = "the frame size exceeds max-frame-size";
            return Err(Malformed::framing("AMQP 2.3.1", detail));
        }
        let Some(frame) = input.get(..length) else {
            return Ok(None);
        };
        // The extended header is ignored.
        let offset = usize::from(frame[4]) * 4;
        let body = frame.get(offset..).filter(|_| offset >= Self::HEAD);
        let body = body.ok_or(Malformed::framing(
            "AMQP 2.3.1",
            "the data offset of a frame points outside its body",
        ))?;
        let kind = match frame[5] {
            0 => FrameKind::Amqp,
            1 => FrameKind::Sasl,
            _ => {
                let detail = "the frame type is neither AMQP (0) nor SASL (1)";
                return Err(Malformed::framing("AMQP 2.3.1", detail));
            }
        };
        Ok(Some(Self {
            kind,
            channel: u16::from_be_bytes([frame[6], frame[7]]),
            body,
            length,
        }))
    }

    /// Appends a frame whose body `write` appends.
    pub fn write(
        kind: FrameKind,
        channel: u16,
        out: &mut BytesMut,
        write: impl FnOnce(&mut BytesMut),
    ) {
        let start = out.len();
        out.put_u32(0);
        out.put_slice(&[2, kind as u8]);
        out.put_u16(channel);
        write(out);
        let length = u32::try_from(out.len() - start).expect("a frame is far below 4 GiB");
        out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    }
}

/// Appends a frame with a performative and no payload.
pub(crate) fn write_frame<'p>(channel: u16, performative: &impl Composite<'p>, out: &mut BytesMut) {
    Frame::write(FrameKind::Amqp, channel, out, |out| {
        performative.write(&mut Encoder::new(out));
    });
}
