// SPDX-License-Identifier: Apache-2.0
//! Queues that give everything to one consumer, and queues that wait for several (manual, chapters Exclusive Queues and
//! Address Settings).

use std::time::Duration;

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::id::*;

use crate::harness::broker::*;

fn exclusive() -> Broker {
    let settings = AddressSettingsOverrides {
        default_exclusive_queue: Some(true),
        ..AddressSettingsOverrides::default()
    };
    Broker::with(&[("#", settings)])
}

fn after_two(delay: Option<Duration>) -> Broker {
    let settings = AddressSettingsOverrides {
        default_consumers_before_dispatch: Some(2),
        default_delay_before_dispatch: Some(delay),
        ..AddressSettingsOverrides::default()
    };
    Broker::with(&[("#", settings)])
}

impl Broker {
    pub(crate) fn close(&mut self, client: u64, consumer: u64) {
        let close = ConsumerCommand::Close(None);
        self.ask(client, Command::Consumer(ConsumerId(consumer), close));
    }

    /// Consumers of one client on an anycast queue.
    pub(crate) fn consumers(
        &mut self,
        client: u64,
        queue: &str,
        ids: std::ops::RangeInclusive<u64>,
    ) {
        for id in ids {
            self.consume(client, id, queue, Some(Anycast));
        }
        self.told(client);
    }
}

#[test]
fn an_exclusive_queue_dispatches_all_messages_to_only_one_consumer_at_a_time() {
    let mut broker = exclusive();
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker.consumers(1, "q", 1..=3);
    broker.send_many(2, "q", 0..4);
    assert_eq!(broker.told(1), ["1 m0 #1", "1 m1 #2", "1 m2 #3", "1 m3 #4"]);
    broker.settle(1, 1, 1, Outcome::Accepted);
    broker.told(1);
    broker.close(1, 1);
    broker.send_many(2, "q", 4..5);
    let next = ["2 m1 #1", "2 m2 #2", "2 m3 #3", "2 m4 #4"];
    assert_eq!(
        broker.told(1),
        next,
        "the next one has all that is left, in order"
    );
}

#[test]
fn an_exclusive_consumer_is_the_one_of_the_highest_priority_and_stays_when_a_higher_one_comes() {
    let mut broker = exclusive();
    broker.connect(1, "a");
    for (consumer, priority) in [(1, 0), (2, 5)] {
        broker.consume_with(1, consumer, "q", Some(Anycast), |open| {
            open.priority = priority
        });
    }
    broker.connect(2, "a");
    broker.send_many(2, "q", 0..2);
    broker.consume_with(1, 3, "q", Some(Anycast), |open| open.priority = 9);
    broker.send_many(2, "q", 2..3);
    let told = broker.told(1);
    let delivered: Vec<_> = told
        .iter()
        .filter(|line| !line.starts_with("done"))
        .collect();
    assert_eq!(delivered, ["2 m0 #1", "2 m1 #2", "2 m2 #3"]);
}

#[test]
fn nothing_is_dispatched_before_as_many_consumers_have_come_as_are_wanted() {
    let mut broker = after_two(None);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker.send_many(2, "q", 0..2);
    broker.consumers(1, "q", 1..=1);
    broker.pass(1_000_000);
    assert_eq!(broker.told(1), Vec::<String>::new());
    broker.consume(1, 2, "q", Some(Anycast));
    let told = broker.told(1);
    assert_eq!(told[1..], ["1 m0 #1", "2 m1 #1"], "{told:?}");
    broker.close(1, 1);
    broker.send_many(2, "q", 2..3);
    assert_eq!(
        broker.told(1),
        ["2 m0 #2", "2 m2 #3"],
        "it goes on with fewer"
    );
    broker.close(1, 2);
    broker.consumers(1, "q", 3..=3);
    assert_eq!(broker.told(1), Vec::<String>::new(), "all had left");
}

#[test]
fn dispatch_begins_with_fewer_consumers_when_the_delay_is_over() {
    let mut broker = after_two(Some(Duration::from_millis(500)));
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker.send_many(2, "q", 0..1);
    broker.pass(10_000);
    broker.consumers(1, "q", 1..=1);
    broker.pass(499);
    assert_eq!(broker.told(1), Vec::<String>::new());
    broker.pass(1);
    assert_eq!(broker.told(1), ["1 m0 #1"]);
    assert!(
        broker
            .node
            .deadline(broker.now)
            .is_none_or(|at| at > broker.now.monotonic)
    );
}
