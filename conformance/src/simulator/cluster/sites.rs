// SPDX-License-Identifier: Apache-2.0
//! Three nodes that form no cluster: they are sites, joined by federation and an AMQP bridge.

use std::sync::Arc;
use std::time::Duration;

use hind_ha::Node;
use hind_model::site::{
    BrokerConnection, CoreStream, Direction, Federation, Match, Policy, PolicyKind, Scope,
    SiteSettings, Wire,
};

use super::Hosts;
use super::layout::Layout;
use super::places::{AUTO, BRIDGE_IN, BRIDGE_OUT, ORDERS, Place, SORTED, TIGHT};
use super::settings::brokers_of;
use super::view;
use crate::simulator::hosts::acceptors::{RETRY, TIMEOUTS, credentials};
use crate::simulator::random::Random;

pub(super) const NODES: usize = 3;

/// How the sites are joined. Each federates the queues and the topic of both others.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Sites {
    over_core: bool,
    /// The last site pulls the messages of the bridge. Otherwise the first one pushes them.
    bridge_pulls: bool,
    /// `amqpCredits`.
    credits: u32,
}

impl Sites {
    pub fn drawn(random: &mut Random) -> Self {
        Self {
            over_core: random.chance(30),
            bridge_pulls: random.chance(50),
            credits: random.pick(&[0, 3, 20, 1_000]),
        }
    }
}

/// The connections that a node makes.
pub(super) fn settings(layout: &Layout, node: usize) -> SiteSettings {
    let Some(sites) = layout.sites else {
        return SiteSettings::default();
    };
    // An AMQP federation serves both directions over one connection.
    let others = (0..NODES).filter(|it| *it > node || sites.over_core && *it < node);
    let federated = others.map(|to| federation(layout, node, to, sites.over_core, sites.credits));
    let connections = federated.chain(bridge(layout, node, sites.bridge_pulls));
    SiteSettings {
        connections: connections.map(Arc::new).collect(),
        ..SiteSettings::default()
    }
}

fn connection(layout: &Layout, name: &str, to: usize) -> BrokerConnection {
    BrokerConnection {
        name: format!("{name}{to}").into(),
        uri: "".into(),
        wire: Wire::Amqp,
        peers: brokers_of(layout, to),
        credentials: credentials("site"),
        auto_start: true,
        lock_coordinator: None,
        timeouts: TIMEOUTS,
        retry: RETRY,
        policies: Vec::new(),
        federations: Vec::new(),
        mirror: None,
    }
}

fn policy(
    group: &str,
    kind: PolicyKind,
    direction: Direction,
    scope: Scope,
    names: &[&str],
) -> Policy {
    let mut policy = Policy::new(
        (group.into(), format!("{scope:?}").into()),
        kind,
        direction,
        scope,
    );
    let include = |name: &&str| Match {
        address: (*name).to_owned(),
        queue: String::new(),
    };
    policy.includes = names.iter().map(include).collect();
    policy.max_hops = Some(1);
    policy.tuning.idle_timeout = Duration::from_millis(300);
    policy.tuning.recovery_delay_min = RETRY.interval;
    policy.tuning.recovery_delay_max = RETRY.max_interval;
    policy
}

fn federation(
    layout: &Layout,
    node: usize,
    to: usize,
    over_core: bool,
    credits: u32,
) -> BrokerConnection {
    let name: Arc<str> = format!("site{node}").into();
    let kind = if over_core {
        PolicyKind::CoreFederation
    } else {
        PolicyKind::Federation
    };
    let mut queues = policy(
        &name,
        kind,
        Direction::From,
        Scope::Queue,
        &[ORDERS, TIGHT, SORTED, AUTO],
    );
    queues.tuning.credits = Some(credits);
    queues.properties = [
        ("amqpCredits", credits),
        ("queueReceiverIdleTimeout", 300),
        ("linkRecoveryDelay", 400),
    ]
    .map(|(key, value)| (key.to_owned(), value.to_string()))
    .into();
    let topics = policy(&name, kind, Direction::From, Scope::Address, &["prices.#"]);
    let mut connection = connection(layout, "federation", to);
    connection.policies = vec![Arc::new(queues), Arc::new(topics)];
    match over_core {
        true => {
            connection.wire = Wire::Core(Arc::new(CoreStream {
                federation: name,
                name: Arc::clone(&connection.name),
                ha: true,
                downstream: None,
            }));
        }
        false => connection.federations.push(Federation {
            name,
            properties: Vec::new(),
            remote_policies: connection.policies.clone(),
        }),
    }
    connection
}

fn bridge(layout: &Layout, node: usize, pulls: bool) -> Option<BrokerConnection> {
    let (direction, at, to, [local, remote]) = match pulls {
        true => (Direction::From, NODES - 1, 0, [BRIDGE_IN, BRIDGE_OUT]),
        false => (Direction::To, 0, NODES - 1, [BRIDGE_OUT, BRIDGE_IN]),
    };
    let mut policy = policy(
        "bridge",
        PolicyKind::Bridge,
        direction,
        Scope::Queue,
        &[local],
    );
    policy.remote_address = Some(remote.into());
    (node == at).then(|| BrokerConnection {
        policies: vec![Arc::new(policy)],
        ..connection(layout, "bridge", to)
    })
}

/// Whether each other site has stored the queue that collects the topic's messages for a subscription.
pub(super) fn is_federated_everywhere(hosts: &Hosts, place: &Place) -> bool {
    let Some((owner, broker)) = place.node.and_then(|it| Some((it, hosts.node(it)?))) else {
        return false;
    };
    // Over AMQP, each queue of a wildcard address has a link of its own.
    let over_core = hosts.layout.sites.is_some_and(|it| it.over_core);
    let is_for_it = |name: &str| {
        let is_for_site = name.ends_with(view::node_id(broker))
            || name.starts_with(&format!("federated.site{owner}."));
        is_for_site
            && name.contains(place.address)
            && (over_core || place.address == place.source || name.contains(&*place.queue))
    };
    let collects = |broker: &Node| {
        broker.engine().gate().durable() == broker.storage().appended()
            && broker
                .engine()
                .state()
                .queues
                .iter()
                .any(|it| is_for_it(it.name()))
    };
    (0..NODES)
        .filter(|it| *it != owner)
        .all(|node| hosts.node(node).is_some_and(collects))
}
