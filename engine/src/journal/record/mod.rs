// SPDX-License-Identifier: Apache-2.0
//! The journal's records, through which all durable state changes. One file per family; FORMAT.md, "Payloads".

use std::sync::Arc;

use bytes::Bytes;
use hind_model::client_session::SessionExpiry;
use hind_model::id::{
    AddressId, ClientSessionId, MessageId, PacketId, PageId, PreparedId, QueueId, SettingId,
    SubscriptionId,
};

use super::layout::{Reader, Sink};

mod binding;
mod branch;
mod client_session;
mod cluster_entry;
mod commit_part;
mod drained;
mod duplicate_id;
mod history;
mod key;
pub(crate) mod kind;
pub(crate) mod level_2;
pub(crate) mod merged;
mod message;
mod mirror_copy;
mod mirrors;
mod note;
mod owner;
mod packet;
mod page;
mod prepared;
pub(crate) mod received_send;
mod remote_binding;
mod row;
mod setting;
pub(crate) mod sites;
mod subscription_mark;
#[cfg(test)]
mod tests;

pub use binding::{AddressRecord, QueueRecord};
pub use branch::BranchStart;
pub use client_session::{ClientSessionRecord, Flight, SignedWill, SubscriptionRecord};
pub use cluster_entry::{ClusterEntry, Table};
pub use commit_part::CommitPartRecord;
pub(crate) use commit_part::{CommitPart, PartKind};
#[doc(hidden)]
pub use drained::DrainedRecord;
pub use duplicate_id::DuplicateIdRecord;
#[doc(hidden)]
pub use history::{
    EntryContent, HistoryBounds, HistoryEntry, HistoryId, HistoryPage, HistoryPlace, HistoryRecord,
    IndexPoint, OffsetOwner, StoredOffset,
};
pub use key::Key;
pub use merged::MergedRecord;
pub use message::{LastAddress, MessageRecord, Route};
pub(crate) use mirror_copy::{
    Alignment, CopyKey, CopyRow, DuplicateClaim, IdBits, IdBlock, Revision, Stretch,
};
#[doc(hidden)]
pub use mirrors::MirrorsRecord;
pub(crate) use mirrors::{Runs, Standing, decode_runs, encode_runs};
pub use note::Note;
#[doc(hidden)]
pub use owner::OwnerRecord;
pub use page::{Mark, PagePlace, PageRecord, PagedRecord, Share};
pub use prepared::{Heuristic, PreparedRecord, PreparedSendRecord};
pub use remote_binding::RemoteBindingRecord;
pub(crate) use row::{
    MirrorProgress, Move, MoveStage, PendingAcknowledgement, Row, RowKey, Span, StoredTarget,
};
pub use setting::{SettingKind, SettingRecord};
pub(crate) use subscription_mark::SubscriptionMark;

