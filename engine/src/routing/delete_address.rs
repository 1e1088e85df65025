// SPDX-License-Identifier: Apache-2.0
//! Deletes an address together with its queues, over several turns if it has many.

use std::collections::VecDeque;

use hind_model::id::{AddressId, ConnectionId};

use super::Router;
use crate::turn::Turn;

/// Above this many queues the newest is deleted first, because removing the oldest moves all others in the address's list.
const MANY: usize = 1_024;

/// The addresses whose queues are being deleted.
#[derive(Debug, Default)]
pub(crate) struct AddressDeletions {
    /// Each with the client that waits for it.
    pending: VecDeque<(ConnectionId, AddressId)>,
}

impl Router<'_> {
    /// Returns false if the work budget ended first.
    fn try_delete_address(
        &mut self,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) -> bool {
        // A temporary address is deleted with its last queue.
        while let Some(address) = self.cx.state.addresses.get(id) {
            let next = match address.queues.len() > MANY {
                true => address.queues.last(),
                false => address.queues.first(),
            };
            match next.copied() {
                None => self.delete_address(Some(from), id, turn),
                Some(_) if self.cx.is_exhausted() => return false,
                Some(queue) => self.delete_queue(Some(from), queue, turn),
            }
        }
        true
    }
}

impl AddressDeletions {
    /// Deletes an address and its queues. The client waits until that has ended.
    pub(crate) fn delete_address_and_queues(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        if !router.try_delete_address(from, id, turn) {
            router.cx.begin_job(Some(from));
            self.pending.push_back((from, id));
        }
    }

    pub(crate) fn is_busy(&self) -> bool {
        !self.pending.is_empty()
    }

    /// Continues the oldest deletion.
    pub(crate) fn continue_deletion(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        if let Some(&(from, id)) = self.pending.front()
            && router.try_delete_address(from, id, turn)
        {
            self.pending.pop_front();
            router.cx.end_job(Some(from), turn);
        }
    }
}
