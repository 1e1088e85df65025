// SPDX-License-Identifier: Apache-2.0
//! Audit log lines about messages: sent, consumed, acknowledged, and added to transactions.

use hind_model::event::Delivery;
use hind_model::id::{ConnectionId, MessageId, QueueId, TransactionId};
use hind_model::message::Message;

use crate::audit::AuditLogger;
use crate::audit_log::audit;
use crate::clients::Clients;
use crate::queue::dispatch::{Guarded, all_deliveries};
use crate::state::operation::Operation;
use crate::store::Store;
use crate::store::message_log::describe_message;
use crate::turn::Turn;

const LOGGER: AuditLogger = AuditLogger::Message;

/// What happened to an operation of a transaction.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum TransactionStep {
    /// It was added to the transaction.
    Added(TransactionId),
    /// It was rolled back with the transaction.
    RolledBack(TransactionId),
}

/// Audits a sent message, after it has got its id.
#[cold]
pub(crate) fn audit_sent(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    message: &Message,
    turn: &mut Turn<'_>,
) {
    let what = || {
        let address = &message.address;
        let message = describe_message(message);
        format!("sent a message {message}, context: {address}, transaction: null")
    };
    audit(store, clients, LOGGER, 601_500, from, what, turn);
}

/// Audits the deliveries of one dispatch: the events from index `since` on, and the `packets` that wait for the gate.
#[cold]
pub(crate) fn audit_delivered(
    store: &Store,
    clients: &Clients,
    queue: QueueId,
    since: usize,
    packets: &[Guarded],
    turn: &mut Turn<'_>,
) {
    let Some(queue) = store.queue(queue) else {
        return;
    };
    let what = |given: &Delivery| {
        let message = describe_message(&given.message);
        format!("is consuming a message from {}: {message}", queue.name())
    };
    let all = all_deliveries(&turn.events[since..], packets);
    let all = Vec::from_iter(all.map(|(to, delivery)| (to, what(delivery))));
    for (to, what) in all {
        audit(store, clients, LOGGER, 601_501, to, || what, turn);
    }
}

/// Audits acknowledgements. Call it before the messages are removed from the queue.
pub(crate) fn audit_acknowledged(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    queue: QueueId,
    messages: &[MessageId],
    turn: &mut Turn<'_>,
) {
    for message in describe_entries(store, queue, messages) {
        let what = || format!("acknowledged message from {message}, transaction: null");
        audit(store, clients, LOGGER, 601_502, from, what, turn);
    }
}

/// Audits a send or acknowledgement in a transaction.
pub(crate) fn audit_operation(
    store: &Store,
    clients: &Clients,
    from: ConnectionId,
    operation: &Operation,
    step: TransactionStep,
    turn: &mut Turn<'_>,
) {
    let parts = match operation {
        Operation::Send(send) => vec![(601_760, describe_message(&send.message).to_string())],
        Operation::Settle {
            queue, messages, ..
        } => {
            let all = describe_entries(store, *queue, messages);
            all.map(|text| (601_759, text)).collect()
        }
    };
    for (added, text) in parts {
        let (number, what) = match step {
            TransactionStep::Added(id) if added == 601_760 => (
                added,
                format!("added a message send for: {text} to transaction: {id}"),
            ),
            TransactionStep::Added(id) => (
                added,
                format!("added acknowledgement of a message from {text} to transaction: {id}"),
            ),
            TransactionStep::RolledBack(id) => (
                601_761,
                format!("rolled back transaction {id} involving {text}"),
            ),
        };
        audit(store, clients, LOGGER, number, from, || what, turn);
    }
}

/// `<queue>: <message>` for each of the messages that is still on the queue.
fn describe_entries(
    store: &Store,
    queue: QueueId,
    messages: &[MessageId],
) -> impl Iterator<Item = String> {
    let queue = store.queue(queue);
    messages.iter().filter_map(move |id| {
        let queue = queue?;
        let message = &queue.entry(*id)?.message;
        Some(format!("{}: {}", queue.name(), describe_message(message)))
    })
}
