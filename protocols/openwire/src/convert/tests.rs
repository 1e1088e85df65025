// SPDX-License-Identifier: Apache-2.0
//! Tests of the conversion of whole messages, in both directions.

use std::borrow::Cow;

use hind_model::event::Delivery;
use hind_model::id::{self, ConsumerId, DeliveryId};
use hind_model::message::properties::{ORIGINAL_ADDRESS, VALIDATED_USER};
use hind_model::message::{Original, Published, Qos};
use hind_model::random::Random;
use hind_model::selector::Selector;

use super::*;
use crate::codec::primitive::{self, MapWriter};
use crate::codec::{Blob, Destination, DestinationKind, Id, MessageId, ProducerId};
use crate::options::Options;

const WALL: u64 = 1_800_000_000_000;
const CLIENT_ID: (&str, primitive::Value<'_>) = (
    CONNECTION_CLIENT_ID,
    primitive::Value::Text(Cow::Borrowed("joe's")),
);
const ID: &str = "ID:host-1:1:2:3:4";

fn queue(name: &str) -> Destination {
    Destination {
        kind: DestinationKind::Queue,
        name: name.into(),
    }
}

fn map(entries: &[(&str, primitive::Value<'_>)]) -> Option<Bytes> {
    let mut out = BytesMut::new();
    let mut map = MapWriter::new(&mut out);
    entries
        .iter()
        .for_each(|(name, value)| map.put(name, value));
    Some(out.freeze())
}

fn sent(kind: MessageKind, content: Option<&[u8]>) -> codec::Message {
    let producer_id = Some(ProducerId {
        connection_id: "ID:host-1:1".into(),
        session_id: 2,
        value: 3,
    });
    codec::Message {
        kind,
        message_id: Some(MessageId {
            producer_id: producer_id.clone(),
            producer_sequence_id: 4,
            ..MessageId::default()
        }),
        producer_id,
        destination: Some(queue("q")),
        content: content.map(Bytes::copy_from_slice),
        properties: map(&[CLIENT_ID]),
        broker_in_time: WALL.cast_signed(),
        ..codec::Message::default()
    }
}

fn try_store(from: &codec::Message, detects_duplicates: bool) -> Result<Message, InvalidMessage> {
    let address = Address::for_producer(&queue("q"), &Options::default());
    let now = Now {
        wall: WALL,
        ..Now::default()
    };
    message(
        from,
        &content(from)?,
        &address,
        "joe's",
        detects_duplicates,
        now,
    )
}

fn stored(from: &codec::Message) -> Message {
    try_store(from, false).expect("valid")
}

fn delivered(message: Message, version: u8) -> codec::Message {
    delivered_to(&queue("q"), message, version)
}

fn delivered_to(destination: &Destination, message: Message, version: u8) -> codec::Message {
    let delivery = Delivery {
        consumer: ConsumerId(1),
        delivery: DeliveryId(1),
        packet: None,
        message: message.into(),
        attempts: 0,
    };
    let receiver = Receiver {
        destination,
        address: &destination.name,
        sequence: 0,
        version,
        options: &Options::default(),
    };
    outgoing(&delivery, &receiver, &mut Default::default())
}

fn with(mut message: Message, properties: &[(&str, Value<'_>)]) -> Message {
    let mut builder = message.properties.without(&[]);
    for (name, value) in properties {
        builder.push(name, *value);
    }
    message.properties = builder.finish();
    message
}

fn foreign(properties: &[(&str, Value<'_>)]) -> Message {
    let mut message = Message::new("q".into(), Kind::Bytes, Bytes::new());
    message.id = id::MessageId(7 + u64::from(i32::MAX.cast_unsigned()));
    with(message, properties)
}

/// A message with every field that a producer can set.
fn complete() -> codec::Message {
    let brokers = |names: [&str; 2]| Some(names.map(|name| BrokerId { value: name.into() }).into());
    let properties = [
        CLIENT_ID,
        ("null", primitive::Value::Null),
        ("bool", primitive::Value::Bool(true)),
        ("byte", primitive::Value::Byte(-1)),
        ("char", primitive::Value::Char(0xd800)),
        ("short", primitive::Value::Short(-2)),
        ("int", primitive::Value::Int(3)),
        ("long", primitive::Value::Long(i64::MIN)),
        ("float", primitive::Value::Float(1.5)),
        ("double", primitive::Value::Double(-2.5)),
        ("bytes", primitive::Value::Bytes(b"\0\xff")),
        ("𝄞", primitive::Value::Text("grün\0𝄞".into())),
    ];
    codec::Message {
        original_destination: Some(Destination {
            kind: DestinationKind::Topic,
            name: "first".into(),
        }),
        group_id: Some("group".into()),
        group_sequence: -1,
        correlation_id: Some("order-7".into()),
        persistent: true,
        expiration: 99,
        priority: 9,
        reply_to: Some(Destination {
            kind: DestinationKind::TempTopic,
            name: "ID:host-1:1:1".into(),
        }),
        timestamp: 55,
        jms_type: Some("invoice".into()),
        properties: map(&properties),
        data_structure: Some(Object::Id(Id::Destination(queue("subject")))),
        broker_path: brokers(["a", "b"]),
        arrival: 8,
        user_id: Some("joe".into()),
        droppable: true,
        cluster: brokers(["c", "d"]),
        ..sent(MessageKind::Text, Some(b"\0\0\0\x02hi"))
    }
}

#[test]
fn an_openwire_consumer_gets_every_field_that_the_producer_set() {
    assert_eq!(delivered(stored(&complete()), 11), complete());
}

#[test]
fn each_type_is_stored_as_core_encodes_it_and_comes_back_unchanged() {
    type Row = (MessageKind, Option<&'static [u8]>, &'static [u8]);
    let rows: [Row; 10] = [
        (MessageKind::Plain, None, b""),
        (MessageKind::Text, None, b""),
        (MessageKind::Text, Some(b"\0\0\0\0"), b""),
        (MessageKind::Text, Some(b"\0\0\0\x03a\xc0\x80"), b"a\0"),
        (MessageKind::Bytes, Some(b"\xff\0"), b"\xff\0"),
        (MessageKind::Object, None, b""),
        (
            MessageKind::Object,
            Some(b"\xac\xed"),
            b"\0\0\0\x02\xac\xed",
        ),
        (
            MessageKind::Map,
            Some(b"\0\0\0\x01\0\x01a\0"),
            b"\x01\0\0\0\x01\0\0\0\x02a\0\0",
        ),
        (MessageKind::Stream, None, b""),
        (MessageKind::Stream, Some(b"\x02\x07"), b"\x03\x07"),
    ];
    for (kind, content, body) in rows {
        let from = sent(kind, content);
        let message = stored(&from);
        assert_eq!(message.body, body, "{kind:?}");
        assert_eq!(delivered(message, 12), from);
    }
    assert_eq!(stored(&sent(MessageKind::Map, None)).body, b"\0");
}

#[test]
fn a_blob_message_keeps_its_reference_and_is_plain_for_a_client_without_blobs() {
    let mut from = sent(MessageKind::Blob, None);
    from.blob = Some(Box::new(Blob {
        remote_url: Some("http://files.example/a".into()),
        mime_type: Some("image/png".into()),
        deleted_by_broker: true,
    }));
    assert_eq!(delivered(stored(&from), 3), from);
    assert_eq!(delivered(stored(&from), 2).kind, MessageKind::Plain);
}

#[test]
fn selectors_see_the_jms_headers() {
    let message = stored(&complete());
    let text = format!(
        "JMSMessageID = '{ID}' AND JMSCorrelationID = 'order-7' AND JMSType = 'invoice' AND JMSPriority = 9 \
         AND JMSDeliveryMode = 'PERSISTENT' AND JMSTimestamp = 55 AND JMSExpiration = 99 AND JMSXGroupID = 'group' \
         AND JMSXGroupSeq = -1 AND int = 3"
    );
    let selector = Selector::parse(&text).expect("valid").expect("not blank");
    assert!(selector.matches(&message));
}

#[test]
fn a_delay_schedules_the_message_and_the_brokers_own_headers_cannot_be_set() {
    let mut from = sent(MessageKind::Plain, None);
    from.properties = map(&[
        (SCHEDULED_DELAY, primitive::Value::Long(500)),
        (header::COMPRESSED, primitive::Value::Bool(true)),
        (
            CONNECTION_CLIENT_ID,
            primitive::Value::Text("another".into()),
        ),
    ]);
    let message = stored(&from);
    let at = Value::Long(WALL.cast_signed() + 500);
    assert_eq!(message.properties.get(SCHEDULED_DELIVERY), Some(at));
    assert_eq!(delivered(message, 12), sent(MessageKind::Plain, None));
}

#[test]
fn the_message_id_is_the_duplicate_id_unless_the_producer_set_one() {
    let mut from = sent(MessageKind::Plain, None);
    let ids = |from: &codec::Message, detects| {
        let message = try_store(from, detects).expect("valid");
        let ids = message
            .properties
            .iter()
            .filter(|(name, _)| *name == DUPLICATE_ID);
        ids.map(|(_, id)| id.to_text().into_owned())
            .collect::<Vec<_>>()
    };
    assert!(ids(&from, false).is_empty());
    assert_eq!(ids(&from, true), [ID]);
    from.properties = map(&[(DUPLICATE_ID, primitive::Value::Text("own".into()))]);
    assert_eq!(ids(&from, true), ["own"]);
}

#[test]
fn a_nested_property_becomes_its_text() {
    let mut from = sent(MessageKind::Plain, None);
    from.properties = Some(Bytes::from_static(
        b"\0\0\0\x01\0\x01p\x0b\0\0\0\x02\0\x01a\x02\x01\0\x01b\x0c\0\0\0\x02\x09\0\x01x\0",
    ));
    assert_eq!(
        stored(&from).properties.text("p"),
        Some("{a=1, b=[x, null]}")
    );
}

#[test]
fn a_message_of_another_protocol_gets_an_id_from_the_engines_even_if_it_forwards_one() {
    let mut message = foreign(&[(header::MESSAGE_ID, Value::Text(ID))]);
    message.user_id = Some("ID:of-core".into());
    let id = delivered(message.clone(), 12).message_id.expect("an id");
    assert_eq!(message_id::key(&id).as_deref(), Some("ID:hind:-1:-1:1:7"));
    assert_eq!(id.text_view.as_deref(), Some("ID:of-core"));

    message.user_id = Some(ID.into());
    message.original = Some(Original::whole(&[], &[]));
    let forwarded = delivered(message, 12).message_id.expect("an id");
    assert_eq!(message_id::key(&forwarded), message_id::key(&id));
}

#[test]
fn two_copies_of_a_message_have_different_ids_with_the_producers_text() {
    let copy = |id, version| {
        let message = stored(&sent(MessageKind::Plain, None));
        let mut copy = with(message, &[(ORIGINAL_ADDRESS, Value::Text("first"))]);
        copy.id = id::MessageId(id);
        delivered(copy, version).message_id.expect("an id")
    };
    assert_ne!(message_id::key(&copy(1, 10)), message_id::key(&copy(2, 10)));
    assert_eq!(copy(1, 10).text_view.as_deref(), Some(ID));
    assert_eq!(message_id::key(&copy(1, 9)).as_deref(), Some(ID));
}

#[test]
fn properties_of_other_protocols_become_headers_or_jms_properties() {
    let mut message = foreign(&[
        (REPLY_TO, Value::Text("replies")),
        (CORRELATION_ID, Value::Bytes(b"order-7")),
        (header::USER_ID, Value::Text("claimed")),
        (VALIDATED_USER, Value::Text("joe")),
        ("JMSXDeliveryCount", Value::Long(5)),
        ("_AMQ_ORIG_QUEUE", Value::Text("hidden")),
        ("", Value::Int(1)),
        ("bytes", Value::Bytes(b"\x0a\xff")),
        ("_AMQ_OperationSucceeded", Value::Boolean(true)),
        (header::FAILURE_CAUSE, Value::Text("poison")),
    ]);
    let to = delivered(message.clone(), 12);
    assert_eq!(to.reply_to, Some(queue("replies")));
    assert_eq!(to.correlation_id.as_deref(), Some("order-7"));
    assert_eq!(to.user_id.as_deref(), Some("joe"));
    let visible = [
        ("bytes", primitive::Value::Text("0AFF".into())),
        ("_AMQ_OperationSucceeded", primitive::Value::Bool(true)),
        (
            "dlqDeliveryFailureCause",
            primitive::Value::Text("poison".into()),
        ),
    ];
    assert_eq!(to.properties, map(&visible));

    let (client_id, qos) = ("c".into(), Qos::AtMostOnce);
    message.published = Some(Published {
        client_id,
        qos,
        retain: false,
        stored: false,
    });
    let reply_to = delivered(message, 12).reply_to;
    assert_eq!(reply_to.map(|it| it.kind), Some(DestinationKind::Topic));
}

#[test]
fn an_attached_structure_that_could_hold_an_exception_is_not_delivered() {
    let object = |command: codec::Command| Some(Object::Command(Box::new(command)));
    let exception = object(codec::ExceptionResponse::default().into());
    let consumer = |additional_predicate| {
        object(
            codec::ConsumerInfo {
                additional_predicate,
                ..codec::ConsumerInfo::default()
            }
            .into(),
        )
    };
    for (data_structure, is_delivered) in [
        (consumer(None), true),
        (consumer(exception.clone()), false),
        (object(complete().into()), false),
        (exception, false),
    ] {
        let from = codec::Message {
            data_structure,
            ..sent(MessageKind::Plain, None)
        };
        let to = delivered(stored(&from), 12);
        assert_eq!(
            to.data_structure,
            from.data_structure.filter(|_| is_delivered)
        );
    }
}

#[test]
fn a_notification_shows_the_brokers_properties() {
    let message = foreign(&[("_AMQ_NotifType", Value::Text("BINDING_ADDED"))]);
    let shown = [(
        "_AMQ_NotifType",
        primitive::Value::Text("BINDING_ADDED".into()),
    )];
    assert_eq!(delivered(message, 12).properties, map(&shown));
}

#[test]
fn a_body_that_does_not_fit_its_type_is_delivered_as_bytes() {
    for kind in [Kind::Map, Kind::Stream, Kind::Object] {
        let to = delivered(Message::new("q".into(), kind, Bytes::from("junk")), 12);
        assert_eq!(
            (to.kind, to.content),
            (MessageKind::Bytes, Some("junk".into()))
        );
    }
}

#[test]
fn changed_properties_are_refused_or_reach_a_consumer_as_a_valid_map() {
    let (mut random, mut accepted) = (Random::new(34), 0);
    for _ in 0..2000 {
        let mut from = complete();
        let mut properties = from.properties.take().expect("set").to_vec();
        let at = random.number() as usize % properties.len();
        properties[at] = (random.number() % [14, 256][at % 2]) as u8;
        from.properties = Some(properties.into());
        if let Ok(message) = try_store(&from, false) {
            let properties = delivered(message, 12).properties;
            assert!(properties.is_none_or(|it| Map::parse(&it).is_ok()));
            accepted += 1;
        }
    }
    assert!((1..2000).contains(&accepted), "{accepted}");
}

#[test]
fn each_queue_of_an_address_gives_a_message_its_own_id_with_the_same_text() {
    let from = sent(MessageKind::Plain, None);
    let id = |name, version| {
        delivered_to(&queue(name), stored(&from), version)
            .message_id
            .expect("an id")
    };
    assert_eq!(id("q::a", 12), id("q::a", 12));
    assert_eq!(id("q::a", 12).text_view.as_deref(), Some(ID));
    for other in ["q::b", "#", "q"] {
        assert_ne!(id("q::a", 12).producer_id, id(other, 12).producer_id);
    }
    assert_eq!(Some(id("q", 12)), from.message_id);
    assert_eq!(Some(id("q::a", 9)), from.message_id);
}

#[test]
fn a_message_that_was_copied_into_a_subscription_names_its_original_topic() {
    let topic = |name| Destination {
        kind: DestinationKind::Topic,
        ..queue(name)
    };
    for (address, original, expected) in [
        ("a.#::s", topic("a.b"), "a.b"),
        ("a.#::s", topic("a.b,a.c"), "a.#::s"),
        ("a.#::s", queue("a.b"), "a.#::s"),
        ("a.c", topic("a.b"), "a.c"),
    ] {
        let mut from = sent(MessageKind::Plain, None);
        from.original_destination = Some(original);
        let mut message = stored(&from);
        message.address = address.into();
        assert_eq!(
            delivered_to(&topic("a.#"), message, 12).destination,
            Some(topic(expected))
        );
    }
}
