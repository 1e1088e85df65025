// SPDX-License-Identifier: Apache-2.0
//! What an MQTT session keeps when its client changes between nodes.

use hind_ha::ClusteredSettings as Settings;
use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::command::Subscription;
use hind_model::event::Event;
use hind_model::message::{Qos, Value};
use hind_model::outgoing::Order;

use super::mqtt::{DEVICE, clean_start, separated};
use super::nodes::*;
use crate::harness::broker::Broker;
use crate::harness::client::{attach, published};
use crate::harness::history::ON;
use crate::harness::management::{Ask, request};

fn connect(nodes: &mut Nodes, node: usize) {
    nodes[node].attach(DEVICE, attach("device"));
    (0..40).for_each(|_| nodes.pass(300));
}

/// Visits the first node, and acknowledges the messages of its stream. Returns their number.
fn read_stream(nodes: &mut Nodes) -> usize {
    const STREAM: &str = "t;x-stream-offset=first;x-stream-consumer=device";
    connect(nodes, 0);
    nodes[0].subscribe_with(DEVICE, 1, "device", STREAM, Qos::AtLeastOnce, |open| {
        open.subscription = Subscription::Named {
            queue: STREAM.into(),
            durable: true,
            shared: false,
        };
    });
    nodes.pass(100);
    let sessions = &nodes[0].node.engine().state().client_sessions;
    let sent = sessions
        .of_client("device")
        .expect("a session")
        .packets
        .all_sent();
    for (packet, _) in &sent {
        nodes[0].puback(DEVICE, packet.0);
    }
    nodes.pass(1_000);
    nodes[0].lose(DEVICE);
    sent.len()
}

#[test]
fn an_offset_waits_for_a_session_that_has_moved_and_ends_with_it_even_while_its_node_is_down() {
    for (has_ended, expected) in [(false, 1), (true, 3)] {
        let mut nodes = Nodes::with(2, |_, it| {
            it.engine.address_settings.put_history("#", ON);
        });
        nodes.send(0, "t", Multicast, "a b");
        assert_eq!(read_stream(&mut nodes), 2);
        connect(&mut nodes, 1);
        nodes[1].lose(DEVICE);
        nodes.send(0, "t", Multicast, "c");
        nodes.restart(0);
        if has_ended {
            nodes[1].attach(DEVICE, clean_start());
        }
        nodes.restart(1);
        (0..2).for_each(|it| nodes.rejoin(it));
        assert_eq!(read_stream(&mut nodes), expected);
    }
}

fn publish_as_7(nodes: &mut Nodes, body: &str) {
    connect(nodes, 0);
    nodes[0].publish_once(DEVICE, 7, published("t", body, Qos::ExactlyOnce));
    nodes[0].lose(DEVICE);
}

#[test]
fn a_packet_id_that_was_released_in_a_second_session_takes_a_new_message() {
    for (restarts, heals) in [(false, false), (true, false), (true, true)] {
        let mut nodes = separated();
        nodes[0].add_queue(CLIENT, durable_queue("t", "all", Multicast));
        publish_as_7(&mut nodes, "a");
        publish_as_7(&mut nodes, "a");
        connect(&mut nodes, 1);
        nodes[1].pubrel(DEVICE, 7);
        nodes[1].lose(DEVICE);
        if restarts {
            nodes.restart(0);
        }
        (0..2).filter(|_| heals).for_each(|it| nodes.rejoin(it));
        publish_as_7(&mut nodes, "b");
        assert_eq!(nodes[0].held_on("all"), "a b", "{restarts} {heals}");
    }
}

#[test]
fn a_repetition_after_a_restart_is_discarded_if_no_node_has_a_second_session() {
    let mut nodes = Nodes::start(2);
    nodes[0].add_queue(CLIENT, durable_queue("t", "all", Multicast));
    publish_as_7(&mut nodes, "a");
    nodes.restart(0);
    nodes.rejoin(0);
    publish_as_7(&mut nodes, "a");
    assert_eq!(nodes[0].held_on("all"), "a");
}

