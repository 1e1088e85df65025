// SPDX-License-Identifier: Apache-2.0
//! Large messages among the other traffic of a connection.

use std::time::Duration;

use bytes::Bytes;
use hind_model::command::{Command as Engine, DownloadCommand, UploadCommand};
use hind_model::event::{Block, Event, Refusal};
use hind_model::id::{self, DownloadId, LargeId};
use hind_model::message::{self, Kind, LargeBody};
use hind_model::protocol::Connection;
use hind_openwire::codec::*;

use crate::driver::*;

const LARGE: usize = 200_000;

fn large(destination: &str, length: usize) -> Message {
    Message {
        header: ASKS,
        content: Some(vec![1; length].into()),
        ..message(destination)
    }
}

/// Confirms the parts of an upload as written, or refuses its beginning. Returns the other commands.
fn store(client: &mut Client, refusal: Option<&Refusal>) -> Vec<Engine> {
    let mut others = Vec::new();
    loop {
        let commands = client.asked();
        if commands.is_empty() {
            return others;
        }
        for command in commands {
            match (command, refusal) {
                (Engine::Upload(_, UploadCommand::Begin(_)), None) => {}
                (Engine::Upload(_, UploadCommand::Begin(begin)), Some(refusal)) => {
                    client.refuse(begin.ticket, refusal.clone());
                }
                (Engine::Upload(id, UploadCommand::Append(part)), _) => {
                    client.notify(Event::Uploaded(id, part.len() as u64));
                }
                (Engine::Upload(_, UploadCommand::End { ticket, .. }), None) => {
                    client.done(Some(ticket))
                }
                (Engine::Upload(_, UploadCommand::End { ticket, .. }), Some(_)) => {
                    client.refuse(Some(ticket), Refusal::Unknown("upload"));
                }
                (other, _) => others.push(other),
            }
        }
    }
}

/// The engine delivers a body of this length from a file.
fn deliver_large(client: &mut Client, consumer: id::ConsumerId, size: u64) -> DownloadId {
    let body = LargeBody {
        id: LargeId(1),
        size,
    };
    client.deliver_again(
        consumer,
        message::Message::new("q".into(), Kind::Bytes, body),
        0,
    );
    match client.asked()[..] {
        [Engine::Download(id, DownloadCommand::Open(_)), ..] => id,
        ref other => panic!("expected a download: {other:?}"),
    }
}

fn window(client: &mut Client, id: DownloadId, part: &'static str) {
    client.notify(Event::Window(id, Bytes::from(part)));
}

/// The received commands, with each dispatch as its content.
fn received(client: &mut Client) -> Vec<String> {
    let describe = |command: Command| match command {
        Command::MessageDispatch(MessageDispatch {
            message: Some(message),
            ..
        }) => String::from_utf8_lossy(&message.content.unwrap_or_default()).into_owned(),
        other => other.name().to_owned(),
    };
    client.received().into_iter().map(describe).collect()
}

#[test]
fn a_large_message_is_sent_once_its_body_is_written_and_before_the_next() {
    let mut client = Client::connected();
    client.sends_all([large("first", LARGE).into(), message("second").into()]);
    assert!(client.machine.paused());
    let [Engine::Send(_, first), Engine::Send(_, second)] = &store(&mut client, None)[..] else {
        panic!("expected two sends");
    };
    assert!(first.upload.is_some() && first.message.body.is_empty());
    assert_eq!(&*second.message.address, "second");
    client.done(first.ticket);
    client.expect_response();
}

#[test]
fn a_large_message_for_a_composite_stays_in_memory() {
    let mut client = Client::connected();
    client.sends(large("a,b", LARGE));
    let lengths = client.asked().into_iter().map(|command| match command {
        Engine::Send(_, send) => send.message.body.in_memory(),
        other => panic!("{other:?}"),
    });
    assert_eq!(lengths.collect::<Vec<_>>(), [LARGE as u64; 2]);
}

#[test]
fn a_refused_upload_is_answered_once_fails_its_transaction_and_leaves_the_connection_open() {
    let mut client = Client::connected();
    client.sends(transaction(TransactionOperation::Begin, local(1)));
    client.asked();
    let refused = Message {
        transaction_id: local(1),
        ..large("full", 4 * LARGE)
    };
    client.sends_all([refused.into(), message("next").into()]);
    let others = store(&mut client, Some(&Refusal::AddressFull("full".into())));
    let steps: Vec<_> = others.iter().map(describe).collect();
    assert_eq!(steps, ["Upload", "Fail", "Send next"]);
    assert_eq!(
        client.exception().0,
        "javax.jms.ResourceAllocationException"
    );
}

