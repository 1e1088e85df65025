// SPDX-License-Identifier: Apache-2.0
//! Which queues a message reaches, and the refusal of an anycast message that would reach none.

use hind_engine::address::divert::{DivertDeployment, DivertRouting};
use hind_engine::notice::Notice;
use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::{self, Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides as Overrides};
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::Qos;
use hind_model::message::properties::Value;

use crate::harness::broker::*;
use crate::harness::client::{attach, published, subscription};
use crate::harness::resources::{queue, temporary};
use crate::routing::diverts::divert;

const MISSING: &str = "refused AMQ229203: Address Does Not Exist: a";

/// A broker with client 1 connected.
fn start(address_settings: &[(&str, Overrides)], diverts: Vec<DivertDeployment>) -> Broker {
    let mut settings = Settings::default();
    settings.engine.diverts = diverts;
    for (pattern, overrides) in address_settings {
        let matches = &mut settings.engine.address_settings;
        matches.insert(pattern, overrides.clone()).expect("a match");
    }
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    broker
}

fn no_queues() -> Overrides {
    Overrides {
        auto_create_queues: Some(false),
        ..Overrides::default()
    }
}

fn undelivered_to(dead: &str, expired: &str) -> Overrides {
    Overrides {
        dead_letter_address: Some(Some(dead.to_owned())),
        expiry_address: Some(Some(expired.to_owned())),
        ..Overrides::default()
    }
}

fn typed(divert: DivertDeployment) -> DivertDeployment {
    DivertDeployment {
        routing: DivertRouting::Set(Anycast),
        exclusive: true,
        ..divert
    }
}

impl Broker {
    fn bind(&mut self, address: &str, name: &str, routing: RoutingType) {
        let create = CreateQueue {
            address: address.into(),
            routing: Some(routing),
            ..queue(name)
        };
        assert_eq!(self.create(1, create), "done");
    }

    fn declare(&mut self, address: &str, routing: RoutingType) {
        let create = ResourceCommand::CreateAddress {
            address: address.into(),
            routing: vec![routing],
            auto_created: false,
        };
        self.resource(1, create);
    }

    /// Sends a message as client 1. Returns "done" or the refusal.
    fn outcome(&mut self, address: &str, routing: Option<RoutingType>) -> String {
        self.told(1);
        let ticket = self.send(1, message(address, "x"), routing);
        self.told(1)[0].replace(&format!("done {ticket}"), "done")
    }

    /// Sends one message that expires and one that its consumer rejects.
    fn expire_one_and_reject_one(&mut self, address: &str, queue: &str) {
        let mut late = message(address, "late");
        late.expiration = self.now.wall + 10;
        self.send(1, late, Some(Anycast));
        self.pass(30_001);
        self.send(1, message(address, "dead"), Some(Anycast));
        self.consume(1, 1, queue, Some(Anycast));
        self.settle(1, 1, 1, Outcome::Rejected);
        let counters = self.counters(queue);
        assert_eq!((counters.expired, counters.killed), (1, 1));
    }

    fn lengths<const N: usize>(&self, queues: [&str; N]) -> [usize; N] {
        queues.map(|queue| self.queue_len(queue).expect("the queue exists"))
    }

    fn unrouted(&self, address: &str) -> u64 {
        let addresses = &self.node.engine().state().addresses;
        addresses.named(address).expect("it exists").unrouted
    }
}

#[test]
fn an_anycast_send_is_refused_where_no_queue_can_be_created() {
    let mut broker = start(&[("#", no_queues())], vec![]);
    assert_eq!(broker.outcome("a", Some(Anycast)), MISSING);
    assert_eq!(broker.outcome("a", None), MISSING);
    broker.bind("a", "q", Anycast);
    assert_eq!(broker.outcome("a", Some(Anycast)), "done");
    broker.resource(1, ResourceCommand::DeleteQueue { queue: "q".into() });
    assert_eq!(broker.outcome("a", Some(Anycast)), MISSING);
    // Once it is a topic too, only a send that asks for a queue is refused.
    broker.bind("a", "subscription", Multicast);
    assert_eq!(broker.outcome("a", None), "done");
    assert_eq!(broker.outcome("a", Some(Anycast)), MISSING);
}

