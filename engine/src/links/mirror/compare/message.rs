// SPDX-License-Identifier: Apache-2.0
//! What the two sides of a comparison send each other. FORMAT.md, "Comparisons".

use std::sync::Arc;

use bytes::Bytes;

use super::summary::{ALL, Bounds, Certain, Key, RANGES_MAX, Range};
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::{decode_runs, encode_runs};
use crate::store::mirrors::mqtt::MqttItem;

/// The body of a source's [`Action::Compare`](hind_model::site::mirror::Action::Compare).
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Request {
    /// With the mirror's `address-filter`.
    Begin(Arc<str>),
    Summary(Vec<Item>),
    /// Keys of the source, ascending. They continue those before, up to the next [`Request::Reconcile`].
    Keys(Vec<Key>),
    /// The keys are all that the event's queue has in these ranges.
    Reconcile(Vec<Bounds>, Certain),
    /// `is_complete`: the source has no other queues than those that it has named. `is_equal`: the target has all its messages now.
    End {
        certain: Certain,
        is_complete: bool,
        is_equal: bool,
    },
}

/// What the source has of one thing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Item {
    /// Its name, the checksum of its definition, and its ranges; none if messages are not compared.
    Queue(Arc<str>, u32, Vec<Range>),
    /// With the checksum of its content.
    Mqtt(MqttItem, u32),
}

/// The target's answer to any request but [`Request::Keys`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Reply {
    /// With the origins that are left out.
    Accepted(Vec<u64>),
    Declined,
    /// One for each item that differs.
    Verdicts(Vec<Verdict>),
    /// `missing` has a bit for each key, from the lowest bit of the first byte on.
    Reconciled {
        missing: Vec<u8>,
        removed: u64,
        unknown: u64,
    },
    /// No answer: the target has found that it differs, and asks for a comparison.
    Differs,
}

/// How an item differs.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Verdict {
    /// Its place in the summary.
    pub item: u32,
    pub is_absent: bool,
    /// Its definition or content is another.
    pub is_outdated: bool,
    /// Clients of the target consume from the queue, and the source is not told.
    pub is_in_use: bool,
    /// One for each range.
    pub ranges: Vec<Likeness>,
}

/// What the target has in a range.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Likeness {
    Equal = 0,
    Empty = 1,
    Different = 2,
}

pub(super) fn put_list<T>(items: &[T], out: &mut Vec<u8>, mut put: impl FnMut(&T, &mut Vec<u8>)) {
    out.count(items.len());
    items.iter().for_each(|it| put(it, out));
}

fn read_key(from: &mut Reader<'_>) -> Option<Key> {
    Some((from.u64()?, from.u64()?))
}

fn put_certain(certain: &Certain, out: &mut Vec<u8>) {
    put_list(&certain.0, out, |(origin, runs), out| {
        out.u64(*origin);
        encode_runs(runs, out);
    });
}

fn read_certain(from: &mut Reader<'_>) -> Option<Certain> {
    from.list(12, |it| Some((it.u64()?, decode_runs(it)?)))
        .map(Certain)
}

/// The bytes that `write` appends to the number of a comparison.
pub(super) fn numbered(serial: u64, write: impl FnOnce(&mut Vec<u8>)) -> Bytes {
    let mut out = Vec::new();
    out.u64(serial);
    write(&mut out);
    out.into()
}