#[test]
fn the_body_of_a_message_with_malformed_properties_is_discarded() {
    let mut client = Client::connected();
    client.sends(Message {
        properties: Some(Bytes::from("junk")),
        ..large("q", LARGE)
    });
    let others = store(&mut client, None);
    assert!(
        matches!(others[..], [Engine::Upload(_, UploadCommand::Abort)]),
        "{others:?}"
    );
    assert_eq!(client.exception().0, "javax.jms.MessageFormatException");
}

#[test]
fn a_full_disk_stops_an_upload_and_a_full_address_only_if_the_connection_has_no_consumer() {
    for (block, consumes, stops) in [
        (Block::DiskFull, true, true),
        (Block::AddressFull("q".into()), false, true),
        (Block::AddressFull("q".into()), true, false),
    ] {
        let mut client = Client::connected();
        if consumes {
            client.consumes(10);
        }
        client.notify(Event::Blocked(block));
        client.sends(large("q", LARGE));
        let others = store(&mut client, None);
        assert_eq!((others.is_empty(), client.machine.paused()), (stops, stops));
        if stops {
            client.notify(Event::Unblocked);
            assert!(matches!(store(&mut client, None)[..], [Engine::Send(..)]));
        }
    }
}

#[test]
fn responses_keep_alives_and_deliveries_follow_a_frame_that_has_begun() {
    let mut client = Client::connected();
    let consumer = client.consumes(10);
    let download = deliver_large(&mut client, consumer, 6);
    window(&mut client, download, "abc");
    client.deliver(consumer);
    client.sends(FlushCommand { header: ASKS });
    client.passes(Duration::from_secs(11));
    window(&mut client, download, "def");
    assert_eq!(
        received(&mut client),
        ["abcdef", "Response", "KeepAliveInfo", "body"]
    );
}

#[test]
fn a_closed_consumer_gets_the_rest_of_a_begun_frame_and_nothing_of_another() {
    for (has_begun, expected) in [(true, &["abcdef"][..]), (false, &[])] {
        let mut client = Client::connected();
        let consumer = client.consumes(10);
        let download = deliver_large(&mut client, consumer, 6);
        if has_begun {
            window(&mut client, download, "abc");
        }
        client.sends(remove(Id::Consumer(consumer_id()), -1));
        window(&mut client, download, "def");
        assert_eq!(received(&mut client), expected);
        let is_cancelled = client
            .asked()
            .contains(&Engine::Download(download, DownloadCommand::Close));
        assert_eq!(is_cancelled, !has_begun);
    }
}

#[test]
fn an_unreadable_body_returns_its_credit_or_closes_a_connection_that_has_a_part_of_it() {
    let mut client = Client::connected();
    let consumer = client.consumes(10);
    let download = deliver_large(&mut client, consumer, 6);
    client.deliver(consumer);
    client.notify(Event::DownloadFailed(download));
    assert_eq!(client.steps(), ["Credit 1"]);
    assert_eq!(received(&mut client), ["body"]);

    let download = deliver_large(&mut client, consumer, 6);
    window(&mut client, download, "abc");
    client.notify(Event::DownloadFailed(download));
    client.assert_closed_with_error();
}

#[test]
fn a_body_that_fits_no_frame_is_dead_lettered() {
    let mut client = Client::connected();
    let consumer = client.consumes(10);
    let download = deliver_large(&mut client, consumer, 1 << 31);
    window(&mut client, download, "abc");
    assert!(
        client
            .steps()
            .ends_with(&["Rejected 1".to_owned(), "Credit 1".to_owned()])
    );
    assert!(client.received().is_empty());
}

#[test]
fn reading_pauses_while_many_responses_wait_for_the_end_of_a_frame() {
    let mut client = Client::connected();
    let consumer = client.consumes(10);
    let download = deliver_large(&mut client, consumer, 6);
    window(&mut client, download, "abc");
    client.sends_all(vec![FlushCommand { header: ASKS }.into(); 30_000]);
    assert!(client.machine.paused() && !client.unread().is_empty());
    window(&mut client, download, "def");
    assert_eq!(client.received().len(), 1 + 30_000);
}
