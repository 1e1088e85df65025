// SPDX-License-Identifier: Apache-2.0
//! Applies the [policy](crate::address::full_policy) of a full address, and resumes its producers.

use std::time::Duration;

use hind_model::address::settings::AddressFullPolicy;
use hind_model::event::{Block, Refusal};
use hind_model::id::{AddressId, ConnectionId};

use super::FlowControl;
use crate::address::full_policy::Admission;
use crate::address::registry::Address;
use crate::clients::Clients;
use crate::incident::Incident;
use crate::notice::{Fill, Notice};
use crate::store::Store;
use crate::turn::Turn;

/// The minimum interval between log lines about one blocked address.
const ADDRESS_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The minimum interval between log lines about the global limits.
const GLOBAL_LOG_INTERVAL: Duration = Duration::from_secs(60);

impl FlowControl {
    /// The refusal of credit or of an upload at a full address. No plan is possible yet, because the message has not arrived.
    pub(crate) fn refuses_at_once(&self, store: &Store, id: AddressId) -> Option<Refusal> {
        let address = store.address(id)?;
        let fails = store.admission(address) == Admission::Refuse;
        let disk_fails = self.disk_admission(Some(address)) == Admission::Refuse;
        (fails || disk_fails).then(|| full(address))
    }

    /// Logs that the broker has reached a global memory limit, or is well below it again.
    pub(crate) fn note_global_limit(&mut self, store: &Store, turn: &mut Turn<'_>) {
        if store.is_globally_full() {
            let now = turn.now.monotonic;
            if self.global_limit.begins(now, GLOBAL_LOG_INTERVAL) {
                turn.notices.push(Notice::GlobalFull(store.global_fill()));
            }
        } else if store.is_well_below_global_limit() && self.global_limit.ends() {
            turn.notices
                .push(Notice::GlobalNotFull(store.global_fill()));
        }
    }

    /// Whether [`FlowControl::note_global_limit`] may have something to log.
    #[inline]
    pub(crate) fn is_global_limit_news(&self, store: &Store) -> bool {
        store.is_globally_full() != self.global_limit.is_active()
    }

    /// Blocks the connection's producers until the address has capacity.
    pub(crate) fn block(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        let Some(address) = store.address(id) else {
            return;
        };
        let block = Block::AddressFull(address.record.name.clone());
        self.note_waiting(store, id, &block, turn);
        turn.events.extend(clients.block(from, block));
    }

    /// Records and logs that a producer waits for the address.
    pub(super) fn note_waiting(
        &mut self,
        store: &mut Store,
        id: AddressId,
        block: &Block,
        turn: &mut Turn<'_>,
    ) {
        let Block::AddressFull(address) = block else {
            return self.note_blocked_by_disk(store.state(), id, turn);
        };
        self.blocking.insert(id, address.clone());
        let known = store.address_mut(id);
        // Under `FAIL`, producers learn of the full address from their refusals.
        let known = known.filter(|known| {
            known.shut || known.settings.address_full_policy != AddressFullPolicy::Fail
        });
        let now = turn.now.monotonic;
        if known.is_some_and(|known| known.blocked.begins(now, ADDRESS_LOG_INTERVAL)) {
            let (address, fill) = (address.clone(), store.fill(id));
            turn.notices.push(Notice::AddressBlocked { address, fill });
        }
        self.watch(store, id);
    }

    /// Arranges for a blocked address to be looked at again when it may have capacity. Returns false if it has now.
    fn watch(&mut self, store: &mut Store, id: AddressId) -> bool {
        let Some(address) = store.address(id) else {
            return false;
        };
        let is_closed = address.shut || address.is_full();
        let is_blocked = is_closed || store.is_full(address);
        if !is_closed {
            self.review_below = self.review_below.max(store.global_level());
            self.behind_global.insert(id);
        }
        store.addresses_mut().watch(id);
        is_blocked
    }

    /// Resumes the producers of the addresses that have capacity again.
    pub(crate) fn unblock(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        let mut candidates =
            Vec::from_iter(std::iter::from_fn(|| store.addresses_mut().next_changed()));
        if self.may_have_global_capacity(store) {
            self.review_below = 0;
            candidates.extend(std::mem::take(&mut self.behind_global));
        }
        for id in candidates {
            if self.blocking.contains_key(&id) && !self.watch(store, id) {
                self.behind_global.remove(&id);
                self.unblock_address(store, clients, id, turn);
            }
        }
    }

    /// Resumes the producers of an address that has capacity or was deleted.
    fn unblock_address(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        let Some(address) = self.blocking.remove(&id) else {
            return;
        };
        let block = Block::AddressFull(address.clone());
        turn.events.extend(clients.unblock(&block));
        let known = store.address_mut(id);
        if known.is_some_and(|known| known.blocked.ends()) {
            let fill = store.fill(id);
            turn.notices
                .push(Notice::AddressUnblocked { address, fill });
        }
        self.grant_waiting_credit(store, clients, &block, turn);
    }
}

/// Counts a dropped message, and logs the first of an address.
pub(crate) fn note_dropped(
    store: &mut Store,
    id: AddressId,
    fill: Option<Fill>,
    turn: &mut Turn<'_>,
) {
    store
        .addresses_mut()
        .count_incident(id, Incident::Dropped, turn.now.monotonic);
    store.count_dropped(|it| &mut it.full);
    let Some(address) = store.address_mut(id) else {
        return;
    };
    address.dropped += 1;
    if address.dropped == 1 {
        turn.notices.push(Notice::AddressDropping {
            address: address.record.name.clone(),
            fill,
        });
    }
}

fn full(address: &Address) -> Refusal {
    Refusal::AddressFull(address.record.name.clone())
}
