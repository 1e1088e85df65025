// SPDX-License-Identifier: Apache-2.0
//! Keeps the queue of a shared subscription after its last local member, until the members on other nodes have its messages.

use std::collections::VecDeque;
use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::time::{Instant, Now};

use super::Cluster;
use super::destination::Destination;
use super::precedence::retired;
use crate::queue::Queue;
use crate::state::State;
use crate::store::Store;
use crate::store::facts::Fact;

/// How often a draining queue is checked. It lasts at least this long, for the messages that other nodes have forwarded to it.
const CHECK_PERIOD: Duration = Duration::from_secs(2);
/// How many drained queues are remembered, for the forwards that arrive later still.
const DRAINED_MAX: usize = 10_000;

/// The draining queues. Their precedence is below that of their namesakes, so they get no new messages, and two of them never
/// pass a message back and forth.
#[derive(Debug, Default)]
pub(crate) struct Draining {
    queues: OrderedMap<QueueId, Drain>,
    /// In order of time. An entry whose time is not its queue's is outdated.
    checks: VecDeque<(Instant, QueueId)>,
    /// The queues that were deleted while their subscriptions continued elsewhere.
    drained: OrderedMap<QueueId, Destination>,
    /// Their ids, in the order of deletion.
    drained_order: VecDeque<QueueId>,
}

#[derive(Clone, Copy, Debug)]
struct Drain {
    precedence: i64,
    check: Instant,
}

impl Draining {
    /// The precedence of a queue, if it is draining.
    #[inline]
    pub fn precedence(&self, queue: QueueId) -> Option<i64> {
        Some(self.queues.get(&queue)?.precedence)
    }

    /// When [`Cluster::next_drained`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.checks.front().map(|(at, _)| *at)
    }

    fn remember(&mut self, queue: &Queue) {
        if self.drained_order.len() == DRAINED_MAX
            && let Some(oldest) = self.drained_order.pop_front()
        {
            self.drained.remove(&oldest);
        }
        let subscription = Destination {
            queue: queue.name().clone(),
            address: queue.address_name().clone(),
            routing: queue.routing(),
            is_volatile: queue.is_temporary(),
        };
        self.drained.insert(queue.id(), subscription);
        self.drained_order.push_back(queue.id());
    }

    fn schedule(&mut self, queue: QueueId, precedence: i64, now: Instant) {
        let check = now.after(CHECK_PERIOD);
        self.queues.insert(queue, Drain { precedence, check });
        self.checks.push_back((check, queue));
    }
}

impl Cluster {
    /// Begins to drain a queue whose subscription has no local member left. Returns false if no other node can take its messages.
    pub(crate) fn begin_drain(&mut self, store: &mut Store, id: QueueId, now: Now) -> bool {
        let precedence = retired(now.wall);
        let is_continued = self.is_continued_elsewhere(store.state(), id, precedence);
        if is_continued {
            self.draining.schedule(id, precedence, now.monotonic);
            store.note(Fact::QueueChanged(id));
        }
        is_continued
    }

    /// Makes a draining queue an ordinary one again, because its subscription has a new local member.
    pub(crate) fn cancel_drain(&mut self, store: &mut Store, id: QueueId) {
        if self.draining.queues.remove(&id).is_none() {
            return;
        }
        let name = store.queue(id).map(|it| it.name());
        if name.is_some_and(|it| store.client_sessions().sharing(it) == 0)
            && let Some(queue) = store.queue_mut(id)
        {
            queue.end_with_last_consumer();
        }
        store.note(Fact::QueueChanged(id));
    }

    /// Runs the checks that are due, and returns the next queue that is to be deleted: it is empty, or its subscription has ended
    /// everywhere.
    pub(crate) fn next_drained(&mut self, store: &mut Store, now: Instant) -> Option<QueueId> {
        while !store.is_exhausted() {
            let (at, id) = self.draining.checks.pop_front_if(|it| it.0 <= now)?;
            store.spend(2);
            let Some(&drain) = self.draining.queues.get(&id).filter(|it| it.check == at) else {
                continue;
            };
            let state = store.state();
            let is_continued = self.is_continued_elsewhere(state, id, drain.precedence);
            if (state.queues().get(id))
                .is_some_and(|it| state.client_sessions().sharing(it.name()) > 0)
            {
                self.cancel_drain(store, id);
            } else if state.message_count(id) > 0 && is_continued {
                self.draining.schedule(id, drain.precedence, now);
                self.note_local_change(id, false);
            } else {
                self.draining.queues.remove(&id);
                if let Some(queue) = state.queues().get(id).filter(|_| is_continued) {
                    self.draining.remember(queue);
                }
                return Some(id);
            }
        }
        None
    }

    /// The local queue or remote binding that takes a message for a queue that was drained and deleted.
    pub(crate) fn substitute_for_drained(
        &self,
        state: &State,
        id: QueueId,
        message: &Message,
    ) -> Option<QueueId> {
        self.substitute(state, self.draining.drained.get(&id)?, message)
    }

    /// Whether the queue is a shared subscription that a node has with a higher precedence.
    fn is_continued_elsewhere(&self, state: &State, id: QueueId, precedence: i64) -> bool {
        let queue = state
            .queues()
            .get(id)
            .filter(|it| it.is_shared_subscription());
        let namesakes = queue.and_then(|it| self.bindings.namesakes(it.address_name(), it.name()));
        let mut bindings = namesakes.into_iter().flat_map(|it| self.bindings.of(it));
        bindings.any(|binding| {
            let member = self.member_of(binding);
            binding.announced.precedence > precedence
                && member.is_some_and(|it| it.takes_redistributed() && !it.is_forgotten)
        })
    }
}
