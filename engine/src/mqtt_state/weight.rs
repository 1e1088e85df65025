// SPDX-License-Identifier: Apache-2.0
//! Memory estimates for the limit on persistent sessions. Without it, clients that never reconnect under the same id
//! would fill the memory.

use crate::journal::record::{ClientSessionRecord, SubscriptionRecord};

/// The estimated size of a session, in bytes.
pub(super) fn of_session(record: &ClientSessionRecord) -> u64 {
    const SESSION: u64 = 512;
    let will = record.will.as_ref();
    let will = will.map_or(0, |will| will.will.message.size());
    SESSION + record.client_id.len() as u64 + will
}

/// The estimated size of a subscription with its queue and address, in bytes.
pub(super) fn of_subscription(record: &SubscriptionRecord) -> u64 {
    const SUBSCRIPTION: u64 = 1_536;
    let names = record.subscription.filter.len() + record.queue.len();
    SUBSCRIPTION + 2 * names as u64
}
