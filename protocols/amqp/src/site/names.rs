// SPDX-License-Identifier: Apache-2.0
//! The attach frame of a link that this broker begins. Links and subscription queues have Artemis's names, so that a broker
//! which replaces an Artemis finds that one's subscriptions.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::address::name::QUALIFIER;
use hind_model::address::routing_type::RoutingType;
use hind_model::site::{AutoDelete, Direction, Link, PolicyKind, Resource, Scope, TRANSIENT};

use super::stamp::{HOPS_ANNOTATION, HOPS_PROPERTY};
use super::{Entries, capability, mirror, policy};
use crate::codec::{
    Attach, Items, Map, Role, Source, Symbol, Symbols, Target, TargetOrCoordinator, Value,
};
use crate::context::Context;
use crate::endpoint::Endpoint;
use crate::filter::Filters;
use crate::terminus::{FAILED, OUTCOMES};
use crate::tunnel;

/// The link property with the settings of the queue that the other site creates for a federation's link.
pub(crate) fn source_properties(scope: Scope) -> &'static str {
    match scope {
        Scope::Address => "federated-address-source-properties",
        Scope::Queue => "federated-queue-source-properties",
    }
}

/// What the names of one link depend on.
pub(crate) struct Names<'a> {
    pub link: &'a Link,
    pub node_id: &'a str,
    /// Makes the link's name unique.
    pub serial: u64,
    /// The other site speaks version 1 of the federation protocol, where the link's name is that of its queue.
    pub is_first_version: bool,
    /// The other site has shared subscriptions.
    pub can_share: bool,
}

/// An address, or the FQQN of a queue.
pub(crate) fn qualified(resource: &Resource) -> Arc<str> {
    match &resource.queue {
        Some(queue) => format!("{}{QUALIFIER}{queue}", resource.address).into(),
        None => Arc::clone(&resource.address),
    }
}

/// Where the messages of a link arrive.
pub(crate) fn local_target(link: &Link) -> Arc<str> {
    match link.policy.kind {
        PolicyKind::Plain | PolicyKind::Waypoint | PolicyKind::Mirror => {
            Arc::clone(&link.local.address)
        }
        _ => qualified(&link.local),
    }
}

/// The capability that the other site must offer for the link.
pub(crate) fn required_capability(link: &Link) -> Option<&'static str> {
    if link.policy.kind == PolicyKind::Mirror {
        return Some(mirror::CAPABILITY);
    }
    (link.policy.kind == PolicyKind::Federation).then_some(match link.policy.scope {
        Scope::Address => capability::ADDRESS,
        Scope::Queue => capability::QUEUE,
    })
}

