// SPDX-License-Identifier: Apache-2.0
//! Deletes unused addresses and queues (manual, chapter Address Settings).

use std::sync::Arc;

use crate::address::registry::Address;
use crate::bindings::scan::{ScanPosition, next_binding};
use crate::bindings::{delete_address, delete_queue};
use crate::notice::Notice;
use crate::queue::Queue;
use crate::queue::collector::is_for_federation;
use crate::routing::Router;
use crate::routing::cluster::remote_address::has_remote_queues;
use crate::state::State;
use crate::store::queue_json::is_auto_delete;
use crate::turn::Turn;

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
                    } else if self.store.queue(id).is_some_and(is_abandoned)
                        && let Some(queue) = self.store.queue_mut(id)
                    {
                        queue.note_unused(wall);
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

/// Whether a federation's queue lacks a consumer although none has left it: the link was cut between the creation of the two, or the
/// broker has restarted. Any other queue waits for its first consumer, but this one would collect messages for ever.
fn is_abandoned(queue: &Queue) -> bool {
    queue.unused_since().is_none() && queue.has_no_consumers() && is_for_federation(queue)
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
