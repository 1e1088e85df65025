// SPDX-License-Identifier: Apache-2.0
//! Messages without a local consumer move to nodes that have one (`redistribution-delay`).

use std::time::Duration;

use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::ha::cluster::MessageLoadBalancing::{self, *};
use hind_model::message::Qos;
use hind_model::message::properties::{
    DUPLICATE_ID, GROUP_ID, LAST_VALUE, SCHEDULED_DELIVERY, Value,
};

use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::client::{attach, published};
use crate::harness::management::{Ask, request};
use crate::harness::paging::{bodies, small};
use crate::large_message::bodies::{body, delivered, download, send_large};

fn nodes_with(
    count: usize,
    delay_ms: u64,
    balancing: MessageLoadBalancing,
    overrides: &AddressSettingsOverrides,
) -> Nodes {
    Nodes::with(count, |_, settings| {
        connection_of(settings).message_load_balancing = balancing;
        let overrides = AddressSettingsOverrides {
            redistribution_delay: Some(Some(Duration::from_millis(delay_ms))),
            ..overrides.clone()
        };
        set_for_all(settings, overrides);
    })
}

fn nodes(count: usize, delay_ms: u64) -> Nodes {
    nodes_with(count, delay_ms, OnDemand, &Default::default())
}

fn consume(nodes: &mut Nodes, node: usize, consumer: u64, selector: &str) {
    nodes[node].consume_with(CLIENT, consumer, "q", Some(Anycast), |open| {
        open.selector = selector.to_owned();
    });
    nodes.exchange();
}

/// Sends `m0`, `m1` and so on to node 0, with the property `n`.
fn send_numbered(nodes: &mut Nodes, numbers: std::ops::Range<i32>) {
    for n in numbers {
        let sent = with_property(message("q", &format!("m{n}")), "n", Value::Int(n));
        nodes[0].send(CLIENT, sent, Some(Anycast));
    }
}

#[test]
fn messages_follow_a_late_consumer_after_the_delay_if_the_load_balancing_allows_it() {
    for (balancing, moves) in [
        (OnDemand, true),
        (OffWithRedistribution, true),
        (Strict, false),
        (Off, false),
    ] {
        let mut nodes = nodes_with(2, 1_000, balancing, &Default::default());
        nodes.send(0, "q", Anycast, "a b c");
        consume(&mut nodes, 1, 1, "");
        nodes.pass(999);
        assert_eq!(nodes.held_on("q"), ["a b c", ""], "{balancing:?}");
        nodes.pass(1);
        let expected = if moves { ["", "a b c"] } else { ["a b c", ""] };
        assert_eq!(nodes.held_on("q"), expected, "{balancing:?}");
    }
}

#[test]
fn without_a_delay_nothing_moves_until_management_sets_one() {
    let mut nodes = Nodes::start(2);
    nodes.send(0, "q", Anycast, "a");
    consume(&mut nodes, 1, 1, "");
    nodes.pass(60_000);
    assert_eq!(nodes.held_on("q"), ["a", ""]);
    nodes[0].consume(CLIENT, 9, "replies", Some(Anycast));
    let with = r#"["q","{\"redistributionDelay\":0}"]"#;
    let change = request("broker", &Ask::Operation("addAddressSettings", with));
    nodes[0].send(CLIENT, change, None);
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["", "a"]);
}

#[test]
fn a_local_consumer_that_returns_within_the_delay_keeps_the_messages() {
    let mut nodes = nodes(2, 1_000);
    consume(&mut nodes, 0, 1, "");
    nodes.send(0, "q", Anycast, "a b");
    consume(&mut nodes, 1, 1, "");
    for consumer in 1..4 {
        nodes[0].close_own_consumer(consumer);
        nodes.pass(600);
        consume(&mut nodes, 0, consumer + 1, "");
    }
    nodes.pass(5_000);
    assert_eq!(nodes.held_on("q"), ["a b", ""]);
    nodes[0].close_own_consumer(4);
    nodes.pass(1_000);
    assert_eq!(nodes.held_on("q"), ["", "a b"]);
}

