// SPDX-License-Identifier: Apache-2.0
//! The types of the payloads in both journals, except the [settings](crate::settings::is_setting).

pub const QUEUE: u8 = 21;
pub const QUEUE_STATUS: u8 = 22;
pub const ID_COUNTER: u8 = 24;
pub const LARGE_MESSAGE_PENDING: u8 = 29;
pub const LARGE_MESSAGE: u8 = 30;
pub const LEGACY_MESSAGE: u8 = 31;
pub const REFERENCE: u8 = 32;
pub const ACKNOWLEDGE: u8 = 33;
pub const DELIVERY_COUNT: u8 = 34;
pub const PAGE_TRANSACTION: u8 = 35;
pub const SCHEDULED: u8 = 36;
pub const DUPLICATE_ID: u8 = 37;
pub const HEURISTIC: u8 = 38;
pub const PAGE_ACKNOWLEDGE: u8 = 39;
pub const PAGE_COUNTER: u8 = 40;
pub const PAGE_COUNTER_INCREMENT: u8 = 41;
pub const PAGE_COMPLETE: u8 = 42;
pub const PAGE_COUNTER_PENDING: u8 = 43;
pub const ADDRESS: u8 = 44;
pub const MESSAGE: u8 = 45;
pub const ADDRESS_STATUS: u8 = 46;
pub const ACK_RETRY: u8 = 53;

/// Whether the payload is a message.
pub fn is_message(kind: u8) -> bool {
    matches!(kind, MESSAGE | LARGE_MESSAGE | LEGACY_MESSAGE)
}

/// Whether the record only helps Artemis to count paged messages or to delete files, which Hind derives from the data.
pub fn is_bookkeeping(kind: u8) -> bool {
    matches!(
        kind,
        LARGE_MESSAGE_PENDING | PAGE_COUNTER | PAGE_COUNTER_INCREMENT | PAGE_COUNTER_PENDING
    )
}
