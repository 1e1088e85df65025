// SPDX-License-Identifier: Apache-2.0
//! A member's reply to [`Control::Flush`]. It waits until that member routes past the retired queues.

use std::sync::Arc;

use hind_model::time::Instant;

use super::control::{Control, QueueName};
use super::exchange::Exchange;
use crate::cluster::member::GRACE;
use crate::cluster::precedence::retired;

/// A flush without a reply. The announcements that it depends on travel on other links.
#[derive(Debug)]
pub(super) struct Fence {
    pub source: Arc<str>,
    pub time: u64,
    /// The queues that messages may still be routed to.
    pub queues: Vec<QueueName>,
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
            self.queues.pop();
        }
        if !self.queues.is_empty() && exchange.now().since(self.since) < GRACE {
            exchange.poll(self.since);
            return true;
        }
        // The reply overtakes scheduled messages.
        let waiting = exchange
            .member(&self.source)
            .and_then(|it| exchange.queue(it.queue));
        let is_final =
            self.queues.is_empty() && waiting.is_some_and(|it| it.waiting().all.messages == 0);
        exchange.send(&self.source, self.time, Control::Fence { is_final });
        false
    }
}
