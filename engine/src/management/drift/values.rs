// SPDX-License-Identifier: Apache-2.0
//! Diverts, bridges, connectors and queues as objects with the names of broker.xml, and the differences of two such objects.
//!
//! The objects contain secrets. [`differences`] and the export hide them.

use std::sync::Arc;
use std::time::Duration;

use hind_model::address::queue_options::QueueOptions;
use hind_model::ha::cluster::Peers;
use hind_model::ha::connector::Connector;
use hind_model::json::Json;
use hind_model::settings::{BridgeDeployment, ClusterSettings, DivertDeployment};

use crate::links::bridge::group_name;
use crate::management::broker::members;
use crate::settings::divert_json::word;

/// What is shown in place of a secret.
pub const HIDDEN: &str = "****";
/// The characters of a [`summary`].
const SUMMARY_MAX: usize = 1_000;

/// Whether the value of a setting, a parameter or a header may be or contain a secret.
pub fn is_secret(name: &str, value: &str) -> bool {
    const WORDS: [&str; 7] = [
        "password",
        "secret",
        "token",
        "authorization",
        "apikey",
        "api-key",
        "api_key",
    ];
    let (name, value) = (name.to_lowercase(), value.to_lowercase());
    let is_named = |word: &&str| name.ends_with(word) || value.contains(&format!("{word}="));
    WORDS.iter().any(is_named)
        || name.starts_with("password")
        || value.contains("enc(")
        || value.contains("://") && value.contains('@')
}

/// A value as text, unless it is a secret. `None` if it is not set.
fn shown(name: &str, value: Option<&Json>) -> Option<String> {
    Some(match value? {
        Json::List(items) if items.is_empty() => return None,
        Json::List(items) => Vec::from_iter(items.iter().map(Json::to_word)).join(", "),
        Json::Object(members) => {
            let pair = |(name, value): &(String, Json)| {
                format!("{name}={}", shown(name, Some(value)).unwrap_or_default())
            };
            Vec::from_iter(members.iter().map(pair)).join(", ")
        }
        Json::Text(text) if is_secret(name, text) => HIDDEN.to_owned(),
        value => value.to_word(),
    })
}

/// The members that differ, with both values.
pub(super) fn differences<'a>(
    one: &'a Json,
    other: &'a Json,
) -> impl Iterator<Item = (&'a str, Option<String>, Option<String>)> {
    let added = members(other).iter().filter(|it| one.get(&it.0).is_none());
    let changed = members(one)
        .iter()
        .filter(|it| other.get(&it.0) != Some(&it.1));
    changed
        .chain(added)
        .map(|(name, _)| {
            (
                name.as_str(),
                shown(name, one.get(name)),
                shown(name, other.get(name)),
            )
        })
        .filter(|(_, one, other)| one.is_some() || other.is_some())
}

/// For a log line: how `actual` differs from `other`.
pub(in crate::management) fn summary(other: &Json, actual: &Json) -> String {
    let all = differences(other, actual).map(|(name, other, actual)| {
        let actual = actual.map_or_else(|| "not set".to_owned(), |it| format!("\"{it}\""));
        let other = other
            .map(|it| format!(" instead of \"{it}\""))
            .unwrap_or_default();
        format!("{name} is {actual}{other}")
    });
    shortened(Vec::from_iter(all).join("; "))
}

pub(super) fn shortened(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(SUMMARY_MAX) {
        text.replace_range(end.., "…");
    }
    text
}

fn without_nulls<'a>(members: impl IntoIterator<Item = (&'a str, Json)>) -> Json {
    Json::object(members.into_iter().filter(|it| it.1 != Json::Null))
}

fn unless_empty(text: &str) -> Json {
    (!text.is_empty()).then_some(text).into()
}

fn pairs(all: &[(Arc<str>, Arc<str>)]) -> Json {
    Json::object(all.iter().map(|(name, value)| (&**name, value.into())))
}

pub(super) fn of_divert(divert: &DivertDeployment) -> Json {
    without_nulls([
        ("routing-name", divert.routing_name.as_ref().into()),
        ("address", (&divert.address).into()),
        ("forwarding-address", divert.forwarding.join(",").into()),
        ("filter", unless_empty(&divert.filter)),
        (
            "transformer",
            (!divert.headers.is_empty())
                .then(|| pairs(&divert.headers))
                .into(),
        ),
        ("exclusive", divert.exclusive.into()),
        ("routing-type", word(divert.routing).into()),
    ])
}

