// SPDX-License-Identifier: Apache-2.0
//! Queues from which no consumer takes anything away (manual, chapter Non-Destructive Queues).

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::message::properties::Value;

use crate::harness::broker::*;
use crate::harness::paging::{bodies, small};
use crate::load::settle_down;

fn stays(settings: AddressSettingsOverrides) -> Broker {
    let settings = AddressSettingsOverrides {
        default_non_destructive: Some(true),
        ..settings
    };
    let mut broker = Broker::with(&[("#", settings)]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker
}

#[test]
fn every_consumer_is_given_every_message_and_acknowledging_takes_none_away() {
    for crash in [false, true] {
        let mut broker = stays(AddressSettingsOverrides::default());
        broker.send_many(2, "q", 0..3);
        for consumer in 1..=2 {
            broker.consume(1, consumer, "q", Some(Anycast));
        }
        broker.send_many(2, "q", 3..4);
        assert_eq!(broker.drain(1, 1), bodies(0..4));
        if crash {
            broker.crash_and_restart();
            broker.connect(1, "a");
            assert_eq!(broker.count("q"), 4);
        }
        broker.close(1, 1);
        broker.consume(1, 3, "q", Some(Anycast));
        assert_eq!(broker.drain(1, 3), bodies(0..4), "later ones too");
    }
}

#[test]
fn a_pre_settled_consumer_removes_nothing_from_a_non_destructive_queue() {
    let mut broker = stays(AddressSettingsOverrides::default());
    broker.consume_with(1, 1, "q", Some(Anycast), |open| {
        open.settling = Settling::BySending
    });
    broker.send_many(2, "q", 0..2);
    assert_eq!(broker.told(1)[1..], ["1 m0 #0", "1 m1 #0"]);
    assert_eq!(broker.count("q"), 2);
}

#[test]
fn a_last_value_queue_then_always_has_the_most_up_to_date_value_for_every_key() {
    let by_share = AddressSettingsOverrides {
        default_last_value_key: Some(Some("share".to_owned())),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = stays(by_share);
    broker.consume(1, 1, "q", Some(Anycast));
    for body in ["a1", "b1", "a2"] {
        let price = with_property(message("q", body), "share", Value::Text(&body[..1]));
        broker.send(2, price, Some(Anycast));
    }
    assert_eq!(broker.drain(1, 1), ["a1", "b1", "a2"]);
    broker.consume(1, 2, "q", Some(Anycast));
    assert_eq!(broker.drain(1, 2), ["b1", "a2"]);
    assert_eq!(broker.count("q"), 2);
}

#[test]
fn messages_of_a_non_destructive_queue_are_deleted_when_they_expire() {
    let short = AddressSettingsOverrides {
        expiry_delay: Some(Some(std::time::Duration::from_millis(100))),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = stays(short);
    broker.consume(1, 1, "q", Some(Anycast));
    broker.send_many(2, "q", 0..2);
    assert_eq!(broker.drain(1, 1), bodies(0..2));
    broker.pass(60_000);
    assert_eq!(broker.count("q"), 0);
}

#[test]
fn on_an_address_that_pages_each_consumer_sees_all_there_is_and_the_memory_is_bounded() {
    let mut broker = stays(small());
    broker.send_many(2, "q", 0..40);
    for consumer in 1..=2 {
        broker.consume(1, consumer, "q", Some(Anycast));
        settle_down(&mut broker);
        assert_eq!(broker.drain(1, consumer), bodies(0..40));
    }
    broker.send_many(2, "q", 40..50);
    settle_down(&mut broker);
    let told = broker.told(1);
    for consumer in ["1 ", "2 "] {
        let own = told.iter().filter_map(|line| line.strip_prefix(consumer));
        let own: Vec<&str> = own.filter_map(|line| line.split(' ').next()).collect();
        assert_eq!(own, bodies(40..50), "{consumer}");
    }
    assert_eq!(broker.count("q"), 50);
    assert!(
        broker.queue_len("q") < Some(12),
        "{:?}",
        broker.queue_len("q")
    );
    broker.crash_and_restart();
    broker.connect(1, "a");
    broker.send_many(1, "q", 50..52);
    for consumer in 3..=4 {
        broker.consume(1, consumer, "q", Some(Anycast));
        settle_down(&mut broker);
        assert_eq!(broker.drain(1, consumer), bodies(0..52));
    }
}
