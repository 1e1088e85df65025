// SPDX-License-Identifier: Apache-2.0
//! The number of a record's kind in its head, and the format level that has added it.

use super::Record;
use crate::journal::Level;

pub const BRANCH: u8 = 1;
pub const MESSAGE: u8 = 2;
pub const ACKNOWLEDGE: u8 = 3;
pub const DELIVERY_COUNT: u8 = 4;
pub const SCHEDULED: u8 = 5;
pub const DUPLICATE_ID: u8 = 6;
pub const ADDRESS: u8 = 7;
pub const ADDRESS_REMOVED: u8 = 8;
pub const QUEUE: u8 = 9;
pub const QUEUE_REMOVED: u8 = 10;
pub const ID_COUNTER: u8 = 11;
pub const SYNCED: u8 = 12;
pub const PAGED: u8 = 13;
pub const PAGE: u8 = 14;
pub const PAGE_ACKNOWLEDGE: u8 = 15;
pub const PAGE_MARK: u8 = 16;
pub const PAGE_PURGED: u8 = 17;
pub const RETAINED: u8 = 18;
pub const RETAINED_REMOVED: u8 = 19;
pub const CLIENT_SESSION: u8 = 20;
pub const CLIENT_SESSION_REMOVED: u8 = 21;
pub const CLIENT_SESSION_LEFT: u8 = 22;
pub const SUBSCRIPTION: u8 = 23;
pub const SUBSCRIPTION_REMOVED: u8 = 24;
pub const PACKET_SENT: u8 = 25;
pub const PACKET_ACKNOWLEDGED: u8 = 26;
pub const PACKET_COMPLETED: u8 = 27;
pub const PACKET_TAKEN: u8 = 28;
pub const PACKET_RELEASED: u8 = 29;
pub const PREPARED: u8 = 30;
pub const PREPARED_SEND: u8 = 31;
pub const PREPARED_ENDED: u8 = 32;
pub const SETTING: u8 = 33;
pub const SETTING_REMOVED: u8 = 34;
pub const DUPLICATE_IDS_CLEARED: u8 = 35;
pub const MERGED: u8 = 36;
pub const CLUSTER_ENTRY: u8 = 37;
pub const REMOTE_BINDING: u8 = 38;
pub const REMOTE_BINDING_REMOVED: u8 = 39;
pub const COMMIT_PART: u8 = 40;
pub const HISTORY: u8 = 41;
pub const HISTORY_ENTRY: u8 = 42;
pub const HISTORY_PAGE: u8 = 43;
pub const STORED_OFFSET: u8 = 44;
pub const HISTORY_REMOVED: u8 = 45;
pub const HISTORY_REWRITTEN: u8 = 46;
pub const MIRRORS: u8 = 47;
pub const OFFSET_OWNER: u8 = 48;
pub const DRAINED: u8 = 49;
pub const OWNER: u8 = 50;
pub const PRESERVED_COUNT: u8 = 51;
pub const STAND_IN: u8 = 52;
pub const PEER_SITE: u8 = 53;
pub const TOMBSTONE: u8 = 54;
pub const MIRROR_COPY: u8 = 55;
pub const MIRROR_TRANSACTION: u8 = 56;
pub const RANK_CLOCK: u8 = 57;
pub const REPLACED_VALUE: u8 = 58;
pub const RECEIVED_SEND: u8 = 59;
pub const INCARNATION: u8 = 60;
pub const LINKED_QUEUE: u8 = 61;
pub const SUBSCRIPTION_MARK: u8 = 62;
pub const SET_SIZE: u8 = 63;
/// The highest kind of this build.
pub const LAST: u8 = SET_SIZE;

/// The lowest level that reads a kind. Kinds are numbered in the order in which they were added.
pub fn level(kind: u8) -> Level {
    match kind {
        ..=MERGED => Level::FIRST,
        CLUSTER_ENTRY..=HISTORY_REMOVED => Level::THIRD,
        HISTORY_REWRITTEN..=DRAINED => Level::FOURTH,
        OWNER..=SUBSCRIPTION_MARK => Level::FIFTH,
        _ => Level::SIXTH,
    }
}

impl Record {
    /// The number of its kind in the log.
    pub(crate) fn kind(&self) -> u8 {
        match self {
            Self::Branch(_) => BRANCH,
            Self::Message(_) => MESSAGE,
            Self::Acknowledge { .. } => ACKNOWLEDGE,
            Self::DeliveryCount { .. } => DELIVERY_COUNT,
            Self::Scheduled { .. } => SCHEDULED,
            Self::DuplicateId(_) => DUPLICATE_ID,
            Self::Address(_) => ADDRESS,
            Self::AddressRemoved(_) => ADDRESS_REMOVED,
            Self::Queue(_) => QUEUE,
            Self::QueueRemoved(_) => QUEUE_REMOVED,
            Self::IdCounter(_) => ID_COUNTER,
            Self::Synced(_) => SYNCED,
            Self::Paged(_) => PAGED,
            Self::Page(_) => PAGE,
            Self::PageAcknowledge { .. } => PAGE_ACKNOWLEDGE,
            Self::PageMark { .. } => PAGE_MARK,
            Self::PagePurged { .. } => PAGE_PURGED,
            Self::Retained(_) => RETAINED,
            Self::RetainedRemoved(_) => RETAINED_REMOVED,
            Self::ClientSession(_) => CLIENT_SESSION,
            Self::ClientSessionRemoved(_) => CLIENT_SESSION_REMOVED,
            Self::ClientSessionLeft { .. } => CLIENT_SESSION_LEFT,
            Self::Subscription(_) => SUBSCRIPTION,
            Self::SubscriptionRemoved(_) => SUBSCRIPTION_REMOVED,
            Self::PacketSent { .. } => PACKET_SENT,
            Self::PacketAcknowledged { .. } => PACKET_ACKNOWLEDGED,
            Self::PacketCompleted { .. } => PACKET_COMPLETED,
            Self::PacketTaken { .. } => PACKET_TAKEN,
            Self::PacketReleased { .. } => PACKET_RELEASED,
            Self::Prepared(_) => PREPARED,
            Self::PreparedSend(_) => PREPARED_SEND,
            Self::PreparedEnded(_) => PREPARED_ENDED,
            Self::Setting(_) => SETTING,
            Self::SettingRemoved(_) => SETTING_REMOVED,
            Self::DuplicateIdsCleared(_) => DUPLICATE_IDS_CLEARED,
            Self::Merged(_) => MERGED,
            Self::ClusterEntry(entry) => entry.kind(),
            Self::RemoteBinding(_) => REMOTE_BINDING,
            Self::RemoteBindingRemoved(_) => REMOTE_BINDING_REMOVED,
            Self::CommitPart(_) => COMMIT_PART,
            Self::History(record) => record.kind(),
            Self::Mirrors(_) => MIRRORS,
            Self::Drained(_) => DRAINED,
            Self::Owner(_) => OWNER,
        }
    }
}
