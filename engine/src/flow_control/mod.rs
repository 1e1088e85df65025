// SPDX-License-Identifier: Apache-2.0
//! Producer flow control: blocks, refuses or drops when an address or the disk is full (manual, chapters Flow Control and Paging).

pub(crate) mod address_full;
mod disk_budget;
mod disk_full;
mod disk_headroom;
mod no_replica;
pub(crate) mod producer_credit;

use std::sync::Arc;

use hind_model::id::AddressId;
use hind_model::ordered::{OrderedMap, OrderedSet};

use crate::notice::RateLimitedCondition;
use crate::store::Store;
use disk_budget::DiskBudget;
use disk_full::FullDisk;
use producer_credit::CreditRequests;

pub use disk_budget::DiskSpace;
pub(crate) use no_replica::refusal_without_replica;

/// Which limits are reached, and which producers wait for them.
#[derive(Debug, Default)]
pub(crate) struct FlowControl {
    disk_full: Option<FullDisk>,
    disk_budget: DiskBudget,
    /// Full addresses for which a producer waits.
    blocking: OrderedMap<AddressId, Arc<str>>,
    /// Those of them that wait for the global limits. The others are watched for a change.
    behind_global: OrderedSet<AddressId>,
    /// Below this [`Store::global_level`] they are examined again, because the reserve may have capacity for one.
    review_below: u64,
    /// A producer has been blocked by [`Block::NoReplica`](hind_model::event::Block::NoReplica).
    awaits_replica: bool,
    credit_requests: CreditRequests,
    /// Limits the rate of log lines about `global-max-size`.
    global_limit: RateLimitedCondition,
}

impl FlowControl {
    /// Whether a full address for which a producer waits may have capacity again.
    #[inline]
    pub(crate) fn may_unblock(&self, store: &Store) -> bool {
        store.addresses().has_changed() || self.may_have_global_capacity(store)
    }

    #[inline]
    fn may_have_global_capacity(&self, store: &Store) -> bool {
        !self.behind_global.is_empty()
            && (!store.is_globally_full() || store.global_level() < self.review_below)
    }

    /// A new consumer may entitle a blocked address to the reserve beyond the global limits.
    pub(crate) fn note_new_consumer(&mut self) {
        self.review_below = u64::MAX;
    }
}
