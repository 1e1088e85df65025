// SPDX-License-Identifier: Apache-2.0
//! Stream consumers: where they start, what they get, and where named ones resume.

use hind_model::history::stream::{FILTER_VALUE, PRIORITY};
use hind_model::message::Message;

use super::*;

const NAMED: &str = "q;x-stream-offset=first;x-stream-consumer=billing";

#[test]
fn a_consumer_starts_at_a_name_an_offset_or_a_time() {
    let mut broker = keeping(ON);
    for round in 0..10 {
        broker.send_many(1, "q", round * 5..round * 5 + 5);
        broker.pass(1_000);
    }
    for _ in 0..2 {
        for (start, first) in [
            ("first", 0),
            ("last", 49),
            ("next", 50),
            ("17", 17),
            ("offset=49", 49),
            ("1000", 50),
            ("timestamp=0", 0),
            ("timestamp=1003", 15),
            ("timestamp=1003.001", 20),
            ("timestamp=1009", 45),
            ("timestamp=9999", 50),
            ("2s", 40),
        ] {
            assert_eq!(
                read(&mut broker, "q", start),
                numbered(first..50),
                "{start}"
            );
        }
        restart(&mut broker);
    }
}

#[test]
fn a_seek_reads_only_a_small_part_of_a_large_page() {
    let mut settings = Settings::default();
    settings.engine.address_settings.put_history("#", ON);
    let mut broker = started(settings);
    broker.is_checked = false;
    for number in 0..3_000 {
        broker.send(
            1,
            message("news", &format!("{number:1000}")),
            Some(Multicast),
        );
        broker.pass(1);
    }
    restart(&mut broker);
    for start in ["2900", "timestamp=1002.9"] {
        broker.reads.clear();
        let got = read(&mut broker, "news", start);
        assert_eq!((got.len(), got[0].0, got[0].1.trim()), (100, 2_900, "2900"));
        assert_eq!(broker.reads.len(), 1, "{start}");
    }
}

#[test]
fn a_consumer_goes_on_into_live_messages_without_gap_or_repeat() {
    let mut broker = keeping(ON);
    broker.consume(2, 2, "q;x-stream-offset=next", None);
    broker.send_many(1, "q", 0..40);
    assert_eq!(
        received(&mut broker),
        numbered(0..40),
        "it may come before the address"
    );
    close(&mut broker, 2);
    broker.consume_with(2, 1, "q;x-stream-offset=first", None, |it| {
        it.credit = Credit::messages(0)
    });
    let mut all = Vec::new();
    for round in 0..20 {
        let credit = ConsumerCommand::Credit(Credit::messages(7));
        broker.ask(2, Command::Consumer(ConsumerId(1), credit));
        broker.send_many(1, "q", 40 + round * 3..43 + round * 3);
        all.extend(received(&mut broker));
    }
    assert_eq!(all, numbered(0..100));
}

#[test]
fn selectors_and_filter_values_choose_messages_and_neither_priority_nor_expiry_changes_the_order() {
    let mut broker = keeping(ON);
    for number in 0..20_u8 {
        let sent = Message {
            priority: number % 10,
            expiration: 1,
            ..message("news", "")
        };
        let sent = match number % 4 {
            0 => with_property(sent, OFFSET, Value::Long(777)),
            1 => with_property(sent, FILTER_VALUE, Value::Text("red")),
            _ => with_property(sent, FILTER_VALUE, Value::Text("blue")),
        };
        broker.send(1, sent, Some(Multicast));
    }
    let mut offsets = |options: &str, selector: &str| {
        let name = format!("news;x-stream-offset=first{options}");
        broker.consume_with(2, 1, &name, None, |it| it.selector = selector.to_owned());
        let given = deliveries(&mut broker);
        close(&mut broker, 1);
        for delivery in &given {
            let priority = delivery.message.properties.get(PRIORITY);
            let priority = priority.and_then(|it| it.as_integer()).unwrap_or(4);
            assert_eq!(priority.cast_unsigned(), offset_of(delivery) % 10);
        }
        Vec::from_iter(given.iter().map(offset_of))
    };
    assert_eq!(offsets("", ""), Vec::from_iter(0..20));
    assert_eq!(offsets("", "AMQPriority > 7"), [8, 9, 18, 19]);
    assert_eq!(offsets(";x-stream-filter=green,red", ""), [1, 5, 9, 13, 17]);
    let unfiltered = ";x-stream-filter=red;x-stream-match-unfiltered=true";
    assert_eq!(offsets(unfiltered, "AMQPriority < 3"), [0, 1, 12]);
}

#[test]
fn a_named_consumer_resumes_at_its_first_unacknowledged_message() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..20);
    broker.consume(2, 1, NAMED, None);
    assert_eq!(received(&mut broker), numbered(0..20));
    for (delivery, outcome) in [
        (2, Outcome::Accepted),
        (1, Outcome::Rejected),
        (4, Outcome::Accepted),
    ] {
        broker.settle(2, 1, delivery, outcome);
    }
    broker.settle(2, 1, 3, Outcome::Failed);
    assert_eq!(received(&mut broker), numbered(2..3));
    restart(&mut broker);
    broker.consume(2, 1, NAMED, None);
    assert_eq!(received(&mut broker), numbered(2..20));
    broker.settle(2, 1, 1, Outcome::Accepted);
    close(&mut broker, 1);
    broker.consume(2, 1, NAMED, None);
    assert_eq!(received(&mut broker), numbered(3..20));
}

