// SPDX-License-Identifier: Apache-2.0
//! The messages that were in flight when a link of a two-way queue federation was lost.
//!
//! The other site may have stored them. If they returned to their queue, a consumer here would get them too, which no link can
//! recognise. So they stay reserved until that site [answers](crate::links::inquiry), or for [`TIMEOUT`].

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::{ConnectionId, MessageId, QueueId};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::TransferName;
use hind_model::time::Instant;

use super::Clients;
use crate::store::Store;

/// How long messages wait for a site that does not return: the default `connection-ttl`.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
/// The most sites whose messages are reserved.
const SITES_MAX: usize = 1_024;

/// A queue, and the node id of the site that may have some of its messages.
pub(crate) type DoubtKey = (QueueId, Arc<str>);

/// *Invariant*: `timers` has the `due` of each doubt.
#[derive(Debug, Default)]
pub(crate) struct Doubts {
    /// The sites from whose queues this broker has federated since its start.
    upstreams: OrderedSet<Arc<str>>,
    open: OrderedMap<DoubtKey, Doubt>,
    timers: OrderedSet<(Instant, DoubtKey)>,
}

/// The reserved messages of one queue and site.
#[derive(Debug, Default)]
pub(crate) struct Doubt {
    /// The user of the lost link. No other may answer.
    pub user: Arc<str>,
    pub unanswered: OrderedMap<TransferName, MessageId>,
    /// The other site lacks these. They return together, to keep their order.
    pub missing: Vec<MessageId>,
    /// The queue delivers nothing meanwhile, because no message may overtake these.
    pub suspends: bool,
    /// When the other site is asked next.
    pub due: Instant,
    pub until: Instant,
}

impl Doubts {
    /// Notes that this broker federates queues from a site.
    pub fn add_upstream(&mut self, node: &Arc<str>) {
        if self.upstreams.len() < SITES_MAX {
            self.upstreams.insert(Arc::clone(node));
        }
    }

    pub fn is_upstream(&self, node: &Arc<str>) -> bool {
        self.upstreams.contains(node)
    }

    pub fn get(&self, key: &DoubtKey) -> Option<&Doubt> {
        self.open.get(key)
    }

    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.timers.first().map(|it| it.0)
    }

    pub fn put(&mut self, key: DoubtKey, doubt: Doubt) {
        self.timers.insert((doubt.due, key.clone()));
        let former = self.open.insert(key, doubt);
        assert!(former.is_none(), "a doubt is taken before it is changed");
    }

    pub fn take(&mut self, key: &DoubtKey) -> Option<Doubt> {
        let doubt = self.open.remove(key)?;
        self.timers.remove(&(doubt.due, key.clone()));
        Some(doubt)
    }

    pub fn take_due(&mut self, now: Instant) -> Option<(DoubtKey, Doubt)> {
        let key = self.timers.first().filter(|it| it.0 <= now)?.1.clone();
        self.take(&key).map(|it| (key, it))
    }

    /// Takes any doubt of a queue.
    pub fn take_of(&mut self, queue: QueueId) -> Option<Doubt> {
        let (key, _) = self
            .open
            .range((queue, Arc::default())..)
            .next()
            .filter(|(key, _)| key.0 == queue)?;
        self.take(&key.clone())
    }
}

impl Doubt {
    /// Lets the queue and its links continue. Returns the remaining messages, which the caller must release.
    pub fn end(self, store: &mut Store, id: QueueId) -> Vec<MessageId> {
        let mut messages = self.missing;
        messages.extend(self.unanswered.into_values());
        if let Some(queue) = store.queue_mut(id) {
            messages.iter().for_each(|it| queue.unreserve(*it));
            let links = queue
                .consumers()
                .iter()
                .filter(|(_, it)| it.naming.is_some());
            for key in Vec::from_iter(links.map(|(key, _)| *key)) {
                queue.unstall(key);
            }
            if self.suspends {
                queue.end_returning();
            }
            store.mark_dirty(id);
        }
        messages
    }
}

impl Clients {
    /// The node at the other end of a connection, if it takes named transfers.
    pub(crate) fn naming_peer(&self, id: impl Into<Option<ConnectionId>>) -> Option<&Arc<str>> {
        self.get(id.into()?)?.naming_peer.as_ref()
    }
}
