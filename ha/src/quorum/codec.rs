// SPDX-License-Identifier: Apache-2.0
//! The vote protocol between a broker and a voter, and the voter's file.
//!
//! ```text
//! greeting   "HINDVOTE", u32 version, text user, text password       from the broker
//! frame      u32 length of the rest, fields                          both ways from then on: a question, its answer
//! question   u64 number, node id, broker id, u64 set version, u8: 0 look; 1 promise, ballot; 2 accept, ballot, register, bool wanted
//! answer     u64 number of the question, bool done, vote, u64 nanoseconds of another broker's lease
//! vote       u64 set version, u8: 0 nothing promised; 1, ballot; u8: 0 nothing accepted; 1, ballot, register
//! ballot     u64 number, broker id
//! register   u64 epoch, broker id, list of broker ids
//! file       "HINDVOTE", u32 version, u32 checksum of the rest, list of node ids and votes
//! ```
//! Numbers and texts are those of the durable formats (little-endian; a u32 length before a text).
//!
//! A look with both ids nil and the highest set version is the storage check: `done` says whether the voter can store votes.

use std::fmt;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use hind_engine::journal::layout::{Reader, Sink};

use super::voter::{Ask, Asker, Ballot, Reply, Vote};
use crate::arbiter::codec::{decode_register, encode_register};
use crate::identity::{BrokerId, NodeId, list};
use crate::peer::codec::{Greeting, Malformed};

/// The first bytes of a connection to a voter, and of its file.
pub const MAGIC: &[u8; 8] = b"HINDVOTE";
/// Version 1 had a single witness, with one register for all node ids.
const VERSION: u32 = 2;
/// The limit on the length of a frame.
pub(super) const LENGTH_MAX: usize = 4096;

/// The greeting that a broker sends to a voter.
pub fn greeting(member: &Greeting) -> Bytes {
    member.encode_for(MAGIC, VERSION)
}

/// Takes a greeting off the front of `input`; `None` if it is incomplete.
///
/// # Errors
/// The bytes are no greeting, or one of another version.
pub fn take_greeting(input: &mut BytesMut) -> Result<Option<Greeting>, Malformed> {
    Greeting::take_for(MAGIC, VERSION, input)
}

/// A frame around what `fields` writes.
pub(super) fn frame(fields: impl FnOnce(&mut BytesMut)) -> Bytes {
    let mut out = BytesMut::with_capacity(128);
    out.u32(0);
    fields(&mut out);
    let length = u32::try_from(out.len() - 4).expect("a register is small");
    out[..4].copy_from_slice(&length.to_le_bytes());
    out.freeze()
}

/// Takes a frame off the front of `input` and returns its fields; `None` if it is incomplete.
///
/// # Errors
/// The frame is too long.
pub fn take_frame(input: &mut BytesMut) -> Result<Option<Bytes>, Malformed> {
    let Some(length) = Reader(input).u32() else {
        return Ok(None);
    };
    let length = length as usize;
    if length > LENGTH_MAX {
        return Err(Malformed);
    }
    if input.len() < 4 + length {
        return Ok(None);
    }
    input.advance(4);
    Ok(Some(input.split_to(length).freeze()))
}

/// The frame of a request. The reply carries the same number.
pub fn encode_question(number: u64, asker: Asker, ask: &Ask) -> Bytes {
    frame(|out| {
        out.u64(number);
        out.put(&asker.node.0);
        out.put(&asker.broker.0);
        out.u64(asker.electorate);
        match ask {
            Ask::Look => out.u8(0),
            Ask::Promise(ballot) => {
                out.u8(1);
                encode_ballot(*ballot, out);
            }
            Ask::Accept {
                ballot,
                register,
                wanted,
            } => {
                out.u8(2);
                encode_ballot(*ballot, out);
                encode_register(register, out);
                out.u8(u8::from(*wanted));
            }
        }
    })
}

/// Decodes the fields of a request frame; `None` if they are malformed.
pub fn decode_question(fields: &[u8]) -> Option<(u64, Asker, Ask)> {
    let mut from = Reader(fields);
    let number = from.u64()?;
    let asker = Asker {
        node: NodeId(from.id()?),
        broker: BrokerId(from.id()?),
        electorate: from.u64()?,
    };
    let ask = match from.u8()? {
        0 => Ask::Look,
        1 => Ask::Promise(decode_ballot(&mut from)?),
        2 => Ask::Accept {
            ballot: decode_ballot(&mut from)?,
            register: decode_register(&mut from)?,
            wanted: from.bits(1)? == 1,
        },
        _ => return None,
    };
    from.end()?;
    Some((number, asker, ask))
}

