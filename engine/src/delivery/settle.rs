// SPDX-License-Identifier: Apache-2.0
//! Applies the outcome of deliveries: acknowledged, released, failed or rejected.

use hind_model::command::{Deliveries, Outcome, Reject, Settle, Settling};
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, ConsumerId, DeliveryId, MessageId, QueueId};
use hind_model::time::Now;
use hind_model::trace::Settlement;

use super::redelivery::redeliver;
use crate::audit_log::messages::audit_acknowledged;
use crate::clients::Clients;
use crate::clients::settlements::{SettlementKind, Settlements};
use crate::fate::{DeadReason, Fate};
use crate::keys::{ConsumerKey, QueuedMessage};
use crate::lifetime::dead_letter::dead_letter;
use crate::lifetime::expiry::expire_message;
use crate::queue::consumer::Settled;
use crate::routing::Router;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::store::commit::removal::{Removal, purge_returned};
use crate::turn::Turn;

/// Applies a consumer's outcome outside a transaction.
///
/// # Errors
/// The consumer or its deliveries are unknown.
pub(crate) fn try_settle(
    router: &mut Router<'_>,
    from: ConnectionId,
    id: ConsumerId,
    settle: Settle,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let queue = consumer_queue(router.clients, (from, id))?;
    let Some(messages) = take_deliveries(router.store, (from, id), queue, settle, turn.now)? else {
        return Ok(());
    };
    if router.store.settings().audit.message && settle.outcome == Outcome::Accepted {
        audit_acknowledged(router.store, router.clients, from, queue, &messages, turn);
    }
    if settle.outcome == Outcome::Accepted {
        router
            .own
            .carriers
            .acknowledged(router.store, router.clients, (from, id), &messages, turn);
    }
    let confirmed = settle.ticket.is_some();
    settle_messages(
        router,
        Some(from),
        queue,
        &messages,
        settle.outcome,
        confirmed,
        turn,
    );
    // The limit of unsettled deliveries may have held the consumer back.
    router.store.mark_dirty(queue);
    Ok(())
}

/// Dead-letters deliveries with the consumer's reason.
///
/// # Errors
/// The consumer or its deliveries are unknown.
pub(crate) fn try_reject(
    router: &mut Router<'_>,
    key: ConsumerKey,
    reject: &Reject,
    turn: &mut Turn<'_>,
) -> Result<(), Refusal> {
    let queue = consumer_queue(router.clients, key)?;
    let settle = Settle {
        deliveries: reject.deliveries,
        outcome: Outcome::Rejected,
        transaction: None,
        ticket: reject.ticket,
    };
    let messages = take_deliveries(router.store, key, queue, settle, turn.now)?;
    for message in messages.unwrap_or_default() {
        let (reason, detail) = (DeadReason::Rejected, Some(reject.cause.as_str()));
        dead_letter(
            router,
            Some(key.0),
            QueuedMessage::new(queue, message),
            reason,
            detail,
            turn,
        );
    }
    router.store.mark_dirty(queue);
    Ok(())
}

/// The queue of a consumer, or the refusal for an unknown one.
pub(crate) fn consumer_queue(
    clients: &Clients,
    (from, id): ConsumerKey,
) -> Result<QueueId, Refusal> {
    let client = clients.get(from).ok_or(Refusal::Unknown("client"))?;
    let queue = client.consumers.get(&id).copied();
    queue.ok_or(Refusal::Unknown("consumer"))
}

/// Removes deliveries from their consumer, and returns the messages that the outcome applies to. `None` for a browser,
/// which holds no message.
pub(crate) fn take_deliveries(
    store: &mut Store,
    key: ConsumerKey,
    queue: QueueId,
    settle: Settle,
    now: Now,
) -> Result<Option<Settled>, Refusal> {
    let queue = store.queue_mut(queue);
    let queue = queue.ok_or(Refusal::Unknown("queue"))?;
    if queue.browsers().contains_key(&key) {
        return Ok(None);
    }
    let consumer = queue.consumer_mut(key);
    let consumer = consumer.ok_or(Refusal::Unknown("consumer"))?;
    let messages = consumer.unsettled.settle(settle.deliveries);
    if messages.is_empty() {
        return Err(Refusal::Unknown("delivery"));
    }
    consumer.unanswered_since = None;
    if settle.outcome == Outcome::Accepted {
        consumer.acknowledged += messages.len() as u64;
        consumer.last_acknowledged = Some(now);
    }
    Ok(Some(queue.taken_of(messages, settle.outcome)))
}

/// Excludes the message of a delivery from redelivery to the same consumer.
pub(crate) fn decline_delivery(
    store: &mut Store,
    clients: &Clients,
    from: ConnectionId,
    id: ConsumerId,
    delivery: DeliveryId,
) {
    let client = clients.get(from);
    let queue = client.and_then(|client| client.consumers.get(&id));
    let queue = queue.and_then(|queue| store.queue_mut(*queue));
    match queue {
        Some(queue) if queue.is_stream() => queue.decline_in_stream((from, id), delivery),
        Some(queue) => queue.decline((from, id), delivery),
        None => {}
    }
}

