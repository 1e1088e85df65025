// SPDX-License-Identifier: Apache-2.0
//! The configuration of each broker of a simulated cluster.

use std::time::Duration;

use hind_model::address::name::WildcardSyntax;
use hind_model::address::queue_options::QueueOptions;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::ha::NodeSettings;
use hind_model::ha::cluster::{ClusterConnection, ClusterUser, Peers};
use hind_model::ha::connector::Connector;
use hind_model::security::permissions::{Permission, Permissions};
use hind_model::settings::{
    AddressDeployment, BridgeDeployment, ClusterSettings, Clustered, DivertRouting, EngineSettings,
    GroupingHandler, JournalSettings, Matches, QueueDeployment, ScaleDown, ScaleDownTrigger,
};

use super::layout::{Layout, Limits};
use super::places::{
    AUTO, BRIDGE_IN, BRIDGE_OUT, GROUPED, ORDERS, SHARED, SORTED, TIGHT, TIGHT_MAX, TOPIC,
};
use crate::simulator::hosts::acceptors::{RETRY, TIMEOUTS, credentials};
use crate::simulator::hosts::{Broker, Deployment};
use crate::simulator::settings::{LARGE_FROM, ROLE, SEGMENT};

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
        pair: is_pair.then(|| broker.pair(layout.allows_failback)),
        address: (!is_pair).then(|| broker.address().into()),
        ..NodeSettings::default()
    };
    let cluster = match layout.sites {
        Some(_) => ClusterSettings::default(),
        None => cluster(layout, broker),
    };
    Clustered { base, cluster }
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
    let others = [ORDERS, SORTED, AUTO, "prices.#", "readings.#"].map(|it| (it, consumed.clone()));
    let mut settings = Matches::new(WildcardSyntax::default(), None);
    for (pattern, overrides) in [
        ("#", all),
        (TIGHT, tight),
        (GROUPED, grouped),
        (BRIDGE_IN, consumed),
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
