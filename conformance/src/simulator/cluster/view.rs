// SPDX-License-Identifier: Apache-2.0
//! Looks into the brokers of a simulated cluster: for messages in flight, for messages that are left, and at remote bindings.

use std::collections::BTreeMap;
use std::sync::Arc;

use hind_ha::Node;

use super::Hosts;
use super::consumer::Consumer;
use super::device;
use super::places::{BRIDGE_OUT, Place};
use super::sites;
use crate::simulator::check::Violation;
use crate::simulator::hosts::is_forwarding;

/// The active brokers, with their nodes.
pub(super) fn brokers(hosts: &Hosts) -> impl Iterator<Item = (usize, &Node)> {
    (0..hosts.layout.nodes()).filter_map(|node| Some((node, hosts.node(node)?)))
}

pub(super) fn node_id(broker: &Node) -> &str {
    broker.engine().topology().map_or("?", |it| &it.node_id)
}

/// The source and the target node of each bridge that has unconfirmed messages.
pub(super) fn routes_in_flight(hosts: &Hosts) -> Vec<(usize, usize)> {
    let mut routes = Vec::new();
    for (from, broker) in brokers(hosts) {
        let queues = broker.engine().state().queues.iter();
        for name in queues
            .filter(|it| it.delivering.all.messages > 0)
            .map(|it| it.name())
        {
            if &**name == BRIDGE_OUT {
                routes.push((from, hosts.layout.nodes() - 1));
            } else if hosts.layout.sites.is_some() {
                routes.extend(
                    (0..hosts.layout.nodes())
                        .filter(|to| *to != from)
                        .map(|to| (from, to)),
                );
            } else if is_forwarding(name) {
                let targets = brokers(hosts).filter(|(_, it)| name.ends_with(node_id(it)));
                routes.extend(targets.map(|(to, _)| (from, to)));
            }
        }
    }
    routes
}

/// A broker that is down.
pub(super) fn down(hosts: &Hosts) -> Option<Violation> {
    let down = hosts.machines.iter().find(|it| it.process.is_none())?;
    Some(Violation::new(
        "liveness",
        format!("{:?} is down", down.broker),
    ))
}

/// A node that is down, or a queue that is not empty. Store-and-forward queues count like any other.
pub(super) fn leftover(hosts: &Hosts) -> Option<Violation> {
    if let Some(down) = down(hosts) {
        return Some(down);
    }
    (0..hosts.layout.nodes()).find_map(|node| {
        let Some(broker) = hosts.node(node) else {
            return Some(Violation::new(
                "liveness",
                format!("node {node} is not active"),
            ));
        };
        let state = broker.engine().state();
        let queue = state
            .queues
            .iter()
            .find(|it| state.message_count(it.id()) > 0)?;
        let (name, count) = (queue.name(), state.message_count(queue.id()));
        let delivering = queue.delivering.all.messages;
        let what =
            format!("{name} of node {node} keeps {count} messages, {delivering} in delivery");
        Some(Violation::new("stuck", what))
    })
}

/// The remote bindings of a broker with their numbers of consumers, by queue name and node id.
pub(super) fn bindings(broker: &Node) -> BTreeMap<Arc<str>, usize> {
    broker.engine().remote_queues().collect()
}

/// Whether each node that reaches a subscription has stored its binding.
pub(super) fn is_known_everywhere(hosts: &Hosts, place: &Place) -> bool {
    if hosts.layout.sites.is_some() {
        return sites::is_federated_everywhere(hosts, place);
    }
    let Some((owner, broker)) = place.node.and_then(|it| Some((it, hosts.node(it)?))) else {
        return false;
    };
    let name = format!("{}{}", place.queue, node_id(broker));
    let knows = |broker: &Node| {
        broker.engine().gate().durable() == broker.storage().appended()
            && broker.engine().remote_queues().any(|(it, _)| *it == name)
    };
    let others = (0..hosts.layout.nodes()).filter(|it| *it != owner);
    let mut others = others.filter(|it| hosts.layout.reaches(*it, owner));
    others.all(|node| hosts.node(node).is_some_and(knows))
}

/// A node whose remote bindings differ from the queues and consumers of the nodes that it reaches.
pub(super) fn wrong_binding(
    hosts: &Hosts,
    places: &[Place],
    consumers: &[Consumer],
) -> Option<Violation> {
    let mut members = brokers(hosts).filter(|_| hosts.layout.sites.is_none());
    members.find_map(|(from, broker)| {
        let mut expected = BTreeMap::new();
        for consumer in consumers.iter().filter(|it| it.node != from) {
            let (place, owner) = (&places[consumer.place], hosts.node(consumer.node)?);
            if place.source != BRIDGE_OUT
                && hosts.layout.reaches(from, consumer.node)
                && owner.engine().state().queues.named(&place.queue).is_some()
            {
                let name: Arc<str> = format!("{}{}", place.queue, node_id(owner)).into();
                expected.insert(name, usize::from(consumer.is_open));
            }
        }
        let mut known = bindings(broker);
        known.retain(|name, _| !name.starts_with(device::PREFIX));
        let mut names = expected.keys().chain(known.keys());
        let name = names.find(|it| expected.get(*it) != known.get(*it))?;
        let (known, expected) = (known.get(name), expected.get(name));
        let what = format!("node {from} counts {known:?} consumers of {name}, not {expected:?}");
        Some(Violation::new("bindings", what))
    })
}
