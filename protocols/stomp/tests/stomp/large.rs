// SPDX-License-Identifier: Apache-2.0
//! Bodies that go to a file while they arrive, and come from one while they are sent.

use std::time::Duration;

use bytes::Bytes;
use hind_model::command::{
    Command, ConsumerCommand, Deliveries, DownloadCommand, Outcome, Settle, UploadCommand,
};
use hind_model::event::{Block, Event, Refusal};
use hind_model::id::{DeliveryId, DownloadId, LargeId, Ticket, UploadId};
use hind_model::message::{Body, Kind, LargeBody, Message};
use hind_model::protocol::{Connection as _, Holdback};
use hind_stomp::Options;

use crate::driver::{Driver, header, summary, text};

const FROM: usize = 1000;

fn options() -> Options {
    Options {
        large_message_bytes_min: Some(FROM as u64),
        ..Options::default()
    }
}

fn connected() -> Driver {
    Driver::with(options()).connect("accept-version:1.2\n")
}

fn octets(size: usize) -> Vec<u8> {
    (0..size).map(|n| (n % 251) as u8).collect()
}

/// The concatenated parts of an upload among `commands`, and the ticket of its end.
fn uploaded(commands: Vec<Command>) -> (Vec<u8>, Option<Ticket>) {
    let (mut body, mut end) = (Vec::new(), None);
    for command in commands {
        match command {
            Command::Upload(UploadId(1), UploadCommand::Append(part)) => {
                body.extend_from_slice(&part);
            }
            Command::Upload(UploadId(1), UploadCommand::End { ticket, .. }) => end = Some(ticket),
            Command::Upload(UploadId(1), UploadCommand::Begin(begin)) => {
                assert_eq!(&*begin.address, "q");
            }
            other => panic!("not of the upload: {other:?}"),
        }
    }
    (body, end)
}

fn large(id: u64, size: u64) -> Message {
    let mut message = text(id, "");
    message.kind = Kind::Bytes;
    message.body = Body::Large(LargeBody {
        id: LargeId(id),
        size,
    });
    message
}

fn window(driver: &mut Driver, download: u64, bytes: &[u8]) {
    let bytes = Bytes::copy_from_slice(bytes);
    driver.notify(Event::Window(DownloadId(download), bytes));
}

/// How many windows of a download were asked for; everything else that was asked.
fn nexts(commands: Vec<Command>) -> (usize, Vec<Command>) {
    let (nexts, others): (Vec<_>, Vec<_>) = commands
        .into_iter()
        .partition(|it| matches!(it, Command::Download(_, DownloadCommand::Next)));
    (nexts.len(), others)
}

#[test]
fn stomp_1_2_a_large_body_is_uploaded_as_it_arrives_wherever_it_is_cut() {
    for size in [FROM, FROM + 1, 100_000, 300_000] {
        for sized in [true, false] {
            for piece in [997, 16_384, 70_000, 1_000_000] {
                let mut driver = connected();
                // A NUL ends a body without a length.
                let body: Vec<u8> = octets(size).iter().map(|octet| octet | 1).collect();
                let length = match sized {
                    true => format!("content-length:{size}\n"),
                    false => String::new(),
                };
                let head = format!("SEND\ndestination:q\nreceipt:r\n{length}\n");
                let mut frame = head.into_bytes();
                frame.extend_from_slice(&body);
                frame.extend_from_slice(b"\0BEGIN\ntransaction:t\n\n\0");
                let (mut came, mut end) = (Vec::new(), None);
                for piece in frame.chunks(piece) {
                    driver.writes(piece);
                    let (part, ended) = uploaded(driver.asked());
                    driver.notify(Event::Uploaded(UploadId(1), part.len() as u64));
                    came.extend(part);
                    end = end.or(ended);
                    // What was paused goes on.
                    let (part, ended) = uploaded(driver.asked());
                    came.extend(part);
                    end = end.or(ended);
                }
                assert!(came == body, "{size} {sized} {piece}");
                assert!(driver.machine.paused(), "nothing overtakes the message");
                driver.done(end);
                let mut asked = driver.asked();
                assert_eq!(asked.len(), 2, "the SEND, then the BEGIN: {asked:?}");
                let Command::Send(_, send) = asked.remove(0) else {
                    panic!("{asked:?}");
                };
                assert_eq!(send.upload, Some(UploadId(1)));
                assert_eq!(send.message.kind, Kind::Bytes, "{size} {sized}");
                assert_eq!(driver.output(), "");
                driver.done(send.ticket);
                assert_eq!(driver.output(), "RECEIPT\nreceipt-id:r\n\n^@\n");
            }
        }
    }
}

