// SPDX-License-Identifier: Apache-2.0
//! At the upstream of federated addresses: gives each message to one node of the other site's cluster, its *carrier*.
//!
//! Every [collecting queue](crate::queue::collector) gets every message, as in Artemis. A node that has stated its [`Reach`] publishes a
//! message to its whole cluster, so its acknowledgement also removes the message from the queues that it [covers](cover). Until then
//! the message is *claimed*: only that node could recognise a repetition, so [no other gets it](dispatch).
//!
//! Nothing here is stored. A message leaves a queue only after a node has stored it, so whatever is forgotten causes a duplicate and
//! never a loss.

mod cover;
mod dispatch;

use std::sync::Arc;
use std::time::Duration;

use hind_model::id::{ConnectionId, ConsumerId, MessageId, QueueId};
use hind_model::message::Message;
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::site::mirror::MirrorId;
use hind_model::time::{Instant, Now};
use smallvec::SmallVec;

use crate::clients::Clients;
use crate::cluster::reach::Reach;
use crate::fate::Fate;
use crate::journal::record::PagePlace;
use crate::keys::{ConsumerKey, QueuedMessage};
use crate::queue::Place;
use crate::queue::collector::Collector;
use crate::store::Store;
use crate::store::commit::removal::Removal;
use crate::store::facts::Fact;
use crate::turn::Turn;
use cover::Cover;

/// How long a message waits for the node that may have stored it.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(300);
/// How long a link may acknowledge nothing while others wait for it, and how long they wait for a node that has never connected.
const STALL_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connected node has to attach a link.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(3);
/// The pause before the waiting queues are examined again.
const REVIEW: Duration = Duration::from_secs(1);
/// The most claims, and the most copies that are still to be removed. The oldest are forgotten.
const MESSAGES_MAX: usize = 200_000;
/// The most nodes whose last [`Reach`] is kept after their connection.
const DEPARTED_MAX: usize = 1_024;

/// The nodes that have stated their [`Reach`], their links, and the messages that they have claimed.
///
/// *Invariant*: `paths` lists exactly the keys of `links`, each under its queue.
#[derive(Debug, Default)]
pub(crate) struct Carriers {
    nodes: OrderedMap<ConnectionId, Node>,
    departed: OrderedMap<Arc<str>, Reach>,
    links: OrderedMap<ConsumerKey, Link>,
    paths: OrderedMap<QueueId, Path>,
    claims: OrderedMap<(MessageId, QueueId), InFlight>,
    /// Acknowledged messages whose copy on this queue was not found, because it may be in the pages of another address.
    carried: OrderedSet<(MessageId, QueueId)>,
    /// The queues that wait for another link, or hold claimed messages back; with the time of their review, in that order.
    reviews: OrderedSet<(Instant, QueueId)>,
    /// Rises when a [`Cover`] may have changed.
    generation: u64,
    /// When the first node connected. The claims from before the start of this broker are unknown.
    first_stated: Option<Instant>,
}

#[derive(Debug)]
struct Node {
    reach: Reach,
    /// When it connected, or became ready.
    since: Instant,
}

/// A collecting queue that has had a link.
#[derive(Debug, Default)]
struct Path {
    links: SmallVec<[ConsumerKey; 2]>,
    /// The node of its latest link.
    node: Arc<str>,
    /// When a link last closed.
    left: Option<Instant>,
    /// The link that was last given its messages.
    served: Option<ConsumerKey>,
    /// The messages that are withdrawn from delivery until its review.
    held: Vec<MessageId>,
    has_review: bool,
}

/// A node's consumer of a collecting queue.
#[derive(Debug)]
struct Link {
    queue: QueueId,
    node: Arc<str>,
    opened: Instant,
    /// Since when another link has waited for its next acknowledgement.
    awaited: Option<Instant>,
    /// When that last took longer than [`STALL_TIMEOUT`].
    demoted: Option<Instant>,
    /// That of its last message.
    cover: Option<Arc<Cover>>,
}

