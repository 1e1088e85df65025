// SPDX-License-Identifier: Apache-2.0
//! Reads a bridge from JSON, with the member names and defaults of Artemis's `BridgeConfiguration`.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::ha::cluster::Peers;
use hind_model::ha::connector::Connector;
use hind_model::json::Json;
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::security::user::Credentials;
use hind_model::selector::Selector;
use hind_model::settings::{BridgeDeployment, ClusterSettings, DivertRouting, SEE_PLUGINS};

use super::divert_json::{headers_of, routing_of};

/// The most connections of one bridge.
const CONCURRENCY_MAX: u32 = 256;

/// What the members of a bridge may refer to.
pub(crate) struct References<'a> {
    pub connector: &'a dyn Fn(&str) -> Option<Connector>,
    pub discovery_group: &'a dyn Fn(&str) -> Option<Peers>,
    /// The cluster user, and the connectors of the configuration.
    pub cluster: &'a ClusterSettings,
}

/// Reads a bridge. As in Artemis, a value may be written as text, and unknown members are ignored.
///
/// # Errors
/// A required member is missing, a member is invalid, or it names something that does not exist.
pub(crate) fn parse(json: &Json, known: &References<'_>) -> Result<BridgeDeployment, String> {
    let of = Members(json);
    let required = |name| of.text(name)?.ok_or_else(|| format!("{name} is missing"));
    let filter = of.text("filter-string")?.unwrap_or_default();
    Selector::parse(&filter).map_err(|error| format!("filter-string is invalid: {error}"))?;
    let routing = of.read("routing-type", |it| routing_of(it.as_text()?))?;
    let concurrency = of.read("concurrency", |it| {
        let count = u32::try_from(integer(it)?).ok()?;
        (1..=CONCURRENCY_MAX).contains(&count).then_some(count)
    })?;
    let bytes = |name, default| Ok::<_, String>(of.limit(name)?.unwrap_or(Some(default)));
    let ttl = of.limit("connection-ttl")?.unwrap_or(Some(60_000));
    let peers = of.peers(known)?;
    Ok(BridgeDeployment {
        name: required("name")?,
        queue: required("queue-name")?,
        forwarding_address: of.text("forwarding-address")?,
        filter: filter.trim().to_owned(),
        routing: routing.unwrap_or(DivertRouting::Pass),
        headers: of.read("transformer-configuration", |it| headers_of(&nested(it)?))?,
        ha: of.flag("ha")?.unwrap_or(false),
        credentials: of.credentials(known.cluster, &peers)?,
        peers,
        client_id: of.text("client-id")?,
        concurrency: concurrency.unwrap_or(1),
        duplicate_detection: of.flag("use-duplicate-detection")?.unwrap_or(true),
        confirmation_window: bytes("confirmation-window-size", 10 << 20)?.unwrap_or(10 << 20),
        producer_window: bytes("producer-window-size", 1 << 20)?,
        min_large_message_size: bytes("min-large-message-size", 100 << 10)?.unwrap_or(100 << 10),
        timeouts: Timeouts {
            check_period: of.period("client-failure-check-period", 30_000)?,
            connection_ttl: ttl.map(Duration::from_millis),
            call_timeout: of.period("call-timeout", 30_000)?,
        },
        retry: of.retry()?,
        reconnect_attempts_same_node: of.attempts("reconnect-attempts-on-same-node", Some(10))?,
        pending_ack_timeout: of.period("pending-ack-timeout", 60_000)?,
    })
}

/// The members of a JSON object.
#[derive(Clone, Copy)]
struct Members<'a>(&'a Json);

