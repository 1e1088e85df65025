// SPDX-License-Identifier: Apache-2.0
//! Advisories about connections, consumers and destinations.

use std::time::Duration;

use hind_engine::notice::Notice;
use hind_ha::input::Input;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::advisory::{AdvisoryCommand, CONSUMER_COUNT, DELETED, DESTINATION, Presence};
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::id::*;

use crate::harness::broker::*;
use crate::harness::resources::{queue, temporary};

const SUBSCRIBER: u64 = 9;

fn presence(topic: &str, name: &str) -> Box<Presence> {
    let topic = format!("ActiveMQ.Advisory.{topic}");
    Box::new(Presence {
        opened: message(&topic, &format!("+{name}")),
        closed: message(&topic, &format!("-{name}")),
        slow: Some(message("ActiveMQ.Advisory.SlowConsumer.Queue.q", name)),
    })
}

impl Broker {
    fn connect_announced(&mut self, client: u64) {
        self.connect(client, "a");
        let id = format!("c{client}");
        let announce = AdvisoryCommand::Connection(id.as_str().into(), presence("Connection", &id));
        self.ask(client, Command::Advisory(announce));
    }

    fn consume_announced(&mut self, client: u64, consumer: u64) {
        self.consume(client, consumer, "q", Some(Anycast));
        let presence = presence("Consumer.Queue.q", &format!("c{client}:{consumer}"));
        let announce = AdvisoryCommand::Consumer(ConsumerId(consumer), presence);
        self.ask(client, Command::Advisory(announce));
    }

    fn subscribe_to_advisories(&mut self, topic: &str) {
        self.connect(SUBSCRIBER, "a");
        let topic = format!("ActiveMQ.Advisory.{topic}");
        self.consume(SUBSCRIBER, 1, &topic, Some(Multicast));
    }

    /// The advisories that the subscriber has received: the body, then the properties that the engine has added.
    fn advisories(&mut self) -> Vec<String> {
        let events = std::mem::take(&mut self.events).into_iter();
        let messages = events.filter_map(|(to, event)| match event {
            Event::Deliver(delivery) if to.0 == SUBSCRIBER => Some(delivery.message),
            _ => None,
        });
        let described = messages.map(|message| {
            assert!(!message.durable);
            let body = message.body.inline().expect("inline");
            let mut words = vec![String::from_utf8_lossy(body).into_owned()];
            let added = [CONSUMER_COUNT, DESTINATION, DELETED].map(|it| message.properties.get(it));
            words.extend(added.iter().flatten().map(|it| it.to_text().into_owned()));
            words.join(" ").trim().to_owned()
        });
        described.collect()
    }
}

#[test]
fn a_subscriber_learns_of_existing_new_and_broken_connections() {
    let mut broker = Broker::with(&[]);
    broker.connect_announced(1);
    broker.subscribe_to_advisories("Connection");
    broker.connect_announced(2);
    broker.input(Input::Disconnected(ConnectionId(1)));
    assert_eq!(broker.advisories(), ["+c1", "+c2", "-c1"]);
}

#[test]
fn consumer_advisories_count_the_consumers_however_they_end() {
    let mut broker = Broker::with(&[]);
    broker.connect_announced(1);
    broker.connect_announced(2);
    broker.consume_announced(1, 1);
    broker.subscribe_to_advisories("Consumer.#");
    broker.consume_announced(1, 2);
    broker.consume_announced(2, 1);
    assert_eq!(broker.advisories(), ["+c1:1 1", "+c1:2 2", "+c2:1 3"]);
    broker.close(1, 1);
    broker.input(Input::Disconnected(ConnectionId(2)));
    let address = "q".into();
    broker.resource(1, ResourceCommand::DeleteAddress { address });
    assert_eq!(broker.advisories(), ["-c1:1 2", "-c2:1 1", "-c1:2 0"]);
    let addresses = &broker.node.engine().state().addresses;
    assert_eq!(addresses.len(), 1, "only the subscriber's own address");
}

#[test]
fn a_consumer_that_was_refused_is_not_announced() {
    let mut broker = Broker::with(&[]);
    broker.subscribe_to_advisories("Consumer.#");
    broker.connect_announced(1);
    let announce = AdvisoryCommand::Consumer(ConsumerId(1), presence("Consumer.Queue.q", "c"));
    broker.ask(1, Command::Advisory(announce));
    assert_eq!(broker.advisories(), [""; 0]);
}