/// A message that a node was sent, and has not acknowledged.
#[derive(Debug)]
struct InFlight {
    node: Arc<str>,
    cover: Arc<Cover>,
    paged: Option<PagePlace>,
    since: Instant,
}

impl Carriers {
    /// Takes the [`Reach`] of a connection's node. A malformed one is ignored.
    pub fn state(&mut self, store: &mut Store, from: ConnectionId, text: &str, now: Instant) {
        let Some(reach) = Reach::decode(text) else {
            return;
        };
        let ready = self.nodes.get(&from).filter(|it| it.reach.is_ready);
        let since = ready.map_or(now, |it| it.since);
        if ready.is_none() {
            let own = self.links.range((from, ConsumerId(0))..);
            for (_, link) in own.take_while(|(key, _)| key.0 == from) {
                store.spend(1);
                store.mark_dirty(link.queue);
            }
        }
        self.first_stated.get_or_insert(now);
        self.departed.remove(&reach.node);
        self.nodes.insert(from, Node { reach, since });
        self.generation += 1;
    }

    /// A connection is gone.
    pub fn closed(&mut self, connection: ConnectionId) {
        if let Some(Node { reach, .. }) = self.nodes.remove(&connection) {
            if self.departed.len() == DEPARTED_MAX {
                self.departed.pop_first();
            }
            self.departed.insert(Arc::clone(&reach.node), reach);
            self.generation += 1;
        }
    }

    /// Follows the collecting queues and their consumers.
    pub fn note(&mut self, store: &mut Store, fact: &Fact, now: Instant) {
        match fact {
            Fact::ConsumerOpened(key, queue, _) => self.open(store, *key, *queue, now),
            Fact::ConsumerClosed(key, _) if let Some(link) = self.links.remove(key) => {
                if let Some(path) = self.paths.get_mut(&link.queue) {
                    path.links.retain(|it| it != key);
                    path.left = Some(now);
                }
                self.wake_neighbours(store, link.queue);
            }
            Fact::QueueCreated { queue, .. } | Fact::QueueDeleted { queue, .. }
                if queue.record.name.starts_with("federat") =>
            {
                for key in self
                    .paths
                    .remove(&queue.record.id)
                    .into_iter()
                    .flat_map(|it| it.links)
                {
                    self.links.remove(&key);
                }
                self.generation += 1;
            }
            _ => {}
        }
    }

    fn open(&mut self, store: &mut Store, key: ConsumerKey, queue: QueueId, now: Instant) {
        let Some(node) = self.nodes.get(&key.0).map(|it| Arc::clone(&it.reach.node)) else {
            return;
        };
        let collector = store.queue(queue).and_then(Collector::of);
        if collector.is_some_and(|it| it.node.is_none_or(|it| *it == *node)) {
            let path = self.paths.entry(queue).or_default();
            path.links.push(key);
            path.node = Arc::clone(&node);
            let link = Link {
                queue,
                node,
                opened: now,
                awaited: None,
                demoted: None,
                cover: None,
            };
            self.links.insert(key, link);
            self.generation += 1;
            self.wake_neighbours(store, queue);
        }
    }

    /// Dispatches from the waiting queues of the same address. If the address has many, the others wait for their review.
    fn wake_neighbours(&self, store: &mut Store, queue: QueueId) {
        const EXAMINED_MAX: usize = 64;
        let address = store
            .queue(queue)
            .and_then(|it| store.address(it.address_id()));
        let newest = address
            .into_iter()
            .flat_map(|it| it.queues.iter().rev().take(EXAMINED_MAX));
        let waits = |id: &QueueId| self.is_waiting(*id);
        for id in Vec::from_iter(newest.copied().filter(waits)) {
            store.mark_dirty(id);
        }
    }

    /// A consumer acknowledges these messages: removes their copies. That precedes their own removal, so that a crash leaves them
    /// only to the node that recognises them.
    #[inline]
    pub fn acknowledged(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        key: ConsumerKey,
        messages: &[MessageId],
        turn: &mut Turn<'_>,
    ) {
        if let Some(link) = self.links.get_mut(&key) {
            link.awaited = None;
            let queue = link.queue;
            for id in messages {
                self.remove_copies(store, clients, key, QueuedMessage::new(queue, *id), turn);
            }
        }
    }

