// SPDX-License-Identifier: Apache-2.0
//! ACK, NACK, ack mode auto, and the credit that comes back.

use hind_model::command::{Command, ConsumerCommand, Credit, Deliveries, Outcome};
use hind_model::id::{ConsumerId, DeliveryId};

use crate::driver::{Driver, summary, text};

/// A subscription `s` to which messages 101, 102, 103 … were sent, as deliveries 1, 2, 3 …
fn holding(version: &str, ack: &str, count: u64) -> (Driver, ConsumerId) {
    let mut driver = Driver::connected(version);
    let consumer = driver.subscribed(&format!("destination:q\nid:s\nack:{ack}\n"));
    for n in 1..=count {
        driver.deliver(consumer, text(100 + n, "x"));
    }
    driver.output();
    driver.asked();
    (driver, consumer)
}

fn settled(driver: &mut Driver) -> Vec<(Deliveries, Outcome)> {
    driver
        .asked_settles()
        .into_iter()
        .map(|(_, settle)| {
            assert_eq!((settle.transaction, settle.ticket), (None, None));
            (settle.deliveries, settle.outcome)
        })
        .collect()
}

fn refused(driver: &mut Driver, frame: &str) -> String {
    driver.types(frame);
    let error = driver.violated();
    assert!(driver.asked().is_empty());
    summary(&error).replace("\\c", ":")
}

const ONE: fn(u64) -> Deliveries = |n| Deliveries::One(DeliveryId(n));
const UP_TO: fn(u64) -> Deliveries = |n| Deliveries::UpTo(DeliveryId(n));

#[test]
fn stomp_1_2_client_acknowledgement_is_cumulative() {
    let (mut driver, _) = holding("1.2", "client", 3);
    driver.types("ACK\nid:1,102\n\n^@");
    assert_eq!(settled(&mut driver), [(UP_TO(2), Outcome::Accepted)]);
    driver.types("ACK\nid:1,103\n\n^@");
    assert_eq!(settled(&mut driver), [(UP_TO(3), Outcome::Accepted)]);
}

#[test]
fn stomp_1_2_client_individual_acknowledgement_is_not_cumulative() {
    let (mut driver, _) = holding("1.2", "client-individual", 3);
    driver.types("ACK\nid:1,102\n\n^@ACK\nid:1,101\n\n^@NACK\nid:1,103\n\n^@");
    let expected = [
        (ONE(2), Outcome::Accepted),
        (ONE(1), Outcome::Accepted),
        (ONE(3), Outcome::Failed),
    ];
    assert_eq!(settled(&mut driver), expected);
}

#[test]
fn stomp_1_1_ack_by_message_id_and_subscription() {
    let (mut driver, _) = holding("1.1", "client", 2);
    driver.types("ACK\nmessage-id:1,102\nsubscription:s\n\n^@");
    assert_eq!(settled(&mut driver), [(UP_TO(2), Outcome::Accepted)]);
}

#[test]
fn stomp_1_0_ack_by_message_id() {
    let (mut driver, _) = holding("1.0", "client", 2);
    driver.types("ACK\nmessage-id:1,101\n\n^@");
    driver.types("ACK\nmessage-id:1,102\nsubscription:s\n\n^@");
    let expected = [(UP_TO(1), Outcome::Accepted), (UP_TO(2), Outcome::Accepted)];
    assert_eq!(settled(&mut driver), expected);
}

#[test]
fn stomp_1_2_nack_fails_the_delivery() {
    let (mut driver, _) = holding("1.2", "client", 3);
    driver.types("NACK\nid:1,102\n\n^@");
    assert_eq!(settled(&mut driver), [(UP_TO(2), Outcome::Failed)]);
    let (mut driver, _) = holding("1.1", "client-individual", 3);
    driver.types("NACK\nmessage-id:1,102\nsubscription:s\n\n^@");
    assert_eq!(settled(&mut driver), [(ONE(2), Outcome::Failed)]);
}

#[test]
fn stomp_1_2_ack_needs_an_id() {
    let text = "AMQ339039: No id header in ACK/NACK frame.";
    for (version, frame) in [
        ("1.2", "ACK\nmessage-id:1,101\nsubscription:s\n\n^@"),
        ("1.2", "NACK\n\n^@"),
        ("1.1", "ACK\nid:1,101\nsubscription:s\n\n^@"),
        ("1.0", "ACK\n\n^@"),
    ] {
        let (mut driver, _) = holding(version, "client", 1);
        assert_eq!(refused(&mut driver, frame), text);
    }
}

#[test]
fn stomp_1_1_ack_needs_the_subscription_that_got_the_message() {
    let (mut driver, _) = holding("1.1", "client", 1);
    let message = refused(&mut driver, "ACK\nmessage-id:1,101\n\n^@");
    assert_eq!(message, "AMQ339037: Must specify the subscription's id");
    let (mut driver, _) = holding("1.1", "client", 1);
    driver.subscribed("destination:q\nid:other\n");
    let message = refused(
        &mut driver,
        "ACK\nmessage-id:1,101\nsubscription:other\n\n^@",
    );
    assert_eq!(message, "AMQ339026: subscription id other does not match s");
}

