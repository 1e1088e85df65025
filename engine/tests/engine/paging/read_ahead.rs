// SPDX-License-Identifier: Apache-2.0
//! Messages that are read ahead of the page cursor for consumers with a selector: their order, and each consumer's share.

use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::properties::Value;

use crate::harness::broker::*;
use crate::harness::paging::{bodies, routing};
use crate::paging::basics::paging;

/// Sends what has no colour, except for some.
fn send_coloured(broker: &mut Broker, numbers: std::ops::Range<u32>, red: &[u32], blue: &[u32]) {
    for number in numbers {
        let mut sent = message("q", &format!("m{number}"));
        for (colour, of) in [("red", red), ("blue", blue)] {
            if of.contains(&number) {
                sent = with_property(sent, "colour", Value::Text(colour));
            }
        }
        broker.send(1, sent, routing("q"));
    }
    broker.told(1);
}

#[test]
fn messages_read_ahead_for_a_selector_reach_other_consumers_in_order() {
    let mut broker = paging();
    (1..4).for_each(|client| broker.connect(client, "a"));
    send_coloured(&mut broker, 0..60, &[20, 21], &[]);
    broker.consume(2, 1, "q", routing("q"));
    let before = broker.told(2).len();
    assert_eq!(before, 1 + 7, "three from memory, four from pages");
    // It takes one of the two that were read for it.
    broker.consume_with(3, 1, "q", routing("q"), |open| {
        open.selector = "colour = 'red'".into();
        open.credit = Credit::messages(1);
    });
    assert_eq!(broker.told(3)[1..], ["1 m20 #1"]);
    assert_eq!(broker.told(2), [""; 0], "the other one's turn has not come");
    for delivery in 1..=7 {
        broker.settle(2, 1, delivery, Outcome::Accepted);
    }
    let expected = (7..60).filter(|number| *number != 20);
    let expected: Vec<_> = expected.map(|number| format!("m{number}")).collect();
    assert_eq!(broker.drain(2, 1), expected);
    broker.settle(3, 1, 1, Outcome::Accepted);
    assert_eq!((broker.count("q"), broker.pages_left()), (0, 0));
}

#[test]
fn messages_read_ahead_for_a_selector_reach_another_selector_in_order() {
    let mut broker = paging();
    (1..5).for_each(|client| broker.connect(client, "a"));
    send_coloured(&mut broker, 0..60, &[20, 21], &[15, 17, 40]);
    broker.consume_with(2, 1, "q", routing("q"), |open| {
        open.credit = Credit::messages(7);
    });
    let choose = |selector: &'static str, credit| {
        move |open: &mut ConsumerOpen| {
            open.selector = selector.into();
            open.credit = Credit::messages(credit);
        }
    };
    broker.consume_with(3, 1, "q", routing("q"), choose("colour = 'red'", 1));
    assert_eq!(broker.told(3)[1..], ["1 m20 #1"]);
    let any = choose("colour IN ('red', 'blue')", Credit::UNLIMITED);
    broker.consume_with(4, 1, "q", routing("q"), any);
    let expected = ["m15", "m17", "m21", "m40"];
    assert_eq!(broker.drain(4, 1), expected);
}

#[test]
fn messages_read_ahead_and_released_are_redelivered_in_order() {
    let mut broker = paging();
    (1..5).for_each(|client| broker.connect(client, "a"));
    send_coloured(&mut broker, 0..60, &[20, 21], &[]);
    broker.consume(2, 1, "q", routing("q"));
    broker.told(2);
    broker.consume_with(3, 1, "q", routing("q"), |open| {
        open.selector = "colour = 'red'".into();
    });
    assert_eq!(broker.told(3)[1..], ["1 m20 #1", "1 m21 #2"]);
    broker.settle(3, 1, 1, Outcome::Released);
    assert_eq!(broker.told(3)[1..], ["1 m20 #3"]);
    broker.input(hind_ha::input::Input::Disconnected(ConnectionId(3)));
    assert_eq!(broker.told(2), [""; 0], "their turn has not come");
    broker.consume_with(4, 1, "q", routing("q"), |open| {
        open.selector = "colour = 'red'".into();
        open.credit = Credit::messages(1);
    });
    assert_eq!(broker.told(4)[1..], ["1 m20 #1 again 1"]);
    broker.settle(4, 1, 1, Outcome::Accepted);
    for delivery in 1..=7 {
        broker.settle(2, 1, delivery, Outcome::Accepted);
    }
    let expected = (7..60).filter(|number| *number != 20);
    let expected: Vec<_> = expected.map(|number| format!("m{number}")).collect();
    assert_eq!(broker.drain(2, 1), expected);
    assert_eq!((broker.count("q"), broker.pages_left()), (0, 0));
}

