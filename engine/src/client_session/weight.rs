// SPDX-License-Identifier: Apache-2.0
//! What the sessions take that clients leave behind, so that there is an end to them: without one, clients that never come
//! back under the same id fill the memory.

use crate::storage::record::{ClientSessionRecord, SubscriptionRecord};

/// About what a session takes, in bytes.
pub(super) fn of_session(record: &ClientSessionRecord) -> u64 {
    const SESSION: u64 = 1024;
    let will = record.will.as_ref();
    let will = will.map_or(0, |will| will.will.message.size());
    SESSION + record.client_id.len() as u64 + will
}

/// About what a subscription takes with its queue and address, in bytes.
pub(super) fn of_subscription(record: &SubscriptionRecord) -> u64 {
    const SUBSCRIPTION: u64 = 4096;
    let names = record.subscription.filter.len() + record.queue.len();
    SUBSCRIPTION + 2 * names as u64
}
