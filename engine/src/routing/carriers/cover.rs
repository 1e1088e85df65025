// SPDX-License-Identifier: Apache-2.0
//! The other collecting queues whose copy of a message is needless once a link has carried it.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::id::QueueId;
use hind_model::message::{Message, Value};
use hind_model::security::permissions::Permission;
use hind_model::site::OWN_LINKS;
use hind_model::time::Instant;

use super::{Carriers, REVIEW, STALL_TIMEOUT};
use crate::clients::Clients;
use crate::cluster::reach::{Reach, Reached};
use crate::keys::ConsumerKey;
use crate::queue::Queue;
use crate::queue::collector::{Collector, subscription_mark};
use crate::store::Store;

/// What one link stands in for.
#[derive(Debug, Default)]
pub(super) struct Cover {
    /// The other nodes whose subscriptions get its messages.
    pub nodes: Vec<Arc<str>>,
    /// The other queues that would take its messages to the same subscriptions.
    pub queues: Vec<QueueId>,
    /// The queues for single subscriptions that its messages would reach too, in the order of their marks.
    own_links: Vec<([u8; 4], QueueId)>,
    /// Set if it holds only for the messages of this address.
    address: Option<Arc<str>>,
    /// The [`Carriers::generation`] and the time until which it holds.
    valid: Option<(u64, Instant)>,
}

impl Cover {
    /// Names the subscriptions that get the message by a link of their own. Queues and messages have their ids from one sequence, so
    /// a queue with a lower id has got the message, unless its subscription does not want that.
    pub fn mark(&self, store: &mut Store, message: &mut Arc<Message>) {
        if self.own_links.is_empty() {
            return;
        }
        store.spend_each(self.own_links.len());
        let has_got =
            |id: QueueId| id.0 < message.id.0 && store.queue(id).is_some_and(Queue::is_open);
        let mut marks = Vec::from_iter(
            self.own_links
                .iter()
                .filter(|it| has_got(it.1))
                .map(|it| it.0),
        );
        marks.dedup();
        if !marks.is_empty() {
            let mut properties = message.properties.without(&[OWN_LINKS]);
            properties.push(OWN_LINKS, Value::Bytes(marks.as_flattened()));
            Arc::make_mut(message).properties = properties.finish();
        }
    }
}

impl Carriers {
    /// What a link stands in for with this message.
    pub(super) fn cover(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        key: ConsumerKey,
        message: &Message,
        now: Instant,
    ) -> Arc<Cover> {
        let holds = |it: &&Arc<Cover>| {
            it.valid
                .is_some_and(|(generation, until)| generation == self.generation && now < until)
                && it.address.as_ref().is_none_or(|it| *it == message.address)
        };
        if let Some(cover) = self.links[&key].cover.as_ref().filter(holds) {
            return Arc::clone(cover);
        }
        let (cover, examined) = self
            .find_cover(store, clients, key, message, now)
            .unwrap_or_default();
        store.spend_each(examined);
        let link = self.links.get_mut(&key).expect("it was read above");
        Arc::clone(link.cover.insert(Arc::new(cover)))
    }

    /// Also returns the number of queues that it has examined.
    fn find_cover(
        &self,
        store: &Store,
        clients: &mut Clients,
        key: ConsumerKey,
        message: &Message,
        now: Instant,
    ) -> Option<(Cover, usize)> {
        let (reach, queue) = (
            &self.nodes.get(&key.0)?.reach,
            store.queue(self.links[&key].queue)?,
        );
        let own = Collector::of(queue)?;
        let session = clients
            .get_mut(key.0)?
            .sessions
            .get_mut(&queue.session_of(key)?)?;
        let served = reach
            .members
            .iter()
            .filter(|it| self.serves(reach, it, now));
        let varies = own.node.is_none() && store.settings().wildcard.is_wildcard(own.address);
        let mut cover = Cover {
            nodes: served.map(|it| Arc::clone(&it.node)).collect(),
            address: varies.then(|| Arc::clone(&message.address)),
            valid: Some((self.generation, now.after(REVIEW))),
            ..Cover::default()
        };
        let address = if varies {
            split_fqqn(&message.address).0
        } else {
            own.address
        };
        let mut examined = 0;
        for id in store
            .addresses()
            .matching(address)
            .flat_map(|it| &it.queues)
        {
            examined += 1;
            let other = store.queue(*id).filter(|_| *id != queue.id());
            let Some((other, name)) = other.and_then(|it| Some((it, Collector::of(it)?))) else {
                continue;
            };
            let is_shared = reach.includes(name.address);
            let is_served = match name.node.or_else(|| Some(&*self.paths.get(id)?.node)) {
                Some(node) => {
                    *node == *reach.node || is_shared && cover.nodes.iter().any(|it| **it == *node)
                }
                None => is_shared && name.group == own.group,
            };
            if is_served && own.has_same_target(name) {
                // A node's word must not empty a queue that its user could not empty itself.
                let may =
                    session.authorize(store.settings(), Permission::Consume, &other.fqqn().into());
                cover.queues.extend(may.is_ok().then_some(*id));
            } else if is_served && own.node.is_some() && own.subscription.is_none() {
                cover
                    .own_links
                    .extend(name.subscription.map(|it| (subscription_mark(it), *id)));
            }
        }
        if !reach.includes(own.address) {
            cover.nodes.clear();
        }
        cover.own_links.sort_unstable();
        Some((cover, examined))
    }

    /// Whether a member needs no copy of what this node gets. It does if it has diverts of its own, if the node cannot know all its
    /// subscriptions, or if only the link between the two stays down.
    fn serves(&self, reach: &Reach, member: &Reached, now: Instant) -> bool {
        let connected = self.connected(&member.node);
        let Some(other) = connected
            .map(|it| &it.reach)
            .or_else(|| self.departed.get(&member.node))
        else {
            return true;
        };
        let is_cut_off = other.member(&reach.node).is_some_and(|it| it.has_missed)
            || connected.is_some_and(|it| {
                // The connection of a node whose host has died stays for a while, but reports nothing.
                it.since.after(STALL_TIMEOUT) <= now
                    && other.member(&reach.node).is_none_or(|it| it.is_overdue)
            });
        [0, reach.diverts].contains(&other.diverts) && !(member.is_overdue && is_cut_off)
    }
}
