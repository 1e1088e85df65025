// SPDX-License-Identifier: Apache-2.0
//! The configuration of each broker of a simulated cluster.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::WildcardSyntax;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::{AddressSettingsOverrides, Factor};
use hind_model::ha::cluster::{ClusterConnection, ClusterUser, Peers};
use hind_model::ha::connector::Connector;
use hind_model::ha::policy::{ArbiterLoss, IsolationPolicy, MergePolicy};
use hind_model::ha::{NodeSettings, PairSettings};
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::security::user::{Credentials, Identity};
use hind_model::settings::{
    AddressDeployment, BridgeDeployment, ClusterSettings, Clustered, DivertRouting, EngineSettings,
    GroupingHandler, JournalSettings, Matches, QueueDeployment, ScaleDown, ScaleDownTrigger,
};

use super::layout::{Broker, Layout, Limits};
use super::places::{
    AUTO, BRIDGE_IN, BRIDGE_OUT, GROUPED, ORDERS, SHARED, SORTED, TIGHT, TIGHT_MAX, TOPIC,
};
use crate::simulator::settings::{LARGE_FROM, ROLE, SEGMENT};

/// Short enough for a partition to outlast them.
pub(super) const TIMEOUTS: Timeouts = Timeouts {
    check_period: Duration::from_millis(500),
    connection_ttl: Some(Duration::from_millis(1_500)),
    call_timeout: Duration::from_secs(1),
};

pub(super) const RETRY: Retry = Retry {
    interval: Duration::from_millis(50),
    multiplier: Factor::from_millionths(2_000_000),
    max_interval: Duration::from_millis(400),
    initial_attempts: None,
    reconnect_attempts: None,
};

/// The settings of one broker.
pub(super) fn node(layout: &Layout, broker: Broker) -> Clustered<NodeSettings> {
    let is_pair = layout.pairs[broker.node];
    let mut engine = EngineSettings {
        security_enabled: true,
        security: security(),
        ..EngineSettings::default()
    };
    let mut journal = JournalSettings::default();
    if let Some(limits) = &layout.limits {
        engine.addresses = addresses(layout, broker.node);
        engine.address_settings = address_settings(layout, limits);
        engine.id_cache_size = limits.id_cache_size;
        engine.address_queue_scan_period = Some(Duration::from_millis(300));
    }
    journal.file_size = SEGMENT as u64;
    let base = NodeSettings {
        engine,
        journal,
        pair: is_pair.then(|| pair(layout, broker)),
        address: (!is_pair).then(|| broker.address().into()),
        ..NodeSettings::default()
    };
    let cluster = match layout.sites {
        Some(_) => ClusterSettings::default(),
        None => cluster(layout, broker),
    };
    Clustered { base, cluster }
}

/// The options of every broker's Core acceptor.
pub(super) fn core() -> hind_core::Options {
    hind_core::Options {
        cluster_user: Some(credentials("member")),
        ..hind_core::Options::default()
    }
}

/// The options of every AMQP connection between two sites.
pub(super) fn amqp() -> hind_amqp::Options {
    hind_amqp::Options {
        credits: 40,
        low_credits: 10,
        large_message_bytes_min: Some(LARGE_FROM),
        frame_size_max: 2_048,
        idle_time_out: TIMEOUTS.connection_ttl,
        ..hind_amqp::Options::default()
    }
}

/// The result of a login with these credentials.
pub(super) fn identity(login: &Credentials) -> Identity {
    let is_member = *login == credentials("member");
    let roles = (!is_member).then(|| ROLE.to_owned());
    Identity {
        user: login.user.as_deref().unwrap_or("client").into(),
        roles: Arc::new(roles.into_iter().collect()),
        is_member,
        seat: None,
    }
}

pub(super) fn credentials(user: &str) -> Credentials {
    Credentials {
        user: Some(user.to_owned()),
        password: Some("secret".to_owned()),
    }
}

fn pair(layout: &Layout, broker: Broker) -> PairSettings {
    PairSettings {
        primary: !broker.is_backup,
        coordination: None,
        group: format!("node{}", broker.node).into(),
        address: broker.address().into(),
        peer_address: Some(broker.peer().address().into()),
        allow_failback: layout.allows_failback,
        saved_max: Some(2),
        isolation: Some(IsolationPolicy::Safe),
        arbiter_loss: ArbiterLoss::Stop,
        merge: MergePolicy::Auto,
    }
}

fn connector(broker: Broker) -> Connector {
    Connector {
        name: broker.host(),
        host: broker.host(),
        port: 61_616,
        parameters: Vec::new(),
    }
}