/// A journal record. The durable state is the result of applying all records in order; applying one twice changes nothing.
#[derive(Clone, PartialEq, Debug)]
pub enum Record {
    /// The first record of an epoch.
    Branch(BranchStart),
    /// A message and every durable queue that it is on. Compaction rewrites it with the remaining queues; the later record
    /// replaces the earlier.
    Message(MessageRecord),
    /// The message has left the queue.
    Acknowledge {
        /// The queue.
        queue: QueueId,
        /// The message.
        message: MessageId,
    },
    /// How often the message has been delivered from the queue without success.
    DeliveryCount {
        /// The queue.
        queue: QueueId,
        /// The message.
        message: MessageId,
        /// Attempts so far.
        count: u32,
    },
    /// The message is to be delivered from the queue no earlier than this.
    Scheduled {
        /// The queue.
        queue: QueueId,
        /// The message.
        message: MessageId,
        /// Milliseconds since 1970 UTC; 0 = no longer scheduled.
        at: u64,
    },
    /// A duplicate id has been seen on an address.
    DuplicateId(DuplicateIdRecord),
    /// Creates or replaces an address.
    Address(AddressRecord),
    /// An address is gone.
    AddressRemoved(AddressId),
    /// Creates or replaces a queue.
    Queue(QueueRecord),
    /// A queue is gone, with everything on it.
    QueueRemoved(QueueId),
    /// Ids below this one may have been used.
    IdCounter(u64),
    /// A paged message. Live until its page is sealed or has no messages left.
    Paged(PagedRecord),
    /// A sealed page. A later record of the same page lists what remains of it.
    Page(PageRecord),
    /// The message in the page has left the queue.
    PageAcknowledge {
        /// The queue.
        queue: QueueId,
        /// Its place in the page.
        place: PagePlace,
        /// Which message it is.
        message: MessageId,
    },
    /// The delivery count and schedule of a paged message on a queue.
    PageMark {
        /// The queue.
        queue: QueueId,
        /// Its place in the page.
        place: PagePlace,
        /// Which message it is.
        message: MessageId,
        /// The delivery count and schedule.
        mark: Mark,
    },
    /// Nothing of the page is left for the queue.
    PagePurged {
        /// The queue.
        queue: QueueId,
        /// The page.
        page: PageId,
    },
    /// The message is the retained one of its address, in place of one with a lower id. It has no routes.
    Retained(MessageRecord),
    /// Removes a retained message.
    RetainedRemoved(MessageId),
    /// Creates or replaces an MQTT session, with its in-flight packets.
    ClientSession(ClientSessionRecord),
    /// Removes an MQTT session and its subscriptions. Their queues have records of their own.
    ClientSessionRemoved(ClientSessionId),
    /// An MQTT session has lost its connection.
    ClientSessionLeft {
        /// The session.
        session: ClientSessionId,
        /// When, ms since 1970.
        at: u64,
        /// How long it lasts from then on.
        expiry: SessionExpiry,
        /// Whether it still has its will; otherwise that was published or discarded.
        will: bool,
    },
    /// Creates or replaces a subscription.
    Subscription(SubscriptionRecord),
    /// Removes a subscription.
    SubscriptionRemoved(SubscriptionId),
    /// A message goes to the client under this packet id.
    PacketSent {
        /// The session.
        session: ClientSessionId,
        /// The id.
        packet: PacketId,
        /// The message.
        flight: Flight,
    },
    /// The client has acknowledged the message, which leaves its queue.
    PacketAcknowledged {
        /// The session.
        session: ClientSessionId,
        /// Its id.
        packet: PacketId,
        /// The message.
        flight: Flight,
        /// The id stays in use until `PacketCompleted` (QoS 2); else it is free.
        received: bool,
    },
    /// The packet id is free again.
    PacketCompleted {
        /// The session.
        session: ClientSessionId,
        /// The id.
        packet: PacketId,
    },
    /// The client has sent a QoS 2 message under this id.
    PacketTaken {
        /// The session.
        session: ClientSessionId,
        /// The id.
        packet: PacketId,
    },
    /// The client has released the packet id (PUBREL).
    PacketReleased {
        /// The session.
        session: ClientSessionId,
        /// The id.
        packet: PacketId,
    },
    /// Creates or replaces an XA branch that is prepared or was ended heuristically. Its messages have records of their own.
    Prepared(PreparedRecord),
    /// A message that a prepared branch or a part of a large commit sends when it commits.
    PreparedSend(PreparedSendRecord),
    /// Removes an XA branch or a part of a large commit.
    PreparedEnded(PreparedId),
    /// Creates or replaces a run-time setting.
    Setting(SettingRecord),
    /// Removes a cluster entry, or a run-time setting so that the configured one applies again.
    SettingRemoved(SettingId),
    /// Clears the duplicate ids of the address that has this name now.
    DuplicateIdsCleared(Arc<str>),
    /// The progress of a merge. It replaces that of any earlier merge.
    Merged(MergedRecord),
    /// A note of the storage layer, which alone appends and reads it. It takes no position and is not replicated.
    Synced(Note),
    /// Creates or replaces a cluster entry.
    ClusterEntry(ClusterEntry),
    /// Creates or replaces the binding of another node's queue.
    RemoteBinding(RemoteBindingRecord),
    /// Removes such a binding.
    RemoteBindingRemoved(QueueId),
    /// A part of a large commit or XA branch. It is boxed because of its alignment, which would enlarge every record.
    CommitPart(Box<CommitPartRecord>),
    /// A record about a history.
    #[doc(hidden)]
    History(HistoryRecord),
    /// Replaces what is known of the other ends of mirrors.
    #[doc(hidden)]
    Mirrors(Box<MirrorsRecord>),
    /// The queue of a shared subscription was drained.
    #[doc(hidden)]
    Drained(DrainedRecord),
    /// Sets the owner of an MQTT session or an XA branch.
    #[doc(hidden)]
    Owner(OwnerRecord),
}