/// A large commit stores its non-durable messages, and would find an unsynced body damaged after a power loss.
#[test]
fn a_non_durable_body_is_synced_only_in_a_transaction() {
    for (header, is_synced) in [("", false), ("transaction:t\n", true)] {
        let mut driver = connected();
        let body = "x".repeat(FROM);
        let send = format!("SEND\ndestination:q\n{header}content-length:{FROM}\n\n{body}\0");
        driver.writes(format!("BEGIN\ntransaction:t\n\n\0{send}").as_bytes());
        let ends = driver.asked().into_iter().filter_map(|it| match it {
            Command::Upload(_, UploadCommand::End { durable, .. }) => Some(durable),
            _ => None,
        });
        assert_eq!(Vec::from_iter(ends), [is_synced]);
    }
}

#[test]
fn a_body_below_the_limit_is_not_uploaded() {
    for length in ["", "content-length:999\n"] {
        let mut driver = connected();
        driver.types(&format!(
            "SEND\ndestination:q\n{length}\n{}^@",
            "x".repeat(999)
        ));
        assert_eq!(driver.asked_send().message.body.len(), 999);
    }
}

#[test]
fn a_large_body_without_a_length_is_text_if_all_of_it_is() {
    for (end, kind) in [("größer", Kind::Text), ("", Kind::Text)] {
        let mut driver = connected();
        driver.types("SEND\ndestination:q\n\n");
        let body = format!("{}{end}", "€".repeat(30_000));
        for piece in body.as_bytes().chunks(4099) {
            driver.writes(piece);
        }
        driver.writes(b"\0");
        let (came, end) = uploaded(driver.asked());
        assert_eq!(came.len(), body.len());
        driver.done(end);
        assert_eq!(driver.asked_send().message.kind, kind);
    }
    let mut driver = connected();
    driver.writes(b"SEND\ndestination:q\n\n");
    driver.writes(&[0xe2; 2000]);
    driver.writes(b"\0");
    let (_, end) = uploaded(driver.asked());
    driver.done(end);
    assert_eq!(driver.asked_send().message.kind, Kind::Bytes);
}

#[test]
fn a_client_that_sends_faster_than_the_disk_writes_is_not_read() {
    let mut driver = connected();
    driver.types("SEND\ndestination:q\ncontent-length:10000000\n\n");
    driver.writes(&octets(5_000_000));
    assert!(driver.machine.paused());
    let (first, _) = uploaded(driver.asked());
    assert!(
        first.len() as u64 <= UploadCommand::WINDOW + 65_536,
        "{}",
        first.len()
    );
    driver.writes(b"");
    assert_eq!(
        uploaded(driver.asked()).0.len(),
        0,
        "nothing while it waits"
    );
    driver.notify(Event::Uploaded(UploadId(1), first.len() as u64));
    let (second, _) = uploaded(driver.asked());
    assert!(!second.is_empty());
    let mut came = [first, second].concat();
    for _ in 0..20 {
        driver.notify(Event::Uploaded(UploadId(1), 524_288));
        came.extend(uploaded(driver.asked()).0);
    }
    assert!(came == octets(came.len()) && came.len() > 4_980_000);
    assert!(!driver.machine.paused());
}

#[test]
fn stomp_1_2_a_refusal_during_an_upload_closes_at_once() {
    let mut driver = connected();
    driver.types("SEND\ndestination:q\nreceipt:r\ncontent-length:10000000000\n\nthe beginning");
    let Command::Upload(_, UploadCommand::Begin(begin)) = driver.asked_one() else {
        panic!("not a beginning");
    };
    driver.refuse(begin.ticket, Refusal::AddressMissing("q".into()));
    let error = driver.closed_with_error();
    assert_eq!(
        summary(&error),
        "AMQ339001\\c Destination does not exist\\c q"
    );
    assert_eq!(header(&error, "receipt-id"), Some("r"));
    driver.writes(&octets(100_000));
    assert!(driver.asked().is_empty() && driver.unread().is_empty());
}

