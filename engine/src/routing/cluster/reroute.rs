// SPDX-License-Identifier: Apache-2.0
//! Routes a message anew that was waiting for a node which is gone.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::message::Message;

use crate::bindings::{NewQueue, create_queue, ensure_address};
use crate::cluster::destination::Destination;
use crate::fate::DeadReason;
use crate::routing::Router;
use crate::routing::undelivered::{Undeliverable, dead_copy_of};
use crate::store::commit::Change;
use crate::turn::Turn;

/// Finds other queues for such messages.
#[derive(Debug, Default)]
pub(crate) struct Rerouting {
    /// The copies that have gone to a dead-letter address.
    pub dead_letters: u64,
}

impl Rerouting {
    /// Adds a copy for each destination, or a dead letter if no destination is known, to a change that must be committed.
    pub fn place_copies(
        &mut self,
        router: &mut Router<'_>,
        message: &Message,
        destinations: &[Destination],
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) {
        // A later destination may need a new queue.
        turn.storage.join_units(true);
        if destinations.is_empty() {
            self.dead_letter(router, message, None, change, turn);
        }
        for gone in destinations {
            let queue = self.route(router, message, gone, change, turn);
            change.place_all(queue.and_then(|it| router.plan_move(message, it, turn)));
        }
    }

    /// The queue that takes the place of `gone`; `None` if the message is dead-lettered or not needed.
    ///
    /// A subscription gets a stand-in only as a last resort, because the stand-in
    /// would go on collecting messages for a client that may never return.
    fn route(
        &mut self,
        router: &mut Router<'_>,
        message: &Message,
        gone: &Destination,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<QueueId> {
        if let Some(other) = router
            .cluster
            .substitute(router.store.state(), gone, message)
        {
            return Some(other);
        }
        if gone.is_volatile {
            return None;
        }
        let is_anycast = gone.routing == RoutingType::Anycast;
        let is_taken = router.store.queues().named(&gone.queue).is_some();
        if (!is_anycast || is_taken)
            && self
                .dead_letter(router, message, Some(&gone.queue), change, turn)
                .is_some()
        {
            return None;
        }
        // Only its filter excludes the message. A second queue would have no consumer.
        let namesake = router.store.queues().named(&gone.queue);
        if let Some(queue) =
            namesake.filter(|it| it.routing() == gone.routing && *it.address_name() == gone.address)
        {
            return Some(queue.id());
        }
        Some(replacement(router, gone, turn))
    }

    /// Routes a copy to the queues of the dead-letter address on this node, if there are any. Load balancing could choose the
    /// node that is being removed.
    fn dead_letter(
        &mut self,
        router: &mut Router<'_>,
        message: &Message,
        queue: Option<&str>,
        change: &mut Change<'_>,
        turn: &mut Turn<'_>,
    ) -> Option<()> {
        let sent_to = split_fqqn(&message.address).0;
        let settings = router.store.settings_for(sent_to);
        let (target, address) =
            router.undelivered_target(&settings, message, sent_to, Undeliverable::Dead, turn)?;
        let copy = Message {
            address,
            ..dead_copy_of(message, queue, DeadReason::Unroutable, turn.wall())
        };
        // The copy stays on this node, because the one that it was waiting for may be a candidate.
        let plan = router.plan_own(copy, target, turn);
        self.dead_letters += u64::from(plan.is_placed());
        plan.is_placed().then(|| router.place(plan, change, turn))
    }
}

/// Creates the queue that holds the messages for one that no node has.
pub(crate) fn replacement(
    router: &mut Router<'_>,
    gone: &Destination,
    turn: &mut Turn<'_>,
) -> QueueId {
    let is_anycast = gone.routing == RoutingType::Anycast;
    let is_taken = router.store.queues().named(&gone.queue).is_some();
    let name: Arc<str> = match is_taken {
        true => format!("{}.{}", gone.queue, gone.address).into(),
        false => gone.queue.clone(),
    };
    let existing = router.store.queues().named(&name).map(|it| it.id());
    existing.unwrap_or_else(|| {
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
            filter: Arc::clone(&gone.filter),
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
    })
}