impl Record {
    /// The inline body, which ends the payload and need not be copied.
    pub(crate) fn body(&self) -> Option<&Bytes> {
        match self {
            Self::Message(record) | Self::Retained(record) => record.body(),
            Self::Paged(record) => record.message.body(),
            Self::PreparedSend(record) => record.message.body(),
            Self::History(record) => record.body(),
            _ => None,
        }
    }

    /// Appends the payload except its body.
    pub(crate) fn encode_envelope(&self, out: &mut impl Sink) {
        match self {
            Self::Branch(start) => start.encode(out),
            Self::Message(record) | Self::Retained(record) => record.encode_envelope(out),
            Self::Acknowledge { queue, message } => out.u64s([queue.0, message.0]),
            Self::DeliveryCount {
                queue,
                message,
                count,
            } => {
                out.u64(queue.0);
                out.u64(message.0);
                out.u32(*count);
            }
            Self::Scheduled { queue, message, at } => {
                out.u64(queue.0);
                out.u64(message.0);
                out.u64(*at);
            }
            Self::DuplicateId(record) => record.encode(out),
            Self::Address(record) => record.encode(out),
            Self::AddressRemoved(id) => out.u64(id.0),
            Self::Queue(record) => record.encode(out),
            Self::QueueRemoved(id) => out.u64(id.0),
            Self::IdCounter(next) => out.u64(*next),
            Self::Synced(note) => note.encode(out),
            Self::Paged(record) => record.encode_envelope(out),
            Self::Page(record) => record.encode(out),
            Self::PageAcknowledge {
                queue,
                place,
                message,
            } => {
                out.u64(queue.0);
                place.encode(out);
                out.u64(message.0);
            }
            Self::PageMark {
                queue,
                place,
                message,
                mark,
            } => {
                out.u64(queue.0);
                place.encode(out);
                out.u64(message.0);
                out.u32(mark.count);
                out.u64(mark.scheduled);
            }
            Self::PagePurged { queue, page } => {
                out.u64(queue.0);
                out.u64(page.0);
            }
            Self::RetainedRemoved(id) => out.u64(id.0),
            Self::ClientSession(record) => record.encode(out),
            Self::ClientSessionRemoved(id) => out.u64(id.0),
            Self::Subscription(record) => record.encode(out),
            Self::SubscriptionRemoved(id) => out.u64(id.0),
            Self::Prepared(record) => record.encode(out),
            Self::PreparedSend(record) => record.encode_envelope(out),
            Self::PreparedEnded(id) => out.u64(id.0),
            Self::Setting(record) => record.encode(out),
            Self::SettingRemoved(id) => out.u64(id.0),
            Self::DuplicateIdsCleared(address) => out.text(address),
            Self::Merged(record) => record.encode(out),
            Self::ClusterEntry(entry) => entry.encode(out),
            Self::RemoteBinding(record) => record.encode(out),
            Self::RemoteBindingRemoved(id) => out.u64(id.0),
            Self::CommitPart(record) => record.encode(out),
            Self::History(record) => record.encode_envelope(out),
            Self::Mirrors(record) => record.encode(out),
            Self::Drained(record) => record.encode(out),
            Self::Owner(record) => record.encode(out),
            Self::ClientSessionLeft {
                session,
                at,
                expiry,
                will,
            } => {
                out.u64(session.0);
                out.u64(*at);
                out.u32(expiry.0);
                out.u8(u8::from(*will));
            }
            Self::PacketSent { .. }
            | Self::PacketAcknowledged { .. }
            | Self::PacketCompleted { .. }
            | Self::PacketTaken { .. }
            | Self::PacketReleased { .. } => self.encode_packet(out),
        }
    }

