// SPDX-License-Identifier: Apache-2.0
//! Why the messages of a queue do not move to another broker: by a bridge, or by redistribution.

use std::ops::Bound::Included;

use hind_model::address::name::split_fqqn;
use hind_model::finding::Cause;
use hind_model::settings::{CREDENTIALS_REMEDY, NO_CREDENTIALS};

use super::consumers::HEAD;
use super::report::{Culprit, Report};
use super::wording::{counted, duration, excerpt};
use super::{Scene, Subject};
use crate::cluster::binding::RemoteBinding;
use crate::cluster::member::Member;
use crate::cluster::outbound::routing_name;
use crate::links::bridge::{Bridge, Control, Target, Trouble};
use crate::queue::Entry;
use crate::settings::store_and_forward::{INFIX, is_store_and_forward};

/// Returns whether a bridge explains the queue, so that its consumers need no finding of their own.
pub(super) fn check_bridges(of: Subject<'_>, report: &mut Report) -> bool {
    let name = of.queue.name();
    let bridges = Vec::from_iter(
        of.bridges
            .iter()
            .filter(|(_, it)| it.queues().any(|it| it == name)),
    );
    if bridges.is_empty() && is_store_and_forward(of.store.settings(), name) {
        if of.messages > 0 {
            let text = "This is a store-and-forward queue, and there is no bridge to its node: the node is not in the \
                        topology, or the cluster connection is stopped.";
            report.add(Cause::NodeUnknown, text, gone_for_good(of));
        }
        return true;
    }
    // The connections of one Core bridge usually fail alike.
    let faulty = bridges.iter().find(|(_, it)| check_bridge(of, it, report));
    faulty
        .inspect(|(_, it)| report.blame(Culprit::Bridge(it.queue.clone())))
        .is_some()
}

/// Reports the MQTT bridges that only subscribe, and so have no queue at which a check would come upon them.
pub(super) fn check_subscribing_bridges(of: Scene<'_>, report: &mut Report) {
    for (_, bridge) in of
        .bridges
        .iter()
        .filter(|(_, it)| it.target.mqtt().is_some() && it.queue.is_empty())
    {
        let call = |operation| {
            of.shell
                .manage(&format!("bridge.{}", bridge.name), operation, &[])
        };
        let (cause, state, remedy) = match (bridge.control, bridge.connected_to()) {
            (Control::Started, Some(_)) => continue,
            (Control::Started, None) => {
                let remedy =
                    "Start the other broker, or correct the bridge's URI, credentials or topics.";
                (
                    Cause::BridgeDisconnected,
                    "not connected",
                    remedy.to_owned(),
                )
            }
            (Control::Paused, _) => (Cause::BridgePaused, "paused", call("resume")),
            _ => (Cause::BridgeStopped, "stopped", call("start")),
        };
        let error = bridge
            .last_error
            .as_deref()
            .map(|it| format!(" Last error: {}", excerpt(it)));
        report.add(
            cause,
            format!(
                "The bridge {} is {state}.{}",
                bridge.name,
                error.unwrap_or_default()
            ),
            remedy,
        );
    }
}

