// SPDX-License-Identifier: Apache-2.0
//! The encoding of the messages between peers.
//!
//! ```text
//! greeting   "HINDPEER", u32 version, text user, text password     from the broker that connects
//! answer     "HINDPEER", u32 version, u8: 0 welcome, 1 wrong user or password
//! frame      u32 length of the rest, u8 kind, fields                both ways from then on
//! ```
//! Numbers and texts are those of the durable formats (little-endian; a u32 length before a text).

use std::fmt;
use std::time::Duration;

use bytes::{Buf, Bytes, BytesMut};
use hind_engine::journal::layout::{Reader, Sink};
use hind_engine::journal::record::PagePlace;
use hind_engine::journal::{Branch, Level, Position};
use hind_engine::merge::{Progress, Tail};
use hind_model::id::{MessageId, PageId};

use super::{DiskWait, FileMessage, Hello, Message, PeerRole, Rank, configuration};
use crate::identity::{BrokerId, HistoryEntry, Mark, NodeId, VoterSet, list};
use crate::policy::IsolationPolicy;

/// What a peer's connection begins with.
pub const MAGIC: &[u8; 8] = b"HINDPEER";
/// The version of the greeting and the framing. Brokers of different versions do not pair; what may be sent within a
/// version is decided by the [`Level`].
pub const VERSION: u32 = 3;
/// The upper half of the number in a `TAKEN` frame that carries a [`Message::Level`]. A broker of the first level closes
/// the link on an unknown frame kind, but ignores `TAKEN` before `HELLO`. No byte count reaches this value.
const LEVEL: u64 = 0xffff_ffff << 32;
/// No frame is longer: records come in pieces far below it, unless one record is larger by itself.
const FRAME_MAX: usize = (1 << 30) + (1 << 20);
/// The limit on the length of a greeting.
const GREETING_MAX: usize = 4096;

/// The error for bytes that are no valid greeting, answer or frame. The link is closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Malformed;

/// The credentials with which a broker opens a link.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct Greeting {
    /// `cluster-user`.
    pub user: String,
    /// `cluster-password`.
    pub password: String,
}

/// Passwords never reach a log.
impl fmt::Debug for Greeting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Greeting");
        shown.field("user", &self.user).finish_non_exhaustive()
    }
}

impl Greeting {
    /// The greeting's bytes.
    pub fn encode(&self) -> Bytes {
        self.encode_for(MAGIC, VERSION)
    }

    /// Takes a greeting off the front of `input`; `None` if it is incomplete.
    ///
    /// # Errors
    /// The bytes are no greeting, or one of another version.
    pub fn take(input: &mut BytesMut) -> Result<Option<Self>, Malformed> {
        Self::take_for(MAGIC, VERSION, input)
    }

    /// Its bytes in a protocol that begins like this one.
    pub(crate) fn encode_for(&self, magic: &[u8; 8], version: u32) -> Bytes {
        let mut out = BytesMut::new();
        out.put(magic);
        out.u32(version);
        out.text(&self.user);
        out.text(&self.password);
        out.freeze()
    }

    /// As [`take`](Self::take), in a protocol that begins like this one.
    pub(crate) fn take_for(
        magic: &[u8; 8],
        version: u32,
        input: &mut BytesMut,
    ) -> Result<Option<Self>, Malformed> {
        let mut reader = Reader(input);
        let Some(opening) = reader.take(12) else {
            return Ok(None);
        };
        if opening[..8] != *magic || opening[8..] != version.to_le_bytes() {
            return Err(Malformed);
        }
        let (Some(user), Some(password)) = (reader.text(), reader.text()) else {
            return if input.len() > GREETING_MAX {
                Err(Malformed)
            } else {
                Ok(None)
            };
        };
        let greeting = Self {
            user: user.to_owned(),
            password: password.to_owned(),
        };
        let length = input.len() - reader.0.len();
        input.advance(length);
        Ok(Some(greeting))
    }
}

/// The version in a greeting or an answer, if these bytes begin one of another version than [`VERSION`].
pub fn other_version(bytes: &[u8]) -> Option<u32> {
    let version = Reader(bytes.strip_prefix(MAGIC)?).u32()?;
    (version != VERSION).then_some(version)
}

