// SPDX-License-Identifier: Apache-2.0
//! `<mqtt-bridges>`: connections to other MQTT brokers, and the queues in which their outgoing messages wait.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::name::WildcardSyntax;
use hind_model::address::routing_type::RoutingType;
use hind_model::address::settings::Factor;
use hind_model::ha::cluster::Peers;
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::security::user::Credentials;
use hind_model::settings::{BridgeDeployment, DivertRouting};
use hind_model::site::{BridgedTopic, MqttBridge, RECEIVED_BY};
use hind_mqtt::outgoing::{address_of_filter, is_filter};

use super::target::Target;
use super::{SiteContext, TIMEOUTS, credential};
use crate::broker::addresses::{Address, Queue};
use crate::broker::udp_groups;
use crate::error::{ConfigError, Findings, Level};
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

/// The most topics of one direction.
const TOPICS_MAX: usize = 1_000;

/// Reads all of them, and adds their queues to `addresses`.
pub(crate) fn read(
    core: &Element,
    context: SiteContext<'_>,
    syntax: WildcardSyntax,
    addresses: &mut Vec<Address>,
    findings: &mut Findings,
) -> Vec<Arc<MqttBridge>> {
    let mut all = Vec::new();
    for (name, element) in udp_groups::named(core, "mqtt-bridges", "mqtt-bridge", findings) {
        let mut others = core.all("bridges").flat_map(|it| it.all("bridge"));
        if others.any(|it| it.attribute("name").is_some_and(|it| it.value == name)) {
            let problem = format!("a <bridge> has the name {} too", shown(name));
            findings.error(
                ConfigError::new(&element.position, "mqtt-bridge", problem)
                    .expected("a unique name"),
            );
        }
        if let Some(bridge) = bridge(name, element, context, syntax, findings) {
            add_queues(&bridge, syntax, addresses);
            all.push(Arc::new(bridge));
        }
    }
    all
}

fn bridge(
    name: &str,
    element: &Element,
    context: SiteContext<'_>,
    syntax: WildcardSyntax,
    findings: &mut Findings,
) -> Option<MqttBridge> {
    let prefix = format!("mqtt-bridges[{name}]/");
    let target = Target::read("mqtt-bridges", name, element, context, findings);
    let [outgoing, incoming] =
        ["publish", "subscribe"].map(|it| topics(element, it, &prefix, findings));
    let queue = |it: &BridgedTopic| {
        Arc::<str>::from(format!(
            "mqtt-bridge.{name}.{}",
            address_of_filter(&it.local_filter(), syntax)
        ))
    };
    let outgoing = Vec::from_iter(outgoing.into_iter().map(|it| (it.clone(), queue(&it))));
    let mut queues = Vec::from_iter(outgoing.iter().map(|it| &it.1));
    queues.sort();
    if outgoing.is_empty() && incoming.is_empty() || queues.windows(2).any(|it| it[0] == it[1]) {
        let problem = format!(
            "the MQTT bridge {} has no topic, or publishes one local filter twice",
            shown(name)
        );
        findings.error(
            ConfigError::new(&element.position, "mqtt-bridge", problem)
                .expected("a <publish> or <subscribe> for each filter"),
        );
    }
    let mut reader = Reader::new(Some(element), prefix, findings);
    let credentials = Credentials {
        user: credential(&mut reader, "user", context.codec),
        password: credential(&mut reader, "password", context.codec),
    };
    let timeouts = Timeouts {
        check_period: reader.seconds("keep-alive", Duration::from_secs(60)),
        ..TIMEOUTS
    };
    let (client_id, retry) = (
        reader.optional_text("client-id").map(Into::into),
        retry(&mut reader),
    );
    let is_v5 = reader.text("version", "5") == "5";
    let has_bridge_flag = reader.bool("try-private", true);
    let session_expiry = reader
        .limit("session-expiry-interval", None)
        .unwrap_or(u32::MAX);
    let (in_flight_max, packet_max) = (
        reader.number("max-in-flight", 100),
        reader.byte_limit("max-packet-size", None),
    );
    let (alpn, path) = (
        reader.optional_text("alpn"),
        reader.optional_text("websocket-path"),
    );
    let target = target?;
    let link = BridgeDeployment {
        name: name.into(),
        queue: outgoing
            .first()
            .map_or_else(|| "".into(), |it| Arc::clone(&it.1)),
        forwarding_address: None,
        filter: String::new(),
        routing: DivertRouting::Pass,
        headers: None,
        ha: false,
        credentials,
        client_id,
        concurrency: 1,
        duplicate_detection: false,
        confirmation_window: 0,
        producer_window: None,
        min_large_message_size: 0,
        timeouts: Timeouts {
            call_timeout: target.connect_timeout().unwrap_or(timeouts.call_timeout),
            ..timeouts
        },
        peers: Peers::Static {
            connectors: target.connectors,
            allow_direct_connections_only: true,
        },
        retry,
        reconnect_attempts_same_node: Some(0),
        pending_ack_timeout: Duration::from_secs(10),
    };
    let web_socket_path = path.map(|it| format!("/{}", it.trim_start_matches('/')));
    Some(MqttBridge {
        link,
        is_v5,
        has_bridge_flag,
        session_expiry,
        in_flight_max,
        packet_max,
        alpn,
        web_socket_path,
        outgoing,
        incoming,
    })
}