fn check_bridge(of: Subject<'_>, bridge: &Bridge, report: &mut Report) -> bool {
    let call = |operation| {
        of.shell
            .manage(&format!("bridge.{}", bridge.name), operation, &[])
    };
    let (subject, restart, repair) = match &bridge.target {
        Target::Configured(_) | Target::Site(_) => (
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
    let trouble = bridge.trouble(of.store, of.clients, of.now);
    // A passive broker refuses the cluster bridge to its node, which matters only when messages wait.
    if let Some(Trouble::Refused(reason)) = trouble
        && (of.messages > 0 || !matches!(bridge.target, Target::Member(_)))
    {
        let text = format!(
            "{subject} reaches its target, which refuses it. Last error: {}",
            excerpt(reason)
        );
        let remedy = "Correct the bridge's credentials or forwarding address, or the target's permissions or address settings.";
        report.add(Cause::BridgeRefused, text, remedy);
        return true;
    }
    match (bridge.control, bridge.connected_to()) {
        (Control::Stopped | Control::Removed, _) => report.add(
            Cause::BridgeStopped,
            format!("{subject} is stopped."),
            restart,
        ),
        (Control::GivenUp, _) => {
            let text = format!("{subject} has used up its attempts to connect.{error}");
            report.add(Cause::BridgeStopped, text, restart);
        }
        (Control::Paused, _) => report.add(
            Cause::BridgePaused,
            format!("{subject} is paused."),
            call("resume"),
        ),
        (Control::Started, None) => {
            let text = format!("{subject} is not connected.{error}");
            report.add(Cause::BridgeDisconnected, text, repair);
        }
        (Control::Started, Some(_)) if trouble.is_none() => return false,
        (Control::Started, Some(address)) => {
            let own = of
                .consumers()
                .find(|(key, _)| Some(key.0) == bridge.connection());
            let held = own.map_or(0, |(_, it)| it.unsettled.len());
            let text = format!(
                "{subject} is connected to {address}, which grants no credit or confirms nothing. The bridge holds {}.",
                counted(held, "message")
            );
            let remedy =
                format!("Run `hind why` on {address}: the target's address or disk may be full.");
            report.add(Cause::BridgeBlocked, text, remedy);
        }
    }
    true
}

fn gone_for_good(of: Subject<'_>) -> String {
    format!(
        "Start that node, or restore the connection to it. If it is gone for good, run `{}`, which routes \
         these messages anew.",
        of.shell.about(
            "cluster forget",
            of.queue.name().rsplit('.').next().unwrap_or_default()
        )
    )
}

/// Reports a cluster connection that is not used, because consumers and producers on other nodes cannot be known then.
pub(super) fn check_credentials(of: Scene<'_>, report: &mut Report) {
    if of.store.settings().cluster.lacks_credentials() {
        report.add(
            Cause::ClusterCredentials,
            NO_CREDENTIALS,
            CREDENTIALS_REMEDY,
        );
    }
}

/// Reports the messages for an address that wait on a store-and-forward queue whose bridge does not move them.
pub(super) fn check_in_transit(of: Scene<'_>, address: &str, report: &mut Report) {
    let prefix = [&*of.store.settings().cluster.internal_prefix, INFIX].concat();
    let queues = of.store.queues().by_name_from(Included(&prefix));
    let queues = queues
        .take_while(|it| it.name().starts_with(&prefix))
        .take(of.examined_max());
    let mut budget = of.examined_max();
    for transit in queues.filter_map(|it| of.subject(it)) {
        let mut found = Report::default();
        if transit.messages == 0
            || *transit.address.record.name == *address
            || !check_bridges(transit, &mut found)
        {
            continue;
        }
        let examined = budget.min(transit.queue.len());
        budget -= examined;
        let entries = transit.queue.entries().take(examined);
        let waiting = entries.filter(|(_, it)| *split_fqqn(&it.message.address).0 == *address);
        let waiting = match (waiting.count(), transit.messages > examined as u64) {
            (0, false) => continue,
            (0, true) => format!(
                "Messages for {address} may be among the {} that wait",
                transit.messages
            ),
            (count, false) => format!("{} for {address} wait", counted(count, "message")),
            (count, true) => format!("At least {} for {address} wait", counted(count, "message")),
        };
        for mut finding in found.findings {
            finding.text = format!("{waiting} on {}. {}", transit.queue.name(), finding.text);
            report.findings.push(finding);
        }
    }
}

/// For a queue without consumers: reports why its messages do not move to the consumers of its namesakes on other nodes.
/// Returns whether they do move.
pub(super) fn check_remote_consumers(of: Subject<'_>, report: &mut Report) -> bool {
    let (queue, cluster) = (of.queue, &*of.router.cluster);
    let namesakes = cluster
        .bindings
        .namesakes(queue.address_name(), routing_name(queue));
    let bindings = namesakes.into_iter().flat_map(|it| cluster.bindings.of(it));
    let consumed = Vec::from_iter(bindings.take(HEAD).filter(|it| !it.consumers.is_empty()));
    let best = consumed.iter().max_by_key(|it| cluster.is_reachable(it));
    let best = best.filter(|_| of.messages > 0);
    let Some((binding, member)) = best.and_then(|it| Some((*it, cluster.member_of(it)?))) else {
        return false;
    };
    let there = format!(
        "The queue has consumers on node {}",
        excerpt(binding.announced.node_id())
    );
    let before = report.findings.len();
    check_redistribution(of, binding, member, &there, report);
    let is_wanted = |entry: &Entry, by: &RemoteBinding| {
        let message = &*entry.message;
        by.filter.as_ref().is_none_or(|it| it.matches(message)) && by.consumers.take(message)
    };
    let mut ready = queue
        .ready_entries()
        .take(HEAD.min(of.examined_max() / consumed.len()));
    if let Some(entry) = ready.find(|entry| !consumed.iter().any(|it| is_wanted(entry, it))) {
        let selectors = binding
            .consumers
            .selectors()
            .chain([binding.announced.filter.clone()]);
        let selectors = Vec::from_iter(
            selectors
                .filter(|it| !it.is_empty())
                .take(3)
                .map(|it| excerpt(&it)),
        );
        let text = format!(
            "{there}, but none accepts message {}. Selectors: {}",
            entry.message.id,
            selectors.join("; ")
        );
        let mut properties = of.store.settings().management.role_properties();
        let is_set = |name: &str| entry.message.all_properties().any(|(it, _)| it == name);
        if properties.any(is_set) {
            let text = format!(
                "{text}. The message requires a role, and BrokerMessageAuthorizationPlugin adds each consumer's roles to its selector."
            );
            let remedy =
                "Add a consumer whose user has that role, and whose selector accepts the message.";
            report.add(Cause::MissingRole, text, remedy);
        } else {
            let remedy = "Correct the selector, or add a consumer without one.";
            report.add(Cause::SelectorMismatch, text, remedy);
        }
    }
    report.findings.len() == before
}

fn check_redistribution(
    of: Subject<'_>,
    binding: &RemoteBinding,
    member: &Member,
    there: &str,
    report: &mut Report,
) {
    let cluster = &*of.router.cluster;
    if !member.takes_redistributed() {
        let text = format!(
            "{there}, but with message-load-balancing {} a message stays on the node that it has reached.",
            member.balancing.word()
        );
        let remedy = "Set message-load-balancing to ON_DEMAND or OFF_WITH_REDISTRIBUTION, or consume on the messages' node.";
        report.add(Cause::LoadBalancing, text, remedy);
    } else if of.address.settings.redistribution_delay.is_none() {
        let text = format!("{there}, but redistribution is off: redistribution-delay is -1.");
        let remedy = "Set redistribution-delay to 0 or more in the address's settings, or consume on the messages' node.";
        report.add(Cause::RedistributionOff, text, remedy);
    } else if !cluster.is_reachable(binding) {
        let text = format!("{there}, to which the cluster bridge is not connected.");
        report.add(
            Cause::BridgeDisconnected,
            text,
            of.shell.why(&member.queue_name),
        );
        report.blame(Culprit::Bridge(member.queue_name.clone()));
    } else if let Some(end) = cluster.redistribution.delay_end(of.queue.id()) {
        let left = u64::try_from(end.since(of.now.monotonic).as_millis()).unwrap_or(u64::MAX);
        let text = format!(
            "{there}, and its messages move there in {} (redistribution-delay).",
            duration(left)
        );
        let remedy = "Lower redistribution-delay in the address's settings, or consume on the messages' node.";
        report.add(Cause::RedistributionDelay, text, remedy);
    } else if let Some(transit) = of.store.queue(member.queue).and_then(|it| of.subject(it))
        && !cluster.is_below_window(of.store.state(), binding.member, 2)
    {
        check_bridges(transit, report);
    }
}
