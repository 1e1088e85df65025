// SPDX-License-Identifier: Apache-2.0
//! The state of the grouping handler: which queue of the cluster gets each message group, and the sends that wait to know it.

use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;

use super::member::MemberId;
use crate::age::millis_between;
use crate::state::cluster_entries::weight;

/// The grouping handler. A group's *key* is its id, a dot and a routing name.
#[derive(Debug, Default)]
pub(crate) struct Grouping {
    pub assignments: Assignments,
    pub waiting: WaitingSends,
    /// The member that has last announced a decision, the generation of its list then, and the time.
    pub decider: Option<(MemberId, u64, Instant)>,
    /// Rises with each new link to the decider, which may have withdrawn decisions in between.
    pub epoch: u64,
    /// The cluster names of deleted queues that still have groups.
    pub deleted: OrderedSet<Arc<str>>,
    /// When unused groups are next looked for (`reaper-period`).
    pub reaper_due: Option<Instant>,
}

/// The queue of one group.
#[derive(Clone, Debug)]
pub(crate) struct Assignment {
    /// The queue's cluster name.
    pub queue: Arc<str>,
    /// The [`Grouping::epoch`] of the decision; `None`: the queue is only proposed.
    pub decided_in: Option<u64>,
    /// When this node last proposed it or learnt of it.
    pub announced: Instant,
    /// When it was last used.
    pub used: Instant,
}

/// The assignments by key.
///
/// *Invariants*: `by_use` and `by_queue` index every assignment; `bytes` is the sum of their weights.
#[derive(Debug, Default)]
pub(crate) struct Assignments {
    by_key: OrderedMap<Arc<str>, Assignment>,
    by_use: OrderedSet<(Instant, Arc<str>)>,
    by_queue: OrderedSet<(Arc<str>, Arc<str>)>,
    bytes: usize,
}

impl Assignments {
    pub fn get(&self, key: &str) -> Option<&Assignment> {
        self.by_key.get(key)
    }

    pub fn count(&self) -> usize {
        self.by_key.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds or replaces an assignment.
    pub fn insert(&mut self, key: Arc<str>, assignment: Assignment) {
        self.remove(&key);
        self.bytes += weight(&key, &assignment.queue);
        self.by_use.insert((assignment.used, key.clone()));
        self.by_queue
            .insert((assignment.queue.clone(), key.clone()));
        self.by_key.insert(key, assignment);
    }

    pub fn remove(&mut self, key: &str) -> Option<Assignment> {
        let (key, assignment) = self.by_key.remove_entry(key)?;
        self.bytes -= weight(&key, &assignment.queue);
        self.by_use.remove(&(assignment.used, key.clone()));
        self.by_queue.remove(&(assignment.queue.clone(), key));
        Some(assignment)
    }

    /// Records a use.
    pub fn touch(&mut self, key: &Arc<str>, now: Instant) {
        if let Some(assignment) = self
            .by_key
            .get_mut(key)
            .filter(|it| millis_between(it.used, now) > 0)
        {
            let before = std::mem::replace(&mut assignment.used, now);
            let indexed = self.by_use.take(&(before, key.clone()));
            self.by_use.extend(indexed.map(|(_, key)| (now, key)));
        }
    }

    /// The key that has been unused for longest, with the time of its last use.
    pub fn least_recently_used(&self) -> Option<(Instant, Arc<str>)> {
        self.by_use.first().cloned()
    }

    /// A key that is assigned to the queue with this cluster name.
    pub fn first_of(&self, queue: &Arc<str>) -> Option<Arc<str>> {
        let (of, key) = self
            .by_queue
            .range((queue.clone(), Arc::default())..)
            .next()?;
        (of == queue).then(|| key.clone())
    }
}

/// The connections whose next send waits for a decision.
///
/// *Invariant*: the three collections list the same waits.
#[derive(Debug, Default)]
pub(crate) struct WaitingSends {
    by_client: OrderedMap<ConnectionId, (Arc<str>, Instant)>,
    by_key: OrderedSet<(Arc<str>, ConnectionId)>,
    by_time: OrderedSet<(Instant, ConnectionId)>,
}

impl WaitingSends {
    /// Adds a connection that is not waiting yet.
    pub fn insert(&mut self, client: ConnectionId, key: Arc<str>, until: Instant) {
        self.by_key.insert((key.clone(), client));
        self.by_time.insert((until, client));
        let before = self.by_client.insert(client, (key, until));
        debug_assert!(before.is_none());
    }

    /// When the first wait ends.
    pub fn deadline(&self) -> Option<Instant> {
        self.by_time.first().map(|(at, _)| *at)
    }

    /// Removes a connection whose wait has ended.
    pub fn pop_due(&mut self, now: Instant) -> Option<ConnectionId> {
        let (_, client) = self.by_time.first().filter(|(at, _)| *at <= now)?;
        self.remove(*client)
    }

    /// Removes a connection that waits for this key.
    pub fn pop_for(&mut self, key: &Arc<str>) -> Option<ConnectionId> {
        let first = self.by_key.range((key.clone(), ConnectionId(0))..).next();
        let (_, client) = first.filter(|(of, _)| of == key)?;
        self.remove(*client)
    }

    fn remove(&mut self, client: ConnectionId) -> Option<ConnectionId> {
        let (key, until) = self.by_client.remove(&client)?;
        self.by_key.remove(&(key, client));
        self.by_time.remove(&(until, client));
        Some(client)
    }
}
