// SPDX-License-Identifier: Apache-2.0
//! What the two sides of a pass send each other. FORMAT.md, "Mirrored histories".

use std::sync::Arc;

use bytes::Bytes;

use crate::journal::layout::{Reader, Sink};
use crate::journal::record::Revision;
use crate::links::mirror::compare::message::{numbered, put_list};
use crate::store::mirrors::history::Listed;

/// The most messages that the source lists before it needs a reply.
pub(super) const ROUND: usize = 8_192;

/// The body of an [`Action::Stream`](hind_model::site::mirror::Action::Stream).
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Request {
    /// With the address.
    Open(Arc<str>),
    /// The source's history is not the one that the target is aligned with.
    Reset,
    List(Vec<Listed>),
    /// Asks which of the listed messages the target lacks.
    Match,
    /// The source has listed all messages.
    Complete,
    /// With the address. The only request that needs no pass.
    Offsets(Arc<str>, Vec<OffsetState>),
    Close,
}

/// A stored offset of the source, or its removal.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct OffsetState {
    pub name: Arc<str>,
    pub revision: Revision,
    pub offset: u64,
    /// For how long it has had no consumer, in ms.
    pub idle: u64,
    pub is_of_session: bool,
    pub user: Option<Arc<str>>,
}

/// The answer to [`Request::Open`] or [`Request::Match`]. Its kinds continue those of a comparison's replies.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Reply {
    /// With the target's [`Alignment`](crate::journal::record::Alignment) and its time.
    Opened {
        next: u64,
        last_id: u64,
        wall: u64,
    },
    /// The source is to send the messages from `next` to before `until`. The target has added so many since its last reply.
    Matched {
        next: u64,
        until: u64,
        added: u64,
    },
    Declined,
}

impl OffsetState {
    const BYTES_MIN: usize = 30;

    /// About the length of its bytes.
    pub fn length(&self) -> usize {
        Self::BYTES_MIN + self.name.len() + self.user.as_deref().map_or(0, str::len)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.text(&self.name);
        self.revision.encode(out);
        out.u64s([self.offset, self.idle]);
        out.u8(u8::from(self.user.is_some()) | u8::from(self.is_of_session) << 1);
        self.user.iter().for_each(|it| out.text(it));
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let (name, revision) = (from.shared_text()?, Revision::decode(from)?);
        let ([offset, idle], bits) = (from.u64s()?, from.bits(3)?);
        let user = match bits & 1 {
            0 => None,
            _ => Some(from.shared_text()?),
        };
        Some(Self {
            name,
            revision,
            offset,
            idle,
            is_of_session: bits & 2 != 0,
            user,
        })
    }
}

impl Request {
    pub fn encode(&self, serial: u64) -> Bytes {
        numbered(serial, |out| match self {
            Self::Open(address) => {
                out.u8(1);
                out.text(address);
            }
            Self::Reset => out.u8(2),
            Self::List(listed) => {
                out.u8(3);
                put_list(listed, out, Listed::encode);
            }
            Self::Match => out.u8(4),
            Self::Complete => out.u8(5),
            Self::Offsets(address, states) => {
                out.u8(6);
                out.text(address);
                put_list(states, out, OffsetState::encode);
            }
            Self::Close => out.u8(7),
        })
    }

    /// The serial number of its pass and the request; `None` if the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Option<(u64, Self)> {
        let mut from = Reader(bytes);
        let (serial, kind) = (from.u64()?, from.u8()?);
        let request = match kind {
            1 => Self::Open(from.shared_text()?),
            2 => Self::Reset,
            3 => Self::List(from.list(Listed::BYTES, Listed::decode)?),
            4 => Self::Match,
            5 => Self::Complete,
            6 => Self::Offsets(
                from.shared_text()?,
                from.list(OffsetState::BYTES_MIN, OffsetState::decode)?,
            ),
            7 => Self::Close,
            _ => return None,
        };
        from.end().map(|()| (serial, request))
    }
}

impl Reply {
    pub fn encode(&self, serial: u64) -> Bytes {
        numbered(serial, |out| match *self {
            Self::Opened {
                next,
                last_id,
                wall,
            } => {
                out.u8(16);
                out.u64s([next, last_id, wall]);
            }
            Self::Matched { next, until, added } => {
                out.u8(17);
                out.u64s([next, until, added]);
            }
            Self::Declined => out.u8(18),
        })
    }

    /// As [`Request::decode`].
    pub fn decode(bytes: &[u8]) -> Option<(u64, Self)> {
        let mut from = Reader(bytes);
        let (serial, kind) = (from.u64()?, from.u8()?);
        let reply = match kind {
            16 => Self::Opened {
                next: from.u64()?,
                last_id: from.u64()?,
                wall: from.u64()?,
            },
            17 => Self::Matched {
                next: from.u64()?,
                until: from.u64()?,
                added: from.u64()?,
            },
            18 => Self::Declined,
            _ => return None,
        };
        from.end().map(|()| (serial, reply))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links::mirror::compare::message::tests::check;

    #[test]
    fn every_message_keeps_its_bytes_and_no_mutation_is_misread() {
        let listed = Listed {
            after: 1,
            offset: 2,
            key: (3, 4),
            id: 5,
            time: 6,
            is_returned: true,
        };
        let state = OffsetState {
            name: "n".into(),
            revision: Revision {
                time: 1,
                is_removed: false,
            },
            offset: 2,
            idle: 3,
            is_of_session: true,
            user: Some("u".into()),
        };
        let requests = [
            (Request::Open("a".into()), "010100000061"),
            (Request::Reset, "02"),
            (
                Request::List(vec![listed]),
                "030100000001000000000000000200000000000000030000000000000004000000000000000500000000000000060000000000000001",
            ),
            (Request::Match, "04"),
            (Request::Complete, "05"),
            (
                Request::Offsets("a".into(), vec![state]),
                "06010000006101000000010000006e01000000000000000002000000000000000300000000000000030100000075",
            ),
            (Request::Close, "07"),
        ];
        check(requests, Request::encode, Request::decode);
        let replies = [
            (
                Reply::Opened {
                    next: 1,
                    last_id: 2,
                    wall: 3,
                },
                "10010000000000000002000000000000000300000000000000",
            ),
            (
                Reply::Matched {
                    next: 1,
                    until: 2,
                    added: 3,
                },
                "11010000000000000002000000000000000300000000000000",
            ),
            (Reply::Declined, "12"),
        ];
        check(replies, Reply::encode, Reply::decode);
    }
}
