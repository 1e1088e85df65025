// SPDX-License-Identifier: Apache-2.0
//! A client that sends and consumes while producers are blocked: its SENDs are deferred in order, and it keeps consuming.

use hind_model::command::{Command, ConsumerCommand, TransactionCommand};
use hind_model::event::{Block, Event, Refusal};
use hind_model::id::ConsumerId;
use hind_model::protocol::Connection as _;

use crate::driver::{Driver, text};

/// A client with a subscription and two messages delivered, whose SENDs wait from now on.
fn blocked() -> (Driver, ConsumerId) {
    let mut driver = Driver::connected("1.2");
    let consumer = driver.subscribed("destination:q\nid:1\nack:client-individual\n");
    driver.deliver(consumer, text(5, "x"));
    driver.deliver(consumer, text(6, "y"));
    driver.output();
    driver.notify(Event::Blocked(Block::AddressFull("out".into())));
    (driver, consumer)
}

/// Takes the commands, each as a short description.
fn asked(driver: &mut Driver) -> Vec<String> {
    let commands = driver.asked().into_iter();
    let words = commands.filter_map(|command| {
        Some(match command {
            Command::Send(_, send) => {
                let body = send.message.body.inline().map(|body| body.to_vec());
                format!(
                    "send {}",
                    String::from_utf8_lossy(&body.unwrap_or_default())
                )
            }
            Command::Consumer(_, ConsumerCommand::Settle(_)) => "settle".to_owned(),
            Command::Consumer(_, ConsumerCommand::Credit(_)) => return None,
            Command::Consumer(of, ConsumerCommand::Open(_)) => format!("open {of}"),
            Command::Consumer(of, ConsumerCommand::Close(_)) => format!("close {of}"),
            Command::Transaction(_, TransactionCommand::Begin(_)) => "begin".to_owned(),
            Command::Transaction(_, TransactionCommand::Commit(_)) => "commit".to_owned(),
            Command::Transaction(_, TransactionCommand::Rollback(_)) => "abort".to_owned(),
            Command::Upload(..) => "upload".to_owned(),
            Command::Session(..) => "session".to_owned(),
            other => format!("{other:?}"),
        })
    });
    words.collect()
}

fn send(body: &str) -> String {
    format!("SEND\ndestination:out\n\n{body}^@")
}

#[test]
fn acknowledgements_behind_sends_that_wait_are_carried_out_and_the_sends_keep_their_order() {
    let (mut driver, _) = blocked();
    driver.types(&send("a"));
    driver.types("ACK\nid:1,5\nreceipt:r\n\n^@");
    driver.types(&send("b"));
    driver.types("NACK\nid:1,6\n\n^@\n\n");
    assert_eq!(asked(&mut driver), ["settle", "settle"]);
    assert!(!driver.machine.paused(), "it is read on");
    driver.notify(Event::Unblocked);
    driver.types(&send("c"));
    assert_eq!(asked(&mut driver), ["send a", "send b", "send c"]);
}

#[test]
fn a_management_request_waits_only_behind_earlier_sends() {
    let (mut driver, _) = blocked();
    driver.types("SEND\ndestination:activemq.management\n\nfirst^@");
    driver.types(&send("a"));
    driver.types("SEND\ndestination:activemq.management\n\nsecond^@");
    assert_eq!(asked(&mut driver), ["send first"]);
    driver.notify(Event::Unblocked);
    assert_eq!(asked(&mut driver), ["send a", "send second"]);
}

#[test]
fn reading_pauses_when_the_deferred_sends_reach_their_limit() {
    let (mut driver, _) = blocked();
    let body = "x".repeat(1_000);
    for _ in 0..200 {
        driver.types(&send(&body));
    }
    driver.types("ACK\nid:1,5\n\n^@");
    assert!(driver.machine.paused());
    assert!(asked(&mut driver).is_empty());
    let read = 200 - driver.unread().len() / send(&body).len();
    assert!((40..=65).contains(&read), "{read} frames");
    driver.notify(Event::Unblocked);
    let asked = asked(&mut driver);
    assert_eq!(asked.len(), 201);
    assert_eq!(asked.last().map(String::as_str), Some("settle"));
}

