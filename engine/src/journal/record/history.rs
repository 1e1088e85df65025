// SPDX-License-Identifier: Apache-2.0
//! The records of histories: their bounds, messages and sealed pages, and the offsets of named consumers. FORMAT.md, "Histories".

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use hind_model::id::{LargeId, MessageId, PageId};

use super::message::{LastAddress, MessageRecord};
use super::{Key, PagePlace, kind};
use crate::journal::file::is_history;
use crate::journal::layout::{Reader, Sink};

/// Identifies a history or a stored offset; never reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct HistoryId(pub u64);

/// A record about a history.
#[derive(Clone, PartialEq, Debug)]
pub enum HistoryRecord {
    /// Creates a history, or deletes its pages before an offset.
    Bounds(HistoryBounds),
    /// Adds a message to the open page of a history.
    Entry(HistoryEntry),
    /// A sealed page, which replaces its entries.
    Page(HistoryPage),
    /// Creates or replaces the offset of a named consumer.
    Offset(StoredOffset),
    /// Creates or replaces what is known of the consumer of a stored offset.
    Owner(OffsetOwner),
    /// Removes a stored offset, or a history with its offsets.
    Removed(HistoryId),
    /// The last `entries` records hold all messages of an open page, which needs no earlier record any more.
    Rewritten {
        /// The page.
        page: PageId,
        /// The number of its messages.
        entries: u32,
    },
}

/// The name and the extent of a history.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HistoryBounds {
    /// The history.
    pub id: HistoryId,
    /// The name of its address, which need not exist.
    pub address: Arc<str>,
    /// The offset of its oldest message.
    pub first: u64,
    /// The offset of its next message.
    pub next: u64,
    /// The time of the last message that was added, ms since 1970.
    pub time: u64,
}

/// Where a message stands in a history.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct HistoryPlace {
    /// The history.
    pub history: HistoryId,
    /// Its page, and its index in that.
    pub place: PagePlace,
    /// Its offset.
    pub offset: u64,
    /// When it was added, ms since 1970; never before the previous message.
    pub time: u64,
}

/// A message of a history whose page is not sealed.
#[derive(Clone, PartialEq, Debug)]
pub struct HistoryEntry {
    /// Where it stands.
    pub at: HistoryPlace,
    /// The message.
    pub content: EntryContent,
}

/// Where the message of a [`HistoryEntry`] is.
#[derive(Clone, PartialEq, Debug)]
pub enum EntryContent {
    /// In the record itself, without routes.
    Own(MessageRecord),
    /// In the next record, which puts it on its queues. The entry keeps that record's segment too, because only the oldest
    /// segment is ever released.
    Next(MessageId),
}

/// A sealed page of a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HistoryPage {
    /// The page.
    pub id: PageId,
    /// The history.
    pub history: HistoryId,
    /// The offset of its first message.
    pub first: u64,
    /// Messages in its file.
    pub messages: u32,
    /// Bytes of its file.
    pub size: u64,
    /// The time of its last message, ms since 1970.
    pub time: u64,
    /// Its sparse index, ascending.
    pub index: Vec<IndexPoint>,
    /// Large bodies, by the index of their message.
    pub large: BTreeMap<u32, LargeId>,
    /// The bytes of those bodies.
    pub large_bytes: u64,
}

/// A message at which a read of a page may begin.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct IndexPoint {
    /// Its index in the page.
    pub index: u32,
    /// Where its entry begins in the file.
    pub byte: u64,
    /// Its time, ms since 1970.
    pub time: u64,
}

/// Where a named consumer resumes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct StoredOffset {
    /// Identifies the record.
    pub id: HistoryId,
    /// The history that the consumer reads.
    pub history: HistoryId,
    /// The consumer's name.
    pub name: Arc<str>,
    /// The first offset that it has not acknowledged.
    pub offset: u64,
}

/// Whose a stored offset is. It is removed with that.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OffsetOwner {
    pub(crate) offset: HistoryId,
    /// `None`: it goes to its next user.
    pub(crate) user: Option<Arc<str>>,
    /// It belongs to the MQTT session whose client id is its name, and ends with that subscription.
    pub(crate) is_of_session: bool,
    /// When it was first found without a consumer, ms since 1970; otherwise 0.
    pub(crate) idle_since: u64,
    /// Its consumer has started at this time, ms since 1970, and skips earlier messages.
    pub(crate) not_before: u64,
}

impl HistoryId {
    /// The id under which the journal keeps the owner of this stored offset, and the reverse.
    pub(crate) const fn counterpart(self) -> Self {
        Self(self.0 ^ 1 << 63)
    }
}

const POINT_BYTES: usize = 20;
const LARGE_BYTES: usize = 12;

impl HistoryRecord {
    pub(super) fn kind(&self) -> u8 {
        match self {
            Self::Bounds(_) => kind::HISTORY,
            Self::Entry(_) => kind::HISTORY_ENTRY,
            Self::Page(_) => kind::HISTORY_PAGE,
            Self::Offset(_) => kind::STORED_OFFSET,
            Self::Owner(_) => kind::OFFSET_OWNER,
            Self::Removed(_) => kind::HISTORY_REMOVED,
            Self::Rewritten { .. } => kind::HISTORY_REWRITTEN,
        }
    }

    pub(super) fn key(&self) -> Option<Key> {
        match self {
            Self::Bounds(bounds) => Some(Key::History(bounds.id)),
            Self::Entry(entry) => Some(Key::OpenPage(entry.at.place.page)),
            Self::Page(page) => Some(Key::Page(page.id)),
            Self::Offset(offset) => Some(Key::History(offset.id)),
            Self::Owner(owner) => Some(Key::History(owner.offset.counterpart())),
            Self::Removed(_) | Self::Rewritten { .. } => None,
        }
    }

