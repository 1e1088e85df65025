// SPDX-License-Identifier: Apache-2.0
//! The removals that a synchronous mirror is told of only when another node has the message.
//!
//! A message that is redistributed or dead-lettered to another node, or whose transaction sends a result there, leaves its queue here before
//! that node's target has the copy. If this node's target removed it at once, the loss of the site would lose a confirmed message. After a
//! restart, a comparison makes up for the removals that were waiting, once the recovered copies have left.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::id::{MessageId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use smallvec::SmallVec;

use crate::fate::Fate;
use crate::keys::QueuedMessage;
use crate::state::State;
use crate::store::Store;

/// The most removals and copies that are tracked. The target keeps further messages until a comparison removes them.
const WAITING_MAX: usize = 100_000;

#[derive(Debug)]
pub(in crate::store) struct DeferredRemoval {
    pub of: QueuedMessage,
    pub origin: Arc<str>,
    pub id: u64,
    pub is_durable: bool,
    pub fate: Fate,
}

/// The removals of a move or a transaction, and the copies that they wait for.
#[derive(Debug, Default)]
struct Move {
    copies: usize,
    removals: SmallVec<[DeferredRemoval; 1]>,
}

/// The number of a [`Move`].
pub(in crate::store) type MoveId = u64;

/// *Invariant*: `counts` has the number of each queue's removals in `moves` and `due`, and `total` is their sum.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    moves: OrderedMap<MoveId, Move>,
    /// The copies on store-and-forward queues.
    copies: OrderedMap<QueuedMessage, MoveId>,
    due: VecDeque<DeferredRemoval>,
    counts: OrderedMap<QueueId, usize>,
    total: usize,
    last: MoveId,
    /// The move of a transaction that is applied in several changes.
    long: MoveId,
    /// The store-and-forward queues with copies beyond the limit. Until those are empty, any queue may have messages under way.
    overflowed: OrderedSet<QueueId>,
    /// The store-and-forward queues that have messages from before the start, each with the last id of that time.
    recovered: OrderedMap<QueueId, MessageId>,
}

impl Moves {
    /// Stands for the moves beyond the limit, whose removals are left to a comparison.
    const UNTRACKED: MoveId = MoveId::MAX;

    /// Notes the copies of a change. Returns the move that its removals belong to, if they must wait. `is_part`: the change continues a transaction.
    pub(in crate::store) fn begin(
        &mut self,
        copies: &[QueuedMessage],
        is_part: bool,
    ) -> Option<MoveId> {
        let continued = Some(self.long).filter(|it| {
            is_part
                && (self.moves.contains_key(it)
                    || *it == Self::UNTRACKED && !self.overflowed.is_empty())
        });
        if copies.is_empty() {
            return continued;
        }
        let id = if continued == Some(Self::UNTRACKED)
            || self.copies.len() + self.total >= WAITING_MAX
        {
            self.overflowed.extend(copies.iter().map(|it| it.queue));
            Self::UNTRACKED
        } else {
            self.last += 1;
            let id = continued.unwrap_or(self.last);
            self.moves.entry(id).or_default().copies += copies.len();
            self.copies.extend(copies.iter().map(|it| (*it, id)));
            id
        };
        if is_part {
            self.long = id;
        }
        Some(id)
    }

    pub(in crate::store) fn defer(&mut self, id: MoveId, removal: DeferredRemoval) {
        if let Some(it) = self.moves.get_mut(&id) {
            *self.counts.entry(removal.of.queue).or_default() += 1;
            self.total += 1;
            it.removals.push(removal);
        }
    }

    /// A message leaves its queue. If it was the last copy of a move, the removals of that become due.
    pub(in crate::store) fn depart(&mut self, copy: QueuedMessage) {
        if let Some(id) = self.copies.remove(&copy)
            && let Some(it) = self.moves.get_mut(&id)
        {
            it.copies -= 1;
            if it.copies == 0 {
                self.due.extend(
                    self.moves
                        .remove(&id)
                        .into_iter()
                        .flat_map(|it| it.removals),
                );
            }
        }
    }

    pub fn has_due(&self) -> bool {
        !self.due.is_empty()
    }

    /// The next removal that mirrors can be told of.
    pub(in crate::store) fn next_due(&mut self) -> Option<DeferredRemoval> {
        let removal = self.due.pop_front()?;
        let count = self
            .counts
            .get_mut(&removal.of.queue)
            .expect("each deferred removal is counted");
        (*count, self.total) = (*count - 1, self.total - 1);
        if *count == 0 {
            self.counts.remove(&removal.of.queue);
        }
        Some(removal)
    }

    /// Whether the target may rightly have messages that have left this queue.
    pub fn is_under_way(&self, queue: QueueId) -> bool {
        self.counts.contains_key(&queue) || !self.overflowed.is_empty()
    }

    /// Forgets the copies that were purged or deleted with their queues.
    pub fn prune(&mut self, state: &State) {
        self.overflowed.retain(|it| state.message_count(*it) > 0);
        for copy in Vec::from_iter(
            self.copies
                .keys()
                .copied()
                .filter(|it| state.message_count(it.queue) == 0),
        ) {
            self.depart(copy);
        }
    }
}

impl Store {
    /// After recovery: any message on this store-and-forward queue may be the copy of a move.
    pub(crate) fn recover_moves(&mut self, queue: QueueId) {
        if self.message_count(queue) > 0 {
            let last = self.last_id();
            self.mirrors.moves.recovered.insert(queue, last);
        }
    }

    /// Compares the synchronous mirrors when the last recovered copy has left.
    pub(crate) fn review_recovered_moves(&mut self) {
        let (state, recovered) = (&self.state, &mut self.mirrors.moves.recovered);
        if recovered.is_empty() {
            return;
        }
        recovered.retain(|queue, last| has_message_up_to(state, *queue, *last));
        let is_over = recovered.is_empty();
        for source in self.mirrors.sources.iter_mut().filter(|it| it.is_sync) {
            source.comparisons.is_wanted |= is_over;
        }
    }

    /// Whether a mirror's target may have the only copy at its site of a message that has left this queue.
    pub(crate) fn must_target_keep(&self, queue: QueueId) -> bool {
        self.has_moving_messages(queue)
            || !self.mirrors.moves.recovered.is_empty()
                && self.mirrors.sources.iter().any(|it| it.is_sync)
    }
}

/// A scheduled message counts only while others are in delivery, because it can stay for days.
fn has_message_up_to(state: &State, id: QueueId, last: MessageId) -> bool {
    state.queues().get(id).is_some_and(|queue| {
        let Some((oldest, _)) = queue.entries().next() else {
            return state.message_count(id) > 0;
        };
        oldest <= last && queue.delivering().all.messages > 0
            || queue.oldest_ready().is_some_and(|it| it.message.id <= last)
    })
}
