// SPDX-License-Identifier: Apache-2.0
//! The events of a mirror against frames that were recorded between two Artemis brokers.

use hind_model::event::Delivery;
use hind_model::id::{ConsumerId, DeliveryId};
use hind_model::time::{Instant, Now};

use super::*;
use crate::codec::{Frame, Performative};
use crate::delivery;

fn frames() -> impl Iterator<Item = Vec<u8>> {
    let lines = include_str!("artemis.txt").lines().skip(1);
    lines.map(|line| {
        let (_, digits) = line.split_once(' ').expect("a sender and a frame");
        let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal");
        (0..digits.len()).step_by(2).map(byte).collect()
    })
}

fn split(frame: &[u8]) -> (Performative<'_>, &[u8]) {
    let frame = Frame::next(frame, 65_536)
        .expect("a frame")
        .expect("a whole one");
    Performative::read(frame.body).expect("a performative")
}

/// The event of a delivery. The decoding of a message itself is tested elsewhere.
fn read(payload: &[u8]) -> Result<Arc<Message>, Malformed> {
    let incoming = Incoming::new("source".into(), "link".into());
    incoming.read(payload, || {
        Ok(Message::new("link".into(), Kind::Default, Bytes::new()).into())
    })
}

fn events() -> Vec<Arc<Message>> {
    let event = |frame: Vec<u8>| match split(&frame) {
        (Performative::Transfer(_), payload) => Some(read(payload).expect("an event")),
        _ => None,
    };
    frames().filter_map(event).collect()
}

/// What the source sends for an entry of its queue.
fn sent(entry: &Message, target: &str) -> Option<BytesMut> {
    let (mut annotations, mut out) = (BytesMut::new(), BytesMut::new());
    let message = write(
        entry,
        &Outgoing::new(target.into(), Dialect::Artemis),
        &mut annotations,
    )?;
    let delivery = Delivery {
        consumer: ConsumerId(0),
        delivery: DeliveryId(1),
        packet: None,
        message,
        attempts: 0,
    };
    let now = Now {
        monotonic: Instant::from_nanos(0),
        wall: 0,
    };
    let rest = delivery::write(&delivery, &annotations, now, None, &mut out);
    out.extend_from_slice(rest.body.map_or(&[], |it| it));
    Some(out)
}

#[test]
fn both_ends_of_a_link_between_artemis_brokers_name_their_nodes() {
    let node = |frame: Vec<u8>| match split(&frame).0 {
        Performative::Attach(attach) => {
            let node = node_of(&attach, "third").expect("a node id");
            assert!(node_of(&attach, &node).is_err());
            Some(node[..8].to_owned())
        }
        _ => None,
    };
    assert_eq!(
        Vec::from_iter(frames().filter_map(node)),
        ["42c42a7e", "37d84c44"]
    );
}

#[test]
fn every_event_of_artemis_is_read() {
    let events = events();
    let read = events
        .iter()
        .map(|it| MirrorEvent::of(it).expect("an event"));
    let read = read.map(|it| (it.action, it.origin, it.id, it.address, it.queues.concat()));
    let expected = [
        (Action::AddAddress, 0, "", ""),
        (Action::CreateQueue, 0, "", "orders"),
        (Action::Send, 53, "orders", ""),
        (Action::Send, 55, "orders", ""),
        (Action::Send, 61, "orders", ""),
        (Action::Expire, 55, "", "orders"),
        (Action::Kill, 61, "", "orders"),
        (Action::Acknowledge, 53, "", "orders"),
        (Action::DeleteQueue, 0, "", "orders"),
        (Action::DeleteAddress, 0, "", ""),
    ];
    let expected = expected
        .map(|(action, id, address, queue)| (action, "source", id, address, queue.to_owned()));
    assert_eq!(Vec::from_iter(read), expected);
    let definition = events[1].body.inline().expect("short");
    assert!(definition.starts_with(br#"{"name":"orders","address":"orders""#));
}

#[test]
fn an_event_that_is_passed_on_is_read_as_it_was_and_never_returns() {
    for mut entry in events().into_iter().map(Arc::unwrap_or_clone) {
        entry.address = "orders".into();
        let again = read(&sent(&entry, "third").expect("it is sent")).expect("an event");
        assert_eq!(
            (MirrorEvent::of(&again), &again.body),
            (MirrorEvent::of(&entry), &entry.body)
        );
        assert_eq!(sent(&entry, "source"), None);
    }
}

#[test]
fn a_message_with_the_annotations_of_a_command_stays_a_message() {
    let (mut annotations, queue) = (BytesMut::new(), Value::String("orders"));
    let entries = [
        Some((EVENT, Value::Symbol("deleteQueue"))),
        Some((QUEUE, queue)),
    ];
    write_map(MESSAGE_ANNOTATIONS, &entries, &mut annotations);
    let mut message = Message::new("orders".into(), Kind::Text, Bytes::new());
    message.original = Some(Original::whole(&annotations, b"\0\x53\x77\xa1\x06orders"));
    let entry = MirrorEvent::new(Action::Send, 0).wrap(&message);
    let event = read(&sent(&entry, "target").expect("it is sent")).expect("an event");
    assert_eq!(
        MirrorEvent::of(&event).map(|it| it.action),
        Some(Action::Send)
    );
}

#[test]
fn an_envelope_with_any_byte_changed_or_cut_off_is_refused_or_read_as_it_is() {
    let mut properties = hind_model::message::PropertiesBuilder::default();
    properties.push(
        "_AMQ_ORIG_QUEUE",
        hind_model::message::Value::Text("orders"),
    );
    let mut message = Message::new("DLQ".into(), Kind::Text, Bytes::new());
    message.original = Some(Original::whole(&[], &[]));
    assert_eq!(Envelope::write(&message), None);
    (message.properties, message.expiration) = (properties.finish(), 777);
    let bytes = Envelope::write(&message).expect("it has properties");
    let mut accepted = 0;
    for (at, byte) in (0..bytes.len()).flat_map(|at| (0..=u8::MAX).map(move |it| (at, it))) {
        let mut changed = bytes.to_vec();
        changed[at] = byte;
        for input in [&changed[..], &changed[..at]] {
            if let Some(envelope) = Envelope::read(input) {
                envelope.apply(&mut message);
                assert_eq!(Envelope::write(&message).as_deref(), Some(input));
                accepted += 1;
            }
        }
    }
    assert!((bytes.len()..256 * bytes.len()).contains(&accepted));
}