#[test]
fn each_message_moves_only_to_a_selector_that_takes_it_and_not_from_one() {
    let mut nodes = nodes(3, 0);
    send_numbered(&mut nodes, 0..6);
    consume(&mut nodes, 0, 1, "n < 2");
    consume(&mut nodes, 1, 1, "n = 1 OR n = 3");
    consume(&mut nodes, 2, 1, "n = 4");
    assert_eq!(nodes.held_on("q"), ["m0 m1 m2 m5", "m3", "m4"]);
    consume(&mut nodes, 2, 2, "n = 2");
    nodes[0].close_own_consumer(1);
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["m0 m5", "m3 m1", "m4 m2"]);
}

#[test]
fn paged_messages_move_in_order_past_those_that_stay_and_each_page_is_searched_once() {
    let mut nodes = nodes_with(2, 0, OnDemand, &small());
    send_numbered(&mut nodes, 0..200);
    let pages = nodes[0].pages_left();
    consume(&mut nodes, 1, 1, "n >= 190");
    assert_eq!(nodes[1].drain(CLIENT, 1), bodies(190..200));
    assert!(nodes[0].reads.len() <= pages + 3, "{:?}", nodes[0].reads);
    assert!(nodes[0].queue_len("q") < Some(12));
    consume(&mut nodes, 1, 2, "");
    assert_eq!(nodes[1].drain(CLIENT, 2), bodies(0..190));
    assert_eq!((nodes[0].count("q"), nodes[0].pages_left()), (0, 0));
}

#[test]
fn groups_scheduled_messages_and_paused_queues_stay() {
    let mut nodes = nodes(2, 0);
    let due = i64::try_from(nodes[0].now.wall).expect("small") + 500;
    for (body, name, value) in [
        ("grouped", GROUP_ID, Value::Text("g")),
        ("later", SCHEDULED_DELIVERY, Value::Long(due)),
        ("plain", "n", Value::Int(0)),
    ] {
        let sent = with_property(message("q", body), name, value);
        nodes[0].send(CLIENT, sent, Some(Anycast));
    }
    let queue = nodes[0].queue_id("q");
    nodes[0].operate(|engine, turn| engine.pause_queue(queue, false, turn));
    consume(&mut nodes, 1, 1, "");
    assert_eq!(nodes.held_on("q"), ["grouped later plain", ""]);
    nodes[0].operate(|engine, turn| engine.resume_queue(queue, turn));
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["grouped later", "plain"]);
    nodes.pass(500);
    assert_eq!(nodes.held_on("q"), ["grouped", "plain later"]);
}

#[test]
fn a_message_with_a_duplicate_id_survives_its_return_to_the_first_node() {
    let mut nodes = nodes(2, 0);
    let sent = with_property(message("q", "a"), DUPLICATE_ID, Value::Text("once"));
    nodes[0].send(CLIENT, sent, Some(Anycast));
    for (consumer, node) in (1..).zip([1, 0, 1, 0]) {
        consume(&mut nodes, node, consumer, "");
        assert_eq!(nodes[node].held_on("q"), "a");
        nodes[node].close_own_consumer(consumer);
        nodes.exchange();
    }
    assert_eq!(nodes.held_on("q"), ["a", ""]);
}

#[test]
fn a_crash_before_the_move_is_stored_neither_loses_nor_repeats_a_message() {
    let mut nodes = nodes(2, 1_000);
    nodes.send(0, "q", Anycast, "a b");
    consume(&mut nodes, 1, 1, "");
    nodes[0].hold_disk = true;
    nodes.pass(1_000);
    assert_eq!(nodes.held_on("q"), ["", ""], "moved, and not yet forwarded");
    nodes.restart(0);
    assert_eq!(nodes.held_on("q"), ["a b", ""]);
    nodes.rejoin(0);
    nodes.pass(1_000);
    assert_eq!(nodes.held_on("q"), ["", "a b"]);
}

