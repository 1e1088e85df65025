// SPDX-License-Identifier: Apache-2.0
//! Deletes an address together with its queues, over several turns if it has many.

use std::collections::VecDeque;

use hind_model::id::{AddressId, ConnectionId};

use crate::bindings::{delete_address, delete_queue};
use crate::clients::Clients;
use crate::store::Store;
use crate::turn::Turn;

/// Above this many queues the newest is deleted first, because removing the oldest moves all others in the address's list.
const MANY: usize = 1_024;

/// The addresses whose queues are being deleted.
#[derive(Debug, Default)]
pub(crate) struct AddressDeletions {
    /// Each with the client that waits for it.
    pending: VecDeque<(ConnectionId, AddressId)>,
}

/// Returns false if the work budget ended first.
fn try_delete_address(
    store: &mut Store,
    clients: &mut Clients,
    from: ConnectionId,
    id: AddressId,
    turn: &mut Turn<'_>,
) -> bool {
    // A temporary address is deleted with its last queue.
    while let Some(address) = store.address(id) {
        let next = match address.queues.len() > MANY {
            true => address.queues.last(),
            false => address.queues.first(),
        };
        match next.copied() {
            None => delete_address(store, Some(from), id, turn),
            Some(_) if store.is_exhausted() => return false,
            Some(queue) => delete_queue(store, clients, Some(from), queue, turn),
        }
    }
    true
}

impl AddressDeletions {
    /// Deletes an address and its queues. The client waits until that has ended.
    pub(crate) fn delete_address_and_queues(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        if !try_delete_address(store, clients, from, id, turn) {
            clients.begin_job(Some(from));
            self.pending.push_back((from, id));
        }
    }

    pub(crate) fn is_busy(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Continues the oldest deletion.
    pub(crate) fn continue_deletion(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        if let Some(&(from, id)) = self.pending.front()
            && try_delete_address(store, clients, from, id, turn)
        {
            self.pending.pop_front();
            clients.end_job(store, Some(from), turn);
        }
    }
}
