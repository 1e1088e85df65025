// SPDX-License-Identifier: Apache-2.0
//! Applies `disk-full-policy` while the disk is full (manual, chapter Paging, "Monitoring Disk").

use hind_model::address::settings::DiskFullPolicy;
use hind_model::event::Block;
use hind_model::id::{AddressId, ConnectionId};
use hind_model::ordered::OrderedSet;

use super::FlowControl;
use crate::address::full_policy::Admission;
use crate::address::registry::Address;
use crate::clients::Clients;
use crate::journal::Scarcity;
use crate::notice::{DiskLimit, Notice};
use crate::settings::Settings;
use crate::state::State;
use crate::store::Store;
use crate::turn::Turn;

/// A disk that has reached a limit.
#[derive(Debug)]
pub(super) struct FullDisk {
    limit: DiskLimit,
    /// The addresses that have been logged as blocked by the disk.
    blocked_addresses: OrderedSet<AddressId>,
}

impl FlowControl {
    /// Compares the disk with `max-disk-usage` and `min-disk-free`.
    pub(crate) fn set_disk_usage(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        total: u64,
        free: u64,
        turn: &mut Turn<'_>,
    ) {
        self.disk_budget.configured = reached_limit(store.settings(), total, free);
        self.apply_disk_limits(store, clients, turn);
    }

    /// Whether the disk has reached a configured limit or its reserve.
    pub(crate) fn is_disk_full(&self) -> bool {
        self.disk_full.is_some()
    }

    /// The limit that the disk has reached, if any.
    pub(crate) fn reached_disk_limit(&self) -> Option<DiskLimit> {
        self.disk_full.as_ref().map(|full| full.limit)
    }

    /// Blocks or unblocks producers, by the configured limit and the reserve.
    pub(super) fn apply_disk_limits(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        turn: &mut Turn<'_>,
    ) {
        let is_scarce = self.disk_budget.scarcity > Scarcity::Ample;
        let reserve = is_scarce.then_some(DiskLimit::Reserve);
        let is_spared =
            self.disk_budget.headroom.is_freed && self.disk_budget.scarcity < Scarcity::Exhausted;
        let reached = self.disk_budget.configured.or(reserve);
        let reached = reached.filter(|_| !is_spared || self.disk_full.is_some());
        let blocked = reached.map_or(Scarcity::Ample, |_| Scarcity::Short);
        turn.storage
            .set_scarcity(self.disk_budget.scarcity.max(blocked));
        match (self.disk_full.take(), reached) {
            (None, Some(limit)) => {
                let blocked_addresses = OrderedSet::new();
                self.disk_full = Some(FullDisk {
                    limit,
                    blocked_addresses,
                });
                turn.notices.push(Notice::DiskFull(limit));
                for client in Vec::from_iter(clients.iter().map(|(id, _)| id)) {
                    self.block_on_full_disk(store, clients, client, turn);
                }
            }
            (Some(full), None) => {
                turn.notices.push(Notice::DiskFree(full.limit));
                turn.events.extend(clients.unblock(&Block::DiskFull));
                self.grant_waiting_credit(store, clients, &Block::DiskFull, turn);
                for address in full.blocked_addresses {
                    self.note_unblocked_by_disk(store, address, turn);
                }
            }
            (full, _) => self.disk_full = full,
        }
    }

    /// Logs that the producers of an address are blocked, once for each time that the disk is full.
    pub(super) fn note_blocked_by_disk(
        &mut self,
        state: &State,
        id: AddressId,
        turn: &mut Turn<'_>,
    ) {
        let address = state.addresses().get(id);
        if let (Some(full), Some(address)) = (&mut self.disk_full, address)
            && full.blocked_addresses.insert(id)
        {
            let address = address.record.name.clone();
            turn.notices.push(Notice::AddressBlockedByDisk { address });
        }
    }

    /// Logs that the producers of an address resume, unless the address itself is full.
    fn note_unblocked_by_disk(&self, store: &Store, id: AddressId, turn: &mut Turn<'_>) {
        let address = store.address(id);
        if let Some(address) = address.filter(|_| !self.blocking.contains_key(&id)) {
            let address = address.record.name.clone();
            let fill = store.fill(id);
            turn.notices
                .push(Notice::AddressUnblocked { address, fill });
        }
    }