#[test]
fn a_backlog_moves_in_bounded_turns_and_waits_for_the_link() {
    let mut nodes = nodes(2, 1_000);
    (nodes[0].is_checked, nodes[1].is_checked) = (false, false);
    send_numbered(&mut nodes, 0..2_500);
    consume(&mut nodes, 1, 1, "");
    nodes[0].limit_work();
    nodes[0].now.monotonic = nodes[0].now.monotonic.after(Duration::from_secs(1));
    nodes[0].bounded(Input::Time);
    nodes[0].finish_work();
    let waiting = nodes[0].count(&nodes.queue_for(1));
    assert_eq!((waiting, nodes[0].count("q")), (2_048, 452));
    nodes.exchange();
    assert_eq!(nodes[1].held_on("q"), bodies(0..2_500).join(" "));
}

#[test]
fn a_large_message_that_is_not_durable_keeps_its_body_too() {
    let mut nodes = nodes(2, 1_000);
    let mut sent = message("q", "");
    sent.durable = false;
    send_large(&mut nodes[0], sent, Some(Anycast));
    consume(&mut nodes, 1, 1, "");
    nodes[0].pass(1_000);
    nodes.isolate(1);
    assert_eq!(nodes[0].count("q"), 0);
    let queue = nodes.queue_for(1);
    nodes[0].follow_queue(50, &queue);
    let delivery = delivered(&mut nodes[0], 50);
    let bytes = download(&mut nodes[0], 50, 1, &delivery);
    assert!(bytes == body(bytes.len()) && !bytes.is_empty());
}

#[test]
fn a_large_message_keeps_its_body_on_the_store_and_forward_queue() {
    let mut nodes = nodes(2, 1_000);
    send_large(&mut nodes[0], message("q", ""), Some(Anycast));
    consume(&mut nodes, 1, 1, "");
    nodes[0].pass(1_000);
    nodes.restart(0);
    assert_eq!(nodes[0].count("q"), 0);
    let queue = nodes.queue_for(1);
    nodes[0].follow_queue(50, &queue);
    let delivery = delivered(&mut nodes[0], 50);
    let bytes = download(&mut nodes[0], 50, 1, &delivery);
    assert!(bytes == body(bytes.len()) && !bytes.is_empty());
}

#[test]
fn where_mqtt_sessions_do_not_move_a_new_subscription_gets_what_waited() {
    let mut nodes = Nodes::with(2, |_, settings| {
        connection_of(settings).use_duplicate_detection = false;
        let overrides = AddressSettingsOverrides {
            redistribution_delay: Some(Some(Duration::ZERO)),
            ..Default::default()
        };
        set_for_all(settings, overrides);
    });
    nodes[0].attach(2, attach("c"));
    nodes[0].subscribe(2, 1, "c", "news.#", Qos::AtLeastOnce);
    nodes[0].publish(
        CLIENT,
        published("news.a", "unacknowledged", Qos::AtLeastOnce),
    );
    nodes[0].lose(2);
    nodes.send(1, "news.b", Multicast, "waiting");
    nodes[1].attach(2, attach("c"));
    nodes[1].subscribe(2, 1, "c", "news.#", Qos::AtLeastOnce);
    nodes.send(0, "news.c", Multicast, "new");
    assert_eq!(
        nodes.held_on("c.news.#"),
        ["", "unacknowledged waiting new"]
    );
}

#[test]
fn a_consumer_that_polls_for_less_than_the_delay_gets_the_messages_next_time() {
    let mut nodes = nodes(2, 1_000);
    nodes.send(0, "q", Anycast, "a b");
    consume(&mut nodes, 1, 1, "");
    nodes.pass(100);
    nodes[1].close_own_consumer(1);
    nodes.exchange();
    nodes.pass(60_000);
    assert_eq!(nodes.held_on("q"), ["a b", ""]);
    consume(&mut nodes, 1, 2, "");
    assert_eq!(nodes.held_on("q"), ["", "a b"]);
}

