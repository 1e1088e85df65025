// SPDX-License-Identifier: Apache-2.0
//! The keys by which records stay live.

use hind_model::id::{
    AddressId, ClientSessionId, MessageId, PageId, PreparedId, QueueId, SettingId, SubscriptionId,
};

use super::{HistoryId, Record};

/// The identity of a record that stays live until it is replaced or ended. A record without a key is never live.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Key {
    /// The start of the current epoch.
    Branch,
    /// A message that is still on a durable queue.
    Message(MessageId),
    /// An entry of a duplicate-id cache, by its sequence.
    DuplicateId(u64),
    /// An address.
    Address(AddressId),
    /// A queue.
    Queue(QueueId),
    /// The id counter.
    IdCounter,
    /// A sealed page.
    Page(PageId),
    /// The messages of an unsealed page. They are rewritten only all at once.
    OpenPage(PageId),
    /// A retained message.
    Retained(MessageId),
    /// A client session.
    ClientSession(ClientSessionId),
    /// A subscription of a client session.
    Subscription(SubscriptionId),
    /// An XA branch that is prepared or was ended heuristically, or a part of a large commit.
    Prepared(PreparedId),
    /// A message of a prepared branch.
    PreparedSend(MessageId),
    /// A setting that an operator has created, a cluster entry, a drained queue, or the record of mirrors.
    Setting(SettingId),
    /// The progress of the last merge.
    Merged,
    /// The binding of another node's queue.
    RemoteBinding(QueueId),
    /// A history, or the stored offset of one of its consumers.
    #[doc(hidden)]
    History(HistoryId),
    /// The owner of the MQTT session or the XA branch with this id.
    #[doc(hidden)]
    Owner(u64),
}

impl Record {
    /// The key under which the record stays live, if it does.
    pub fn key(&self) -> Option<Key> {
        match self {
            Self::Branch(_) => Some(Key::Branch),
            Self::Message(record) => Some(Key::Message(record.message.id)),
            Self::DuplicateId(record) => Some(Key::DuplicateId(record.sequence)),
            Self::Address(record) => Some(Key::Address(record.id)),
            Self::Queue(record) => Some(Key::Queue(record.id)),
            Self::IdCounter(_) => Some(Key::IdCounter),
            Self::Page(record) => Some(Key::Page(record.id)),
            Self::Paged(record) => Some(Key::OpenPage(record.place.page)),
            Self::Retained(record) => Some(Key::Retained(record.message.id)),
            Self::ClientSession(record) => Some(Key::ClientSession(record.id)),
            Self::Subscription(record) => Some(Key::Subscription(record.id)),
            Self::Prepared(record) => Some(Key::Prepared(record.id)),
            Self::PreparedSend(record) => Some(Key::PreparedSend(record.message.message.id)),
            Self::Setting(record) => Some(Key::Setting(record.id)),
            Self::Merged(_) => Some(Key::Merged),
            Self::ClusterEntry(entry) => Some(Key::Setting(entry.id)),
            Self::Mirrors(record) => Some(Key::Setting(record.id)),
            Self::Drained(record) => Some(Key::Setting(record.id)),
            Self::RemoteBinding(record) => Some(Key::RemoteBinding(record.id)),
            Self::CommitPart(record) => Some(Key::Prepared(record.id)),
            Self::History(record) => record.key(),
            Self::Owner(record) => Some(Key::Owner(record.of)),
            Self::Acknowledge { .. }
            | Self::DeliveryCount { .. }
            | Self::Scheduled { .. }
            | Self::AddressRemoved(_)
            | Self::QueueRemoved(_)
            | Self::PageAcknowledge { .. }
            | Self::PageMark { .. }
            | Self::PagePurged { .. }
            | Self::RetainedRemoved(_)
            | Self::ClientSessionRemoved(_)
            | Self::ClientSessionLeft { .. }
            | Self::SubscriptionRemoved(_)
            | Self::PacketSent { .. }
            | Self::PacketAcknowledged { .. }
            | Self::PacketCompleted { .. }
            | Self::PacketTaken { .. }
            | Self::PacketReleased { .. }
            | Self::PreparedEnded(_)
            | Self::SettingRemoved(_)
            | Self::DuplicateIdsCleared(_)
            | Self::RemoteBindingRemoved(_)
            | Self::Synced(_) => None,
        }
    }
}
