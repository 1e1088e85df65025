// SPDX-License-Identifier: Apache-2.0
//! Removes a node that is gone without a scale-down, and routes the messages that wait for it anew.
//!
//! Its bindings stay until its store-and-forward queue is empty, because they name the queues of those messages. Each message
//! moves atomically, so after a restart the operator only has to repeat the command.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::split_fqqn;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::id::QueueId;
use hind_model::message::Message;
use hind_model::time::Instant;

use crate::bindings::{NewQueue, create_queue, ensure_address};
use crate::cluster::destination::Destination;
use crate::cluster::member::MemberId;
use crate::fate::DeadReason;
use crate::keys::QueuedMessage;
use crate::notice::Notice;
use crate::notice::scale_down::ScaleDownEvent;
use crate::roaming::unwrap_message;
use crate::routed::Routed;
use crate::routing::Router;
use crate::routing::cluster::members::name_prefix;
use crate::routing::origin::Origin;
use crate::routing::plan::Arrival;
use crate::routing::undelivered::{Cause, dead_copy_of};
use crate::turn::Turn;

/// The longest wait for the next paged messages.
const TICK: Duration = Duration::from_millis(10);

/// The removal of one member.
#[derive(Debug)]
pub(super) struct Forgetting {
    member: MemberId,
    queue: QueueId,
    moved: u64,
    dead_letters: u64,
    pub due: Instant,
}

impl Forgetting {
    /// Begins with each store-and-forward queue of the node.
    pub fn begin(router: &mut Router<'_>, node: &str, turn: &mut Turn<'_>) -> Vec<Self> {
        let settings = router.store.settings().clone();
        let begin = |connection| {
            router
                .store
                .queues()
                .named(&(name_prefix(&settings, connection) + node))?;
            router.add_member(connection, node, turn);
            let id = router.cluster.find_member(connection, node)?;
            let member = router
                .cluster
                .members
                .get_mut(&id)
                .filter(|it| !it.is_forgotten)?;
            (member.is_forgotten, member.is_overdue, member.down_since) = (true, true, None);
            Some(Self {
                member: id,
                queue: member.queue,
                moved: 0,
                dead_letters: 0,
                due: turn.now.monotonic,
            })
        };
        (0..settings.cluster.connections.len())
            .filter_map(begin)
            .collect()
    }

    /// Moves a portion of the messages, and returns whether the removal goes on. It ends early if the node comes back.
    pub fn proceed(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> bool {
        let member = router
            .cluster
            .members
            .get(&self.member)
            .filter(|it| it.is_forgotten);
        let Some((connection, node)) = member.map(|it| (it.connection, it.node_id.clone())) else {
            router.store.end_hand_over(self.queue, turn.now.wall);
            return false;
        };
        while !router.store.is_exhausted() && self.move_oldest(router, turn).is_some() {}
        if router.store.message_count(self.queue) > 0 {
            router.store.mark_to_depage(self.queue);
            let pause = if router.store.is_exhausted() {
                Duration::ZERO
            } else {
                TICK
            };
            self.due = turn.now.monotonic.after(pause);
            return true;
        }
        router.remove_member(connection, &node, turn);
        turn.notices
            .push(Notice::ScaleDown(ScaleDownEvent::Forgotten {
                node,
                moved: self.moved,
                dead_letters: self.dead_letters,
            }));
        false
    }

    fn move_oldest(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) -> Option<()> {
        // The consumer of a bridge or a redirect may not have closed yet.
        let queue = router
            .store
            .queue_mut(self.queue)
            .filter(|it| it.consumers().is_empty())?;
        if !queue.is_handed_over() {
            queue.begin_hand_over();
        }
        let stored = queue.oldest()?;
        let (message, destinations) = match unwrap_message(&stored) {
            Some((message, destination)) => (Arc::new(message), Some(vec![destination])),
            None => (stored.clone(), router.cluster.destinations(queue, &stored)),
        };
        // What has no destination is the cluster's own traffic.
        self.moved += u64::from(destinations.is_some());
        let copies = match destinations {
            Some(all) if all.is_empty() => self
                .dead_letter(router, &message, None, turn)
                .into_iter()
                .collect(),
            all => (all.iter().flatten())
                .filter_map(|it| self.route(router, &message, it, turn))
                .collect(),
        };
        Routed::replace(
            router.store,
            router.pages,
            QueuedMessage::new(self.queue, stored.id),
            copies,
            turn,
        );
        Some(())
    }

    /// Routes a copy to a queue that can take the place of `gone`. A subscription is created only as a last resort, because it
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
                options: QueueOptions::default(),
                durable: true,
                auto_created: is_anycast,
            };
            create_queue(router.store, None, new, turn)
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
