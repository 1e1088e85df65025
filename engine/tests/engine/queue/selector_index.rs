// SPDX-License-Identifier: Apache-2.0
//! Selectors with an equality are found by an index: with the results of a scan, and at a cost that does not grow.

use hind_ha::input::Input;

use hind_model::address::settings::AddressSettingsOverrides;
use hind_model::command::*;
use hind_model::event::Event;
use hind_model::id::*;
use hind_model::message::Message;
use hind_model::message::properties::{GROUP_ID, SCHEDULED_DELIVERY, Value};
use hind_model::random::Random;

use crate::cluster::nodes::Nodes;
use crate::harness::broker::*;
use crate::harness::paging::*;
use crate::paging::basics::*;

fn keyed(address: &str, key: u64) -> Message {
    let sent = message(address, &format!("m{key}"));
    with_property(sent, "k", Value::Text(&key.to_string()))
}

fn adding(mut message: Message, name: &str, value: Value<'_>) -> Message {
    let mut properties = message.properties.without(&[name]);
    properties.push(name, value);
    message.properties = properties.finish();
    message
}

fn equals(key: u64) -> String {
    format!("k = '{key}'")
}

/// The same condition in a form that no index can answer.
fn like(key: u64) -> String {
    format!("k LIKE '{key}'")
}

impl Broker {
    fn select(&mut self, consumer: u64, address: &str, selector: String) {
        self.consume_with(1, consumer, address, routing(address), |open| {
            open.selector = selector
        });
    }

    fn send_keys(&mut self, keys: std::ops::Range<u64>) {
        for key in keys {
            self.send(1, keyed("q", key), routing("q"));
        }
    }

    fn close_consumer(&mut self, consumer: u64) {
        let close = ConsumerCommand::Close(None);
        self.ask(1, Command::Consumer(ConsumerId(consumer), close));
    }

    fn run_until_idle(&mut self) {
        for _ in 0..100_000 {
            if !self.is_busy() {
                return;
            }
            self.input(Input::Time);
        }
        panic!("the work does not end");
    }

    /// The deliveries since the last look, as consumer, delivery and body.
    fn deliveries(&mut self) -> Vec<(u64, u64, String)> {
        self.run_until_idle();
        let told = std::mem::take(&mut self.events).into_iter();
        let deliveries = told.filter_map(|(_, event)| match &event {
            Event::Deliver(it) => Some((it.consumer.0, it.delivery.0, describe(event.clone()))),
            _ => None,
        });
        Vec::from_iter(deliveries.map(|(consumer, delivery, line)| {
            (
                consumer,
                delivery,
                line.split(' ').nth(1).expect("a body").to_owned(),
            )
        }))
    }

    fn bodies_delivered(&mut self) -> Vec<String> {
        self.deliveries().into_iter().map(|it| it.2).collect()
    }

    /// The units of work of `act` and its consequences.
    fn work_of<T>(&mut self, act: impl FnOnce(&mut Self) -> T) -> u64 {
        self.run_until_idle();
        let before = self.node.engine().work_done();
        act(self);
        self.run_until_idle();
        self.node.engine().work_done() - before
    }
}

fn unchecked(settings: AddressSettingsOverrides) -> Broker {
    let mut broker = Broker::with(&[("#", settings)]);
    broker.is_checked = false;
    broker.connect(1, "a");
    broker
}

fn large_pages() -> AddressSettingsOverrides {
    AddressSettingsOverrides {
        page_size_bytes: Some(40_000),
        ..small()
    }
}

/// A seeded mix of sends, consumers and outcomes. Returns every delivery, and the messages that are left.
fn history(seed: u64, selector: fn(u64) -> String) -> (Vec<(u64, u64, String)>, u64) {
    let address = ["q", "q", "news"][seed as usize % 3];
    let is_paged = seed % 2 == 1;
    let mut broker = if is_paged {
        paging()
    } else {
        Broker::with(&[])
    };
    broker.connect(1, "a");
    let (mut random, mut all, mut unsettled, mut open) =
        (Random::new(seed), vec![], vec![], vec![]);
    let mut below = |limit: usize| random.number() % limit as u64;
    for step in 1..400 {
        match below(10) {
            0..2 if open.len() < 30 => {
                let key = below(if address == "q" { 60 } else { 20 });
                // Competing consumers share what may be read ahead, so their messages would depend on where each read ends.
                if !is_paged || open.iter().all(|(_, other)| *other != key) {
                    broker.select(step, address, selector(key));
                    open.push((step, key));
                }
            }
            2 if open.len() > 5 && (address == "q" || below(4) == 0) => {
                let (consumer, _) = open.swap_remove(below(open.len()) as usize);
                broker.close_consumer(consumer);
                unsettled.retain(|it: &(u64, u64, String)| it.0 != consumer);
            }
            3..6 if !unsettled.is_empty() => {
                let (consumer, delivery, _) = unsettled.remove(below(unsettled.len()) as usize);
                let outcome = [Outcome::Accepted, Outcome::Accepted, Outcome::Failed];
                broker.settle(1, consumer, delivery, outcome[below(3) as usize]);
            }
            _ => {
                let mut sent = keyed(address, below(60));
                sent.body = message(address, &step.to_string()).body;
                sent.priority = [4, 4, 7][below(3) as usize];
                if seed % 4 > 1 {
                    sent = adding(sent, GROUP_ID, Value::Text(&below(9).to_string()));
                }
                broker.send(1, sent, routing(address));
            }
        }
        let mut delivered = broker.deliveries();
        // Two consumers cannot tell in which order they were served.
        delivered.sort_by_key(|it| it.0);
        unsettled.extend(delivered.iter().cloned());
        all.extend(delivered);
    }
    let state = broker.node.engine().state();
    let left = state.queues.iter().map(|it| state.message_count(it.id()));
    (all, left.sum())
}

