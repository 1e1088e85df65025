// SPDX-License-Identifier: Apache-2.0
//! Routes a message anew that was waiting for a node which is gone.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::message::Message;
use smallvec::SmallVec;

use crate::bindings::{NewQueue, create_queue, ensure_address};
use crate::cluster::destination::Destination;
use crate::fate::DeadReason;
use crate::routed::Routed;
use crate::routing::Router;
use crate::routing::origin::Origin;
use crate::routing::plan::Arrival;
use crate::routing::undelivered::{Cause, dead_copy_of};
use crate::turn::Turn;

/// Finds other queues for such messages.
#[derive(Debug, Default)]
pub(crate) struct Rerouting {
    /// The copies that have gone to a dead-letter address.
    pub dead_letters: u64,
}

impl Rerouting {
    /// A copy for each destination, or a dead letter if none is known. The caller commits and enqueues them.
    pub fn copies(
        &mut self,
        router: &mut Router<'_>,
        message: &Message,
        destinations: &[Destination],
        turn: &mut Turn<'_>,
    ) -> SmallVec<[Routed; 1]> {
        if destinations.is_empty() {
            return SmallVec::from_iter(self.dead_letter(router, message, None, turn));
        }
        let route = |gone| self.route(router, message, gone, turn);
        destinations.iter().filter_map(route).collect()
    }

    /// Routes a copy to a queue that can take the place of `gone`. A subscription gets a stand-in only as a last resort, because it
    /// would go on collecting messages for a client that may never return.
    fn route(
        &mut self,
        router: &mut Router<'_>,
        message: &Message,
        gone: &Destination,
        turn: &mut Turn<'_>,
    ) -> Option<Routed> {
        if let Some(other) = router
            .cluster
            .substitute(router.store.state(), gone, message)
        {
            return Routed::to_binding(router, message, other, turn);
        }
        if gone.is_volatile {
            return None;
        }
        let is_anycast = gone.routing == RoutingType::Anycast;
        let is_taken = router.store.queues().named(&gone.queue).is_some();
        if (!is_anycast || is_taken)
            && let Some(dead) = self.dead_letter(router, message, Some(&gone.queue), turn)
        {
            return Some(dead);
        }
        let name: Arc<str> = match is_taken {
            true => format!("{}.{}", gone.queue, gone.address).into(),
            false => gone.queue.clone(),
        };
        let existing = router.store.queues().named(&name).map(|it| it.id());
        let queue = existing.unwrap_or_else(|| {
            let new = NewQueue {
                name,
                address: ensure_address(
                    router.store,
                    None,
                    &gone.address,
                    &[gone.routing],
                    true,
                    turn,
                ),
                routing: gone.routing,
                filter: Arc::default(),
                user: Arc::default(),
                // No subscriber knows the changed name, so the queue must not collect new messages.
                options: QueueOptions {
                    enabled: is_anycast || !is_taken,
                    ..QueueOptions::default()
                },
                durable: true,
                auto_created: is_anycast,
            };
            let id = create_queue(router.store, None, new, turn);
            if !is_anycast && !is_taken {
                router.cluster.begin_stand_in(router.store, id, turn);
            }
            id
        });
        Routed::to_binding(router, message, queue, turn)
    }

    /// Routes a copy to the queues of the dead-letter address on this node, if there are any. Load balancing could choose the
    /// node that is being removed.
    fn dead_letter(
        &mut self,
        router: &mut Router<'_>,
        message: &Message,
        queue: Option<&str>,
        turn: &mut Turn<'_>,
    ) -> Option<Routed> {
        let sent_to = split_fqqn(&message.address).0;
        let settings = router.store.settings_for(sent_to);
        let (target, address) =
            router.undelivered_target(&settings, message, sent_to, Cause::Dead, turn)?;
        let copy = Message {
            address,
            ..dead_copy_of(message, queue, DeadReason::Unroutable, turn.now.wall)
        };
        // It stays on this node, because the one that it was waiting for may be a candidate.
        let plan = router.plan(copy.into(), Arrival::of(target, Origin::Broker), turn);
        let routed = plan
            .first
            .has_destination()
            .then(|| router.place(plan, turn));
        self.dead_letters += u64::from(routed.is_some());
        routed
    }
}
