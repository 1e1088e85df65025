// SPDX-License-Identifier: Apache-2.0
//! Finds the queues that collect messages for a site which is connected and no longer asks for them.
//!
//! A site closes its link when the demand ends. It cannot if the demand has ended with its restart, or while it was disconnected.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::site::TRANSIENT;
use hind_model::time::Instant;

use super::demand::pullers;
use crate::bindings::delete_queue;
use crate::clients::Clients;
use crate::notice::Notice;
use crate::notice::site::SiteEvent;
use crate::queue::collector::is_for_federation;
use crate::store::Store;
use crate::turn::Turn;

/// How long a site has to attach its links.
const GRACE: Duration = Duration::from_secs(5);

/// The sites whose queues are to be looked at, oldest first.
#[derive(Debug, Default)]
pub(super) struct Orphans(VecDeque<Review>);

#[derive(Debug)]
struct Review {
    due: Instant,
    connection: ConnectionId,
    node: Arc<str>,
    after: QueueId,
}

impl Orphans {
    /// A site with a federation has connected.
    pub fn expect(&mut self, connection: ConnectionId, node: Arc<str>, now: Instant) {
        self.0.retain(|it| it.node != node);
        self.0.push_back(Review {
            due: now.after(GRACE),
            connection,
            node,
            after: QueueId(0),
        });
    }

    pub fn deadline(&self) -> Option<Instant> {
        self.0.front().map(|it| it.due)
    }

    /// Deletes those whose subscriber was not durable or is at this broker, and logs the others.
    pub fn review(&mut self, store: &mut Store, clients: &mut Clients, turn: &mut Turn<'_>) {
        while !store.is_exhausted()
            && let Some(review) = self.0.front_mut().filter(|it| it.due <= turn.now.monotonic)
        {
            store.spend(1);
            let Some(queue) = store
                .queues()
                .next_after(review.after)
                .filter(|_| clients.contains(review.connection))
            else {
                self.0.pop_front();
                continue;
            };
            review.after = queue.id();
            if is_for_federation(queue)
                && queue.name().ends_with(&*review.node)
                && queue.has_no_consumers()
            {
                // A mirror brings such a queue from the other site, where it took messages to a subscription of this broker. That
                // subscription gets them here, or from the mirror.
                let leads_back = pullers(queue.name()).any(|it| it.starts_with(&**store.node_id()));
                match leads_back || queue.name().contains(TRANSIENT) {
                    true => delete_queue(store, clients, None, review.after, turn),
                    false => turn.notices.push(Notice::Site(Box::new(SiteEvent::Orphan(
                        Arc::clone(queue.name()),
                        store.message_count(queue.id()),
                    )))),
                }
            }
        }
    }
}
