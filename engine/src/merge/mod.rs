// SPDX-License-Identifier: Apache-2.0
//! Two brokers of a pair have both accepted messages, each without the other: what the one that gives way has goes to the
//! other one. `docs/ha-protocol.md`, M2 to M6.
//!
//! The one that gives way says what is left of the messages both had ([`Item::Left`], [`Item::LeftInPages`]), so that what
//! was consumed there is not consumed again, and then everything that only it has, as records of its own log.
//! [`Giving`] walks along its state, [`Taking`] makes the same true in a broker that serves.

mod branches;
mod giving;
mod sessions;
pub(crate) mod taking;

use bytes::{Bytes, BytesMut};
use hind_model::id::{MessageId, PageId, PreparedId, QueueId};
use hind_model::message::LargeBody;

use crate::storage::index_set::IndexSet;
use crate::storage::layout::{Reader, Sink};
use crate::storage::record::{MergedRecord, Neighbours, Record};
use crate::storage::{Branch, Position};

pub use crate::storage::record::merged::Progress;
pub use giving::{Consumed, Giving, Step};
pub use taking::{PARKED, Taken, Taking};

/// The end of a log that is no part of the pair's any more: by where it leaves the common part, which is true of no other.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tail {
    /// The branch of its first record.
    pub branch: Branch,
    /// The last record before it.
    pub after: Position,
    /// No id of anything in the common part is higher.
    pub highest_id: u64,
}

/// What one broker tells another of what it has.
#[derive(Clone, PartialEq, Debug)]
pub enum Item {
    /// Something that only it has, or (addresses and queues) what the rest speaks of.
    Record(Record),
    /// Of the messages with these ids that both had on the queue, only some are left.
    Left {
        /// The queue.
        queue: QueueId,
        /// The first and the last id that is spoken of.
        of: (MessageId, MessageId),
        /// Those that are left, ascending.
        messages: Vec<MessageId>,
    },
    /// The same for messages in pages that both had: all that is left for the queue.
    LeftInPages {
        /// The queue.
        queue: QueueId,
        /// By page, ascending.
        pages: Vec<(PageId, IndexSet)>,
    },
    /// Of the prepared branches that both had only these still wait.
    Branches(Vec<PreparedId>),
    /// What the prepared branch that comes next acknowledges or sends.
    OfBranch(Record),
}

/// What stands in the place of a record's kind.
const LEFT: u8 = 200;
const LEFT_IN_PAGES: u8 = 201;
const BRANCHES: u8 = 202;
const OF_BRANCH: u8 = 203;
/// An index set without anything in it, and the number of its page.
const PAGE_MIN: usize = 16;

impl Item {
    /// The body of the message that it is, if that lies in a file.
    pub fn large_body(&self) -> Option<LargeBody> {
        let (Self::Record(record) | Self::OfBranch(record)) = self else {
            return None;
        };
        let message = match record {
            Record::Message(record) | Record::Retained(record) => &record.message,
            Record::Paged(record) => &record.message.message,
            Record::PreparedSend(record) => &record.message.message,
            _ => return None,
        };
        message.body.large()
    }

    /// Its bytes, as [`Item::decode`] reads them.
    pub fn encode(&self) -> Bytes {
        let mut out = BytesMut::with_capacity(256);
        match self {
            Self::Record(record) => encode(record, &mut out),
            Self::OfBranch(record) => {
                out.u8(OF_BRANCH);
                encode(record, &mut out);
            }
            Self::Branches(waiting) => {
                out.u8(BRANCHES);
                out.count(waiting.len());
                waiting.iter().for_each(|branch| out.u64(branch.0));
            }
            Self::Left {
                queue,
                of,
                messages,
            } => {
                out.u8(LEFT);
                out.u64(queue.0);
                out.u64(of.0.0);
                out.u64(of.1.0);
                out.count(messages.len());
                messages.iter().for_each(|message| out.u64(message.0));
            }
            Self::LeftInPages { queue, pages } => {
                out.u8(LEFT_IN_PAGES);
                out.u64(queue.0);
                out.count(pages.len());
                for (page, left) in pages {
                    out.u64(page.0);
                    left.encode(&mut out);
                }
            }
        }
        out.freeze()
    }

    /// Reads bytes back; `None` if they are malformed.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (kind, payload) = bytes.split_first()?;
        let mut from = Reader(payload);
        let item = match *kind {
            LEFT => Self::Left {
                queue: QueueId(from.u64()?),
                of: (MessageId(from.u64()?), MessageId(from.u64()?)),
                messages: {
                    let n = from.count(8)?;
                    let mut messages = Vec::with_capacity(n);
                    for _ in 0..n {
                        messages.push(MessageId(from.u64()?));
                    }
                    messages
                },
            },
            LEFT_IN_PAGES => Self::LeftInPages {
                queue: QueueId(from.u64()?),
                pages: {
                    let n = from.count(PAGE_MIN)?;
                    let mut pages = Vec::with_capacity(n);
                    for _ in 0..n {
                        pages.push((PageId(from.u64()?), IndexSet::decode(&mut from)?));
                    }
                    pages
                },
            },
            BRANCHES => {
                let n = from.count(8)?;
                let mut waiting = Vec::with_capacity(n);
                for _ in 0..n {
                    waiting.push(PreparedId(from.u64()?));
                }
                Self::Branches(waiting)
            }
            OF_BRANCH => return decode(payload).map(Self::OfBranch),
            _ => return decode(bytes).map(Self::Record),
        };
        from.end()?;
        Some(item)
    }
}

fn encode(record: &Record, out: &mut BytesMut) {
    out.u8(record.kind());
    record.encode_envelope(out);
    out.put(record.body().map_or(&[], |body| body));
}

fn decode(bytes: &[u8]) -> Option<Record> {
    let (kind, payload) = bytes.split_first()?;
    Record::decode(*kind, payload, &mut Neighbours::default())
}

impl Progress {
    /// What a record says of a tail; nothing if it speaks of another one.
    pub(crate) fn of(tail: &Tail, record: Option<&MergedRecord>) -> Self {
        let same = record.filter(|it| (it.branch, it.after) == (tail.branch, tail.after));
        same.map_or(Self::default(), |it| it.progress)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn items_come_back_and_no_bytes_make_the_reader_panic() {
        let mut left = IndexSet::default();
        for index in [1, 70, 900] {
            left.insert(index);
        }
        let items = [
            Item::Left {
                queue: QueueId(3),
                of: (MessageId(5), MessageId(90)),
                messages: vec![MessageId(7), MessageId(8)],
            },
            Item::LeftInPages {
                queue: QueueId(3),
                pages: vec![(PageId(4), left), (PageId(9), IndexSet::default())],
            },
            Item::Record(Record::QueueRemoved(QueueId(1))),
            Item::OfBranch(Record::QueueRemoved(QueueId(2))),
            Item::Branches(vec![PreparedId(3), PreparedId(9)]),
        ];
        for item in items {
            let bytes = item.encode();
            assert_eq!(Item::decode(&bytes), Some(item));
            for end in 0..bytes.len() {
                assert_eq!(Item::decode(&bytes[..end]), None);
            }
            for at in 0..bytes.len() {
                let mut changed = bytes.to_vec();
                changed[at] ^= 0xff;
                drop(Item::decode(&changed));
            }
        }
    }
}
