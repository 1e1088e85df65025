// SPDX-License-Identifier: Apache-2.0
//! Stores a non-durable shared subscription in a cluster, because its members on other nodes outlive a crash of this one.

use hind_model::id::{ConnectionId, MessageId, QueueId};

use crate::cluster::precedence::is_shared_address;
use crate::cluster::shared::set_shared_mark;
use crate::journal::Level;
use crate::journal::record::Record;
use crate::queue::Queue;
use crate::routing::Router;
use crate::turn::Turn;

impl Router<'_> {
    /// Stores and marks a queue, if it ends with its members and other nodes may have some. A queue that is still stored for a
    /// former persistent member is marked on any broker.
    pub(in crate::routing) fn store_if_shared(
        &mut self,
        id: QueueId,
        is_new: bool,
        turn: &mut Turn<'_>,
    ) {
        let Some(queue) = self
            .store
            .queue(id)
            .filter(|it| self.needs_shared_mark(it) && turn.storage.allows(Level::FIFTH))
        else {
            return;
        };
        let is_durable = queue.is_durable();
        // The mark comes first, so that a crash leaves no queue that never ends.
        set_shared_mark(self.store, id, Some(is_durable), turn);
        self.store_queue(None, id, is_new, turn);
        if let Some(queue) = self.store.queue_mut(id).filter(|_| !is_durable) {
            queue.set_durable(false);
        }
    }

    fn needs_shared_mark(&self, queue: &Queue) -> bool {
        let (cluster, settings, id) = (&*self.cluster, self.store.settings(), queue.id());
        // A pair needs a cluster connection even without a cluster.
        let is_clustered = !cluster.members.is_empty() || !cluster.split.is_paired();
        let has_other_nodes = is_clustered
            && (settings.cluster.connections.iter()).any(|it| it.max_hops > 0)
            && is_shared_address(settings, queue.address_name());
        (queue.is_temporary()
            || cluster.draining.precedence(id).is_some() && !cluster.is_stand_in(id))
            && queue.is_shared_subscription()
            && !queue.is_stream()
            && (has_other_nodes || queue.is_stored())
    }

    /// Puts a queue into the journal, with the messages that it gets from now on.
    pub(crate) fn store_queue(
        &mut self,
        from: Option<ConnectionId>,
        id: QueueId,
        is_new: bool,
        turn: &mut Turn<'_>,
    ) {
        let is_unused = is_new && self.store.message_count(id) == 0;
        let logged_from = MessageId(if is_unused {
            0
        } else {
            self.store.new_id(turn)
        });
        let Some(queue) = self.store.queue_mut(id).filter(|it| !it.is_stored()) else {
            return;
        };
        queue.begin_storing(logged_from);
        let (record, address) = (Record::Queue(queue.record().clone()), queue.address_id());
        if !is_unused && let Some(open) = self.store.address(address).and_then(|it| it.paging.open)
        {
            self.pages.close_page(self.store, open);
        }
        self.own.fan_outs.rematch(id);
        self.store.write(from, &[record], true, turn);
    }
}
