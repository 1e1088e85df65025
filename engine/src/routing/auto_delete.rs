// SPDX-License-Identifier: Apache-2.0
//! Deletes unused addresses and queues (manual, chapter Address Settings).

use hind_model::id::{AddressId, QueueId};

use super::Router;
use crate::queue::Queue;
use crate::turn::Turn;

impl Router {
    /// Deletes the unused queues and addresses whose auto-delete settings allow it.
    pub(crate) fn delete_unused(&mut self, turn: &mut Turn<'_>) {
        let wall = turn.now.wall;
        let lasts = |queue: &Queue| !queue.temporary && queue.owner.is_none();
        let unused = |queue: &&Queue| lasts(queue) && self.queue_is_unused(queue, wall);
        let queues = self.cx.state.queues.iter().filter(unused);
        let queues: Vec<QueueId> = queues.map(Queue::id).collect();
        for queue in queues {
            self.delete_queue(None, queue, turn);
        }
        let unused = self.cx.state.addresses.iter().filter(|address| {
            let since = address.unused_since.or(address
                .settings
                .auto_delete_addresses_skip_usage_check
                .then_some(0));
            let delay = u64::try_from(address.settings.auto_delete_addresses_delay.as_millis())
                .unwrap_or(u64::MAX);
            address.record.auto_created
                && !address.configured
                && address.settings.auto_delete_addresses
                && address.queues.is_empty()
                && !self.cx.state.has_deleted_backlog_of(address.record.id)
                && since.is_some_and(|since| since.saturating_add(delay) <= wall)
        });
        let addresses: Vec<AddressId> = unused.map(|address| address.record.id).collect();
        for address in addresses {
            self.delete_address(None, address, turn);
        }
    }

    fn queue_is_unused(&self, queue: &Queue, wall: u64) -> bool {
        let Some(address) = self.cx.state.addresses.get(queue.address_id()) else {
            return false;
        };
        let settings = &address.settings;
        let own = &queue.options;
        let count = own.auto_delete_message_count;
        let few = count
            .or(settings.auto_delete_queues_message_count)
            .is_none_or(|count| self.cx.state.message_count(queue.id()) <= count);
        let since = queue
            .unused_since
            .or(settings.auto_delete_queues_skip_usage_check.then_some(0));
        let delay = own
            .auto_delete_delay
            .unwrap_or(settings.auto_delete_queues_delay);
        let delay = u64::try_from(delay.as_millis()).unwrap_or(u64::MAX);
        let wanted = own.auto_delete.unwrap_or(if queue.record.auto_created {
            settings.auto_delete_queues
        } else {
            settings.auto_delete_created_queues
        });
        wanted
            && !queue.configured
            && queue.has_no_consumers()
            // A browser counts as a use.
            && queue.browsers.is_empty()
            && few
            && since.is_some_and(|since| since.saturating_add(delay) <= wall)
    }
}