/// The frame of the reply to request `number`.
pub fn encode_reply(number: u64, reply: &Reply) -> Bytes {
    let leased = reply.leased.unwrap_or_default().as_nanos();
    frame(|out| {
        out.u64(number);
        out.u8(u8::from(reply.done));
        encode_vote(&reply.vote, out);
        out.u64(u64::try_from(leased).unwrap_or(u64::MAX));
    })
}

/// Decodes the fields of a reply frame; `None` if they are malformed.
pub fn decode_reply(fields: &[u8]) -> Option<(u64, Reply)> {
    let mut from = Reader(fields);
    let number = from.u64()?;
    let reply = Reply {
        done: from.bits(1)? == 1,
        vote: decode_vote(&mut from)?,
        leased: Some(Duration::from_nanos(from.u64()?)).filter(|time| !time.is_zero()),
    };
    from.end()?;
    Some((number, reply))
}

fn encode_ballot(ballot: Ballot, out: &mut BytesMut) {
    out.u64(ballot.number);
    out.put(&ballot.broker.0);
}

fn decode_ballot(from: &mut Reader<'_>) -> Option<Ballot> {
    Some(Ballot {
        number: from.u64()?,
        broker: BrokerId(from.id()?),
    })
}

fn encode_vote(vote: &Vote, out: &mut BytesMut) {
    out.u64(vote.electorate);
    out.u8(u8::from(vote.promised.is_some()));
    if let Some(ballot) = vote.promised {
        encode_ballot(ballot, out);
    }
    out.u8(u8::from(vote.accepted.is_some()));
    if let Some((ballot, register)) = &vote.accepted {
        encode_ballot(*ballot, out);
        encode_register(register, out);
    }
}

fn decode_vote(from: &mut Reader<'_>) -> Option<Vote> {
    let electorate = from.u64()?;
    let promised = match from.bits(1)? {
        0 => None,
        _ => Some(decode_ballot(from)?),
    };
    let accepted = match from.bits(1)? {
        0 => None,
        _ => Some((decode_ballot(from)?, decode_register(from)?)),
    };
    Some(Vote {
        electorate,
        promised,
        accepted,
    })
}

/// The content of a voter's file.
pub fn encode_file<'a>(votes: impl Iterator<Item = (&'a NodeId, &'a Vote)>) -> Bytes {
    let mut fields = BytesMut::new();
    let votes: Vec<_> = votes.collect();
    fields.count(votes.len());
    for (node, vote) in votes {
        fields.put(&node.0);
        encode_vote(vote, &mut fields);
    }
    seal_file(MAGIC, VERSION, &fields)
}

/// The fields of a voter's file, behind their header.
pub(super) fn seal_file(magic: &[u8], version: u32, fields: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(fields.len() + 16);
    out.put(magic);
    out.u32(version);
    out.u32(crc32c::crc32c(fields));
    out.put(fields);
    out.freeze()
}

/// Checks what [`seal_file`] has written, and returns the fields.
pub(super) fn open_file<'a>(
    magic: &[u8],
    expected: u32,
    bytes: &'a [u8],
) -> Result<Reader<'a>, VoteFileError> {
    let mut from = Reader(bytes.strip_prefix(magic).ok_or(VoteFileError::Foreign)?);
    let (version, checksum) = from.u32().zip(from.u32()).ok_or(VoteFileError::Malformed)?;
    if version != expected {
        return Err(VoteFileError::Version(version));
    }
    if crc32c::crc32c(from.0) != checksum {
        return Err(VoteFileError::Checksum);
    }
    Ok(from)
}

/// Why a voter's file cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum VoteFileError {
    /// It does not begin with [`MAGIC`].
    Foreign,
    /// It has this format version, which this build does not read.
    Version(u32),
    /// Its checksum is wrong.
    Checksum,
    /// It is truncated, or its fields do not parse.
    Malformed,
}

impl fmt::Display for VoteFileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Foreign => f.write_str("not a vote state file of Hind"),
            Self::Version(version) => write!(
                f,
                "format version {version}, which this build does not read"
            ),
            Self::Checksum => f.write_str("bad checksum"),
            Self::Malformed => f.write_str("truncated or malformed content"),
        }
    }
}

impl std::error::Error for VoteFileError {}