#[test]
fn destinations_of_any_client_are_advised_of_while_a_connection_is_announced() {
    let mut broker = Broker::with(&[]);
    broker.subscribe_to_advisories("*");
    broker.connect(2, "a");
    broker.create(2, queue("unnoticed"));
    broker.connect_announced(1);
    broker.create(2, queue("q"));
    broker.create(2, temporary("reply"));
    broker.consume(2, 1, "t", Some(Multicast));
    broker.input(Input::Disconnected(ConnectionId(2)));
    for address in ["q".into(), "t".into()] {
        broker.resource(1, ResourceCommand::DeleteAddress { address });
    }
    let expected = [
        "+c1",
        "queue://q false",
        "temp-queue://reply false",
        "topic://t false",
        "temp-queue://reply true",
        "queue://q true",
        "topic://t true",
    ];
    assert_eq!(broker.advisories(), expected);
}

#[test]
fn a_new_subscriber_learns_of_the_existing_destinations_of_its_topic() {
    for (topic, expected) in [
        ("Queue", &["queue://q false"][..]),
        ("Topic", &["topic://t false"]),
        ("TempQueue", &["temp-queue://reply false"]),
        ("TempTopic", &[]),
    ] {
        let mut broker = Broker::with(&[]);
        broker.connect_announced(1);
        broker.create(1, queue("q"));
        broker.create(1, temporary("reply"));
        broker.consume(1, 1, "t", Some(Multicast));
        broker.subscribe_to_advisories(topic);
        assert_eq!(broker.advisories(), expected, "{topic}");
    }
}

#[test]
fn a_subscription_to_all_addresses_gets_no_advisories() {
    let mut broker = Broker::with(&[]);
    broker.connect(SUBSCRIBER, "a");
    broker.consume(SUBSCRIBER, 1, "#", Some(Multicast));
    broker.connect_announced(1);
    broker.create(1, queue("q"));
    assert_eq!(broker.advisories(), [""; 0]);
}

#[test]
fn a_no_local_subscriber_gets_no_advisories_about_its_own_connection() {
    let mut broker = Broker::with(&[]);
    broker.connect_announced(1);
    broker.connect_announced(SUBSCRIBER);
    let topic = "ActiveMQ.Advisory.*";
    broker.consume_with(SUBSCRIBER, 1, topic, Some(Multicast), |open| {
        open.no_local = true;
    });
    let create = ResourceCommand::CreateQueue(Box::new(queue("own")));
    broker.resource(SUBSCRIBER, create);
    assert_eq!(broker.advisories(), ["+c1"]);
}

#[test]
fn an_absent_subscriber_keeps_a_limited_number_of_advisories() {
    let mut broker = Broker::with(&[]);
    broker.is_checked = false;
    broker.connect_announced(1);
    let subscription = CreateQueue {
        address: "ActiveMQ.Advisory.Connection".into(),
        routing: Some(Multicast),
        ..queue("away")
    };
    broker.create(1, subscription);
    let again = AdvisoryCommand::Connection("c1".into(), presence("Connection", "c1"));
    let commands = vec![Command::Advisory(again); 5_100];
    broker.ask_all(1, commands);
    assert_eq!(broker.queue_len("away"), Some(10_000));
    let is_dropping = |notice: &&Notice| matches!(notice, Notice::AddressDropping { .. });
    assert_eq!(broker.noticed().iter().filter(is_dropping).count(), 1);
}

#[test]
fn a_slow_consumer_is_advised_of() {
    let settings = AddressSettingsOverrides {
        slow_consumer_threshold: Some(Some(1)),
        slow_consumer_check_period: Some(Duration::from_secs(10)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("q", settings)]);
    broker.subscribe_to_advisories("SlowConsumer.#");
    broker.connect_announced(1);
    broker.consume_announced(1, 1);
    broker.pass(10_000);
    broker.send_many(1, "q", 0..20);
    broker.pass(10_000);
    assert_eq!(broker.advisories(), ["c1:1"]);
}

#[test]
fn only_an_advisory_address_can_be_marked_as_internal() {
    let mut broker = Broker::managed(hind_ha::Settings::default());
    broker.subscribe_to_advisories("Queue");
    let advisory = "address.ActiveMQ.Advisory.Queue";
    assert_eq!(broker.attribute(advisory, "internal"), "[false]");
    for client in [1, SUBSCRIBER] {
        let mark = AdvisoryCommand::MarkInternal(ConsumerId(1));
        broker.ask(client, Command::Advisory(mark));
    }
    assert_eq!(broker.attribute(advisory, "internal"), "[true]");
    assert_eq!(broker.attribute("address.replies", "internal"), "[false]");
}
