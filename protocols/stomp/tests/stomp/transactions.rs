// SPDX-License-Identifier: Apache-2.0
//! BEGIN, COMMIT, ABORT, and what is done inside.

use hind_model::command::{Command, Outcome, TransactionCommand};
use hind_model::event::Refusal;
use hind_model::id::TransactionId;

use crate::driver::{Driver, header, summary, text};

fn begun(version: &str) -> (Driver, TransactionId) {
    let mut driver = Driver::connected(version);
    driver.types("BEGIN\ntransaction:t\n\n^@");
    let Command::Transaction(number, TransactionCommand::Begin(_)) = driver.asked_one() else {
        panic!("expected a begin");
    };
    (driver, number)
}

fn refused(driver: &mut Driver, frame: &str) -> String {
    driver.types(frame);
    let error = driver.violated();
    assert!(driver.asked().is_empty());
    summary(&error).replace("\\c", ":")
}

#[test]
fn stomp_1_2_sends_and_answers_are_bound_to_their_transaction() {
    let (mut driver, number) = begun("1.2");
    let consumer = driver.subscribed("destination:q\nid:s\nack:client-individual\n");
    driver.deliver(consumer, text(1, "x"));
    driver.deliver(consumer, text(2, "x"));
    driver.types("SEND\ndestination:q\ntransaction:t\n\nx^@");
    assert_eq!(driver.asked_send().transaction, Some(number));
    driver.types("ACK\nid:1,1\ntransaction:t\n\n^@NACK\nid:1,2\ntransaction:t\n\n^@");
    let settles: Vec<_> = driver
        .asked_settles()
        .into_iter()
        .map(|(_, settle)| (settle.outcome, settle.transaction))
        .collect();
    assert_eq!(
        settles,
        [
            (Outcome::Accepted, Some(number)),
            (Outcome::Failed, Some(number))
        ]
    );
    driver.types("SEND\ndestination:q\n\nx^@");
    assert_eq!(driver.asked_send().transaction, None);
    driver.types("COMMIT\ntransaction:t\n\n^@");
    assert_eq!(
        driver.asked_one(),
        Command::Transaction(number, TransactionCommand::Commit(None))
    );
}

#[test]
fn stomp_1_2_abort_rolls_back_and_acknowledged_messages_may_come_again() {
    let (mut driver, number) = begun("1.1");
    let consumer = driver.subscribed("destination:q\nid:s\nack:client\n");
    driver.deliver(consumer, text(1, "x"));
    driver.types("ACK\nmessage-id:1,1\nsubscription:s\ntransaction:t\n\n^@");
    driver.asked();
    driver.types("ABORT\ntransaction:t\n\n^@");
    assert_eq!(
        driver.asked_one(),
        Command::Transaction(number, TransactionCommand::Rollback(None))
    );
    driver.deliver_again(consumer, text(1, "x"), 1);
    driver.types("ACK\nmessage-id:1,1\nsubscription:s\n\n^@");
    assert_eq!(driver.asked_settles().len(), 1);
}

#[test]
fn stomp_1_2_the_transaction_header_is_required() {
    for version in ["1.0", "1.1", "1.2"] {
        for (command, message) in [
            ("BEGIN", "AMQ339032: Need a transaction id to begin"),
            (
                "COMMIT",
                "AMQ339030: transaction header is mandatory to COMMIT a transaction",
            ),
            (
                "ABORT",
                "AMQ339033: transaction header is mandatory to ABORT a transaction",
            ),
        ] {
            let mut driver = Driver::connected(version);
            assert_eq!(refused(&mut driver, &format!("{command}\n\n^@")), message);
        }
    }
}

#[test]
fn stomp_1_2_a_transaction_that_was_not_begun_is_an_error() {
    for (frame, message) in [
        ("SEND\ndestination:q\ntransaction:u\n\nx^@", "AMQ339031: "),
        ("COMMIT\ntransaction:u\n\n^@", "AMQ339013: "),
        ("ABORT\ntransaction:u\n\n^@", "AMQ339014: "),
        ("ACK\nid:1,1\ntransaction:u\n\n^@", "AMQ339018: "),
        ("NACK\nid:1,1\ntransaction:u\n\n^@", "AMQ339018: "),
    ] {
        let (mut driver, _) = begun("1.2");
        assert!(refused(&mut driver, frame).starts_with(message), "{frame}");
    }
}

#[test]
fn stomp_1_2_different_transactions_need_different_identifiers() {
    let (mut driver, _) = begun("1.2");
    assert!(refused(&mut driver, "BEGIN\ntransaction:t\n\n^@").starts_with("AMQ339012: "));
}

#[test]
fn stomp_1_2_an_identifier_is_free_again_after_the_end() {
    for end in ["COMMIT", "ABORT"] {
        let (mut driver, first) = begun("1.2");
        driver.types(&format!("{end}\ntransaction:t\n\n^@"));
        driver.asked();
        driver.types("BEGIN\ntransaction:t\n\n^@");
        let Command::Transaction(second, TransactionCommand::Begin(_)) = driver.asked_one() else {
            panic!("expected a begin");
        };
        assert_ne!(first, second);
        driver.types(&format!("{end}\ntransaction:t\n\n^@"));
        driver.asked();
        driver.types(&format!("{end}\ntransaction:t\n\n^@"));
        driver.violated();
    }
}

#[test]
fn stomp_1_2_transactions_run_side_by_side() {
    let (mut driver, first) = begun("1.2");
    driver.types("BEGIN\ntransaction:other\n\n^@");
    let Command::Transaction(second, _) = driver.asked_one() else {
        panic!("expected a begin");
    };
    driver.types("SEND\ndestination:q\ntransaction:other\n\nx^@");
    assert_eq!(driver.asked_send().transaction, Some(second));
    driver.types("SEND\ndestination:q\ntransaction:t\n\nx^@");
    assert_eq!(driver.asked_send().transaction, Some(first));
}

#[test]
fn a_commit_that_is_refused_is_an_error_and_closes() {
    let (mut driver, _) = begun("1.2");
    driver.types("COMMIT\ntransaction:t\nreceipt:c\n\n^@");
    let TransactionCommand::Commit(ticket) = driver.asked_transaction() else {
        panic!("expected a commit");
    };
    driver.refuse(ticket, Refusal::DuplicateId("q".into()));
    let error = driver.closed_with_error();
    let message = header(&error, "message").expect("an ERROR has one");
    assert!(message.starts_with("AMQ339013\\c Error committing\\c Duplicate message detected"));
    assert_eq!(header(&error, "receipt-id"), Some("c"));
}

#[test]
fn an_acknowledgement_in_an_unknown_transaction_settles_nothing() {
    let (mut driver, _) = begun("1.2");
    let consumer = driver.subscribed("destination:q\nid:s\nack:client\n");
    driver.deliver(consumer, text(1, "x"));
    driver.types("ACK\nid:1,1\ntransaction:nope\n\n^@");
    assert!(driver.asked().is_empty());
    driver.violated();
}