impl Members<'_> {
    /// `None` if the member is absent or `null`.
    fn read<T>(self, name: &str, read: impl Fn(&Json) -> Option<T>) -> Result<Option<T>, String> {
        let value = self.0.get(name).filter(|it| **it != Json::Null);
        let invalid = |value: &Json| match name {
            "password" => "password is not a string".to_owned(),
            "transformer-configuration" => format!("{name} cannot be {value} {SEE_PLUGINS}"),
            _ => format!("{name} cannot be {value}"),
        };
        value
            .map(|it| read(it).ok_or_else(|| invalid(it)))
            .transpose()
    }

    /// `None` if it is empty.
    fn text(self, name: &str) -> Result<Option<Arc<str>>, String> {
        let text = self.read(name, |it| it.as_text().map(Arc::<str>::from))?;
        Ok(text.filter(|it| !it.is_empty()))
    }

    fn flag(self, name: &str) -> Result<Option<bool>, String> {
        let word = |it: &Json| Some(it.as_text()?.eq_ignore_ascii_case("true"));
        self.read(name, |it| it.as_flag().or_else(|| word(it)))
    }

    /// A number, or `Some(None)` for -1.
    fn limit(self, name: &str) -> Result<Option<Option<u64>>, String> {
        self.read(name, |it| match integer(it)? {
            -1 => Some(None),
            number => u64::try_from(number).ok().map(Some),
        })
    }

    /// The default also stands for 0 and -1.
    fn period(self, name: &str, default_millis: u64) -> Result<Duration, String> {
        let millis = self.limit(name)?.flatten().filter(|it| *it > 0);
        Ok(Duration::from_millis(millis.unwrap_or(default_millis)))
    }

    fn attempts(self, name: &str, default: Option<u32>) -> Result<Option<u32>, String> {
        let narrow = |count: Option<u64>| count.map(|it| u32::try_from(it).unwrap_or(u32::MAX));
        Ok(self.limit(name)?.map_or(default, narrow))
    }

    fn retry(self) -> Result<Retry, String> {
        let multiplier = self.read("retry-interval-multiplier", |it| {
            let factor: f64 = it.to_word().parse().ok()?;
            let millionths = format!("{:.0}", factor * 1e6).parse().ok()?;
            (millionths > 0).then(|| Factor::from_millionths(millionths))
        })?;
        Ok(Retry {
            interval: self.period("retry-interval", 2_000)?,
            multiplier: multiplier.unwrap_or(Factor::ONE),
            max_interval: self.period("max-retry-interval", 2_000)?,
            initial_attempts: self.attempts("initial-connect-attempts", None)?,
            reconnect_attempts: self.attempts("reconnect-attempts", None)?,
        })
    }

    /// The default is the cluster user, but its password never goes to an address that management has added.
    fn credentials(self, cluster: &ClusterSettings, peers: &Peers) -> Result<Credentials, String> {
        let (user, password) = (self.text("user")?, self.text("password")?);
        let is_named = self.0.get("user").is_some() || password.is_some();
        let is_configured = match peers {
            Peers::Static { connectors, .. } => {
                connectors.iter().all(|it| cluster.connectors.contains(it))
            }
            Peers::Discovered(_) | Peers::Resolved(_) => true,
        };
        Ok(
            match cluster.user.as_ref().filter(|_| is_configured && !is_named) {
                Some(member) => Credentials {
                    user: Some(member.name.clone()),
                    password: Some(member.password.clone()),
                },
                None => Credentials {
                    user: user.as_deref().map(str::to_owned),
                    password: password.as_deref().map(str::to_owned),
                },
            },
        )
    }

    fn peers(self, known: &References<'_>) -> Result<Peers, String> {
        if let Some(name) = self.text("discovery-group-name")? {
            let missing = || format!("there is no discovery group {name}");
            return (known.discovery_group)(&name).ok_or_else(missing);
        }
        let names = self.read("static-connectors", |it| match nested(it)? {
            Json::List(names) => Some(Vec::from_iter(names.iter().map(Json::to_word))),
            _ => None,
        })?;
        let names = names.filter(|it| !it.is_empty());
        let names = names.ok_or("static-connectors or discovery-group-name is missing")?;
        let connector = |name: &String| {
            (known.connector)(name).ok_or_else(|| format!("there is no connector {name}"))
        };
        Ok(Peers::Static {
            connectors: names.iter().map(connector).collect::<Result<_, _>>()?,
            allow_direct_connections_only: false,
        })
    }
}

fn integer(value: &Json) -> Option<i64> {
    value.as_number().or_else(|| value.as_text()?.parse().ok())
}

/// A list or object, which may be written as text.
fn nested(value: &Json) -> Option<Json> {
    match value {
        Json::Text(text) => Json::parse(text).ok(),
        value => Some(value.clone()),
    }
}