/// Clients 2 and 3 select red messages, and share a window of four. Messages that neither selects fill the depage window.
fn two_red_consumers(credit_of_first: Credit) -> Broker {
    let mut broker = paging();
    (1..4).for_each(|client| broker.connect(client, "a"));
    send_coloured(&mut broker, 0..20, &[], &[]);
    for (client, credit) in [(2, credit_of_first), (3, Credit::messages(100))] {
        broker.consume_with(client, 1, "q", routing("q"), |open| {
            open.selector = "colour = 'red'".into();
            open.credit = credit;
        });
        broker.told(client);
    }
    broker
}

/// Sends red messages in one transaction, so that one search finds several.
fn send_red(broker: &mut Broker, numbers: std::ops::Range<u32>) {
    broker.transaction(1, 7, TransactionCommand::Begin(SESSION));
    for body in bodies(numbers) {
        let sent = with_property(message("q", &body), "colour", Value::Text("red"));
        broker.send_in(1, sent, routing("q"), Some(TransactionId(7)));
    }
    broker.transaction(1, 7, TransactionCommand::Commit(Some(Ticket(99))));
}

#[test]
fn a_consumer_that_does_not_acknowledge_holds_only_its_share_of_what_others_find() {
    let mut broker = two_red_consumers(Credit::messages(100));
    let mut acknowledged = 0;
    for number in 20..80 {
        send_coloured(&mut broker, number..number + 1, &[number], &[]);
        acknowledged += broker.drain(2, 1).len();
    }
    assert_eq!((acknowledged, broker.told(3).len()), (56, 4));
}

#[test]
fn messages_found_for_a_consumer_without_credit_reach_another_in_order() {
    let mut broker = two_red_consumers(Credit::messages(1));
    send_red(&mut broker, 20..40);
    assert_eq!(broker.told(2), ["1 m20 #1"]);
    assert_eq!(broker.drain(3, 1), bodies(21..40));
}

#[test]
fn a_consumer_with_a_full_share_continues_when_it_commits() {
    let mut broker = two_red_consumers(Credit::messages(100));
    send_coloured(&mut broker, 20..24, &[20, 21, 22, 23], &[]);
    assert_eq!(broker.told(3), ["1 m21 #1", "1 m23 #2"]);
    // A third busy consumer keeps the share at two after the first has closed.
    send_coloured(&mut broker, 24..25, &[], &[24]);
    broker.consume_with(1, 1, "q", routing("q"), |open| {
        open.selector = "colour = 'blue'".into();
    });
    broker.input(hind_ha::input::Input::Disconnected(ConnectionId(2)));
    broker.transaction(3, 8, TransactionCommand::Begin(SESSION));
    broker.settle_in(3, 1, 1, Outcome::Accepted, Some(TransactionId(8)));
    let deliveries = |broker: &mut Broker| {
        Vec::from_iter(broker.told(3).into_iter().filter(|it| it.starts_with("1 ")))
    };
    assert_eq!(deliveries(&mut broker), [""; 0]);
    broker.transaction(3, 8, TransactionCommand::Commit(Some(Ticket(99))));
    assert_eq!(deliveries(&mut broker), ["1 m20 #3 again 1"]);
}

#[test]
fn idle_consumers_take_no_share_and_a_stalled_one_leaves_half() {
    let mut broker = paging();
    (1..5).for_each(|client| broker.connect(client, "a"));
    send_coloured(
        &mut broker,
        0..60,
        &Vec::from_iter(20..40),
        &Vec::from_iter(40..60),
    );
    for idle in 0..20 {
        broker.consume_with(4, idle, "q", routing("q"), |open| {
            open.selector = format!("colour = 'c{idle}'").as_str().into()
        });
    }
    for (client, selector, share) in [(2, "colour = 'red'", 4), (3, "colour = 'blue'", 2)] {
        broker.consume_with(client, 1, "q", routing("q"), |open| {
            open.selector = selector.into()
        });
        assert_eq!(broker.told(client).len(), 1 + share, "{selector}");
    }
}
