// SPDX-License-Identifier: Apache-2.0
//! Copies retained messages to the queue of a new subscription, a bounded number per turn and only while the queue is short.

use std::sync::Arc;

use hind_model::id::{MessageId, QueueId, SubscriptionId};
use hind_model::message::{Message, properties};
use hind_model::ordered::OrderedMap;

use super::Consumers;
use crate::address::wildcard::Cursor;
use crate::journal::record::Record;
use crate::routing::plan::Plan;
use crate::routing::{Router, Target};
use crate::state::State;
use crate::store::commit::Change;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// The queue length at which copying pauses.
const QUEUE_LEN_MAX: usize = 1_024;
/// The most nodes of the address tree that are examined per queue and turn.
const SCAN_BUDGET: usize = 512;

/// The queues that are still to receive retained messages.
#[derive(Debug, Default)]
pub(crate) struct Copies {
    by_queue: OrderedMap<QueueId, Search>,
}

/// The progress of the search for one queue.
#[derive(Clone, Debug)]
struct Search {
    pattern: Arc<str>,
    after: Option<Cursor>,
    /// The subscription, if it is in the journal. Its record then stores the progress too.
    subscription: Option<SubscriptionId>,
}

impl Copies {
    /// Starts, or restarts, copying the retained messages that match `pattern` to a queue.
    pub fn begin(
        &mut self,
        queue: QueueId,
        pattern: Arc<str>,
        subscription: Option<SubscriptionId>,
    ) {
        let search = Search {
            pattern,
            after: None,
            subscription,
        };
        self.by_queue.insert(queue, search);
    }

    pub fn is_empty(&self) -> bool {
        self.by_queue.is_empty()
    }
}

impl Consumers {
    /// Whether any queue can take more copies now.
    pub(crate) fn can_copy(&self, state: &State) -> bool {
        let mut queues = self.copies.by_queue.keys();
        queues.any(|queue| accepts_copies(state, *queue))
    }

    /// Resumes the unfinished searches after replay.
    pub(crate) fn resume_copies(&mut self, state: &State) {
        for record in state.client_sessions().subscriptions() {
            let queue = state.queues().named(&record.queue);
            let (Some(queue), Some(words)) = (queue, &record.owed) else {
                continue;
            };
            let search = Search {
                pattern: queue.address_name().clone(),
                after: (!words.is_empty()).then(|| Cursor(words.clone())),
                subscription: Some(record.id),
            };
            self.copies.by_queue.insert(queue.id(), search);
        }
    }

    /// Copies the next batch of retained messages to each queue that can take it.
    pub(crate) fn copy_retained(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        let queues: Vec<QueueId> = self.copies.by_queue.keys().copied().collect();
        for queue in queues {
            if !accepts_copies(router.store.state(), queue) {
                continue;
            }
            let Some(mut search) = self.copies.by_queue.remove(&queue) else {
                continue;
            };
            if router.store.queue(queue).is_none() {
                continue;
            }
            let retained = router.store.retained();
            let (found, after) =
                retained.search(&search.pattern, search.after.as_ref(), SCAN_BUDGET);
            copy_to(router, queue, &found, &search, after.as_ref(), turn);
            if after.is_some() {
                search.after = after;
                self.copies.by_queue.insert(queue, search);
            }
        }
    }
}

fn accepts_copies(state: &State, queue: QueueId) -> bool {
    let queue = state.queues().get(queue);
    queue.is_none_or(|queue| queue.len() < QUEUE_LEN_MAX)
}

/// Commits the copies together with the search position, so that a crash neither loses nor repeats one.
fn copy_to(
    router: &mut Router<'_>,
    queue: QueueId,
    found: &[MessageId],
    search: &Search,
    after: Option<&Cursor>,
    turn: &mut Turn<'_>,
) {
    let mut change = Change::new(None, false);
    for id in found {
        let message = retained_now(router.store.state(), *id, turn.wall());
        let copy = message.and_then(|message| copy_for(router, queue, &message, turn));
        if let Some(plan) = copy {
            router.place(plan, &mut change, turn);
        }
    }
    let subscription = search.subscription;
    let record = subscription.and_then(|id| router.store.client_sessions().subscription_record(id));
    if let Some(mut record) = record.filter(|record| record.owed.is_some()) {
        record.owed = after.map(|cursor| cursor.0.clone());
        change.write_last([Record::Subscription(record)]);
    }
    router.store.commit(&mut change, turn);
}

fn copy_for(
    router: &mut Router<'_>,
    id: QueueId,
    message: &Message,
    turn: &mut Turn<'_>,
) -> Option<Plan> {
    let mut copy = message.clone();
    if let Some(published) = &mut copy.published {
        published.stored = true;
    }
    if copy.properties.get(properties::DUPLICATE_ID).is_some() {
        let without = copy.properties.without(&[properties::DUPLICATE_ID]);
        copy.properties = without.finish();
    }
    let queue = router.store.queue(id)?;
    // Copies that the subscriber may not have would fill its queue, and so keep the others from it.
    let is_denied = queue.consumers().values().any(|it| !it.may_have(&copy));
    if is_denied || queue.is_excluded(&copy) || !queue.accepts(&copy, || None) {
        return None;
    }
    let target = Target {
        address: queue.address_id(),
        queue: Some(id),
    };
    Some(router.plan_own(copy, target, turn))
}

/// The retained message with this id, unless it has expired.
fn retained_now(state: &State, id: MessageId, wall: WallTime) -> Option<Arc<Message>> {
    let message = state.retained().get(id)?;
    (!message.is_expired(wall.stamp())).then(|| message.clone())
}