fn retry(reader: &mut Reader<'_>) -> Retry {
    let interval = reader.millis("retry-interval", Duration::from_secs(1));
    Retry {
        interval,
        multiplier: value::decimal("2").unwrap_or(Factor::ONE),
        max_interval: reader
            .millis("max-retry-interval", Duration::from_secs(30))
            .max(interval),
        initial_attempts: None,
        reconnect_attempts: None,
    }
}

fn topics(
    bridge: &Element,
    direction: &str,
    prefix: &str,
    findings: &mut Findings,
) -> Vec<BridgedTopic> {
    let mut all = Vec::new();
    for (place, element) in bridge.all(direction).enumerate() {
        let mut reader = Reader::new(
            Some(element),
            format!("{prefix}{direction}[{place}]/"),
            findings,
        );
        let qos = reader.text("qos", "1");
        let topic = BridgedTopic {
            filter: reader.text("filter", ""),
            is_acknowledged: qos != "0",
            local_prefix: reader.text("local-prefix", ""),
            remote_prefix: reader.text("remote-prefix", ""),
        };
        if qos == "2" {
            findings.note(
                Level::Warn,
                &element.position,
                direction,
                "a bridge delivers at least once, so it uses QoS 1 in place of 2".to_owned(),
            );
        }
        let has_wildcard = [&topic.local_prefix, &topic.remote_prefix]
            .iter()
            .any(|it| it.contains(['+', '#']));
        let invalid = [topic.local_filter(), topic.remote_filter()]
            .into_iter()
            .find(|it| has_wildcard || !is_filter(it));
        let (problem, expected) = match invalid {
            Some(filter) => (
                format!("{} is no topic filter", shown(&filter)),
                "a filter such as sensors/#, and prefixes without wildcards that end in /",
            ),
            None if place == TOPICS_MAX => (
                format!("more than {TOPICS_MAX} of <{direction}>"),
                "fewer, wider filters",
            ),
            None => {
                all.push(topic);
                continue;
            }
        };
        findings.error(ConfigError::new(&element.position, direction, problem).expected(expected));
    }
    all
}

/// A durable subscription for each outgoing topic, unless the file declares that queue itself.
fn add_queues(bridge: &MqttBridge, syntax: WildcardSyntax, addresses: &mut Vec<Address>) {
    let own = bridge.link.name.replace('\'', "''");
    let filter = (!bridge.incoming.is_empty())
        .then(|| format!("{RECEIVED_BY} IS NULL OR {RECEIVED_BY} <> '{own}'"));
    for (topic, queue) in &bridge.outgoing {
        let name = address_of_filter(&topic.local_filter(), syntax).to_string();
        let place = addresses
            .iter()
            .position(|it| it.name == name)
            .unwrap_or_else(|| {
                addresses.push(Address {
                    name,
                    routing_types: [].into(),
                    queues: Vec::new(),
                });
                addresses.len() - 1
            });
        let address = &mut addresses[place];
        address.routing_types.insert(RoutingType::Multicast);
        match address.queues.iter_mut().find(|it| it.name == **queue) {
            Some(declared) => {
                let both = declared
                    .filter
                    .iter()
                    .chain(&filter)
                    .map(|it| format!("({it})"));
                declared.filter =
                    Some(Vec::from_iter(both).join(" AND ")).filter(|it| !it.is_empty());
            }
            None => address.queues.push(subscription(queue, filter.clone())),
        }
    }
}

/// It overrides the defaults of the address that would drop or keep messages.
fn subscription(name: &str, filter: Option<String>) -> Queue {
    Queue {
        name: name.to_owned(),
        routing_type: RoutingType::Multicast,
        durable: true,
        filter,
        user: None,
        max_consumers: Some(None),
        purge_on_no_consumers: false,
        exclusive: None,
        last_value: None,
        last_value_key: None,
        non_destructive: Some(false),
        group_rebalance: None,
        group_rebalance_pause_dispatch: None,
        group_buckets: None,
        group_first_key: None,
        consumers_before_dispatch: Some(0),
        delay_before_dispatch: None,
        ring_size: None,
        enabled: None,
    }
}
