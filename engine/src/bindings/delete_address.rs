// SPDX-License-Identifier: Apache-2.0
//! Deletes an address together with its queues, over several turns if it has many.

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::id::{AddressId, ConnectionId};

use crate::bindings::{delete_address, delete_queue};
use crate::clients::Clients;
use crate::store::Store;
use crate::store::causes::Cause;
use crate::turn::Turn;

/// Above this many queues the newest is deleted first, because removing the oldest moves all others in the address's list.
const MANY: usize = 1_024;

/// The addresses whose queues are being deleted.
#[derive(Debug, Default)]
pub(crate) struct AddressDeletions {
    pending: VecDeque<PendingDeletion>,
}

/// An address, with the parts of its deletion's [`Cause`].
#[derive(Debug)]
struct PendingDeletion {
    address: AddressId,
    client: Option<ConnectionId>,
    via: Option<Arc<str>>,
}

/// Returns false if the work budget ended first.
fn try_delete_address(
    store: &mut Store,
    clients: &mut Clients,
    cause: Cause<'_>,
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
            None => delete_address(store, cause, id, turn),
            Some(_) if store.is_exhausted() => return false,
            Some(queue) => delete_queue(store, clients, cause, queue, turn),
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
        cause: Cause<'_>,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        if !try_delete_address(store, clients, cause, id, turn) {
            clients.begin_job(cause.client);
            self.pending.push_back(PendingDeletion {
                address: id,
                client: cause.client,
                via: cause.via.map(Arc::from),
            });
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
        let Some(oldest) = self.pending.front() else {
            return;
        };
        let cause = Cause {
            via: oldest.via.as_deref(),
            ..oldest.client.into()
        };
        if try_delete_address(store, clients, cause, oldest.address, turn) {
            clients.end_job(store, cause.client, turn);
            self.pending.pop_front();
        }
    }
}