#[test]
fn a_refused_send_that_awaits_no_answer_is_counted() {
    let mut broker = start(&[("#", no_queues())], vec![]);
    let send = Send {
        message: message("a", "x").into(),
        routing: Some(Anycast),
        transaction: None,
        retain: false,
        packet: None,
        upload: None,
        ticket: None,
    };
    broker.ask(1, Command::Send(SESSION, send));
    assert_eq!(
        (broker.told(1).concat(), broker.unrouted("a")),
        (MISSING.to_owned(), 1)
    );
}

#[test]
fn an_anycast_send_is_refused_if_another_address_has_the_name_of_its_queue() {
    let mut broker = start(&[], vec![]);
    broker.bind("other", "a", Anycast);
    assert_eq!(broker.outcome("a", Some(Anycast)), MISSING);
}

#[test]
fn a_transaction_fails_if_its_queue_is_missing_at_the_send_or_at_the_commit() {
    for is_missing_at_send in [true, false] {
        let mut broker = start(&[("a", no_queues())], vec![]);
        let id = Some(TransactionId(1));
        broker.bind("a", "a", Anycast);
        broker.transaction(1, 1, TransactionCommand::Begin(SESSION));
        broker.send_in(1, message("b", "x"), Some(Anycast), id);
        if !is_missing_at_send {
            broker.send_in(1, message("a", "x"), Some(Anycast), id);
        }
        broker.resource(1, ResourceCommand::DeleteQueue { queue: "a".into() });
        if is_missing_at_send {
            broker.send_in(1, message("a", "x"), Some(Anycast), id);
            broker.bind("a", "a", Anycast);
        }
        broker.told(1);
        broker.transaction(1, 1, TransactionCommand::Commit(Some(Ticket(99))));
        assert_eq!(broker.told(1), [MISSING]);
        assert_eq!(broker.lengths(["b"]), [0]);
    }
}

#[test]
fn a_large_message_without_a_queue_is_refused_before_its_body() {
    let mut broker = start(&[("a", no_queues())], vec![]);
    let begin = Box::new(UploadBegin {
        session: SESSION,
        address: "a".into(),
        routing: Some(Anycast),
        ticket: Some(Ticket(1)),
    });
    broker.ask(1, Command::Upload(UploadId(1), UploadCommand::Begin(begin)));
    assert_eq!(broker.told(1), [MISSING]);
}

#[test]
fn send_to_dla_on_no_route_takes_only_messages_without_a_routing_type() {
    let settings = Overrides {
        auto_create_queues: Some(false),
        send_to_dla_on_no_route: Some(true),
        ..undelivered_to("failed::dead", "")
    };
    let mut broker = start(&[("a", settings)], vec![]);
    broker.bind("failed", "dead", Multicast);
    assert_eq!(broker.outcome("a", Some(Anycast)), MISSING);
    assert_eq!(broker.outcome("a", None), "done");
    assert_eq!(broker.lengths(["dead"]), [1]);
}

#[test]
fn an_address_without_a_queue_takes_what_a_divert_or_a_wildcard_queue_takes() {
    let reds = DivertDeployment {
        filter: "colour = 'red'".to_owned(),
        ..divert("d", "a", &["reds"])
    };
    let mut broker = start(&[("#", no_queues())], vec![reds]);
    broker.bind("reds", "reds", Anycast);
    assert_eq!(broker.outcome("a", Some(Anycast)), MISSING);
    let red = with_property(message("a", "x"), "colour", Value::Text("red"));
    broker.send(1, red, Some(Anycast));
    broker.bind("w.#", "all", Anycast);
    assert_eq!(broker.outcome("w.one", Some(Anycast)), "done");
    assert_eq!(broker.lengths(["reds", "all"]), [1, 1]);
}

#[test]
fn a_divert_without_a_destination_refuses_an_anycast_copy_and_counts_a_stripped_one() {
    let diverts = vec![
        typed(divert("typed", "b", &["a"])),
        divert("stripped", "c", &["a"]),
    ];
    let mut broker = start(&[("a", no_queues())], diverts);
    assert_eq!(broker.outcome("b", Some(Anycast)), MISSING);
    assert_eq!(broker.outcome("c", Some(Anycast)), "done");
    assert_eq!(
        (broker.lengths(["b", "c"]), broker.unrouted("a")),
        ([0, 1], 1)
    );
}

