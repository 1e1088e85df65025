// SPDX-License-Identifier: Apache-2.0
//! Why a message leaves a queue for good.

/// Why a message leaves a queue for good. [`Queue::count_fate`](crate::queue::Queue::count_fate) counts each, so the messages
/// that a queue was given equal those that it has plus their fates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Fate {
    /// A consumer has accepted it.
    Acknowledged,
    /// The broker has moved it towards another node.
    Forwarded,
    /// An operator has moved or retried it.
    Moved,
    /// An operator has removed it by its id, or as a duplicate in a move.
    Deleted,
    /// An operator has purged its queue, or removed it by a filter.
    Removed,
    /// Its `purge-on-no-consumers` queue has lost the last consumer.
    Purged,
    /// Its queue was deleted. The address counts this fate.
    QueueDeleted,
    Expired,
    DeadLettered(DeadReason),
    /// A newer message has taken its place on a last-value or ring queue.
    Replaced,
    /// A copy with another priority has taken its place.
    Reprioritised,
    /// Its page or its large body cannot be read.
    Damaged,
    /// The message has left the queue of a mirror's source, which has counted it there.
    Mirrored(Counter),
    /// The other broker of the pair has finished with it during a split brain.
    Merged,
}

/// Why a message was dead-lettered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum DeadReason {
    /// `max-delivery-attempts`.
    Attempts,
    /// Its consumer rejected it.
    Rejected,
    /// The message had no queue.
    Unroutable,
    /// A management operation.
    Operator,
}

impl DeadReason {
    /// The value of [`DEAD_REASON`](hind_model::message::properties::DEAD_REASON).
    pub fn word(self) -> &'static str {
        match self {
            Self::Attempts => "attempts",
            Self::Rejected => "rejected",
            Self::Unroutable => "unroutable",
            Self::Operator => "operator",
        }
    }
}

/// Artemis's counters of the messages that have left a queue.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Counter {
    Acknowledged,
    Expired,
    Killed,
    Replaced,
}

impl Fate {
    /// The counter that Artemis raises for it.
    pub const fn counter(self) -> Counter {
        match self {
            Self::Acknowledged | Self::Forwarded | Self::Moved | Self::Deleted | Self::Merged => {
                Counter::Acknowledged
            }
            Self::Removed
            | Self::Purged
            | Self::QueueDeleted
            | Self::DeadLettered(_)
            | Self::Damaged => Counter::Killed,
            Self::Expired => Counter::Expired,
            Self::Replaced | Self::Reprioritised => Counter::Replaced,
            Self::Mirrored(counter) => counter,
        }
    }
}
