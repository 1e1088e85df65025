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

use crate::talk::{Talk, octets, packet, published};

fn large(size: u64) -> Message {
    let id = LargeId(1);
    Message::new(Arc::from("a.b"), Kind::Bytes, LargeBody { id, size })
}

/// A client that is about to be sent a message of six bytes, with the packet identifier 9.
fn downloading() -> (Talk, ConsumerId) {
    let mut talk = Talk::v5();
    let consumer = talk.subscribed("00 <a/b> 01");
    talk.deliver_with(consumer, 9, Qos::AtLeastOnce, large(6));
    let windows =
        |command: &Command| matches!(command, Command::Download(_, DownloadCommand::Next));
    let asked = talk.asked();
    assert!(matches!(
        asked[0],
        Command::Download(DownloadId(1), DownloadCommand::Open(_))
    ));
    assert_eq!(asked.iter().filter(|command| windows(command)).count(), 2);
    assert_eq!(talk.said(), [0_u8; 0]);
    (talk, consumer)
}

fn window(talk: &mut Talk, window: &'static str) {
    talk.tell(Event::Window(
        DownloadId(1),
        Bytes::from_static(window.as_bytes()),
    ));
}

#[test]
fn a_large_message_goes_out_window_by_window_and_in_one_packet() {
    let (mut talk, consumer) = downloading();
    window(&mut talk, "abc");
    assert_eq!(talk.said(), octets("32 0e <a/b> 0009 00 'abc'"));
    // Meanwhile others wait, and so does what is said to the client otherwise.
    talk.deliver(consumer, published("x"));
    talk.sends(0xc0, "");
    assert_eq!(talk.said(), [0_u8; 0]);
    window(&mut talk, "def");
    assert_eq!(talk.said(), octets("'def' d0 00 30 07 <a/b> 00 'x'"));
    talk.sends(0x40, "0009");
    let acknowledged = talk.asked().into_iter().any(|command| {
        let end = ClientSessionCommand::Acknowledge(PacketId(9), None);
        matches!(command, Command::ClientSession(_, command) if command == end)
    });
    assert!(acknowledged && talk.is_open());
}

#[test]
fn one_large_message_follows_another() {
    let (mut talk, consumer) = downloading();
    talk.deliver_with(consumer, 10, Qos::AtLeastOnce, large(3));
    talk.deliver(consumer, published("x"));
    window(&mut talk, "abcdef");
    assert_eq!(talk.said(), octets("32 0e <a/b> 0009 00 'abcdef'"));
    talk.tell(Event::Window(DownloadId(2), Bytes::from_static(b"ghi")));
    assert_eq!(
        talk.said(),
        octets("32 0b <a/b> 000a 00 'ghi' 30 07 <a/b> 00 'x'")
    );
}

#[test]
fn a_message_that_is_gone_is_passed_over() {
    let (mut talk, consumer) = downloading();
    talk.deliver(consumer, published("x"));
    talk.tell(Event::DownloadFailed(DownloadId(1)));
    assert_eq!(talk.said(), octets("30 07 <a/b> 00 'x'"));
    assert!(matches!(
        talk.asked_of_session(),
        ClientSessionCommand::Acknowledge(PacketId(9), None)
    ));
}

#[test]
fn a_message_that_breaks_off_ends_the_connection_without_a_word() {
    let (mut talk, _) = downloading();
    window(&mut talk, "abc");
    talk.said();
    talk.tell(Event::DownloadFailed(DownloadId(1)));
    assert_eq!(talk.given_up(), [0_u8; 0]);
}

#[test]
fn what_ends_the_connection_says_nothing_inside_of_a_packet() {
    for event in [
        Event::Stopping,
        Event::TakenOver,
        Event::Refused(None, Refusal::StorageFailure),
    ] {
        let (mut talk, _) = downloading();
        window(&mut talk, "abc");
        talk.said();
        talk.tell(event);
        assert_eq!(talk.given_up(), [0_u8; 0]);
    }
    let (mut talk, _) = downloading();
    window(&mut talk, "abc");
    talk.said();
    talk.sends(0xd0, "");
    assert_eq!(talk.violated(), [0_u8; 0]);
}

