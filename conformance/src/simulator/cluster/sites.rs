// SPDX-License-Identifier: Apache-2.0
//! Three nodes that form no cluster: they are sites, joined by federation and an AMQP bridge, or by mirrors.

use std::sync::Arc;
use std::time::Duration;

use hind_ha::Node;
use hind_model::site::mirror::is_mirror_queue;
use hind_model::site::{
    BrokerConnection, CoreStream, Direction, Federation, Match, Mirror, Policy, PolicyKind, Scope,
    SiteSettings, Wire,
};

use super::hosts::Hosts;
use super::layout::Layout;
use super::places::{AUTO, BRIDGE_IN, BRIDGE_OUT, ORDERS, Place, SORTED, TIGHT};
use super::settings::{RETRY, TIMEOUTS, brokers_of, credentials};
use super::view;
use crate::simulator::check::Violation;
use crate::simulator::random::Random;

pub(super) const NODES: usize = 3;
/// The `compare-period` of the mirrors, in ms.
pub(super) const COMPARE_PERIOD: u64 = 700;

/// How the sites are joined.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Sites {
    /// Each federates the queues and the topic of both others.
    Federated {
        over_core: bool,
        /// The last site pulls the messages of the bridge. Otherwise the first one pushes them.
        bridge_pulls: bool,
        /// `amqpCredits`.
        credits: u32,
    },
    /// Clients use the first site, which mirrors to the second.
    Mirrored {
        /// The second mirrors back. Its consumers then empty the queues, as after a disaster.
        is_dual: bool,
        /// The second mirrors to the third.
        is_chained: bool,
        sync: bool,
        /// See [`Mishaps`](super::mishaps::Mishaps). Without them, a comparison must find nothing.
        has_mishaps: bool,
        /// The first site's `address-filter`.
        filter: &'static str,
    },
}

impl Sites {
    pub fn federated(random: &mut Random) -> Self {
        Self::Federated {
            over_core: random.chance(30),
            bridge_pulls: random.chance(50),
            credits: random.pick(&[0, 3, 20, 1_000]),
        }
    }

    pub fn mirrored(random: &mut Random) -> Self {
        Self::Mirrored {
            is_dual: random.chance(50),
            is_chained: random.chance(40),
            sync: random.chance(25),
            has_mishaps: random.chance(65),
            filter: "",
        }
    }

    /// For mirrors: the site whose consumers empty the queues.
    pub fn drained_at(self) -> Option<usize> {
        match self {
            Self::Mirrored { is_dual, .. } => Some(usize::from(is_dual)),
            Self::Federated { .. } => None,
        }
    }
}

