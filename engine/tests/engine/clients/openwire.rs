// SPDX-License-Identifier: Apache-2.0
//! Engine commands that only OpenWire connections use.

use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::id::*;
use hind_model::message::properties::{DELIVERY_FAILURE_CAUSE, GROUP_ID, Value};

use crate::clients::access::secured;
use crate::harness::broker::*;
use crate::harness::resources::{queue, temporary};

impl Broker {
    fn consume_exclusively(&mut self, consumer: u64, priority: i8) {
        self.pass(1);
        self.consume_with(1, consumer, "q", Some(Anycast), |open| {
            open.priority = priority;
        });
        let exclusive = Command::Consumer(ConsumerId(consumer), ConsumerCommand::Exclusive);
        self.ask(1, exclusive);
        self.told(1);
    }

    fn supersede(&mut self, client: u64) {
        let supersede = SessionCommand::Supersede("ID:client-1".into());
        self.ask(client, Command::Session(SESSION, supersede));
    }
}

fn two_clients() -> Broker {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker
}

#[test]
fn the_oldest_exclusive_consumer_is_served_then_the_next_then_all_others() {
    let mut broker = two_clients();
    broker.consumers(1, "q", 1..=2);
    for consumer in [5, 4, 3] {
        broker.consume_exclusively(consumer, 0);
    }
    broker.send_many(2, "q", 0..2);
    assert_eq!(broker.told(1), ["5 m0 #1", "5 m1 #2"]);
    broker.close(1, 5);
    assert_eq!(broker.told(1), ["4 m0 #1", "4 m1 #2"]);
    broker.close(1, 3);
    broker.close(1, 4);
    assert_eq!(broker.told(1), ["1 m0 #1", "2 m1 #1"]);
}

#[test]
fn an_exclusive_consumer_with_a_higher_priority_takes_over() {
    let mut broker = two_clients();
    broker.consume_exclusively(1, 0);
    broker.consume_exclusively(2, 1);
    broker.send_many(2, "q", 0..1);
    assert_eq!(broker.told(1), ["2 m0 #1"]);
}

#[test]
fn an_exclusive_consumer_takes_over_the_groups_of_others() {
    let mut broker = two_clients();
    let grouped = |body| with_property(message("q", body), GROUP_ID, Value::Text("g"));
    broker.consumers(1, "q", 1..=1);
    broker.send(2, grouped("first"), Some(Anycast));
    broker.consume_exclusively(2, 0);
    broker.send(2, grouped("second"), Some(Anycast));
    assert_eq!(broker.told(1), ["2 second #1"]);
}

#[test]
fn a_qualified_subscription_stores_its_selector_only_on_request() {
    for (filtered, kept) in [(false, 1), (true, 0)] {
        let mut broker = two_clients();
        for (consumer, selector) in [(1, "colour = 'red'"), (2, "colour = 'blue'")] {
            let ticket = broker.consume_with(1, consumer, "t::q", Some(Multicast), |open| {
                open.subscription = Subscription::Qualified { filtered };
                open.selector = selector.to_owned();
            });
            assert_eq!(broker.told(1), [format!("done {ticket}")]);
        }
        broker.send(2, message("t", "colourless"), Some(Multicast));
        assert_eq!(broker.told(1), [""; 0]);
        assert_eq!(broker.queue_len("q"), Some(kept));
    }
}

#[test]
fn a_rejected_message_is_dead_lettered_with_its_cause() {
    let settings = AddressSettingsOverrides {
        dead_letter_address: Some(Some("DLQ".into())),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = Broker::with(&[("q", settings)]);
    broker.connect(1, "a");
    broker.create(1, queue("DLQ"));
    broker.consumers(1, "q", 1..=1);
    broker.send_many(1, "q", 0..1);
    let reject = Reject {
        deliveries: Deliveries::One(DeliveryId(1)),
        cause: "too many redeliveries".to_owned(),
        ticket: None,
    };
    let reject = ConsumerCommand::Reject(Box::new(reject));
    broker.ask(1, Command::Consumer(ConsumerId(1), reject));
    broker.crash_and_restart();
    assert_eq!(broker.queue_len("q"), Some(0));
    broker.connect(1, "a");
    broker.consume(1, 1, "DLQ", Some(Anycast));
    let Some((_, Event::Deliver(dead))) = broker.events.pop() else {
        panic!("no dead letter");
    };
    let cause = dead.message.properties.get(DELIVERY_FAILURE_CAUSE);
    assert_eq!(cause, Some(Value::Text("too many redeliveries")));
}

#[test]
fn a_reconnected_client_gets_the_messages_and_names_of_its_former_connection() {
    let mut broker = two_clients();
    broker.supersede(1);
    broker.create(1, temporary("reply"));
    broker.consumers(1, "q", 1..=1);
    broker.send_many(1, "q", 0..1);
    broker.told(1);
    broker.supersede(2);
    assert_eq!(broker.told(1), ["Stopping"]);
    assert_eq!(broker.create(2, temporary("reply")), "done");
    broker.consume(2, 1, "q", Some(Anycast));
    assert_eq!(broker.told(2)[1..], ["1 m0 #1 again 1"]);
    broker.input(hind_ha::input::Input::Disconnected(ConnectionId(1)));
    assert_eq!(broker.queue_len("reply"), Some(0));
    broker.connect(3, "a");
    broker.supersede(3);
    assert_eq!(broker.told(2), ["Stopping"]);
}

#[test]
fn a_connection_is_not_superseded_by_another_user_or_by_itself() {
    let mut broker = secured(&[]);
    for client in [1, 1, 2] {
        broker.supersede(client);
    }
    assert!(broker.events.is_empty());
}

#[test]
fn deleting_an_address_needs_the_permission_and_detaches_its_consumers() {
    let mut broker = secured(&[]);
    broker.consumers(1, "q", 1..=1);
    let delete = || ResourceCommand::DeleteAddress {
        address: "q".into(),
    };
    broker.resource(2, delete());
    assert!(broker.told(2)[0].contains("permission='DELETE_ADDRESS'"));
    broker.resource(1, delete());
    assert!(broker.told(1)[0].starts_with("Detached"));
    broker.resource(1, delete());
    assert!(broker.told(1)[0].contains("AMQ229203"));
    assert_eq!(broker.queue_len("q"), None);
}
