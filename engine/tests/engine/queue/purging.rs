// SPDX-License-Identifier: Apache-2.0
//! A `purge-on-no-consumers` queue is empty without consumers, wherever its messages were when the last one left.

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::Qos;
use hind_model::message::properties::{SCHEDULED_DELIVERY, Value};

use crate::harness::broker::*;
use crate::harness::client::{attach, published};

/// A broker whose queues are purged, and page from `max_size_messages` on.
fn start(max_size_messages: Option<u64>) -> Broker {
    let settings = AddressSettingsOverrides {
        default_purge_on_no_consumers: Some(true),
        max_size_messages: Some(max_size_messages),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("#", settings)]);
    broker.connect(1, "a");
    broker
}

fn close(broker: &mut Broker) {
    let close = ConsumerCommand::Close(None);
    broker.ask(1, Command::Consumer(ConsumerId(1), close));
}

fn count(broker: &Broker, queue: &str) -> u64 {
    let state = broker.node.engine().state();
    state.message_count(state.queues.named(queue).expect("it exists").id())
}

#[test]
fn messages_that_are_rolled_back_after_the_last_consumer_closed_are_purged() {
    for max_size_messages in [None, Some(1)] {
        let mut broker = start(max_size_messages);
        broker.consume(1, 1, "q", Some(Anycast));
        broker.transaction(1, 1, TransactionCommand::Begin(SESSION));
        for _ in 0..3 {
            broker.send(1, message("q", "x"), Some(Anycast));
        }
        for delivery in 1..=3 {
            broker.settle_in(1, 1, delivery, Outcome::Accepted, Some(TransactionId(1)));
        }
        close(&mut broker);
        assert_eq!(count(&broker, "q"), 3);
        broker.transaction(1, 1, TransactionCommand::Rollback(None));
        assert_eq!((count(&broker, "q"), broker.counters("q").killed), (0, 3));
        broker.crash_and_restart();
        assert_eq!(count(&broker, "q"), 0);
    }
}

#[test]
fn unacknowledged_scheduled_and_paged_messages_are_purged_and_counted() {
    let mut broker = start(Some(5));
    broker.consume_with(1, 1, "q", Some(Anycast), |it| {
        it.credit = Credit::messages(2)
    });
    let later = Value::Long(i64::MAX / 2);
    broker.send(
        1,
        with_property(message("q", "x"), SCHEDULED_DELIVERY, later),
        None,
    );
    for _ in 1..40 {
        broker.send(1, message("q", "x"), Some(Anycast));
    }
    close(&mut broker);
    assert_eq!((count(&broker, "q"), broker.counters("q").killed), (0, 40));
}

#[test]
fn messages_in_flight_to_an_mqtt_session_are_purged_when_it_disconnects() {
    let mut broker = start(None);
    broker.attach(2, attach("c"));
    broker.subscribe(2, 1, "c", "t", Qos::AtLeastOnce);
    broker.publish(1, published("t", "stale", Qos::AtLeastOnce));
    broker.lose(2);
    assert_eq!(
        (count(&broker, "c.t"), broker.counters("c.t").killed),
        (0, 1)
    );
    broker.attach(3, attach("c"));
    let told = broker.subscribe(3, 1, "c", "t", Qos::AtLeastOnce);
    assert_eq!(told, ["done 800"]);
}