#[test]
fn stomp_1_2_a_large_body_without_its_nul_is_refused() {
    let mut driver = connected();
    driver.types("SEND\ndestination:q\nreceipt:r\ncontent-length:2000\n\n");
    driver.writes(&octets(2001)[1..]);
    driver.writes(b"!");
    let error = driver.violated();
    assert!(
        summary(&error).contains("no NUL after the 2000 octets"),
        "{error}"
    );
    assert_eq!(header(&error, "receipt-id"), Some("r"));
    let (_, end) = uploaded(driver.asked());
    assert_eq!(end, None);
}

#[test]
fn a_large_body_larger_than_allowed_is_refused() {
    let options = Options {
        body_bytes_max: 50_000,
        ..options()
    };
    let mut driver = Driver::with(options.clone()).connect("accept-version:1.2\n");
    driver.types("SEND\ndestination:q\ncontent-length:50001\n");
    assert!(
        driver
            .violated()
            .contains("body exceeds the limit of 50000")
    );
    let mut driver = Driver::with(options).connect("accept-version:1.2\n");
    driver.types("SEND\ndestination:q\n\n");
    while driver.is_open() {
        driver.writes(&[b'x'; 1000]);
    }
    assert!(
        driver
            .violated()
            .contains("body exceeds the limit of 50000")
    );
    assert!(uploaded(driver.asked()).0.len() <= 50_000);
}

#[test]
fn an_upload_pauses_while_producers_are_blocked() {
    let mut driver = connected();
    driver.types("SEND\ndestination:q\ncontent-length:100000\n\n");
    driver.writes(&octets(20_000));
    assert_eq!(uploaded(driver.asked()).0.len(), 20_000);
    driver.notify(Event::Blocked(Block::DiskFull));
    assert!(driver.machine.paused());
    driver.writes(&octets(20_000));
    assert!(driver.asked().is_empty());
    driver.notify(Event::Unblocked);
    assert!(!driver.machine.paused());
    assert_eq!(uploaded(driver.asked()).0.len(), 20_000);

    let mut driver = connected();
    driver.notify(Event::Blocked(Block::DiskFull));
    driver.types("SEND\ndestination:q\ncontent-length:100000\n\n");
    assert!(
        driver.machine.paused() && driver.asked().is_empty(),
        "nor begins"
    );
    driver.notify(Event::Unblocked);
    uploaded(driver.asked());
    driver.writes(&octets(20_000));
    assert_eq!(uploaded(driver.asked()).0.len(), 20_000);
}

#[test]
fn stomp_1_2_a_large_message_is_sent_window_by_window_with_its_length() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\nack:client-individual\n");
    driver.deliver(consumer, large(7, 100_000));
    let (ahead, others) = nexts(driver.asked());
    assert_eq!(ahead, 2);
    let [Command::Download(DownloadId(1), DownloadCommand::Open(open))] = &others[..] else {
        panic!("{others:?}");
    };
    assert_eq!(
        (open.body.id, open.body.size, open.consumer),
        (LargeId(7), 100_000, consumer)
    );
    assert_eq!(driver.output(), "", "nothing before the body can be read");
    let body = octets(100_000);
    window(&mut driver, 1, &body[..60_000]);
    let output = driver.output_octets();
    let head = String::from_utf8_lossy(&output[..output.len() - 60_000]).into_owned();
    assert!(head.starts_with("MESSAGE\nsubscription:s\n") && head.ends_with("\n\n"));
    assert_eq!(header(&head, "content-length"), Some("100000"));
    assert_eq!(output[output.len() - 60_000..], body[..60_000]);
    assert_eq!(nexts(driver.asked()), (1, vec![]));
    window(&mut driver, 1, &body[60_000..]);
    let output = driver.output_octets();
    assert_eq!(output, [&body[60_000..], b"\0\n"].concat());
    assert!(driver.asked().is_empty(), "the client answers");
    driver.types(&format!("ACK\nid:{},7\n\n^@", consumer.0));
    assert_eq!(driver.asked_settles().len(), 1);
}

#[test]
fn in_ack_mode_auto_a_large_message_is_consumed_when_all_of_it_is_sent() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, large(7, 2000));
    driver.asked();
    window(&mut driver, 1, &octets(1000));
    assert_eq!(nexts(driver.asked()), (1, vec![]));
    window(&mut driver, 1, &octets(1000));
    assert_eq!(driver.asked_settles().len(), 1);
}

