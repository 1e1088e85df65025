// SPDX-License-Identifier: Apache-2.0
//! MQTT client ids and retained messages across the nodes.

use hind_ha::ClusteredSettings as Settings;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::client_session::{SessionExpiry, Will};
use hind_model::command::{Attach, Subscription};
use hind_model::event::Event;
use hind_model::ha::cluster::MessageLoadBalancing::{self, Off, OnDemand, Strict};
use hind_model::message::properties::GROUP_ID;
use hind_model::message::{Message, PropertiesBuilder, Qos, Value};

use super::artemis::{NODE, RESET, mark};
use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::client::{attach, published, published_by};

pub(super) const DEVICE: u64 = 2;

/// A CONNECT that does not wait for the other nodes.
pub(super) fn clean_start() -> Attach {
    Attach {
        clean: true,
        ..attach("device")
    }
}

/// The nodes on which the device's connection is told that it was taken over.
fn taken_over(nodes: &mut Nodes, count: usize) -> Vec<usize> {
    nodes.exchange();
    let is_taken = |node: &usize| nodes[*node].told(DEVICE).contains(&"TakenOver".to_owned());
    (0..count).filter(is_taken).collect()
}

#[test]
fn the_later_connection_takes_over_whatever_the_clocks_of_the_nodes() {
    let mut nodes = Nodes::start(3);
    nodes[0].now.wall += 3_600_000;
    for (node, expected) in [(0, None), (1, Some(0)), (2, Some(1)), (0, Some(2))] {
        nodes[node].attach(DEVICE, clean_start());
        assert_eq!(taken_over(&mut nodes, 3), Vec::from_iter(expected));
        expected.into_iter().for_each(|it| nodes[it].lose(DEVICE));
    }
}

#[test]
fn of_simultaneous_connections_exactly_one_stays() {
    let mut nodes = Nodes::start(3);
    for node in 0..3 {
        nodes[node].attach(DEVICE, attach("device"));
    }
    assert_eq!(taken_over(&mut nodes, 3).len(), 2);
}

#[test]
fn the_older_connection_ends_when_a_partition_heals() {
    for older in 0..2 {
        let mut nodes = Nodes::start(2);
        nodes.isolate(1);
        nodes[older].attach(DEVICE, clean_start());
        nodes.pass(10);
        nodes[1 - older].attach(DEVICE, clean_start());
        assert!(taken_over(&mut nodes, 2).is_empty());
        nodes.rejoin(1);
        assert_eq!(taken_over(&mut nodes, 2), [older]);
    }
}

#[test]
fn artemis_and_hind_close_each_others_connections_and_artemis_gets_nothing_else() {
    let mut broker = Broker::come_up(clustered(0, Settings::default()));
    broker.meet_node(1, NODE.into());
    let link = broker.accept_dial_as(1, 50, false).expect("a dial");
    link.notify(&mut broker, mark(RESET));
    broker.follow_bindings(
        51,
        "_AMQ_NotifType = 'SESSION_CREATED' AND _AMQ_Distance < 1 AND _AMQ_Address LIKE '%'",
    );
    broker.deliveries_to(51);
    broker.attach(DEVICE, attach("device"));
    broker.retain(DEVICE, published("t", "a", Qos::AtLeastOnce));
    let [created] = &broker.deliveries_to(51)[..] else {
        panic!("one notification");
    };
    let text = |name| created.message.properties.text(name);
    assert_eq!(
        (text("_AMQ_Protocol_Name"), text("_AMQ_Client_ID")),
        (Some("MQTT"), Some("device"))
    );
    assert_eq!(broker.count(&link.queue()), 0);
    assert!(
        !broker
            .events
            .iter()
            .any(|(_, it)| matches!(it, Event::Outgoing(_)))
    );
    broker.told(DEVICE);

    for (protocol, client_id, closes) in [
        ("CORE", "device", false),
        ("MQTT", "other", false),
        ("MQTT5", "device", true),
    ] {
        let mut properties = PropertiesBuilder::default();
        properties.push("_AMQ_NotifType", Value::Text("SESSION_CREATED"));
        properties.push("_AMQ_Distance", Value::Int(0));
        properties.push("_AMQ_Protocol_Name", Value::Text(protocol));
        properties.push("_AMQ_Client_ID", Value::Text(client_id));
        link.notify(&mut broker, properties.finish());
        assert_eq!(
            broker.told(DEVICE) == ["TakenOver"],
            closes,
            "{protocol} {client_id}"
        );
    }
}

