// SPDX-License-Identifier: Apache-2.0
//! Messages that name the same group go to the same consumer (manual, chapter Message Grouping).

use hind_model::address::routing_type::RoutingType::Anycast;
use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::message::Message;
use hind_model::message::properties::{GROUP_ID, GROUP_SEQUENCE, PropertiesBuilder, Value};

use crate::harness::broker::*;
use crate::harness::paging::small;

/// `"a1"`: the first message of group `a`; `"-1"`: one without a group.
fn grouped(body: &str) -> Message {
    let group = &body[..1];
    match group {
        "-" => message("q", body),
        _ => with_property(message("q", body), GROUP_ID, Value::Text(group)),
    }
}

fn last_of_group(body: &str) -> Message {
    let mut builder = PropertiesBuilder::default();
    builder.push(GROUP_ID, Value::Text(&body[..1]));
    builder.push(GROUP_SEQUENCE, Value::Int(-1));
    let mut last = message("q", body);
    last.properties = builder.finish();
    last
}

/// Client 1 has the consumers, client 2 sends.
fn broker(settings: AddressSettingsOverrides, consumers: u64) -> Broker {
    let mut broker = Broker::with(&[("#", settings)]);
    broker.connect(1, "a");
    broker.connect(2, "a");
    broker.consumers(1, "q", 1..=consumers);
    broker
}

impl Broker {
    fn send_grouped(&mut self, bodies: &[&str]) {
        for body in bodies {
            self.send(2, grouped(body), Some(Anycast));
        }
    }
}

#[test]
fn messages_in_a_message_group_are_always_consumed_by_the_same_consumer() {
    let mut broker = broker(AddressSettingsOverrides::default(), 2);
    broker.send_grouped(&["a1", "b1", "b2", "a2", "-1", "-2", "b3", "a3"]);
    let told = broker.told(1);
    let by = |consumer: &str, group: &str| {
        let mine = told.iter().filter_map(|line| line.strip_prefix(consumer));
        mine.filter(|line| line.starts_with(group)).count()
    };
    assert_eq!(
        (by("1 ", "a"), by("2 ", "b"), by("1 ", "-") + by("2 ", "-")),
        (3, 3, 2),
        "{told:?}"
    );
}

#[test]
fn when_the_consumer_of_a_group_closes_another_receives_all_its_messages_in_order() {
    let mut broker = broker(AddressSettingsOverrides::default(), 2);
    broker.send_grouped(&["a1", "a2", "a3"]);
    broker.settle(1, 1, 1, Outcome::Accepted);
    broker.told(1);
    broker.close(1, 1);
    broker.send_grouped(&["a4"]);
    assert_eq!(broker.told(1), ["2 a2 #1", "2 a3 #2", "2 a4 #3"]);
}

#[test]
fn a_consumer_without_credit_holds_up_its_own_groups_only() {
    let mut broker = broker(AddressSettingsOverrides::default(), 0);
    for consumer in 1..=2 {
        let credit = Credit::messages(if consumer == 1 { 1 } else { 100 });
        broker.consume_with(1, consumer, "q", Some(Anycast), |open| open.credit = credit);
    }
    broker.told(1);
    broker.send_grouped(&["a1", "a2", "b1", "-1", "a3", "b2"]);
    assert_eq!(broker.told(1), ["1 a1 #1", "2 b1 #1", "2 -1 #2", "2 b2 #3"]);
    broker.close(1, 1);
    assert_eq!(broker.told(1), ["2 a1 #4", "2 a2 #5", "2 a3 #6"]);
}

#[test]
fn a_negative_sequence_number_closes_the_group_and_the_next_message_may_go_to_another_consumer() {
    let mut broker = broker(AddressSettingsOverrides::default(), 2);
    broker.send_grouped(&["a1", "a2"]);
    broker.send(2, last_of_group("a3"), Some(Anycast));
    assert_eq!(broker.told(1), ["1 a1 #1", "1 a2 #2", "1 a3 #3"]);
    broker.send_grouped(&["a4", "a5"]);
    assert_eq!(broker.told(1), ["2 a4 #1", "2 a5 #2"]);
}