#[test]
fn a_large_body_is_not_held_and_neither_is_what_comes_behind_it() {
    let (mut driver, _) = blocked();
    driver.types(&send("a"));
    let large = "x".repeat(200_000);
    driver.types(&format!(
        "SEND\ndestination:out\ncontent-length:200000\n\n{large}^@"
    ));
    driver.types("ACK\nid:1,5\n\n^@");
    assert!(driver.machine.paused());
    assert!(asked(&mut driver).is_empty());
    driver.notify(Event::Unblocked);
    assert_eq!(asked(&mut driver)[..2], ["send a", "upload"]);
}

#[test]
fn a_client_without_subscriptions_is_not_read_beyond_its_first_send() {
    let mut driver = Driver::connected("1.2");
    driver.notify(Event::Blocked(Block::DiskFull));
    driver.types(&send("a"));
    assert!(driver.machine.paused());
    driver.types(&send("b"));
    assert!(!driver.unread().is_empty());
    driver.notify(Event::Unblocked);
    assert_eq!(asked(&mut driver), ["send a", "send b"]);
}

#[test]
fn a_transaction_ends_after_its_sends_and_one_that_only_acknowledges_does_not_wait() {
    for (end, word) in [("COMMIT", "commit"), ("ABORT", "abort")] {
        let (mut driver, _) = blocked();
        driver.types("BEGIN\ntransaction:t\n\n^@BEGIN\ntransaction:u\n\n^@");
        driver.types("SEND\ndestination:out\ntransaction:t\n\na^@");
        driver.types("ACK\nid:1,5\ntransaction:t\n\n^@ACK\nid:1,6\ntransaction:u\n\n^@");
        driver.types(&format!(
            "{end}\ntransaction:t\n\n^@COMMIT\ntransaction:u\n\n^@"
        ));
        driver.types("BEGIN\ntransaction:t\n\n^@");
        let at_once = ["begin", "begin", "settle", "settle", "commit", "begin"];
        assert_eq!(asked(&mut driver), at_once);
        driver.notify(Event::Unblocked);
        assert_eq!(asked(&mut driver), ["send a", word]);
    }
}

#[test]
fn a_transaction_that_had_messages_before_is_not_committed_before_sends_that_wait() {
    let mut driver = Driver::connected("1.2");
    driver.subscribed("destination:q\nid:1\nack:client-individual\n");
    driver.types("BEGIN\ntransaction:t\n\n^@");
    driver.types("SEND\ndestination:out\ntransaction:t\n\na^@");
    driver.notify(Event::Blocked(Block::DiskFull));
    driver.types(&send("b"));
    driver.types("COMMIT\ntransaction:t\n\n^@");
    assert_eq!(asked(&mut driver), ["begin", "send a"]);
    driver.notify(Event::Unblocked);
    assert_eq!(asked(&mut driver), ["send b", "commit"]);
}

#[test]
fn a_subscription_comes_after_the_sends_before_it_and_ends_after_it_began() {
    let (mut driver, first) = blocked();
    driver.types(&send("a"));
    driver.types("SUBSCRIBE\ndestination:out\nid:2\n\n^@UNSUBSCRIBE\nid:2\n\n^@");
    driver.types("UNSUBSCRIBE\nid:1\n\n^@");
    assert_eq!(asked(&mut driver), [format!("close {first}")]);
    driver.notify(Event::Unblocked);
    assert_eq!(asked(&mut driver), ["send a", "open 2", "close 2"]);
}

#[test]
fn a_disconnect_waits_for_the_deferred_sends() {
    let (mut driver, _) = blocked();
    driver.types(&send("a"));
    driver.types("DISCONNECT\nreceipt:r\n\n^@");
    assert!(driver.machine.paused() && driver.is_open());
    assert!(asked(&mut driver).is_empty());
    driver.notify(Event::Unblocked);
    // The unacknowledged delivery is settled as failed.
    let expected = ["send a", "settle", "begin", "commit", "session"];
    assert_eq!(asked(&mut driver), expected);
}

#[test]
fn deferred_sends_are_issued_after_a_violation_but_not_after_a_refusal() {
    let (mut driver, _) = blocked();
    driver.types(&send("a"));
    driver.types("ACK\nid:1,77\n\n^@");
    assert_eq!(asked(&mut driver), ["send a"]);
    driver.violated();
    let (mut driver, _) = blocked();
    driver.types(&send("a"));
    driver.notify(Event::Refused(None, Refusal::AddressFull("out".into())));
    assert_eq!(asked(&mut driver), [""; 0]);
    assert!(!driver.is_open());
}
