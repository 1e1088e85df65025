// SPDX-License-Identifier: Apache-2.0
//! Why the messages of a queue do not move to another broker: by a bridge, or by redistribution.

use hind_model::address::routing_type::RoutingType;
use hind_model::settings::{CREDENTIALS_REMEDY, NO_CREDENTIALS};

use super::finding::{Report, counted, excerpt, manage, quoted};
use super::{EXAMINED_MAX, Subject};
use crate::bridge::{Bridge, Control, Target};
use crate::settings::store_and_forward::is_store_and_forward;

/// Returns whether a bridge explains the queue, so that its consumers need no finding of their own.
pub(super) fn check_bridges(of: Subject<'_>, report: &mut Report) -> bool {
    let name = of.queue.name();
    let bridges = Vec::from_iter(of.bridges.iter().filter(|(_, it)| it.queue == *name));
    if bridges.is_empty() && is_store_and_forward(&of.cx.settings, name) {
        if of.messages > 0 {
            let text = "This is a store-and-forward queue, and there is no bridge to its node: the node is not in the \
                        topology, or the cluster connection is stopped.";
            report.add("node-unknown", text, gone_for_good(of));
        }
        return true;
    }
    // The connections of one Core bridge usually fail alike.
    bridges
        .iter()
        .any(|(_, bridge)| check_bridge(of, bridge, report))
}

fn check_bridge(of: Subject<'_>, bridge: &Bridge, report: &mut Report) -> bool {
    let call = |operation| manage(&format!("bridge.{}", bridge.name), operation, &[]);
    let (subject, restart, repair) = match &bridge.target {
        Target::Configured(_) => (
            format!("The bridge {}", bridge.name),
            call("start"),
            "Start the other broker, or correct the bridge's connector, credentials or forwarding address.".to_owned(),
        ),
        Target::Member(target) => (
            format!("The cluster bridge to node {}", excerpt(&target.member.node_id)),
            gone_for_good(of),
            gone_for_good(of),
        ),
    };
    let error = bridge.last_error.as_deref().map(excerpt);
    let error = error.map_or_else(String::new, |it| format!(" Last error: {it}"));
    match (bridge.control, bridge.connected_to()) {
        (Control::Stopped | Control::Removed, _) => {
            report.add("bridge-stopped", format!("{subject} is stopped."), restart)
        }
        (Control::GivenUp, _) => {
            let text = format!("{subject} has used up its attempts to connect.{error}");
            report.add("bridge-stopped", text, restart);
        }
        (Control::Paused, _) => report.add(
            "bridge-paused",
            format!("{subject} is paused."),
            call("resume"),
        ),
        (Control::Started, None) => {
            let text = format!("{subject} is not connected.{error}");
            report.add("bridge-disconnected", text, repair);
        }
        (Control::Started, Some(address)) => {
            let Some(held) = held_by(of, bridge) else {
                return false;
            };
            let text = format!(
                "{subject} is connected to {address}, which grants no credit or confirms nothing. The bridge holds {}.",
                counted(held, "message")
            );
            let remedy =
                format!("Run `hind why` on {address}: the target's address or disk may be full.");
            report.add("bridge-blocked", text, remedy);
        }
    }
    true
}

/// The unconfirmed messages of a bridge that makes no progress; `None` if it does.
fn held_by(of: Subject<'_>, bridge: &Bridge) -> Option<usize> {
    let (_, consumer) = of
        .consumers()
        .find(|(key, _)| Some(key.0) == bridge.connection())?;
    let is_starved = of.queue.ready_len() > 0 && of.is_stuck(consumer);
    let held = consumer.unsettled.len();
    (is_starved || held > 0 && of.is_idle(consumer)).then_some(held)
}

fn gone_for_good(of: Subject<'_>) -> String {
    format!(
        "Start that node, or restore the connection to it. If it is gone for good, run `hind cluster forget {}`, which routes \
         these messages anew.",
        quoted(of.queue.name().rsplit('.').next().unwrap_or_default())
    )
}

/// Reports a cluster connection that is not used, because consumers and producers on other nodes cannot be known then.
pub(super) fn check_credentials(of: Subject<'_>, report: &mut Report) {
    if of.cx.settings.cluster.lacks_credentials() {
        report.add("cluster-credentials", NO_CREDENTIALS, CREDENTIALS_REMEDY);
    }
}

/// Reports consumers of the queue's namesakes on other nodes, to which its messages do not move.
pub(super) fn check_remote_consumers(of: Subject<'_>, report: &mut Report) {
    let (queue, cluster) = (of.queue, &*of.router.cluster);
    if of.messages == 0 || !queue.consumers().is_empty() {
        return;
    }
    let routing_name = match queue.routing() {
        RoutingType::Anycast => queue.address_name(),
        RoutingType::Multicast => queue.name(),
    };
    let namesakes = cluster
        .bindings
        .namesakes(queue.address_name(), routing_name);
    let bindings = namesakes.into_iter().flat_map(|it| cluster.bindings.of(it));
    let consumed = bindings
        .take(EXAMINED_MAX)
        .filter(|it| !it.consumers.is_empty());
    let best = consumed.max_by_key(|it| cluster.is_reachable(it));
    let Some((binding, member)) = best.and_then(|it| Some((it, cluster.member_of(it)?))) else {
        return;
    };
    let there = format!(
        "The queue has consumers on or behind node {}",
        excerpt(&member.node_id)
    );
    if !member.takes_redistributed() {
        let text = format!(
            "{there}, but with message-load-balancing {} a message stays on the node that it has reached.",
            member.balancing.word()
        );
        let remedy = "Set message-load-balancing to ON_DEMAND or OFF_WITH_REDISTRIBUTION, or consume on this node.";
        report.add("load-balancing", text, remedy);
    } else if of.address.settings.redistribution_delay.is_none() {
        let text = format!("{there}, but redistribution is off: redistribution-delay is -1.");
        let remedy = "Set redistribution-delay to 0 or more in the address's settings, or consume on this node.";
        report.add("redistribution-off", text, remedy);
    } else if !cluster.is_reachable(binding) {
        let text = format!("{there}, to which the cluster bridge is not connected.");
        let remedy = format!("hind why -- {}", quoted(&member.queue_name));
        report.add("bridge-disconnected", text, remedy);
    }
}