/// The connections that a node makes.
pub(super) fn settings(layout: &Layout, node: usize) -> SiteSettings {
    let others = (0..NODES).filter(|it| *it != node);
    let connections: Vec<_> = match layout.sites {
        None => Vec::new(),
        Some(Sites::Federated {
            over_core,
            bridge_pulls,
            credits,
        }) => {
            // An AMQP federation serves both directions over one connection.
            let federated = others.filter(|it| over_core || *it > node);
            let federated = federated.map(|to| federation(layout, (node, to), over_core, credits));
            federated
                .chain(bridge(layout, node, bridge_pulls))
                .collect()
        }
        Some(Sites::Mirrored {
            is_dual,
            is_chained,
            sync,
            filter,
            ..
        }) => {
            let is_target = |to: &usize| match (node, *to) {
                (0, 1) => true,
                (1, 0) => is_dual,
                (1, 2) => is_chained,
                _ => false,
            };
            others
                .filter(is_target)
                .map(|to| match node {
                    0 => mirror(layout, to, sync, filter),
                    _ => mirror(layout, to, false, ""),
                })
                .collect()
        }
    };
    SiteSettings {
        connections: connections.into_iter().map(Arc::new).collect(),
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
    (node, to): (usize, usize),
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

fn mirror(layout: &Layout, to: usize, sync: bool, filter: &str) -> BrokerConnection {
    let mirror = Mirror {
        acknowledgements: true,
        queue_creation: true,
        queue_removal: true,
        durable: true,
        sync,
        address_filter: filter.to_owned(),
        properties: vec![("compare-period".to_owned(), COMPARE_PERIOD.to_string())],
    };
    BrokerConnection {
        mirror: Some(mirror),
        ..connection(layout, "mirror", to)
    }
}

/// Whether each other site has stored the queue that collects the topic's messages for a subscription.
pub(super) fn is_federated_everywhere(hosts: &Hosts, place: &Place) -> bool {
    let Some((owner, broker)) = place.node.and_then(|it| Some((it, hosts.node(it)?))) else {
        return false;
    };
    // Over AMQP, each queue of a wildcard address has a link of its own.
    let over_core = matches!(
        hosts.layout.sites,
        Some(Sites::Federated {
            over_core: true,
            ..
        })
    );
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

/// What a site has on a queue: the number of its messages, and the sorted uids of those in memory.
#[derive(PartialEq, Eq, Debug, Default)]
pub(super) struct Content(u64, Vec<i64>);

impl Content {
    /// `None` if the site is down.
    pub fn of(hosts: &Hosts, node: usize, queue: &str) -> Option<Self> {
        let state = hosts.node(node)?.engine().state();
        let Some(queue) = state.queues.named(queue) else {
            return Some(Self::default());
        };
        let mut uids = Vec::from_iter(
            queue
                .entries()
                .filter_map(|(_, it)| it.message.carries("uid")?.as_integer()),
        );
        uids.sort_unstable();
        Some(Self(state.message_count(queue.id()), uids))
    }

    /// Whether it may have all messages of another. Only the drain of the queue shows which ones are in its pages.
    pub fn includes(&self, other: &Self) -> bool {
        let lacking = other
            .1
            .iter()
            .filter(|it| self.1.binary_search(it).is_err());
        self.0 >= other.0 && lacking.count() as u64 <= self.0 - self.1.len() as u64
    }
}

/// A mirror that has events left, or a broker that is down.
pub(super) fn lag(hosts: &Hosts) -> Option<Violation> {
    let lags = view::brokers(hosts)
        .map(|(_, it)| it.engine().state())
        .any(|state| {
            let mut all = state.queues.iter();
            all.any(|it| is_mirror_queue(it.name()) && state.message_count(it.id()) > 0)
        });
    view::down(hosts)
        .or_else(|| lags.then(|| Violation::new("stuck", "a mirror has events left".to_owned())))
}

/// A queue that has other messages on a mirror than on its source.
pub(super) fn unequal_mirror(hosts: &Hosts, places: &[Place]) -> Option<Violation> {
    let Some(Sites::Mirrored { is_chained, .. }) = hosts.layout.sites else {
        return None;
    };
    let mut pairs = places
        .iter()
        .flat_map(|it| (1..2 + usize::from(is_chained)).map(move |node| (&it.queue, node)));
    pairs.find_map(|(name, node)| {
        let [source, mirror] = [0, node].map(|it| Content::of(hosts, it, name));
        let is_equal = source
            .as_ref()
            .zip(mirror.as_ref())
            .is_some_and(|(one, other)| one.includes(other) && other.includes(one));
        (!is_equal).then(|| {
            Violation::new(
                "mirror",
                format!("{name} has {source:?} at the source, and {mirror:?} on node {node}"),
            )
        })
    })
}

/// A comparison that has found a difference although nothing has gone wrong.
pub(super) fn needless_repair(hosts: &Hosts) -> Option<Violation> {
    let found = [
        "mirror.sent_by_repair",
        "mirror.removed_by_repair",
        "mirror.differs",
    ]
    .map(|it| hosts.counters.get(it));
    let is_needless = found != [0; 3]
        && matches!(
            hosts.layout.sites,
            Some(Sites::Mirrored {
                has_mishaps: false,
                ..
            })
        );
    is_needless.then(|| {
        Violation::new(
            "mirror",
            format!("comparisons have sent, removed and reported {found:?}"),
        )
    })
}