#[test]
fn a_divert_creates_the_routing_type_and_the_queue_that_its_copy_needs() {
    let diverts = vec![typed(divert("d", "a", &["topic", "b::q"]))];
    let mut broker = start(&[], diverts);
    broker.declare("topic", Multicast);
    assert_eq!(broker.outcome("a", None), "done");
    assert_eq!(broker.lengths(["topic", "q"]), [1, 1]);
}

#[test]
fn diverts_apply_to_a_message_that_is_sent_to_an_fqqn() {
    let mut broker = start(&[], vec![divert("d", "a", &["audit"])]);
    broker.bind("a", "one", Multicast);
    broker.bind("a", "two", Multicast);
    broker.bind("audit", "audit", Anycast);
    broker.outcome("a::one", None);
    assert_eq!(broker.lengths(["one", "two", "audit"]), [1, 0, 1]);
}

#[test]
fn diverts_and_wildcard_queues_of_an_undeclared_address_get_diverted_dead_and_mqtt_messages() {
    let closed = Overrides {
        auto_create_addresses: Some(false),
        ..undelivered_to("dead", "w.late")
    };
    let diverts = vec![divert("1", "dead", &["w.dead"])];
    let mut broker = start(&[("#", closed)], diverts);
    broker.declare("a", Anycast);
    broker.declare("w.#", Multicast);
    broker.bind("w.#", "all", Multicast);
    broker.expire_one_and_reject_one("a", "a");
    assert_eq!(broker.lengths(["all"]), [2]);
    broker.send(1, published("w.mqtt", "x", Qos::AtMostOnce), None);
    assert_eq!(broker.lengths(["all"]), [3]);
    assert!(broker.outcome("w.other", None).contains("AMQ229203"));
}

#[test]
fn a_full_address_drops_only_the_copies_for_its_own_queues() {
    let small = |messages| Overrides {
        address_full_policy: Some(AddressFullPolicy::Drop),
        max_size_messages: Some(Some(messages)),
        ..Overrides::default()
    };
    let settings = [("w.*", small(3)), ("w.a", small(1)), ("b", small(1))];
    let mut broker = start(&settings, vec![divert("d", "b", &["audit"])]);
    broker.bind("w.*", "all", Anycast);
    broker.bind("audit", "audit", Anycast);
    for _ in 0..5 {
        assert_eq!(broker.outcome("w.a", Some(Anycast)), "done");
        assert_eq!(broker.outcome("b", Some(Anycast)), "done");
    }
    assert_eq!(broker.lengths(["w.a", "all", "b", "audit"]), [1, 3, 1, 5]);
}

#[test]
fn dead_letter_and_expiry_addresses_may_name_one_queue() {
    let settings = undelivered_to("failed::dead", "failed::late");
    let mut broker = start(&[("a", settings)], vec![]);
    broker.bind("failed", "dead", Multicast);
    broker.bind("failed", "late", Multicast);
    broker.expire_one_and_reject_one("a", "a");
    broker.crash_and_restart();
    assert_eq!(broker.lengths(["a", "dead", "late"]), [0, 1, 1]);
}

#[test]
fn auto_created_dead_letter_and_expiry_queues_have_the_default_queue_routing_type() {
    let settings = Overrides {
        auto_create_dead_letter_resources: Some(true),
        auto_create_expiry_resources: Some(true),
        default_queue_routing_type: Some(Anycast),
        ..undelivered_to("DLA", "expired::late")
    };
    let mut broker = start(&[("#", settings)], vec![]);
    broker.expire_one_and_reject_one("a", "a");
    assert_eq!(broker.lengths(["DLQ.a", "late"]), [1, 1]);
    let queue = broker.node.engine().state().queues.named("DLQ.a");
    assert_eq!(queue.map(|queue| queue.routing()), Some(Anycast));
}

#[test]
fn a_message_on_a_wildcard_queue_expires_by_the_settings_of_the_address_it_was_sent_to() {
    let settings = Overrides {
        auto_create_queues: Some(false),
        ..undelivered_to("", "late")
    };
    let mut broker = start(&[("w.a", settings)], vec![]);
    broker.bind("w.#", "all", Anycast);
    broker.bind("late", "late", Anycast);
    broker.expire_one_and_reject_one("w.a", "all");
    assert_eq!(broker.lengths(["all", "late"]), [0, 1]);
}

