// SPDX-License-Identifier: Apache-2.0
//! The upstream of a federated address, and the nodes `1` and `2` of another site's cluster.

use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType::Multicast;
use hind_model::command::{Command, CreateQueue, Outcome, ResourceCommand, Subscription};
use hind_model::event::Event;
use hind_model::id::ConnectionId;
use hind_model::security::rights::PeerRole;
use hind_model::site::{OWN_LINKS, SiteCommand};

use crate::harness::broker::*;
use crate::paging::basics::paging;

const PRODUCER: u64 = 9;
const AMQP: [&str; 2] = [
    "federation.f.policy.p.address.t.a.node.1",
    "federation.f.policy.p.address.t.a.node.2",
];
const CORE: [&str; 2] = ["federated.f.u.t.a.multicast"; 2];
const NOTHING: [&str; 0] = [];

fn create(broker: &mut Broker, address: &str, queue: &str, options: QueueOptionsOverrides) {
    let create = CreateQueue {
        queue: queue.into(),
        address: address.into(),
        routing: Some(Multicast),
        filter: String::new(),
        durable: true,
        temporary: false,
        auto_created: false,
        shared: true,
        options,
    };
    let ticket = broker.ticket();
    broker.ask(
        PRODUCER,
        Command::Resource(
            SESSION,
            ResourceCommand::CreateQueue(Box::new(create)),
            ticket,
        ),
    );
}

fn state(broker: &mut Broker, node: u64, reach: &str) {
    broker.ask(node, Command::Site(SiteCommand::Reach(reach.into())));
}

fn link(broker: &mut Broker, node: u64, consumer: u64, address: &str, queue: &str) {
    create(broker, address, queue, QueueOptionsOverrides::default());
    broker.consume_with(node, consumer, &format!("{address}::{queue}"), None, |it| {
        it.subscription = Subscription::Existing
    });
}

fn join(broker: &mut Broker, node: u64, queue: &str) {
    broker.connect(node, "a");
    broker.ask(node, Command::Peer(SESSION, PeerRole::Federation));
    state(broker, node, &format!("0 r:{node} p:{}\n", 3 - node));
    link(broker, node, 1, "t.a", queue);
}

fn upstream(queues: [&str; 2]) -> Broker {
    let mut broker = paging();
    broker.connect(PRODUCER, "a");
    join(&mut broker, 1, queues[0]);
    join(&mut broker, 2, queues[1]);
    // A broker that has just started waits for all nodes.
    broker.pass(10_000);
    broker
}

fn publish(broker: &mut Broker, body: &str) {
    broker.send(PRODUCER, message("t.a", body), Some(Multicast));
}

/// Acknowledges all that a node gets, and returns the bodies.
fn carry(broker: &mut Broker, node: u64) -> Vec<String> {
    let mut bodies = Vec::new();
    loop {
        broker.pass(0);
        let Some(at) = broker
            .events
            .iter()
            .position(|it| it.0 == ConnectionId(node))
        else {
            return bodies;
        };
        if let (_, Event::Deliver(it)) = broker.events.remove(at) {
            let own = if it.message.properties.get(OWN_LINKS).is_some() {
                " marked"
            } else {
                ""
            };
            bodies.push(format!(
                "{}{own}",
                String::from_utf8_lossy(it.message.body.inline().expect("small"))
            ));
            broker.settle(node, it.consumer.0, it.delivery.0, Outcome::Accepted);
        }
    }
}

fn kill(broker: &mut Broker, node: u64) {
    broker.lose(node);
    broker.told(node);
}

#[test]
fn a_node_that_returns_gets_nothing_of_a_paged_backlog_that_another_has_carried() {
    for queues in [AMQP, CORE] {
        let mut broker = upstream(queues);
        kill(&mut broker, 1);
        let bodies = Vec::from_iter((0..200).map(|it| format!("{it:500}")));
        for body in &bodies {
            publish(&mut broker, body);
        }
        assert!(!broker.pages.is_empty());
        assert_eq!(carry(&mut broker, 2), bodies);
        join(&mut broker, 1, queues[0]);
        assert_eq!(carry(&mut broker, 1), NOTHING);
    }
}