#[test]
fn with_and_without_an_index_each_consumer_gets_the_same_messages_in_the_same_order() {
    for seed in 0..18 {
        let (indexed, scanned) = (history(seed, equals), history(seed, like));
        assert!(indexed.0.len() > 20, "seed {seed}: {indexed:?}");
        assert_eq!(indexed, scanned, "seed {seed}");
    }
}

#[test]
fn a_message_costs_the_same_among_many_consumers_or_subscriptions() {
    for address in ["q", "news"] {
        let cost = |consumers: u64| {
            let mut broker = unchecked(AddressSettingsOverrides::default());
            (0..consumers).for_each(|it| broker.select(it, address, equals(it)));
            broker.send(1, keyed(address, 0), routing(address));
            broker.deliveries();
            let work = broker.work_of(|it| it.send(1, keyed(address, 17), routing(address)));
            assert_eq!(broker.deliveries(), [(17, 1, "m17".to_owned())]);
            work
        };
        assert_eq!(cost(400), cost(40), "{address}");
    }
}

#[test]
fn a_message_of_a_group_costs_the_same_among_many_consumers() {
    let cost = |consumers: u64| {
        let mut broker = unchecked(AddressSettingsOverrides::default());
        (0..consumers).for_each(|it| broker.select(it, "q", String::new()));
        let grouped = || with_property(message("q", "m"), GROUP_ID, Value::Text("g"));
        broker.send(1, grouped(), routing("q"));
        let work = broker.work_of(|it| it.send(1, grouped(), routing("q")));
        assert_eq!(
            broker.deliveries(),
            [1, 2].map(|it| (0, it, "m".to_owned()))
        );
        work
    };
    assert_eq!(cost(400), cost(40));
}

#[test]
fn a_reply_is_found_without_examining_the_backlog_again() {
    for (settings, limit) in [
        (AddressSettingsOverrides::default(), 100),
        (large_pages(), 1_200),
    ] {
        let mut broker = unchecked(settings);
        broker.send_keys(0..4_000);
        let mut request = |key: u64| {
            let work = broker.work_of(|it| it.select(key, "q", equals(key)));
            assert_eq!(broker.bodies_delivered(), [format!("m{key}")]);
            broker.settle(1, key, 1, Outcome::Accepted);
            broker.close_consumer(key);
            work
        };
        assert!(request(3_999) > 3 * limit);
        for key in [3_000, 3_998, 10] {
            let work = request(key);
            assert!(work < limit, "{work} units for {key}");
        }
    }
}

#[test]
fn the_last_of_more_consumers_than_one_round_can_ask_gets_its_message() {
    let mut broker = unchecked(AddressSettingsOverrides::default());
    (0..9_000).for_each(|it| broker.select(it, "q", like(it)));
    // Each of these wakes all consumers, and none takes it.
    broker.send(1, keyed("q", 9_000), routing("q"));
    broker.send(1, keyed("q", 8_999), routing("q"));
    assert_eq!(broker.bodies_delivered(), ["m8999"]);
}

#[test]
fn later_searches_of_the_pages_do_not_delay_the_oldest() {
    let mut broker = unchecked(small());
    broker.send_keys(0..300);
    let pages = broker.pages_left();
    broker.page_answers = Some(Vec::new());
    broker.select(0, "q", like(299));
    for later in 1..pages as u64 + 5 {
        broker.select(later, "q", like(1_000 + later));
        broker.answer_pages();
    }
    assert_eq!(broker.bodies_delivered(), ["m299"]);
}

#[test]
fn a_scheduled_message_behind_unselected_ones_reaches_its_consumer_when_it_is_due() {
    let mut broker = unchecked(small());
    broker.send_keys(0..50);
    let due = Value::Long((broker.now.wall + 5_000) as i64);
    broker.send(
        1,
        adding(keyed("q", 50), SCHEDULED_DELIVERY, due),
        routing("q"),
    );
    broker.select(1, "q", equals(50));
    assert_eq!(broker.bodies_delivered(), [""; 0]);
    broker.pass(5_000);
    assert_eq!(broker.bodies_delivered(), ["m50"]);
}

#[test]
fn a_browser_finds_its_messages_far_apart_in_a_backlog() {
    let mut broker = unchecked(AddressSettingsOverrides::default());
    broker.send_keys(0..4_000);
    for (browser, [first, second]) in (1..).zip([[100, 3_000], [0, 3_999], [50, 2_000]]) {
        broker.consume_with(1, browser, "q", routing("q"), |open| {
            (open.selector, open.browse) = (format!("k IN ('{first}', '{second}')"), true);
        });
        assert_eq!(
            broker.bodies_delivered(),
            [first, second].map(|it| format!("m{it}"))
        );
    }
}

#[test]
fn a_message_costs_the_same_among_many_subscriptions_of_another_node() {
    let cost = |subscriptions: u64| {
        let mut nodes = Nodes::start(2);
        nodes[1].is_checked = false;
        (0..subscriptions).for_each(|it| nodes[1].select(it, "news", equals(it)));
        nodes.exchange();
        nodes[0].send(1, keyed("news", 0), routing("news"));
        let work = nodes[0].work_of(|it| it.send(1, keyed("news", 17), routing("news")));
        nodes.exchange();
        assert_eq!(nodes[1].bodies_delivered(), ["m0", "m17"]);
        work
    };
    assert_eq!(cost(200), cost(20));
}
