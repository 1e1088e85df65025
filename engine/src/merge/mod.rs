// SPDX-License-Identifier: Apache-2.0
//! Merges the states of a pair after a split brain, in which both brokers accepted messages. `ha/PROTOCOL.md`, M2 to M6.
//!
//! The *source* is the broker that gives way; the *target* stays active. The source first lists which of the common messages it
//! still has ([`Item::Left`], [`Item::LeftInPages`]), so that those it has delivered are not delivered again. It then sends
//! everything that only it has, as records of its own journal. [`MergeSource`] produces the items and [`MergeTarget`] applies
//! them.

mod branches;
mod duplicates;
mod history;
mod mirror_events;
pub(crate) mod missed;
mod moved;
mod sessions;
mod source;
pub(crate) mod target;

use bytes::{Bytes, BytesMut};
use hind_model::id::{MessageId, PageId, PreparedId, QueueId};
use hind_model::message::LargeBody;

use crate::journal::index_set::IndexSet;
use crate::journal::layout::{Reader, Sink};
use crate::journal::record::{LastAddress, MergedRecord, Record, Row, kind, level_2};
use crate::journal::{Branch, Level, Position};
use crate::settings::store_and_forward::KEPT;

#[doc(hidden)]
pub use crate::compat::merge::*;
pub use crate::journal::record::merged::Progress;
pub use source::{Consumed, MergeAction, MergeSource};
pub use target::{MergeCounts, MergeTarget, PARKED};

/// The part of a journal that has diverged from the pair's. It is identified by where it leaves the common part.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Tail {
    /// The epoch of its first record.
    pub branch: Branch,
    /// The last record before it.
    pub after: Position,
    /// The highest id in the common part.
    pub highest_id: u64,
}

/// One unit of data that the source of a merge sends to the target.
#[derive(Clone, PartialEq, Debug)]
pub enum Item {
    /// A record that only the source has, or an address or queue that later items refer to.
    Record(Record),
    /// Which of a queue's common messages in an id range remain at the source.
    Left {
        /// The queue.
        queue: QueueId,
        /// The first and last id of the range.
        of: (MessageId, MessageId),
        /// The remaining messages, ascending.
        messages: Vec<MessageId>,
    },
    /// Which of a queue's messages in common pages remain at the source.
    LeftInPages {
        /// The queue.
        queue: QueueId,
        /// By page, ascending.
        pages: Vec<(PageId, IndexSet)>,
    },
    /// The common prepared branches that are still in doubt at the source.
    Branches(Vec<PreparedId>),
    /// An acknowledgement or message of the next prepared branch.
    OfBranch(Record),
    /// The next message has come from another broker, so its duplicate id does not count. From format level 5.
    #[doc(hidden)]
    Forwarded(MessageId),
}

/// The first byte of an item that is not a record. The values lie above all record kinds.
const LEFT: u8 = 200;
const LEFT_IN_PAGES: u8 = 201;
const BRANCHES: u8 = 202;
const OF_BRANCH: u8 = 203;
const FORWARDED: u8 = 204;
/// The smallest encoding of a page's entry: its id and an empty index set.
const PAGE_MIN: usize = 16;

impl Item {
    /// The large body of the item's message, if it has one.
    pub fn large_body(&self) -> Option<LargeBody> {
        let (Self::Record(record) | Self::OfBranch(record)) = self else {
            return None;
        };
        let message = match record {
            Record::Message(record) | Record::Retained(record) => &record.message,
            Record::Paged(record) => &record.message.message,
            Record::PreparedSend(record) => &record.message.message,
            Record::History(record) => &record.message()?.message,
            _ => return None,
        };
        message.body.large()
    }

    /// The lowest format level of a target that gets the item.
    #[doc(hidden)]
    pub fn level(&self) -> Level {
        match self {
            Self::Record(Record::History(_)) => Level::THIRD,
            Self::Record(Record::ClusterEntry(it)) if matches!(*it.row, Row::StandIn(_)) => {
                Level::SIXTH
            }
            Self::Record(Record::Owner(_) | Record::RemoteBinding(_) | Record::ClusterEntry(_))
            | Self::OfBranch(Record::Owner(_))
            | Self::Forwarded(_) => Level::FIFTH,
            // A target that does not get the queue of kept publications ignores its messages.
            Self::Record(Record::Queue(it)) if *it.name == *KEPT => Level::FIFTH,
            Self::Record(Record::Drained(_)) => Level::SIXTH,
            _ => Level::FIRST,
        }
    }

    /// Encodes the item for [`Item::decode`] at any format level.
    pub fn encode(&self) -> Bytes {
        self.encode_at(Level::FIRST)
    }

    /// Encodes the item for a broker that supports this level.
    #[doc(hidden)]
    pub fn encode_at(&self, level: Level) -> Bytes {
        let mut out = BytesMut::with_capacity(256);
        match self {
            Self::Record(record) => encode(record, level, &mut out),
            Self::OfBranch(record) => {
                out.u8(OF_BRANCH);
                encode(record, level, &mut out);
            }
            Self::Forwarded(message) => {
                out.u8(FORWARDED);
                out.u64(message.0);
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

    /// Decodes an item; `None` if the bytes are malformed.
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
            FORWARDED => Self::Forwarded(MessageId(from.u64()?)),
            OF_BRANCH => return decode(payload).map(Self::OfBranch),
            _ => return decode(bytes).map(Self::Record),
        };
        from.end()?;
        Some(item)
    }
}

fn encode(record: &Record, level: Level, out: &mut BytesMut) {
    let is_too_new = kind::level(record.kind()) > level;
    let form = is_too_new.then(|| level_2::form_of(record)).flatten();
    let record = form.as_ref().unwrap_or(record);
    out.u8(record.kind());
    record.encode_envelope(out);
    out.put(record.body().map_or(&[], |body| body));
}

fn decode(bytes: &[u8]) -> Option<Record> {
    let (kind, payload) = bytes.split_first()?;
    Record::decode(*kind, payload, &mut LastAddress::default())
}

impl Progress {
    /// The progress that a record states for this tail; none if the record is about another tail.
    pub(crate) fn of(tail: &Tail, record: Option<&MergedRecord>) -> Self {
        let same = record.filter(|it| (it.branch, it.after) == (tail.branch, tail.after));
        same.map_or(Self::default(), |it| it.progress)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::journal::record::{CommitPart, PartKind};
    use crate::state::commit_part::BranchName;

    #[test]
    fn a_part_is_sent_in_the_form_that_the_peer_reads() {
        let part = CommitPart {
            commit: 1,
            index: 2,
            kind: PartKind::Last,
        };
        let item = Item::Record(BranchName::Part(part).record(PreparedId(3), 4, Vec::new()));
        for (level, kind) in [(Level(2), kind::PREPARED), (Level(3), kind::COMMIT_PART)] {
            let bytes = item.encode_at(level);
            assert_eq!(
                (bytes[0], Item::decode(&bytes).as_ref()),
                (kind, Some(&item))
            );
        }
    }

    #[test]
    fn a_forwarded_message_is_named_by_the_bytes_of_level_5() {
        let (item, golden) = (Item::Forwarded(MessageId(258)), b"\xcc\x02\x01\0\0\0\0\0\0");
        assert_eq!(item.encode_at(Level::FIFTH)[..], golden[..]);
        assert_eq!(Item::decode(golden), Some(item));
    }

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
            Item::Forwarded(MessageId(7)),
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
