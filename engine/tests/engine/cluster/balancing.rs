// SPDX-License-Identifier: Apache-2.0
//! Which node's queue gets a message.

use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::advisory::AdvisoryCommand;
use hind_model::command::*;
use hind_model::event::{Answer, Event};
use hind_model::ha::cluster::MessageLoadBalancing::{self, Off, OffWithRedistribution, Strict};
use hind_model::id::TransactionId;
use hind_model::message::{Qos, Value};

use super::nodes::*;
use crate::harness::broker::*;
use crate::harness::client::{attach, published, will};
use crate::harness::management::{Ask, request};
use crate::routing::diverts::divert;

/// Three nodes that all have the anycast queue `q`.
fn with_queues(balancing: MessageLoadBalancing) -> Nodes {
    let mut nodes = Nodes::with(3, |_, it| {
        connection_of(it).message_load_balancing = balancing
    });
    (0..3).for_each(|node| nodes[node].add_queue(CLIENT, durable_queue("q", "q", Anycast)));
    nodes
}

fn without_auto_creation(count: usize) -> Nodes {
    Nodes::with(count, |node, settings| {
        let overrides = AddressSettingsOverrides {
            auto_create_addresses: Some(node != 0),
            auto_create_queues: Some(node != 0),
            ..AddressSettingsOverrides::default()
        };
        set_for_all(settings, overrides);
    })
}

#[test]
fn on_demand_takes_turns_among_the_queues_with_consumers_and_else_keeps_the_message() {
    let mut nodes = with_queues(MessageLoadBalancing::OnDemand);
    nodes.send(0, "q", Anycast, "a b");
    nodes[1].consume(CLIENT, 1, "q", None);
    nodes[2].consume(CLIENT, 1, "q", None);
    nodes.send(0, "q", Anycast, "c d e f");
    nodes[0].consume(CLIENT, 1, "q", None);
    nodes[2].close_own_consumer(1);
    nodes.send(0, "q", Anycast, "g h");
    assert_eq!(nodes.held_on("q"), ["a b g", "c e h", "d f"]);
}

#[test]
fn on_demand_follows_the_selectors_of_consumers_and_the_filters_of_queues() {
    let mut nodes = with_queues(MessageLoadBalancing::OnDemand);
    nodes[1].consume_with(CLIENT, 1, "q", None, |it| it.selector = "n = 1".to_owned());
    let filtered = CreateQueue {
        filter: "n = 2".to_owned(),
        ..durable_queue("q", "twos", Anycast)
    };
    nodes[2].add_queue(CLIENT, filtered);
    nodes[2].consume(CLIENT, 1, "q::twos", None);
    nodes.exchange();
    for n in 1..=3 {
        let sent = with_property(message("q", &n.to_string()), "n", Value::Int(n));
        nodes[0].send(CLIENT, sent, Some(Anycast));
    }
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["3", "1", ""]);
    assert_eq!(nodes[2].held_on("twos"), "2");
}

#[test]
fn strict_takes_turns_among_all_queues_whose_node_is_connected() {
    let mut nodes = with_queues(Strict);
    nodes.send(0, "q", Anycast, "a b c");
    nodes.isolate(1);
    nodes.send(0, "q", Anycast, "d e f g");
    assert_eq!(nodes.held_on("q"), ["a d f", "b", "c e g"]);
}

#[test]
fn without_load_balancing_only_subscriptions_get_messages_from_other_nodes() {
    for balancing in [Off, OffWithRedistribution] {
        let mut nodes = with_queues(balancing);
        nodes[1].consume(CLIENT, 1, "q", None);
        nodes[1].add_queue(CLIENT, durable_queue("news", "daily", Multicast));
        nodes.send(0, "q", Anycast, "a b");
        nodes.send(0, "news", Multicast, "c");
        assert_eq!(nodes.held_on("q"), ["a b", "", ""]);
        assert_eq!(nodes[1].held_on("daily"), "c");
    }
}

