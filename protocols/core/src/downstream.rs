// SPDX-License-Identifier: Apache-2.0
//! The request by which a broker makes another its downstream (manual, chapter Federation): its encoding, and what the receiver
//! makes of it. The engine decides whether the sender may ask.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::ha::cluster::Peers;
use hind_model::ha::connector::Connector;
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::security::user;
use hind_model::settings::{ADD_HEADERS, SEE_PLUGINS};
use hind_model::site::{
    self, AutoDelete, BrokerConnection, CoreStream, Downstream, Match, Scope, Wire,
};
use hind_model::text::shortened;
use hind_model::topology;

use crate::codec::packet::federation::{
    AddressMatcher, AddressPolicy, Credentials, FederationConnection, FederationDownstreamConnect,
    FederationStream, FederationTransformer, Policy, QueueMatcher, QueuePolicy,
    TransformerProperty,
};
use crate::codec::{NamedParameter, Parameter, TransportConfiguration};

/// The longest frame with a request, in bytes.
pub(crate) const REQUEST_BYTES_MAX: usize = 1024 * 1024;
/// The most policies and policy sets in a request.
const POLICIES_MAX: usize = 1_000;
/// The longest name of a federation, a downstream or a host, in bytes.
const NAME_MAX: usize = 1_000;
/// The shortest interval of pings and of retries that a request can set.
const INTERVAL_MIN: Duration = Duration::from_millis(100);

/// What the receiver appends to the names of the federation and the downstream.
const SUFFIX: &str = "-upstream";
/// Marks the parameters of a connector that are not about its transport.
const EXTRA: &str = "$.EP.";
/// Such parameters, which Artemis applies only with that mark.
const EXTRAS: [&str; 2] = ["consumerWindowSize", "minLargeMessageSize"];

/// Encodes a `<downstream>`. Policy sets are resolved already, and each policy includes the stream's priority adjustment.
pub(crate) fn request(
    connection: &BrokerConnection,
    stream: &CoreStream,
    wanted: &Downstream,
) -> FederationDownstreamConnect {
    let transformed = wanted.policies.iter().filter(|it| !it.headers.is_empty());
    let transformers = transformed.map(|policy| FederationTransformer {
        name: policy.name.to_string(),
        class: ADD_HEADERS.to_owned(),
        properties: Vec::from_iter(policy.headers.iter().map(|it| TransformerProperty {
            key: it.0.to_string(),
            value: it.1.to_string(),
        })),
    });
    let user::Credentials { user, password } = connection.credentials.clone();
    FederationDownstreamConnect {
        name: stream.federation.to_string(),
        credentials: user.map(|user| Credentials {
            user,
            password: password.unwrap_or_default(),
        }),
        policies: wanted.policies.iter().map(|it| encoded(it)).collect(),
        transformers: transformers.collect(),
        stream: FederationStream {
            name: stream.name.to_string(),
            connection: encoded_connection(connection),
            policy_references: Vec::from_iter(wanted.policies.iter().map(|it| it.name.to_string())),
            upstream: encoded_connector(&wanted.connector),
        },
    }
}

fn millis(time: Duration) -> i64 {
    i64::try_from(time.as_millis()).unwrap_or(i64::MAX)
}

fn limit(limit: Option<u32>) -> i32 {
    limit.map_or(-1, |it| i32::try_from(it).unwrap_or(i32::MAX))
}

fn encoded(policy: &site::Policy) -> Policy {
    let name = policy.name.to_string();
    let transformer = (!policy.headers.is_empty()).then(|| name.clone());
    if policy.scope == Scope::Queue {
        let matchers = |all: &[Match]| {
            Vec::from_iter(all.iter().map(|it| QueueMatcher {
                address: Some(it.address.clone()),
                queue: Some(it.queue.clone()),
            }))
        };
        return Policy::Queue(QueuePolicy {
            name,
            include_federated: policy.include_federated,
            priority_adjustment: Some(policy.priority_adjustment),
            transformer,
            includes: matchers(&policy.includes),
            excludes: matchers(&policy.excludes),
        });
    }
    let matchers = |all: &[Match]| {
        let addresses = all.iter().map(|it| it.address.clone());
        Vec::from_iter(addresses.map(|address| AddressMatcher { address }))
    };
    let count = |it: AutoDelete| it.message_count.map_or(-1, u64::cast_signed);
    Policy::Address(AddressPolicy {
        name,
        auto_delete: Some(policy.auto_delete.is_some()),
        auto_delete_delay: policy.auto_delete.map(|it| millis(it.delay)),
        auto_delete_message_count: policy.auto_delete.map(count),
        hops_max: limit(policy.max_hops),
        transformer,
        includes: matchers(&policy.includes),
        excludes: matchers(&policy.excludes),
        enable_divert_bindings: policy.divert_bindings,
    })
}