#[test]
fn output_during_a_large_message_follows_it_in_order() {
    let mut driver = Driver::with(options()).connect("accept-version:1.2\nheart-beat:0,1000\n");
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.types("SEND\ndestination:q\nreceipt:sent\n\nx^@");
    let sent = driver.asked_send().ticket;
    driver.deliver(consumer, text(1, "before"));
    driver.deliver(consumer, large(2, 2000));
    driver.deliver(consumer, text(3, "after"));
    driver.deliver(consumer, large(4, 1000));
    driver.deliver(consumer, text(5, "last"));
    assert!(driver.output().contains("before"));
    window(&mut driver, 1, b"x".repeat(1000).as_slice());
    driver.output();
    driver.done(sent);
    driver.passes(Duration::from_secs(2));
    driver.types("BEGIN\ntransaction:t\nreceipt:begun\n\n^@");
    assert_eq!(driver.output(), "", "nothing inside the frame");
    window(&mut driver, 1, b"y".repeat(1000).as_slice());
    let output = driver.output();
    let order: Vec<_> = [
        "yyyy",
        "^@\nRECEIPT\nreceipt-id:sent",
        "receipt-id:begun",
        "after",
    ]
    .into_iter()
    .map(|part| {
        output
            .find(part)
            .unwrap_or_else(|| panic!("{part} in {output}"))
    })
    .collect();
    assert!(order.is_sorted(), "{output}");
    assert!(!output.contains("last"), "the next large one is on its way");
    window(&mut driver, 2, b"z".repeat(1000).as_slice());
    let output = driver.output();
    assert!(
        output.find("zzz^@\nMESSAGE").is_some() && output.contains("last"),
        "{output}"
    );
    driver.passes(Duration::from_secs(2));
    assert_eq!(driver.output(), "\n", "and heart-beats go on");
}

#[test]
fn reading_pauses_while_too_many_receipts_wait_behind_a_large_message() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, large(7, 2000));
    window(&mut driver, 1, b"x".repeat(1000).as_slice());
    driver.output();
    let receipt = "r".repeat(1024);
    let mut frames = 0;
    while !driver.machine.paused() {
        assert!(frames * receipt.len() < Holdback::OUTPUT_MAX, "no limit");
        driver.types(&format!("BEGIN\ntransaction:t\nreceipt:{receipt}\n\n^@"));
        driver.types("ABORT\ntransaction:t\n\n^@");
        frames += 1;
    }
    assert_eq!(driver.output(), "");
    window(&mut driver, 1, b"y".repeat(1000).as_slice());
    assert_eq!(driver.output().matches("RECEIPT").count(), frames);
    assert!(!driver.machine.paused());
}

#[test]
fn a_message_that_is_lost_before_it_began_is_left_out_and_its_credit_comes_back() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\nack:client\n");
    driver.deliver(consumer, large(7, 5000));
    driver.deliver(consumer, text(8, "next"));
    driver.asked();
    driver.notify(Event::DownloadFailed(DownloadId(1)));
    let output = driver.output();
    assert!(output.starts_with("MESSAGE\n") && output.contains("next^@"));
    let credit = driver.asked_credit();
    assert_eq!(credit.len(), 1);
    assert!(
        credit[0].bytes > 5000 && credit[0].bytes < 5200,
        "{credit:?}"
    );
}

#[test]
fn a_download_that_fails_midway_closes_the_connection_silently() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, large(7, 5000));
    window(&mut driver, 1, &octets(1000));
    driver.output_octets();
    driver.notify(Event::DownloadFailed(DownloadId(1)));
    assert_eq!(driver.output(), "", "an ERROR would be a part of the body");
    assert!(!driver.is_open());
}

#[test]
fn a_violation_during_a_large_message_closes_the_connection_silently() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, large(7, 5000));
    window(&mut driver, 1, &octets(1000));
    driver.output_octets();
    driver.types("NONSENSE\n");
    assert!(driver.violation.is_some() && !driver.is_open());
    assert_eq!(driver.output(), "");
}

#[test]
fn a_refusal_waits_for_the_end_of_the_large_message() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.types("SEND\ndestination:other\nreceipt:r\n\nx^@");
    let ticket = driver.asked_send().ticket;
    driver.deliver(consumer, large(7, 2000));
    window(&mut driver, 1, b"x".repeat(1000).as_slice());
    driver.refuse(ticket, Refusal::AddressMissing("other".into()));
    assert!(driver.is_open());
    driver.output();
    window(&mut driver, 1, b"y".repeat(1000).as_slice());
    let output = driver.output();
    assert!(
        output.starts_with("yyy") && output.contains("y^@\nERROR\n"),
        "{output}"
    );
    assert!(!driver.is_open());
}