#[test]
fn mqtt_3_1_2_25_a_large_message_that_the_client_does_not_take_is_not_read() {
    let mut talk = Talk::new().connect("<MQTT> 05 02 003c 05 27 00000014 <c>");
    let consumer = talk.subscribed("00 <a/b> 01");
    talk.deliver_with(consumer, 9, Qos::AtLeastOnce, large(600));
    talk.asked();
    window(&mut talk, "abc");
    assert_eq!(talk.said(), [0_u8; 0]);
    let asked = talk.asked();
    assert!(asked.contains(&Command::Download(DownloadId(1), DownloadCommand::Close)));
    assert!(talk.is_open());
}

#[test]
fn a_large_message_of_qos_0_leaves_its_queue_when_it_has_gone_out() {
    let mut talk = Talk::v5();
    let consumer = talk.subscribed("00 <a/b> 00");
    talk.deliver(consumer, large(3));
    talk.asked();
    window(&mut talk, "abc");
    assert_eq!(talk.said(), octets("30 09 <a/b> 00 'abc'"));
    let settled = talk.asked().into_iter().any(|command| match command {
        Command::Consumer(of, ConsumerCommand::Settle(settle)) => {
            of == consumer && settle.outcome == Outcome::Accepted
        }
        _ => false,
    });
    assert!(settled && talk.is_open());
}

/// A PUBLISH of QoS 1, retained, whose payload has so many bytes.
fn publish(payload: usize) -> Vec<u8> {
    packet(0x33, &format!("<a/b> 0007 00 '{}'", "x".repeat(payload)))
}

/// What was asked about the upload: the ticket it began with, the bytes of its payload, and the ticket of its end.
fn uploaded(talk: &mut Talk) -> (Option<Ticket>, usize, Option<Ticket>) {
    let (mut begun, mut bytes, mut ended) = (None, 0, None);
    for command in talk.asked() {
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
    let mut talk = Talk::v5();
    let (whole, mut bytes, mut tickets) = (publish(150_000), 0, (None, None));
    for part in whole.chunks(40_000) {
        talk.sends_octets(part);
        let (begun, more, ended) = uploaded(&mut talk);
        assert!(talk.unread().is_empty(), "nothing is held back");
        bytes += more;
        tickets = (tickets.0.or(begun), ended);
    }
    assert_eq!(bytes, 150_000);
    // What comes behind it waits, so that it stays behind it.
    talk.sends(0x30, "<a/b> 00 'y'");
    assert!(talk.asked().is_empty());
    talk.done(tickets.1);
    let sent: Vec<Send> = talk
        .asked()
        .into_iter()
        .map(|command| match command {
            Command::Send(_, send) => send,
            other => panic!("expected a send: {other:?}"),
        })
        .collect();
    assert_eq!((sent[0].upload, sent[0].retain), (Some(UploadId(1)), true));
    assert_eq!((sent.len(), sent[1].upload), (2, None));
    assert_eq!(talk.said(), [0_u8; 0]);
    talk.done(tickets.0);
    assert_eq!(talk.said(), octets("40 02 0007"));
}

#[test]
fn a_large_message_is_read_no_faster_than_the_disk_takes_it() {
    let mut talk = Talk::v5();
    let whole = publish(2_000_000);
    talk.sends_octets(&whole[..600_000]);
    let (_, bytes, _) = uploaded(&mut talk);
    talk.sends_octets(&whole[600_000..700_000]);
    assert_eq!(talk.unread().len(), 100_000);
    talk.tell(Event::Uploaded(UploadId(1), bytes as u64));
    assert_eq!(uploaded(&mut talk).1, 100_000);
}

#[test]
fn a_large_message_that_is_refused_is_passed_over() {
    let refusal = || Refusal::InvalidName("x".into());
    for late in [false, true] {
        let mut talk = Talk::v5();
        let whole = publish(150_000);
        talk.sends_octets(&whole[..70_000]);
        let (begun, ..) = uploaded(&mut talk);
        if !late {
            talk.refuse(begun, refusal());
        }
        talk.sends_octets(&whole[70_000..]);
        let (.., ended) = uploaded(&mut talk);
        assert_eq!(talk.said(), [0_u8; 0]);
        talk.refuse(ended, refusal());
        assert!(talk.asked().is_empty(), "it is not sent");
        assert_eq!(talk.said()[..4], octets("40 03 0007"));
        talk.sends(0xc0, "");
        assert_eq!(talk.said(), octets("d0 00"));
    }
}