    /// If the disk is full, blocks a connection whose last address has the policy `BLOCK`. A connection that has not sent
    /// yet is blocked unless some address setting has `FAIL` or `DROP`.
    pub(crate) fn block_on_full_disk(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        client: ConnectionId,
        turn: &mut Turn<'_>,
    ) {
        if self.disk_full.is_none() {
            return;
        }
        let client_of = clients.get(client);
        let last = client_of.and_then(|client| client.last_address.as_ref());
        let last = last.map(|(_, address)| *address);
        let waits = match last {
            Some(address) => policy_on_full_disk(store.state(), address) == DiskFullPolicy::Block,
            None => store.settings().address_settings.values().all(|written| {
                matches!(
                    written.disk_full_policy.flatten(),
                    None | Some(DiskFullPolicy::Block)
                )
            }),
        };
        if waits {
            turn.events.extend(clients.block(client, Block::DiskFull));
            if let Some(address) = last {
                self.note_blocked_by_disk(store.state(), address, turn);
            }
        }
    }

    /// Blocks the connection that has sent to an address while the disk is full.
    pub(crate) fn block_for_disk(
        &mut self,
        state: &State,
        clients: &mut Clients,
        from: ConnectionId,
        address: AddressId,
        turn: &mut Turn<'_>,
    ) {
        turn.events.extend(clients.block(from, Block::DiskFull));
        self.note_blocked_by_disk(state, address, turn);
    }

    /// What `disk-full-policy` does with a message that is on its way. `BLOCK` stores the message, unless that would take the reserve.
    /// Without an address, the policy is `BLOCK`.
    #[inline]
    pub(crate) fn disk_admission(&self, address: Option<&Address>) -> Admission {
        if self.disk_full.is_none() {
            return Admission::Accept;
        }
        match address
            .and_then(|it| it.settings.disk_full_policy)
            .unwrap_or(DiskFullPolicy::Block)
        {
            DiskFullPolicy::Block if self.disk_budget.scarcity < Scarcity::Exhausted => {
                Admission::Block
            }
            DiskFullPolicy::Block | DiskFullPolicy::Fail => Admission::Refuse,
            DiskFullPolicy::Drop => Admission::Drop,
        }
    }
}

fn policy_on_full_disk(state: &State, address: AddressId) -> DiskFullPolicy {
    let address = state.addresses().get(address);
    address
        .and_then(|address| address.settings.disk_full_policy)
        .unwrap_or(DiskFullPolicy::Block)
}

/// The configured limit that the disk has reached, if any. `total` and `free` are in bytes.
fn reached_limit(settings: &Settings, total: u64, free: u64) -> Option<DiskLimit> {
    let used = u128::from(total.saturating_sub(free)) * 100;
    let too_used = |max: u8| used >= u128::from(total) * u128::from(max) && total > 0;
    if settings.min_disk_free.is_some_and(|min| free <= min) {
        Some(DiskLimit::MinDiskFree)
    } else if settings.max_disk_usage.is_some_and(too_used) {
        Some(DiskLimit::MaxDiskUsage)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_limit_is_reached_exactly_at_its_value() {
        let table = [
            (Some(90), None, 100, 10, Some(DiskLimit::MaxDiskUsage)),
            (Some(90), None, 100, 11, None),
            (Some(0), None, 100, 100, Some(DiskLimit::MaxDiskUsage)),
            (Some(100), None, 100, 0, Some(DiskLimit::MaxDiskUsage)),
            (Some(90), None, 0, 0, None),
            (Some(90), None, u64::MAX, 0, Some(DiskLimit::MaxDiskUsage)),
            (None, Some(50), 1000, 50, Some(DiskLimit::MinDiskFree)),
            (None, Some(50), 1000, 51, None),
            (None, None, 100, 0, None),
        ];
        for (max_disk_usage, min_disk_free, total, free, reached) in table {
            let settings = Settings {
                max_disk_usage,
                min_disk_free,
                ..Settings::default()
            };
            assert_eq!(
                reached_limit(&settings, total, free),
                reached,
                "{free} of {total}"
            );
        }
    }
}