fn stamped(broker: &Broker, address: &str, body: &str) -> Message {
    Message {
        timestamp: broker.now.wall,
        ..published(address, body, Qos::AtLeastOnce)
    }
}

fn retain(nodes: &mut Nodes, node: usize, address: &str, body: &str) {
    let message = stamped(&nodes[node], address, body);
    nodes[node].retain(CLIENT, message);
    nodes.exchange();
}

/// A node's retained messages as `address=body`, sorted.
fn retained(broker: &Broker) -> String {
    let shown = broker.node.engine().state().retained.iter().map(|it| {
        let body = String::from_utf8_lossy(it.body.inline().expect("short"));
        format!("{}={body}", it.address)
    });
    let mut shown = Vec::from_iter(shown);
    shown.sort();
    shown.join(" ")
}

#[track_caller]
fn assert_all_retain(nodes: &Nodes, count: usize, expected: &str) {
    let all = Vec::from_iter((0..count).map(|node| retained(&nodes[node])));
    assert_eq!(all, vec![expected; count]);
}

#[test]
fn a_retained_message_is_set_replaced_and_deleted_on_any_node_whatever_their_clocks() {
    let mut nodes = Nodes::start(3);
    nodes[0].now.wall += 3_600_000;
    nodes[2].attach(DEVICE, attach("c"));
    nodes.exchange();
    nodes[2].subscribe(DEVICE, 1, "c", "t", Qos::AtLeastOnce);
    nodes.exchange();
    for (node, body, expected) in [
        (0, "a", "t=a"),
        (1, "b", "t=b"),
        (2, "", ""),
        (1, "c", "t=c"),
    ] {
        retain(&mut nodes, node, "t", body);
        assert_all_retain(&nodes, 3, expected);
    }
    assert_eq!(nodes[2].held_on("c.t"), "a b  c", "each once");
    nodes[0].attach(DEVICE, attach("late"));
    nodes.exchange();
    nodes[0].told(DEVICE);
    let told = nodes[0].subscribe_with(DEVICE, 1, "late", "t", Qos::AtLeastOnce, |open| {
        open.retained = true
    });
    assert_eq!(told[1..], ["1 c #0 packet 1 qos 1 stored"]);
}

#[test]
fn after_a_partition_the_last_write_wins_on_all_nodes() {
    let mut nodes = Nodes::start(3);
    for address in ["deleted", "replaced", "revived", "tied"] {
        retain(&mut nodes, 0, address, "old");
    }
    nodes.isolate(2);
    nodes.pass(10);
    retain(&mut nodes, 2, "deleted", "early");
    retain(&mut nodes, 0, "replaced", "early");
    retain(&mut nodes, 1, "revived", "");
    nodes.pass(10);
    retain(&mut nodes, 0, "deleted", "");
    retain(&mut nodes, 2, "replaced", "late");
    retain(&mut nodes, 2, "revived", "late");
    retain(&mut nodes, 0, "tied", "x");
    retain(&mut nodes, 2, "tied", "y");
    nodes.rejoin(2);
    assert_all_retain(&nodes, 3, "replaced=late revived=late tied=y");
}

#[test]
fn a_node_that_was_down_brings_back_no_deleted_or_expired_message_after_restarts_and_compaction() {
    let mut nodes = Nodes::with(2, |_, settings| settings.journal.file_size = 8 << 10);
    retain(&mut nodes, 1, "deleted", "old");
    retain(&mut nodes, 1, "expired", "old");
    nodes.restart(1);
    retain(&mut nodes, 0, "deleted", "");
    let mut brief = stamped(&nodes[0], "expired", "new");
    brief.expiration = brief.timestamp + 1_000;
    nodes[0].retain(CLIENT, brief);
    nodes.pass(60_000);
    let first = *nodes[0].files.keys().next().expect("a segment");
    for n in 0..1_000 {
        retain(&mut nodes, 0, "busy", &n.to_string());
    }
    assert!(!nodes[0].files.contains_key(&first));
    nodes.restart(0);
    nodes.rejoin(0);
    nodes.rejoin(1);
    assert_all_retain(&nodes, 2, "busy=999");
}