#[test]
fn a_shared_subscription_is_balanced_in_the_way_of_each_setting() {
    for (balancing, expected) in [
        (MessageLoadBalancing::OnDemand, ["", "a b c", ""]),
        (OffWithRedistribution, ["", "a b c", ""]),
        (Strict, ["a", "b", "c"]),
        (Off, ["a b c", "", ""]),
    ] {
        let mut nodes = with_queues(balancing);
        for node in 0..3 {
            nodes[node].add_queue(CLIENT, durable_queue("news", "shared", Multicast));
        }
        nodes[1].consume(CLIENT, 1, "news::shared", None);
        nodes.send(0, "news", Multicast, "a b c");
        assert_eq!(nodes.held_on("shared"), expected, "{balancing:?}");
    }
}

#[test]
fn a_will_reaches_a_subscription_on_another_node() {
    let mut nodes = Nodes::start(2);
    nodes[1].add_queue(CLIENT, durable_queue("wills.#", "watcher", Multicast));
    let mut phone = attach("phone");
    phone.will = will("wills.phone", 0);
    nodes[0].attach(2, phone);
    nodes.exchange();
    nodes[0].lose(2);
    nodes.exchange();
    assert_eq!(nodes[1].held_on("watcher"), "gone");
}

/// Calls an operation of a queue on the first node.
fn operate(nodes: &mut Nodes, queue: &str, operation: &str, parameters: &str) {
    nodes.exchange();
    let call = request(
        &format!("queue.{queue}"),
        &Ask::Operation(operation, parameters),
    );
    nodes[0].send(CLIENT, call, None);
    nodes.exchange();
}

/// Two nodes with the dead-letter address `dead`, and an operator on the first, whose queue `q` has the message `a`.
fn with_operator() -> Nodes {
    let mut nodes = Nodes::with(2, |_, settings| {
        let overrides = AddressSettingsOverrides {
            dead_letter_address: Some(Some("dead".to_owned())),
            ..AddressSettingsOverrides::default()
        };
        set_for_all(settings, overrides);
    });
    nodes[0].consume(CLIENT, 1, "replies", Some(Anycast));
    nodes.send(0, "q", Anycast, "a");
    nodes
}

#[test]
fn an_operator_sends_a_message_to_a_dead_letter_queue_that_only_another_node_has() {
    let mut nodes = with_operator();
    nodes[1].add_queue(CLIENT, durable_queue("dead", "dead", Anycast));
    operate(
        &mut nodes,
        "q",
        "sendMessagesToDeadLetterAddress",
        r#"[""]"#,
    );
    assert_eq!(nodes.held_on("dead"), ["", "a"]);
}