#[test]
fn an_offset_advances_with_the_commit_even_after_its_consumer_has_closed() {
    for (end, first) in [
        (TransactionCommand::Commit(None), 2),
        (TransactionCommand::Rollback(None), 0),
    ] {
        let mut broker = keeping(ON);
        broker.send_many(1, "q", 0..5);
        broker.transaction(2, 1, TransactionCommand::Begin(SESSION));
        for next in 0..2 {
            broker.consume(2, 1, NAMED, None);
            assert_eq!(received(&mut broker), numbered(next..5));
            broker.settle_in(2, 1, 1, Outcome::Accepted, Some(TransactionId(1)));
            close(&mut broker, 1);
        }
        broker.transaction(2, 1, end);
        broker.consume(2, 1, NAMED, None);
        assert_eq!(received(&mut broker), numbered(first..5));
    }
}

#[test]
fn a_consumer_that_acknowledges_nothing_holds_a_bounded_amount() {
    let mut settings = Settings::default();
    settings.engine.global_max_bytes = Some(400_000);
    settings.engine.address_settings.put_history("#", ON);
    let mut broker = started(settings);
    for _ in 0..500 {
        broker.send(1, message("news", &"x".repeat(1_000)), Some(Multicast));
    }
    broker.consume(2, 1, "news;x-stream-offset=first", None);
    let mut all = 0;
    while all < 500 {
        let given = deliveries(&mut broker);
        assert!((1..140).contains(&given.len()), "{}", given.len());
        all += given.len();
        for delivery in given {
            broker.settle(2, 1, delivery.delivery.0, Outcome::Accepted);
        }
    }
}

#[test]
fn a_flush_is_answered_after_the_messages_in_files() {
    let mut broker = keeping(ON);
    broker.send_many(1, "q", 0..30);
    broker.page_answers = Some(Vec::new());
    broker.consume(2, 1, "q;x-stream-offset=first", None);
    let ticket = broker.ticket();
    broker.ask(
        2,
        Command::Consumer(ConsumerId(1), ConsumerCommand::Flush(ticket)),
    );
    for _ in 0..20 {
        run(&mut broker);
        broker.answer_pages();
    }
    let told = broker.told(2);
    assert_eq!((told.len(), &told[31]), (32, &format!("done {ticket}")));
}

#[test]
fn a_stream_needs_a_history_and_valid_options() {
    let mut settings = with_history(Settings::default(), ON);
    let off = HistoryOverrides {
        enabled: Some(false),
        ..ON
    };
    settings.engine.address_settings.put_history("off", off);
    let mut broker = started(settings);
    broker.send_many(1, "off", 0..1);
    for (name, refusal) in [
        ("off;x-stream-offset=first", "Address off keeps no history"),
        ("a.*;x-stream-offset=first", "Address a.* keeps no history"),
        (
            "activemq.notifications;x-stream-offset=0",
            "keeps no history",
        ),
        ("q;x-stream-offset=-1", "x-stream-offset is \"-1\""),
        ("q;x-stream-ofset=1", "\"x-stream-ofset\" is unknown"),
    ] {
        broker.consume(2, 1, name, None);
        let told = broker.told(2);
        assert!(told.len() == 1 && told[0].contains(refusal), "{told:?}");
    }
    assert_eq!(broker.count("off"), 1);
}

#[test]
fn rabbitmq_s_names_stand_for_an_address_with_a_history() {
    let mut settings = Settings::default();
    settings.engine.address_settings.put_history("a b", ON);
    let mut broker = started(settings);
    broker.send(1, message("/queues/a%20b", "m0"), None);
    broker.consume(2, 1, "/amq/queue/a b", None);
    broker.send(1, message("/amq/queue/a b", "m1"), None);
    assert_eq!(received(&mut broker), numbered(1..2));
    assert_eq!(read(&mut broker, "/queues/a%20b", "first"), numbered(0..2));
    assert_eq!(read(&mut broker, "a b", "first"), numbered(0..2));
}

#[test]
fn a_history_for_all_addresses_leaves_the_clients_of_such_names_their_queues() {
    for name in ["/queue/jobs", "/queues/jobs"] {
        let mut broker = keeping(ON);
        broker.send(1, message(name, "early"), Some(Anycast));
        broker.consume(2, 1, name, Some(Anycast));
        assert_eq!((deliveries(&mut broker).len(), broker.count(name)), (1, 1));
    }
}

#[test]
fn an_address_that_has_only_a_history_keeps_a_message_that_is_not_durable() {
    let mut broker = keeping(ON);
    for (address, routing) in [("events", Multicast), ("q", Anycast)] {
        broker.send(
            1,
            Message {
                durable: false,
                ..message(address, "m0")
            },
            Some(routing),
        );
    }
    restart(&mut broker);
    assert_eq!(
        [
            read(&mut broker, "events", "first"),
            read(&mut broker, "q", "first")
        ],
        [numbered(0..1), numbered(0..0)]
    );
}
