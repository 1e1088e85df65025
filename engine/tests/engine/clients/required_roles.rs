// SPDX-License-Identifier: Apache-2.0
//! `BrokerMessageAuthorizationPlugin`: a message that names a role reaches only consumers who have it. Each user of these
//! scenarios has the role of its name.

use std::time::Duration;

use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::message::Qos::{AtLeastOnce, AtMostOnce, ExactlyOnce};
use hind_model::message::properties::MQTT_USER_PROPERTY;
use hind_model::message::{Message, Value};

use crate::cluster::nodes::{CLIENT, Nodes, set_for_all};
use crate::harness::broker::*;
use crate::harness::client::{attach, published};
use crate::harness::paging::{bodies, small};

pub(crate) const ROLE: &str = "requiredRole";
const PRODUCER: u64 = 1;
const BOB: u64 = 2;
const CAT: u64 = 3;
const NOTHING: [&str; 0] = [];

pub(crate) fn add_plugin(settings: &mut Settings) {
    (settings.engine.management).set_role_properties(vec![ROLE.to_owned()]);
}

fn start(mut settings: Settings) -> Broker {
    add_plugin(&mut settings);
    let mut broker = Broker::start(settings);
    for (client, user) in [(PRODUCER, "ann"), (BOB, "bob"), (CAT, "cat")] {
        broker.connect(client, user);
    }
    broker
}

pub(crate) fn only_for(role: &str, message: Message) -> Message {
    with_property(message, ROLE, Value::Text(role))
}

/// Connects an MQTT client as this user.
fn resume(broker: &mut Broker, client: u64, user: &str, client_id: &str) {
    broker.connect(client, user);
    broker.session(
        client,
        ClientSessionCommand::Attach(attach(client_id).into()),
    );
    broker.told(client);
}

#[test]
fn a_consumer_and_a_browser_pass_over_the_messages_for_other_roles() {
    let mut broker = start(Settings::default());
    let roles = [
        ("cats", Value::Text("cat")),
        ("all", Value::Null),
        ("bobs", Value::Text("bob")),
        ("bytes", Value::Bytes(b"bob")),
        ("empty", Value::Text("")),
        ("sevens", Value::Int(7)),
    ];
    for (body, role) in roles {
        let sent = with_property(message("q", body), ROLE, role);
        broker.send(PRODUCER, sent, Some(Anycast));
    }
    broker.consume_with(BOB, 1, "q", Some(Anycast), |open| open.browse = true);
    assert_eq!(broker.told(BOB)[1..], ["1 all #0", "1 bobs #0"]);
    broker.consume(BOB, 2, "q", Some(Anycast));
    assert_eq!(broker.drain(BOB, 2), ["all", "bobs"]);
    broker.consume(CAT, 1, "q", Some(Anycast));
    assert_eq!(broker.drain(CAT, 1), ["cats"]);
    broker.connect(7, "7");
    broker.consume(7, 1, "q", Some(Anycast));
    assert_eq!(broker.drain(7, 1), ["sevens"]);
    assert_eq!(broker.held_on("q"), "bytes empty");
}

#[test]
fn a_released_message_does_not_go_to_a_consumer_without_its_role() {
    let mut broker = start(Settings::default());
    broker.consume(BOB, 1, "q", Some(Anycast));
    broker.consume(CAT, 1, "q", Some(Anycast));
    broker.send(PRODUCER, only_for("cat", message("q", "x")), Some(Anycast));
    assert_eq!(broker.told(CAT)[1..], ["1 x #1"]);
    broker.lose(CAT);
    assert_eq!(broker.drain(BOB, 1), NOTHING);
    assert_eq!(broker.held_on("q"), "x");
}

#[test]
fn paged_messages_for_another_role_are_neither_seen_nor_in_the_way() {
    let mut settings = Settings::default();
    let _ = settings.engine.address_settings.insert("#", small());
    let mut broker = start(settings);
    for number in 0..120 {
        let role = if number < 100 { "cat" } else { "bob" };
        let sent = only_for(role, message("q", &format!("m{number}")));
        broker.send(PRODUCER, sent, Some(Anycast));
    }
    broker.consume_with(BOB, 1, "q", Some(Anycast), |open| open.browse = true);
    let browsed = Vec::from_iter((100..120).map(|number| format!("1 m{number} #0")));
    assert_eq!(broker.told(BOB)[1..], browsed);
    broker.consume(BOB, 2, "q", Some(Anycast));
    assert_eq!(broker.drain(BOB, 2), bodies(100..120));
    assert!(broker.queue_len("q") < Some(20), "the rest stays in pages");
    broker.consume(CAT, 1, "q", Some(Anycast));
    assert_eq!(broker.drain(CAT, 1), bodies(0..100));
    assert_eq!(broker.pages_left(), 0);
}

