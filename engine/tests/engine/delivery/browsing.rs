// SPDX-License-Identifier: Apache-2.0
//! Browsers see the messages of a queue, paged ones included, without affecting its consumers.

use hind_engine::notice::Notice;
use hind_ha::input::Input;
use hind_model::address::queue_options::QueueOptionsOverrides;
use hind_model::address::routing_type::RoutingType::{Anycast, Multicast};
use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::properties::{self, Value};

use crate::harness::broker::*;
use crate::harness::paging::bodies;
use crate::harness::resources::{existing, queue};
use crate::paging::basics::paging;

fn browser(open: &mut ConsumerOpen) {
    existing(open);
    open.browse = true;
}

impl Broker {
    /// What a browser sees until a flush ends.
    fn see(&mut self, client: u64, consumer: u64) -> Vec<String> {
        let flush = ConsumerCommand::Flush(Ticket(900));
        self.ask(client, Command::Consumer(ConsumerId(consumer), flush));
        let mut told = self.told(client);
        assert_eq!(told.pop().as_deref(), Some("done 900"));
        let mine = format!("{consumer} ");
        let seen = told.iter().filter_map(|it| it.strip_prefix(&mine));
        let body = |line: &str| {
            line.strip_suffix(" #0")
                .expect("nothing to settle")
                .to_owned()
        };
        seen.map(body).collect()
    }

    fn give(&mut self, client: u64, consumer: u64, messages: i64) {
        let credit = ConsumerCommand::Credit(Credit::messages(messages));
        self.ask(client, Command::Consumer(ConsumerId(consumer), credit));
    }
}

#[test]
fn a_browser_sees_the_messages_in_order_and_leaves_them_unchanged_for_a_consumer() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    for (body, priority) in [("low", 1), ("high", 9), ("low2", 1)] {
        let mut message = message("q", body);
        message.priority = priority;
        broker.send(1, message, Some(Anycast));
    }
    let counters = broker.counters("q");
    broker.consume_with(1, 1, "q", None, browser);
    assert_eq!(broker.see(1, 1), ["high", "low", "low2"]);
    assert_eq!(broker.see(1, 1), [""; 0], "once");
    assert_eq!(broker.counters("q"), counters);
    broker.send_many(1, "q", 0..1);
    broker.told(1);
    assert_eq!(broker.see(1, 1), ["m0"], "what has come since");
    let ticket = broker.settle(1, 1, 0, Outcome::Accepted);
    assert_eq!(
        broker.told(1),
        [format!("done {ticket}")],
        "and means nothing"
    );
    broker.consume(1, 2, "q", None);
    let expected = ["2 high #1", "2 m0 #2", "2 low #3", "2 low2 #4"];
    assert_eq!(broker.told(1)[1..], expected);
}

#[test]
fn a_browser_sees_neither_what_is_with_consumers_nor_what_is_scheduled_or_expired_or_not_selected()
{
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..1);
    broker.consume_with(1, 9, "q", None, |open| open.credit = Credit::messages(1));
    let later = i64::try_from(broker.now.wall + 500).expect("small");
    let later = with_property(
        message("q", "later"),
        properties::SCHEDULED_DELIVERY,
        Value::Long(later),
    );
    let mut expired = message("q", "expired");
    expired.expiration = broker.now.wall + 5;
    let mut other = message("q", "other");
    other.priority = 8;
    for message in [later, expired, other, message("q", "seen")] {
        broker.send(1, message, Some(Anycast));
    }
    broker.pass(10);
    broker.consume_with(1, 1, "q", None, |open| {
        browser(open);
        open.selector = "AMQPriority < 8".to_owned();
    });
    assert_eq!(broker.see(1, 1), ["seen"]);
    broker.pass(500);
    assert_eq!(broker.see(1, 1), [""; 0], "it has looked past that");
    broker.consume_with(1, 2, "q", None, browser);
    assert_eq!(broker.see(1, 2), ["other", "later", "seen"]);
}