#[test]
fn an_unacknowledged_message_waits_five_minutes_for_its_node_and_later_ones_pass_it() {
    for (queues, returns) in [(AMQP, true), (AMQP, false), (CORE, true), (CORE, false)] {
        let mut broker = upstream(queues);
        publish(&mut broker, "in doubt");
        kill(&mut broker, 1);
        publish(&mut broker, "later");
        broker.pass(290_000);
        assert_eq!(carry(&mut broker, 2), ["later"]);
        if returns {
            join(&mut broker, 1, queues[0]);
        }
        broker.pass(if returns { 1_000 } else { 10_000 });
        assert_eq!(
            carry(&mut broker, if returns { 1 } else { 2 }),
            ["in doubt"]
        );
        assert_eq!(queues.map(|it| broker.queue_len(it)), [Some(0); 2]);
    }
}

#[test]
fn a_node_that_acknowledges_nothing_is_replaced() {
    let mut broker = upstream(AMQP);
    publish(&mut broker, "stuck");
    broker.pass(10_000);
    broker.pass(1_000);
    publish(&mut broker, "later");
    assert_eq!(carry(&mut broker, 2), ["later"]);
    assert_eq!(carry(&mut broker, 1), ["stuck"]);
}

#[test]
fn a_restarted_upstream_repeats_a_message_to_the_same_node() {
    for queues in [AMQP, CORE] {
        let mut broker = upstream(queues);
        publish(&mut broker, "in doubt");
        broker.crash_and_restart();
        broker.connect(PRODUCER, "a");
        join(&mut broker, 2, queues[1]);
        broker.pass(5_000);
        join(&mut broker, 1, queues[0]);
        assert_eq!(carry(&mut broker, 1), ["in doubt"]);
        assert_eq!(carry(&mut broker, 2), NOTHING);
    }
}

#[test]
fn a_node_whose_subscriptions_another_may_not_reach_gets_its_own_copy() {
    for (why, first, second) in [
        ("no cluster", "0 r:1\n", "0 r:2\n"),
        ("partition", "0 r:1 o:2\n", "0 r:2 o:1\n"),
        ("other diverts", "7 r:1 p:2\n", "8 r:2 p:1\n"),
        ("local address", "0 r:1 p:2\n!t", "0 r:2 p:1\n!t"),
    ] {
        let mut broker = upstream(AMQP);
        state(&mut broker, 1, first);
        state(&mut broker, 2, second);
        publish(&mut broker, "x");
        assert_eq!([1, 2].map(|it| carry(&mut broker, it)), [["x"]; 2], "{why}");
    }
}

#[test]
fn a_message_names_a_wildcard_subscription_only_if_that_has_its_own_copy() {
    let mut broker = upstream(AMQP);
    kill(&mut broker, 1);
    kill(&mut broker, 2);
    publish(&mut broker, "before");
    create(
        &mut broker,
        "t.#",
        "federation.f.policy.p.address.t.#.filterId.w.node.2",
        QueueOptionsOverrides::default(),
    );
    publish(&mut broker, "after");
    join(&mut broker, 1, AMQP[0]);
    assert_eq!(carry(&mut broker, 1), ["before", "after marked"]);
}

#[test]
fn a_core_wildcard_link_beside_a_plain_one_brings_no_second_copy_of_a_paged_message() {
    let mut broker = upstream(CORE);
    link(&mut broker, 2, 2, "t.#", "federated.f.u.t.#.multicast");
    let bodies = Vec::from_iter((0..200).map(|it| format!("{it:500}")));
    for body in &bodies {
        publish(&mut broker, body);
    }
    let mut carried = Vec::from_iter(
        [1, 2]
            .repeat(200)
            .into_iter()
            .flat_map(|it| carry(&mut broker, it)),
    );
    carried.sort();
    assert_eq!(carried, bodies);
}

#[test]
fn a_collecting_queue_that_never_had_its_consumer_is_auto_deleted() {
    for restarts in [false, true] {
        let mut broker = Broker::with(&[]);
        broker.connect(PRODUCER, "a");
        let queues = [CORE[0], AMQP[0], "ordinary"];
        for queue in queues {
            create(
                &mut broker,
                "t.a",
                queue,
                QueueOptionsOverrides {
                    auto_delete: Some(Some(true)),
                    auto_delete_message_count: Some(Some(9)),
                    ..QueueOptionsOverrides::default()
                },
            );
        }
        if restarts {
            publish(&mut broker, "x");
            broker.crash_and_restart();
        }
        broker.pass(30_001);
        broker.pass(30_001);
        assert_eq!(
            queues.map(|it| broker.queue_len(it).is_some()),
            [false, false, true]
        );
    }
}
