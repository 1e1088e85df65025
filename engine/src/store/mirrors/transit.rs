// SPDX-License-Identifier: Apache-2.0
//! The producers that wait, for the sake of a synchronous mirror, until another node has their message.
//!
//! This node's target gets no event for a queue of another node. That node confirms the message when its own target has it.

use std::time::Duration;

use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::time::Instant;

use crate::keys::QueuedMessage;
use crate::store::state::State;
use hind_model::ordered::{OrderedMap, OrderedSet};

/// The awaited messages on store-and-forward queues.
#[derive(Debug, Default)]
pub(crate) struct InTransit {
    awaited: OrderedMap<(QueueId, MessageId), (ConnectionId, Instant)>,
    /// The connections whose wait has ended, once for each message.
    released: Vec<ConnectionId>,
    /// The queues for which a wait has timed out. No producer waits for them until they are empty.
    late: OrderedSet<QueueId>,
}

impl InTransit {
    pub fn is_empty(&self) -> bool {
        self.awaited.is_empty() && self.released.is_empty()
    }

    /// Notes that a producer waits for a message. Returns false if it need not.
    pub fn add(
        &mut self,
        message: (QueueId, MessageId),
        producer: ConnectionId,
        now: Instant,
    ) -> bool {
        !self.late.contains(&message.0) && self.awaited.insert(message, (producer, now)).is_none()
    }

    /// A message leaves its queue.
    pub(in crate::store) fn depart(&mut self, message: (QueueId, MessageId)) {
        self.released
            .extend(self.awaited.remove(&message).map(|it| it.0));
    }

    /// Moves the wait for a message to its copy for another node. Without such a copy, returns the producer that waits.
    pub(in crate::store) fn pass(
        &mut self,
        from: QueuedMessage,
        copy: Option<QueuedMessage>,
    ) -> Option<ConnectionId> {
        let from = (from.queue, from.message);
        let wait = *self.awaited.get(&from)?;
        let Some(copy) = copy else {
            return Some(wait.0);
        };
        self.awaited.remove(&from);
        self.awaited.insert((copy.queue, copy.message), wait);
        None
    }

    /// Ends the waits of a producer that is gone.
    pub fn forget(&mut self, producer: ConnectionId) {
        self.release_if(|_, (of, _)| of == producer);
    }

    /// When the wait that has lasted longest began.
    pub fn since(&self) -> Option<Instant> {
        self.firsts().map(|(_, since)| since).min()
    }

    /// When [`InTransit::release`] has work.
    pub fn deadline(&self, timeout: Option<Duration>, now: Instant) -> Option<Instant> {
        match self.released.is_empty() {
            true => Some(self.since()?.after(timeout?)),
            false => Some(now),
        }
    }

    /// The producers whose wait has ended, once for each message. A wait also ends with its queue, and after the timeout.
    pub fn release(
        &mut self,
        state: &State,
        timeout: Option<Duration>,
        now: Instant,
    ) -> Vec<ConnectionId> {
        self.late.retain(|it| state.message_count(*it) > 0);
        let is_over = |(queue, since): &(QueueId, Instant)| {
            state.message_count(*queue) == 0 || timeout.is_some_and(|it| since.after(it) <= now)
        };
        for (queue, _) in Vec::from_iter(self.firsts().filter(is_over)) {
            self.late.insert(queue);
            self.release_if(|of, _| of == queue);
        }
        std::mem::take(&mut self.released)
    }

    fn release_if(&mut self, is_over: impl Fn(QueueId, (ConnectionId, Instant)) -> bool) {
        self.awaited.retain(|(queue, _), wait| {
            let is_over = is_over(*queue, *wait);
            self.released.extend(is_over.then_some(wait.0));
            !is_over
        });
    }

    /// Each queue with the start of its oldest wait.
    fn firsts(&self) -> impl Iterator<Item = (QueueId, Instant)> {
        let from = |queue| {
            self.awaited
                .range((QueueId(queue), MessageId(0))..)
                .next()
                .map(|(key, it)| (key.0, it.1))
        };
        std::iter::successors(from(0), move |(queue, _)| from(queue.0 + 1))
    }
}