#[test]
fn many_retained_messages_reach_a_member_in_bounded_turns_and_a_bounded_queue() {
    let mut nodes = Nodes::start(2);
    (nodes[0].is_checked, nodes[1].is_checked) = (false, false);
    let messages = Vec::from_iter((0..1_500).map(|n| stamped(&nodes[0], &format!("t.{n}"), "a")));
    nodes.isolate(1);
    nodes[0].retain_all(CLIENT, messages.into_iter());
    while nodes[0].is_busy() {
        nodes[0].input(Input::Time);
    }
    nodes[0].pass(3_000);
    nodes[0].limit_work();
    let link = nodes[0].accept_dial(1, 50).expect("a dial");
    assert!(nodes[0].finish_work() > 100);
    assert_eq!(nodes[0].count(&link.queue()), 1_024);
    link.cut(&mut nodes[0]);
    assert_eq!(nodes[0].count(&link.queue()), 0);
    nodes.rejoin(1);
    assert_eq!(
        nodes[1].node.engine().state().retained.memory().messages,
        1_500
    );
}

#[test]
fn retained_messages_keep_to_the_address_filter_and_only_a_member_may_set_them() {
    let mut nodes = Nodes::with(2, |_, settings| {
        connection_of(settings).address = "shared".into();
    });
    retain(&mut nodes, 0, "shared.t", "a");
    retain(&mut nodes, 0, "local.t", "b");
    assert_eq!(retained(&nodes[1]), "shared.t=a");

    let mut settings = clustered(0, Settings::default());
    settings.engine.security_enabled = true;
    let mut broker = Broker::come_up(settings);
    broker.connect(CLIENT, "a");
    let forged = message("$.hind.internal.mqtt", "forged");
    broker.send(
        CLIENT,
        with_property(forged, "_HIND_RetainedAt", Value::Text("t")),
        None,
    );
    assert_eq!(retained(&broker), "");
}

#[test]
fn with_max_hops_0_the_nodes_share_neither_client_ids_nor_retained_messages() {
    let mut nodes = Nodes::with(2, |_, settings| connection_of(settings).max_hops = 0);
    for node in 0..2 {
        nodes[node].attach(DEVICE, attach("device"));
    }
    retain(&mut nodes, 0, "t", "a");
    assert!(taken_over(&mut nodes, 2).is_empty());
    assert_eq!(retained(&nodes[1]), "");
}

/// Connects the device with the retained will `offline`, and has it retain `online`.
fn come_online(broker: &mut Broker, delay_s: u32) {
    let timestamp = broker.now.wall;
    let status = |body| Message {
        timestamp,
        ..published_by("device", "status", body, Qos::AtLeastOnce)
    };
    let will = Will {
        message: status("offline"),
        routing: Some(Multicast),
        retain: true,
        delay_s,
    };
    let will = Some(Box::new(will));
    broker.attach(
        DEVICE,
        Attach {
            will,
            ..clean_start()
        },
    );
    broker.retain(DEVICE, status("online"));
}

#[test]
fn a_late_will_does_not_replace_what_its_client_has_retained_on_another_node() {
    let mut nodes = Nodes::start(3);
    come_online(&mut nodes[0], 0);
    nodes.pass(10);
    come_online(&mut nodes[1], 0);
    assert_eq!(taken_over(&mut nodes, 3), [0]);
    nodes.pass(10);
    nodes[0].lose(DEVICE);
    nodes.exchange();
    assert_all_retain(&nodes, 3, "status=online");

    nodes.isolate(1);
    nodes.pass(10);
    come_online(&mut nodes[2], 0);
    nodes.pass(10);
    nodes.restart(1);
    nodes.pass(10);
    assert_eq!(retained(&nodes[1]), "status=offline");
    nodes.rejoin(1);
    assert_all_retain(&nodes, 3, "status=online");

    nodes[2].lose(DEVICE);
    nodes.exchange();
    assert_all_retain(&nodes, 3, "status=offline");
}

