// SPDX-License-Identifier: Apache-2.0
//! Removes a node that is gone without a scale-down, and routes the messages that wait for it anew.
//!
//! Its bindings stay until its store-and-forward queue is empty, because they name the queues of those messages. Each message
//! moves atomically, so after a restart the operator only has to repeat the command.

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::time::Instant;

use crate::cluster::member::MemberId;
use crate::fate::Fate;
use crate::keys::QueuedMessage;
use crate::mqtt::roaming::unwrap_message;
use crate::notice::Notice;
use crate::notice::scale_down::ScaleDownEvent;
use crate::routing::Router;
use crate::routing::cluster::members::name_prefix;
use crate::routing::cluster::reroute::Rerouting;
use crate::store::commit::Change;
use crate::store::commit::removal::Removal;
use crate::turn::Turn;
use crate::work;

/// The longest wait for the next paged messages.
const TICK: Duration = Duration::from_millis(10);

/// The removal of one member.
#[derive(Debug)]
pub(super) struct Forgetting {
    member: MemberId,
    queue: QueueId,
    moved: u64,
    rerouting: Rerouting,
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
                rerouting: Rerouting::default(),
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
            router.store.end_hand_over(self.queue, turn.wall());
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
                dead_letters: self.rerouting.dead_letters,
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
        let mut change = Change::new(None, true);
        if let Some(all) = destinations {
            self.rerouting
                .place_copies(router, &message, &all, &mut change, turn);
        }
        change.remove(Removal::Message(
            QueuedMessage::new(self.queue, stored.id),
            Fate::Forwarded,
        ));
        router
            .store
            .spend(work::COPY * change.placements().len().max(1) as u64);
        router.store.commit(&mut change, turn);
        Some(())
    }
}
