// SPDX-License-Identifier: Apache-2.0
//! Deletes unused addresses and queues (manual, chapter Address Settings).

use std::collections::VecDeque;
use std::sync::Arc;

use hind_model::id::{AddressId, QueueId};

use super::Router;
use super::cluster::remote_address::has_remote_queues;
use crate::address::registry::Address;
use crate::bindings::{delete_address, delete_queue};
use crate::notice::Notice;
use crate::queue::Queue;
use crate::state::State;
use crate::store::Store;
use crate::store::queue_json::is_auto_delete;
use crate::turn::Turn;

/// The most deletions of each kind that [`AutoDeleted`] remembers.
const REMEMBERED_MAX: usize = 1_000;

/// The latest queues that were deleted, the newest first, for `why`. The many empty ones must not displace the others.
#[derive(Debug, Default)]
pub(crate) struct AutoDeleted {
    pub with_messages: VecDeque<Deletion>,
    empty: VecDeque<Deletion>,
}

#[derive(Debug)]
pub(crate) struct Deletion {
    pub queue: Arc<str>,
    pub address: Arc<str>,
    pub messages: u64,
    /// In ms since 1970.
    pub at: u64,
}

impl AutoDeleted {
    fn note(&mut self, queue: &Queue, messages: u64, turn: &mut Turn<'_>) {
        let (name, address) = (Arc::clone(queue.name()), Arc::clone(queue.address_name()));
        let list = match messages {
            0 => &mut self.empty,
            _ => &mut self.with_messages,
        };
        list.truncate(REMEMBERED_MAX - 1);
        list.push_front(Deletion {
            queue: Arc::clone(&name),
            address: Arc::clone(&address),
            messages,
            at: turn.now.wall,
        });
        turn.notices.push(Notice::QueueAutoDeleted {
            queue: name,
            id: queue.id().0,
            address,
            messages,
        });
    }

    /// The last deletion that took messages, and the last that took none, of a queue with this name or address.
    pub fn last(&self, name: &str) -> impl Iterator<Item = &Deletion> {
        [&self.with_messages, &self.empty]
            .into_iter()
            .filter_map(move |list| {
                list.iter()
                    .find(|it| *it.queue == *name || *it.address == *name)
            })
    }
}

/// The position of a scan: first through all queues, then through all addresses.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ScanPosition {
    AfterQueue(QueueId),
    AfterAddress(AddressId),
}

impl Default for ScanPosition {
    fn default() -> Self {
        Self::AfterQueue(QueueId(0))
    }
}

impl Router<'_> {
    /// Deletes the unused queues and addresses whose auto-delete settings allow it. Returns where to continue if the work
    /// budget ended first.
    pub(crate) fn delete_unused(
        &mut self,
        mut position: ScanPosition,
        turn: &mut Turn<'_>,
    ) -> Option<ScanPosition> {
        let wall = turn.now.wall;
        while !self.store.is_exhausted() {
            position = next_binding(self.store, position)?;
            match position {
                ScanPosition::AfterQueue(id) => {
                    // The next messages of a mirror's source would find no queue.
                    let queue = self.store.queue(id);
                    let queue = queue.filter(|it| !it.has_had_mirrored());
                    if let Some(queue) =
                        queue.filter(|it| queue_is_unused(self.store.state(), it, wall))
                    {
                        let messages = self.store.message_count(id);
                        self.own.auto_deleted.note(queue, messages, turn);
                        delete_queue(self.store, self.clients, None, id, turn);
                    }
                }
                ScanPosition::AfterAddress(id) => {
                    let address = self.store.address(id);
                    let unused = address.filter(|address| address_is_unused(address, wall));
                    if let Some(address) =
                        unused.filter(|it| !has_remote_queues(self.cluster, &it.record.name))
                    {
                        turn.notices
                            .push(Notice::AddressAutoDeleted(Arc::clone(&address.record.name)));
                        delete_address(self.store, None, id, turn);
                    }
                }
            }
        }
        Some(position)
    }
}

/// Advances a scan by one queue or address. `None` at its end.
pub(super) fn next_binding(store: &mut Store, position: ScanPosition) -> Option<ScanPosition> {
    store.spend(1);
    let address = |after| store.addresses().next_after(after).map(|it| it.record.id);
    match position {
        ScanPosition::AfterQueue(after) => match store.queues().next_after(after) {
            Some(queue) => Some(ScanPosition::AfterQueue(queue.id())),
            None => address(AddressId(0)).map(ScanPosition::AfterAddress),
        },
        ScanPosition::AfterAddress(after) => address(after).map(ScanPosition::AfterAddress),
    }
}

fn queue_is_unused(state: &State, queue: &Queue, wall: u64) -> bool {
    let lasts = !queue.is_temporary() && queue.owner().is_none();
    let Some(address) = state.addresses().get(queue.address_id()).filter(|_| lasts) else {
        return false;
    };
    let settings = &address.settings;
    let own = queue.options();
    let count = own.auto_delete_message_count;
    let few = count
        .or(settings.auto_delete_queues_message_count)
        .is_none_or(|count| state.message_count(queue.id()) <= count);
    let since = queue
        .unused_since()
        .or(settings.auto_delete_queues_skip_usage_check.then_some(0));
    let delay = own
        .auto_delete_delay
        .unwrap_or(settings.auto_delete_queues_delay);
    let delay = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
    is_auto_delete(state, queue)
        && !queue.is_configured()
        && queue.has_no_consumers()
        // A browser counts as a use.
        && queue.browsers().is_empty()
        && few
        && since.is_some_and(|since| since.saturating_add(delay) <= wall)
}

fn address_is_unused(address: &Address, wall: u64) -> bool {
    let settings = &address.settings;
    let skips_check = settings.auto_delete_addresses_skip_usage_check;
    let since = address.unused_since.or(skips_check.then_some(0));
    let delay = settings.auto_delete_addresses_delay.as_millis();
    let delay = u64::try_from(delay).unwrap_or(u64::MAX);
    address.record.auto_created
        && !address.configured
        && settings.auto_delete_addresses
        && address.queues.is_empty()
        && since.is_some_and(|since| since.saturating_add(delay) <= wall)
}
