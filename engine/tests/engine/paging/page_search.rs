// SPDX-License-Identifier: Apache-2.0
//! Consumers with a selector that search far into the pages delay no other consumer.

use hind_model::command::*;
use hind_model::id::*;
use hind_model::message::properties::Value;

use crate::harness::broker::*;
use crate::harness::paging::*;
use crate::paging::basics::*;

/// A queue whose head nobody takes who has credit, with messages of several colours behind it.
fn coloured(numbers: std::ops::Range<u32>, colour: impl Fn(u32) -> Option<&'static str>) -> Broker {
    let mut broker = paging();
    broker.connect(1, "a");
    for number in numbers {
        let mut sent = message("q", &format!("m{number}"));
        if let Some(colour) = colour(number) {
            sent = with_property(sent, "colour", Value::Text(colour));
        }
        broker.send(1, sent, routing("q"));
    }
    broker.consume_with(1, 1, "q", routing("q"), one_by_one);
    broker.told(1);
    broker
}

fn chooses(colour: &str) -> impl FnOnce(&mut ConsumerOpen) {
    let selector = format!("colour = '{colour}'");
    move |open| open.selector = selector
}

fn leave(broker: &mut Broker, client: u64) {
    broker.input(hind_ha::input::Input::Disconnected(ConnectionId(client)));
}

#[test]
fn a_filtering_consumer_that_never_acknowledges_delays_no_other() {
    let mut broker = coloured(0..200, |number| match number {
        20..60 => Some("red"),
        60..100 => Some("blue"),
        100..140 => Some("green"),
        _ => None,
    });
    broker.connect(2, "a");
    broker.consume_with(2, 1, "q", routing("q"), chooses("red"));
    let held = broker.told(2).len() - 1;
    assert_eq!(held, 4, "as many as may be read ahead");
    for (client, colour, numbers) in [(3, "blue", 60..100), (4, "green", 100..140)] {
        broker.connect(client, "a");
        broker.consume_with(client, 1, "q", routing("q"), chooses(colour));
        assert_eq!(broker.drain(client, 1), bodies(numbers), "{colour}");
    }
    (1..5).for_each(|client| leave(&mut broker, client));
    broker.connect(5, "a");
    broker.consume(5, 1, "q", routing("q"));
    let expected: Vec<String> = [bodies(0..60), bodies(140..200)].concat();
    assert_eq!(broker.drain(5, 1), expected);
    assert_eq!(broker.pages_left(), 0);
}

#[test]
fn messages_left_by_filtering_consumers_do_not_pile_up_and_come_in_order() {
    const COLOURS: [&str; 10] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
    let mut broker = coloured(0..200, |number| {
        (number >= 20).then(|| COLOURS[number as usize % 10])
    });
    // One that has looked past what the others left, and takes some of it when it can.
    broker.connect(2, "a");
    broker.consume_with(2, 1, "q", routing("q"), |open| {
        chooses("c")(open);
        open.credit = Credit::messages(1);
    });
    assert_eq!(broker.told(2)[1..], ["1 m22 #1"]);
    for (client, colour) in (3..).zip(COLOURS) {
        broker.connect(client, "a");
        broker.consume_with(client, 1, "q", routing("q"), chooses(colour));
        assert!(broker.told(client).len() > 1, "{colour}");
        leave(&mut broker, client);
        let in_memory = broker.queue_len("q").expect("there");
        assert!(in_memory < 3 + 3 * 4 + 2, "{colour}: {in_memory}");
    }
    broker.settle(2, 1, 1, Outcome::Accepted);
    let more = ConsumerCommand::Credit(Credit::messages(Credit::UNLIMITED));
    broker.ask(2, Command::Consumer(ConsumerId(1), more));
    let of_c = (32..200).filter(|number| number % 10 == 2);
    let of_c: Vec<String> = of_c.map(|number| format!("m{number}")).collect();
    assert_eq!(broker.drain(2, 1), of_c);
    leave(&mut broker, 1);
    broker.connect(1, "a");
    broker.consume(1, 1, "q", routing("q"));
    let rest = (0..200).filter(|number| *number < 20 || number % 10 != 2);
    let rest: Vec<String> = rest.map(|number| format!("m{number}")).collect();
    assert_eq!(broker.drain(1, 1), rest);
    assert_eq!(broker.pages_left(), 0);
}
