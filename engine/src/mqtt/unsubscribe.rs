// SPDX-License-Identifier: Apache-2.0
//! Ends subscriptions. The queue is deleted before the record of its subscription.

use hind_model::event::Refusal;
use hind_model::id::{ClientSessionId, ConnectionId, ConsumerId};

use super::roaming::unsubscribe_elsewhere;
use crate::bindings::delete_queue;
use crate::delivery::consumer::close_consumer;
use crate::history::sessions::offset_removal;
use crate::journal::record::{Record, SubscriptionRecord};
use crate::queue_operation::Purges;
use crate::routing::Router;
use crate::store::causes::Cause;
use crate::store::facts::Fact;
use crate::turn::{Turn, Unit};

/// Closes a consumer, and removes its stored subscription.
pub(super) fn unsubscribe(
    router: &mut Router<'_>,
    purges: &mut Purges,
    from: ConnectionId,
    session: ClientSessionId,
    consumer: ConsumerId,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let client = router.clients.get(from);
    let client = client.ok_or(Refusal::Unknown("client"))?;
    let queue = client.consumers.get(&consumer).copied();
    let queue = queue.ok_or(Refusal::Unknown("consumer"))?;
    let of = router.store.queue(queue);
    let kept = of.and_then(|queue| queue.consumers().get(&(from, consumer))?.subscription);
    close_consumer(router, purges, (from, consumer), false, turn);
    let kept = kept.and_then(|id| router.store.client_sessions().subscription_record(id));
    if let Some(record) = kept.filter(|record| record.session == session) {
        drop_subscription(router, Some(from), &record, turn);
    }
    Ok(())
}

/// Deletes the queue of a subscription, unless others share it on some node, and then forgets the subscription.
pub(crate) fn drop_subscription<'a>(
    router: &mut Router<'_>,
    cause: impl Into<Cause<'a>> + Copy,
    record: &SubscriptionRecord,
    turn: &mut Turn<'_>,
) {
    let queue = router.store.queues().named(&record.queue);
    let queue = queue.map(|queue| queue.id());
    let others = record.shared && router.store.client_sessions().sharing(&record.queue) > 1;
    if let Some(id) = queue.filter(|_| !record.queue.is_empty() && !others) {
        let queue = router.store.queue_mut(id);
        if let Some(queue) = queue.filter(|it| record.shared && !it.consumers().is_empty()) {
            // The remaining consumers have transient sessions, so the queue is deleted with the last of them.
            queue.end_with_last_consumer();
            router.store.note(Fact::QueueChanged(id));
        } else if !(record.shared && router.cluster.begin_drain(router.store, id, turn.now)) {
            delete_queue(router.store, router.clients, cause, id, turn);
        }
    }
    unsubscribe_elsewhere(router, record, turn);
    let mut unit = Unit::from_iter(offset_removal(router.store.state(), record));
    unit.push(Record::SubscriptionRemoved(record.id));
    router.store.write(cause, &unit, true, turn);
}
