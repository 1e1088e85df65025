// SPDX-License-Identifier: Apache-2.0
//! Stores the copies of publications while the pair [may be split](crate::cluster::split).

use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;

use crate::bindings::ensure_own_queue;
use crate::cluster::split::Recipients;
use crate::routing::Router;
use crate::settings::store_and_forward::KEPT;
use crate::store::commit::Change;
use crate::store::commit::placement::Placement;
use crate::store::own_address::is_announced;
use crate::turn::Turn;

impl Router<'_> {
    /// The placement of a copy, if one is to be kept.
    #[cold]
    pub(in crate::routing) fn keep(
        &mut self,
        message: &Message,
        recipients: &Recipients,
        turn: &mut Turn<'_>,
    ) -> Option<Placement> {
        let copy = (message.durable && is_announced(self.store.settings(), &message.address))
            .then(|| recipients.wrap(message));
        let copy = copy.filter(|it| self.cluster.split.admit(it, turn))?;
        let queue = ensure_own_queue(
            self.store,
            &KEPT.into(),
            RoutingType::Multicast,
            QueueOptions::of_broker(),
            true,
            turn,
        );
        self.store.state_mut().reserve_for_broker(queue);
        Placement::moved(self.store, copy, queue, 0, turn)
    }

    /// Keeps a member's message for queues that this broker lacks.
    pub(in crate::routing) fn keep_forwarded(
        &mut self,
        from: ConnectionId,
        message: &Message,
        queues: Vec<QueueId>,
        turn: &mut Turn<'_>,
    ) {
        if self.cluster.split.is_keeping()
            && !queues.is_empty()
            && let Some(copy) = self.keep(message, &Recipients::Queues(queues), turn)
        {
            let mut change = Change::new(Some(from), true);
            change.place(copy);
            self.store.commit(&mut change, turn);
        }
    }
}
