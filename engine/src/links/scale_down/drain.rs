// SPDX-License-Identifier: Apache-2.0
//! The step that empties one queue.

use std::sync::Arc;

use hind_model::id::QueueId;
use hind_model::outgoing::Order;
use hind_model::scale_down::{Destination, Step};

use super::link::TargetLink;
use crate::clients::Clients;
use crate::paging::non_destructive::restart_depaging;
use crate::store::Store;
use crate::turn::Turn;
use crate::wall_time::WallTime;

/// A queue that the link's machine consumes from.
#[derive(Debug)]
pub(super) struct Drain {
    pub queue: QueueId,
    /// The queue's count of acknowledged messages at the last look.
    acknowledged: u64,
    /// How many more messages are waited for, at most.
    left: u64,
    is_finishing: bool,
}

impl Drain {
    /// Begins the step. It takes the messages that the queue has now, so that it ends even if more keep arriving.
    pub fn begin(
        store: &mut Store,
        clients: &mut Clients,
        link: &mut TargetLink,
        id: QueueId,
        destination: Destination,
        turn: &mut Turn<'_>,
    ) -> Option<Self> {
        // The former consumers of a non-destructive queue have moved its cursor past messages that are still there.
        restart_depaging(store, id);
        // They move with their names, so the other site's link recognises them at the target.
        while let Some(doubt) = clients.doubts.take_of(id) {
            for message in doubt.end(store, id) {
                if let Some(queue) = store.queue_mut(id) {
                    queue.hold(message);
                }
                store.make_ready(id, message, turn.now);
            }
        }
        let left = store.message_count(id);
        let queue = store.queue_mut(id)?;

        queue.begin_hand_over();
        let examined = queue.release_reserved(turn.wall());
        let (name, acknowledged) = (Arc::clone(queue.name()), queue.counters().acknowledged);
        store.spend_each(examined);
        link.begin(store, clients, Step::Drain(name, destination), turn);
        Some(Self {
            queue: id,
            acknowledged,
            left,
            is_finishing: false,
        })
    }

    /// Releases scheduled messages, and ends the step when its messages have left. Returns how many have since the last call.
    pub fn proceed(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        link: &TargetLink,
        turn: &mut Turn<'_>,
    ) -> u64 {
        let portion = store.portion();
        let mut moved = 0;
        if let Some(queue) = store.queue_mut(self.queue) {
            let before = std::mem::replace(&mut self.acknowledged, queue.counters().acknowledged);
            moved = self.acknowledged.saturating_sub(before);
            let released = queue.release_due(turn.wall(), portion);
            if released > 0 {
                store.spend_each(2 * released);
                store.mark_dirty(self.queue);
            }
        }
        self.left = self.left.saturating_sub(moved);
        let is_over = self.left == 0 || store.message_count(self.queue) == 0;
        if is_over && !std::mem::replace(&mut self.is_finishing, true) {
            link.order(store, clients, Order::Finish, turn);
        }
        moved
    }

    /// The step is done, or its connection is gone.
    pub fn end(self, store: &mut Store, wall: WallTime) {
        store.end_hand_over(self.queue, wall);
    }
}
