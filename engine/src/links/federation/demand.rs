// SPDX-License-Identifier: Apache-2.0
//! The links that a policy wants for one address or queue.

use std::sync::Arc;

use hind_model::address::routing_type::RoutingType;
use hind_model::id::{ConnectionId, QueueId};
use hind_model::security::rights::PeerRole;
use hind_model::site::{Direction, Policy, PolicyKind, Resource, Scope};

use crate::address::divert::Diverts;
use crate::clients::Clients;
use crate::cluster::Cluster;
use crate::cluster::outbound::{is_announced, selector_of};
use crate::queue::Queue;
use crate::queue::consumer::Consumer;
use crate::store::Store;
use crate::store::facts::Subject;

/// The start of the names of mirrors' queues, and of federation's control addresses.
const INTERNAL: &str = "$ACTIVEMQ_ARTEMIS_";

/// The messages that a link fetches ahead of busy consumers, beside those in flight.
const RESERVE: u64 = 1_000;

/// What the consumers of a queue want of a link that brings its messages.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ConsumerDemand {
    /// A consumer could take a message, and has none.
    Waiting,
    /// No consumer could take a message, and no message waits for them.
    Empty,
    /// A few messages wait, or dispatch is due.
    Unknown,
    /// No consumer could take a message, and many messages wait, or another site would take further ones away again.
    Backlogged,
}

/// What tells a link from the others of its connection.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Wanted {
    /// The index of the policy.
    pub policy: usize,
    pub local: Resource,
    pub routing: RoutingType,
    pub selector: Arc<str>,
    pub priority: Option<i32>,
}

/// Applies one policy of one connection.
pub(super) struct Demand<'a> {
    pub store: &'a Store,
    pub clients: &'a Clients,
    pub diverts: &'a Diverts,
    /// Set if the other site sends each message to only one node of the cluster.
    pub cluster: Option<&'a Cluster>,
    pub connection: ConnectionId,
    /// The other site's node id.
    pub node: Option<&'a str>,
    pub index: usize,
    pub policy: &'a Policy,
}

