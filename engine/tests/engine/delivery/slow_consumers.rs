// SPDX-License-Identifier: Apache-2.0
//! Consumers that do not acknowledge quickly enough (manual, chapter Detecting Slow Consumers).

use std::time::Duration;

use hind_engine::notice::Notice;
use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::{AddressSettingsOverrides, SlowConsumerPolicy};
use hind_model::command::*;

use crate::harness::broker::*;

/// Two consumers, of which the second acknowledges nothing, and twenty messages; ten in ten seconds are wanted.
fn after_a_while(policy: SlowConsumerPolicy, messages: u32) -> Broker {
    let settings = AddressSettingsOverrides {
        slow_consumer_threshold: Some(Some(1)),
        slow_consumer_policy: Some(policy),
        slow_consumer_check_period: Some(Duration::from_secs(10)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("#", settings)]);
    for client in 1..=3 {
        broker.connect(client, "a");
    }
    for client in 1..=2 {
        broker.consume(client, 1, "q", Some(Anycast));
    }
    broker.pass(10_000);
    broker.noticed();
    broker.send_many(3, "q", 0..messages);
    for delivery in 1..=u64::from(messages / 2) {
        broker.settle(1, 1, delivery, Outcome::Accepted);
    }
    broker.told(1);
    broker.told(2);
    broker.pass(10_000);
    broker
}

fn slow(notices: Vec<Notice>) -> Vec<(u64, u64, u64)> {
    let slow = notices.into_iter().filter_map(|notice| match notice {
        Notice::SlowConsumer {
            client,
            expected,
            actual,
            ..
        } => Some((client.0, expected, actual)),
        _ => None,
    });
    slow.collect()
}

#[test]
fn a_consumer_that_acknowledges_less_than_the_threshold_is_notified_of() {
    let mut broker = after_a_while(SlowConsumerPolicy::Notify, 20);
    assert_eq!(slow(broker.noticed()), [(2, 1_000, 0)]);
    assert_eq!(broker.told(2), Vec::<String>::new());
}

#[test]
fn kill_will_kill_the_consumers_connection() {
    let mut broker = after_a_while(SlowConsumerPolicy::Kill, 20);
    let why =
        r#"Dismissed("the broker has closed this connection, because a consumer is too slow")"#;
    assert_eq!(broker.told(2), [why, "Stopping"]);
    assert_eq!(broker.told(1), Vec::<String>::new());
}

#[test]
fn with_too_few_messages_for_the_threshold_no_consumer_is_slow() {
    let mut broker = after_a_while(SlowConsumerPolicy::Kill, 2);
    assert_eq!(slow(broker.noticed()), []);
    broker.pass(1_000_000);
    assert_eq!(broker.told(2), Vec::<String>::new());
}