    /// The message that the record itself holds.
    pub fn message(&self) -> Option<&MessageRecord> {
        match self {
            Self::Entry(HistoryEntry {
                content: EntryContent::Own(record),
                ..
            }) => Some(record),
            _ => None,
        }
    }

    pub(super) fn body(&self) -> Option<&Bytes> {
        self.message()?.body()
    }

    pub(super) fn encode_envelope(&self, out: &mut impl Sink) {
        match self {
            Self::Bounds(it) => {
                out.u64s([it.id.0, it.first, it.next, it.time]);
                out.text(&it.address);
            }
            Self::Entry(HistoryEntry { at, content }) => {
                out.u64s([at.history.0, at.offset, at.time]);
                at.place.encode(out);
                match content {
                    EntryContent::Own(record) => {
                        out.u8(0);
                        record.encode_envelope(out);
                    }
                    EntryContent::Next(message) => {
                        out.u8(1);
                        out.u64(message.0);
                    }
                }
            }
            Self::Page(page) => page.encode(out),
            Self::Offset(it) => {
                out.u64s([it.id.0, it.history.0, it.offset]);
                out.text(&it.name);
            }
            Self::Owner(it) => {
                out.u64s([it.offset.0, it.idle_since, it.not_before]);
                out.u8(u8::from(it.user.is_some()) | u8::from(it.is_of_session) << 1);
                it.user.iter().for_each(|user| out.text(user));
            }
            Self::Removed(id) => out.u64(id.0),
            Self::Rewritten { page, entries } => {
                out.u64(page.0);
                out.u32(*entries);
            }
        }
    }

    pub(super) fn decode(kind: u8, mut from: Reader<'_>, near: &mut LastAddress) -> Option<Self> {
        let id = HistoryId(from.u64()?);
        let record = match kind {
            kind::HISTORY => {
                let bounds = HistoryBounds {
                    id,
                    first: from.u64()?,
                    next: from.u64()?,
                    time: from.u64()?,
                    address: from.shared_text()?,
                };
                (bounds.first <= bounds.next).then_some(Self::Bounds(bounds))?
            }
            kind::HISTORY_ENTRY => return HistoryEntry::decode(id, from, near).map(Self::Entry),
            kind::HISTORY_PAGE => Self::Page(HistoryPage::decode(id, &mut from)?),
            kind::STORED_OFFSET => Self::Offset(StoredOffset {
                id,
                history: HistoryId(from.u64()?),
                offset: from.u64()?,
                name: from.shared_text()?,
            }),
            kind::OFFSET_OWNER => {
                let (idle_since, not_before, bits) = (from.u64()?, from.u64()?, from.bits(3)?);
                let user = match bits & 1 {
                    0 => None,
                    _ => Some(from.shared_text()?),
                };
                Self::Owner(OffsetOwner {
                    offset: id,
                    user,
                    is_of_session: bits & 2 != 0,
                    idle_since,
                    not_before,
                })
            }
            kind::HISTORY_REMOVED => Self::Removed(id),
            kind::HISTORY_REWRITTEN => Self::Rewritten {
                page: Some(PageId(id.0)).filter(|it| is_history(*it))?,
                entries: from.u32()?,
            },
            _ => return None,
        };
        from.end()?;
        Some(record)
    }
}

impl HistoryEntry {
    fn decode(history: HistoryId, mut from: Reader<'_>, near: &mut LastAddress) -> Option<Self> {
        let at = HistoryPlace {
            history,
            offset: from.u64()?,
            time: from.u64()?,
            place: PagePlace::decode(&mut from)?,
        };
        let content = match from.bits(1)? {
            0 => EntryContent::Own(
                MessageRecord::decode(from, near).filter(|it| it.routes.is_empty())?,
            ),
            _ => {
                let message = MessageId(from.u64()?);
                from.end()?;
                EntryContent::Next(message)
            }
        };
        let is_valid = is_history(at.place.page) && at.offset >= at.place.index.into();
        is_valid.then_some(Self { at, content })
    }
}

impl HistoryPage {
    fn encode(&self, out: &mut impl Sink) {
        out.u64s([self.history.0, self.id.0, self.first]);
        out.u32(self.messages);
        out.u64s([self.size, self.time, self.large_bytes]);
        out.count(self.index.len());
        for point in &self.index {
            out.u32(point.index);
            out.u64s([point.byte, point.time]);
        }
        out.count(self.large.len());
        for (index, body) in &self.large {
            out.u32(*index);
            out.u64(body.0);
        }
    }

    fn decode(history: HistoryId, from: &mut Reader<'_>) -> Option<Self> {
        Some(Self {
            history,
            id: Some(PageId(from.u64()?)).filter(|it| is_history(*it))?,
            first: from.u64()?,
            messages: from.u32()?,
            size: from.u64()?,
            time: from.u64()?,
            large_bytes: from.u64()?,
            index: {
                let n = from.count(POINT_BYTES)?;
                let point = |_| {
                    Some(IndexPoint {
                        index: from.u32()?,
                        byte: from.u64().filter(|it| it.is_multiple_of(8))?,
                        time: from.u64()?,
                    })
                };
                (0..n).map(point).collect::<Option<_>>()?
            },
            large: {
                let n = from.count(LARGE_BYTES)?;
                let large = |_| Some((from.u32()?, LargeId(from.u64()?)));
                let large: Vec<_> = (0..n).map(large).collect::<Option<_>>()?;
                large
                    .is_sorted_by(|a, b| a.0 < b.0)
                    .then(|| large.into_iter().collect())?
            },
        })
    }
}
