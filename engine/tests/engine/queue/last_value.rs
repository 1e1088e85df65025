// SPDX-License-Identifier: Apache-2.0
//! Queues that keep only what is newest: for each value of a property (manual, chapter Last-Value Queues), or of all
//! messages (chapter Ring Queue).

use hind_engine::queue::QueueUpdate;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};

use crate::harness::broker::*;
use crate::harness::paging::small;
use crate::paging::basics::one_by_one;

/// `"a1"`: the first price of `a`; `"-1"`: a message without the property.
fn price(body: &str) -> Message {
    match &body[..1] {
        "-" => message("q", body),
        share => with_property(message("q", body), "share", Value::Text(share)),
    }
}

fn by_share() -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        default_last_value_key: Some(Some("share".to_owned())),
        ..AddressSettingsOverrides::default()
    }
}

fn ring(size: u64) -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        default_ring_size: Some(Some(size)),
        ..AddressSettingsOverrides::default()
    }
}

fn broker(settings: AddressSettingsOverrides) -> Broker {
    let mut broker = Broker::with(&[("#", settings)]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker
}

impl Broker {
    fn send_prices(&mut self, bodies: &[&str]) {
        for body in bodies {
            self.send(2, price(body), Some(Anycast));
        }
    }

    /// What a new consumer is given, without taking it off.
    fn bodies_for(&mut self, client: u64, consumer: u64) -> Vec<String> {
        self.consume(client, consumer, "q", Some(Anycast));
        let told = self.told(client);
        let delivered = told.iter().filter(|line| !line.starts_with("done"));
        delivered
            .filter_map(|line| Some(line.split(' ').nth(1)?.to_owned()))
            .collect()
    }
}

#[test]
fn only_the_latest_message_of_those_with_the_same_value_is_kept_also_after_a_crash() {
    for crash in [false, true] {
        let mut broker = broker(by_share());
        broker.send_prices(&["a1", "b1", "-1", "a2", "-2", "a3", "b2"]);
        assert_eq!(broker.count("q"), 4);
        assert_eq!(broker.counters("q").replaced, 3);
        if crash {
            broker.crash_and_restart();
            broker.connect(1, "a");
        }
        assert_eq!(broker.bodies_for(1, 1), ["-1", "-2", "a3", "b2"]);
    }
}

#[test]
fn the_legacy_setting_goes_by_the_property_amq_lvq_name() {
    let settings = AddressSettingsOverrides {
        default_last_value_queue: Some(true),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = broker(settings);
    for body in ["one", "two"] {
        let named = with_property(message("q", body), properties::LAST_VALUE, Value::Text("x"));
        broker.send(2, named, Some(Anycast));
    }
    assert_eq!(broker.bodies_for(1, 1), ["two"]);
}

#[test]
fn what_is_replaced_while_a_consumer_has_it_does_not_come_back() {
    let mut broker = broker(by_share());
    broker.consume_with(1, 1, "q", Some(Anycast), one_by_one);
    broker.send_prices(&["a1", "a2", "a3"]);
    assert_eq!(broker.told(1), ["done 1", "1 a1 #1"]);
    assert_eq!(
        broker.count("q"),
        2,
        "the one with the consumer and the latest"
    );
    broker.close(1, 1);
    assert_eq!(broker.bodies_for(1, 2), ["a3"]);
    assert_eq!(broker.count("q"), 1);
}

#[test]
fn a_consumer_that_keeps_up_is_given_every_value() {
    let mut broker = broker(by_share());
    broker.consume(1, 1, "q", Some(Anycast));
    broker.send_prices(&["a1", "a2", "a3"]);
    assert_eq!(broker.told(1)[1..], ["1 a1 #1", "1 a2 #2", "1 a3 #3"]);
}

#[test]
fn a_scheduled_message_replaces_others_when_it_is_enqueued() {
    let mut broker = broker(by_share());
    let at = i64::try_from(broker.now.wall + 500).expect("small");
    let mut late = price("a1");
    let mut with_time = late.properties.without(&[]);
    with_time.push(properties::SCHEDULED_DELIVERY, Value::Long(at));
    late.properties = with_time.finish();
    broker.send(2, late, Some(Anycast));
    broker.send_prices(&["a2"]);
    assert_eq!(broker.count("q"), 2);
    broker.pass(500);
    assert_eq!(broker.bodies_for(1, 1), ["a1"]);
}

#[test]
fn last_values_come_out_of_pages_too() {
    let settings = AddressSettingsOverrides {
        default_last_value_key: Some(Some("share".to_owned())),
        ..small()
    };
    let mut broker = broker(settings);
    let all: Vec<String> = (0..40)
        .map(|n| format!("{}{n}", ["a", "b"][n % 2]))
        .collect();
    broker.send_prices(&all.iter().map(String::as_str).collect::<Vec<_>>());
    broker.crash_and_restart();
    broker.connect(1, "a");
    broker.consume(1, 1, "q", Some(Anycast));
    let taken = broker.drain(1, 1);
    assert_eq!(taken[taken.len() - 2..], ["a38", "b39"], "{taken:?}");
    assert_eq!(broker.count("q"), 0);
}

#[test]
fn a_ring_queue_removes_the_message_at_its_head_when_it_has_reached_its_size() {
    for crash in [false, true] {
        let mut broker = broker(ring(3));
        broker.send_many(2, "q", 0..5);
        assert_eq!((broker.count("q"), broker.counters("q").replaced), (3, 2));
        if crash {
            broker.crash_and_restart();
            broker.connect(1, "a");
        }
        assert_eq!(broker.bodies_for(1, 1), ["m2", "m3", "m4"]);
    }
}

#[test]
fn messages_in_delivery_cannot_be_removed_from_a_ring_and_if_cancelled_the_latest_stay() {
    let mut broker = broker(ring(3));
    broker.consume(1, 1, "q", Some(Anycast));
    broker.send_many(2, "q", 0..4);
    assert_eq!(broker.count("q"), 4, "one more than its size");
    assert_eq!(broker.told(1).len(), 5);
    broker.close(1, 1);
    assert_eq!(broker.bodies_for(1, 2), ["m1", "m2", "m3"]);
}

#[test]
fn a_ring_that_is_made_smaller_keeps_what_it_has_and_does_not_grow() {
    let mut broker = broker(ring(5));
    broker.send_many(2, "q", 0..5);
    let queue = broker.queue_id("q");
    let smaller = QueueUpdate {
        options: QueueOptionsOverrides {
            ring_size: Some(Some(2)),
            ..QueueOptionsOverrides::default()
        },
        ..QueueUpdate::default()
    };
    let end = broker.operate(|engine, turn| engine.update_queue(queue, smaller, turn));
    assert_eq!((end, broker.count("q")), (Ok(()), 5));
    broker.send_many(2, "q", 5..6);
    assert_eq!(broker.count("q"), 5);
    broker.consume_with(1, 1, "q", Some(Anycast), |open| {
        open.credit = Credit::messages(4)
    });
    broker.send_many(2, "q", 6..10);
    let ready = broker
        .node
        .engine()
        .state()
        .queues
        .named("q")
        .map(|queue| queue.ready_len());
    assert_eq!(
        ready,
        Some(2),
        "its new size, now that a consumer has taken some"
    );
}

#[test]
fn a_ring_on_an_address_that_pages_gives_the_latest_in_the_end() {
    let settings = AddressSettingsOverrides {
        default_ring_size: Some(Some(3)),
        ..small()
    };
    let mut broker = broker(settings);
    broker.send_many(2, "q", 0..40);
    broker.consume_with(1, 1, "q", Some(Anycast), |open| {
        open.credit = Credit::messages(1)
    });
    broker.close(1, 1);
    broker.told(1);
    broker.consume(1, 2, "q", Some(Anycast));
    let taken = broker.drain(1, 2);
    assert_eq!(taken[taken.len() - 3..], ["m37", "m38", "m39"], "{taken:?}");
}

#[test]
fn a_ring_on_an_address_that_pages_does_not_fill_the_disk_without_a_consumer() {
    let settings = AddressSettingsOverrides {
        default_ring_size: Some(Some(3)),
        ..small()
    };
    let mut broker = broker(settings);
    broker.send_many(2, "q", 0..400);
    assert!(broker.count("q") < 60, "{}", broker.count("q"));
    broker.crash_and_restart();
    broker.connect(1, "a");
    broker.consume(1, 1, "q", Some(Anycast));
    let taken = broker.drain(1, 1);
    assert_eq!(
        taken[taken.len() - 3..],
        ["m397", "m398", "m399"],
        "{taken:?}"
    );
}

#[test]
fn a_replaced_value_that_a_consumer_holds_does_not_return_after_a_crash() {
    let mut broker = broker(by_share());
    broker.consume(1, 1, "q", Some(Anycast));
    broker.send_prices(&["a1", "b1", "a2"]);
    let newer = broker.deliveries_to(1).remove(2);
    broker.settle(1, 1, newer.delivery.0, Outcome::Accepted);
    broker.send_prices(&["c1"]);
    broker.crash_and_restart();
    broker.connect(1, "a");
    assert_eq!(broker.bodies_for(1, 1), ["b1", "c1"]);
    assert_eq!(broker.count("q"), 2);
}
