// SPDX-License-Identifier: Apache-2.0
//! Tells the members of the queues whose address is full and has the policy `DROP`.
//!
//! A forwarded message is never dropped, because its producer has been answered. So the members apply that policy instead,
//! when a producer sends. Otherwise a slow subscriber would fill this node's disk.

use hind_model::id::QueueId;

use super::Cluster;
use super::notification::BINDING_UPDATED;
use crate::store::Store;
use crate::turn::Turn;

impl Cluster {
    /// Announces those of a forwarded message's queues that would have dropped it.
    pub(crate) fn announce_dropping(
        &mut self,
        store: &mut Store,
        queues: &[QueueId],
        turn: &mut Turn<'_>,
    ) {
        for id in queues {
            if let Some(address) = store.queue(*id).map(|it| it.address_id())
                && store.drops(address)
                && self.dropping.entry(address).or_default().insert(*id)
            {
                self.announce_queue(store, *id, BINDING_UPDATED, turn);
            }
        }
    }

    /// Announces the queues that have capacity again.
    pub(crate) fn review_dropping(&mut self, store: &mut Store, turn: &mut Turn<'_>) {
        let free = self.dropping.keys().filter(|id| !store.drops(**id));
        for address in Vec::from_iter(free.copied()) {
            for id in self.dropping.remove(&address).unwrap_or_default() {
                self.announce_queue(store, id, BINDING_UPDATED, turn);
            }
        }
    }
}
