// SPDX-License-Identifier: Apache-2.0
//! Finds the messages of a queue that no local consumer selects and a consumer on another node does.
//!
//! The redistributor scans the queue and searches its pages like a consumer with a filter, so it examines no message twice. It is
//! not among [`Queue::consumers`]: management, limits and auto-deletion do not see it.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::{ConnectionId, ConsumerId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedSet;
use hind_model::selector::Selector;
use smallvec::SmallVec;

use super::consumer::Consumer;
use super::group::group_of;
use super::pause::Pauses;
use super::standby::Standby;
use super::{Queue, WithPublisher};
use crate::keys::ConsumerKey;

/// The redistributor's key among the scanning consumers. No connection has this id.
pub(super) const REDISTRIBUTOR: ConsumerKey = (ConnectionId(u64::MAX - 1), ConsumerId(0));

/// The messages that the consumers of one remote queue would receive.
#[derive(Clone, Debug)]
pub(crate) struct Demand {
    /// The id of its remote binding.
    pub binding: QueueId,
    /// Its name.
    pub queue: Arc<str>,
    /// The filter of the remote queue.
    pub filter: Option<Selector>,
    /// The selectors of its consumers; `None` if one of them takes every message.
    pub selectors: Option<Vec<Selector>>,
    /// As in Artemis, a message of a group stays, unless its queue is draining and so will have no consumer again.
    pub takes_groups: bool,
}

impl Demand {
    /// A message that was sent to an FQQN stays with queues of that name.
    fn includes(&self, message: &Message) -> bool {
        let (named, publisher) = (split_fqqn(&message.address).1, || None);
        let passes = |filter: &Selector| filter.matches(&WithPublisher { message, publisher });
        let selects = |selector: &Selector| selector.matches(message);
        named.is_none_or(|name| *name == *self.queue)
            && (self.takes_groups || group_of(message).is_none())
            && self.filter.as_ref().is_none_or(passes)
            && (self.selectors.as_ref()).is_none_or(|all| all.iter().any(selects))
    }

    /// Whether the texts of the selectors show that `other` includes no further message.
    fn covers(&self, other: &Self) -> bool {
        let has_selectors = || match (&self.selectors, &other.selectors) {
            (None, _) => true,
            (Some(_), None) => false,
            (Some(own), Some(others)) => {
                let own = OrderedSet::from_iter(own.iter().map(Selector::text));
                others.iter().all(|it| own.contains(it.text()))
            }
        };
        self.queue == other.queue
            && self.takes_groups >= other.takes_groups
            && (self.filter.is_none() || self.filter == other.filter)
            && has_selectors()
    }

    /// The number of selectors that a message may be tested against.
    pub fn cost(&self) -> usize {
        1 + self.selectors.as_ref().map_or(0, Vec::len)
    }
}

/// The state of a queue's redistribution.
#[derive(Debug)]
pub(super) struct Redistributor {
    demands: Vec<Demand>,
    /// The round-robin position among `demands`.
    next: usize,
    /// No other node wants anything now. `demands` are the last ones, so that the scan continues if they return.
    is_idle: bool,
    standby: Option<Arc<Standby>>,
}

impl Queue {
    /// Whether redistribution has started, even if the queue is paused or no other node has a consumer now.
    pub(crate) fn has_redistributor(&self) -> bool {
        self.redistributor.is_some()
    }

    /// Whether redistribution has started, and another node has a consumer.
    pub(crate) fn has_remote_demand(&self) -> bool {
        self.redistributor.as_ref().is_some_and(|it| !it.is_idle)
    }

    /// Whether messages may be redistributed now. A queue without consumers does not wait for `consumers-before-dispatch`.
    pub(crate) fn is_redistributing(&self) -> bool {
        let ignored = Pauses {
            dispatch_delay: self.pauses.dispatch_delay && self.consumers.is_empty(),
            ..Pauses::default()
        };
        self.has_remote_demand()
            && !self.record.paused
            && !self.carries_archive
            && self.pauses == ignored
    }

    /// Whether the queue can hold messages for redistribution: it has no consumer without a selector, and is not
    /// non-destructive.
    pub(crate) fn may_have_unwanted(&self) -> bool {
        let mut consumers = self.consumers.values();
        !self.options.non_destructive && consumers.all(|it| it.announced_selector().is_some())
    }

