// SPDX-License-Identifier: Apache-2.0
//! Deliveries that leave a transaction before it is rolled back, and so stay with their consumers [AMQP 4.4.4.2].

use hind_model::command::Outcome;
use hind_model::id::{ConnectionId, ConsumerId, DeliveryId, MessageId, TransactionId};
use hind_model::ordered::OrderedMap;

use crate::clients::Clients;
use crate::state::operation::Operation;
use crate::store::Store;

/// Returns to their consumers those of `deliveries` that a local transaction holds.
pub(crate) fn withdraw_deliveries(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    id: TransactionId,
    deliveries: &[(ConsumerId, DeliveryId, MessageId)],
) {
    let mut wanted: OrderedMap<_, _> = deliveries
        .iter()
        .filter_map(|&(consumer, delivery, message)| {
            let key = (from, consumer);
            Some(((clients.queue_of(key)?, message), (key, delivery)))
        })
        .collect();
    let client = clients.get_mut(from);
    let Some(transaction) = client.and_then(|client| client.transactions.get_mut(&id)) else {
        return;
    };
    // Newest first: each delivery is then restored at the front, and no others have to move.
    for operation in transaction.operations.iter_mut().rev() {
        let Operation::Settle {
            queue,
            messages,
            outcome,
        } = operation
        else {
            continue;
        };
        let mut give_back = |message: MessageId| {
            let (key, delivery) = wanted.remove(&(*queue, message))?;
            let consumer = store.queue_mut(*queue)?.consumer_mut(key)?;
            consumer.unsettled.restore(delivery, message);
            let counted = u64::from(*outcome == Outcome::Accepted);
            consumer.acknowledged = consumer.acknowledged.saturating_sub(counted);
            Some(())
        };
        messages.retain(|message| give_back(*message).is_none());
    }
}
