// SPDX-License-Identifier: Apache-2.0
//! The order in which consumers are offered a message: higher consumer priority first, round robin among equals.

use std::cmp::Reverse;
use std::ops::Bound::{Excluded, Unbounded};

use hind_model::id::{ConnectionId, ConsumerId};
use hind_model::ordered::OrderedSet;

use crate::keys::ConsumerKey;

const LOWEST: ConsumerKey = (ConnectionId(0), ConsumerId(0));
const HIGHEST: ConsumerKey = (ConnectionId(u64::MAX), ConsumerId(u64::MAX));

/// A set of consumers, with their priorities.
#[derive(Debug, Default)]
pub(super) struct Roster(OrderedSet<(Reverse<i8>, ConsumerKey)>);

/// A consumer's position in one round. An earlier position is less.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Rank {
    pub priority: Reverse<i8>,
    /// Whether the round robin reaches it only after starting again at the lowest key.
    has_wrapped: bool,
    pub key: ConsumerKey,
}

/// Where the next round begins.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct RoundRobin {
    last_served: Option<ConsumerKey>,
    /// The last consumer that was asked in a round which ran out of budget.
    last_asked: Option<Rank>,
}

impl RoundRobin {
    /// Makes the next round begin after this consumer.
    pub fn serve(&mut self, key: ConsumerKey) {
        self.last_served = Some(key);
    }

    /// Makes the next round continue after `asked`, so that new messages cannot keep it from the later consumers.
    pub fn interrupt(&mut self, asked: Option<Rank>) {
        self.last_asked = asked.or(self.last_asked);
    }

    pub fn finish(&mut self) {
        self.last_asked = None;
    }

    fn begins_after(&self, priority: Reverse<i8>) -> Option<ConsumerKey> {
        let asked = self.last_asked.filter(|it| it.priority == priority);
        asked.map(|it| it.key).or(self.last_served)
    }
}

impl Roster {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The consumer, if there is exactly one.
    pub fn only(&self) -> Option<ConsumerKey> {
        let first = self.0.first().filter(|_| self.0.len() == 1);
        first.map(|(_, key)| *key)
    }

    pub fn contains(&self, priority: i8, key: ConsumerKey) -> bool {
        self.0.contains(&(Reverse(priority), key))
    }

    /// Adds or removes a consumer.
    pub fn set(&mut self, priority: i8, key: ConsumerKey, is_member: bool) {
        match is_member {
            true => self.0.insert((Reverse(priority), key)),
            false => self.0.remove(&(Reverse(priority), key)),
        };
    }

    /// The first member after `previous` in a round. `previous` need not be a member.
    pub fn next(&self, round: &RoundRobin, previous: Option<Rank>) -> Option<Rank> {
        if let Some(next) = previous.and_then(|it| self.next_of_priority(round, it)) {
            return Some(next);
        }
        let below = previous.map_or(Unbounded, |it| Excluded((it.priority, HIGHEST)));
        let (priority, first) = *self.0.range((below, Unbounded)).next()?;
        let last = round.begins_after(priority);
        let key = last.and_then(|it| self.after(priority, it));
        Some(rank(priority, key.unwrap_or(first), last))
    }

    fn next_of_priority(&self, round: &RoundRobin, previous: Rank) -> Option<Rank> {
        let (priority, last) = (previous.priority, round.begins_after(previous.priority));
        let key = self.after(priority, previous.key).or_else(|| {
            let first = self.0.range((priority, LOWEST)..).next();
            first.filter(|it| it.0 == priority).map(|it| it.1)
        });
        Some(rank(priority, key?, last)).filter(|it| *it > previous)
    }

    fn after(&self, priority: Reverse<i8>, key: ConsumerKey) -> Option<ConsumerKey> {
        let next = self.0.range((Excluded((priority, key)), Unbounded)).next();
        next.filter(|it| it.0 == priority).map(|it| it.1)
    }
}

fn rank(priority: Reverse<i8>, key: ConsumerKey, last: Option<ConsumerKey>) -> Rank {
    Rank {
        priority,
        has_wrapped: Some(key) <= last,
        key,
    }
}