fn cluster(layout: &Layout, broker: Broker) -> ClusterSettings {
    let listed = layout
        .brokers()
        .filter(|it| layout.lists(broker.node, it.node));
    let mut connection = ClusterConnection {
        address: "!bridge".to_owned(),
        peers: Peers::Static {
            connectors: listed.map(connector).collect(),
            allow_direct_connections_only: layout.is_chain(),
        },
        message_load_balancing: layout.balancing,
        max_hops: if layout.is_chain() { 2 } else { 1 },
        ..ClusterConnection::new("all".to_owned(), connector(broker))
    };
    let mut bridges = Vec::new();
    if let Some(limits) = &layout.limits {
        connection.check_period = TIMEOUTS.check_period;
        connection.connection_ttl = TIMEOUTS.connection_ttl.expect("a constant");
        connection.call_timeout = TIMEOUTS.call_timeout;
        connection.retry_interval = RETRY.interval;
        connection.retry_interval_multiplier = RETRY.multiplier;
        connection.max_retry_interval = RETRY.max_interval;
        connection.min_large_message_size = LARGE_FROM;
        connection.confirmation_window_size = limits.confirmation_window;
        connection.producer_window_size = limits.producer_window;
        bridges.extend((layout.has_bridge && broker.node == 0).then(|| bridge(layout, limits)));
    }
    ClusterSettings {
        user: Some(ClusterUser {
            name: "member".to_owned(),
            password: "secret".to_owned(),
        }),
        connections: vec![connection],
        bridges,
        grouping: layout.has_grouping.then(|| GroupingHandler {
            name: "groups".into(),
            is_local: broker.node == 0,
            address: "".into(),
            timeout: Duration::from_millis(700),
            group_timeout: None,
            reaper_period: Duration::from_secs(30),
        }),
        scale_down: (layout.leaver == Some(broker.node)).then(|| ScaleDown {
            trigger: ScaleDownTrigger::Stop,
            group_name: None,
            peers: brokers_of(layout, 0),
        }),
        ..ClusterSettings::default()
    }
}

pub(super) fn brokers_of(layout: &Layout, node: usize) -> Peers {
    let brokers = layout.brokers().filter(|it| it.node == node);
    Peers::Static {
        connectors: brokers.map(connector).collect(),
        allow_direct_connections_only: false,
    }
}

fn bridge(layout: &Layout, limits: &Limits) -> BridgeDeployment {
    BridgeDeployment {
        name: "export".into(),
        queue: BRIDGE_OUT.into(),
        forwarding_address: Some(BRIDGE_IN.into()),
        filter: String::new(),
        routing: DivertRouting::Pass,
        headers: None,
        peers: brokers_of(layout, layout.nodes() - 1),
        ha: true,
        credentials: credentials("exporter"),
        client_id: None,
        concurrency: 1,
        duplicate_detection: true,
        confirmation_window: limits.confirmation_window,
        producer_window: limits.producer_window,
        min_large_message_size: LARGE_FROM,
        timeouts: TIMEOUTS,
        retry: RETRY,
        reconnect_attempts_same_node: Some(10),
        pending_ack_timeout: Duration::from_millis(500),
    }
}

fn addresses(layout: &Layout, node: usize) -> Vec<AddressDeployment> {
    let ends = [(BRIDGE_OUT, 0), (BRIDGE_IN, layout.nodes() - 1)];
    let ends = ends
        .into_iter()
        .filter(|(_, at)| layout.has_bridge && *at == node);
    let queues = [ORDERS, TIGHT, SORTED].into_iter();
    let queues = queues.chain(layout.has_grouping.then_some(GROUPED));
    let queues = queues.chain(ends.map(|(name, _)| name));
    let anycast = queues.map(|name| address(name, name, RoutingType::Anycast));
    anycast
        .chain([address(TOPIC, SHARED, RoutingType::Multicast)])
        .collect()
}

fn address(name: &str, queue: &str, routing: RoutingType) -> AddressDeployment {
    AddressDeployment {
        name: name.into(),
        routing: vec![routing],
        queues: vec![QueueDeployment {
            name: queue.into(),
            routing,
            filter: String::new(),
            durable: true,
            user: String::new(),
            options: QueueOptions::default(),
        }],
    }
}

fn address_settings(layout: &Layout, limits: &Limits) -> Matches<AddressSettingsOverrides> {
    // There is no dead letter address, so a bridge that counted its attempts would lose messages.
    let all = AddressSettingsOverrides {
        max_delivery_attempts: Some(Some(1)),
        redistribution_delay: Some(layout.redistribution_delay),
        max_size_messages: Some(limits.paging_from),
        page_size_bytes: Some(8_192),
        ..AddressSettingsOverrides::default()
    };
    let consumed = AddressSettingsOverrides {
        max_delivery_attempts: Some(None),
        ..all.clone()
    };
    let tight = AddressSettingsOverrides {
        address_full_policy: Some(limits.full_policy),
        max_size_messages: Some(Some(TIGHT_MAX)),
        ..consumed.clone()
    };
    let grouped = AddressSettingsOverrides {
        redistribution_delay: Some(None),
        ..consumed.clone()
    };
    let bridged = if layout.is_crowded { &tight } else { &consumed }.clone();
    let others = [ORDERS, SORTED, AUTO, "prices.#", "readings.#"].map(|it| (it, consumed.clone()));
    let mut settings = Matches::new(WildcardSyntax::default(), None);
    for (pattern, overrides) in [
        ("#", all),
        (TIGHT, tight),
        (GROUPED, grouped),
        (BRIDGE_IN, bridged),
    ]
    .into_iter()
    .chain(others)
    {
        settings.insert(pattern, overrides).expect("a valid match");
    }
    settings
}

fn security() -> Matches<Permissions> {
    let mut everything = Permissions::default();
    for permission in Permission::ALL {
        everything.grant(*permission, ROLE);
    }
    let mut settings = Matches::new(WildcardSyntax::default(), None);
    settings.insert("#", everything).expect("a valid match");
    settings
}
