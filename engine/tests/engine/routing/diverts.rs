// SPDX-License-Identifier: Apache-2.0
//! What is sent to one address goes to others as well, or instead (manual, chapter Diverting and Splitting Message Flows).

use hind_engine::address::divert::{DivertDeployment, DivertRouting};
use hind_ha::Settings;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::address::settings::{AddressFullPolicy, AddressSettingsOverrides};
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::id::*;
use hind_model::message::Message;
use hind_model::message::properties::{self, Value};

use crate::harness::broker::*;
use crate::harness::paging::{bodies, small};

pub(crate) fn divert(name: &str, address: &str, forwarding: &[&str]) -> DivertDeployment {
    DivertDeployment {
        name: name.into(),
        address: address.into(),
        forwarding: forwarding.iter().map(|name| (*name).into()).collect(),
        filter: String::new(),
        exclusive: false,
        routing: DivertRouting::Strip,
        headers: Vec::new(),
        routing_name: None,
    }
}

pub(super) fn exclusive(divert: DivertDeployment) -> DivertDeployment {
    DivertDeployment {
        exclusive: true,
        ..divert
    }
}

fn broker(
    diverts: Vec<DivertDeployment>,
    address_settings: &[(&str, AddressSettingsOverrides)],
) -> Broker {
    let mut settings = Settings::default();
    settings.engine.diverts = diverts;
    let anycast = AddressSettingsOverrides {
        default_address_routing_type: Some(Anycast),
        ..AddressSettingsOverrides::default()
    };
    for (pattern, overrides) in [("#", anycast)].iter().chain(address_settings) {
        let matches = &mut settings.engine.address_settings;
        matches.insert(pattern, overrides.clone()).expect("a match");
    }
    let mut broker = Broker::start(settings);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker
}

impl Broker {
    /// Messages on each of the queues; none where there is no queue.
    fn counts(&self, queues: &[&str]) -> Vec<usize> {
        queues
            .iter()
            .map(|queue| self.queue_len(queue).unwrap_or(0))
            .collect()
    }

    fn delivered(&mut self, queue: &str) -> Vec<std::sync::Arc<Message>> {
        self.consume(1, 99, queue, Some(Anycast));
        let events = std::mem::take(&mut self.events);
        let messages = events.into_iter().filter_map(|(_, event)| match event {
            Event::Deliver(delivery) => Some(delivery.message),
            _ => None,
        });
        messages.collect()
    }
}

#[test]
fn an_exclusive_divert_routes_matching_messages_to_the_new_address_only() {
    let mut only_ny = exclusive(divert("prices", "updates", &["forwarding"]));
    only_ny.filter = "office = 'New York'".to_owned();
    let mut broker = broker(vec![only_ny], &[]);
    for office in ["New York", "Paris"] {
        let update = with_property(message("updates", office), "office", Value::Text(office));
        broker.send(2, update, Some(Anycast));
    }
    assert_eq!(broker.counts(&["updates", "forwarding"]), [1, 1]);
    broker.crash_and_restart();
    assert_eq!(broker.counts(&["updates", "forwarding"]), [1, 1]);
}

#[test]
fn a_non_exclusive_divert_forwards_a_copy_that_names_its_origin() {
    let mut broker = broker(vec![divert("spy", "orders", &["spies"])], &[]);
    broker.send(2, message("orders", "one"), Some(Anycast));
    assert_eq!(broker.counts(&["orders", "spies"]), [1, 1]);
    let copy = &broker.delivered("spies")[0];
    assert_eq!(&*copy.address, "spies");
    assert_eq!(
        copy.properties.text(properties::ORIGINAL_ADDRESS),
        Some("orders")
    );
    assert_eq!(
        copy.properties.text(properties::ORIGINAL_QUEUE),
        Some("spy")
    );
}

#[test]
fn a_composite_divert_forwards_to_all_of_its_addresses_and_adds_its_headers() {
    let mut shipping = divert("shipping", "shipping", &["dallas", "chicago", "denver"]);
    shipping.headers = vec![("via".into(), "divert".into())];
    let mut broker = broker(vec![shipping], &[]);
    broker.send(2, message("shipping", "one"), Some(Anycast));
    assert_eq!(
        broker.counts(&["shipping", "dallas", "chicago", "denver"]),
        [1, 1, 1, 1]
    );
    let copy = &broker.delivered("denver")[0];
    assert_eq!(copy.properties.text("via"), Some("divert"));
}

#[test]
pub(super) fn exclusive_diverts_are_processed_first_and_if_one_diverts_the_others_are_not() {
    let diverts = vec![
        divert("copy", "a", &["b"]),
        exclusive(divert("move", "a", &["c"])),
    ];
    let mut broker = broker(diverts, &[]);
    broker.send(2, message("a", "one"), Some(Anycast));
    assert_eq!(broker.counts(&["a", "b", "c"]), [0, 0, 1]);
}