#[test]
fn a_moved_message_stays_on_its_node_and_a_retried_one_goes_to_a_consumer() {
    let mut nodes = with_operator();
    nodes[0].add_queue(CLIENT, durable_queue("parked", "parked", Anycast));
    nodes[1].consume(CLIENT, 1, "parked", Some(Anycast));
    nodes[1].consume(CLIENT, 2, "q", Some(Anycast));
    operate(&mut nodes, "q", "moveMessages", r#"["","parked"]"#);
    assert_eq!(nodes.held_on("parked"), ["a", ""]);
    operate(&mut nodes, "parked", "retryMessages", "[]");
    assert_eq!(nodes.held_on("q"), ["", "a"]);
}

#[test]
fn a_retry_for_a_subscription_that_is_named_like_its_address_reaches_no_other_queue() {
    for (node, address) in [(0, "news"), (1, "news"), (0, "news.#"), (1, "news.#")] {
        let mut nodes = with_operator();
        nodes[0].add_queue(CLIENT, durable_queue("news", "news", Multicast));
        nodes[0].add_queue(CLIENT, durable_queue("parked", "parked", Anycast));
        nodes[node].add_queue(CLIENT, durable_queue(address, "other", Multicast));
        nodes.send(0, "news", Multicast, "b");
        operate(&mut nodes, "news", "moveMessages", r#"["","parked"]"#);
        assert_eq!(nodes[0].held_on("parked"), "b");
        operate(&mut nodes, "parked", "retryMessages", "[]");
        assert_eq!(nodes[0].held_on("news"), "b");
        assert_eq!(nodes[node].held_on("other"), "b", "{address} on {node}");
    }
}

#[test]
fn the_messages_for_a_forgotten_node_leave_no_subscription_that_collects_further_ones() {
    for (address, is_enabled, filter, holder) in [
        ("news", false, "", "daily"),
        ("news", true, "n = 1", "daily"),
        ("sports", true, "", "daily.news"),
    ] {
        let mut nodes = with_operator();
        let mut local = durable_queue(address, "daily", Multicast);
        (local.options.enabled, local.filter) = (Some(is_enabled), filter.to_owned());
        nodes[0].add_queue(CLIENT, local);
        nodes[1].add_queue(CLIENT, durable_queue("news", "daily", Multicast));
        nodes.exchange();
        nodes.isolate(1);
        nodes.send(0, "news", Multicast, "b");
        let gone = format!(r#"["{}"]"#, nodes[1].cluster_node_id());
        nodes[0].send(
            CLIENT,
            request("broker", &Ask::Operation("forgetNode", &gone)),
            None,
        );
        nodes.pass(1_000);
        nodes.send(0, "news", Multicast, "c");
        assert_eq!(nodes[0].held_on(holder), "b");
    }
}

/// Three nodes, of which the first two have forgotten the last while each held a message for its subscription.
fn with_stand_ins() -> Nodes {
    let mut nodes = Nodes::start(3);
    nodes[2].add_queue(CLIENT, durable_queue("news", "daily", Multicast));
    nodes.exchange();
    nodes.isolate(2);
    nodes.send(0, "news", Multicast, "a");
    nodes.send(1, "news", Multicast, "a");
    let gone = format!(r#"["{}"]"#, nodes[2].cluster_node_id());
    for node in 0..2 {
        let forget = request("broker", &Ask::Operation("forgetNode", &gone));
        nodes[node].send(CLIENT, forget, None);
        nodes[node].pass(100);
    }
    nodes.pass(3_000);
    nodes.pass(3_000);
    assert_eq!(nodes.held_on("daily"), ["a", "a", ""]);
    nodes
}

fn return_forgotten(nodes: &mut Nodes, restarts: bool) {
    if restarts {
        nodes.restart(0);
    }
    (0..3).for_each(|it| nodes.rejoin(it));
    nodes.send(0, "news", Multicast, "b");
    nodes.pass(3_000);
}

#[test]
fn stand_ins_give_their_messages_to_the_subscription_of_a_forgotten_node_that_returns() {
    for restarts in [false, true] {
        let mut nodes = with_stand_ins();
        return_forgotten(&mut nodes, restarts);
        assert_eq!(nodes[2].held_on("daily"), "a a b");
        assert_eq!([0, 1].map(|it| nodes[it].queue_len("daily")), [None; 2]);
    }
}

#[test]
fn a_stand_in_that_its_subscriber_has_opened_stays_when_the_forgotten_node_returns() {
    for restarts in [false, true] {
        let mut nodes = with_stand_ins();
        nodes[0].consume(CLIENT, 1, "news::daily", None);
        nodes[0].close_own_consumer(1);
        nodes.pass(3_000);
        return_forgotten(&mut nodes, restarts);
        assert_eq!(nodes[0].held_on("daily"), "a a b");
        assert_eq!(
            [1, 2].map(|it| nodes[it].queue_len("daily")),
            [None, Some(0)]
        );
    }
}

#[test]
fn an_address_names_the_queues_of_other_nodes() {
    let mut nodes = with_operator();
    nodes[1].add_queue(CLIENT, durable_queue("q", "far", Anycast));
    nodes.exchange();
    let far = format!("far{}", nodes[1].cluster_node_id());
    let (remote, all) = (format!(r#"[["{far}"]]"#), format!(r#"[["q","{far}"]]"#));
    assert_eq!(nodes[0].attribute("address.q", "RemoteQueueNames"), remote);
    assert_eq!(nodes[0].attribute("address.q", "QueueNames"), r#"[["q"]]"#);
    for name in ["AllQueueNames", "BindingNames"] {
        assert_eq!(nodes[0].attribute("address.q", name), all);
    }
}

#[test]
fn each_subscription_gets_a_message_once_and_each_node_one_copy_for_all_its_subscriptions() {
    let mut nodes = Nodes::start(3);
    for node in 0..3 {
        nodes[node].add_queue(CLIENT, durable_queue("news.a", "shared", Multicast));
    }
    nodes[1].consume(CLIENT, 1, "news.a::shared", None);
    nodes[2].consume(CLIENT, 1, "news.a::shared", None);
    nodes[0].add_queue(CLIENT, durable_queue("news.a", "here", Multicast));
    nodes[1].add_queue(CLIENT, durable_queue("news.a", "there", Multicast));
    nodes[1].add_queue(CLIENT, durable_queue("news.#", "all", Multicast));
    nodes[1].add_queue(CLIENT, durable_queue("news.a", "news.a", Anycast));
    nodes.send(0, "news.a", Multicast, "a b");
    nodes.send(2, "news.b", Multicast, "c");
    assert_eq!(nodes.held_on("shared"), ["", "a", "b"]);
    assert_eq!(nodes[0].held_on("here"), "a b");
    let on_second = ["there", "all", "news.a"].map(|it| nodes[1].held_on(it));
    assert_eq!(on_second, ["a b", "a b c", ""]);
    assert_eq!(nodes[0].counters(&nodes.queue_for(1)).added, 2);
}

#[test]
fn a_disabled_subscription_gets_no_message_from_another_node() {
    let mut nodes = Nodes::start(2);
    let mut disabled = durable_queue("news", "daily", Multicast);
    disabled.options.enabled = Some(false);
    nodes[1].add_queue(CLIENT, disabled);
    nodes.send(0, "news", Multicast, "a");
    assert_eq!(nodes[1].queue_len("daily"), Some(0));
}

#[test]
fn a_message_for_an_fqqn_is_balanced_only_among_queues_of_that_name() {
    let mut nodes = Nodes::start(2);
    for node in 0..2 {
        for name in ["one", "two"] {
            nodes[node].add_queue(CLIENT, durable_queue("q", name, Anycast));
        }
    }
    nodes[1].consume(CLIENT, 1, "q::two", None);
    nodes.send(0, "q::one", Anycast, "a");
    nodes.send(0, "q::two", Anycast, "b");
    assert_eq!(nodes.held_on("one"), ["a", ""]);
    assert_eq!(nodes.held_on("two"), ["", "b"]);
}

#[test]
fn each_cluster_connection_balances_only_its_addresses_in_its_own_way() {
    let mut nodes = Nodes::with(2, |_, settings| {
        connection_of(settings).address = "demand".to_owned();
        let mut strict = connection_of(settings).clone();
        (strict.name, strict.address) = ("c.2".to_owned(), "strict".to_owned());
        strict.message_load_balancing = Strict;
        settings.cluster.connections.push(strict);
    });
    nodes[1].consume(CLIENT, 1, "demand", Some(Anycast));
    nodes[1].add_queue(CLIENT, durable_queue("strict", "strict", Anycast));
    nodes[1].consume(CLIENT, 2, "private", Some(Anycast));
    let held = ["demand", "strict", "private"].map(|name| {
        nodes.send(0, name, Anycast, "a b");
        nodes.held_on(name).join("|")
    });
    assert_eq!(held, ["|a b", "a|b", "a b|"]);
}

#[test]
fn queues_of_other_nodes_take_messages_for_an_address_that_may_not_be_created_here() {
    let mut nodes = without_auto_creation(2);
    nodes[1].add_queue(CLIENT, durable_queue("q", "q", Anycast));
    nodes[1].attach(2, attach("phone"));
    nodes.exchange();
    nodes[1].subscribe(2, 1, "phone", "sensors.#", Qos::AtLeastOnce);
    nodes.send(0, "q", Anycast, "a");
    nodes[0].publish(CLIENT, published("sensors.roof", "b", Qos::AtLeastOnce));
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["", "a"]);
    assert_eq!(nodes[1].held_on("phone.sensors.#"), "b");

    nodes[1].drop_queue("q");
    nodes.exchange();
    nodes[0].told(CLIENT);
    nodes[0].send(CLIENT, message("q", "lost"), Some(Anycast));
    assert!(nodes[0].told(CLIENT)[0].starts_with("refused"));
}

#[test]
fn a_reply_reaches_a_temporary_queue_on_another_node_and_leaves_nothing_behind() {
    for mut nodes in [Nodes::start(2), without_auto_creation(2), with_queues(Off)] {
        nodes[1].connect(2, "requester");
        let temporary = CreateQueue {
            durable: false,
            temporary: true,
            ..durable_queue("reply", "reply", Anycast)
        };
        nodes[1].add_queue(2, temporary);
        nodes.exchange();
        // What JMS and OpenWire clients ask before they send.
        let (replier, queue) = (&mut nodes[0], "reply".into());
        replier.events.retain(|(to, _)| to.0 != CLIENT);
        replier.ask(
            CLIENT,
            Command::Advisory(AdvisoryCommand::Watch("reply".into())),
        );
        let (query, ticket) = (ResourceCommand::QueryQueue { queue }, replier.ticket());
        replier.ask(CLIENT, Command::Resource(SESSION, query, ticket));
        let events = Vec::from_iter(replier.events.iter().filter(|(to, _)| to.0 == CLIENT));
        assert!(matches!(&events[..], [(_, Event::Answer(_, answer))]
            if matches!(&**answer, Answer::Queue(facts) if facts.exists && facts.temporary)));

        nodes.send(0, "reply", Anycast, "a");
        assert_eq!(nodes[1].held_on("reply"), "a");
        assert_eq!(nodes[0].queue_len("reply"), None);
        nodes[1].lose(2);
        nodes.exchange();
        assert!(
            nodes[0]
                .node
                .engine()
                .state()
                .addresses
                .named("reply")
                .is_none()
        );
        assert!(
            nodes[0]
                .told(CLIENT)
                .iter()
                .any(|it| it.contains("Deleted"))
        );
    }
}

#[test]
fn a_no_local_subscription_gets_the_messages_of_other_clients_on_other_nodes() {
    let mut nodes = Nodes::start(2);
    let no_local = CreateQueue {
        filter: "__AMQ_CID<>'me'".to_owned(),
        ..durable_queue("news", "me.daily", Multicast)
    };
    nodes[1].add_queue(CLIENT, no_local);
    nodes.send(0, "news", Multicast, "other");
    let own = with_property(message("news", "own"), "__AMQ_CID", Value::Text("me"));
    nodes[0].send(CLIENT, own, Some(Multicast));
    nodes.exchange();
    assert_eq!(nodes[1].held_on("me.daily"), "other");
}

#[test]
fn a_transaction_and_its_diverted_copies_leave_the_node_at_the_commit_and_are_diverted_once() {
    let mut nodes = Nodes::with(2, |_, it| {
        it.engine.diverts = vec![divert("d", "q", &["audit"])]
    });
    nodes[1].consume(CLIENT, 1, "q", Some(Anycast));
    nodes[1].add_queue(CLIENT, durable_queue("audit", "log", Multicast));
    for (id, body) in [(1, "undone"), (2, "done")] {
        nodes[0].transaction(CLIENT, id, TransactionCommand::Begin(SESSION));
        nodes[0].send_in(
            CLIENT,
            message("q", body),
            Some(Anycast),
            Some(TransactionId(id)),
        );
    }
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["", ""]);
    nodes[0].transaction(CLIENT, 1, TransactionCommand::Rollback(None));
    nodes[0].transaction(CLIENT, 2, TransactionCommand::Commit(None));
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["", "done"]);
    assert_eq!(nodes[1].held_on("log"), "done");
}

#[test]
fn a_message_for_more_subscriptions_than_one_turn_handles_reaches_each_once() {
    let mut nodes = Nodes::start(2);
    for (node, number) in (0..2).flat_map(|node| (0..100).map(move |it| (node, it))) {
        let name = format!("s{}", number + 50 * node);
        nodes[node].add_queue(CLIENT, durable_queue("news", &name, Multicast));
    }
    nodes.exchange();
    nodes[0].limit_work();
    nodes[0].send(CLIENT, message("news", "a"), Some(Multicast));
    nodes.exchange();
    for number in 0..150 {
        let expected = if number < 100 { ["a", ""] } else { ["", "a"] };
        assert_eq!(nodes.held_on(&format!("s{number}")), expected);
    }
}