#[test]
fn the_messages_of_a_forgotten_node_follow_a_session_that_has_moved_meanwhile() {
    let mut nodes = Nodes::start(3);
    connect(&mut nodes, 0);
    nodes[0].subscribe(DEVICE, 1, "device", "t", Qos::AtLeastOnce);
    nodes[0].lose(DEVICE);
    nodes.exchange();
    nodes.isolate(2);
    nodes.send(2, "t", Multicast, "a");
    let gone = format!(r#"["{}"]"#, nodes[2].cluster_node_id());
    nodes[0].send(
        CLIENT,
        request("broker", &Ask::Operation("forgetNode", &gone)),
        None,
    );
    nodes.pass(1_000);
    connect(&mut nodes, 1);
    assert_eq!(nodes[0].queue_len("device.t"), None);
    for node in 0..2 {
        nodes[node].host_commands.clear();
        nodes.restart(node);
    }
    (0..3).for_each(|it| nodes.rejoin(it));
    assert_eq!(nodes.held_on("device.t"), ["", "a", ""]);
}

/// A session on the first node, whose clock is an hour ahead. The second node was down while the client was connected.
fn with_missed_claim() -> Nodes {
    let mut nodes = Nodes::start(2);
    nodes[0].now.wall += 3_600_000;
    connect(&mut nodes, 0);
    nodes[0].subscribe(DEVICE, 1, "device", "t", Qos::AtLeastOnce);
    nodes[0].lose(DEVICE);
    nodes.send(0, "t", Multicast, "a");
    nodes.restart(1);
    nodes.rejoin(1);
    nodes
}

#[test]
fn a_session_moves_to_a_restarted_node_whose_clock_is_behind() {
    let mut nodes = with_missed_claim();
    connect(&mut nodes, 1);
    assert_eq!(nodes[1].told(DEVICE), ["attached 0 present [t] []"]);
    assert_eq!(nodes.held_on("device.t"), ["", "a"]);
}

#[test]
fn a_session_moves_to_a_node_whose_clock_is_behind_and_whose_link_has_lost_the_claim() {
    let mut nodes = Nodes::start(2);
    connect(&mut nodes, 0);
    nodes[0].lose(DEVICE);
    nodes[0].now.wall += 3_600_000;
    nodes[0].attach(DEVICE, attach("device"));
    nodes[0].pass(100);
    nodes[0].lose(DEVICE);
    nodes[0].events.clear();
    connect(&mut nodes, 1);
    assert_eq!(nodes[1].told(DEVICE), ["attached 0 present [] []"]);
}

#[test]
fn a_clean_start_at_a_restarted_node_whose_clock_is_behind_ends_the_session() {
    let mut nodes = with_missed_claim();
    nodes[1].attach(DEVICE, clean_start());
    nodes.pass(1_000);
    assert_eq!(nodes[0].queue_len("device.t"), None);
}

#[test]
fn a_new_link_begins_with_the_time_of_the_latest_claim() {
    let mut broker = Broker::come_up(clustered(0, Settings::default()));
    broker.now.wall = 1_900_000_000_000;
    broker.attach(DEVICE, clean_start());
    broker.lose(DEVICE);
    broker.meet_node(1, "other".into());
    broker.accept_dial(1, 50).expect("a link");
    broker.pass(1);
    let times = broker.events.iter().filter_map(|(_, event)| match event {
        Event::Outgoing(order) if let Order::Send(message) = &**order => {
            message.properties.get("_HIND_LatestClaim")
        }
        _ => None,
    });
    assert_eq!(Vec::from_iter(times), [Value::Long(1_900_000_000_000)]);
}

#[test]
fn a_list_of_bindings_has_the_time_of_the_latest_claim() {
    let mut broker = Broker::come_up(clustered(0, Settings::default()));
    let first_of_list = |broker: &mut Broker, connection| {
        broker.follow_bindings(connection, "");
        broker.deliveries_to(connection).remove(0).message
    };
    let before = first_of_list(&mut broker, 50);
    assert_eq!(before.properties.get("_HIND_LatestClaim"), None);
    broker.now.wall = 1_900_000_000_000;
    broker.attach(DEVICE, clean_start());
    broker.lose(DEVICE);
    broker.now.wall -= 3_600_000;
    let after = first_of_list(&mut broker, 51);
    assert_eq!(
        after.properties.get("_HIND_LatestClaim"),
        Some(Value::Long(1_900_000_000_000))
    );
}
