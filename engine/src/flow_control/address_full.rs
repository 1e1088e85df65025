// SPDX-License-Identifier: Apache-2.0
//! Applies the [policy](crate::address::full_policy) of a full address, and resumes its producers.

use std::time::Duration;

use hind_model::address::settings::{AddressFullPolicy, DiskFullPolicy};
use hind_model::event::{Block, Refusal};
use hind_model::id::{AddressId, ConnectionId};
use hind_model::message::Message;

use super::FlowControl;
use crate::address::full_policy::{Admission, Verdict};
use crate::address::registry::Address;
use crate::clients::Clients;
use crate::clients::session::role::Role;
use crate::incident::Incident;
use crate::notice::{Fill, Notice};
use crate::paging::PageStore;
use crate::store::Store;
use crate::turn::Turn;

/// The minimum interval between log lines about one blocked address.
const ADDRESS_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// The minimum interval between log lines about the global limits.
const GLOBAL_LOG_INTERVAL: Duration = Duration::from_secs(60);

impl FlowControl {
    /// Refuses an AMQP message while its address is above `max-size-bytes-reject-threshold`.
    pub(crate) fn check_reject_threshold(
        store: &Store,
        clients: &Clients,
        from: ConnectionId,
        message: &Message,
        id: AddressId,
    ) -> Result<(), Refusal> {
        if message.original.is_some()
            && let Some(address) = store.address(id)
            && address.exceeds_reject_threshold()
            && clients.role(from) != Role::Node
        {
            return Err(full(address));
        }
        Ok(())
    }

    /// Applies the address's policy to one more message, and blocks its producer if the policy says so.
    ///
    /// # Errors
    /// The address refuses the message.
    pub(crate) fn admit(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        pages: &mut PageStore,
        from: ConnectionId,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) -> Result<Verdict, Refusal> {
        let Some(address) = store.address(id) else {
            return Ok(Verdict::Accept);
        };
        let admission = match address.shut {
            true => Admission::Block,
            false => store.admission(address),
        };
        match admission {
            Admission::Accept if !address.pages_by_policy() => {}
            Admission::Accept => pages.wait_for_pages(store, clients, from, id, turn),
            _ if clients.role(from) == Role::Node => {
                pages.wait_for_pages(store, clients, from, id, turn)
            }
            Admission::Refuse => return Err(full(address)),
            Admission::Drop => {
                let fill = store.fill(id);
                note_dropped(store, id, Some(fill), turn);
                return Ok(Verdict::Drop);
            }
            Admission::Block => self.block(store, clients, from, id, turn),
        }
        Ok(Verdict::Accept)
    }

    /// The refusal that a send to the address would get now, if any. It can be checked before the message has arrived.
    pub(crate) fn refuses_at_once(&self, store: &Store, id: AddressId) -> Option<Refusal> {
        let address = store.address(id)?;
        let fails = store.admission(address) == Admission::Refuse;
        let disk_fails = self.disk_full.is_some()
            && self.policy_for_send_in_flight(store.state(), id) == DiskFullPolicy::Fail;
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
    fn block(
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
        if !is_closed {
            self.behind_global.insert(id);
        }
        store.watch_address(id);
        is_closed || store.is_globally_full()
    }

    /// Resumes the producers of the addresses that have capacity again.
    pub(crate) fn unblock(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        let mut candidates = Vec::from_iter(std::iter::from_fn(|| store.next_changed_address()));
        if !store.is_globally_full() {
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
    store.count_incident(id, Incident::Dropped, turn.now.wall);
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