/// Reads the content of a voter's file.
///
/// # Errors
/// The file is damaged, or was written by another program or version.
pub fn decode_file(bytes: &[u8]) -> Result<Vec<(NodeId, Vote)>, VoteFileError> {
    let mut from = open_file(MAGIC, VERSION, bytes)?;
    let votes = list(&mut from, 26, |from| {
        Some((NodeId(from.id()?), decode_vote(from)?))
    });
    votes
        .filter(|_| from.end().is_some())
        .ok_or(VoteFileError::Malformed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::arbiter::Register;

    fn register() -> Register {
        Register {
            epoch: 7,
            holder: BrokerId([1; 16]),
            in_sync: vec![BrokerId([1; 16]), BrokerId([2; 16])],
        }
    }

    fn vote() -> Vote {
        let ballot = |number| Ballot {
            number,
            broker: BrokerId([4; 16]),
        };
        Vote {
            electorate: 6,
            promised: Some(ballot(9)),
            accepted: Some((ballot(8), register())),
        }
    }

    #[test]
    fn requests_and_replies_survive_a_round_trip() {
        let asker = Asker {
            node: NodeId([3; 16]),
            broker: BrokerId([4; 16]),
            electorate: 6,
        };
        let ballot = Ballot {
            number: 5,
            broker: asker.broker,
        };
        let accept = Ask::Accept {
            ballot,
            register: register(),
            wanted: true,
        };
        for ask in [Ask::Look, Ask::Promise(ballot), accept] {
            let mut bytes = BytesMut::from(&encode_question(7, asker, &ask)[..]);
            let fields = take_frame(&mut bytes).expect("well-formed").expect("whole");
            assert_eq!(decode_question(&fields), Some((7, asker, ask)));
            assert!(bytes.is_empty());
            assert_eq!(decode_question(&fields[..fields.len() - 1]), None);
        }
        let reply = |done, vote, leased| Reply { done, vote, leased };
        for reply in [
            reply(true, Vote::default(), None),
            reply(false, vote(), Some(Duration::from_nanos(1))),
        ] {
            let mut bytes = BytesMut::from(&encode_reply(8, &reply)[..]);
            let fields = take_frame(&mut bytes).expect("well-formed").expect("whole");
            assert_eq!(decode_reply(&fields), Some((8, reply)));
        }
    }

    #[test]
    fn the_storage_check_has_its_bytes_and_is_a_plain_look_to_an_earlier_voter() {
        let frame = encode_question(1, Asker::STORAGE_CHECK, &Ask::Look);
        let head = b"\x31\0\0\0\x01\0\0\0\0\0\0\0";
        assert_eq!(frame, [&head[..], &[0; 32], &[0xff; 8], &[0]].concat());
        let mut voter = crate::quorum::voter::Voter::default();
        let asked = voter.ask(Default::default(), Asker::STORAGE_CHECK, Ask::Look);
        let (reply, changed) = asked.expect("an answer");
        assert_eq!((reply.done, changed), (true, false));
    }

    #[test]
    fn a_greeting_is_taken_when_it_is_whole() {
        let member = Greeting {
            user: "pair".to_owned(),
            password: "secret".to_owned(),
        };
        let whole = greeting(&member);
        for length in 0..whole.len() {
            let mut part = BytesMut::from(&whole[..length]);
            assert_eq!(take_greeting(&mut part), Ok(None));
        }
        let mut bytes = BytesMut::from(&whole[..]);
        assert_eq!(take_greeting(&mut bytes), Ok(Some(member)));
        assert!(bytes.is_empty());
        let mut other = BytesMut::from(&b"HINDPEER\x02\0\0\0"[..]);
        assert_eq!(take_greeting(&mut other), Err(Malformed));
        let mut endless = BytesMut::from(&whole[..12]);
        endless.u32(u32::MAX);
        endless.resize(5_000, 0);
        assert_eq!(take_greeting(&mut endless), Err(Malformed));
    }

    #[test]
    fn a_file_that_does_not_verify_is_refused() {
        let (node, vote) = (NodeId([3; 16]), vote());
        let file = encode_file([(&node, &vote)].into_iter());
        assert_eq!(decode_file(&file), Ok(vec![(node, vote)]));
        for at in 0..file.len() {
            let mut damaged = file.to_vec();
            damaged[at] ^= 1;
            let expected = match at {
                0..8 => VoteFileError::Foreign,
                8..12 => VoteFileError::Version(VERSION ^ (1 << (8 * (at - 8)))),
                _ => VoteFileError::Checksum,
            };
            assert_eq!(decode_file(&damaged), Err(expected), "byte {at}");
        }
    }
}
