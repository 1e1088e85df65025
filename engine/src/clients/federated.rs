// SPDX-License-Identifier: Apache-2.0
//! Which subscriptions have a link of their own to another site's address.
//!
//! Each link brings its own copy of a message. So the copy of one link must not also reach the queues that another feeds: those
//! of wildcard addresses, and those of other nodes.

use std::sync::Arc;

use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::OrderedMap;
use hind_model::site::LinkId;

/// By the connection to each site.
#[derive(Debug, Default)]
pub(crate) struct Federated(OrderedMap<ConnectionId, OfSite>);

#[derive(Debug)]
struct OfSite {
    node: Arc<str>,
    /// The link of each queue, and whether that feeds it alone.
    queues: OrderedMap<QueueId, (LinkId, bool)>,
    /// When each attached link was attached, ms since 1970.
    attached: OrderedMap<LinkId, u64>,
}

impl OfSite {
    /// Whether the queue's link brings a message that was sent at this time. The other site may not have kept an earlier one for it.
    fn brings(&self, queue: QueueId, sent: u64, needs_own: bool) -> bool {
        let link = self.queues.get(&queue).filter(|it| it.1 || !needs_own);
        link.and_then(|it| self.attached.get(&it.0))
            .is_some_and(|since| *since <= sent)
    }
}

/// When a message that arrives now was sent, as far as that is known.
fn sent_at(message: &Message, wall: u64) -> u64 {
    if message.timestamp == 0 {
        wall
    } else {
        message.timestamp.min(wall)
    }
}

impl Federated {
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Sets the link of a queue, and whether that feeds it alone.
    pub fn set_link(
        &mut self,
        (connection, node): (ConnectionId, &Arc<str>),
        queue: QueueId,
        link: Option<(LinkId, bool)>,
    ) {
        let new = || OfSite {
            node: Arc::clone(node),
            queues: OrderedMap::new(),
            attached: OrderedMap::new(),
        };
        match link {
            Some(link) => {
                _ = self
                    .0
                    .entry(connection)
                    .or_insert_with(new)
                    .queues
                    .insert(queue, link)
            }
            None => {
                _ = self
                    .0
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
        wall: u64,
    ) {
        match self.0.get_mut(&connection) {
            Some(site) if is_attached => _ = site.attached.entry(link).or_insert(wall),
            Some(site) => _ = site.attached.remove(&link),
            None => {}
        }
    }

    pub fn closed(&mut self, connection: ConnectionId) {
        self.0.remove(&connection);
    }

    /// Whether a queue gets its own copy of a message that arrives on this connection for its whole address.
    pub fn has_own_link(
        &self,
        from: ConnectionId,
        queue: QueueId,
        message: &Message,
        wall: u64,
    ) -> bool {
        self.0
            .get(&from)
            .is_some_and(|it| it.brings(queue, sent_at(message, wall), true))
    }

    /// The [header](hind_model::message::properties::FEDERATED_FROM) for other nodes, if the connection federates addresses: the time
    /// of the message, and the site.
    pub fn header(&self, from: ConnectionId, message: &Message, wall: u64) -> Option<Vec<u8>> {
        self.0
            .get(&from)
            .map(|it| [&sent_at(message, wall).to_be_bytes(), it.node.as_bytes()].concat())
    }

    /// Whether a queue gets a message with this header by a link of this node too.
    pub fn brings_too(&self, header: &[u8], queue: QueueId) -> bool {
        header.split_first_chunk().is_some_and(|(sent, node)| {
            self.0.values().any(|it| {
                it.node.as_bytes() == node && it.brings(queue, u64::from_be_bytes(*sent), false)
            })
        })
    }
}