    /// Reads a payload of any level as a record of the highest; `None` if it is malformed or of no known kind. Never keeps a
    /// slice of `payload`.
    pub(crate) fn decode(kind: u8, payload: &[u8], near: &mut LastAddress) -> Option<Self> {
        Self::decode_as_written(kind, payload, near).and_then(level_2::read)
    }

    fn decode_as_written(kind: u8, payload: &[u8], near: &mut LastAddress) -> Option<Self> {
        let mut from = Reader(payload);
        Some(match kind {
            kind::BRANCH => Self::Branch(BranchStart::decode(from)?),
            kind::MESSAGE => Self::Message(MessageRecord::decode(from, near)?),
            kind::DUPLICATE_ID => Self::DuplicateId(DuplicateIdRecord::decode(from)?),
            kind::ADDRESS => Self::Address(AddressRecord::decode(from)?),
            kind::QUEUE => Self::Queue(QueueRecord::decode(from)?),
            kind::PAGED => Self::Paged(PagedRecord::decode(from, near)?),
            kind::PAGE => Self::Page(PageRecord::decode(from)?),
            kind::RETAINED => Self::Retained(
                MessageRecord::decode(from, near).filter(|record| record.routes.is_empty())?,
            ),
            kind::CLIENT_SESSION => Self::ClientSession(ClientSessionRecord::decode(from, near)?),
            kind::SUBSCRIPTION => Self::Subscription(SubscriptionRecord::decode(from)?),
            kind::PACKET_SENT..=kind::PACKET_RELEASED => return Self::decode_packet(kind, from),
            kind::PREPARED => Self::Prepared(PreparedRecord::decode(from)?),
            kind::PREPARED_SEND => Self::PreparedSend(PreparedSendRecord::decode(from, near)?),
            kind::SETTING => Self::Setting(SettingRecord::decode(from)?),
            kind::MERGED => Self::Merged(MergedRecord::decode(from)?),
            kind::CLUSTER_ENTRY => Self::ClusterEntry(ClusterEntry::decode(from)?),
            kind::REMOTE_BINDING => Self::RemoteBinding(RemoteBindingRecord::decode(from)?),
            kind::COMMIT_PART => Self::CommitPart(Box::new(CommitPartRecord::decode(from)?)),
            kind::HISTORY..=kind::HISTORY_REWRITTEN | kind::OFFSET_OWNER => {
                Self::History(HistoryRecord::decode(kind, from, near)?)
            }
            kind::MIRRORS => Self::Mirrors(Box::new(MirrorsRecord::decode(from)?)),
            kind::DRAINED => Self::Drained(DrainedRecord::decode(from)?),
            kind::OWNER => Self::Owner(OwnerRecord::decode(from)?),
            kind::PEER_SITE => Self::ClusterEntry(ClusterEntry::decode_peer_site(from)?),
            kind::TOMBSTONE => Self::ClusterEntry(ClusterEntry::decode_tombstone(from)?),
            kind::MIRROR_COPY => Self::ClusterEntry(CopyRow::decode_entry(from)?),

            kind::SUBSCRIPTION_MARK => Self::ClusterEntry(SubscriptionMark::decode_entry(from)?),
            kind::STAND_IN => Self::ClusterEntry(ClusterEntry::decode_queue(from, Row::StandIn)?),
            kind::MIRROR_TRANSACTION => {
                Self::ClusterEntry(ClusterEntry::decode_queue(from, Row::MirrorTransaction)?)
            }
            kind::INCARNATION => Self::ClusterEntry(ClusterEntry::decode_incarnation(from)?),
            kind::LINKED_QUEUE => {
                Self::ClusterEntry(ClusterEntry::decode_queue(from, Row::LinkedQueue)?)
            }
            kind::RANK_CLOCK => Self::ClusterEntry(ClusterEntry::decode_rank_clock(from)?),
            kind::SET_SIZE => Self::ClusterEntry(ClusterEntry::decode_set_size(from)?),
            kind::REPLACED_VALUE => Self::ClusterEntry(ClusterEntry::decode_replaced_value(from)?),
            kind::RECEIVED_SEND => {
                Self::ClusterEntry(received_send::ReceivedSend::decode_entry(from)?)
            }

            kind::PRESERVED_COUNT => {
                Self::ClusterEntry(ClusterEntry::decode_preserved_count(from)?)
            }
            kind::DUPLICATE_IDS_CLEARED => {
                let address = from.shared_text()?;
                from.end()?;
                Self::DuplicateIdsCleared(address)
            }
            _ => return Self::decode_numbers(kind, from),
        })
    }

