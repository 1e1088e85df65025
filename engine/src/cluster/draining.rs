// SPDX-License-Identifier: Apache-2.0
//! Keeps the queue of a shared subscription after its last local member, until the members on other nodes have its messages.
//! A [stand-in](super::stand_in) drains in the same way.

use std::time::Duration;

use hind_model::id::{QueueId, SettingId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::{Instant, Now};

use super::Cluster;
use super::destination::Destination;
use super::member::{GRACE, Member};
use super::precedence::{STAND_IN, may_pass, retired};
use super::stand_in::is_of_one_session;
use crate::journal::Level;
use crate::journal::record::{DrainedRecord, Record};
use crate::queue::Queue;
use crate::state::State;
use crate::store::Store;
use crate::store::facts::Fact;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// How often a draining queue is checked. It lasts at least this long, for the messages that other nodes have forwarded to it.
const CHECK_PERIOD: Duration = Duration::from_secs(2);
/// How long a subscription without a known member stays while a pair may be split. The peer may never return.
const SPLIT_WAIT: Duration = Duration::from_secs(600);

/// The draining queues. Their precedence is below that of their namesakes, so they get no new messages, and two of them never
/// pass a message back and forth.
#[derive(Debug, Default)]
pub(crate) struct Draining {
    queues: OrderedMap<QueueId, Drain>,
    /// An entry whose time is not its queue's is outdated.
    checks: OrderedSet<(Instant, QueueId)>,
}

#[derive(Clone, Copy, Debug)]
struct Drain {
    precedence: i64,
    /// `None` for a stand-in whose subscription is on no other node.
    check: Option<Instant>,
    /// Its first check with this precedence.
    first_check: Option<Instant>,
}

impl Draining {
    /// The precedence of a queue, if it is draining.
    #[inline]
    pub fn precedence(&self, queue: QueueId) -> Option<i64> {
        Some(self.queues.get(&queue)?.precedence)
    }

    /// When [`Cluster::next_drained`] is due.
    pub fn deadline(&self) -> Option<Instant> {
        self.checks.first().map(|(at, _)| *at)
    }

    pub(super) fn has_check(&self, queue: QueueId) -> bool {
        self.queues.get(&queue).is_some_and(|it| it.check.is_some())
    }

    pub(super) fn schedule(&mut self, queue: QueueId, precedence: i64, at: Instant) {
        let check = Some(at);
        let before = self
            .queues
            .get(&queue)
            .filter(|it| it.precedence == precedence);
        let first_check = before.map_or(check, |it| it.first_check);
        self.queues.insert(
            queue,
            Drain {
                precedence,
                check,
                first_check,
            },
        );
        self.checks.insert((at, queue));
    }

    /// Lists a queue without a check.
    pub(super) fn wait(&mut self, queue: QueueId, precedence: i64) {
        let (check, first_check) = (None, None);
        self.queues.insert(
            queue,
            Drain {
                precedence,
                check,
                first_check,
            },
        );
    }

    /// Returns whether the queue was draining.
    pub fn remove(&mut self, queue: QueueId) -> bool {
        self.queues.remove(&queue).is_some()
    }
}

impl Cluster {
    /// Begins to drain a queue whose subscription has no local member left. Returns false if no other node can take its messages.
    pub(crate) fn begin_drain(&mut self, store: &mut Store, id: QueueId, now: Now) -> bool {
        let precedence = retired(WallTime::of(now).stamp());
        let is_continued = self.is_continued_elsewhere(store.state(), id, precedence)
            || self.may_have_unknown_member(store, id, now);
        if is_continued {
            store
                .queue_mut(id)
                .into_iter()
                .for_each(Queue::outlive_owner);
            self.draining
                .schedule(id, precedence, now.monotonic.after(CHECK_PERIOD));
            store.note(Fact::QueueChanged(id));
        }
        is_continued
    }

    /// Drains a queue that a restart or a merge has brought without its members. The first check waits for the other nodes.
    pub(crate) fn drain_recovered(&mut self, id: QueueId, now: Now) {
        self.draining.schedule(
            id,
            retired(WallTime::of(now).stamp()),
            now.monotonic.after(GRACE),
        );
        self.redistribution.changed.insert(id);
    }

    /// Whether a shared subscription must stay for a member that this broker cannot see: on a node that has not sent its list, or on
    /// the other broker of a split pair.
    fn may_have_unknown_member(&self, store: &Store, id: QueueId, now: Now) -> bool {
        let is_recent = self.draining.queues.get(&id).is_none_or(|it| {
            it.precedence != STAND_IN
                && it
                    .first_check
                    .is_some_and(|at| now.monotonic.since(at) + CHECK_PERIOD < SPLIT_WAIT)
        });
        let stays = is_recent && self.may_be_split()
            || store.message_count(id) > 0 && self.members.values().any(Member::is_awaited);
        stays
            && store
                .queue(id)
                .is_some_and(|it| it.is_stored() && it.is_shared_subscription())
    }

    /// Whether this pair, or that of a member, may have two active brokers.
    pub(crate) fn may_be_split(&self) -> bool {
        self.split.is_possible() || self.members.values().any(|it| it.may_be_split)
    }

    /// Whether a queue must drain during a scale-down, which does not hand non-durable subscriptions over.
    pub(crate) fn drains_before_leaving(&self, state: &State, id: QueueId) -> bool {
        self.redistribution.is_suspended
            && self.draining.precedence(id).is_some()
            && state.queues().get(id).is_some_and(Queue::is_temporary)
    }

    /// Those of such queues whose messages another node can take.
    fn leaving_drains(&self, state: &State) -> impl Iterator<Item = QueueId> {
        let all = self.draining.queues.iter().filter(|(id, drain)| {
            self.drains_before_leaving(state, **id)
                && state.message_count(**id) > 0
                && self.is_continued_elsewhere(state, **id, drain.precedence)
        });
        all.map(|(id, _)| *id)
    }

    /// The messages that must drain before a scale-down ends.
    pub(crate) fn drain_backlog(&self, state: &State) -> u64 {
        self.leaving_drains(state)
            .map(|id| state.message_count(id))
            .sum()
    }

    /// Resumes their redistribution. That causes another turn, so it must not be called in every turn.
    pub(crate) fn resume_drains(&mut self, state: &State) {
        let ids = Vec::from_iter(self.leaving_drains(state));
        self.redistribution.changed.extend(ids);
    }

    /// Makes a draining queue an ordinary one again, because its subscription has a new local member.
    pub(crate) fn cancel_drain(&mut self, store: &mut Store, id: QueueId, turn: &mut Turn<'_>) {
        if self.draining.precedence(id).is_none() {
            return;
        }
        // A scale-down lets the queue of a session that has moved drain too. If that session comes here, its queue must outlast its client.
        if self.is_stand_in(id) || is_of_one_session(store, id) {
            return self.adopt_queue(store, id, turn);
        }
        self.draining.remove(id);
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
    pub(crate) fn next_drained(
        &mut self,
        store: &mut Store,
        turn: &mut Turn<'_>,
    ) -> Option<QueueId> {
        let now = turn.now.monotonic;
        while !store.is_exhausted() && self.draining.deadline()? <= now {
            let (at, id) = self.draining.checks.pop_first()?;
            store.spend(2);
            self.review_stand_in(store, id, turn);
            let Some(&drain) = self
                .draining
                .queues
                .get(&id)
                .filter(|it| it.check == Some(at))
            else {
                continue;
            };
            let state = store.state();
            let is_continued = self.is_continued_elsewhere(state, id, drain.precedence);
            if (state.queues().get(id))
                .is_some_and(|it| state.client_sessions().sharing(it.name()) > 0)
                || is_of_one_session(store, id)
            {
                self.cancel_drain(store, id, turn);
            } else if drain.precedence == STAND_IN && !is_continued {
                self.draining.wait(id, STAND_IN);
            } else if (state.message_count(id) > 0 || store.must_target_keep(id)) && is_continued
                || self.may_have_unknown_member(store, id, turn.now)
            {
                self.draining
                    .schedule(id, drain.precedence, now.after(CHECK_PERIOD));
                self.note_local_change(id, false);
            } else {
                self.draining.remove(id);
                if is_continued || self.members.values().any(Member::is_awaited) {
                    remember_drained(store, id, turn);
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
        // A crash may have prevented the deletion.
        let drained = state
            .drained()
            .of(id)
            .filter(|_| state.queues().get(id).is_none())?;
        let subscription = Destination::subscription(&drained.address, &drained.name);
        self.substitute(state, &subscription, message)
    }

    /// Whether the queue is a shared subscription that a node has with a higher precedence.
    pub(super) fn is_continued_elsewhere(
        &self,
        state: &State,
        id: QueueId,
        precedence: i64,
    ) -> bool {
        let queue = state
            .queues()
            .get(id)
            .filter(|it| it.is_shared_subscription() || precedence == STAND_IN);
        let namesakes = queue.and_then(|it| self.bindings.namesakes(it.address_name(), it.name()));
        let mut bindings = namesakes.into_iter().flat_map(|it| self.bindings.of(it));
        bindings.any(|binding| {
            let member = self.member_of(binding);
            let theirs = binding.announced.precedence;
            theirs != precedence
                && may_pass(precedence, theirs)
                && member.is_some_and(|it| !it.is_forgotten)
        })
    }
}

/// Stores which subscription a queue belongs to, for the messages that arrive after its deletion.
pub(crate) fn remember_drained(store: &mut Store, queue: QueueId, turn: &mut Turn<'_>) {
    let id = SettingId(store.new_id(turn));
    let Some(drained) = store.queue(queue) else {
        return;
    };
    let record = Record::Drained(DrainedRecord {
        id,
        queue,
        name: drained.name().clone(),
        address: drained.address_name().clone(),
    });
    store.write_at(Level::FOURTH, None, record, turn);
}