#[test]
fn a_browser_goes_on_while_its_session_is_stopped_and_takes_no_consumers_place() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    let mut one = queue("q");
    one.options = QueueOptionsOverrides {
        max_consumers: Some(Some(1)),
        ..QueueOptionsOverrides::default()
    };
    broker.create(1, one);
    broker.send_many(1, "q", 0..2);
    broker.ask(1, Command::Session(SESSION, SessionCommand::Stop(None)));
    broker.consume_with(1, 1, "q", None, existing);
    for consumer in 2..4 {
        broker.consume_with(1, consumer, "q", None, browser);
        assert_eq!(broker.see(1, consumer), bodies(0..2));
    }
    broker.ask(
        1,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None)),
    );
    broker.told(1);
    let delete = ResourceCommand::DeleteQueue { queue: "q".into() };
    broker.ask(1, Command::Resource(SESSION, delete, Ticket(1)));
    let told = broker.told(1);
    assert!(told[0].starts_with("Detached(ConsumerId(2)"), "{told:?}");
    assert!(told[1].starts_with("Detached(ConsumerId(3)"), "{told:?}");
    assert_eq!(told[2], "done 1");
}

#[test]
fn a_browser_sees_pages_as_far_as_its_credit_goes_and_takes_nothing_into_memory() {
    let mut broker = paging();
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..100);
    assert_eq!(broker.queue_len("q"), Some(3));
    for portion in [1, 7, 100] {
        broker.consume_with(1, 1, "q", None, |open| {
            browser(open);
            open.credit = Credit::messages(0);
        });
        broker.told(1);
        let mut seen = Vec::new();
        while seen.len() < 100 {
            broker.give(1, 1, portion);
            let more = broker.see(1, 1);
            assert!(more.len() == portion as usize || seen.len() + more.len() == 100);
            seen.extend(more);
        }
        assert_eq!(seen, bodies(0..100), "by {portion}");
        broker.ask(
            1,
            Command::Consumer(ConsumerId(1), ConsumerCommand::Close(None)),
        );
        assert_eq!(broker.queue_len("q"), Some(3), "in memory");
    }
    broker.consume(1, 2, "q", None);
    assert_eq!(broker.drain(1, 2), bodies(0..100));
}

#[test]
fn after_a_restart_a_browser_sees_what_was_never_paged_at_its_place_between_pages() {
    let mut broker = paging();
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..5);
    broker.consume(1, 1, "q", None);
    for delivery in 1..4 {
        broker.settle(1, 1, delivery, Outcome::Accepted);
    }
    broker.send_many(1, "q", 5..9);
    broker.crash_and_restart();
    let queues = &broker.node.engine().state().queues;
    let cursor = &queues.named("q").expect("there").cursor;
    assert!(!cursor.after.is_empty(), "some wait for those in pages");
    broker.connect(1, "a");
    for portion in 1..4 {
        broker.consume_with(1, portion, "q", None, |open| {
            browser(open);
            open.credit = Credit::messages(0);
        });
        let mut seen = Vec::new();
        for _ in 0..6 {
            broker.give(1, portion, i64::try_from(portion).expect("small"));
            seen.extend(broker.see(1, portion));
        }
        assert_eq!(seen, bodies(3..9), "by {portion}");
    }
    broker.consume(1, 9, "q", None);
    assert_eq!(broker.drain(1, 9), bodies(3..9));
    assert_eq!(broker.see(1, 1), [""; 0]);
}

