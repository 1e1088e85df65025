// SPDX-License-Identifier: Apache-2.0
//! Messages whose payload lies in a file.

use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::{
    ClientSessionCommand, Command, ConsumerCommand, DownloadCommand, Outcome, Send, UploadCommand,
};
use hind_model::event::{Event, Refusal};
use hind_model::id::{ConsumerId, DownloadId, LargeId, PacketId, Ticket, UploadId};
use hind_model::message::{Kind, LargeBody, Message, Qos};
use hind_model::protocol::{Connection as _, Holdback};

use crate::driver::{Driver, octets, packet, published};

fn large(size: u64) -> Message {
    let id = LargeId(1);
    Message::new(Arc::from("a.b"), Kind::Bytes, LargeBody { id, size })
}

/// A client that is about to be sent a message of six bytes, with the packet identifier 9.
fn downloading() -> (Driver, ConsumerId) {
    let mut driver = Driver::v5();
    let consumer = driver.subscribed("00 <a/b> 01");
    driver.deliver_with(consumer, 9, Qos::AtLeastOnce, large(6));
    let windows =
        |command: &Command| matches!(command, Command::Download(_, DownloadCommand::Next));
    let asked = driver.asked();
    assert!(matches!(
        asked[0],
        Command::Download(DownloadId(1), DownloadCommand::Open(_))
    ));
    assert_eq!(asked.iter().filter(|command| windows(command)).count(), 2);
    assert_eq!(driver.output(), [0_u8; 0]);
    (driver, consumer)
}

fn window(driver: &mut Driver, window: &'static str) {
    driver.notify(Event::Window(
        DownloadId(1),
        Bytes::from_static(window.as_bytes()),
    ));
}

#[test]
fn a_large_message_goes_out_window_by_window_and_in_one_packet() {
    let (mut driver, consumer) = downloading();
    window(&mut driver, "abc");
    assert_eq!(driver.output(), octets("32 0e <a/b> 0009 00 'abc'"));
    // Other deliveries and replies wait meanwhile.
    driver.deliver(consumer, published("x"));
    driver.sends(0xc0, "");
    assert_eq!(driver.output(), [0_u8; 0]);
    window(&mut driver, "def");
    assert_eq!(driver.output(), octets("'def' d0 00 30 07 <a/b> 00 'x'"));
    driver.sends(0x40, "0009");
    let acknowledged = driver.asked().into_iter().any(|command| {
        let end = ClientSessionCommand::Acknowledge(PacketId(9), None);
        matches!(command, Command::ClientSession(_, command) if command == end)
    });
    assert!(acknowledged && driver.is_open());
}

#[test]
fn reading_pauses_while_too_many_replies_wait_behind_a_large_publish() {
    let (mut driver, _) = downloading();
    window(&mut driver, "abc");
    driver.output();
    let pings = Holdback::OUTPUT_MAX / 2;
    driver.writes(&[0xc0, 0].repeat(pings - 1));
    assert!(!driver.machine.paused());
    driver.sends(0xc0, "");
    assert!(driver.machine.paused());
    window(&mut driver, "def");
    assert!(driver.output() == [b"def", &[0xd0, 0].repeat(pings)[..]].concat());
    assert!(!driver.machine.paused());
}

#[test]
fn one_large_message_follows_another() {
    let (mut driver, consumer) = downloading();
    driver.deliver_with(consumer, 10, Qos::AtLeastOnce, large(3));
    driver.deliver(consumer, published("x"));
    window(&mut driver, "abcdef");
    assert_eq!(driver.output(), octets("32 0e <a/b> 0009 00 'abcdef'"));
    driver.notify(Event::Window(DownloadId(2), Bytes::from_static(b"ghi")));
    assert_eq!(
        driver.output(),
        octets("32 0b <a/b> 000a 00 'ghi' 30 07 <a/b> 00 'x'")
    );
}

#[test]
fn a_large_message_whose_download_fails_at_the_start_is_skipped() {
    let (mut driver, consumer) = downloading();
    driver.deliver(consumer, published("x"));
    driver.notify(Event::DownloadFailed(DownloadId(1)));
    assert_eq!(driver.output(), octets("30 07 <a/b> 00 'x'"));
    assert!(matches!(
        driver.asked_client_session(),
        ClientSessionCommand::Acknowledge(PacketId(9), None)
    ));
}

#[test]
fn a_download_that_fails_midway_closes_the_connection_silently() {
    let (mut driver, _) = downloading();
    window(&mut driver, "abc");
    driver.output();
    driver.notify(Event::DownloadFailed(DownloadId(1)));
    assert_eq!(driver.closed_with_error(), [0_u8; 0]);
}

#[test]
fn no_disconnect_is_written_inside_a_large_publish() {
    for event in [
        Event::Stopping,
        Event::TakenOver,
        Event::Refused(None, Refusal::StorageFailure),
    ] {
        let (mut driver, _) = downloading();
        window(&mut driver, "abc");
        driver.output();
        driver.notify(event);
        assert_eq!(driver.closed_with_error(), [0_u8; 0]);
    }
    let (mut driver, _) = downloading();
    window(&mut driver, "abc");
    driver.output();
    driver.sends(0xd0, "");
    assert_eq!(driver.violated(), [0_u8; 0]);
}