    /// Starts redistribution, or changes what the other nodes want. The scan restarts only if they may want more than before.
    pub(crate) fn redistribute_for(&mut self, demands: Vec<Demand>, standby: Option<Arc<Standby>>) {
        // Messages that were read ahead and are no longer wanted must not fill the redistributor's share of the window.
        if !self.cursor.ahead.is_empty() {
            self.cursor.ahead.leave(REDISTRIBUTOR);
        }
        let is_idle = demands.is_empty();
        if let Some(running) = &mut self.redistributor
            && running.standby == standby
            && (demands.iter()).all(|new| running.demands.iter().any(|old| old.covers(new)))
        {
            running.is_idle = is_idle;
            if !is_idle {
                running.demands = demands;
            }
            return;
        }
        self.redistributor = Some(Box::new(Redistributor {
            demands,
            next: 0,
            is_idle,
            standby,
        }));
        let scanners = self.scanners.get_or_insert_default();
        scanners.remove(REDISTRIBUTOR);
        scanners.insert(REDISTRIBUTOR, 0, Box::default());
        scanners.searches.join(REDISTRIBUTOR, Default::default());
    }

    /// Ends redistribution, if it has started.
    pub(crate) fn stop_redistribution(&mut self) {
        if self.redistributor.take().is_some() {
            self.remove_scanner(REDISTRIBUTOR);
        }
    }

    /// The number of selectors that the redistributor may test one message against.
    pub(crate) fn redistribution_cost(&self) -> usize {
        let demands = self.redistributor.iter().flat_map(|it| &it.demands);
        self.unkeyed_scanners() + demands.map(Demand::cost).sum::<usize>()
    }

    /// The next message to redistribute, which stays the next one until it leaves. Each message examined takes one from `budget`.
    pub(crate) fn next_to_redistribute(&mut self, budget: &mut usize) -> Option<MessageId> {
        while *budget > 0 {
            let scan = self.scanners.as_mut()?.take_scan(REDISTRIBUTOR)?;
            let id = self.next_by_scan(REDISTRIBUTOR, scan, budget)?;
            *budget = budget.saturating_sub(1);
            let message = &self.entries.get(id)?.message;
            if self.is_unwanted_here(message) {
                return Some(id);
            }
            // It was offered before the consumers changed.
            self.withdraw_offer(REDISTRIBUTOR, id);
        }
        None
    }

    /// The remote bindings with a consumer for the message. Each call begins with the one after the previous call's first.
    pub(crate) fn bindings_that_want(&mut self, message: &Message) -> SmallVec<[QueueId; 8]> {
        let Some(Redistributor { demands, next, .. }) = self.redistributor.as_deref_mut() else {
            return SmallVec::new();
        };
        if group_of(message).is_some() {
            // One target keeps a group together and in order.
            let wanting = demands.iter().filter(|it| it.includes(message));
            return wanting.map(|it| it.binding).min().into_iter().collect();
        }
        let in_turn = (*next..*next + demands.len()).map(|index| index % demands.len());
        let mut wanting = in_turn
            .filter(|index| demands[*index].includes(message))
            .peekable();
        *next = wanting.peek().map_or(0, |first| first + 1);
        wanting.map(|index| demands[index].binding).collect()
    }

    /// Whether a message belongs on another node. Only selectors count, because other nodes know nothing else about a consumer
    /// and would send the message back.
    pub(super) fn is_unwanted_here(&self, message: &Message) -> bool {
        let mut demands = self.redistributor.iter().flat_map(|it| &it.demands);
        let selects =
            |_, it: &Consumer| it.announced_selector().is_none_or(|it| it.matches(message));
        let standby = self
            .redistributor
            .as_ref()
            .and_then(|it| it.standby.as_ref());
        !standby.is_some_and(|it| it.includes(message))
            && demands.any(|demand| demand.includes(message))
            && !self.any_consumer(message, selects)
    }

    /// Whether the consumer or the redistributor with this key accepts a message that `origin` sent.
    pub(super) fn is_taken_by(
        &self,
        key: ConsumerKey,
        message: &Message,
        origin: ConnectionId,
    ) -> bool {
        match self.consumers.get(&key) {
            Some(consumer) => consumer.takes(message, origin, key.0),
            None => key == REDISTRIBUTOR && self.is_unwanted_here(message),
        }
    }
}
