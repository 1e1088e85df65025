// SPDX-License-Identifier: Apache-2.0
//! `<cluster-connections>`, and the credentials of cluster members.

use hind_model::address::settings::Factor;
use hind_model::ha::cluster::{
    Cluster, ClusterConnection, ClusterUser, MessageLoadBalancing, Peers,
};
use hind_model::settings::{CREDENTIALS_REMEDY, NO_CREDENTIALS};

use crate::broker::connectors::Connectors;
use crate::broker::discovery_groups::DiscoveryGroups;
use crate::broker::udp_groups;
use crate::error::{Findings, Level};
use crate::security::secrets::Codec;
use crate::value;
use crate::xml::Element;
use crate::xml::reader::Reader;

/// Artemis's published default credentials. Since 2.54 Artemis refuses them too.
pub(crate) const DEFAULT_CREDENTIALS: [&str; 2] = ["ACTIVEMQ.CLUSTER.ADMIN.USER", "CHANGE ME!!"];
const ACCEPT_DEFAULTS: &str = "accept-default-cluster-credentials";

/// Reads the cluster settings.
pub(crate) fn read(
    core: &Element,
    connectors: &Connectors,
    groups: &DiscoveryGroups,
    codec: &Codec,
    findings: &mut Findings,
) -> Cluster {
    let named = udp_groups::named(core, "cluster-connections", "cluster-connection", findings);
    let connections = named
        .into_iter()
        .filter_map(|(name, element)| connection(name, element, connectors, groups, findings))
        .collect();
    Cluster {
        user: user(core, codec, findings),
        connections,
        broadcast_groups: udp_groups::broadcast(core, connectors, findings),
    }
}

fn user(core: &Element, codec: &Codec, findings: &mut Findings) -> Option<ClusterUser> {
    let mut reader = Reader::new(Some(core), "", findings);
    let name = reader.text("cluster-user", DEFAULT_CREDENTIALS[0]);
    let parse = |text: &str| codec.plain(text);
    let password = reader.value(
        "cluster-password",
        DEFAULT_CREDENTIALS[1].to_owned(),
        parse,
        |_| "****".to_owned(),
    );
    let accepts = reader.given(ACCEPT_DEFAULTS, |reader, name| reader.bool(name, false));
    // Without security any credentials are accepted.
    let open = core.child("security-enabled");
    let open = open.is_some_and(|enabled| enabled.text == "false");
    if open || [name.as_str(), &password] != DEFAULT_CREDENTIALS {
        return Some(ClusterUser { name, password });
    }
    if let Some(element) = core
        .child(ACCEPT_DEFAULTS)
        .filter(|_| accepts == Some(true))
    {
        let text = "the cluster user and password are Artemis's well-known defaults, so anyone who reaches an acceptor can read \
            and send every message; set <cluster-user> and <cluster-password> on all brokers, then remove this element";
        findings.note(
            Level::Warn,
            &element.position,
            ACCEPT_DEFAULTS,
            text.to_owned(),
        );
        return Some(ClusterUser { name, password });
    }
    let connections = core.child("cluster-connections");
    if let Some(connections) = connections.filter(|it| it.child("cluster-connection").is_some()) {
        let text = format!("AMQ222007: {NO_CREDENTIALS} {CREDENTIALS_REMEDY}");
        findings.note(Level::Warn, &connections.position, "cluster-password", text);
    }
    None
}

fn connection(
    name: &str,
    element: &Element,
    connectors: &Connectors,
    groups: &DiscoveryGroups,
    findings: &mut Findings,
) -> Option<ClusterConnection> {
    // A missing one has been reported by the check.
    let own = element.child("connector-ref")?;
    let prefix = format!("cluster-connections[{name}]/");
    let own = connectors.get(own, &prefix, findings)?;
    let default = ClusterConnection::new(name.to_owned(), own);
    let peers = peers(element, &prefix, connectors, groups, findings);
    let mut reader = Reader::new(Some(element), prefix, findings);
    let timed = timeouts(&mut reader, default);
    let default = sizes(&mut reader, timed);
    Some(ClusterConnection {
        peers,
        message_load_balancing: balancing(&mut reader),
        address: reader.text("address", &default.address),
        use_duplicate_detection: reader
            .bool("use-duplicate-detection", default.use_duplicate_detection),
        max_hops: reader.number("max-hops", default.max_hops),
        client_id: reader.optional_text("client-id"),
        ..default
    })
}

/// Reads the timeouts, intervals and attempts.
fn timeouts(reader: &mut Reader<'_>, default: ClusterConnection) -> ClusterConnection {
    ClusterConnection {
        check_period: reader.millis("check-period", default.check_period),
        connection_ttl: reader.millis("connection-ttl", default.connection_ttl),
        call_timeout: reader.millis("call-timeout", default.call_timeout),
        call_failover_timeout: reader
            .optional_millis("call-failover-timeout", default.call_failover_timeout),
        retry_interval: reader.millis("retry-interval", default.retry_interval),
        retry_interval_multiplier: reader.value(
            "retry-interval-multiplier",
            default.retry_interval_multiplier,
            value::decimal,
            Factor::to_string,
        ),
        max_retry_interval: reader.millis("max-retry-interval", default.max_retry_interval),
        initial_connect_attempts: reader
            .limit("initial-connect-attempts", default.initial_connect_attempts),
        reconnect_attempts: reader.limit("reconnect-attempts", default.reconnect_attempts),
        notification_interval: reader
            .millis("notification-interval", default.notification_interval),
        notification_attempts: reader
            .number("notification-attempts", default.notification_attempts),
        topology_scanner_attempts: reader.limit(
            "topology-scanner-attempts",
            default.topology_scanner_attempts,
        ),
        ..default
    }
}

/// Numbers of bytes.
fn sizes(reader: &mut Reader<'_>, default: ClusterConnection) -> ClusterConnection {
    ClusterConnection {
        min_large_message_size: reader
            .bytes("min-large-message-size", default.min_large_message_size),
        confirmation_window_size: reader
            .bytes("confirmation-window-size", default.confirmation_window_size),
        producer_window_size: reader
            .byte_limit("producer-window-size", default.producer_window_size),
        ..default
    }
}

/// The older `forward-when-no-consumers` wins where both are written, as in the Java broker.
fn balancing(reader: &mut Reader<'_>) -> MessageLoadBalancing {
    let older = reader.given("forward-when-no-consumers", |reader, name| {
        reader.bool(name, false)
    });
    match older {
        Some(true) => MessageLoadBalancing::Strict,
        Some(false) => MessageLoadBalancing::OnDemand,
        None => reader.word(
            "message-load-balancing",
            MessageLoadBalancing::OnDemand,
            MessageLoadBalancing::from_word,
            MessageLoadBalancing::word,
        ),
    }
}

/// A discovery group wins where both are written, as in the Java broker.
fn peers(
    element: &Element,
    prefix: &str,
    connectors: &Connectors,
    groups: &DiscoveryGroups,
    findings: &mut Findings,
) -> Peers {
    if let Some(reference) = element.child("discovery-group-ref") {
        return groups.get(reference, prefix, findings);
    }
    let Some(listed) = element.child("static-connectors") else {
        return Peers::NONE;
    };
    let prefix = format!("{prefix}static-connectors/");
    let connectors = connectors.refs(listed, &prefix, findings);
    let mut reader = Reader::new(Some(listed), prefix, findings);
    Peers::Static {
        connectors,
        allow_direct_connections_only: reader.bool("allow-direct-connections-only", false),
    }
}
