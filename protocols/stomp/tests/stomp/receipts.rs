// SPDX-License-Identifier: Apache-2.0
//! RECEIPT: only when it has happened, and never out of the order the client can see.

use hind_model::command::{Command, ConsumerCommand, TransactionCommand};
use hind_model::id::Ticket;
use hind_model::protocol::Connection as _;

use crate::driver::{Driver, header, text};

/// The ticket of a command, if it has one.
fn ticket(command: &Command) -> Option<Ticket> {
    match command {
        Command::Send(_, send) => send.ticket,
        Command::Consumer(_, ConsumerCommand::Open(open)) => Some(open.ticket),
        Command::Consumer(_, ConsumerCommand::Settle(settle)) => settle.ticket,
        Command::Consumer(_, ConsumerCommand::Close(ticket)) => *ticket,
        Command::Transaction(
            _,
            TransactionCommand::Commit(ticket) | TransactionCommand::Rollback(ticket),
        ) => *ticket,
        Command::Resource(_, _, ticket) => Some(*ticket),
        _ => None,
    }
}

#[test]
fn stomp_1_2_every_frame_but_connect_may_ask_for_a_receipt() {
    for version in ["1.0", "1.1", "1.2"] {
        let mut driver = Driver::connected(version);
        let consumer = driver.subscribed("destination:q\nid:0\nack:client-individual\n");
        driver.deliver(consumer, text(7, "x"));
        driver.deliver(consumer, text(8, "x"));
        driver.output();
        let id = if version == "1.2" {
            "id:1,7\n"
        } else {
            "message-id:1,7\nsubscription:0\n"
        };
        let other = id.replace('7', "8");
        let mut frames = vec![
            "SEND\ndestination:q\n".to_owned(),
            format!("ACK\n{id}"),
            "SUBSCRIBE\ndestination:q\nid:1\n".to_owned(),
            "UNSUBSCRIBE\nid:1\n".to_owned(),
            "BEGIN\ntransaction:t\n".to_owned(),
            "COMMIT\ntransaction:t\n".to_owned(),
            "BEGIN\ntransaction:t\n".to_owned(),
            "ABORT\ntransaction:t\n".to_owned(),
        ];
        if version != "1.0" {
            frames.push(format!("NACK\n{other}"));
        }
        for (n, frame) in frames.iter().enumerate() {
            driver.types(&format!("{frame}receipt:r{n}\n\n^@"));
            for command in driver.asked() {
                if let Some(ticket) = ticket(&command) {
                    assert_eq!(driver.output(), "", "{frame}");
                    driver.done(Some(ticket));
                }
            }
            assert_eq!(
                driver.output(),
                format!("RECEIPT\nreceipt-id:r{n}\n\n^@\n"),
                "{frame}"
            );
        }
    }
}

#[test]
fn stomp_1_2_a_receipt_comes_when_the_frame_has_been_processed() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\ndestination:q\nreceipt:1\n\n^@SEND\ndestination:q\n\n^@SEND\ndestination:q\nreceipt:2\n\n^@");
    let tickets: Vec<_> = driver.asked().iter().map(ticket).collect();
    assert_eq!(driver.output(), "");
    assert_eq!(tickets[1], None);
    driver.done(tickets[0]);
    assert_eq!(driver.output(), "RECEIPT\nreceipt-id:1\n\n^@\n");
    driver.done(tickets[2]);
    assert_eq!(driver.output(), "RECEIPT\nreceipt-id:2\n\n^@\n");
}

#[test]
fn stomp_1_2_a_receipt_id_is_the_receipt_with_its_escapes() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\ndestination:q\nreceipt:a\\cb\\nc ü\n\n^@");
    let ticket = driver.asked_send().ticket;
    driver.done(ticket);
    assert_eq!(driver.output(), "RECEIPT\nreceipt-id:a\\cb\\nc ü\n\n^@\n");
}

#[test]
fn a_receipt_of_begin_does_not_overtake_earlier_ones() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\ndestination:q\nreceipt:1\n\n^@BEGIN\ntransaction:t\nreceipt:2\n\n^@");
    assert_eq!(driver.output(), "");
    let ticket = ticket(&driver.asked()[0]);
    driver.done(ticket);
    assert_eq!(
        driver.output(),
        "RECEIPT\nreceipt-id:1\n\n^@\nRECEIPT\nreceipt-id:2\n\n^@\n"
    );
}

#[test]
fn a_client_that_never_waits_for_receipts_is_not_read_for_ever() {
    let mut driver = Driver::connected("1.2");
    let mut tickets = Vec::new();
    while !driver.machine.paused() {
        driver.types(&"SEND\ndestination:q\nreceipt:1\n\n^@".repeat(1000));
        tickets.extend(driver.asked().iter().filter_map(ticket));
        assert!(tickets.len() <= 65_536);
    }
    let unread = driver.unread().len();
    assert!(unread > 0);
    driver.done(Some(tickets[0]));
    assert!(
        driver.unread().len() < unread,
        "one answer makes room for one frame"
    );
}

#[test]
fn stomp_1_2_an_error_carries_the_receipt_id_of_its_frame() {
    for version in ["1.0", "1.1", "1.2"] {
        for frame in [
            "SEND\nreceipt:r9\n\n^@",
            "SEND\nreceipt:r9\nnocolon\n\n^@",
            "ACK\nreceipt:r9\nid:1,2\nmessage-id:1,2\nsubscription:s\n\n^@",
            "BEGIN\nreceipt:r9\n\n^@",
            "UNSUBSCRIBE\nid:1\nreceipt:r9\n\n^@",
        ] {
            let mut driver = Driver::connected(version);
            driver.types("SEND\ndestination:q\nreceipt:before\n\n^@");
            driver.types(frame);
            assert_eq!(
                header(&driver.violated(), "receipt-id"),
                Some("r9"),
                "{version} {frame}"
            );
        }
    }
}

#[test]
fn an_error_after_a_frame_does_not_carry_its_receipt() {
    for junk in ["\rX", "NONSENSE\n", "SEND\nbad:\\t\n"] {
        let mut driver = Driver::connected("1.2");
        driver.types(&format!("SEND\ndestination:q\nreceipt:good\n\n^@{junk}"));
        assert_eq!(header(&driver.violated(), "receipt-id"), None, "{junk:?}");
    }
}