#[test]
fn a_connection_to_another_node_cancels_a_will_within_its_delay() {
    for (is_lost_first, returns) in [(true, true), (false, true), (true, false)] {
        let mut nodes = Nodes::start(2);
        come_online(&mut nodes[0], 30);
        nodes.pass(10);
        if is_lost_first {
            nodes[0].lose(DEVICE);
        }
        if returns {
            nodes[1].attach(DEVICE, attach("device"));
            nodes.exchange();
        }
        if !is_lost_first {
            nodes[0].lose(DEVICE);
        }
        nodes.pass(30_000);
        nodes.restart(0);
        nodes.rejoin(0);
        let expected = if returns {
            "status=online"
        } else {
            "status=offline"
        };
        assert_all_retain(&nodes, 2, expected);
    }
}

/// Joins the shared subscription `group.t`.
pub(super) fn join_group(broker: &mut Broker, client_id: &str, durable: bool) {
    let mut session = Attach {
        clean: true,
        ..attach(client_id)
    };
    if !durable {
        session.expiry = SessionExpiry::AT_ONCE;
    }
    broker.attach(DEVICE, session);
    broker.subscribe_with(DEVICE, 1, client_id, "t", Qos::AtLeastOnce, |open| {
        open.subscription = Subscription::Named {
            queue: "group.t".into(),
            durable,
            shared: true,
        };
    });
}

/// Two nodes with a member each. The first node's has left `a` and `b` unacknowledged, and its session has ended.
fn after_first_member(durable: bool, balancing: MessageLoadBalancing) -> Nodes {
    let mut nodes = Nodes::with(2, |_, it| {
        connection_of(it).message_load_balancing = balancing
    });
    join_group(&mut nodes[0], "first", durable);
    nodes.send(0, "t", Multicast, "a b");
    join_group(&mut nodes[1], "second", durable);
    nodes.exchange();
    nodes[0].lose(DEVICE);
    if durable {
        nodes[0].attach(
            DEVICE + 1,
            Attach {
                clean: true,
                ..attach("first")
            },
        );
    }
    nodes
}

#[test]
fn a_shared_subscription_passes_its_backlog_to_another_node_after_its_last_local_member() {
    for (durable, balancing) in [
        (false, OnDemand),
        (true, OnDemand),
        (false, Strict),
        (true, Off),
    ] {
        let mut nodes = after_first_member(durable, balancing);
        nodes.send(0, "t", Multicast, "c");
        assert_eq!(nodes.held_on("group.t"), ["", "a b c"], "{durable}");
        nodes.pass(2_000);
        assert_eq!(nodes[0].queue_len("group.t"), None, "{durable}");
    }
}

#[test]
fn a_draining_subscription_stays_for_a_new_member_and_ends_with_the_last_one_anywhere() {
    let mut nodes = after_first_member(false, OnDemand);
    nodes.exchange();
    join_group(&mut nodes[0], "third", false);
    nodes.pass(2_000);
    assert_eq!(nodes[0].queue_len("group.t"), Some(0));
    for node in 0..2 {
        nodes[node].lose(DEVICE);
    }
    for _ in 0..3 {
        nodes.pass(2_000);
    }
    assert_eq!([0, 1].map(|it| nodes[it].queue_len("group.t")), [None; 2]);
}

#[test]
fn a_draining_subscription_passes_a_message_group_to_one_node() {
    let mut nodes = Nodes::start(3);
    join_group(&mut nodes[0], "first", false);
    for body in ["a", "b", "c"] {
        let grouped = with_property(message("t", body), GROUP_ID, Value::Text("g"));
        nodes[0].send(CLIENT, grouped, Some(Multicast));
    }
    join_group(&mut nodes[1], "second", false);
    join_group(&mut nodes[2], "third", false);
    nodes.exchange();
    nodes[0].lose(DEVICE);
    nodes.exchange();
    assert_eq!(nodes.held_on("group.t"), ["", "a b c", ""]);
}

#[test]
fn a_forward_that_arrives_after_draining_reaches_the_remaining_members() {
    for (rejoins, expected) in [(false, ["", "a b"]), (true, ["a b", ""])] {
        let mut nodes = Nodes::start(2);
        join_group(&mut nodes[0], "first", false);
        nodes[0].add_queue(CLIENT, durable_queue("t", "other", Multicast));
        nodes.exchange();
        nodes.stall(Some(0));
        nodes.send(1, "t", Multicast, "a b");
        join_group(&mut nodes[1], "second", false);
        nodes.exchange();
        nodes[0].lose(DEVICE);
        nodes.pass(2_000);
        assert_eq!(nodes[0].queue_len("group.t"), None);
        if rejoins {
            join_group(&mut nodes[0], "third", false);
        }
        nodes.stall(None);
        nodes.exchange();
        assert_eq!(nodes.held_on("group.t"), expected);
        assert_eq!(nodes.held_on("other"), ["a b", ""]);
    }
}