#[test]
fn a_subscriber_without_the_role_gets_neither_live_nor_retained_messages() {
    let mut broker = start(Settings::default());
    broker.is_checked = false;
    // More than a new subscription's queue takes at once.
    let secret = |number| only_for("cat", published(&format!("t.{number}"), "no", AtMostOnce));
    broker.retain_all(PRODUCER, (0..1_100).map(secret));
    broker.retain(PRODUCER, published("t.z", "open", AtMostOnce));
    broker.consume_with(BOB, 1, "t.#", Some(Multicast), |open| {
        (open.retained, open.settling) = (true, Settling::BySending);
    });
    (0..10).for_each(|_| broker.pass(1));
    let user_property = format!("{MQTT_USER_PROPERTY}0.{ROLE}");
    for role in ["cat", "bob"] {
        let sent = published("t.live", role, AtMostOnce);
        broker.publish(
            PRODUCER,
            with_property(sent, &user_property, Value::Text(role)),
        );
    }
    assert_eq!(broker.told(BOB)[1..], ["1 open #0 stored", "1 bob #0"]);
}

#[test]
fn a_user_who_resumes_an_mqtt_session_does_not_get_the_messages_in_flight_to_another() {
    for shared in [false, true] {
        let mut broker = start(Settings::default());
        let subscribe = |broker: &mut Broker, client| {
            broker.subscribe_with(client, 1, "c", "t", ExactlyOnce, |open| {
                open.subscription = Subscription::Named {
                    queue: "s.t".into(),
                    durable: true,
                    shared,
                };
            })
        };
        resume(&mut broker, 4, "cat", "c");
        subscribe(&mut broker, 4);
        broker.publish(PRODUCER, only_for("cat", published("t", "x", ExactlyOnce)));
        assert_eq!(broker.told(4), ["1 x #0 packet 1 qos 2"]);
        broker.lose(4);
        resume(&mut broker, 5, "bob", "c");
        assert_eq!(subscribe(&mut broker, 5), ["done 800"], "{shared}");
        broker.publish(PRODUCER, published("t", "y", AtLeastOnce));
        assert_eq!(broker.told(5), ["1 y #0 packet 2 qos 1"], "{shared}");
        broker.puback(5, 2);
        broker.lose(5);
        resume(&mut broker, 6, "cat", "c");
        let again = subscribe(&mut broker, 6);
        assert!(
            again[1].starts_with("1 x #0 packet 1 qos 2 dup"),
            "{again:?}"
        );
    }
}

#[test]
fn a_cluster_takes_a_message_to_the_node_whose_consumer_has_its_role() {
    let mut nodes = Nodes::with(3, |_, settings| {
        add_plugin(settings);
        let redistributed = AddressSettingsOverrides {
            redistribution_delay: Some(Some(Duration::ZERO)),
            ..AddressSettingsOverrides::default()
        };
        set_for_all(settings, redistributed);
    });
    let consume = |nodes: &mut Nodes, node: usize, user: &str| {
        nodes[node].connect(BOB, user);
        nodes[node].consume(BOB, 1, "q", Some(Anycast));
        nodes.exchange();
    };
    consume(&mut nodes, 0, "ann");
    consume(&mut nodes, 1, "bob");
    for role in ["bob", "bob", "cat", "ann", "bob", "cat"] {
        nodes[0].send(CLIENT, only_for(role, message("q", role)), Some(Anycast));
    }
    nodes.exchange();
    assert_eq!(nodes.held_on("q"), ["cat ann cat", "bob bob bob", ""]);
    consume(&mut nodes, 2, "cat");
    assert_eq!(nodes.held_on("q"), ["ann", "bob bob bob", "cat cat"]);
    assert_eq!(nodes[2].drain(BOB, 1), ["cat", "cat"]);
}
