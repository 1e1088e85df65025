// SPDX-License-Identifier: Apache-2.0
//! Gives the other site everything that this site has done with some messages, before that site acts on them.

use hind_model::id::{MessageId, QueueId};

use crate::queue::Queue;
use crate::store::Store;

/// What a flush waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Flush {
    /// The consumers of the queues behind this one, to settle the messages.
    Draining(QueueId),
    /// The end of the comparison with this number.
    Comparing(u64),
    /// The other site, to confirm the events up to this id.
    Sending(MessageId),
    Done,
}

impl Default for Flush {
    fn default() -> Self {
        Self::Draining(QueueId(0))
    }
}

impl Flush {
    /// Proceeds as far as it can. `is_busy`: consumers hold some of the messages. Without a mirror to `peer`, nothing is compared or sent.
    pub fn advance(
        &mut self,
        store: &mut Store,
        peer: &str,
        is_busy: fn(&Queue) -> bool,
        compares: bool,
    ) {
        let index = store
            .mirrors()
            .index_back_to(peer)
            .filter(|it| !store.mirrors().sources[*it].lacks_lock);
        // A review may have used up the budget, and must make progress all the same.
        let mut steps = store.portion();
        while store.mirrors().following.is_none() {
            let source = index.map(|it| &store.mirrors().sources[it]);
            *self = match *self {
                Self::Draining(_) if steps == 0 => {
                    return store.mirrors_mut().has_news = true;
                }
                Self::Draining(after) => {
                    store.spend(1);
                    steps -= 1;
                    match (store.queues().next_after(after), index) {
                        (Some(queue), _)
                            if is_busy(queue)
                                || queue.pauses().site && store.has_moving_messages(queue.id()) =>
                        {
                            return;
                        }
                        (Some(queue), _) => Self::Draining(queue.id()),
                        (None, Some(index)) if compares => Self::Comparing(
                            store.mirrors_mut().sources[index].comparisons.request(),
                        ),
                        (None, _) => Self::Sending(store.last_id()),
                    }
                }
                // A reload has replaced the mirror.
                Self::Comparing(number)
                    if source.is_some_and(|it| {
                        it.comparisons.begun < number && !it.comparisons.is_wanted
                    }) =>
                {
                    Self::default()
                }
                Self::Comparing(number)
                    if source.is_some_and(|it| it.comparisons.ended < number) =>
                {
                    return;
                }
                Self::Comparing(_) => Self::Sending(store.last_id()),
                Self::Sending(last)
                    if source.is_some_and(|it| it.has_unconfirmed(store.state(), last)) =>
                {
                    return;
                }
                Self::Sending(_) | Self::Done => return *self = Self::Done,
            };
        }
    }
}
