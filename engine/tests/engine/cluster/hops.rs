// SPDX-License-Identifier: Apache-2.0
//! Queues that are reached through other nodes (`max-hops`).

use std::time::Duration;

use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::ha::cluster::Peers;

use super::nodes::*;
use crate::harness::broker::message;

/// Nodes that each forward only to those in their list.
fn linked(max_hops: u32, neighbours: &[&[usize]]) -> Nodes {
    linked_with(max_hops, neighbours, &AddressSettingsOverrides::default())
}

fn linked_with(
    max_hops: u32,
    neighbours: &[&[usize]],
    overrides: &AddressSettingsOverrides,
) -> Nodes {
    Nodes::with(neighbours.len(), |node, settings| {
        set_for_all(settings, overrides.clone());
        let connection = connection_of(settings);
        connection.max_hops = max_hops;
        connection.peers = Peers::Static {
            connectors: neighbours[node].iter().copied().map(connector).collect(),
            allow_direct_connections_only: true,
        };
    })
}

#[test]
fn in_a_chain_messages_reach_the_queues_within_max_hops() {
    let mut nodes = linked(2, &[&[1], &[2], &[3], &[]]);
    for node in 1..4 {
        nodes[node].add_queue(
            CLIENT,
            durable_queue("news", &format!("s{node}"), Multicast),
        );
    }
    nodes[2].consume(CLIENT, 1, "q", Some(Anycast));
    nodes.send(0, "news", Multicast, "a");
    nodes.send(0, "q", Anycast, "b");
    nodes[2].close_own_consumer(1);
    nodes.send(0, "q", Anycast, "c");
    let held = [1, 2, 3].map(|node| nodes[node].held_on(&format!("s{node}")));
    assert_eq!(held, ["a", "a", ""]);
    assert_eq!(nodes.held_on("q"), ["c", "", "b", ""]);
}

#[test]
fn without_hops_or_a_direct_connection_no_message_leaves_the_node() {
    for mut nodes in [
        linked(0, &[&[1, 2], &[0], &[0]]),
        linked(1, &[&[1], &[2], &[0]]),
    ] {
        nodes[2].add_queue(CLIENT, durable_queue("news", "daily", Multicast));
        nodes[2].consume(CLIENT, 1, "q", Some(Anycast));
        nodes.send(0, "news", Multicast, "a");
        nodes.send(0, "q", Anycast, "b");
        assert_eq!(nodes[2].held_on("daily"), "");
        assert_eq!(nodes.held_on("q"), ["b", "", ""]);
    }
}

#[test]
fn anycast_messages_avoid_a_far_queue_whose_node_is_cut_off() {
    let mut nodes = linked(2, &[&[1], &[2], &[]]);
    nodes[2].consume(CLIENT, 1, "q", Some(Anycast));
    nodes.exchange();
    nodes.isolate(2);
    nodes.send(0, "q", Anycast, "a");
    nodes.rejoin(2);
    nodes.send(0, "q", Anycast, "b");
    assert_eq!(nodes.held_on("q"), ["a", "", "b"]);
}

#[test]
fn a_message_for_a_far_queue_survives_a_restart_of_the_node_between() {
    let mut nodes = linked(2, &[&[1], &[2], &[]]);
    nodes[2].consume(CLIENT, 1, "q", Some(Anycast));
    nodes.exchange();
    nodes[0].send(CLIENT, message("q", "a"), Some(Anycast));
    nodes.isolate(2);
    nodes.restart(1);
    nodes.rejoin(1);
    assert_eq!(nodes[1].held_on(&nodes.queue_for(2)), "a");
    nodes.rejoin(2);
    assert_eq!(nodes.held_on("q"), ["", "", "a"]);
}

#[test]
fn in_a_mesh_a_high_max_hops_causes_no_detours_or_duplicates_and_deleted_queues_vanish() {
    let mut nodes = Nodes::with(4, |_, it| connection_of(it).max_hops = 5);
    for node in 0..4 {
        nodes[node].add_queue(
            CLIENT,
            durable_queue("news", &format!("s{node}"), Multicast),
        );
    }
    let forwarded = |nodes: &Nodes| -> u64 {
        let pairs = (0..4).flat_map(|from| (0..4).map(move |to| (from, to)));
        let links = pairs.filter(|(from, to)| from != to);
        links
            .map(|(from, to)| nodes[from].counters(&nodes.queue_for(to)).added)
            .sum()
    };
    nodes.send(0, "news", Multicast, "a");
    assert!((0..4).all(|node| nodes[node].held_on(&format!("s{node}")) == "a"));
    assert_eq!(forwarded(&nodes), 3);
    (1..4).for_each(|node| nodes[node].drop_queue(&format!("s{node}")));
    nodes.send(0, "news", Multicast, "b");
    assert_eq!(forwarded(&nodes), 3);
}

#[test]
fn a_redistributed_message_enters_a_disabled_subscription_two_hops_away() {
    let overrides = AddressSettingsOverrides {
        redistribution_delay: Some(Some(Duration::ZERO)),
        ..AddressSettingsOverrides::default()
    };
    let mut nodes = linked_with(2, &[&[1], &[2], &[]], &overrides);
    let mut queue = durable_queue("news", "daily", Multicast);
    nodes[0].add_queue(CLIENT, queue.clone());
    nodes.send(0, "news", Multicast, "a");
    queue.options.enabled = Some(false);
    nodes[2].add_queue(CLIENT, queue);
    nodes[2].consume(CLIENT, 1, "news::daily", None);
    nodes.pass(1);
    assert_eq!(nodes.held_on("daily"), ["", "", "a"]);
}
