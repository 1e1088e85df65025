// SPDX-License-Identifier: Apache-2.0
//! Deliveries that stay with their consumer after a rollback, because its client redelivers them by itself
//! ([`KeepOnRollback`](hind_model::command::ConsumerCommand::KeepOnRollback)).

use hind_model::command::Deliveries;
use hind_model::event::{Concluded, Conclusion, Event};
use hind_model::id::{DeliveryId, MessageId, QueueId};
use hind_model::ordered::OrderedMap;

use crate::clients::Clients;
use crate::keys::ConsumerKey;
use crate::store::Store;
use crate::turn::Turn;

/// The deliveries that a consumer is about to settle in a transaction, if it keeps them on rollback.
pub(super) fn to_keep(
    store: &mut Store,
    clients: &Clients,
    key: ConsumerKey,
    deliveries: Deliveries,
) -> Vec<(DeliveryId, MessageId)> {
    let Some(consumer) = clients
        .consumer_mut(store, key)
        .filter(|it| it.keeps_on_rollback)
    else {
        return Vec::new();
    };
    let unsettled = &consumer.unsettled;
    match deliveries {
        Deliveries::One(id) => Vec::from_iter(unsettled.message(id).map(|message| (id, message))),
        Deliveries::UpTo(last) => {
            let all = unsettled.deliveries().zip(unsettled.iter());
            all.take_while(|(id, _)| *id <= last).collect()
        }
    }
}

/// Remembers the consumer of the `deliveries` whose messages a transaction has `taken`; both are in the order of delivery.
/// The others, which a non-destructive queue keeps anyway, are settled already.
pub(super) fn remember(
    store: &mut Store,
    key: ConsumerKey,
    queue: QueueId,
    deliveries: Vec<(DeliveryId, MessageId)>,
    taken: &[MessageId],
    turn: &mut Turn<'_>,
) {
    let (mut taken, mut settled) = (taken.iter().peekable(), Vec::new());
    for (delivery, message) in deliveries {
        if taken.next_if_eq(&&message).is_some() {
            store.keep_transacted((queue, message), (key, delivery));
        } else {
            settled.push(delivery);
        }
    }
    if !settled.is_empty() {
        notify(key, settled, Conclusion::Settled, turn);
    }
}

/// Notifies the consumers of `messages` that their transaction has ended. With [`Conclusion::Kept`], the messages of those that
/// are still open return to them and leave the list.
pub(super) fn conclude(
    store: &mut Store,
    clients: &Clients,
    queue: QueueId,
    messages: &mut Vec<MessageId>,
    conclusion: Conclusion,
    turn: &mut Turn<'_>,
) {
    if !store.has_transacted() {
        return;
    }
    let mut concluded: OrderedMap<ConsumerKey, Vec<DeliveryId>> = OrderedMap::new();
    // Newest first: each delivery is then restored at the front, and no others have to move.
    messages.reverse();
    messages.retain(|message| {
        let Some((key, delivery)) = store.take_transacted((queue, *message)) else {
            return true;
        };
        let Some(consumer) = clients.consumer_mut(store, key) else {
            return true;
        };
        concluded.entry(key).or_default().push(delivery);
        if conclusion == Conclusion::Kept {
            consumer.unsettled.restore(delivery, *message);
            consumer.acknowledged = consumer.acknowledged.saturating_sub(1);
        }
        conclusion != Conclusion::Kept
    });
    messages.reverse();
    for (key, deliveries) in concluded {
        notify(key, deliveries, conclusion, turn);
    }
}

/// The event confirms nothing to the client, so it bypasses the gate. It thus precedes the reply to the commit or rollback,
/// on whichever connection that was requested.
fn notify(
    key: ConsumerKey,
    deliveries: Vec<DeliveryId>,
    conclusion: Conclusion,
    turn: &mut Turn<'_>,
) {
    let concluded = Concluded {
        consumer: key.1,
        deliveries,
        conclusion,
    };
    turn.events
        .push((key.0, Event::Concluded(Box::new(concluded))));
}

/// Makes a consumer keep its deliveries on rollback.
pub(crate) fn keep_on_rollback(store: &mut Store, clients: &Clients, key: ConsumerKey) {
    if let Some(consumer) = clients.consumer_mut(store, key) {
        consumer.keeps_on_rollback = true;
    }
}

/// Counts a failed attempt of a delivery that stays with its consumer. It is stored with the next redelivery by the broker.
pub(crate) fn count_attempt(
    store: &mut Store,
    clients: &Clients,
    key: ConsumerKey,
    delivery: DeliveryId,
) {
    let message = clients
        .consumer_mut(store, key)
        .and_then(|it| it.unsettled.message(delivery));
    let queue = clients.queue_of(key).and_then(|id| store.queue_mut(id));
    if let Some((queue, id)) = queue.zip(message) {
        queue.count_attempt(id);
    }
}