#[test]
fn what_others_passed_over_behind_the_end_of_a_group_goes_to_them() {
    let mut broker = broker(AddressSettingsOverrides::default(), 0);
    let credit = |open: &mut ConsumerOpen| open.credit = Credit::messages(1);
    broker.consume_with(1, 1, "q", Some(Anycast), credit);
    broker.send_grouped(&["a1"]);
    broker.consumers(1, "q", 2..=2);
    broker.send(2, last_of_group("a2"), Some(Anycast));
    broker.send_grouped(&["a3"]);
    assert_eq!(
        broker.told(1),
        Vec::<String>::new(),
        "it belongs to the first"
    );
    let more = ConsumerCommand::Credit(Credit::messages(1));
    broker.ask(1, Command::Consumer(hind_model::id::ConsumerId(1), more));
    assert_eq!(broker.told(1), ["1 a2 #2", "2 a3 #1"]);
}

#[test]
fn the_first_message_of_a_group_for_a_consumer_carries_the_header_that_was_set_for_it() {
    let settings = AddressSettingsOverrides {
        default_group_first_key: Some(Some("First".to_owned())),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = broker(settings, 1);
    broker.send_grouped(&["a1", "a2", "-1", "b1"]);
    let events = std::mem::take(&mut broker.events);
    let first = |event: &Event| match event {
        Event::Deliver(delivery) => {
            Some(delivery.message.properties.get("First") == Some(Value::Boolean(true)))
        }
        _ => None,
    };
    let marked: Vec<bool> = events
        .iter()
        .filter_map(|(_, event)| first(event))
        .collect();
    assert_eq!(marked, [true, false, false, true]);
}

#[test]
fn a_rebalance_gives_groups_out_anew_when_a_consumer_is_added() {
    let settings = AddressSettingsOverrides {
        default_group_rebalance: Some(true),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = broker(settings, 1);
    broker.send_grouped(&["a1", "b1"]);
    broker.told(1);
    broker.consumers(1, "q", 2..=2);
    broker.send_grouped(&["a2", "b2"]);
    assert_eq!(broker.told(1), ["2 a2 #1", "1 b2 #3"]);
}

#[test]
fn with_a_pause_nothing_is_dispatched_after_a_rebalance_until_messages_in_flight_are_processed() {
    let settings = AddressSettingsOverrides {
        default_group_rebalance: Some(true),
        default_group_rebalance_pause_dispatch: Some(true),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = broker(settings, 1);
    broker.send_grouped(&["a1", "b1"]);
    assert_eq!(broker.told(1).len(), 2);
    broker.consumers(1, "q", 2..=2);
    broker.send_grouped(&["a2"]);
    broker.settle(1, 1, 1, Outcome::Accepted);
    assert_eq!(broker.told(1).len(), 1, "only the settlement is confirmed");
    broker.settle(1, 1, 2, Outcome::Accepted);
    assert_eq!(broker.told(1)[0], "2 a2 #1");
}

#[test]
fn groups_share_as_many_buckets_as_are_set_and_with_none_they_mean_nothing() {
    let buckets = |count| AddressSettingsOverrides {
        default_group_buckets: Some(Some(count)),
        ..AddressSettingsOverrides::default()
    };
    let of_first = |told: Vec<String>| told.iter().filter(|line| line.starts_with("1 ")).count();
    let mut one = broker(buckets(1), 2);
    one.send_grouped(&["a1", "b1", "c1", "d1"]);
    assert_eq!(of_first(one.told(1)), 4);
    let mut none = broker(buckets(0), 2);
    none.send_grouped(&["a1", "a2", "a3", "a4"]);
    assert_eq!(of_first(none.told(1)), 2);
}

#[test]
fn on_an_address_that_pages_and_after_a_crash_a_group_stays_together_and_in_order() {
    let mut broker = broker(small(), 0);
    let names = ["a", "b", "c"];
    let all: Vec<String> = (0..60).map(|n| format!("{}{n}", names[n % 3])).collect();
    broker.send_grouped(&all.iter().map(String::as_str).collect::<Vec<_>>());
    broker.crash_and_restart();
    broker.connect(3, "a");
    for consumer in 1..=2 {
        let credit = Credit::messages(3);
        broker.consume_with(3, consumer, "q", Some(Anycast), |open| open.credit = credit);
    }
    let mut seen: Vec<(u64, String)> = Vec::new();
    loop {
        let told = broker.told(3);
        let deliveries = told.iter().filter(|line| !line.starts_with("done"));
        let deliveries: Vec<Vec<&str>> = deliveries.map(|line| line.split(' ').collect()).collect();
        if deliveries.is_empty() {
            break;
        }
        for words in deliveries {
            let consumer: u64 = words[0].parse().expect("a consumer");
            let delivery: u64 = words[2][1..].parse().expect("a delivery");
            seen.push((consumer, words[1].to_owned()));
            broker.settle(3, consumer, delivery, Outcome::Accepted);
            let more = ConsumerCommand::Credit(Credit::messages(1));
            broker.ask(
                3,
                Command::Consumer(hind_model::id::ConsumerId(consumer), more),
            );
        }
    }
    assert_eq!(seen.len(), 60);
    for name in names {
        let of_group: Vec<_> = seen
            .iter()
            .filter(|(_, body)| body.starts_with(name))
            .collect();
        let bodies: Vec<&String> = of_group.iter().map(|(_, body)| body).collect();
        let sent: Vec<&String> = all.iter().filter(|body| body.starts_with(name)).collect();
        assert_eq!(bodies, sent);
        assert!(
            of_group
                .iter()
                .all(|(consumer, _)| *consumer == of_group[0].0),
            "{name}: {seen:?}"
        );
    }
}

#[test]
fn what_was_found_ahead_in_pages_for_a_selector_comes_to_others_in_its_turn() {
    let settings = AddressSettingsOverrides {
        max_size_messages: Some(Some(3)),
        page_size_bytes: Some(1_500),
        max_read_page_messages: Some(Some(2)),
        ..AddressSettingsOverrides::default()
    };
    let mut broker = broker(settings, 0);
    // The first consumer has the group that fills the memory; behind it in pages is another.
    broker.consume_with(1, 1, "q", Some(Anycast), |open| {
        open.credit = Credit::messages(1)
    });
    broker.send_grouped(&["a0", "a1", "a2", "a3", "a4", "b5", "b6", "b7"]);
    let dark = with_property(grouped("b8"), "shade", Value::Text("dark"));
    broker.send(2, dark, Some(Anycast));
    broker.consume(1, 2, "q", Some(Anycast));
    broker.consume_with(1, 3, "q", Some(Anycast), |open| {
        open.selector = "shade = 'dark'".into()
    });
    crate::load::settle_down(&mut broker);
    let told = broker.told(1);
    let delivered: Vec<_> = told
        .iter()
        .filter(|line| !line.starts_with("done"))
        .collect();
    assert_eq!(delivered, ["1 a0 #1", "3 b8 #1"]);
}

#[test]
fn an_operator_lists_the_groups_and_resets_one_or_all_of_them() {
    let mut broker = Broker::managed(hind_ha::Settings::default());
    broker.connect(2, "a");
    broker.connect(3, "a");
    broker.consumers(3, "q", 1..=2);
    broker.send_grouped(&["a1", "b1"]);
    assert_eq!(broker.attribute("queue.q", "GroupCount"), "[2]");
    let groups = broker.result("queue.q", "listGroupsAsJSON", "");
    assert!(
        groups.contains(r#"{\"groupID\":\"a\",\"consumerID\":1,"#),
        "{groups}"
    );
    assert!(
        groups.contains(r#"{\"groupID\":\"b\",\"consumerID\":2,"#),
        "{groups}"
    );
    assert_eq!(broker.result("queue.q", "resetGroup", r#"["a"]"#), "null");
    assert_eq!(broker.attribute("queue.q", "GroupCount"), "[1]");
    assert_eq!(broker.result("queue.q", "resetAllGroups", ""), "null");
    assert_eq!(broker.attribute("queue.q", "GroupCount"), "[0]");
}
