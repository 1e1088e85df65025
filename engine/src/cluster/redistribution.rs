// SPDX-License-Identifier: Apache-2.0
//! The queues whose redistribution is about to start, to change or to continue.

use hind_model::id::QueueId;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use super::Cluster;
use super::member::MemberId;

/// The schedule of redistribution. The progress of each queue is in its [redistributor](crate::queue::redistributor).
///
/// *Invariant*: `due` and `by_time` hold the same pairs.
#[derive(Debug, Default)]
pub(crate) struct Redistribution {
    /// Queues whose local or remote consumers have changed.
    pub changed: OrderedSet<QueueId>,
    /// The queues after this one are still to be checked against changed settings.
    pub scan: Option<QueueId>,
    /// Queues that wait for capacity on a member's store-and-forward queue.
    pub stalled: OrderedMap<MemberId, Stall>,
    /// This node scales down. A message that it has sent to its target must not move to another node as well.
    pub is_suspended: bool,
    /// When `redistribution-delay` ends for each queue that waits for it.
    due: OrderedMap<QueueId, Instant>,
    by_time: OrderedSet<(Instant, QueueId)>,
}

/// The queues that wait for one member.
#[derive(Debug)]
pub(crate) struct Stall {
    pub queues: OrderedSet<QueueId>,
    /// When they begin to pass over its messages, for the sake of other members; `None`: they do.
    pub until: Option<Instant>,
}

impl Redistribution {
    /// When the first delay or wait ends.
    pub fn deadline(&self) -> Option<Instant> {
        let stalls = self.stalled.values().filter_map(|it| it.until);
        stalls.chain(self.by_time.first().map(|(at, _)| *at)).min()
    }

    /// Marks the queues as changed whose wait for a member has lasted too long.
    pub fn end_waits(&mut self, now: Instant) {
        for stall in self.stalled.values_mut() {
            if stall.until.take_if(|at| *at <= now).is_some() {
                self.changed.extend(&stall.queues);
            }
        }
    }

    /// Whether a queue is to pass over the messages for a member. It is then reviewed when that has capacity again.
    pub fn passes_over(&mut self, queue: QueueId, member: MemberId) -> bool {
        let stall = self.stalled.get_mut(&member);
        let stall = stall.filter(|it| it.until.is_none());
        stall.map(|it| it.queues.insert(queue)).is_some()
    }

    /// Whether a queue's delay is running.
    pub fn is_delayed(&self, queue: QueueId) -> bool {
        self.due.contains_key(&queue)
    }

    /// When a queue's delay ends, if it is running.
    pub fn delay_end(&self, queue: QueueId) -> Option<Instant> {
        self.due.get(&queue).copied()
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

impl Cluster {
    /// Notes that a local queue or one of its consumers was created, or that a consumer `has_closed`, which restarts the delay.
    pub(crate) fn note_local_change(&mut self, queue: QueueId, has_closed: bool) {
        if self.bindings.is_empty() {
            return;
        }
        let redistribution = &mut self.redistribution;
        redistribution.changed.insert(queue);
        if has_closed {
            redistribution.cancel_delay(queue);
        }
    }
}
