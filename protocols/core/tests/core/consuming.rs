// SPDX-License-Identifier: Apache-2.0
//! Consumers: deliveries, acknowledgements, credit and large messages.

use bytes::Bytes;
use hind_core::codec::packet::connection::code;
use hind_core::codec::packet::consumer::{Acknowledge, CloseConsumer, ForceDelivery, Receive};
use hind_core::codec::{self, Packet, Value};
use hind_model::command::{
    Command, ConsumerCommand, Credit, Deliveries, DownloadCommand, Outcome, Settling, Subscription,
};
use hind_model::event::{Event, Refusal};
use hind_model::id::{DeliveryId, DownloadId, LargeId};
use hind_model::message::content::{COMPRESSED, LARGE_SIZE};
use hind_model::message::properties::CONTENT_TYPE;
use hind_model::message::{self, Kind, LargeBody, Message};

use crate::driver::{CONSUMER, Driver, Mode, SESSION, create_consumer, text};

fn acknowledge(message_id: i64, requires_response: bool) -> Acknowledge {
    Acknowledge {
        consumer_id: 0,
        message_id,
        requires_response,
    }
}

#[track_caller]
fn received(driver: &mut Driver) -> Receive {
    match driver.answer() {
        Packet::Receive(receive) => receive,
        other => panic!("expected a message: {other:?}"),
    }
}

#[test]
fn a_consumer_on_a_missing_queue_gets_exactly_one_exception() {
    let mut driver = Driver::session(Mode::Auto);
    driver.sends_packet(SESSION, create_consumer(0, false));
    let asked = driver.asked();
    let [
        Command::Consumer(CONSUMER, ConsumerCommand::Open(open)),
        Command::Resource(..),
    ] = &asked[..]
    else {
        panic!("expected a consumer and a question: {asked:?}");
    };
    assert_eq!(
        (&*open.address, &open.subscription),
        ("q", &Subscription::Existing)
    );
    assert_eq!(
        (open.credit, open.settling),
        (Credit::bytes(0), Settling::ByDelivery)
    );
    driver.refuse(Some(open.ticket), Refusal::QueueMissing("q".into()));
    let Packet::Exception(exception) = driver.answer() else {
        panic!("expected an exception");
    };
    assert_eq!(exception.code, code::QUEUE_DOES_NOT_EXIST);
    let Command::Resource(_, _, ticket) = &asked[1] else {
        unreachable!("it was just seen");
    };
    driver.refuse(Some(*ticket), Refusal::QueueMissing("q".into()));
    assert_eq!(driver.output(), [], "one request, one answer");
}

#[test]
fn an_id_that_is_no_uuid_becomes_one_that_is_the_same_each_time() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    let ids = ["ID:mine:1", "ID:mine:1", "ID:mine:2"].map(|id| {
        let mut message = text("x");
        message.user_id = Some(id.into());
        driver.deliver(message);
        let id = received(&mut driver).message.head.user_id();
        id.expect("a JMSMessageID")
    });
    assert!(ids[0] == ids[1] && ids[1] != ids[2], "{ids:?}");
}

#[test]
fn attempts_are_counted_from_one_and_browsers_make_none() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    driver.deliver(text("a"));
    assert_eq!(received(&mut driver).delivery_count, 1);
    driver.deliver_again(text("a"), 2);
    assert_eq!(received(&mut driver).delivery_count, 3);
    let mut driver = Driver::session(Mode::Auto);
    driver.sends_packet(SESSION, create_consumer(0, true));
    driver.answers_open();
    let id = driver.deliver(text("a"));
    assert_eq!(received(&mut driver).delivery_count, 0);
    driver.sends_packet(SESSION, Packet::Acknowledge(acknowledge(id, true)));
    assert_eq!(driver.before_barrier(None), [], "ignored, not refused");
}

#[test]
fn an_individual_acknowledgement_settles_one_message_and_a_plain_one_all_up_to_it() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    let ids: Vec<_> = (0..5)
        .map(|n| driver.deliver(text(&n.to_string())))
        .collect();
    driver.output();
    driver.sends_packet(SESSION, Packet::AcknowledgeOne(acknowledge(ids[1], false)));
    let settle = driver.settled();
    assert_eq!(settle.deliveries, Deliveries::One(DeliveryId(2)));
    driver.sends_packet(SESSION, Packet::Acknowledge(acknowledge(ids[3], true)));
    let settle = driver.settled();
    assert_eq!(
        (settle.deliveries, settle.outcome),
        (Deliveries::UpTo(DeliveryId(4)), Outcome::Accepted)
    );
    driver.done(settle.ticket);
    assert!(matches!(driver.answer(), Packet::NullResponse(_)));
    driver.sends_packet(SESSION, Packet::Acknowledge(acknowledge(ids[3], true)));
    let Packet::Exception(exception) = driver.answer() else {
        panic!("expected an exception");
    };
    assert_eq!(exception.code, code::ILLEGAL_STATE);
}

