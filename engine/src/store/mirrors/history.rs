// SPDX-License-Identifier: Apache-2.0
//! The [`Part::History`] of a message's event. FORMAT.md, "Mirrored histories".

use bytes::BytesMut;
use hind_model::site::mirror::{MirrorEvent, Part};

use crate::journal::layout::{Reader, Sink};

/// What a message is to the history of a mirror's source.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Recording {
    /// The message is new at `offset`, and the oldest one is at `first`.
    New { first: u64, offset: u64 },
    /// The message is from the backlog. The comparison that follows puts it into the history.
    Backlog,
    /// The pass with this serial number sends the message from the history.
    Refill(u64, Listed),
}

/// A message of the source's history, without its content.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Listed {
    /// The offset after the message that was listed before. Those from there to `offset` are deleted or damaged.
    pub after: u64,
    pub offset: u64,
    /// The hash of its origin, and its id there.
    pub key: (u64, u64),
    /// Its id at the source.
    pub id: u64,
    /// When it was added, by the target's clock.
    pub time: u64,
    /// The source has got it from the target.
    pub is_returned: bool,
}

impl Listed {
    pub const BYTES: usize = 49;

    pub fn encode(&self, out: &mut impl Sink) {
        out.u64s([
            self.after,
            self.offset,
            self.key.0,
            self.key.1,
            self.id,
            self.time,
        ]);
        out.u8(u8::from(self.is_returned));
    }

    pub fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let ([after, offset, origin, at_origin, id, time], bits) = (from.u64s()?, from.bits(1)?);
        (after..1 << 63).contains(&offset).then_some(Self {
            after,
            offset,
            key: (origin, at_origin),
            id,
            time,
            is_returned: bits == 1,
        })
    }
}

impl Recording {
    /// Appends the part to the bytes of an addendum.
    pub fn write(self, out: &mut BytesMut) {
        match self {
            Self::New { first, offset } => {
                out.reserve(32);
                Part::History.write([first, offset].map(u64::to_le_bytes).as_flattened(), out);
            }
            Self::Backlog => Part::History.write(&[], out),
            Self::Refill(serial, listed) => {
                let mut content = Vec::with_capacity(8 + Listed::BYTES);
                content.u64(serial);
                listed.encode(&mut content);
                Part::History.write(&content, out);
            }
        }
    }

    /// `None` if the event has no such part, or a malformed one.
    pub fn of(event: &MirrorEvent<'_>) -> Option<Self> {
        let mut from = Reader(event.addendum.get(Part::History)?);
        let recording = match from.0.len() {
            0 => Self::Backlog,
            16 => Self::New {
                first: from.u64()?,
                offset: from.u64()?,
            },
            _ => Self::Refill(from.u64()?, Listed::decode(&mut from)?),
        };
        from.end().map(|()| recording)
    }
}
