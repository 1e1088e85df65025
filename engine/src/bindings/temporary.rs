// SPDX-License-Identifier: Apache-2.0
//! Temporary queues and addresses, which end with the connection that created them.

use hind_model::id::{AddressId, ConnectionId, QueueId};

use crate::bindings::delete_address;
use crate::bindings::delete_queue;
use crate::context::Context;
use crate::turn::Turn;

/// Deletes the temporary queues of a closed connection, whose consumers have closed. Returns false if the work budget
/// ended first.
pub(crate) fn delete_temporary(
    cx: &mut Context,
    client: ConnectionId,
    turn: &mut Turn<'_>,
) -> bool {
    loop {
        let is_exhausted = cx.is_exhausted();
        let Some(of) = cx.clients.get_mut(client) else {
            return true;
        };
        let Some(id) = of.temporary.first().copied() else {
            return true;
        };
        if is_exhausted {
            return false;
        }
        of.temporary.remove(&id);
        match cx.state.queues.get_mut(id) {
            Some(queue) if queue.is_temporary() && !queue.has_no_consumers() => {
                queue.outlive_owner()
            }
            _ => delete_queue(cx, Some(client), id, turn),
        }
    }
}

/// Deletes an address if it was created for temporary queues and has none left.
pub(crate) fn delete_temporary_address(
    cx: &mut Context,
    from: Option<ConnectionId>,
    id: AddressId,
    turn: &mut Turn<'_>,
) {
    let address = cx.state.addresses.get(id);
    if address.is_some_and(|address| address.record.temporary && address.queues.is_empty()) {
        delete_address(cx, cx.gate.unless_stalled(from), id, turn);
    }
}

/// Deletes the temporary addresses that the journal still holds after a restart.
pub(crate) fn delete_temporary_addresses(cx: &mut Context, turn: &mut Turn<'_>) {
    let addresses = cx.state.addresses.iter();
    let temporary = addresses.filter(|address| address.record.temporary);
    let ids: Vec<_> = temporary.map(|address| address.record.id).collect();
    for id in ids {
        delete_temporary_address(cx, None, id, turn);
    }
}

/// Marks a queue for deletion when the connection closes.
pub(crate) fn end_with_connection(cx: &mut Context, client: ConnectionId, queue: QueueId) {
    if let Some(of) = cx.state.queues.get_mut(queue) {
        of.end_with_connection(client);
    }
    if let Some(client) = cx.clients.get_mut(client) {
        client.temporary.insert(queue);
    }
}

/// Marks a queue for deletion when its last consumer closes or, if it never has one, the connection.
pub(crate) fn end_with_last_consumer(cx: &mut Context, client: ConnectionId, queue: QueueId) {
    end_with_connection(cx, client, queue);
    if let Some(of) = cx.state.queues.get_mut(queue) {
        of.end_with_last_consumer();
    }
}