#[test]
fn a_forced_delivery_ends_with_a_marker_message() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    let force = ForceDelivery {
        consumer_id: 0,
        sequence: 7,
    };
    driver.sends_packet(SESSION, Packet::ForceDelivery(force));
    let asked = driver.asked();
    let [Command::Consumer(CONSUMER, ConsumerCommand::Flush(ticket))] = &asked[..] else {
        panic!("expected a question: {asked:?}");
    };
    assert_eq!(driver.output(), []);
    driver.done(Some(*ticket));
    let mark = received(&mut driver);
    let sequence = mark
        .message
        .head
        .properties()
        .get("_hornetq.forced.delivery.seq");
    assert_eq!(sequence, Some(Value::Long(7)));
    assert_eq!(
        (mark.delivery_count, mark.message.body),
        (0, Bytes::from_static(&[0; 4]))
    );
}

#[test]
fn a_browser_whose_forced_delivery_overtakes_its_credit_is_not_told_that_the_queue_has_ended() {
    let mut driver = Driver::session(Mode::Auto);
    driver.sends_packet(SESSION, create_consumer(0, true));
    driver.answers_open();
    driver.credits(10);
    driver.deliver(text("more than the window"));
    received(&mut driver);
    driver.asked();
    let force = ForceDelivery {
        consumer_id: 0,
        sequence: 7,
    };
    driver.sends_packet(SESSION, Packet::ForceDelivery(force));
    assert_eq!(driver.asked(), []);
    driver.credits(1);
    let is_flush = |it: &Command| matches!(it, Command::Consumer(_, ConsumerCommand::Flush(_)));
    assert!(!driver.asked().iter().any(is_flush));
    driver.credits(1_000);
    assert!(matches!(
        driver.asked()[..],
        [
            Command::Consumer(CONSUMER, ConsumerCommand::Credit(_)),
            Command::Consumer(CONSUMER, ConsumerCommand::Flush(_))
        ]
    ));
}

#[test]
fn a_delivery_for_a_closed_consumer_does_not_reach_a_new_one_with_the_same_id() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    driver.sends_packet(
        SESSION,
        Packet::CloseConsumer(CloseConsumer { consumer_id: 0 }),
    );
    driver.sends_packet(SESSION, create_consumer(0, false));
    driver.deliver(text("for the first"));
    assert_eq!(driver.output(), []);
    driver.answers_open();
    driver.deliver(text("for the second"));
    received(&mut driver);
}

#[test]
fn a_consumer_of_a_deleted_queue_is_disconnected_and_can_still_be_closed() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    driver.notify(Event::Detached(CONSUMER, Refusal::QueueMissing("q".into())));
    assert!(matches!(driver.answer(), Packet::DisconnectConsumer(_)));
    driver.sends_packet(
        SESSION,
        Packet::CloseConsumer(CloseConsumer { consumer_id: 0 }),
    );
    assert_eq!(driver.before_barrier(None), []);
}

#[test]
fn one_credit_command_covers_many_deliveries() {
    let mut driver = Driver::consuming(Mode::Auto, 1 << 20);
    for _ in 0..500 {
        driver.deliver(text("some text, which takes twice as much on the wire"));
    }
    assert_eq!(driver.asked(), []);
    driver.credits(1 << 19);
    assert!(matches!(
        driver.asked()[..],
        [Command::Consumer(CONSUMER, ConsumerCommand::Credit(_))]
    ));
}

fn large(size: u64) -> (Message, Bytes) {
    let body = LargeBody {
        id: LargeId(1),
        size,
    };
    let bytes = (0..size).map(|n| n as u8).collect::<Vec<_>>();
    (Message::new("q".into(), Kind::Bytes, body), bytes.into())
}

fn opened(driver: &mut Driver) -> DownloadId {
    let opened = driver
        .asked()
        .into_iter()
        .find_map(|command| match command {
            Command::Download(id, DownloadCommand::Open(_)) => Some(id),
            _ => None,
        });
    opened.expect("the body is read")
}

/// All chunks of one large message before anything else to that consumer. [C]
#[test]
fn a_large_message_is_sent_in_parts_before_the_next_message() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    let (message, bytes) = large(250_000);
    driver.deliver(message);
    driver.deliver(text("small"));
    assert_eq!(driver.output(), []);
    let id = opened(&mut driver);
    let mut body = Vec::new();
    let mut kinds = String::new();
    for window in [bytes.slice(..130_000), bytes.slice(130_000..)] {
        driver.notify(Event::Window(id, window));
        for (_, packet) in driver.output() {
            match packet {
                Packet::ReceiveLarge(head) => {
                    kinds.push('L');
                    assert_eq!((head.size, head.delivery_count), (250_000, 1));
                }
                Packet::ReceiveContinuation(part) => {
                    kinds.push(if part.continues { 'c' } else { 'e' });
                    assert!(part.body.len() <= 102_400);
                    body.extend_from_slice(&part.body);
                }
                Packet::Receive(_) => kinds.push('m'),
                other => panic!("unexpected: {other:?}"),
            }
        }
    }
    assert_eq!((kinds.as_str(), body.len()), ("Lcccem", 250_000));
    assert_eq!(body, bytes);
}