pub(super) fn of_bridge(bridge: &BridgeDeployment, cluster: &ClusterSettings) -> Json {
    fn limit(limit: Option<impl Into<Json>>) -> Json {
        limit.map_or(Json::Number(-1), Into::into)
    }
    let millis = |time: Duration| Json::from(u64::try_from(time.as_millis()).unwrap_or(u64::MAX));
    let (timeouts, retry) = (&bridge.timeouts, &bridge.retry);
    let [user, password] = [&bridge.credentials.user, &bridge.credentials.password]
        .map(|it| it.as_deref().unwrap_or_default());
    // In broker.xml, a bridge without the two elements logs in as the cluster user.
    let has_own_login = cluster
        .user
        .as_ref()
        .is_none_or(|it| it.name != user || it.password != password);
    let connectors = match &bridge.peers {
        Peers::Static { connectors, .. } => {
            Some(Vec::from_iter(connectors.iter().map(|it| it.name.as_str())))
        }
        Peers::Discovered(_) | Peers::Resolved(_) => None,
    };
    // Artemis's schema lacks the element, so the default is left out.
    let call_timeout = Some(timeouts.call_timeout).filter(|it| *it != Duration::from_secs(30));
    without_nulls([
        ("queue-name", (&bridge.queue).into()),
        (
            "forwarding-address",
            bridge.forwarding_address.as_ref().into(),
        ),
        ("ha", bridge.ha.into()),
        ("filter", unless_empty(&bridge.filter)),
        ("transformer", bridge.headers.as_deref().map(pairs).into()),
        (
            "min-large-message-size",
            bridge.min_large_message_size.into(),
        ),
        ("check-period", millis(timeouts.check_period)),
        ("connection-ttl", limit(timeouts.connection_ttl.map(millis))),
        ("call-timeout", call_timeout.map(millis).into()),
        ("retry-interval", millis(retry.interval)),
        (
            "retry-interval-multiplier",
            retry.multiplier.to_string().into(),
        ),
        ("max-retry-interval", millis(retry.max_interval)),
        ("initial-connect-attempts", limit(retry.initial_attempts)),
        ("reconnect-attempts", limit(retry.reconnect_attempts)),
        ("use-duplicate-detection", bridge.duplicate_detection.into()),
        (
            "confirmation-window-size",
            bridge.confirmation_window.into(),
        ),
        ("producer-window-size", limit(bridge.producer_window)),
        ("user", has_own_login.then_some(user).into()),
        ("password", has_own_login.then_some(password).into()),
        (
            "reconnect-attempts-same-node",
            limit(bridge.reconnect_attempts_same_node),
        ),
        ("routing-type", word(bridge.routing).into()),
        ("concurrency", bridge.concurrency.into()),
        ("pending-ack-timeout", millis(bridge.pending_ack_timeout)),
        ("client-id", bridge.client_id.as_ref().into()),
        ("static-connectors", connectors.into()),
        ("discovery-group-ref", group_name(&bridge.peers).into()),
    ])
}

/// The URL without parameters, and then the parameters.
pub(super) fn of_connector(connector: &Connector) -> Json {
    let Connector {
        host,
        port,
        parameters,
        ..
    } = connector;
    let url = match host.contains(':') {
        true => format!("tcp://[{host}]:{port}"),
        false => format!("tcp://{host}:{port}"),
    };
    let parameters = parameters
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str().into()));
    Json::object([("url", url.into())].into_iter().chain(parameters))
}

/// The filter, and the options that differ from the default.
pub(super) fn of_queue(filter: &str, options: &QueueOptions) -> Json {
    let mut all = options.to_record();
    all.retain(|(name, _)| &**name != "configuration-managed");
    all.extend((!filter.is_empty()).then(|| ("filter".into(), filter.into())));
    pairs(&all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_known_by_its_name_or_its_form() {
        for (name, value, expected) in [
            ("keyStorePassword", "x", true),
            ("uri", "tcp://a:1?trustStorePassword=x", true),
            ("uri", "https://ann:x@a", true),
            ("user", "ENC(1f)", true),
            ("cluster-password-sent-to", "any", false),
            ("address", "password.resets", false),
        ] {
            assert_eq!(is_secret(name, value), expected, "{name} {value}");
        }
    }
}
