// SPDX-License-Identifier: Apache-2.0
//! Which subscriptions have a link of their own to another site's address.
//!
//! Each link brings its own copy of a message. So the copy of one link must not also reach the queues that another feeds: those
//! of wildcard addresses, and those of other nodes.
//!
//! An upstream that [takes this node's reach](Federated::takes_reach) sends a cluster one copy, and names the subscriptions that have
//! another. The times in this module are for Artemis and for releases before 0.5.0, which tell nothing.

use std::sync::Arc;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::{Link, LinkId, PolicyKind, Scope};

use crate::wall_time::WallTime;

#[derive(Debug, Default)]
pub(crate) struct Federated {
    /// The connections that [take a reach](Federated::takes_reach), each with its links for single subscriptions.
    taking_reach: OrderedMap<ConnectionId, OrderedSet<(Arc<str>, LinkId)>>,
    /// By the connection to each site.
    sites: OrderedMap<ConnectionId, OfSite>,
    /// Since when each site collects messages for a queue whose link has been lost, ms since 1970.
    collected: OrderedMap<Arc<str>, OrderedMap<QueueId, u64>>,
}

/// The link of a queue.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Feed {
    pub link: LinkId,
    /// It feeds no other queue.
    pub is_own: bool,
    /// The other site keeps its messages while it is down, and this broker will attach it again.
    pub is_lasting: bool,
}

#[derive(Debug)]
struct OfSite {
    node: Arc<str>,
    queues: OrderedMap<QueueId, Feed>,
    /// When each attached link was attached, ms since 1970.
    attached: OrderedMap<LinkId, u64>,
}

impl OfSite {
    /// Whether the queue's link brings a message that was sent at this time. The other site may not have kept an earlier one for it.
    fn brings(&self, queue: QueueId, sent: u64, needs_own: bool) -> bool {
        let link = self.queues.get(&queue).filter(|it| it.is_own || !needs_own);
        link.and_then(|it| self.attached.get(&it.link))
            .is_some_and(|since| *since <= sent)
    }
}

/// When a message that arrives now was sent, as far as that is known.
fn sent_at(message: &Message, wall: WallTime) -> u64 {
    if message.timestamp == 0 {
        wall.stamp()
    } else {
        message.timestamp.min(wall.stamp())
    }
}

impl Federated {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.sites.is_empty() && self.collected.is_empty()
    }

    /// Whether the other site of this connection chooses one node of this cluster for each message.
    #[inline]
    pub fn takes_reach(&self, connection: ConnectionId) -> bool {
        self.taking_reach.contains_key(&connection)
    }

    pub fn set_takes_reach(&mut self, connection: ConnectionId) {
        self.taking_reach.entry(connection).or_default();
    }

    /// Notes that a link exists, or no longer does.
    pub fn note_link(&mut self, connection: ConnectionId, link: &Link, exists: bool) {
        if (link.policy.kind, link.policy.scope) == (PolicyKind::Federation, Scope::Address)
            && let Some(name) = &link.local.queue
            && let Some(links) = self.taking_reach.get_mut(&connection)
        {
            let key = (Arc::clone(name), link.id);
            if exists {
                links.insert(key);
            } else {
                links.remove(&key);
            }
        }
    }

    /// Whether a connection that takes a reach has a link for the local or remote subscription of this name alone.
    pub fn has_link_for(&self, connection: ConnectionId, name: &Arc<str>) -> bool {
        let links = self.taking_reach.get(&connection);
        links
            .and_then(|it| it.range((Arc::clone(name), LinkId(0))..).next())
            .is_some_and(|it| it.0 == *name)
    }

    /// Sets the link of a queue.
    pub fn set_link(
        &mut self,
        connection: ConnectionId,
        node: &Arc<str>,
        queue: QueueId,
        link: Option<Feed>,
    ) {
        if link.is_none()
            && let Some(queues) = self.collected.get_mut(node)
        {
            queues.remove(&queue);
        }
        let new = || OfSite {
            node: Arc::clone(node),
            queues: OrderedMap::new(),
            attached: OrderedMap::new(),
        };
        match link {
            Some(link) => {
                _ = self
                    .sites
                    .entry(connection)
                    .or_insert_with(new)
                    .queues
                    .insert(queue, link)
            }
            None => {
                _ = self
                    .sites
                    .get_mut(&connection)
                    .map(|it| it.queues.remove(&queue))
            }
        }
    }

    /// Notes whether a link is attached now.
    pub fn set_attached(
        &mut self,
        connection: ConnectionId,
        link: LinkId,
        is_attached: bool,
        wall: WallTime,
    ) {
        match self.sites.get_mut(&connection) {
            Some(site) if is_attached => _ = site.attached.entry(link).or_insert(wall.stamp()),
            Some(site) => _ = site.attached.remove(&link),
            None => {}
        }
    }

    pub fn closed(&mut self, connection: ConnectionId, exists: impl Fn(QueueId) -> bool) {
        self.taking_reach.remove(&connection);
        let Some(site) = self.sites.remove(&connection) else {
            return;
        };
        let collected = self.collected.entry(site.node).or_default();
        collected.retain(|queue, _| exists(*queue));
        for (queue, feed) in site.queues.iter().filter(|it| it.1.is_lasting) {
            if let Some(since) = site.attached.get(&feed.link) {
                collected.entry(*queue).or_insert(*since);
            }
        }
        self.collected.retain(|_, it| !it.is_empty());
    }

    /// The policies have changed, so a lost link may never be attached again.
    pub fn forget_lasting(&mut self) {
        self.collected.clear();
        let feeds = self
            .sites
            .values_mut()
            .flat_map(|it| it.queues.values_mut());
        feeds.for_each(|it| it.is_lasting = false);
    }

    fn was_collected(&self, node: &str, queue: QueueId, sent: u64) -> bool {
        let since = self.collected.get(node).and_then(|it| it.get(&queue));
        since.is_some_and(|it| *it <= sent)
    }

    /// Whether a queue gets its own copy of a message that arrives on this connection for its whole address.
    pub fn has_own_link(
        &self,
        from: ConnectionId,
        queue: QueueId,
        message: &Message,
        wall: WallTime,
    ) -> bool {
        let sent = sent_at(message, wall);
        self.sites.get(&from).is_some_and(|site| {
            site.brings(queue, sent, true)
                || site.queues.get(&queue).is_some_and(|it| it.is_own)
                    && self.was_collected(&site.node, queue, sent)
        })
    }

    /// The [header](hind_model::message::properties::FEDERATED_FROM) for other nodes, if the connection federates addresses: the time
    /// of the message, and the site.
    pub fn header(&self, from: ConnectionId, message: &Message, wall: WallTime) -> Option<Vec<u8>> {
        self.sites
            .get(&from)
            .map(|it| [&sent_at(message, wall).to_be_bytes(), it.node.as_bytes()].concat())
    }

    /// Whether a queue gets a message with this header by a link of this node too.
    pub fn brings_too(&self, header: &[u8], queue: QueueId) -> bool {
        header.split_first_chunk().is_some_and(|(sent, node)| {
            let (sent, node) = (
                u64::from_be_bytes(*sent),
                str::from_utf8(node).unwrap_or_default(),
            );
            self.was_collected(node, queue, sent)
                || self
                    .sites
                    .values()
                    .any(|it| *it.node == *node && it.brings(queue, sent, false))
        })
    }
}