impl Item {
    /// About the length of its bytes.
    pub fn length(&self) -> usize {
        match self {
            Self::Queue(name, _, ranges) => 16 + name.len() + 32 * ranges.len(),
            Self::Mqtt(MqttItem::Session(name) | MqttItem::Retained(name), _) => 16 + name.len(),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        let (kind, name, checksum) = match self {
            Self::Queue(name, checksum, _) => (0, name, checksum),
            Self::Mqtt(MqttItem::Session(name), checksum) => (1, name, checksum),
            Self::Mqtt(MqttItem::Retained(name), checksum) => (2, name, checksum),
        };
        out.u8(kind);
        out.text(name);
        out.u32(*checksum);
        if let Self::Queue(.., ranges) = self {
            put_list(ranges, out, |it, out| {
                out.u64s([it.first.0, it.first.1, it.count, it.sum])
            });
        }
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        let (kind, name, checksum) = (from.u8()?, from.shared_text()?, from.u32()?);
        Some(match kind {
            0 => {
                let ranges = from.list(32, |it| {
                    Some(Range {
                        first: read_key(it)?,
                        count: it.u64()?,
                        sum: it.u64()?,
                    })
                })?;
                let is_valid = ranges.len() <= RANGES_MAX
                    && ranges.first().is_none_or(|it| it.first == ALL.0)
                    && ranges.is_sorted_by(|a, b| a.first < b.first);
                Self::Queue(name, checksum, is_valid.then_some(ranges)?)
            }
            1 => Self::Mqtt(MqttItem::Session(name), checksum),
            2 => Self::Mqtt(MqttItem::Retained(name), checksum),
            _ => return None,
        })
    }
}

impl Request {
    pub fn encode(&self, serial: u64) -> Bytes {
        numbered(serial, |out| match self {
            Self::Begin(filter) => {
                out.u8(1);
                out.text(filter);
            }
            Self::Summary(items) => {
                out.u8(2);
                put_list(items, out, Item::encode);
            }
            Self::Keys(keys) => {
                out.u8(3);
                put_list(keys, out, |it, out| out.u64s([it.0, it.1]));
            }
            Self::Reconcile(ranges, certain) => {
                out.u8(4);
                put_list(ranges, out, |(first, last), out| {
                    out.u64s([first.0, first.1, last.0, last.1])
                });
                put_certain(certain, out);
            }
            Self::End {
                certain,
                is_complete,
                is_equal,
            } => {
                out.u8(5);
                put_certain(certain, out);
                out.u8(u8::from(*is_complete) | u8::from(*is_equal) << 1);
            }
        })
    }

    /// The number of its comparison and the request; `None` if the bytes are malformed.
    pub fn decode(bytes: &[u8]) -> Option<(u64, Self)> {
        let mut from = Reader(bytes);
        let (serial, kind) = (from.u64()?, from.u8()?);
        let request = match kind {
            1 => Self::Begin(from.shared_text()?),
            2 => Self::Summary(from.list(9, Item::decode)?),
            3 => Self::Keys(from.list(16, read_key)?),
            4 => Self::Reconcile(
                from.list(32, |it| Some((read_key(it)?, read_key(it)?)))?,
                read_certain(&mut from)?,
            ),
            5 => {
                let (certain, bits) = (read_certain(&mut from)?, from.bits(3)?);
                Self::End {
                    certain,
                    is_complete: bits & 1 != 0,
                    is_equal: bits & 2 != 0,
                }
            }
            _ => return None,
        };
        from.end().map(|()| (serial, request))
    }
}

impl Verdict {
    pub fn is_equal(&self) -> bool {
        !self.is_absent && !self.is_outdated && self.ranges.iter().all(|it| *it == Likeness::Equal)
    }

    fn encode(&self, out: &mut Vec<u8>) {
        out.u32(self.item);
        out.u8(u8::from(self.is_absent)
            | u8::from(self.is_outdated) << 1
            | u8::from(self.is_in_use) << 2);
        put_list(&self.ranges, out, |it, out| out.u8(*it as u8));
    }

    fn decode(from: &mut Reader<'_>) -> Option<Self> {
        const ALL: [Likeness; 3] = [Likeness::Equal, Likeness::Empty, Likeness::Different];
        let (item, bits) = (from.u32()?, from.bits(7)?);
        let ranges = from.list(1, |it| ALL.get(usize::from(it.u8()?)).copied())?;
        Some(Self {
            item,
            is_absent: bits & 1 != 0,
            is_outdated: bits & 2 != 0,
            is_in_use: bits & 4 != 0,
            ranges,
        })
    }
}

impl Reply {
    pub fn encode(&self, serial: u64) -> Bytes {
        numbered(serial, |out| match self {
            Self::Accepted(excluded) => {
                out.u8(1);
                put_list(excluded, out, |it, out| out.u64(*it));
            }
            Self::Declined => out.u8(2),
            Self::Verdicts(verdicts) => {
                out.u8(3);
                put_list(verdicts, out, Verdict::encode);
            }
            Self::Reconciled {
                missing,
                removed,
                unknown,
            } => {
                out.u8(4);
                out.block(missing);
                out.u64s([*removed, *unknown]);
            }
            Self::Differs => out.u8(5),
        })
    }