fn encoded_connection(connection: &BrokerConnection) -> FederationConnection {
    let (timeouts, retry) = (connection.timeouts, connection.retry);
    FederationConnection {
        user: None,
        password: None,
        share_connection: false,
        priority_adjustment: 0,
        client_failure_check_period: millis(timeouts.check_period),
        connection_ttl: timeouts.connection_ttl.map_or(-1, millis),
        retry_interval: millis(retry.interval),
        retry_interval_multiplier: retry.multiplier.millionths() as f64 / 1e6,
        retry_interval_max: millis(retry.max_interval),
        initial_connect_attempts: limit(retry.initial_attempts),
        reconnect_attempts: limit(retry.reconnect_attempts),
        call_timeout: millis(timeouts.call_timeout),
        call_failover_timeout: -1,
    }
}

fn encoded_connector(connector: &Connector) -> TransportConfiguration {
    let mut encoded = TransportConfiguration::tcp(&connector.name, &connector.host, connector.port);
    let own = connector.parameters.iter();
    for (key, value) in own.filter(|(key, _)| key != "host" && key != "port") {
        let mark = if EXTRAS.contains(&&**key) { EXTRA } else { "" };
        encoded.parameters.push(NamedParameter {
            key: format!("{mark}{key}"),
            value: Parameter::Text(value.clone()),
        });
    }
    encoded
}

/// The upstream that a request asks for.
///
/// # Errors
/// What is wrong with the request.
pub(crate) fn upstream(request: &FederationDownstreamConnect) -> Result<BrokerConnection, String> {
    let connector = connector(&request.stream.upstream)?;
    let names = [&request.name, &request.stream.name, &connector.host];
    let is_valid = |it: &String| it.len() <= NAME_MAX && !it.contains(char::is_control);
    if !names.into_iter().all(|it| !it.is_empty() && is_valid(it)) {
        return Err(format!(
            "a name or the host is empty, has control characters, or exceeds {NAME_MAX} bytes"
        ));
    }
    let stream = CoreStream {
        federation: format!("{}{SUFFIX}", request.name).into(),
        name: format!("{}{SUFFIX}", request.stream.name).into(),
        ha: false,
        downstream: None,
    };
    let address = topology::address(&connector.host, connector.port);
    let (timeouts, retry) = time_limits(&request.stream.connection);
    Ok(BrokerConnection {
        // The members of a cluster ask under the same names.
        name: format!("{}@{address}", stream.connection_name()).into(),
        uri: format!("tcp://{address}").into(),
        peers: Peers::Static {
            connectors: vec![connector],
            allow_direct_connections_only: true,
        },
        credentials: credentials(request),
        auto_start: true,
        lock_coordinator: None,
        timeouts,
        retry,
        policies: policies(request, &stream.federation)?,
        federations: Vec::new(),
        mirror: None,
        wire: Wire::Core(Arc::new(stream)),
    })
}

fn connector(encoded: &TransportConfiguration) -> Result<Connector, String> {
    let parameters = encoded.parameters.iter().map(|it| {
        let value = match &it.value {
            Parameter::Boolean(value) => value.to_string(),
            Parameter::Int(value) => value.to_string(),
            Parameter::Long(value) => value.to_string(),
            Parameter::Text(value) => value.clone(),
        };
        (
            it.key.strip_prefix(EXTRA).unwrap_or(&it.key).to_owned(),
            value,
        )
    });
    let (Some(Parameter::Text(host)), Some(port @ 1..)) =
        (encoded.parameter("host"), encoded.port())
    else {
        return Err("its upstream connector has no TCP host and port".to_owned());
    };
    Ok(Connector {
        name: encoded.name.clone(),
        host: host.clone(),
        port,
        parameters: Vec::from_iter(parameters.filter(|(key, _)| key != "host" && key != "port")),
    })
}

/// Those of the downstream, or else those of its federation.
fn credentials(request: &FederationDownstreamConnect) -> user::Credentials {
    let (own, common) = (&request.stream.connection, request.credentials.as_ref());
    let either = |own: &Option<String>, common: Option<&String>| {
        own.iter().chain(common).find(|it| !it.is_empty()).cloned()
    };
    user::Credentials {
        user: either(&own.user, common.map(|it| &it.user)),
        password: either(&own.password, common.map(|it| &it.password)),
    }
}