#[test]
fn stomp_1_2_a_disconnect_is_answered_behind_the_large_message() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, large(7, 2000));
    window(&mut driver, 1, b"x".repeat(1000).as_slice());
    driver.asked();
    driver.types("DISCONNECT\nreceipt:bye\n\n^@");
    let ticket = driver
        .asked()
        .into_iter()
        .find_map(|command| match command {
            Command::Transaction(_, hind_model::command::TransactionCommand::Commit(ticket)) => {
                ticket
            }
            _ => None,
        });
    driver.output();
    driver.done(ticket);
    assert!(driver.is_open() && driver.output().is_empty());
    window(&mut driver, 1, b"y".repeat(1000).as_slice());
    assert!(
        driver
            .output()
            .ends_with("y^@\nRECEIPT\nreceipt-id:bye\n\n^@\n")
    );
    assert!(!driver.is_open());
    let settled = |it: &Command| matches!(it, Command::Consumer(_, ConsumerCommand::Settle(_)));
    assert!(!driver.asked().iter().any(settled), "its session is closed");
}

#[test]
fn after_a_disconnect_the_ttl_runs_only_while_the_client_has_a_large_message_to_read() {
    for has_begun in [false, true] {
        let mut driver = connected();
        let consumer = driver.subscribed("destination:q\nid:s\n");
        driver.deliver(consumer, large(7, 2000));
        if has_begun {
            window(&mut driver, 1, &octets(1000));
        }
        driver.types("DISCONNECT\nreceipt:bye\n\n^@");
        assert_eq!(driver.machine.deadline().is_some(), has_begun);
    }
}

#[test]
fn a_message_for_a_subscription_that_is_closed_meanwhile_is_not_begun_but_one_that_has_begun_ends()
{
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, large(7, 2000));
    driver.types("UNSUBSCRIBE\nid:s\n\n^@");
    driver.asked();
    window(&mut driver, 1, &octets(1000));
    assert_eq!(driver.output(), "");
    assert!(
        driver
            .asked()
            .contains(&Command::Download(DownloadId(1), DownloadCommand::Close))
    );

    let consumer = driver.subscribed("destination:q\nid:s\n");
    driver.deliver(consumer, large(8, 2000));
    window(&mut driver, 2, b"x".repeat(1000).as_slice());
    driver.types("UNSUBSCRIBE\nid:s\n\n^@");
    driver.asked();
    driver.output();
    window(&mut driver, 2, b"y".repeat(1000).as_slice());
    assert!(driver.output().ends_with("y^@\n"));
    assert!(driver.asked().is_empty(), "it has gone back to the queue");
}

#[test]
fn a_delivery_that_expires_behind_a_large_message_is_released() {
    let mut driver = connected();
    let consumer = driver.subscribed("destination:q\nid:s\nack:client-individual\n");
    let expiring = |mut message: Message, wall: u64| {
        message.expiration = wall;
        message
    };
    let wall = driver.now.wall;
    driver.deliver(consumer, large(1, 1000));
    driver.deliver(consumer, expiring(text(2, "late"), wall + 10));
    driver.deliver(consumer, expiring(large(3, 1000), wall + 30));
    driver.deliver(consumer, text(4, "last"));
    driver.passes(Duration::from_millis(20));
    driver.asked();
    window(&mut driver, 1, b"x".repeat(1000).as_slice());
    assert!(!driver.output().contains("late"));
    let (_, asked) = nexts(driver.asked());
    assert!(
        matches!(
            asked[..],
            [
                Command::Consumer(
                    _,
                    ConsumerCommand::Settle(Settle {
                        outcome: Outcome::Released,
                        deliveries: Deliveries::One(DeliveryId(2)),
                        ..
                    })
                ),
                Command::Consumer(_, ConsumerCommand::Credit(_)),
                Command::Download(DownloadId(2), DownloadCommand::Open(_)),
            ]
        ),
        "{asked:?}"
    );
    driver.passes(Duration::from_millis(20));
    window(&mut driver, 2, &octets(1000));
    let output = driver.output();
    assert!(
        output.starts_with("MESSAGE") && output.contains("last^@"),
        "{output}"
    );
    assert_eq!(driver.asked_credit().len(), 1);
}