#[test]
fn mqtt_3_1_2_25_a_large_message_that_the_client_does_not_take_is_not_read() {
    let mut driver = Driver::new().connect("<MQTT> 05 02 003c 05 27 00000014 <c>");
    let consumer = driver.subscribed("00 <a/b> 01");
    driver.deliver_with(consumer, 9, Qos::AtLeastOnce, large(600));
    driver.asked();
    window(&mut driver, "abc");
    assert_eq!(driver.output(), [0_u8; 0]);
    let asked = driver.asked();
    assert!(asked.contains(&Command::Download(DownloadId(1), DownloadCommand::Close)));
    assert!(driver.is_open());
}

#[test]
fn a_large_message_of_qos_0_leaves_its_queue_when_it_has_gone_out() {
    let mut driver = Driver::v5();
    let consumer = driver.subscribed("00 <a/b> 00");
    driver.deliver(consumer, large(3));
    driver.asked();
    window(&mut driver, "abc");
    assert_eq!(driver.output(), octets("30 09 <a/b> 00 'abc'"));
    let settled = driver.asked().into_iter().any(|command| match command {
        Command::Consumer(of, ConsumerCommand::Settle(settle)) => {
            of == consumer && settle.outcome == Outcome::Accepted
        }
        _ => false,
    });
    assert!(settled && driver.is_open());
}

/// A PUBLISH of QoS 1, retained, whose payload has so many bytes.
fn publish(payload: usize) -> Vec<u8> {
    packet(0x33, &format!("<a/b> 0007 00 '{}'", "x".repeat(payload)))
}

/// Takes the upload's commands: the ticket of its begin, the length of its payload, and the ticket of its end.
fn uploaded(driver: &mut Driver) -> (Option<Ticket>, usize, Option<Ticket>) {
    let (mut begun, mut bytes, mut ended) = (None, 0, None);
    for command in driver.asked() {
        match command {
            Command::Upload(UploadId(1), UploadCommand::Begin(begin)) => begun = begin.ticket,
            Command::Upload(UploadId(1), UploadCommand::Append(part)) => bytes += part.len(),
            Command::Upload(UploadId(1), UploadCommand::End { durable, ticket }) => {
                assert!(durable);
                ended = Some(ticket);
            }
            other => panic!("expected an upload: {other:?}"),
        }
    }
    (begun, bytes, ended)
}

#[test]
fn a_large_payload_is_handed_on_as_it_arrives_and_sent_when_it_is_stored() {
    let mut driver = Driver::v5();
    let (whole, mut bytes, mut tickets) = (publish(150_000), 0, (None, None));
    for part in whole.chunks(40_000) {
        driver.writes(part);
        let (begun, more, ended) = uploaded(&mut driver);
        assert!(driver.unread().is_empty(), "nothing is held back");
        bytes += more;
        tickets = (tickets.0.or(begun), ended);
    }
    assert_eq!(bytes, 150_000);
    // What comes behind it waits, so that it stays behind it.
    driver.sends(0x30, "<a/b> 00 'y'");
    assert!(driver.asked().is_empty());
    driver.done(tickets.1);
    let sent: Vec<Send> = driver
        .asked()
        .into_iter()
        .map(|command| match command {
            Command::Send(_, send) => send,
            other => panic!("expected a send: {other:?}"),
        })
        .collect();
    assert_eq!((sent[0].upload, sent[0].retain), (Some(UploadId(1)), true));
    assert_eq!((sent.len(), sent[1].upload), (2, None));
    assert_eq!(driver.output(), [0_u8; 0]);
    driver.done(tickets.0);
    assert_eq!(driver.output(), octets("40 02 0007"));
}

#[test]
fn a_large_message_is_read_no_faster_than_the_disk_takes_it() {
    let mut driver = Driver::v5();
    let whole = publish(2_000_000);
    driver.writes(&whole[..600_000]);
    let (_, bytes, _) = uploaded(&mut driver);
    driver.writes(&whole[600_000..700_000]);
    assert_eq!(driver.unread().len(), 100_000);
    driver.notify(Event::Uploaded(UploadId(1), bytes as u64));
    assert_eq!(uploaded(&mut driver).1, 100_000);
}

#[test]
fn the_payload_of_a_refused_large_message_is_skipped() {
    let refusal = || Refusal::InvalidName("x".into());
    for late in [false, true] {
        let mut driver = Driver::v5();
        let whole = publish(150_000);
        driver.writes(&whole[..70_000]);
        let (begun, ..) = uploaded(&mut driver);
        if !late {
            driver.refuse(begun, refusal());
        }
        driver.writes(&whole[70_000..]);
        let (.., ended) = uploaded(&mut driver);
        assert_eq!(driver.output(), [0_u8; 0]);
        driver.refuse(ended, refusal());
        assert!(driver.asked().is_empty(), "it is not sent");
        assert_eq!(driver.output()[..4], octets("40 03 0007"));
        driver.sends(0xc0, "");
        assert_eq!(driver.output(), octets("d0 00"));
    }
}
