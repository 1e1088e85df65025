// SPDX-License-Identifier: Apache-2.0
//! The resource `bridge.NAME`: Artemis's `BridgeControl`, and `pause` and `resume`.

use std::sync::Arc;
use std::time::Duration;

use hind_model::ha::cluster::Peers;
use hind_model::json::Json;
use hind_model::settings::{ADD_HEADERS, BridgeDeployment};

use super::handler::{Handler, operation};
use super::operation::{Attribute, Call, Look, Outcome};
use crate::clients::outgoing::Forwarded;
use crate::failure::Failure;
use crate::links::bridge::{
    Bridge, BridgeId, Control, Target, Trouble, group_name, static_connectors,
};

/// The attributes of a Core bridge.
pub(super) const ATTRIBUTES: &[Attribute<Bridge>] = &[
    get("getName", |of| (&of.at.name).into()),
    get("getQueueName", |of| (&of.at.queue).into()),
    get("getForwardingAddress", |of| {
        setting(of, |it| it.forwarding_address.as_ref().into())
    }),
    get("getFilterString", |of| {
        setting(of, |it| {
            Some(&*it.filter).filter(|it| !it.is_empty()).into()
        })
    }),
    get("getTransformerClassName", |of| {
        setting(of, |it| it.headers.as_ref().map(|_| ADD_HEADERS).into())
    }),
    get("getTransformerProperties", |of| setting(of, headers)),
    get("getTransformerPropertiesAsJSON", |of| {
        match setting(of, headers) {
            Json::Null => "{}".into(),
            headers => headers.to_string().into(),
        }
    }),
    get("getStaticConnectors", |of| {
        setting(of, |it| connector_names(&it.peers))
    }),
    get("getDiscoveryGroupName", |of| {
        setting(of, |it| group_name(&it.peers).into())
    }),
    get("getRetryInterval", |of| {
        setting(of, |it| millis(it.retry.interval))
    }),
    get("getRetryIntervalMultiplier", |of| {
        let factor = |it: &BridgeDeployment| it.retry.multiplier.times(Duration::from_secs(1));
        setting(of, |it| factor(it).as_secs_f64().into())
    }),
    get("getMaxRetryInterval", |of| {
        setting(of, |it| millis(it.retry.max_interval))
    }),
    get("getReconnectAttempts", |of| {
        setting(of, |it| limit(it.retry.reconnect_attempts.map(u64::from)))
    }),
    get("isUseDuplicateDetection", |of| {
        setting(of, |it| it.duplicate_detection.into())
    }),
    get("isHA", |of| setting(of, |it| it.ha.into())),
    // As in Artemis, it counts every message that was sent, and never falls.
    get("getMessagesPendingAcknowledgement", |of| {
        of.at.forwarded(of.store, of.clients).sent.into()
    }),
    get("getMessagesAcknowledged", |of| {
        of.at.forwarded(of.store, of.clients).acknowledged.into()
    }),
    get("getMetrics", |of| {
        metrics(of.at.forwarded(of.store, of.clients))
    }),
    get("isConnected", |of| of.at.connected_to().is_some().into()),
    get("isStarted", |of| (of.at.control == Control::Started).into()),
];

/// The operations of a Core bridge.
pub(super) const OPERATIONS: &[&[Handler<BridgeId>]] = &[&[
    operation("start", |call, id, _| {
        call.control_bridge(id, Control::Started)
    }),
    operation("stop", |call, id, _| {
        call.control_bridge(id, Control::Stopped)
    }),
    operation("pause", |call, id, _| {
        call.pause_bridge(id, Control::Paused)
    }),
    operation("resume", |call, id, _| {
        call.pause_bridge(id, Control::Started)
    }),
]];

const fn get(getter: &'static str, read: fn(Look<'_, Bridge>) -> Json) -> Attribute<Bridge> {
    Attribute { getter, read }
}

fn setting(of: Look<'_, Bridge>, read: impl Fn(&BridgeDeployment) -> Json) -> Json {
    match &of.at.target {
        Target::Configured(target) => read(&target.deployment),
        Target::Member(_) | Target::Site(_) => Json::Null,
    }
}

fn headers(of: &BridgeDeployment) -> Json {
    let member = |(name, value): &(Arc<str>, Arc<str>)| (name.to_string(), Json::from(value));
    let headers = of.headers.as_ref();
    headers.map_or(Json::Null, |it| {
        Json::Object(it.iter().map(member).collect())
    })
}

/// The names of the static connectors.
pub(super) fn connector_names(peers: &Peers) -> Json {
    let names = static_connectors(peers).iter().map(|it| it.name.as_str());
    Vec::from_iter(names).into()
}

pub(super) fn millis(duration: Duration) -> Json {
    limit(u64::try_from(duration.as_millis()).ok())
}

/// A number, or -1 for no limit.
pub(super) fn limit(number: Option<u64>) -> Json {
    number.map_or(Json::Number(-1), Json::from)
}

/// The attribute `Metrics`.
pub(super) fn metrics(of: Forwarded) -> Json {
    Json::object([
        ("messagesPendingAcknowledgement", of.sent.into()),
        ("messagesAcknowledged", of.acknowledged.into()),
    ])
}

/// The state of a Core bridge or cluster bridge, for `/metrics` and the console.
pub(super) fn state(of: Look<'_, Bridge>) -> Json {
    let (bridge, forwarded) = (of.at, of.at.forwarded(of.store, of.clients));
    let waiting = bridge.waiting(of.store);
    let word = match (bridge.control, bridge.connected_to()) {
        (Control::Started, Some(_)) => "connected",
        (Control::Started, None) => "connecting",
        (Control::Paused, _) => "paused",
        (Control::GivenUp, _) => "given up",
        (Control::Stopped | Control::Removed, _) => "stopped",
    };
    let node = match &bridge.target {
        Target::Member(target) => Some(&target.member.node_id),
        Target::Configured(_) | Target::Site(_) => None,
    };
    let trouble = bridge.trouble(of.store, of.clients, of.now);
    let refusal = match trouble {
        Some(Trouble::Refused(reason)) => Some(reason),
        _ => None,
    };
    Json::object([
        ("name", (&bridge.name).into()),
        ("queue", (&bridge.queue).into()),
        ("nodeID", node.into()),
        (
            "protocol",
            bridge.target.mqtt().map_or("CORE", |_| "MQTT").into(),
        ),
        ("state", word.into()),
        ("blocked", (trouble == Some(Trouble::Blocked)).into()),
        ("refused", refusal.is_some().into()),
        ("refusal", refusal.into()),
        (
            "forwardingAddress",
            setting(of, |it| it.forwarding_address.as_ref().into()),
        ),
        ("connectedTo", bridge.connected_to().into()),
        ("lastError", bridge.last_error.as_deref().into()),
        ("messagesWaiting", waiting.into()),
        ("messagesSent", forwarded.sent.into()),
        ("messagesAcknowledged", forwarded.acknowledged.into()),
    ])
}

impl Call<'_, '_> {
    fn control_bridge(&mut self, id: BridgeId, control: Control) -> Outcome {
        self.bridges
            .control(&mut self.router, id, control, self.turn);
        Ok(Json::Null)
    }

    fn pause_bridge(&mut self, id: BridgeId, control: Control) -> Outcome {
        match self.bridges.get(id).map(|it| it.control) {
            Some(Control::Started | Control::Paused) => self.control_bridge(id, control),
            _ => Err(Failure::new("The bridge is stopped; call start first")),
        }
    }
}