/// The answer to a greeting.
pub fn answer(welcome: bool) -> Bytes {
    let mut out = BytesMut::new();
    out.put(MAGIC);
    out.u32(VERSION);
    out.u8(u8::from(!welcome));
    out.freeze()
}

/// The length of an answer, in bytes.
pub const ANSWER: usize = 13;

/// Whether an answer of [`ANSWER`] bytes is a welcome.
///
/// # Errors
/// The bytes are no answer, or one of another version.
pub fn is_welcome(answer: &[u8]) -> Result<bool, Malformed> {
    match answer.split_last() {
        Some((last, opening))
            if opening.len() == 12
                && opening[..8] == *MAGIC
                && opening[8..] == VERSION.to_le_bytes() =>
        {
            Ok(*last == 0)
        }
        _ => Err(Malformed),
    }
}

pub(super) mod kind {
    pub const HELLO: u8 = 1;
    pub const JOIN: u8 = 2;
    pub const JOIN_AT: u8 = 3;
    pub const RECORDS: u8 = 4;
    pub const DURABLE: u8 = 5;
    pub const COUNTED_IN: u8 = 6;
    pub const COUNTED: u8 = 7;
    pub const BEAT: u8 = 8;
    pub const ECHO: u8 = 9;
    pub const LEAVE: u8 = 10;
    pub const HAND_OVER: u8 = 11;
    pub const ASK: u8 = 12;
    pub const CONSENT: u8 = 13;
    pub const FILE: u8 = 14;
    pub const TAKEN: u8 = 15;
    pub const TAIL: u8 = 16;
    pub const RESCUE: u8 = 17;
    pub const MERGED: u8 = 18;
    pub const KNOWN: u8 = 19;
    pub const STEP_OUT: u8 = 20;
    pub const CHECKS_NETWORK: u8 = 30;
    pub const RECOGNIZED: u8 = 21;
    pub const PART: u8 = 43;
    pub const RECEIVED: u8 = 44;
    pub const CLOSES_PORT: u8 = 31;
    pub const SPARE: u8 = 32;
    pub const WAITS: u8 = 33;
    pub const HAS_TAIL: u8 = 34;
    pub const VACANCY: u8 = 35;
    pub const BROKERS: u8 = 36;
    pub const COMPACT: u8 = 37;
    pub const FILES: u8 = 40;
    pub const DISK_WAIT: u8 = 41;
    pub const WITHDRAW: u8 = 42;
    pub const MEMBERS: u8 = 50;
    pub const RUN: u8 = 60;
    pub const DUPLICATE: u8 = 61;
}