impl Demand<'_> {
    /// Appends the links that a subject wants, some maybe twice. Returns the number of items that it has examined.
    pub fn collect(&self, subject: Subject, wanted: &mut Vec<Wanted>) -> usize {
        let policy = self.policy;
        let follows_demand = policy.direction == Direction::From && !policy.tuning.ignores_demand;
        match (subject, policy.scope) {
            (Subject::Address(id), Scope::Address) if !follows_demand => {
                let address = self.store.address(id);
                wanted.extend(address.and_then(|it| self.of_address(&it.record.name)));
            }
            (Subject::Queue(id), scope) if let Some(queue) = self.store.queue(id) => {
                match (scope, follows_demand) {
                    _ if self.serves_this_site(queue.name()) => {}
                    (Scope::Address, true) => return self.of_subscription(queue, wanted),
                    (Scope::Address, false) => {}
                    _ if !self.selects(queue.address_name(), Some(queue.name())) => {}
                    (Scope::Queue, true) => return self.of_consumers(queue, wanted),
                    (Scope::Queue, false) => wanted.push(self.of_queue(queue, "".into(), 0)),
                }
            }
            (Subject::Queue(id), Scope::Address)
                if follows_demand && policy.kind.is_federation() =>
            {
                wanted.extend(self.of_remote(id))
            }
            _ => {}
        }
        1
    }

    /// The broker's own addresses are selected only by their full name.
    fn selects(&self, address: &str, queue: Option<&str>) -> bool {
        let settings = self.store.settings();
        let is_own = !is_announced(settings, address) || address.starts_with(INTERNAL);
        let mut includes = self.policy.includes.iter();
        (!is_own || includes.any(|it| it.address == address || Some(&*it.queue) == queue))
            && self.policy.selects(&settings.wildcard, address, queue)
    }

    /// Whether the queue collects an address's messages for the other site. As demand, it would keep both directions open.
    fn serves_this_site(&self, name: &str) -> bool {
        let own_bridge = name.strip_prefix("amqp-bridge-");
        let own_bridge = own_bridge.and_then(|it| it.strip_prefix(&*self.policy.group));
        own_bridge.is_some_and(|it| it.starts_with("-policy-"))
            || pullers(name).any(|it| self.node.is_some_and(|node| it.starts_with(node)))
    }

    fn of_address(&self, name: &Arc<str>) -> Option<Wanted> {
        let address = self.store.addresses().named(name)?;
        self.of_topic(name)
            .filter(|_| address.has(RoutingType::Multicast))
    }

    fn of_topic(&self, name: &Arc<str>) -> Option<Wanted> {
        let policy = self.policy;
        self.selects(name, None).then(|| Wanted {
            policy: self.index,
            local: Resource {
                address: Arc::clone(name),
                queue: None,
            },
            routing: RoutingType::Multicast,
            selector: policy.filter.as_str().into(),
            priority: policy.priority.filter(|_| !policy.tuning.omits_priority),
        })
    }

    /// The subscription of a member that federates from the same upstream is demand too. So a link outlasts the move of a subscription,
    /// and each node can take over from another.
    fn of_remote(&self, id: QueueId) -> Option<Wanted> {
        let binding = self.cluster?.bindings.get(id)?;
        let (member, queue) = (self.cluster?.member_of(binding)?, &binding.announced);
        if queue.routing != Some(RoutingType::Multicast)
            || !member.pulls_from(self.cluster?, self.store.settings(), self.node?)
            || self.serves_this_site(&queue.routing_name)
        {
            return None;
        }
        self.for_queue(
            self.of_topic(&queue.address)?,
            &queue.routing_name,
            &queue.filter,
        )
    }

    /// Makes the link of an address that of one subscription, if that needs its own.
    fn for_queue(&self, mut link: Wanted, name: &Arc<str>, filter: &Arc<str>) -> Option<Wanted> {
        let policy = self.policy;
        // The messages of such a link must not reach the queues that have a link of their own.
        let has_filter = policy.kind.is_federation() && !policy.tuning.ignores_queue_filters;
        if has_filter {
            link.selector = Arc::clone(filter);
        }
        // Core federation keeps the addresses of the messages for a wildcard subscription.
        let is_wildcard = policy.kind != PolicyKind::CoreFederation
            && self
                .store
                .settings()
                .wildcard
                .is_wildcard(&link.local.address);
        if has_filter || is_wildcard {
            // Each path through a mesh of sites would have a link.
            let hops = pullers(name).count() as u32;
            if policy.max_hops.is_some_and(|max| hops >= max.max(2)) {
                return None;
            }
            link.local.queue = Some(Arc::clone(name));
        }
        Some(link)
    }

    /// A queue is demand on its address, and on the addresses that are diverted to it.
    fn of_subscription(&self, queue: &Queue, wanted: &mut Vec<Wanted>) -> usize {
        let (policy, address) = (self.policy, queue.address_name());
        if queue.routing() == RoutingType::Multicast
            && let Some(link) = self.of_address(address)
        {
            let Some(link) = self.for_queue(link, queue.name(), &queue.record().filter) else {
                return 1;
            };
            wanted.push(link);
        }
        let mut examined = 1;
        for divert in self.diverts.iter().take_while(|_| policy.divert_bindings) {
            examined += 1;
            if divert.deployment.forwarding.contains(address) {
                wanted.extend(self.of_address(&divert.deployment.address));
            }
        }
        examined
    }

    /// Whether a consumer that is demand is that of another federation; `None` if it is no demand.
    fn counts(&self, client: ConnectionId, consumer: &Consumer) -> Option<bool> {
        let session = self.clients.get(client)?.sessions.get(&consumer.session)?;
        let is_other_site = client == self.connection
            || self.node.is_some() && session.client_id.as_deref() == self.node;
        let is_federated = self.policy.kind.is_federation()
            && matches!(
                session.role,
                Some(PeerRole::Federation | PeerRole::CoreFederation)
            );
        let is_left_out = is_other_site || is_federated && !self.policy.include_federated;
        (!is_left_out && self.clients.role(client).is_announced()).then_some(is_federated)
    }

    /// How much the consumers of a link's queue want its messages now, and the number of those that were examined.
    pub fn consumer_demand(&self, link: &Wanted) -> (ConsumerDemand, usize) {
        let Some(queue) = link
            .local
            .queue
            .as_ref()
            .and_then(|it| self.store.queues().named(it))
        else {
            return (ConsumerDemand::Empty, 0);
        };
        let (mut is_contested, mut examined) = (false, 0);
        for (&(client, _), consumer) in queue.consumers() {
            examined += 1;
            let is_of_link = || {
                link.selector.is_empty()
                    || consumer
                        .announced_selector()
                        .is_none_or(|it| link.selector.contains(it.text()))
            };
            let can_receive = consumer.can_receive()
                && !queue.is_suspended()
                && consumer.unsettled.len() < self.store.settings().limits.unsettled;
            match self.counts(client, consumer) {
                // Dispatch may be about to give it a message.
                Some(_)
                    if can_receive && is_of_link() && self.store.dirty().contains(queue.id()) =>
                {
                    return (ConsumerDemand::Unknown, examined);
                }
                Some(_) if can_receive && is_of_link() => {
                    return (ConsumerDemand::Waiting, examined);
                }
                Some(is_federated) => is_contested |= is_federated,
                None => is_contested |= self.clients.role_of(client, consumer.session).is_link(),
            }
        }
        let waiting = queue.ready_len() as u64
            + self
                .store
                .message_count(queue.id())
                .saturating_sub(queue.len() as u64);
        let demand = match waiting {
            _ if is_contested => ConsumerDemand::Backlogged,
            0 => ConsumerDemand::Empty,
            1..RESERVE => ConsumerDemand::Unknown,
            _ => ConsumerDemand::Backlogged,
        };
        (demand, examined)
    }

    fn of_consumers(&self, queue: &Queue, wanted: &mut Vec<Wanted>) -> usize {
        let policy = self.policy;
        for (&(client, _), consumer) in queue.consumers() {
            let Some(is_federated) = self.counts(client, consumer) else {
                continue;
            };
            let selector = match policy.tuning.ignores_consumer_filters {
                true => "".into(),
                false => selector_of(consumer),
            };
            let priority = i32::from(consumer.priority);
            let base = i32::from(!policy.tuning.ignores_consumer_priorities) * priority;
            let mut link = self.of_queue(queue, selector, base);
            if is_federated {
                // Lowering it again would add a link for each round of a ring.
                link.priority = Some(priority);
            }
            wanted.push(link);
        }
        1 + queue.consumers().len()
    }

    fn of_queue(&self, queue: &Queue, selector: Arc<str>, priority: i32) -> Wanted {
        let policy = self.policy;
        let takes_queue_filter = policy.direction == Direction::From
            && !policy.tuning.ignores_queue_filters
            && (policy.kind == PolicyKind::Bridge || policy.kind.is_federation());
        let own = &queue.record().filter;
        let selector = match (policy.filter.as_str(), selector) {
            ("", selector) if !takes_queue_filter || own.is_empty() => selector,
            ("", selector) if selector.is_empty() => Arc::clone(own),
            // The queue would discard a message that passes only the consumer's selector.
            ("", selector) => format!("({selector}) AND ({own})").into(),
            (filter, _) => filter.into(),
        };
        let adjusted = priority.saturating_add(policy.priority_adjustment);
        Wanted {
            policy: self.index,
            local: Resource {
                address: Arc::clone(queue.address_name()),
                queue: Some(Arc::clone(queue.name())),
            },
            routing: queue.routing(),
            selector,
            priority: (!policy.tuning.omits_priority).then(|| policy.priority.unwrap_or(adjusted)),
        }
    }
}

/// For a queue that collects messages for another site's federation: a text for each site that they pass, which begins with its
/// node id. The name of such a queue may include that of the queue which it feeds.
pub(super) fn pullers(queue: &str) -> impl Iterator<Item = &str> {
    let name = queue.strip_prefix("federation.").unwrap_or_default();
    name.split(".node.").skip(1)
}
