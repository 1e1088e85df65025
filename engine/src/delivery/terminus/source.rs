// SPDX-License-Identifier: Apache-2.0
//! A source terminus: reserves its consumer's unsettled deliveries, and keeps alive a queue that would end with that
//! consumer.

use hind_model::command::{ConsumerOpen, Deliveries, Outcome, Settle, Subscription};
use hind_model::event::Refusal;
use hind_model::id::{DeliveryId, QueueId};
use hind_model::ordered::OrderedMap;
use hind_model::terminus::{Resumed, Tags, TerminusAttach};

use crate::delivery::Consumers;
use crate::delivery::consumer::leave_queue;
use crate::delivery::settle::try_settle;
use crate::keys::ConsumerKey;
use crate::queue::consumer::Unsettled;
use crate::queue_operation::Purges;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

/// The state that a source keeps between consumers.
#[derive(Debug)]
pub(super) struct Source {
    queue: QueueId,
    tags: Tags,
    /// The unsettled deliveries while no consumer is attached; otherwise the consumer holds them.
    unsettled: Unsettled,
    /// Their outcome if the link is not resumed: a failed attempt if the connection was lost.
    outcome: Outcome,
}

/// Opens the link's consumer. A resumed temporary subscription has no name to look up, so it reuses the source's queue.
pub(super) fn open_source(
    router: &mut Router<'_>,
    consumers: &mut Consumers,
    link: ConsumerKey,
    open: &ConsumerOpen,
    before: Option<&Source>,
    turn: &mut Turn<'_>,
) -> Result<QueueId, Refusal> {
    debug_assert!(!open.credit.is_left(), "nothing comes before the answer");
    let mut open = open.clone();
    router.resolve_source(link.0, &mut open);
    if let Some(queue) = before.and_then(|source| router.store.queue(source.queue))
        && queue.is_temporary()
        && open.subscription == Subscription::Temporary
    {
        open.address = queue.name().clone();
        open.subscription = Subscription::Existing;
    }
    let queue = consumers.try_open_consumer(router, link.0, link.1, &open, turn)?;
    consumers.configure_consumer(router.store, router.clients, link, queue, &open, None);
    consumers.activate_consumer(router.store, link, queue, turn);
    Ok(queue)
}

/// The previous source if it is on this queue, or else a new one.
pub(super) fn source_on(
    router: &mut Router<'_>,
    purges: &mut Purges,
    queue: QueueId,
    before: Option<Source>,
    turn: &mut Turn<'_>,
) -> Source {
    match before {
        Some(source) if source.queue == queue => return source,
        Some(other) => other.end(router, purges, turn),
        None => {}
    }
    if let Some(queue) = router.store.queue_mut(queue) {
        queue.add_source();
    }
    Source {
        queue,
        tags: Tags::new(router.store.random().number() ^ turn.wall().stamp()),
        unsettled: Unsettled::default(),
        outcome: Outcome::Released,
    }
}

impl Source {
    /// Reconciles the unsettled deliveries of both ends [AMQP 3.4.6]. The client's outcomes are applied, deliveries that it
    /// holds without an outcome are resent under the same tag, and those that it never received return to the queue.
    pub(super) fn resume(
        &mut self,
        router: &mut Router<'_>,
        link: ConsumerKey,
        attach: &TerminusAttach,
        turn: &mut Turn<'_>,
    ) -> Resumed {
        let (tags, unsettled) = (self.tags, std::mem::take(&mut self.unsettled));
        let named: OrderedMap<_, _> = attach
            .unsettled
            .iter()
            .filter_map(|(tag, outcome)| Some((tags.delivery(tag)?, *outcome)))
            .collect();
        let (last, deliveries) = (unsettled.last(), Vec::from_iter(unsettled.deliveries()));
        if let Some(queue) = router.store.queue_mut(self.queue) {
            queue.resume(link, unsettled);
        }
        // A client that lists no deliveries may have crashed on one of them.
        let unseen = if named.is_empty() {
            self.outcome
        } else {
            Outcome::Released
        };
        let (mut again, mut undecided) = (Vec::new(), Vec::new());
        for delivery in deliveries {
            match named.get(&delivery) {
                Some(Some(outcome)) => {
                    settle_resumed(router, link, delivery, *outcome, attach, turn)
                }
                Some(None) => again.push(delivery),
                None if attach.is_incomplete => undecided.push(delivery),
                None => settle_resumed(router, link, delivery, unseen, attach, turn),
            }
        }
        let left = again.iter().chain(&undecided).map(|it| tags.of(*it).into());
        let resumed = Resumed::listing(left, attach.room);
        if let Some(consumer) = router.clients.consumer_mut(router.store, link) {
            consumer.resumed = again.into();
            consumer.stopped |= attach.is_incomplete || resumed.is_incomplete;
        }
        Resumed {
            tags,
            last,
            ..resumed
        }
    }

    /// Ends a source that was not resumed, with the effects that closing its consumer would have had.
    pub(super) fn end(mut self, router: &mut Router<'_>, purges: &mut Purges, turn: &mut Turn<'_>) {
        let Some(queue) = router.store.queue_mut(self.queue) else {
            return;
        };
        queue.remove_source();
        let unsettled = self.unsettled.drain();
        unsettled.iter().for_each(|id| queue.unreserve(*id));
        leave_queue(
            router,
            purges,
            None,
            self.queue,
            unsettled,
            self.outcome,
            turn,
        );
    }
}

fn settle_resumed(
    router: &mut Router<'_>,
    link: ConsumerKey,
    delivery: DeliveryId,
    outcome: Outcome,
    attach: &TerminusAttach,
    turn: &mut Turn<'_>,
) {
    let settle = Settle {
        deliveries: Deliveries::One(delivery),
        outcome,
        transaction: None,
        // The reply to the attach confirms it.
        ticket: Some(attach.ticket),
    };
    let result = try_settle(router, link.0, link.1, settle, turn);
    debug_assert_eq!(result, Ok(()), "the consumer has just been given it");
}

/// Takes over the unsettled deliveries of a consumer that is about to close.
pub(super) fn suspend_source(
    store: &mut Store,
    link: ConsumerKey,
    source: &mut Source,
    lost: bool,
) {
    source.outcome = if lost {
        Outcome::Failed
    } else {
        Outcome::Released
    };
    if let Some(queue) = store.queue_mut(source.queue) {
        source.unsettled = queue.suspend(link);
    }
}