#[test]
fn whatever_happens_meanwhile_a_browser_sees_what_stays_once_and_in_order() {
    for seed in 0..50_u64 {
        let mut random = Random(seed);
        let mut broker = paging();
        broker.connect(1, "a");
        broker.connect(2, "b");
        broker.send_many(2, "q", 0..30);
        broker.consume_with(1, 1, "q", None, |open| {
            browser(open);
            open.credit = Credit::messages(0);
        });
        broker.consume_with(2, 1, "q", None, |open| open.credit = Credit::messages(0));
        let (mut sent, mut seen, mut gone) = (30, Vec::new(), 0);
        for _ in 0..40 {
            match random.below(4) {
                0 => {
                    broker.send_many(2, "q", sent..sent + 3);
                    sent += 3;
                }
                1 => {
                    broker.told(2);
                    broker.give(2, 1, 2);
                    gone += broker.drain(2, 1).len() as u32;
                }
                2 => seen.extend(broker.see(1, 1)),
                _ => broker.give(1, 1, 1 + random.below(5) as i64),
            }
        }
        broker.give(1, 1, 1_000);
        seen.extend(broker.see(1, 1));
        let numbers: Vec<u32> = seen
            .iter()
            .map(|it| it[1..].parse().expect("a number"))
            .collect();
        assert!(numbers.is_sorted_by(|a, b| a < b), "{seed}: {numbers:?}");
        let staying: Vec<u32> = numbers
            .into_iter()
            .filter(|number| *number >= gone)
            .collect();
        assert_eq!(staying, (gone..sent).collect::<Vec<_>>(), "{seed}");
        broker.give(2, 1, 1_000);
        assert_eq!(broker.drain(2, 1), bodies(gone..sent), "{seed}");
        broker.input(Input::Disconnected(ConnectionId(1)));
    }
}

#[test]
fn a_browser_goes_on_behind_a_part_of_a_page_that_cannot_be_read() {
    let mut broker = paging();
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..40);
    broker.consume_with(1, 1, "q", None, |open| {
        browser(open);
        open.credit = Credit::messages(3);
    });
    broker.told(1);
    broker.failing_reads = 8;
    broker.give(1, 1, 100);
    for _ in 0..7 {
        broker.pass(1_000);
    }
    let told = broker.told(1);
    assert_eq!(
        (told.len(), &*told[0]),
        (14, "1 m26 #0"),
        "one page is missing"
    );
    let skipped = Notice::UnreadableSkipped {
        queue: "q".into(),
        count: 23,
    };
    assert!(broker.noticed().contains(&skipped));
    broker.consume(1, 2, "q", None);
    assert_eq!(
        broker.drain(1, 2),
        bodies(0..40),
        "the queue reads it again"
    );
}

/// A small generator (splitmix64).
struct Random(u64);

impl Random {
    fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }
}

#[test]
fn a_browser_on_a_topic_reads_it_as_a_subscriber() {
    let mut broker = Broker::with(&[]);
    broker.connect(1, "a");
    broker.consume_with(1, 1, "t", Some(Multicast), |open| open.browse = true);
    broker.told(1);
    broker.send(1, message("t", "x"), Some(Multicast));
    let told = broker.told(1);
    assert!(told.contains(&"1 x #1".to_owned()), "{told:?}");
    broker.settle(1, 1, 1, Outcome::Accepted);
    assert!(broker.told(1)[0].starts_with("done"));
}

#[test]
fn a_browser_sees_the_paged_messages_that_consumers_of_a_non_destructive_queue_have_passed() {
    let mut broker = paging();
    broker.connect(1, "a");
    let mut kept = queue("q");
    kept.options.non_destructive = Some(true);
    broker.create(1, kept);
    broker.send_many(1, "q", 0..40);
    broker.consume(1, 1, "q", None);
    (0..50).for_each(|_| broker.pass(0));
    assert_eq!(broker.drain(1, 1), bodies(0..40));
    assert!(broker.queue_len("q") < Some(12), "the others are evicted");
    broker.consume_with(1, 2, "q", None, browser);
    assert_eq!(broker.see(1, 2), bodies(0..40));
}

#[test]
fn a_browser_gets_its_page_read_although_the_browsers_before_it_have_closed() {
    let mut broker = paging();
    broker.connect(1, "a");
    broker.send_many(1, "q", 0..40);
    broker.page_answers = Some(Vec::new());
    for consumer in 1..=8 {
        broker.consume_with(1, consumer, "q", None, browser);
    }
    (1..8).for_each(|consumer| broker.close(1, consumer));
    (0..5).for_each(|_| broker.answer_pages());
    assert_eq!(broker.see(1, 8), bodies(0..40));
}