#[test]
fn the_routing_type_is_stripped_passed_or_set() {
    let to = |routing| DivertDeployment {
        routing,
        ..divert("d", "from", &["to"])
    };
    for (routing, anycast, multicast) in [
        (DivertRouting::Strip, 1, 1),
        (DivertRouting::Pass, 1, 0),
        (DivertRouting::Set(Anycast), 1, 0),
        (DivertRouting::Set(Multicast), 0, 1),
    ] {
        let mut broker = broker(vec![to(routing)], &[]);
        broker.consume(1, 1, "to", Some(Anycast));
        broker.consume(1, 2, "to", Some(Multicast));
        broker.told(1);
        broker.send(2, message("from", "one"), Some(Anycast));
        let told = broker.told(1);
        let of = |consumer: &str| {
            told.iter()
                .filter(|line| line.starts_with(consumer))
                .count()
        };
        assert_eq!((of("1 "), of("2 ")), (anycast, multicast), "{routing:?}");
    }
}

#[test]
fn loops_of_diverts_end_and_lose_nothing() {
    let back_and_forth = vec![divert("there", "a", &["b"]), divert("back", "b", &["a"])];
    let mut copying = broker(back_and_forth, &[]);
    copying.send(2, message("a", "one"), Some(Anycast));
    copying.send(2, message("b", "two"), Some(Anycast));
    assert_eq!(copying.counts(&["a", "b"]), [2, 2], "each has each once");
    let round = vec![
        exclusive(divert("there", "a", &["b"])),
        exclusive(divert("back", "b", &["a"])),
        exclusive(divert("self", "c", &["c"])),
    ];
    let mut moving = broker(round, &[]);
    for address in ["a", "b", "c"] {
        moving.send(2, message(address, "one"), Some(Anycast));
    }
    assert_eq!(moving.counts(&["a", "b", "c"]), [1, 1, 1]);
}

#[test]
fn a_divert_on_a_wildcard_address_takes_what_is_sent_to_each_that_matches() {
    let mut broker = broker(vec![divert("all", "orders.#", &["audit"])], &[]);
    for address in ["orders.eu", "orders.us.east", "invoices"] {
        broker.send(2, message(address, "one"), Some(Anycast));
    }
    assert_eq!(broker.counts(&["audit"]), [2]);
}

#[test]
fn what_is_diverted_in_a_transaction_is_there_when_that_commits() {
    let mut broker = broker(vec![divert("copy", "a", &["b"])], &[]);
    broker.transaction(2, 1, TransactionCommand::Begin(SESSION));
    broker.send_in(
        2,
        message("a", "one"),
        Some(Anycast),
        Some(TransactionId(1)),
    );
    assert_eq!(broker.counts(&["a", "b"]), [0, 0]);
    broker.transaction(2, 1, TransactionCommand::Commit(None));
    assert_eq!(broker.counts(&["a", "b"]), [1, 1]);
}

#[test]
fn a_forwarding_address_that_pages_gets_everything_in_order() {
    let mut broker = broker(
        vec![exclusive(divert("move", "a", &["b"]))],
        &[("b", small())],
    );
    broker.send_many(2, "a", 0..40);
    assert_eq!((broker.count("b"), broker.queue_len("b")), (40, Some(3)));
    broker.crash_and_restart();
    broker.connect(1, "a");
    broker.consume(1, 1, "b", Some(Anycast));
    assert_eq!(broker.drain(1, 1), bodies(0..40));
}

#[test]
fn a_full_forwarding_address_refuses_or_blocks_the_producer_by_its_own_policy() {
    for (policy, told, forwarded) in [
        (AddressFullPolicy::Fail, "refused AMQ229102", 1),
        (AddressFullPolicy::Block, "Blocked", 2),
        (AddressFullPolicy::Drop, "done", 1),
    ] {
        let full = AddressSettingsOverrides {
            max_size_messages: Some(Some(1)),
            address_full_policy: Some(policy),
            ..AddressSettingsOverrides::default()
        };
        let mut broker = broker(vec![divert("copy", "a", &["b"])], &[("b", full)]);
        broker.send(2, message("a", "one"), Some(Anycast));
        broker.told(2);
        broker.send(2, message("a", "two"), Some(Anycast));
        let answer = broker.told(2);
        assert!(answer[0].starts_with(told), "{policy}: {answer:?}");
        let own = if policy == AddressFullPolicy::Fail {
            1
        } else {
            2
        };
        assert_eq!(broker.counts(&["a", "b"]), [own, forwarded], "{policy}");
    }
}

#[test]
fn a_divert_may_be_made_and_ended_while_the_broker_runs() {
    let mut broker = broker(Vec::new(), &[]);
    broker
        .operate(|engine, _| engine.create_divert(divert("copy", "a", &["b"])))
        .expect("made");
    broker.send(2, message("a", "one"), Some(Anycast));
    assert!(broker.operate(|engine, _| engine.destroy_divert("copy")));
    broker.send(2, message("a", "two"), Some(Anycast));
    assert_eq!(broker.counts(&["a", "b"]), [2, 1]);
}

#[test]
fn diverts_that_share_a_routing_name_take_turns() {
    let shared = |name, to| DivertDeployment {
        routing_name: Some("cities".into()),
        ..divert(name, "orders", &[to])
    };
    let alone = divert("spy", "orders", &["spies"]);
    let diverts = vec![shared("one", "dallas"), alone, shared("two", "denver")];
    let mut broker = broker(diverts, &[]);
    for n in 0..4 {
        broker.send(2, message("orders", &n.to_string()), Some(Anycast));
    }
    assert_eq!(
        broker.counts(&["orders", "dallas", "denver", "spies"]),
        [4, 2, 2, 4]
    );
}
