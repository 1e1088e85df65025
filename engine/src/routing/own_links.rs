// SPDX-License-Identifier: Apache-2.0
//! Routes federated messages with regard to the subscriptions that have a link of their own: those with a wildcard or a filter.

use std::sync::Arc;

use hind_model::address::name::split_fqqn;
use hind_model::command::Send;
use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::message::{Message, Value};
use hind_model::site::OWN_LINKS;
use smallvec::SmallVec;

use super::Router;
use super::forwarded::set_headers;
use super::origin::Origin;
use super::plan::Plan;
use super::sender::Sender;
use crate::cluster::binding::RemoteBinding;
use crate::cluster::registry::RoutingKey;
use crate::queue::WithPublisher;
use crate::queue::collector::subscription_mark;
use crate::store::chosen::Named;
use crate::turn::{Turn, Unit};
use crate::wall_time::WallTime;

impl Router<'_> {
    /// As [`Router::send`], for a message that still has the forwarding headers of its link from another site.
    pub(super) fn send_from_site(
        &mut self,
        sender: Sender<'_>,
        mut send: Send,
        unit: &mut Unit,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        let own_links = match send.message.properties.get(OWN_LINKS) {
            Some(Value::Bytes(marks)) => SmallVec::<[u8; 32]>::from_slice(marks),
            _ => SmallVec::new(),
        };
        let mut sender = Sender {
            own_links: &own_links,
            ..sender
        };
        let elsewhere = self.subscription_elsewhere(sender.from, &send.message);
        let named = elsewhere.map(|it| self.next_elsewhere(sender.from, &it, &send.message));
        match named {
            Some(None) => {
                self.store.write(Some(sender.from), unit, true, turn);
                return Ok(());
            }
            // The message only passes through, so the history and the full policy of this node's address do not apply.
            Some(Some(_)) => sender.origin = Origin::Node,
            None => {}
        }
        set_headers(
            &mut send.message,
            named.as_ref().map(Option::as_slice),
            false,
        );
        self.send(&sender, send, unit, turn)
    }

    /// Takes the subscriptions from the plan of a link's message for a whole address that get it by a link of their own.
    pub(super) fn leave_to_own_links(&self, sender: &Sender<'_>, plan: &mut Plan, wall: WallTime) {
        let (federated, hop, from) = (&self.clients.federated, &mut plan.first, sender.from);
        let is_marked = federated.takes_reach(from);
        if hop.arrival.target.queue.is_some()
            || federated.is_empty()
            || is_marked && sender.own_links.is_empty()
        {
            return;
        }
        // The upstream also marks a subscription whose queue is left from an earlier policy.
        let is_fed = |name: &Arc<str>| {
            let marks = sender.own_links.as_chunks().0;
            marks.binary_search(&subscription_mark(name)).is_ok()
                && federated.has_link_for(from, name)
        };
        let mut fed = Named::from_iter(hop.queues.iter().filter(|id| match is_marked {
            true => self.store.queue(*id).is_some_and(|it| is_fed(it.name())),
            false => federated.has_own_link(from, *id, &hop.message, wall),
        }));
        fed.sort_unstable();
        hop.queues.remove(&fed, self.store.queues());
        if is_marked {
            let bindings = &self.cluster.bindings;
            let fed = bindings
                .matching_queues(&hop.message.address)
                .filter(|(key, _)| is_fed(&key.1));
            hop.nodes.remove(fed.flat_map(|(_, it)| bindings.of(it)));
            plan.advances.namesakes.retain(|(key, _)| !is_fed(&key.1));
        }
    }

    /// The remote queues of the subscription with this name that an address reaches.
    fn remote_subscriptions(
        &self,
        address: &Arc<str>,
        name: &Arc<str>,
    ) -> impl Iterator<Item = &RemoteBinding> + use<'_> {
        let cluster = &*self.cluster;
        let namesakes = cluster
            .bindings
            .reached(address)
            .find_map(|it| cluster.bindings.namesakes(it, name));
        namesakes
            .into_iter()
            .flat_map(|it| cluster.bindings.of(it))
            .filter(|it| cluster.member_of(it).is_some())
    }

    /// The address and the queue in the FQQN of a link's message, if that is a subscription which only other nodes have, or which has ended.
    pub(super) fn subscription_elsewhere(
        &self,
        from: ConnectionId,
        message: &Message,
    ) -> Option<RoutingKey> {
        if !self.clients.federated.takes_reach(from) {
            return None;
        }
        let (address, name) = split_fqqn(&message.address);
        let name = name
            .filter(|it| self.store.queues().named(it).is_none())?
            .into();
        self.clients
            .federated
            .has_link_for(from, &name)
            .then(|| (address.into(), name))
    }

    /// The remote queue that gets the message of a [`Router::subscription_elsewhere`]: round-robin among the best that accept it.
    fn next_elsewhere(
        &self,
        from: ConnectionId,
        (address, name): &RoutingKey,
        message: &Message,
    ) -> Option<QueueId> {
        let cluster = &*self.cluster;
        let publisher = || self.clients.get(from)?.client_id();
        let fields = WithPublisher { message, publisher };
        let all = || {
            self.remote_subscriptions(address, name)
                .filter(|it| it.filter.as_ref().is_none_or(|it| it.matches(&fields)))
        };
        let merit = |it: &RemoteBinding| {
            (
                cluster.remote_precedence(it),
                cluster.is_reachable(it),
                it.consumers.take(message),
            )
        };
        let one = all().max_by_key(|it| merit(it))?;
        let best = || all().filter(|it| merit(it) == merit(one));
        let next = &cluster
            .bindings
            .namesakes(&one.announced.address, name)?
            .next;
        let place = next.get() % best().count();
        next.set(place + 1);
        Some(best().nth(place)?.id)
    }
}
