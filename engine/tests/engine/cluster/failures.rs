// SPDX-License-Identifier: Apache-2.0
//! Subscriptions miss no message while a node or a link is down.

use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::command::Outcome;
use hind_model::message::Qos;

use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::client::attach;
use crate::harness::management::{Ask, request};

/// Two nodes. The second has the durable subscription `daily` and a non-durable one.
fn subscribed() -> Nodes {
    let mut nodes = Nodes::with(2, |_, it| it.journal.file_size = 32 << 10);
    nodes[1].add_queue(CLIENT, durable_queue("news", "daily", Multicast));
    nodes[1].consume(CLIENT, 1, "live", Some(Multicast));
    nodes.exchange();
    nodes
}

fn forget_second_node(nodes: &mut Nodes) {
    let gone = format!(r#"["{}"]"#, nodes[1].cluster_node_id());
    let forget = request("broker", &Ask::Operation("forgetNode", &gone));
    nodes[0].send(CLIENT, forget, None);
}

#[test]
fn while_a_node_is_cut_off_its_subscriptions_messages_wait_and_anycast_ones_stay_here() {
    let mut nodes = subscribed();
    nodes[1].consume(CLIENT, 2, "q", Some(Anycast));
    nodes.exchange();
    nodes.isolate(1);
    nodes.send(0, "news", Multicast, "a");
    nodes.send(0, "live", Multicast, "b");
    nodes.send(0, "q", Anycast, "c");
    assert_eq!(nodes[0].held_on(&nodes.queue_for(1)), "a b");
    nodes.rejoin(1);
    nodes.send(0, "q", Anycast, "d");
    assert_eq!(nodes[1].held_on("daily"), "a");
    assert_eq!(nodes.held_on("q"), ["c", "d"]);
    assert_eq!(nodes[1].deliveries_to(CLIENT).len(), 2);
}

#[test]
fn after_an_orderly_stop_only_durable_subscriptions_are_served() {
    let mut nodes = subscribed();
    nodes.stop(1);
    nodes.send(0, "news", Multicast, "a");
    nodes.send(0, "live", Multicast, "b");
    assert_eq!(nodes[0].held_on(&nodes.queue_for(1)), "a");
}

#[test]
fn a_restarted_node_routes_to_durable_subscriptions_before_it_hears_of_their_node() {
    let mut nodes = subscribed();
    // Compaction rewrites the binding's record, and releases its first segment.
    let first = *nodes[0].files.keys().next().expect("a segment");
    nodes[0].consume(CLIENT, 9, "filler", Some(Anycast));
    for delivery in 1..=100 {
        nodes[0].send(CLIENT, message("filler", &"x".repeat(4_000)), Some(Anycast));
        nodes[0].settle(CLIENT, 9, delivery, Outcome::Accepted);
    }
    assert!(!nodes[0].files.contains_key(&first));
    for body in ["a", "b"] {
        nodes.restart(0);
        nodes.send(0, "news", Multicast, body);
        nodes.send(0, "live", Multicast, "missed");
    }
    assert_eq!(nodes[0].held_on(&nodes.queue_for(1)), "a b");
    nodes.rejoin(0);
    assert_eq!(nodes[1].held_on("daily"), "a b");
}

#[test]
fn a_subscription_that_was_deleted_unheard_is_forgotten_after_the_next_list_also_in_the_journal() {
    let mut nodes = subscribed();
    nodes.isolate(1);
    nodes[1].drop_queue("daily");
    nodes.rejoin(1);
    nodes.restart(0);
    nodes.send(0, "news", Multicast, "a");
    assert_eq!(nodes[0].held_on(&nodes.queue_for(1)), "");
}

#[test]
fn deleting_the_queue_for_a_dead_node_makes_the_broker_forget_its_subscriptions() {
    let mut nodes = subscribed();
    let queue = nodes.queue_for(1);
    nodes.isolate(1);
    nodes.restart(0);
    nodes[0].drop_queue(&queue);
    for _ in 0..2 {
        nodes.send(0, "news", Multicast, "a");
        assert_eq!(nodes[0].queue_len(&queue), None);
        nodes.restart(0);
    }
}

#[test]
fn the_stand_in_for_a_subscription_of_a_forgotten_node_has_its_filter() {
    let mut nodes = Nodes::start(2);
    let mut urgent = durable_queue("news", "urgent", Multicast);
    urgent.filter = "AMQPriority < 9".to_owned();
    nodes[1].add_queue(CLIENT, urgent);
    nodes.exchange();
    nodes.isolate(1);
    nodes.send(0, "news", Multicast, "a");
    forget_second_node(&mut nodes);
    nodes.pass(1_000);
    let mut rejected = message("news", "b");
    rejected.priority = 9;
    nodes[0].send(CLIENT, rejected, Some(Multicast));
    nodes.send(0, "news", Multicast, "c");
    assert_eq!(nodes[0].held_on("urgent"), "a c");
}

#[test]
fn a_stand_in_is_no_shared_subscription_once_an_mqtt_session_has_taken_it() {
    let mut nodes = Nodes::start(2);
    nodes[1].add_queue(CLIENT, durable_queue("t", "c.t", Multicast));
    nodes.exchange();
    nodes.isolate(1);
    nodes.send(0, "t", Multicast, "a");
    forget_second_node(&mut nodes);
    nodes.pass(1_000);
    let is_shared =
        |node: &Broker| Some(node.node.engine().state().queues.named("c.t")?.is_shared());
    assert_eq!(is_shared(&nodes[0]), Some(true));
    nodes[0].attach(3, attach("c"));
    nodes[0].subscribe(3, 1, "c", "t", Qos::ExactlyOnce);
    assert_eq!(is_shared(&nodes[0]), Some(false));
}

#[test]
fn a_draining_queue_outlasts_the_connection_of_the_persistent_session_that_takes_it() {
    let mut nodes = Nodes::start(2);
    let queue = r#"["{\"name\":\"c.t\",\"address\":\"t\",\"routing-type\":\"MULTICAST\",\"hind-draining\":true}",true]"#;
    let create = request("broker", &Ask::Operation("createQueue", queue));
    nodes[0].send(CLIENT, create, None);
    nodes.send(0, "t", Multicast, "a");
    nodes[0].attach(3, attach("c"));
    nodes.pass(300);
    nodes[0].subscribe(3, 1, "c", "t", Qos::AtLeastOnce);
    nodes[0].lose(3);
    nodes.pass(60_000);
    assert_eq!(nodes[0].held_on("c.t"), "a");
}