/// Switches a consumer to explicit settlement of each delivery.
pub(crate) fn settle_by_delivery(store: &mut Store, clients: &Clients, key: ConsumerKey) {
    if let Some(consumer) = clients.consumer_mut(store, key) {
        consumer.settling = Settling::ByDelivery;
    }
}

/// Fails deliveries that are settled in an XA branch which has already been rolled back.
pub(crate) fn settle_in_rolled_back_branch(
    router: &mut Router<'_>,
    key: ConsumerKey,
    queue_id: QueueId,
    deliveries: Deliveries,
    turn: &mut Turn<'_>,
) {
    let queue = router.store.queue_mut(queue_id);
    let consumer = queue.and_then(|queue| queue.consumer_mut(key));
    let messages = consumer.map(|consumer| consumer.unsettled.settle(deliveries));
    let messages = messages.unwrap_or_default();
    settle_messages(
        router,
        None,
        queue_id,
        &messages,
        Outcome::Failed,
        false,
        turn,
    );
    router.store.mark_dirty(queue_id);
}

/// Applies an outcome to messages that were taken from their consumer. `confirmed`: the client waits until it is
/// durable. What exceeds the work budget is left for later turns.
pub(crate) fn settle_messages(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    queue: QueueId,
    messages: &[MessageId],
    outcome: Outcome,
    confirmed: bool,
    turn: &mut Turn<'_>,
) {
    let mut portions = messages.chunks(router.store.portion());
    for portion in portions.by_ref() {
        settle_portion(router, from, queue, portion, outcome, confirmed, turn);
        if router.store.is_exhausted() {
            break;
        }
    }
    if portions.len() == 0 {
        return;
    }
    let operation = |messages: &[MessageId]| Operation::Settle {
        queue,
        messages: messages.to_vec(),
        outcome,
    };
    let returns = matches!(outcome, Outcome::Released | Outcome::Failed);
    router.clients.defer_settlements(
        router.store,
        Settlements {
            from,
            operations: Vec::from_iter(portions.map(operation)).into_iter(),
            kind: SettlementKind::Apply { confirmed },
            suspended: Vec::from_iter(returns.then_some(queue)),
        },
    );
}

fn settle_portion(
    router: &mut Router<'_>,
    from: Option<ConnectionId>,
    queue: QueueId,
    messages: &[MessageId],
    outcome: Outcome,
    confirmed: bool,
    turn: &mut Turn<'_>,
) {
    let declined = router
        .store
        .queues_mut()
        .stream_mut(queue)
        .and_then(|it| it.stream())
        .map(|it| &it.declined);
    let others: Vec<MessageId>;
    let messages = match declined.filter(|it| !it.is_empty()) {
        // A stream has no other consumer that could take them, so they count as rejected.
        Some(declined) => {
            let skipped: Vec<_>;
            (skipped, others) = messages.iter().partition(|it| declined.contains(*it));
            router.store.commit_removal(
                from,
                Removal::Messages(queue, &skipped, Fate::DeadLettered(DeadReason::Rejected)),
                confirmed,
                turn,
            );
            &others
        }
        None => messages,
    };
    match outcome {
        Outcome::Accepted => {
            let fate = Fate::Acknowledged;
            router.store.commit_removal(
                from,
                Removal::Messages(queue, messages, fate),
                confirmed,
                turn,
            );
        }
        Outcome::Released => release_messages(router.store, queue, messages, turn),
        Outcome::Failed => messages
            .iter()
            .for_each(|message| redeliver(router, from, queue, *message, turn)),
        Outcome::Rejected => messages.iter().for_each(|it| {
            dead_letter(
                router,
                from,
                QueuedMessage::new(queue, *it),
                DeadReason::Rejected,
                None,
                turn,
            )
        }),
        Outcome::Expired => messages
            .iter()
            .for_each(|message| expire_message(router, Cause::default(), queue, *message, turn)),
    }
    if matches!(outcome, Outcome::Released | Outcome::Failed) {
        purge_returned(router.store, queue, messages, turn);
    }
}

fn release_messages(
    store: &mut Store,
    queue_id: QueueId,
    messages: &[MessageId],
    turn: &mut Turn<'_>,
) {
    for (place, message) in messages.iter().enumerate() {
        store.trace_return(
            QueuedMessage::new(queue_id, *message),
            Settlement::Released,
            turn.now,
        );
        if let Some(queue) = store.queue_mut(queue_id) {
            queue.hold(*message);
            if place == 0 {
                queue.count_release(*message, turn.now.monotonic);
            }
        }
        store.make_ready(queue_id, *message, turn.now);
    }
}
