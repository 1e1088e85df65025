// SPDX-License-Identifier: Apache-2.0
//! A shared subscription keeps its messages through the loss of a node, and ends with its last member.

use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::command::Subscription;

use super::mqtt::{DEVICE, clean_start, join_group};
use super::nodes::*;
use crate::harness::broker::*;

const QUEUE: &str = "group.t";

/// As MQTT with a clean session, AMQP and Core join.
const JOINS: [fn(&mut Broker); 3] = [
    |it| join_group(it, "device", false),
    |it| {
        it.connect(DEVICE, "a");
        it.consume_with(DEVICE, 1, "t", Some(Multicast), |open| {
            open.subscription = Subscription::Named {
                queue: QUEUE.into(),
                durable: false,
                shared: true,
            };
        });
    },
    |it| {
        let mut queue = durable_queue("t", QUEUE, Multicast);
        (queue.durable, queue.shared) = (false, true);
        it.connect(DEVICE, "a");
        it.add_queue(DEVICE, queue);
        it.consume_with(DEVICE, 1, QUEUE, None, |open| {
            open.subscription = Subscription::Existing
        });
    },
];

/// Two nodes. The first has the only member, which has not acknowledged `a` and `b`.
fn with_backlog(join: fn(&mut Broker)) -> Nodes {
    let mut nodes = Nodes::start(2);
    join(&mut nodes[0]);
    nodes.send(1, "t", Multicast, "a b");
    nodes
}

fn assert_passed_on(nodes: &mut Nodes) {
    nodes.pass(10_000);
    assert_eq!(nodes.held_on(QUEUE), ["", "a b"]);
    assert_eq!(nodes[0].queue_len(QUEUE), None);
}

#[test]
fn the_backlog_of_a_killed_node_reaches_a_member_that_has_joined_meanwhile() {
    for join in JOINS {
        let mut nodes = with_backlog(join);
        nodes.restart(0);
        join_group(&mut nodes[1], "other", false);
        nodes.pass(20_000);
        nodes.rejoin(0);
        assert_passed_on(&mut nodes);
    }
}

#[test]
fn the_backlog_of_a_lost_connection_waits_for_the_link_to_the_other_member() {
    for join in JOINS {
        let mut nodes = with_backlog(join);
        nodes.isolate(0);
        join_group(&mut nodes[1], "other", false);
        nodes[0].lose(DEVICE);
        nodes.rejoin(0);
        assert_passed_on(&mut nodes);
    }
}

#[test]
fn forwards_reach_the_other_member_after_a_stop_that_follows_the_last_local_one() {
    let persistent: fn(&mut Broker) = |it| join_group(it, "device", true);
    for join in JOINS.into_iter().chain([persistent]) {
        let mut nodes = Nodes::start(2);
        join(&mut nodes[0]);
        nodes.exchange();
        nodes.stall(Some(0));
        nodes.send(1, "t", Multicast, "a b");
        join_group(&mut nodes[1], "other", false);
        nodes.exchange();
        nodes[0].lose(DEVICE);
        nodes[0].attach(DEVICE, clean_start());
        nodes.stop(0);
        nodes.restart(0);
        nodes.stall(None);
        nodes.rejoin(0);
        assert_passed_on(&mut nodes);
    }
}

#[test]
fn a_node_routes_to_a_shared_subscription_right_after_its_restart() {
    let mut nodes = with_backlog(JOINS[0]);
    nodes.restart(1);
    nodes.pass(3_000);
    nodes.send(1, "t", Multicast, "c");
    nodes.rejoin(1);
    assert_eq!(nodes.held_on(QUEUE), ["a b c", ""]);
}

#[test]
fn a_stored_subscription_without_a_member_ends_and_leaves_no_mark() {
    for (join, rejoins) in JOINS.into_iter().zip([true, false, true]) {
        let mut nodes = with_backlog(join);
        join_group(&mut nodes[1], "other", false);
        nodes.exchange();
        (0..2).for_each(|it| nodes.restart(it));
        (0..2).filter(|_| rejoins).for_each(|it| nodes.rejoin(it));
        (0..8).for_each(|_| nodes.pass(10_000));
        for node in 0..2 {
            assert_eq!(nodes[node].queue_len(QUEUE), None);
            assert_eq!(
                nodes[node].node.engine().state().pending_entries().next(),
                None
            );
        }
    }
}

#[test]
fn a_single_broker_stores_nothing_for_a_non_durable_shared_subscription() {
    for join in JOINS {
        let mut broker = Broker::with(&[]);
        join(&mut broker);
        let before = broker.node.storage().appended();
        broker.send(DEVICE, message("t", "a"), Some(Multicast));
        assert_eq!(
            (broker.queue_len(QUEUE), broker.node.storage().appended()),
            (Some(1), before)
        );
    }
}