#[test]
fn a_forward_to_a_drained_queue_is_passed_on_after_compaction_and_a_restart() {
    for durable in [true, false] {
        let mut nodes = Nodes::with(2, |_, settings| settings.journal.file_size = 8 << 10);
        join_group(&mut nodes[0], "first", durable);
        nodes.exchange();
        nodes.stall(Some(0));
        nodes.send(1, "t", Multicast, "a b");
        join_group(&mut nodes[1], "second", true);
        nodes.exchange();
        nodes[0].lose(DEVICE);
        let clean = Attach {
            clean: true,
            ..attach("first")
        };
        nodes[0].attach(DEVICE, clean);
        nodes.pass(2_000);
        assert_eq!(nodes[0].queue_len("group.t"), None);
        let newest = *nodes[0].files.keys().last().expect("a segment");
        for n in 0..1_000 {
            retain(&mut nodes, 0, "busy", &n.to_string());
        }
        assert!(!nodes[0].files.contains_key(&newest));
        nodes.restart(0);
        nodes.stall(None);
        nodes.rejoin(0);
        assert_eq!(nodes.held_on("group.t"), ["", "a b"], "durable: {durable}");
    }
}

/// Connects the device to a node, where it gets a QoS 2 message and sends no PUBREC. Returns the packet id.
fn receive_once(nodes: &mut Nodes, node: usize) -> u16 {
    nodes[node].attach(DEVICE, attach("device"));
    nodes.pass(1_000);
    nodes[node].subscribe(DEVICE, 1, "device", "t", Qos::ExactlyOnce);
    nodes[node].publish(CLIENT, published("t", "x", Qos::ExactlyOnce));
    let sessions = &nodes[node].node.engine().state().client_sessions;
    let session = sessions.of_client("device").expect("a session");
    session.packets.all_sent()[0].0.0
}

/// Two nodes that have given up waiting for each other.
pub(super) fn separated() -> Nodes {
    let mut nodes = Nodes::start(2);
    nodes.isolate(1);
    nodes.pass(11_000);
    nodes
}

#[test]
fn two_sessions_of_a_client_use_different_packet_ids_and_their_merge_releases_those_that_leave() {
    for is_received in [false, true] {
        let mut nodes = separated();
        let first = receive_once(&mut nodes, 0);
        if is_received {
            nodes[0].pubrec(DEVICE, first);
        }
        nodes[0].lose(DEVICE);
        assert_ne!(receive_once(&mut nodes, 1), first);
        nodes.rejoin(1);
        nodes.pass(1_000);
        assert_eq!(taken_over(&mut nodes, 2), [1]);
        nodes.restart(1);
        assert_eq!(
            nodes[1].attach(DEVICE, attach("device")),
            [format!("attached 0 present [t] [{first}]")]
        );
    }
}

#[test]
fn a_merge_frees_the_packet_ids_that_the_client_may_have_released_at_the_other_node() {
    let mut nodes = separated();
    nodes[0].add_queue(CLIENT, durable_queue("t", "all", Multicast));
    let publish = |broker: &mut Broker, packet, body| {
        broker.publish_once(DEVICE, packet, published("t", body, Qos::ExactlyOnce));
    };
    for node in 0..2 {
        nodes[node].attach(DEVICE, attach("device"));
        nodes.pass(1_000);
        match node {
            0 => publish(&mut nodes[0], 7, "a"),
            _ => drop(nodes[1].pubrel(DEVICE, 7)),
        }
        nodes[node].lose(DEVICE);
    }
    nodes.pass(1_000);
    nodes[0].attach(DEVICE, attach("device"));
    publish(&mut nodes[0], 8, "b");
    nodes.rejoin(1);
    nodes.pass(1_000);
    publish(&mut nodes[0], 8, "b");
    publish(&mut nodes[0], 7, "c");
    assert_eq!(nodes[0].held_on("all"), "a b c");
}