/// Appends a message to what is to be sent: records and parts of files are shared, not copied.
pub fn encode(message: &Message, out: &mut Vec<Bytes>) {
    let mut frame = BytesMut::with_capacity(64);
    frame.u32(0);
    let mut shared: &[Bytes] = &[];
    match message {
        Message::Level(level) => number(kind::TAKEN, LEVEL | u64::from(level.0), &mut frame),
        Message::Hello(hello) => {
            frame.u8(kind::HELLO);
            encode_hello(hello, &mut frame);
        }
        Message::Join { from } => number(kind::JOIN, from.0, &mut frame),
        Message::JoinAt { first } => number(kind::JOIN_AT, first.0, &mut frame),
        Message::Records(pieces) => {
            frame.u8(kind::RECORDS);
            shared = pieces;
        }
        Message::Durable(position) => number(kind::DURABLE, position.0, &mut frame),
        Message::File(file, message) => {
            frame.u8(kind::FILE);
            shared = message.encode(*file, &mut frame);
        }
        Message::Taken(bytes) => number(kind::TAKEN, *bytes, &mut frame),
        Message::Compact(last) => number(kind::COMPACT, last.0, &mut frame),
        Message::CountedIn { epoch } => number(kind::COUNTED_IN, *epoch, &mut frame),
        Message::Counted => frame.u8(kind::COUNTED),
        Message::StepOut => frame.u8(kind::STEP_OUT),
        Message::Beat { nonce, lease } => {
            number(kind::BEAT, *nonce, &mut frame);
            frame.u8(u8::from(*lease));
        }
        Message::Echo { nonce, lease } => {
            number(kind::ECHO, *nonce, &mut frame);
            frame.u8(u8::from(*lease));
        }
        Message::ChecksNetwork => frame.u8(kind::CHECKS_NETWORK),
        Message::Recognized => frame.u8(kind::RECOGNIZED),
        Message::ClosesPort => frame.u8(kind::CLOSES_PORT),
        Message::Spare => frame.u8(kind::SPARE),
        Message::Waits => frame.u8(kind::WAITS),
        Message::HasTail => frame.u8(kind::HAS_TAIL),
        Message::Vacancy => frame.u8(kind::VACANCY),
        Message::Brokers(addresses) => {
            frame.u8(kind::BROKERS);
            frame.count(addresses.len());
            addresses.iter().for_each(|it| frame.text(it));
        }
        Message::Files(files) => {
            frame.u8(kind::FILES);
            configuration::encode(files, &mut frame);
        }
        Message::DiskWait(wait) => {
            number(kind::DISK_WAIT, millis(wait.waited), &mut frame);
            frame.u32(u32::try_from(millis(wait.timeout)).unwrap_or(u32::MAX));
        }
        Message::Withdraw => frame.u8(kind::WITHDRAW),
        Message::Members(members) => {
            frame.u8(kind::MEMBERS);
            configuration::encode_members(members, &mut frame);
        }
        Message::Run(run) => number(kind::RUN, u64::from(*run), &mut frame),
        Message::Duplicate { is_proved } => {
            frame.u8(kind::DUPLICATE);
            frame.u8(u8::from(*is_proved));
        }
        Message::Leave => frame.u8(kind::LEAVE),
        Message::HandOver { epoch } => number(kind::HAND_OVER, *epoch, &mut frame),
        Message::Ask(rank) => {
            frame.u8(kind::ASK);
            frame.u8(rank.mark);
            frame.u64(rank.epoch);
            frame.u64(rank.end.0);
            frame.u8(u8::from(rank.primary));
            frame.put(&rank.broker.0);
        }
        Message::Consent { epoch } => number(kind::CONSENT, *epoch, &mut frame),
        Message::Tail(tail) => {
            number(kind::TAIL, tail.branch.epoch, &mut frame);
            frame.u64(tail.branch.holder);
            frame.u64(tail.after.0);
            frame.u64(tail.highest_id);
        }
        Message::Known(known) => {
            number(kind::KNOWN, known.message.0, &mut frame);
            let place = known.place;
            frame.u8(u8::from(place.is_some()));
            frame.u64(place.map_or(0, |place| place.page.0));
            frame.u32(place.map_or(0, |place| place.index));
        }
        Message::Rescue(item) => {
            frame.u8(kind::RESCUE);
            shared = std::slice::from_ref(item);
        }
        Message::Merged(items) => number(kind::MERGED, *items, &mut frame),
    }
    let length = frame.len() - 4 + shared.iter().map(Bytes::len).sum::<usize>();
    let length = u32::try_from(length).expect("a batch is far below 4 GiB");
    frame[..4].copy_from_slice(&length.to_le_bytes());
    out.push(frame.freeze());
    out.extend_from_slice(shared);
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

fn number(kind: u8, number: u64, frame: &mut BytesMut) {
    frame.u8(kind);
    frame.u64(number);
}

/// Takes the next message off the front of `input`; `None` if it is incomplete.
///
/// # Errors
/// The frame is too long, of an unknown kind, or malformed.
pub fn decode(input: &mut BytesMut) -> Result<Option<Message>, Malformed> {
    take_frame(input)?.map(decode_frame).transpose()
}

/// Takes the kind and fields of the next frame off the front of `input`; `None` if it is incomplete.
pub(super) fn take_frame(input: &mut BytesMut) -> Result<Option<Bytes>, Malformed> {
    let Some(length) = Reader(input).u32() else {
        return Ok(None);
    };
    let length = length as usize;
    if length == 0 || length > FRAME_MAX {
        return Err(Malformed);
    }
    if input.len() < 4 + length {
        input.reserve((4 + length - input.len()).min(1 << 20));
        return Ok(None);
    }
    input.advance(4);
    Ok(Some(input.split_to(length).freeze()))
}

pub(super) fn decode_frame(mut frame: Bytes) -> Result<Message, Malformed> {
    if frame[0] == kind::RECORDS {
        return Ok(Message::Records(vec![frame.split_off(1)]));
    }
    if frame[0] == kind::RESCUE {
        return Ok(Message::Rescue(frame.split_off(1)));
    }
    if frame[0] == kind::FILE {
        let message = FileMessage::decode(frame.split_off(1));
        let message = message.map(|(file, message)| Message::File(file, message));
        return message.ok_or(Malformed);
    }
    message(Reader(&frame)).ok_or(Malformed)
}

fn message(mut from: Reader<'_>) -> Option<Message> {
    let message = match from.u8()? {
        kind::HELLO => Message::Hello(decode_hello(&mut from)?),
        kind::JOIN => Message::Join {
            from: Position(from.u64()?),
        },
        kind::JOIN_AT => Message::JoinAt {
            first: Position(from.u64()?),
        },
        kind::DURABLE => Message::Durable(Position(from.u64()?)),
        kind::TAKEN => match from.u64()? {
            number if number > LEVEL => Message::Level(Level(u32::try_from(number - LEVEL).ok()?)),
            bytes => Message::Taken(bytes),
        },
        kind::COMPACT => Message::Compact(Position(from.u64()?)),
        kind::COUNTED_IN => Message::CountedIn { epoch: from.u64()? },
        kind::COUNTED => Message::Counted,
        kind::STEP_OUT => Message::StepOut,
        kind::BEAT => Message::Beat {
            nonce: from.u64()?,
            lease: from.bits(1)? == 1,
        },
        kind::ECHO => Message::Echo {
            nonce: from.u64()?,
            lease: from.bits(1)? == 1,
        },
        kind::CHECKS_NETWORK => Message::ChecksNetwork,
        kind::RECOGNIZED => Message::Recognized,
        kind::CLOSES_PORT => Message::ClosesPort,
        kind::SPARE => Message::Spare,
        kind::WAITS => Message::Waits,
        kind::HAS_TAIL => Message::HasTail,
        kind::VACANCY => Message::Vacancy,
        kind::BROKERS => Message::Brokers(list(&mut from, 4, |from| from.shared_text())?),
        kind::FILES => Message::Files(configuration::decode(&mut from)?.into()),
        kind::DISK_WAIT => Message::DiskWait(DiskWait {
            waited: Duration::from_millis(from.u64()?),
            timeout: Duration::from_millis(from.u32()?.into()),
        }),
        kind::WITHDRAW => Message::Withdraw,
        kind::MEMBERS => Message::Members(configuration::decode_members(&mut from)?.into()),
        kind::RUN => Message::Run(from.u64()?.try_into().ok()?),
        kind::DUPLICATE => Message::Duplicate {
            is_proved: from.bits(1)? == 1,
        },
        kind::LEAVE => Message::Leave,
        kind::HAND_OVER => Message::HandOver { epoch: from.u64()? },
        kind::ASK => Message::Ask(Rank {
            mark: from.u8()?,
            epoch: from.u64()?,
            end: Position(from.u64()?),
            primary: from.bits(1)? == 1,
            broker: BrokerId(from.id()?),
        }),
        kind::CONSENT => Message::Consent { epoch: from.u64()? },
        kind::TAIL => Message::Tail(Tail {
            branch: Branch {
                epoch: from.u64()?,
                holder: from.u64()?,
            },
            after: Position(from.u64()?),
            highest_id: from.u64()?,
        }),
        kind::KNOWN => {
            let message = MessageId(from.u64()?);
            let is_there = from.bits(1)? == 1;
            let place = PagePlace {
                page: PageId(from.u64()?),
                index: from.u32()?,
            };
            Message::Known(Progress {
                message,
                place: is_there.then_some(place),
            })
        }
        kind::MERGED => Message::Merged(from.u64()?),
        _ => return None,
    };
    from.end()?;
    Some(message)
}

/// In place of an isolation policy: an arbiter decides.
const ARBITRATED: u8 = 3;

fn encode_hello(hello: &Hello, out: &mut BytesMut) {
    out.put(&hello.broker.0);
    out.u8(u8::from(hello.node.is_some()));
    out.put(&hello.node.map_or([0; 16], |node| node.0));
    out.text(&hello.group);
    out.u8(u8::from(hello.primary));
    out.u8(hello.isolation.map_or(ARBITRATED, |policy| policy as u8));
    out.u8(hello.role as u8);
    out.u64(hello.epoch);
    out.u8(hello.mark as u8);
    out.count(hello.history.len());
    hello.history.iter().for_each(|entry| entry.encode(out));
    out.u64(hello.end.0);
    out.text(&hello.address);
    hello.electorate.encode(out);
}

fn decode_hello(from: &mut Reader<'_>) -> Option<Hello> {
    Some(Hello {
        broker: BrokerId(from.id()?),
        node: {
            let known = from.bits(1)? == 1;
            let node = NodeId(from.id()?);
            known.then_some(node)
        },
        group: from.shared_text()?,
        primary: from.bits(1)? == 1,
        isolation: match from.u8()? {
            0 => Some(IsolationPolicy::Safe),
            1 => Some(IsolationPolicy::SafeStandby),
            2 => Some(IsolationPolicy::Available),
            ARBITRATED => None,
            _ => return None,
        },
        role: match from.u8()? {
            0 => PeerRole::Busy,
            1 => PeerRole::Idle,
            2 => PeerRole::Active,
            3 => PeerRole::Replica,
            _ => return None,
        },
        epoch: from.u64()?,
        mark: Mark::of(from.u8()?)?,
        history: list(from, HistoryEntry::BYTES_MIN, HistoryEntry::decode)?,
        end: Position(from.u64()?),
        address: from.shared_text()?,
        electorate: VoterSet::decode(from)?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use hind_engine::journal::file::File;
    use hind_engine::management::drift::{FileError, SharedFiles};
    use hind_model::id::LargeId;

    fn shared_files() -> SharedFiles {
        SharedFiles {
            errors: vec![FileError {
                position: "p".into(),
                text: "t".into(),
            }],
            settings: Some([("n".into(), "v".into())].into()),
            users: None,
        }
    }

    fn messages() -> Vec<Message> {
        let hello = Hello {
            broker: BrokerId([1; 16]),
            node: Some(NodeId([2; 16])),
            group: "pair".into(),
            primary: true,
            isolation: Some(IsolationPolicy::SafeStandby),
            role: PeerRole::Active,
            epoch: 7,
            mark: Mark::In,
            history: vec![HistoryEntry {
                branch: Branch {
                    epoch: 7,
                    holder: 1,
                },
                first: Position(3),
                highest_id: 5,
                in_sync: vec![BrokerId([1; 16])],
                forced: false,
            }],
            end: Position(9),
            address: "host:61616".into(),
            electorate: VoterSet {
                version: 2,
                seats: vec!["a:1".into(), "b:1".into(), "c:1".into()],
            },
        };
        let rank = Rank {
            mark: 1,
            epoch: 2,
            end: Position(3),
            primary: false,
            broker: BrokerId([4; 16]),
        };
        vec![
            Message::Level(Level::HIGHEST),
            Message::ChecksNetwork,
            Message::Hello(hello),
            Message::Join { from: Position(1) },
            Message::JoinAt { first: Position(2) },
            Message::Records(vec![Bytes::from_static(b"records")]),
            Message::Durable(Position(3)),
            Message::Taken(4),
            Message::Compact(Position(5)),
            Message::DiskWait(DiskWait {
                waited: Duration::from_millis(2_500),
                timeout: Duration::from_secs(10),
            }),
            Message::Withdraw,
            Message::Files(shared_files().into()),
            Message::CountedIn { epoch: 4 },
            Message::Counted,
            Message::StepOut,
            Message::Beat {
                nonce: 5,
                lease: true,
            },
            Message::Echo {
                nonce: 5,
                lease: false,
            },
            Message::Leave,
            Message::Recognized,
            Message::Brokers(vec!["a:1".into(), "b:2".into()]),
            Message::ClosesPort,
            Message::Spare,
            Message::Waits,
            Message::HasTail,
            Message::Vacancy,
            Message::HandOver { epoch: 6 },
            Message::Ask(rank),
            Message::Consent { epoch: 8 },
            Message::Tail(Tail {
                branch: Branch {
                    epoch: 9,
                    holder: 10,
                },
                after: Position(11),
                highest_id: 12,
            }),
            Message::Known(Progress {
                message: MessageId(13),
                place: Some(PagePlace {
                    page: PageId(14),
                    index: 15,
                }),
            }),
            Message::Known(Progress::default()),
            Message::Rescue(Bytes::from_static(b"an item")),
            Message::Rescue(Bytes::new()),
            Message::Merged(16),
        ]
        .into_iter()
        .chain(of_files())
        .collect()
    }

    fn of_files() -> impl Iterator<Item = Message> {
        let bytes = Bytes::from_static(b"a part of a file");
        let (page, body) = (File::Page(PageId(5)), File::Body(LargeId(6)));
        let append = FileMessage::Append {
            offset: 7,
            pieces: vec![bytes.clone()],
        };
        [
            (page, append),
            (body, FileMessage::Seal),
            (page, FileMessage::Delete),
            (body, FileMessage::Want { offset: 8 }),
            (body, FileMessage::Piece { offset: 9, bytes }),
            (page, FileMessage::Gone),
        ]
        .into_iter()
        .map(|(file, message)| Message::File(file, message))
    }

    #[test]
    fn every_message_comes_back_however_its_bytes_are_cut() {
        let mut bytes = Vec::new();
        messages().iter().for_each(|it| encode(it, &mut bytes));
        let bytes = bytes.concat();
        for step in [1, 7, bytes.len()] {
            let (mut input, mut read) = (BytesMut::new(), Vec::new());
            for piece in bytes.chunks(step) {
                input.extend_from_slice(piece);
                while let Some(message) = decode(&mut input).expect("right") {
                    read.push(message);
                }
            }
            assert_eq!(read, messages());
        }
    }

    #[test]
    fn the_messages_of_level_3_keep_their_bytes() {
        let mut bytes = Vec::new();
        let all = [
            Message::ClosesPort,
            Message::Spare,
            Message::Waits,
            Message::HasTail,
            Message::Vacancy,
        ];
        all.iter().for_each(|it| encode(it, &mut bytes));
        let frames = [31, 32, 33, 34, 35].map(|kind| [1, 0, 0, 0, kind]);
        assert_eq!(bytes.concat(), frames.concat());
        bytes.clear();
        encode(&Message::Brokers(vec!["a:1".into()]), &mut bytes);
        assert_eq!(bytes.concat(), b"\x0c\0\0\0\x24\x01\0\0\0\x03\0\0\0a:1");
    }

    #[test]
    fn changed_bytes_are_refused_or_mean_something_else_but_never_panic() {
        for message in messages() {
            let mut bytes = Vec::new();
            encode(&message, &mut bytes);
            let bytes = bytes.concat();
            for at in 0..bytes.len() {
                for bit in 0..8 {
                    let mut changed = BytesMut::from(&bytes[..]);
                    changed[at] ^= 1 << bit;
                    while let Ok(Some(_)) = decode(&mut changed) {}
                }
            }
        }
    }

    #[test]
    fn a_greeting_is_read_when_it_is_whole_and_anything_else_is_refused() {
        let greeting = Greeting {
            user: "cluster".into(),
            password: "secret".into(),
        };
        let bytes = greeting.encode();
        let mut short = BytesMut::from(&bytes[..bytes.len() - 1]);
        assert_eq!(Greeting::take(&mut short), Ok(None));
        let mut whole = BytesMut::from(&bytes[..]);
        assert_eq!(Greeting::take(&mut whole), Ok(Some(greeting)));
        let mut other = BytesMut::from(&b"HINDPEER\x7f\0\0\0"[..]);
        assert_eq!(Greeting::take(&mut other), Err(Malformed));
        assert_eq!(is_welcome(&answer(true)), Ok(true));
        assert_eq!(is_welcome(&answer(false)), Ok(false));
        assert_eq!(is_welcome(b"HTTP/1.1 400 "), Err(Malformed));
    }
}
