// SPDX-License-Identifier: Apache-2.0
//! A member's reply to [`Control::Flush`]. It waits until that member routes past the retired queues.

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::QueueId;
use hind_model::time::Instant;

use super::control::{Control, QueueName};
use super::exchange::Exchange;
use crate::cluster::member::GRACE;
use crate::cluster::precedence::retired;
use crate::queue::Queue;
use crate::store::mirrors::mqtt::MqttItem;

/// How long a reply waits for the mirrors. It is then not final, and the source asks again.
const MIRROR_WAIT: Duration = Duration::from_millis(50);

/// A flush without a reply. The announcements that it depends on travel on other links.
#[derive(Debug)]
pub(super) struct Fence {
    pub source: Arc<str>,
    pub time: u64,
    /// The queues that messages may still be routed to.
    pub queues: Vec<QueueName>,
    /// The newest of this node's queues that replace the others.
    pub newest: Option<QueueId>,
    pub since: Instant,
}

impl Fence {
    /// Replies if that is due, and returns whether it still waits.
    pub fn proceed(&mut self, exchange: &mut Exchange<'_, '_>) -> bool {
        let (cluster, state) = (&*exchange.router.cluster, exchange.router.store.state());
        let retired = retired(self.time);
        while let Some((address, name)) = self.queues.last()
            && let Some(binding) = cluster.bindings.nearest(&[&**name, &self.source].concat())
            && binding.announced.precedence == retired
            && cluster.successor(state, address, name, retired).is_some()
        {
            let local = state.queues().named(name).map(Queue::id);
            self.newest = self.newest.max(local);
            self.queues.pop();
        }
        let waited = exchange.now().since(self.since);
        // Otherwise the other site could delete the old session and queue before it has the new ones.
        let is_mirrored = self.newest.is_none_or(|it| is_confirmed(it, exchange));
        if !self.queues.is_empty() && waited < GRACE || !is_mirrored && waited < MIRROR_WAIT {
            exchange.poll(self.since);
            return true;
        }
        // The reply overtakes scheduled messages.
        let waiting = exchange
            .member(&self.source)
            .and_then(|it| exchange.queue(it.queue));
        let is_final = self.queues.is_empty()
            && is_mirrored
            && waiting.is_some_and(|it| it.waiting().all.messages == 0);
        exchange.send(&self.source, self.time, Control::Fence { is_final });
        false
    }
}

/// Whether the Hind targets of this node's mirrors have confirmed the creation of a queue, and the client's session if it is here.
fn is_confirmed(queue: QueueId, exchange: &Exchange<'_, '_>) -> bool {
    let store = &*exchange.router.store;
    let item = MqttItem::Session(Arc::clone(&exchange.client_id));
    let last = exchange.session().map_or(0, |it| it.announced_at);
    let mut sources = store.mirrors().sources.iter().filter(|it| it.has_addenda);
    sources.all(|it| {
        !store.mirrors().mqtt.contains_key(&item)
            && (it.confirmed.0 > last.max(queue.0) || store.message_count(it.queue) == 0)
    })
}
