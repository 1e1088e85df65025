// SPDX-License-Identifier: Apache-2.0
//! `<bridges>`: Core bridges, which forward the messages of a queue to another broker.

use std::time::Duration;

use hind_model::address::settings::Factor;
use hind_model::ha::cluster::{ClusterUser, Peers};
use hind_model::outgoing::{Retry, Timeouts};
use hind_model::security::user::Credentials;
use hind_model::settings::{BridgeDeployment, DivertRouting};

use crate::broker::addresses::filter;
use crate::broker::cluster_connections::DEFAULT_CREDENTIALS;
use crate::broker::connectors::Connectors;
use crate::broker::discovery_groups::DiscoveryGroups;
use crate::broker::{diverts, udp_groups};
use crate::error::{ConfigError, Findings};
use crate::security::secrets::Codec;
use crate::value;
use crate::xml::Element;
use crate::xml::check::shown;
use crate::xml::reader::Reader;

const CONFIRMATION_WINDOW: u64 = 10 << 20;

/// The sizes, which the schema takes as any text, and whether each may be -1.
const SIZES: [(&str, bool); 3] = [
    ("min-large-message-size", false),
    ("confirmation-window-size", true),
    ("producer-window-size", true),
];

/// What a bridge refers to.
#[derive(Clone, Copy)]
pub(crate) struct BridgeContext<'a> {
    pub connectors: &'a Connectors,
    pub groups: &'a DiscoveryGroups,
    pub codec: &'a Codec,
    pub cluster_user: Option<&'a ClusterUser>,
}

/// Reads the bridges. One with a fault is left out with a warning: its messages stay on their queue, so the broker can start.
pub(crate) fn read(
    core: &Element,
    context: BridgeContext<'_>,
    findings: &mut Findings,
) -> Vec<BridgeDeployment> {
    let earlier = findings.errors.len();
    let named = udp_groups::named(core, "bridges", "bridge", findings);
    findings.tolerate_since(earlier, "the first one applies");
    let deployed = |(name, element): (&str, &Element)| {
        let bridge = bridge(name, element, context, findings);
        let is_sound = findings.errors.len() == earlier;
        let consequence =
            format!("bridge {name} is not deployed, and its messages stay on their queue");
        findings.tolerate_since(earlier, &consequence);
        is_sound.then_some(bridge)
    };
    named.into_iter().filter_map(deployed).collect()
}

fn bridge(
    name: &str,
    element: &Element,
    context: BridgeContext<'_>,
    findings: &mut Findings,
) -> BridgeDeployment {
    let prefix = format!("bridges[{name}]/");
    let peers = peers(element, &prefix, context, findings);
    check_values(element, context.codec, findings);
    let filter = filter(element, &prefix, findings).unwrap_or_else(|error| {
        findings.error(error);
        None
    });
    let headers = diverts::headers(element, "forwarded", findings);
    let mut reader = Reader::new(Some(element), prefix, findings);
    let confirmation_window =
        reader.byte_limit("confirmation-window-size", Some(CONFIRMATION_WINDOW));
    BridgeDeployment {
        name: name.into(),
        queue: reader.text("queue-name", "").into(),
        forwarding_address: reader.optional_text("forwarding-address").map(Into::into),
        filter: filter.unwrap_or_default(),
        routing: diverts::routing(&mut reader, DivertRouting::Pass),
        headers,
        peers,
        ha: reader.bool("ha", false),
        credentials: credentials(&mut reader, context),
        client_id: reader.optional_text("client-id").map(Into::into),
        concurrency: reader.number("concurrency", 1),
        duplicate_detection: reader.bool("use-duplicate-detection", true),
        // Confirmations cannot be turned off: a message is acknowledged only after one.
        confirmation_window: confirmation_window.unwrap_or(CONFIRMATION_WINDOW),
        producer_window: reader.byte_limit("producer-window-size", Some(1 << 20)),
        min_large_message_size: reader.bytes("min-large-message-size", 100 << 10),
        timeouts: Timeouts {
            check_period: reader.millis("check-period", Duration::from_secs(30)),
            connection_ttl: reader.optional_millis("connection-ttl", Some(Duration::from_secs(60))),
            call_timeout: reader.millis("call-timeout", Duration::from_secs(30)),
        },
        retry: retry(&mut reader),
        reconnect_attempts_same_node: reader.limit("reconnect-attempts-same-node", Some(10)),
        pending_ack_timeout: reader.millis("pending-ack-timeout", Duration::from_secs(60)),
    }
}

fn peers(
    element: &Element,
    prefix: &str,
    context: BridgeContext<'_>,
    findings: &mut Findings,
) -> Peers {
    let earlier = findings.errors.len();
    let peers = (context.groups).or_listed(
        element,
        prefix,
        "static-connectors",
        context.connectors,
        findings,
    );
    if peers == Peers::NONE && earlier == findings.errors.len() {
        let problem = "<bridge> has no usable connector or discovery group";
        let error = ConfigError::new(&element.position, &element.name, problem);
        findings.error(error.expected("<static-connectors> or <discovery-group-ref>"));
    }
    peers
}

/// Reports what the vocabulary lets pass.
fn check_values(element: &Element, codec: &Codec, findings: &mut Findings) {
    let mut refuse = |child: &Element, expected: &str| {
        let (text, name) = (shown(&child.text), &child.name);
        let problem = format!("{text} is not a valid value for <{name}>");
        findings.error(ConfigError::new(&child.text_position, name, problem).expected(expected));
    };
    if let Some(queue) = element.child("queue-name").filter(|it| it.text.is_empty()) {
        refuse(queue, "the name of a queue");
    }
    for (name, may_be_unlimited) in SIZES {
        let is_valid = |size| size > 0 || (may_be_unlimited && size == -1);
        if let Some(size) = element.child(name)
            && !value::bytes(&size.text).is_some_and(is_valid)
        {
            refuse(size, "a number of bytes above 0");
        }
    }
    if let Some(password) = element.child("password") {
        codec.check(
            &password.text,
            &password.text_position,
            "password",
            findings,
        );
    }
}

fn credentials(reader: &mut Reader<'_>, context: BridgeContext<'_>) -> Credentials {
    let [user, password] = match context.cluster_user {
        Some(user) => [user.name.as_str(), &user.password],
        None => DEFAULT_CREDENTIALS,
    };
    // The cluster's password goes only with the cluster's user.
    let password = match reader.written("user") {
        Some((other, _)) if other != user => DEFAULT_CREDENTIALS[1],
        _ => password,
    };
    let plain = |text: &str| context.codec.plain(text);
    Credentials {
        user: Some(reader.text("user", user)),
        password: Some(reader.value("password", password.to_owned(), plain, |_| "****".into())),
    }
}

fn retry(reader: &mut Reader<'_>) -> Retry {
    Retry {
        interval: reader.millis("retry-interval", Duration::from_secs(2)),
        multiplier: reader.value(
            "retry-interval-multiplier",
            Factor::ONE,
            value::decimal,
            Factor::to_string,
        ),
        max_interval: reader.millis("max-retry-interval", Duration::from_secs(2)),
        initial_attempts: reader.limit("initial-connect-attempts", None),
        reconnect_attempts: reader.limit("reconnect-attempts", None),
    }
}