fn time_limits(connection: &FederationConnection) -> (Timeouts, Retry) {
    let time = |millis: i64| {
        let millis = u32::try_from(millis.min(u32::MAX.into())).ok()?;
        Some(Duration::from_millis(millis.into()).max(INTERVAL_MIN))
    };
    let or_default = |millis| time(millis).unwrap_or(Duration::from_secs(30));
    let timeouts = Timeouts {
        check_period: or_default(connection.client_failure_check_period),
        connection_ttl: time(connection.connection_ttl),
        call_timeout: or_default(connection.call_timeout),
    };
    let multiplier = (connection.retry_interval_multiplier * 1e6) as u64;
    let retry = Retry {
        interval: or_default(connection.retry_interval),
        multiplier: Factor::from_millionths(multiplier).max(Factor::ONE),
        max_interval: or_default(connection.retry_interval_max),
        // As for a configured upstream; the sender's connection limits the attempts.
        initial_attempts: None,
        reconnect_attempts: None,
    };
    (timeouts, retry)
}

fn policies(
    request: &FederationDownstreamConnect,
    federation: &Arc<str>,
) -> Result<Vec<Arc<site::Policy>>, String> {
    if request.policies.len() > POLICIES_MAX {
        return Err(format!("it has more than {POLICIES_MAX} policies"));
    }
    let named = |name: &str| request.policies.iter().find(|it| it.name() == name);
    let references = request.stream.policy_references.iter().map(String::as_str);
    let members = |name: &str| match named(name) {
        Some(Policy::Set(set)) => Some(Vec::from_iter(set.references.iter().map(String::as_str))),
        _ => None,
    };
    let resolve = |name: &str| {
        let shown = || String::from_iter(shortened(name, 100).chars().flat_map(char::escape_debug));
        let decoded = named(name).and_then(|it| decoded(it, federation));
        let (mut policy, transformer) =
            decoded.ok_or_else(|| format!("it refers to a policy {} that it lacks", shown()))?;
        let adjustment = request.stream.connection.priority_adjustment;
        policy.priority_adjustment = policy.priority_adjustment.saturating_add(adjustment);
        policy.headers = headers(request, transformer).ok_or_else(|| {
            let name = shown();
            format!("the transformer of policy {name} is missing, or is a Java class other than {ADD_HEADERS} {SEE_PLUGINS}")
        })?;
        Ok(Arc::new(policy))
    };
    let names = site::referenced_policies(references, members);
    names.into_iter().map(resolve).collect()
}

/// A policy, and the name of its transformer.
fn decoded<'a>(
    encoded: &'a Policy,
    federation: &Arc<str>,
) -> Option<(site::Policy, Option<&'a str>)> {
    let names = (Arc::clone(federation), encoded.name().into());
    match encoded {
        Policy::Queue(it) => {
            let matches = |all: &[QueueMatcher]| {
                Vec::from_iter(all.iter().map(|it| Match {
                    address: it.address.clone().unwrap_or_default(),
                    queue: it.queue.clone().unwrap_or_default(),
                }))
            };
            let selected = (matches(&it.includes), matches(&it.excludes));
            let mut policy = site::Policy::of_core(names, Scope::Queue, selected);
            policy.include_federated = it.include_federated;
            policy.priority_adjustment = it.priority_adjustment.unwrap_or(-1);
            Some((policy, it.transformer.as_deref()))
        }
        Policy::Address(it) => {
            let matches = |all: &[AddressMatcher]| {
                Vec::from_iter(all.iter().map(|it| Match {
                    address: it.address.clone(),
                    queue: String::new(),
                }))
            };
            let selected = (matches(&it.includes), matches(&it.excludes));
            let mut policy = site::Policy::of_core(names, Scope::Address, selected);
            let number = |it: Option<i64>| u64::try_from(it?).ok();
            let default = policy.auto_delete.filter(|_| it.auto_delete != Some(false));
            policy.auto_delete = default.map(|default| AutoDelete {
                delay: number(it.auto_delete_delay).map_or(default.delay, Duration::from_millis),
                message_count: number(it.auto_delete_message_count),
            });
            policy.max_hops = u32::try_from(it.hops_max).ok();
            policy.divert_bindings = it.enable_divert_bindings;
            Some((policy, it.transformer.as_deref()))
        }
        Policy::Set(_) => None,
    }
}

/// The properties that a transformer sets. `None`: it does something else, or a name is too long for a property.
fn headers(
    request: &FederationDownstreamConnect,
    transformer: Option<&str>,
) -> Option<Vec<(Arc<str>, Arc<str>)>> {
    let Some(name) = transformer else {
        return Some(Vec::new());
    };
    let found = request.transformers.iter().find(|it| it.name == name);
    let properties = found
        .filter(|it| it.class == ADD_HEADERS)?
        .properties
        .iter();
    let header = |it: &TransformerProperty| {
        (it.key.len() <= NAME_MAX).then(|| (it.key.as_str().into(), it.value.as_str().into()))
    };
    properties.map(header).collect()
}