    fn decode_numbers(kind: u8, mut from: Reader<'_>) -> Option<Self> {
        let first = from.u64()?;
        let record = match kind {
            kind::ACKNOWLEDGE => Self::Acknowledge {
                queue: QueueId(first),
                message: MessageId(from.u64()?),
            },
            kind::DELIVERY_COUNT => Self::DeliveryCount {
                queue: QueueId(first),
                message: MessageId(from.u64()?),
                count: from.u32()?,
            },
            kind::SCHEDULED => Self::Scheduled {
                queue: QueueId(first),
                message: MessageId(from.u64()?),
                at: from.u64()?,
            },
            kind::ADDRESS_REMOVED => Self::AddressRemoved(AddressId(first)),
            kind::QUEUE_REMOVED => Self::QueueRemoved(QueueId(first)),
            kind::ID_COUNTER => Self::IdCounter(first),
            kind::SYNCED => Self::Synced(Note::decode(first, &mut from)?),
            kind::PAGE_ACKNOWLEDGE => Self::PageAcknowledge {
                queue: QueueId(first),
                place: PagePlace::decode(&mut from)?,
                message: MessageId(from.u64()?),
            },
            kind::PAGE_MARK => Self::PageMark {
                queue: QueueId(first),
                place: PagePlace::decode(&mut from)?,
                message: MessageId(from.u64()?),
                mark: Mark {
                    count: from.u32()?,
                    scheduled: from.u64()?,
                },
            },
            kind::PAGE_PURGED => Self::PagePurged {
                queue: QueueId(first),
                page: PageId(from.u64()?),
            },
            kind::RETAINED_REMOVED => Self::RetainedRemoved(MessageId(first)),
            kind::CLIENT_SESSION_REMOVED => Self::ClientSessionRemoved(ClientSessionId(first)),
            kind::CLIENT_SESSION_LEFT => Self::ClientSessionLeft {
                session: ClientSessionId(first),
                at: from.u64()?,
                expiry: SessionExpiry(from.u32()?),
                will: from.bits(1)? != 0,
            },
            kind::SUBSCRIPTION_REMOVED => Self::SubscriptionRemoved(SubscriptionId(first)),
            kind::PREPARED_ENDED => Self::PreparedEnded(PreparedId(first)),
            kind::SETTING_REMOVED => Self::SettingRemoved(SettingId(first)),
            kind::REMOTE_BINDING_REMOVED => Self::RemoteBindingRemoved(QueueId(first)),
            _ => return None,
        };
        from.end()?;
        Some(record)
    }
}