#[test]
fn stomp_1_2_an_ack_of_no_waiting_message_is_an_error() {
    for id in [
        "1,999", "9,101", "101", "", "x,y", "1,101,1", "1,-1", "1, 101",
    ] {
        let (mut driver, _) = holding("1.2", "client", 1);
        let message = refused(&mut driver, &format!("ACK\nid:{id}\n\n^@"));
        assert_eq!(
            message,
            format!("AMQ339025: failed to ack because no message with id: {id}")
        );
    }
    for (ack, again) in [
        ("client", "1,101"),
        ("client", "1,102"),
        ("client-individual", "1,102"),
    ] {
        let (mut driver, _) = holding("1.2", ack, 3);
        driver.types("ACK\nid:1,102\n\n^@");
        driver.asked();
        assert!(refused(&mut driver, &format!("ACK\nid:{again}\n\n^@")).starts_with("AMQ339025: "));
    }
}

#[test]
fn stomp_1_2_auto_counts_as_consumed_when_it_is_sent() {
    let mut driver = Driver::connected("1.2");
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, text(101, "x"));
    assert!(driver.output().starts_with("MESSAGE\n"));
    assert_eq!(settled(&mut driver), [(UP_TO(1), Outcome::Accepted)]);
    assert!(refused(&mut driver, "ACK\nid:1,101\n\n^@").starts_with("AMQ339025: "));
}

#[test]
fn auto_settles_a_run_of_deliveries_at_once() {
    use hind_model::event::{Delivery, Event};
    use hind_model::protocol::{Connection as _, Outbound};
    let mut driver = Driver::connected("1.2");
    let consumer = driver.subscribed("destination:q\nid:s\n");
    let mut out = Outbound::default();
    for n in 1..=50 {
        let delivery = Delivery {
            consumer,
            delivery: DeliveryId(n),
            packet: None,
            message: std::sync::Arc::new(text(n, "x")),
            attempts: 0,
        };
        let now = driver.now;
        driver
            .machine
            .event(now, Event::Deliver(delivery), &mut out);
    }
    assert_eq!(out.commands.len(), 1);
    assert!(
        matches!(&out.commands[0], Command::Consumer(_, ConsumerCommand::Settle(settle))
        if settle.deliveries == UP_TO(50))
    );
}

#[test]
fn a_redelivered_message_can_be_acknowledged() {
    let (mut driver, consumer) = holding("1.2", "client-individual", 1);
    driver.types("NACK\nid:1,101\n\n^@");
    driver.asked();
    driver.deliver_again(consumer, text(101, "x"), 1);
    driver.types("ACK\nid:1,101\n\n^@");
    assert_eq!(settled(&mut driver), [(ONE(2), Outcome::Accepted)]);
}

#[test]
fn settled_bytes_come_back_as_credit_at_once() {
    let (mut driver, _) = holding("1.2", "client", 5);
    let size = text(1, "x").size() as i64;
    for (id, settled) in [(101, 1), (104, 3), (105, 1)] {
        driver.types(&format!("ACK\nid:1,{id}\n\n^@"));
        assert_eq!(
            driver.asked_credit(),
            [Credit {
                messages: 0,
                bytes: settled * size
            }]
        );
    }
}

#[test]
fn consecutive_acknowledgements_return_credit_once_after_the_last() {
    let (mut driver, consumer) = holding("1.2", "client-individual", 3);
    let size = text(1, "x").size() as i64;
    driver.types("ACK\nid:1,101\n\n^@NACK\nid:1,102\n\n^@ACK\nid:1,103\n\n^@");
    let commands = driver.asked();
    assert_eq!(commands.len(), 4);
    let credit = Credit {
        messages: 0,
        bytes: 3 * size,
    };
    assert_eq!(
        commands[3],
        Command::Consumer(consumer, ConsumerCommand::Credit(credit))
    );
}

#[test]
fn auto_credit_comes_back_as_messages_are_written() {
    let mut driver = Driver::connected("1.2");
    let consumer = driver.subscribed("destination:q\nid:s\nconsumer-window-size:1000\n");
    let size = text(1, "x").size() as i64;
    let mut given = 0;
    for n in 1..=100 {
        driver.deliver(consumer, text(n, "x"));
        given += driver
            .asked_credit()
            .iter()
            .map(|credit| credit.bytes)
            .sum::<i64>();
        assert!(size * n as i64 - given <= 250);
    }
}

#[test]
fn artemis_window_zero_is_one_message_at_a_time() {
    for ack in ["auto", "client", "client-individual"] {
        let mut driver = Driver::connected("1.2");
        let consumer = driver.subscribed(&format!(
            "destination:q\nid:s\nack:{ack}\nconsumer-window-size:0\n"
        ));
        for n in 1..=3 {
            driver.deliver(consumer, text(n, "x"));
            if ack != "auto" {
                assert!(driver.asked().is_empty());
                driver.types(&format!("ACK\nid:1,{n}\n\n^@"));
            }
            assert_eq!(
                driver.asked_credit(),
                [Credit {
                    messages: 1,
                    bytes: 0
                }]
            );
        }
    }
}

#[test]
fn an_unlimited_window_gives_nothing_back() {
    let mut driver = Driver::connected("1.2");
    let consumer = driver.subscribed("destination:q\nid:s\nack:client\nconsumer-window-size:-1\n");
    driver.deliver(consumer, text(1, "x"));
    driver.types("ACK\nid:1,1\n\n^@");
    assert!(driver.asked_credit().is_empty());
}