/// A client that rolls back stops its session, clears its buffers, and takes what comes then for something new.
/// (Simulator: seed 3000056.)
#[test]
fn a_large_message_that_was_being_read_does_not_begin_in_a_session_that_has_stopped() {
    let mut driver = Driver::consuming(Mode::Auto, -1);
    let (message, bytes) = large(1_000);
    driver.deliver(message);
    driver.deliver(text("small"));
    let id = opened(&mut driver);
    driver.sends_packet(SESSION, Packet::StopSession(()));
    driver.notify(Event::Window(id, bytes));
    assert_eq!(driver.output(), []);
    driver.sends_packet(SESSION, Packet::StartSession(()));
    let output = driver.output();
    let kinds: Vec<_> = output.iter().map(|(_, packet)| packet.kind()).collect();
    let expected = [
        codec::Kind::ReceiveLarge,
        codec::Kind::ReceiveContinuation,
        codec::Kind::Receive,
    ];
    assert_eq!(kinds, expected);
}

#[test]
fn a_large_message_waits_for_credit_between_its_parts() {
    let mut driver = Driver::consuming(Mode::Auto, 1);
    let (message, bytes) = large(250_000);
    driver.deliver(message);
    let id = opened(&mut driver);
    driver.notify(Event::Window(id, bytes.slice(..130_000)));
    driver.notify(Event::Window(id, bytes.slice(130_000..)));
    let mut parts = 0;
    while parts < 10 {
        let output = driver.output();
        let is_over = output.iter().any(
            |(_, packet)| matches!(packet, Packet::ReceiveContinuation(part) if !part.continues),
        );
        parts += output.len();
        if is_over {
            break;
        }
        driver.credits(110_000);
    }
    assert_eq!(parts, 1 + 4, "its head, and two parts of each window");
}

/// The type, the `_AMQ_LARGE_SIZE` and the body that a client receives of a message whose body is in a file.
fn received_large(mut message: Message, file: &'static [u8]) -> (i8, i64, Vec<u8>) {
    message.body = large(file.len() as u64).0.body;
    let mut driver = Driver::consuming(Mode::Auto, -1);
    driver.deliver(message);
    let mut output = Vec::new();
    while output.is_empty() {
        let id = opened(&mut driver);
        driver.notify(Event::Window(id, Bytes::from_static(file)));
        output = driver.output();
    }
    let [
        (_, Packet::ReceiveLarge(large)),
        (_, Packet::ReceiveContinuation(part)),
    ] = &output[..]
    else {
        panic!("unexpected: {output:?}");
    };
    let properties = large.head.properties();
    let sizes: Vec<_> = properties
        .iter()
        .filter(|(name, _)| *name == *LARGE_SIZE)
        .collect();
    let [(_, Value::Long(size))] = sizes[..] else {
        panic!("not one size: {sizes:?}");
    };
    (large.head.kind(), size, part.body.to_vec())
}

#[test]
fn a_large_message_states_the_length_of_the_body_that_the_client_reads() {
    let with = |properties: &[(&str, message::Value<'_>)]| {
        let (mut message, mut builder) = (large(1).0, message::PropertiesBuilder::default());
        for (name, value) in properties {
            builder.push(name, *value);
        }
        message.properties = builder.finish();
        message
    };
    assert_eq!(received_large(with(&[]), b"abc"), (4, 3, b"abc".into()));
    let forwarded = with(&[(LARGE_SIZE, message::Value::Text("999"))]);
    assert_eq!(received_large(forwarded, b"abc").1, 3);
    let compressed = with(&[
        (COMPRESSED, message::Value::Boolean(true)),
        (LARGE_SIZE, message::Value::Long(999)),
    ]);
    assert_eq!(received_large(compressed, b"abc").1, 999);
    let is_compressed = (COMPRESSED, message::Value::Boolean(true));
    let forty_zeros = b"\x78\x9c\x63\x60\x20\x0e\0\0\0\x28\0\x01";
    let imported = with(&[is_compressed, (LARGE_SIZE, message::Value::Long(12))]);
    for message in [imported.clone(), with(&[is_compressed])] {
        let received = received_large(message, forty_zeros);
        assert_eq!(received, (4, 40, forty_zeros.into()));
    }
    let damaged = b"twelve bytes";
    assert_eq!(received_large(imported, damaged), (4, 12, damaged.into()));
    let json = Message {
        original: Some(message::Original::new(&[], b"\0\x53\x75\xa0\x02", &[])),
        ..with(&[(CONTENT_TYPE, message::Value::Text("application/json"))])
    };
    let as_text = codec::text_body(Some("{}")).to_vec();
    assert_eq!(received_large(json.clone(), b"{}"), (3, 9, as_text));
    assert_eq!(received_large(json, b"{\xff"), (4, 2, b"{\xff".into()));
}

#[test]
fn consumers_that_share_an_encoding_get_the_bytes_that_each_would_get_alone() {
    hind_test_driver::assert_sharing_changes_no_byte(|| {
        [Mode::Auto; 2]
            .map(|mode| (Driver::consuming(mode, -1), CONSUMER))
            .into()
    });
}