#[test]
fn the_anycast_queues_of_each_matching_address_share_their_own_copy() {
    let mut broker = start(&[], vec![]);
    broker.bind("orders.eu", "orders.eu", Anycast);
    broker.bind("orders.#", "audit", Anycast);
    broker.bind("orders.*", "one", Anycast);
    broker.bind("orders.*", "two", Anycast);
    for _ in 0..10 {
        broker.outcome("orders.eu", Some(Anycast));
    }
    let lengths = broker.lengths(["orders.eu", "audit", "one", "two"]);
    assert_eq!(lengths, [10, 10, 5, 5]);
}

#[test]
fn anycast_queues_with_a_matching_consumer_are_preferred() {
    let mut broker = start(&[], vec![]);
    for name in ["idle", "one", "selective", "two"] {
        broker.bind("a", name, Anycast);
    }
    broker.consume(1, 1, "a::one", None);
    broker.consume(1, 2, "a::two", None);
    broker.consume_with(1, 3, "a::selective", None, |it| {
        it.selector = "n = 1".into()
    });
    for _ in 0..10 {
        broker.outcome("a", Some(Anycast));
    }
    let lengths = broker.lengths(["idle", "one", "selective", "two"]);
    assert_eq!(lengths, [0, 5, 0, 5]);
}

#[test]
fn a_selector_becomes_the_filter_of_an_auto_created_multicast_queue_only() {
    let mut broker = start(&[], vec![]);
    for (consumer, fqqn, routing) in [(1, "a::reds", Multicast), (2, "a::work", Anycast)] {
        let reds = |open: &mut ConsumerOpen| open.selector = "colour = 'red'".into();
        broker.consume_with(1, consumer, fqqn, Some(routing), reds);
    }
    for colour in ["blue", "red", "blue"] {
        let message = with_property(message("a", "x"), "colour", Value::Text(colour));
        broker.send(1, message, None);
    }
    assert_eq!(broker.lengths(["reds", "work"]), [1, 3]);
    broker.told(1);
    broker.consume_with(1, 3, "a::reds", None, |it| it.selector = "n = 1".into());
    assert!(broker.told(1).concat().contains("filter mismatch"));
}

#[test]
fn mqtt_topics_are_multicast_whatever_the_default_routing_types_are() {
    let anycast = Overrides {
        default_address_routing_type: Some(Anycast),
        default_queue_routing_type: Some(Anycast),
        ..Overrides::default()
    };
    let mut broker = start(&[("#", anycast)], vec![]);
    broker.send(1, published("home.door", "early", Qos::AtLeastOnce), None);
    broker.declare("work", Anycast);
    for (client, id) in [(2, "x"), (3, "y")] {
        broker.attach(client, attach(id));
        for (consumer, filter) in [(1, "home.door"), (2, "home.#"), (3, "work")] {
            broker.consume_with(client, consumer, filter, None, |open| {
                *open = subscription(open.clone(), id, filter, Qos::AtLeastOnce);
            });
        }
    }
    for topic in ["home.door", "home.hall", "work"] {
        broker.send(1, published(topic, "x", Qos::AtLeastOnce), None);
    }
    let queues = ["x.home.door", "y.home.door", "x.home.#", "y.home.#", "work"];
    assert_eq!(broker.lengths(queues), [1, 1, 2, 2, 1]);
    let others = ["home.door", "home.hall", "x.work"];
    assert_eq!(others.map(|name| broker.queue_len(name)), [None; 3]);
}

#[test]
fn a_topic_without_subscribers_counts_its_messages_and_only_an_unexpected_one_warns() {
    let mut broker = start(&[], vec![]);
    let topic = CreateQueue {
        routing: Some(Multicast),
        filter: "_AMQX=-1".to_owned(),
        ..temporary("temporary")
    };
    broker.create(1, topic);
    broker.declare("declared", Multicast);
    for (address, routing, warns) in [
        ("temporary", None, false),
        ("deleted", Some(Multicast), false),
        ("declared", Some(Multicast), true),
        ("mistyped", None, true),
    ] {
        broker.noticed();
        assert_eq!(broker.outcome(address, routing), "done");
        let is_warning = |notice: &Notice| matches!(notice, Notice::Unrouted { .. });
        assert_eq!(broker.noticed().iter().any(is_warning), warns, "{address}");
        assert_eq!(broker.unrouted(address), 1);
    }
}