#[test]
fn a_remote_consumer_that_comes_and_goes_causes_no_new_search_and_misses_nothing() {
    let mut nodes = nodes_with(2, 0, OnDemand, &small());
    send_numbered(&mut nodes, 0..200);
    let mut reads = Vec::new();
    for consumer in 1..4 {
        consume(&mut nodes, 1, consumer, "n >= 200");
        nodes[1].close_own_consumer(consumer);
        nodes.exchange();
        reads.push(nodes[0].reads.len());
    }
    assert_eq!(reads, [reads[0]; 3]);
    send_numbered(&mut nodes, 200..202);
    consume(&mut nodes, 1, 4, "n >= 200");
    assert_eq!(nodes[1].drain(CLIENT, 4), bodies(200..202));
}

#[test]
fn a_node_that_takes_nothing_holds_up_the_others_only_briefly() {
    let mut nodes = nodes(3, 1_000);
    (0..3).for_each(|node| nodes[node].is_checked = false);
    send_numbered(&mut nodes, 0..2_101);
    consume(&mut nodes, 1, 1, "n < 2100");
    consume(&mut nodes, 2, 1, "n = 2100");
    nodes.stall(Some(1));
    nodes.pass(1_000);
    assert_eq!((nodes[0].count("q"), nodes[2].count("q")), (53, 0));
    nodes.pass(5_000);
    assert_eq!((nodes[0].count("q"), nodes[2].count("q")), (52, 1));
    nodes.stall(None);
    nodes.exchange();
    assert_eq!(nodes[1].held_on("q"), bodies(0..2_100).join(" "));
}

#[test]
fn a_message_does_not_bounce_between_nodes_with_more_selectors_than_they_tell_each_other() {
    let mut nodes = nodes(2, 0);
    for node in 0..2 {
        nodes[node].is_checked = false;
        for n in 1..=1_025 {
            nodes[node].consume_with(CLIENT, n, "q", Some(Anycast), |open| {
                open.selector = format!("n = {n}");
            });
        }
    }
    nodes.send(0, "q", Anycast, "unwanted");
    assert_eq!(nodes.held_on("q").concat(), "unwanted");
}

#[test]
fn of_a_last_value_queue_only_the_last_values_move() {
    let overrides = AddressSettingsOverrides {
        default_last_value_queue: Some(true),
        ..Default::default()
    };
    let mut nodes = nodes_with(2, 0, OnDemand, &overrides);
    for (key, body) in [("x", "old"), ("y", "other"), ("x", "new")] {
        let sent = with_property(message("q", body), LAST_VALUE, Value::Text(key));
        nodes[0].send(CLIENT, sent, Some(Anycast));
    }
    consume(&mut nodes, 1, 1, "");
    assert_eq!(nodes.held_on("q"), ["", "other new"]);
}

fn send_once(nodes: &mut Nodes, node: usize, address: &str) {
    let sent = with_property(message(address, "a"), DUPLICATE_ID, Value::Text("once"));
    nodes[node].send(
        CLIENT,
        sent,
        Some(if address == "q" { Anycast } else { Multicast }),
    );
    nodes.exchange();
}

#[test]
fn a_send_that_is_repeated_on_other_nodes_reaches_each_queue_once() {
    let mut nodes = nodes(3, 0);
    for (node, name) in [(0, "first"), (1, "second")] {
        nodes[node].add_queue(CLIENT, durable_queue("news", name, Multicast));
    }
    consume(&mut nodes, 1, 1, "");
    for node in [0, 2, 1] {
        send_once(&mut nodes, node, "news");
        send_once(&mut nodes, node, "q");
        nodes.restart(0);
        nodes.rejoin(0);
    }
    assert_eq!(
        ["first", "second", "q"].map(|it| nodes.held_on(it).concat()),
        ["a"; 3]
    );
}

#[test]
fn of_two_copies_of_a_send_that_redistribution_brings_together_one_stays() {
    let mut nodes = nodes(2, 0);
    for node in 0..2 {
        send_once(&mut nodes, node, "q");
    }
    assert_eq!(nodes.held_on("q"), ["a", "a"]);
    for (consumer, node) in (1..).zip([1, 0, 1]) {
        consume(&mut nodes, node, consumer, "");
        assert_eq!([node, 1 - node].map(|it| nodes[it].held_on("q")), ["a", ""]);
        nodes[node].close_own_consumer(consumer);
        nodes.exchange();
    }
}