impl Names<'_> {
    fn is_durable(&self) -> bool {
        let policy = &self.link.policy;
        policy.durable_subscriptions && policy.scope == Scope::Address
    }

    fn is_shared(&self) -> bool {
        self.is_durable() && self.can_share && self.link.policy.tuning.shares_subscriptions
    }

    /// The address of the other site's terminus.
    fn remote(&self) -> String {
        let (policy, local) = (&self.link.policy, &self.link.local);
        match (policy.kind, policy.scope) {
            (PolicyKind::Bridge, scope) => {
                let queue = local.queue.as_ref().filter(|_| scope == Scope::Queue);
                let name = policy.remote_address.as_ref().or(queue);
                let name = name.unwrap_or(&local.address);
                format!("{}{name}{}", policy.remote_prefix, policy.remote_suffix)
            }
            (PolicyKind::Federation, Scope::Queue) => qualified(local).to_string(),
            (PolicyKind::Federation, Scope::Address) if !self.is_first_version => {
                let (group, name, address) = (&policy.group, &policy.name, &local.address);
                let own = local
                    .queue
                    .as_ref()
                    .map(|queue| match self.link.is_transient {
                        true => format!("{TRANSIENT}{queue}"),
                        false => format!(".filterId.{queue}"),
                    });
                format!(
                    "{}{QUALIFIER}federation.{group}.policy.{name}.address.{address}{}.node.{}",
                    self.link.grouping.as_ref().unwrap_or(address),
                    own.unwrap_or_default(),
                    self.node_id
                )
            }
            _ => local.address.to_string(),
        }
    }

    /// The local queue from which a bridge sends the messages of an address.
    pub fn subscription(&self) -> String {
        let policy = &self.link.policy;
        let (group, name, node) = (&policy.group, &policy.name, self.node_id);
        let lasting = format!(
            "amqp-bridge-{group}-policy-{name}-address-sender-to-{}",
            self.remote()
        );
        // Several local addresses may share one remote address.
        let address = policy
            .remote_address
            .as_ref()
            .map(|_| format!("-{}", self.link.local.address));
        format!("{lasting}-{node}{}", address.unwrap_or_default())
    }

    /// The link's name.
    pub fn name(&self) -> String {
        let (policy, node, serial) = (&self.link.policy, self.node_id, self.serial);
        let (group, name, local) = (&policy.group, &policy.name, qualified(&self.link.local));
        let role = match (policy.scope, policy.direction) {
            (Scope::Address, Direction::From) => "address-receiver",
            (Scope::Address, Direction::To) => "address-sender",
            (Scope::Queue, Direction::From) => "queue-receiver",
            (Scope::Queue, Direction::To) => "queue-sender",
        };
        let is_subscriber = self.is_durable() && policy.direction == Direction::From;
        match policy.kind {
            PolicyKind::Federation if self.is_first_version && policy.scope == Scope::Address => {
                format!("federation-{group}-{role}-{local}-{node}")
            }
            PolicyKind::Federation => {
                format!("federation-{group}-policy-{name}-{role}-{local}-{node}-{serial}")
            }
            PolicyKind::Mirror => format!("{}:{node}:{serial}", self.link.local.address),
            PolicyKind::Bridge if is_subscriber => {
                let is_own = self.link.local.queue.is_some() || policy.remote_address.is_some();
                let own = if is_own {
                    format!("-{local}")
                } else {
                    String::new()
                };
                let shared = self.is_shared().then(|| format!("|{serial}"));
                let (remote, shared) = (self.remote(), shared.unwrap_or_default());
                format!("amqp-bridge-{group}-policy-{name}-{role}-{remote}-{node}{own}{shared}")
            }
            _ => format!("amqp-bridge-{group}-policy-{name}-{role}-{local}-{node}-{serial}"),
        }
    }

    fn remote_capabilities(&self) -> Vec<&str> {
        let policy = &self.link.policy;
        match (policy.kind, self.link.routing) {
            (PolicyKind::Federation, RoutingType::Anycast) => vec!["queue"],
            (PolicyKind::Federation, RoutingType::Multicast) => vec!["topic"],
            (PolicyKind::Waypoint, _) => vec!["qd.waypoint"],
            _ => {
                let shared = self.is_shared() && policy.direction == Direction::From;
                let own = policy.remote_capabilities.iter().map(String::as_str);
                own.chain(shared.then_some("shared")).collect()
            }
        }
    }

    /// The link's selector. A queue on a wildcard address must take only the messages of the link's own address.
    fn selector(&self) -> String {
        let rest = self.selector_with_hops();
        if self.link.grouping.is_none() || self.is_first_version {
            return rest;
        }
        let address = format!(
            "AMQAddress='{}'",
            self.link.local.address.replace('\'', "''")
        );
        match rest.is_empty() {
            true => address,
            false => format!("{address} AND ({rest})"),
        }
    }

    /// The consumer's selector, with the condition for `max-hops`.
    fn selector_with_hops(&self) -> String {
        let own = &*self.link.selector;
        let policy = &self.link.policy;
        let Some(max) = policy.max_hops.filter(|_| policy.scope == Scope::Address) else {
            return own.to_owned();
        };
        let below = |name: &str| format!("({name} IS NULL OR {name}<{max})");
        let (annotation, property) = (
            below(&format!("\"m.{HOPS_ANNOTATION}\"")),
            below(HOPS_PROPERTY),
        );
        match own {
            "" => format!("({annotation} AND {property})"),
            _ => format!("({annotation} AND {property}) AND ({own})"),
        }
    }

    fn properties(&self) -> Entries {
        let (policy, mut properties) = (&self.link.policy, Entries::default());
        if let Some(priority) = self
            .link
            .priority
            .filter(|_| policy.direction == Direction::From)
        {
            properties.symbol("priority", Value::Int(priority));
        }
        if policy.kind == PolicyKind::Mirror {
            properties.symbol(mirror::NODE, Value::String(self.node_id));
        }
        if policy.kind == PolicyKind::Federation {
            properties.symbol("federationPolicyName", Value::String(&policy.name));
            if policy.scope == Scope::Address || policy.auto_create {
                let mut queue = Entries::default();
                // A Hind deletes it sooner, when this broker has returned without it.
                let abandoned = AutoDelete {
                    delay: Duration::from_secs(3_600),
                    message_count: None,
                };
                let is_transient = self.link.is_transient && policy.scope == Scope::Address;
                let auto_delete = policy.auto_delete.or(is_transient.then_some(abandoned));
                policy::write_lifetime(policy, auto_delete, &mut queue);
                properties.symbol(source_properties(policy.scope), Value::Map(queue.map()));
            }
        }
        properties
    }

    /// Sends the attach frame.
    pub fn attach(&self, name: &str, endpoint: Endpoint, cx: &mut Context<'_>) {
        let (policy, remote, local) = (&self.link.policy, self.remote(), local_target(self.link));
        let is_sender = policy.direction == Direction::To;
        let (mut source, mut target) = (Box::<Source<'_>>::default(), Box::<Target<'_>>::default());
        let (capabilities, selector) = (Symbols(self.remote_capabilities()), self.selector());
        let mut filter = BytesMut::new();
        source.outcomes = Symbols(OUTCOMES.to_vec());
        if is_sender {
            (source.address, target.address) =
                (Some(Value::String(&local)), Some(Value::String(&remote)));
            (target.capabilities, target.expiry_policy) =
                (capabilities, Some(Symbol("link-detach")));
        } else {
            (source.address, target.address) =
                (Some(Value::String(&remote)), Some(Value::String(&local)));
            (source.capabilities, source.default_outcome) = (capabilities, Some(FAILED));
            source.expiry_policy = Some(Symbol("link-detach"));
            if self.is_durable() {
                (source.durable, source.expiry_policy) = (Some(2), Some(Symbol("never")));
                source.distribution_mode = Some(Symbol("copy"));
            }
            let no_local = policy.kind == PolicyKind::Federation && policy.scope == Scope::Address;
            let count = Filters::requested(&selector, no_local).write(&mut filter);
            let encoded = &filter;
            source.filter = (count > 0).then_some(Map(Items { count, encoded }));
        }
        let properties = self.properties();
        let tunnel = tunnel::capabilities(cx.tunnel.filter(|_| policy.tuning.tunnels_core));
        let (mut desired, offered) = match is_sender {
            true => (tunnel, Symbols::default()),
            false => (Symbols::default(), tunnel),
        };
        desired.0.splice(..0, required_capability(self.link));
        desired.0.push(capability::HIND);
        if policy.kind == PolicyKind::Mirror {
            desired.0.push(mirror::LEVEL_5);
        }
        let attach = Attach {
            snd_settle_mode: Some(u8::from(
                policy.tuning.presettle && !policy.kind.is_federation(),
            )),
            source: Some(source),
            target: Some(TargetOrCoordinator::Target(target)),
            offered_capabilities: offered,
            desired_capabilities: desired,
            properties: properties.filled(),
            ..bare_attach(name, endpoint.handle, is_sender)
        };
        cx.send(endpoint.channel, &attach);
    }
}

/// An attach frame without termini, whose receiver settles first.
pub(crate) fn bare_attach(name: &str, handle: u32, is_sender: bool) -> Attach<'_> {
    Attach {
        name,
        handle,
        role: if is_sender {
            Role::Sender
        } else {
            Role::Receiver
        },
        snd_settle_mode: Some(0),
        rcv_settle_mode: Some(0),
        source: None,
        target: None,
        unsettled: None,
        incomplete_unsettled: false,
        initial_delivery_count: is_sender.then_some(0),
        max_message_size: None,
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}
