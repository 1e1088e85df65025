// SPDX-License-Identifier: Apache-2.0
//! The queues whose redistribution is about to start, to change or to continue.

use std::collections::{BTreeMap, BTreeSet};

use hind_model::id::QueueId;
use hind_model::time::Instant;

use super::member::MemberId;

/// The schedule of redistribution. The progress of each queue is in its [redistributor](crate::queue::redistributor).
///
/// *Invariant*: `due` and `by_time` hold the same pairs.
#[derive(Debug, Default)]
pub(crate) struct Redistribution {
    /// Queues whose local or remote consumers have changed.
    pub changed: BTreeSet<QueueId>,
    /// The queues after this one are still to be checked against changed settings.
    pub scan: Option<QueueId>,
    /// Queues that wait for capacity on a member's store-and-forward queue.
    pub stalled: BTreeMap<MemberId, BTreeSet<QueueId>>,
    /// This node scales down. A message that it has sent to its target must not move to another node as well.
    pub is_suspended: bool,
    /// When `redistribution-delay` ends for each queue that waits for it.
    due: BTreeMap<QueueId, Instant>,
    by_time: BTreeSet<(Instant, QueueId)>,
}

impl Redistribution {
    /// When the first delay ends.
    pub fn deadline(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Starts a queue's delay unless it is running, and returns its end.
    pub fn begin_delay(&mut self, queue: QueueId, until: Instant) -> Instant {
        let until = *self.due.entry(queue).or_insert(until);
        self.by_time.insert((until, queue));
        until
    }

    pub fn cancel_delay(&mut self, queue: QueueId) {
        if let Some(at) = self.due.remove(&queue) {
            self.by_time.remove(&(at, queue));
        }
    }

    /// A queue whose delay has ended.
    pub fn first_due(&self, now: Instant) -> Option<QueueId> {
        let first = self.by_time.first().filter(|(at, _)| *at <= now);
        first.map(|(_, queue)| *queue)
    }
}