    fn remove_copies(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        key: ConsumerKey,
        of: QueuedMessage,
        turn: &mut Turn<'_>,
    ) {
        let claim = self.claims.remove(&(of.message, of.queue));
        let entry = store.queue(of.queue).and_then(|it| it.entry(of.message));
        let Some((claim, message)) = claim.zip(entry.map(|it| Arc::clone(&it.message))) else {
            return;
        };
        // The node has routed the message at some time between its claim and now.
        let cover = self.cover(store, clients, key, &message, turn.now.monotonic);
        for queue in claim
            .cover
            .queues
            .iter()
            .filter(|it| cover.queues.contains(it))
        {
            store.spend(1);
            store.mark_dirty(*queue);
            if !remove_copy(store, *queue, &message, claim.paged, turn) && queue.0 < message.id.0 {
                self.carried.insert((message.id, *queue));
                if self.carried.len() > MESSAGES_MAX {
                    self.carried.pop_first();
                }
            }
        }
    }

    /// Whether a queue keeps messages from its links until its review at the latest.
    pub fn is_waiting(&self, queue: QueueId) -> bool {
        self.paths.get(&queue).is_some_and(|it| it.has_review)
    }

    /// When [`Carriers::review`] has work.
    #[inline]
    pub fn deadline(&self) -> Option<Instant> {
        self.reviews.first().map(|it| it.0)
    }

    /// Lets dispatch decide again on the queues that have waited.
    pub fn review(&mut self, store: &mut Store, now: Now) {
        while !store.is_exhausted()
            && self.deadline().is_some_and(|it| it <= now.monotonic)
            && let Some((_, queue)) = self.reviews.pop_first()
        {
            store.spend(1);
            if let Some(path) = self.paths.get_mut(&queue) {
                path.has_review = false;
                store.spend_each(path.held.len());
                for message in std::mem::take(&mut path.held) {
                    store.make_ready(queue, message, now);
                }
                store.mark_dirty(queue);
            }
        }
    }

    /// The latest connection of a node.
    fn connected(&self, node: &str) -> Option<&Node> {
        self.nodes
            .values()
            .filter(|it| *it.reach.node == *node)
            .max_by_key(|it| it.since)
    }

    fn links_on(&self, queue: QueueId) -> impl Iterator<Item = (ConsumerKey, &Link)> {
        let keys = self.paths.get(&queue).into_iter().flat_map(|it| &it.links);
        keys.map(|key| (*key, &self.links[key]))
    }
}

/// Whether a queue has a message, in memory or at this place in a page.
fn has_copy(store: &Store, queue: QueueId, id: MessageId, paged: Option<PagePlace>) -> bool {
    let is_pending = |at: PagePlace| {
        store
            .page(at.page)
            .is_some_and(|it| it.is_pending(queue, at.index))
    };
    store
        .queue(queue)
        .is_some_and(|it| it.entry(id).is_some() || paged.is_some_and(is_pending))
}

/// Returns whether the queue had the message. A copy that is being delivered is left to its consumer.
fn remove_copy(
    store: &mut Store,
    queue: QueueId,
    message: &Message,
    paged: Option<PagePlace>,
    turn: &mut Turn<'_>,
) -> bool {
    let (queued, fate) = (QueuedMessage::new(queue, message.id), Fate::Forwarded);
    let node = Arc::clone(store.node_id());
    let removal = match (
        store.queue(queue).and_then(|it| it.entry(message.id)),
        paged,
    ) {
        (Some(entry), _) if entry.place == Place::Delivering => return true,
        (Some(_), _) => Removal::Message(queued, fate),
        (None, Some(place)) if has_copy(store, queue, message.id, paged) => {
            let own = MirrorId {
                origin: &node,
                id: message.id.0,
            };
            Removal::Paged {
                queued,
                place,
                identity: MirrorId::of(message).or(Some(own)),
                fate,
            }
        }
        (None, _) => return false,
    };
    store.commit_removal(None, removal, false, turn);
    true
}