    /// As [`Request::decode`].
    pub fn decode(bytes: &[u8]) -> Option<(u64, Self)> {
        let mut from = Reader(bytes);
        let (serial, kind) = (from.u64()?, from.u8()?);
        let reply = match kind {
            1 => Self::Accepted(from.list(8, Reader::u64)?),
            2 => Self::Declined,
            3 => Self::Verdicts(from.list(9, Verdict::decode)?),
            4 => Self::Reconciled {
                missing: from.block()?.to_vec(),
                removed: from.u64()?,
                unknown: from.u64()?,
            },
            5 => Self::Differs,
            _ => return None,
        };
        from.end().map(|()| (serial, reply))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use hind_model::random::Random;

    use super::*;

    /// Each message with its bytes after the number of its comparison, in hexadecimal.
    fn requests() -> [(Request, &'static str); 5] {
        let certain = Certain(vec![(1, vec![(2, 3)])]);
        let queue = Item::Queue(
            "q".into(),
            4,
            vec![Range {
                first: ALL.0,
                count: 5,
                sum: 6,
            }],
        );
        let items = vec![
            queue,
            Item::Mqtt(MqttItem::Session("c".into()), 7),
            Item::Mqtt(MqttItem::Retained("t".into()), 8),
        ];
        [
            (Request::Begin("a".into()), "010100000061"),
            (
                Request::Summary(items),
                "0203000000000100000071040000000100000000000000000000000000000000000000050000000000000006000000000000000101000000630700000002010000007408000000",
            ),
            (
                Request::Keys(vec![(1, 2)]),
                "030100000001000000000000000200000000000000",
            ),
            (
                Request::Reconcile(vec![((1, 2), (3, 4))], Certain::default()),
                "0401000000010000000000000002000000000000000300000000000000040000000000000000000000",
            ),
            (
                Request::End {
                    certain,
                    is_complete: false,
                    is_equal: true,
                },
                "05010000000100000000000000010000000200000000000000030000000000000002",
            ),
        ]
    }

    fn replies() -> [(Reply, &'static str); 5] {
        let verdict = Verdict {
            item: 1,
            is_in_use: true,
            ranges: vec![Likeness::Empty, Likeness::Different],
            ..Verdict::default()
        };
        [
            (Reply::Accepted(vec![1]), "01010000000100000000000000"),
            (Reply::Declined, "02"),
            (
                Reply::Verdicts(vec![verdict]),
                "03010000000100000004020000000102",
            ),
            (
                Reply::Reconciled {
                    missing: vec![5],
                    removed: 1,
                    unknown: 2,
                },
                "04010000000501000000000000000200000000000000",
            ),
            (Reply::Differs, "05"),
        ]
    }

    /// Checks the golden bytes, and that a mutation of them is refused or is written as it was read.
    pub(crate) fn check<T: PartialEq + std::fmt::Debug, const N: usize>(
        all: [(T, &str); N],
        encode: fn(&T, u64) -> Bytes,
        decode: fn(&[u8]) -> Option<(u64, T)>,
    ) {
        let mut random = Random::new(71);
        for (message, golden) in all {
            let bytes = encode(&message, 9);
            assert_eq!(
                String::from_iter(bytes[8..].iter().map(|it| format!("{it:02x}"))),
                golden
            );
            assert_eq!(decode(&bytes), Some((9, message)));
            for _ in 0..500 {
                let (mut mutated, at) = (bytes.to_vec(), random.number() as usize % bytes.len());
                mutated[at] = random.number() as u8 % 8;
                mutated.truncate(bytes.len() - random.number() as usize % 2);
                assert!(decode(&mutated).is_none_or(|(serial, it)| encode(&it, serial) == mutated));
            }
        }
    }

    #[test]
    fn every_message_keeps_its_bytes_and_no_mutation_is_misread() {
        check(requests(), Request::encode, Request::decode);
        check(replies(), Reply::encode, Reply::decode);
    }
}
