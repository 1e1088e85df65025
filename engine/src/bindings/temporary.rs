// SPDX-License-Identifier: Apache-2.0
//! Temporary queues and addresses, which end with the connection that created them.

use hind_model::id::{AddressId, ConnectionId, QueueId};

use crate::bindings::{delete_address, delete_queue};
use crate::clients::Clients;
use crate::store::Store;
use crate::turn::Turn;

/// Deletes the temporary queues of a closed connection, whose consumers have closed. Returns false if the work budget
/// ended first.
pub(crate) fn delete_temporary(
    store: &mut Store,
    clients: &mut Clients,
    client: ConnectionId,
    turn: &mut Turn<'_>,
) -> bool {
    loop {
        let is_exhausted = store.is_exhausted();
        let Some(of) = clients.get_mut(client) else {
            return true;
        };
        let Some(id) = of.temporary.first().copied() else {
            return true;
        };
        if is_exhausted {
            return false;
        }
        of.temporary.remove(&id);
        match store.queue_mut(id) {
            // It drains to the members on other nodes.
            Some(queue) if queue.owner().is_none() => {}
            Some(queue) if queue.is_temporary() && !queue.has_no_consumers() => {
                queue.outlive_owner()
            }
            _ => delete_queue(store, clients, Some(client), id, turn),
        }
    }
}

/// Deletes an address if it was created for temporary queues and has none left.
pub(crate) fn delete_temporary_address(
    store: &mut Store,
    from: Option<ConnectionId>,
    id: AddressId,
    turn: &mut Turn<'_>,
) {
    let address = store.address(id);
    if address.is_some_and(|address| address.record.temporary && address.queues.is_empty()) {
        delete_address(store, store.gate().unless_stalled(from), id, turn);
    }
}

/// Deletes the temporary addresses that the journal still holds after a restart.
pub(crate) fn delete_temporary_addresses(store: &mut Store, turn: &mut Turn<'_>) {
    let addresses = store.addresses().iter();
    let temporary = addresses.filter(|address| address.record.temporary);
    let ids: Vec<_> = temporary.map(|address| address.record.id).collect();
    for id in ids {
        delete_temporary_address(store, None, id, turn);
    }
}

/// Marks a queue for deletion when the connection closes.
pub(crate) fn end_with_connection(
    store: &mut Store,
    clients: &mut Clients,
    client: ConnectionId,
    queue: QueueId,
) {
    if let Some(of) = store.queue_mut(queue) {
        of.end_with_connection(client);
    }
    if let Some(client) = clients.get_mut(client) {
        client.temporary.insert(queue);
    }
}

/// Marks a queue for deletion when its last consumer closes or, if it never has one, the connection.
pub(crate) fn end_with_last_consumer(
    store: &mut Store,
    clients: &mut Clients,
    client: ConnectionId,
    queue: QueueId,
) {
    end_with_connection(store, clients, client, queue);
    if let Some(of) = store.queue_mut(queue) {
        of.end_with_last_consumer();
    }
}
