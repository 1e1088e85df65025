// SPDX-License-Identifier: Apache-2.0
//! Message sections and their conversion, sources, targets and dynamic nodes.

use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_amqp::codec::{Attach, Map, Role, Sections, Source, Symbol, Symbols, Target, Value};
use hind_amqp::codec::{Composite, Encoder, Header, Properties, TargetOrCoordinator};
use hind_model::command::{ResourceCommand, Subscription};
use hind_model::event::{Answer, Event, QueueFacts, Refusal};
use hind_model::id::ConsumerId;
use hind_model::message::{self, Kind, Message};
use hind_model::selector::Selector;

use crate::driver::{
    Driver, WALL, detach, link, map, opened, receives, receives_from, resources, selector,
    sends_to, source, subscription, target, text, ticket, transfer,
};

/// Text in which everything outside of quotes is hexadecimal.
fn octets(text: &str) -> Vec<u8> {
    let mut octets = Vec::new();
    for (at, part) in text.split('\'').enumerate() {
        if at % 2 == 1 {
            octets.extend_from_slice(part.as_bytes());
            continue;
        }
        let digits: Vec<u8> = part.bytes().filter(|byte| *byte != b' ').collect();
        let pairs = digits.chunks(2).map(|pair| std::str::from_utf8(pair));
        let pairs = pairs.map(|pair| u8::from_str_radix(pair.expect("ASCII"), 16));
        octets.extend(pairs.map(|octet| octet.expect("hexadecimal digits")));
    }
    octets
}

/// Sends a message and delivers it again. Returns the engine's message, and the delivered bytes after the header.
fn round_trip(message: &[u8]) -> (Arc<Message>, Vec<u8>) {
    let mut driver = Driver::receiving();
    driver.attach(&sends_to("orders", 1));
    let mut first = transfer(0);
    first.handle = 1;
    driver.sends(&first, message);
    let message = driver.submitted_send().message;
    driver.deliver(0, (*message).clone());
    let output = driver.only_frame();
    (message, output.payload.to_vec())
}

fn header(payload: &[u8]) -> Option<Header> {
    Sections::read(payload).expect("a message").header
}

/// A message with these pairs as its application properties, under that descriptor.
fn with_properties(descriptor: &str, pairs: &[String]) -> Vec<u8> {
    let encoded = octets(&pairs.concat());
    let (size, count) = (encoded.len() + 4, 2 * pairs.len());
    let head = format!("00 53 73 45 00 {descriptor} d1 {size:08x} {count:08x}");
    [octets(&head), encoded, text("x")].concat()
}

fn selects(expression: &str, message: &Message) -> bool {
    let selector = Selector::parse(expression).expect("a selector");
    selector.expect("not blank").matches(message)
}

#[test]
fn amqp_3_2_5_properties_of_every_simple_type_are_read_in_place() {
    use message::Value::{Boolean, Byte, Bytes, Double, Float, Int, Long, Null, Short, Text};
    let table = [
        ("40", Some(Null)),
        ("41", Some(Boolean(true))),
        ("42", Some(Boolean(false))),
        ("56 01", Some(Boolean(true))),
        ("50 7f", Some(Byte(127))),
        ("50 80", Some(Short(128))),
        ("51 ff", Some(Byte(-1))),
        ("60 0102", Some(Short(0x102))),
        ("60 ffff", Some(Int(0xffff))),
        ("61 fffe", Some(Short(-2))),
        ("43", Some(Int(0))),
        ("52 ff", Some(Int(255))),
        ("54 ff", Some(Int(-1))),
        ("70 00000100", Some(Int(256))),
        ("70 ffffffff", Some(Long(0xffff_ffff))),
        ("71 fffffffe", Some(Int(-2))),
        ("44", Some(Long(0))),
        ("53 ff", Some(Long(255))),
        ("55 ff", Some(Long(-1))),
        ("80 0000000000000100", Some(Long(256))),
        ("81 fffffffffffffffe", Some(Long(-2))),
        ("83 0000000000000005", Some(Long(5))),
        ("72 3f800000", Some(Float(1.0))),
        ("82 3ff0000000000000", Some(Double(1.0))),
        ("a0 01 07", Some(Bytes(&[7]))),
        ("b0 00000001 07", Some(Bytes(&[7]))),
        ("a1 02 c3a9", Some(Text("é"))),
        ("b1 00000001 'a'", Some(Text("a"))),
        ("a3 01 'a'", Some(Text("a"))),
        ("a1 01 ff", None),
        ("94 00000000000000000000000000000000", None),
        ("c0 02 01 40", None),
        ("00 00 53 01 40 a1 01 'a'", None),
    ];
    for descriptor in [
        "53 74",
        "80 0000000000000074",
        "a3 1f 'amqp:application-properties:map'",
    ] {
        for (encoded, expected) in table {
            let pairs = [
                format!("a1 01 'p' {encoded}"),
                "a1 04 'last' 54 07".to_owned(),
            ];
            let (message, _) = round_trip(&with_properties(descriptor, &pairs));
            assert!(message.properties.is_empty(), "{encoded} was copied");
            assert_eq!(message.carries("p"), expected, "{encoded}");
            let all = expected.map(|value| ("p", value)).into_iter();
            let all: Vec<_> = all.chain([("last", Int(7))]).collect();
            assert_eq!(message.all_properties().collect::<Vec<_>>(), all);
            assert!(selects("last = 7", &message) && !selects("last = 8", &message));
        }
    }
}

#[test]
fn reserved_char_and_uuid_properties_are_copied_and_listed_once() {
    let pairs = [
        "a1 06 'colour' a1 03 'red'",
        "a1 0c '_AMQ_DUPL_ID' a1 01 'd'",
        "a1 06 'letter' 73 00000061",
        "a1 02 'id' 98 '0123456789abcdef'",
    ];
    let (message, _) = round_trip(&with_properties("53 74", &pairs.map(str::to_owned)));
    let names = |all: &mut dyn Iterator<Item = (&str, message::Value<'_>)>| {
        all.map(|(name, _)| name).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(
        names(&mut message.properties.iter()),
        "_AMQ_DUPL_ID letter id"
    );
    for message in [&*message, &message.gathered()] {
        assert_eq!(
            names(&mut message.all_properties()),
            "_AMQ_DUPL_ID letter id colour"
        );
        let all = "colour = 'red' AND letter = 'a' AND id = '30313233-3435-3637-3839-616263646566'";
        assert!(selects(all, message));
    }
    // Like the copy in a dead-letter address.
    let mut copy = (*message).clone();
    copy.properties = copy.properties.without(&["_AMQ_DUPL_ID"]).finish();
    assert!(selects("_AMQ_DUPL_ID IS NULL AND colour = 'red'", &copy));
}

#[test]
fn amqp_3_2_7_other_protocols_get_the_values_of_all_sequence_sections() {
    let (whole, _) = round_trip(&octets("00 53 76 c0 05 02 54 01 54 02"));
    let parts = "00 53 76 c0 03 01 54 01 00 53 76 45 00 53 76 c0 03 01 54 02";
    let (in_parts, _) = round_trip(&octets(parts));
    assert_eq!((in_parts.kind, &in_parts.body), (Kind::Stream, &whole.body));
}

#[test]
fn amqp_3_2_4_fields_that_jms_lacks_round_trip_as_artemis_properties() {
    let ids = [
        (Value::String("mine"), "ID:AMQP_NO_PREFIX:mine"),
        (Value::String("ID:mine"), "ID:mine"),
        (Value::Ulong(7), "ID:AMQP_ULONG:7"),
    ];
    for (id, shown) in ids {
        let sent = Properties {
            message_id: Some(id),
            to: Some(Value::String("orders")),
            content_type: Some(Symbol("a/b")),
            content_encoding: Some(Symbol("gzip")),
            reply_to_group_id: Some("g"),
            ..Properties::default()
        };
        let mut encoded = BytesMut::new();
        sent.write(&mut Encoder::new(&mut encoded));
        let (came, _) = round_trip(&[&encoded[..], &text("x")].concat());
        let native = came.native_id();
        let native = native
            .as_deref()
            .map(|id| ("NATIVE_MESSAGE_ID", message::Value::Text(id)));
        let mut copy = crate::driver::message("x");
        let mut properties = message::PropertiesBuilder::default();
        for (name, value) in came.all_properties().chain(native) {
            properties.push(name, value);
        }
        copy.properties = properties.finish();
        for (name, expected) in [
            ("NATIVE_MESSAGE_ID", shown),
            ("JMS_AMQP_ContentType", "a/b"),
            ("JMS_AMQP_ContentEncoding", "gzip"),
            ("JMS_AMQP_ReplyToGroupID", "g"),
        ] {
            assert_eq!(copy.properties.text(name), Some(expected));
        }
        let mut driver = Driver::receiving();
        driver.deliver(0, copy);
        let output = driver.only_frame();
        let back = Sections::read(&output.payload).expect("a message");
        assert_eq!(back.properties, Some(sent));
        assert_eq!(back.application_properties, None);
    }
}

#[test]
fn amqp_3_2_the_bare_message_is_forwarded_byte_for_byte() {
    let properties = "00 53 73 d0 00000010 00000002 b1 00000002 'id' a0 03 'abc'";
    let application =
        "00 80 0000000000000074 d1 00000010 00000004 a1 01 'b' 71 00000001 a1 01 'a' 41";
    for message in [
        "00 53 75 b0 00000001 'x'",
        "00 53 75 a0 01 'x' 00 53 75 b0 00000001 'y' 00 53 75 a0 00",
        "00 53 76 c0 02 01 43 00 53 76 45",
        "00 53 77 80 0000000000000001",
        "00 a3 11 'amqp:amqp-value:*' a1 01 'x'",
        "00 53 73 c0 12 01 98 00112233445566778899aabbccddeeff 00 53 77 40",
        "00 53 73 c0 03 01 53 07 00 53 77 40",
        &format!("{properties} {application} 00 53 77 a1 01 'x' 00 53 78 c1 01 00"),
        &format!("{application} 00 53 75 a0 01 'x'"),
        &format!("{properties} 00 53 75 a0 01 'x'"),
    ] {
        let sent = octets(message);
        let (_, came) = round_trip(&sent);
        assert_eq!(came, sent, "{message}");
    }
}

#[test]
fn amqp_3_2_3_message_annotations_are_forwarded_and_delivery_annotations_are_not() {
    let of_the_delivery = octets("00 53 71 c1 08 02 a3 03 'hop' 54 01");
    let of_the_message =
        octets("00 53 72 c1 16 06 a3 07 'x-opt-a' 54 01 a3 03 'x-b' 41 a3 01 'c' 42");
    let body = text("x");
    let sent = [&of_the_delivery[..], &of_the_message, &body].concat();
    let (_, came) = round_trip(&sent);
    assert_eq!(came, [&of_the_message[..], &body].concat());
    assert_eq!(round_trip(&body).1, body);
}

#[test]
fn amqp_3_2_1_omitted_header_fields_have_their_defaults() {
    for header in [&[][..], &[0, 0x53, 0x70, 0x45]] {
        let (message, came) = round_trip(&[header, &text("x")].concat());
        let output = (message.durable, message.priority, message.expiration);
        assert_eq!(output, (false, 4, 0));
        assert_eq!(came, text("x"));
    }
}

#[test]
fn amqp_3_2_1_the_header_counts_the_attempts() {
    for (attempts, count) in [(0, None), (1, Some(1)), (9, Some(9))] {
        let mut driver = Driver::receiving();
        driver.deliver_again(ConsumerId(0), crate::driver::message("x"), attempts);
        let header = header(&driver.only_frame().payload);
        assert_eq!(header.and_then(|it| it.delivery_count), count);
    }
}

#[test]
fn amqp_3_2_1_a_durable_message_outlives_a_restart() {
    let (message, came) = round_trip(&octets("00 53 70 c0 02 01 41 00 53 77 40"));
    assert!(message.durable);
    assert!(header(&came).is_some_and(|header| header.durable));
}

#[test]
fn amqp_3_2_1_priorities_above_9_are_queued_as_9_and_delivered_as_sent() {
    for (output, priority) in [(0, 0), (4, 4), (9, 9), (10, 9), (255, 9)] {
        let sent = octets(&format!("00 53 70 c0 04 02 40 50 {output:02x} 00 53 77 40"));
        let (message, came) = round_trip(&sent);
        assert_eq!(message.priority, priority);
        let delivered = header(&came).and_then(|it| it.priority);
        assert_eq!(delivered.unwrap_or(4), output);
    }
}

#[test]
fn amqp_3_2_1_a_time_to_live_runs_down() {
    let mut driver = Driver::receiving();
    driver.attach(&sends_to("orders", 1));
    let mut first = transfer(0);
    first.handle = 1;
    driver.sends(
        &first,
        &octets("00 53 70 c0 08 03 40 40 70 000003e8 00 53 77 40"),
    );
    let message = driver.submitted_send().message;
    assert_eq!(message.expiration, WALL + 1_000);
    driver.passes(Duration::from_millis(400));
    driver.deliver(0, message);
    let header = header(&driver.only_frame().payload);
    assert_eq!(header.and_then(|header| header.ttl), Some(600));

    let at = "83 0000018bcfe56801";
    let expires = format!("00 53 73 c0 12 09 40 40 40 40 40 40 40 40 {at} 00 53 77 40");
    assert_eq!(round_trip(&octets(&expires)).0.expiration, WALL + 1);
}

#[test]
fn amqp_3_5_2_move_takes_a_message_and_copy_leaves_it() {
    for (mode, answer, browses) in [
        (None, "attach source.distribution-mode=move", false),
        (Some("move"), "attach source.distribution-mode=move", false),
        (Some("copy"), "attach source.distribution-mode=copy", true),
        (Some("other"), "attach source.distribution-mode=move", false),
    ] {
        let source = Source {
            address: Some(Value::String("orders")),
            distribution_mode: mode.map(Symbol),
            ..source()
        };
        let mut driver = Driver::begun();
        driver.sends_frame(&receives(source, 0));
        let commands = driver.completes_all();
        assert_eq!(opened(&commands).browse, browses);
        driver.expects([answer]);
    }
}

#[test]
fn amqp_3_5_8_the_answer_names_the_filter_in_place() {
    let unknown = octets("a3 01 'u' 00 a3 04 'what' a1 01 'x' a3 04 'none' 40");
    let filters = [unknown, selector("a=1")].concat();
    for (filter, expression, answer) in [
        (
            Some(map(3, &filters)),
            "a=1",
            "attach source.filter=[jms-selector:selector(a=1)]",
        ),
        (Some(map(2, &filters)), "", "attach !source.filter"),
        (None, "", "attach !source.filter"),
    ] {
        let source = Source {
            address: Some(Value::String("orders")),
            filter,
            ..source()
        };
        let mut driver = Driver::begun();
        driver.sends_frame(&receives(source, 0));
        let commands = driver.completes_all();
        assert_eq!(opened(&commands).selector, expression);
        driver.expects([answer]);
    }
}

#[test]
fn amqp_3_5_8_a_filter_that_cannot_be_read_detaches() {
    let mut driver = Driver::begun();
    driver.sends_frame(&receives_from("orders", 0));
    let open = driver.asked_one();
    driver.refuse(ticket(&open), Refusal::InvalidSelector("a =".into()));
    driver.expects(["attach !source", "detach closed error=amqp:invalid-field"]);
}

fn sends(target: Target<'_>) -> Attach<'_> {
    Attach {
        target: Some(TargetOrCoordinator::Target(Box::new(target))),
        initial_delivery_count: Some(0),
        ..link(Role::Sender, 0)
    }
}

/// A sending and a receiving link to a dynamic node, with this address and these node properties.
fn to_dynamic_nodes<'a>(
    address: Option<Value<'a>>,
    properties: Option<Map<'a>>,
) -> [Attach<'a>; 2] {
    let source = Source {
        address,
        dynamic: true,
        dynamic_node_properties: properties,
        ..source()
    };
    let target = Target {
        address,
        dynamic: true,
        dynamic_node_properties: properties,
        ..target()
    };
    [receives(source, 0), sends(target)]
}

#[test]
fn amqp_3_5_3_a_dynamic_node_gets_an_address() {
    let on_no_links = octets("a3 0f 'lifetime-policy' 00 53 2c 45");
    for (attach, end) in to_dynamic_nodes(None, Some(map(1, &on_no_links)))
        .into_iter()
        .zip(["source", "target"])
    {
        let mut driver = Driver::begun();
        driver.sends_frame(&attach);
        let made = resources(driver.completes_all());
        let [ResourceCommand::CreateQueue(queue)] = &made[..] else {
            panic!("expected a queue to be made: {made:?}");
        };
        assert!(queue.temporary && queue.queue == queue.address);
        let answer = driver.frames().remove(0);
        let address = answer.get(&format!("{end}.address"));
        assert_eq!(address, Some(&*queue.queue));
        let properties = format!(
            "attach {end}.dynamic {end}.dynamic-node-properties=[lifetime-policy:delete-on-close]"
        );
        assert!(answer.is(&properties), "{answer}");
    }
}

#[test]
fn amqp_3_5_3_a_dynamic_node_is_not_named_by_the_client() {
    let lifetime = octets("a3 0f 'lifetime-policy' 00 53 2b 45");
    let mut wrong: Vec<Attach<'_>> = to_dynamic_nodes(Some(Value::String("mine")), None).into();
    let dynamic_node_properties = Some(map(1, &lifetime));
    let address = Some(Value::String("orders"));
    wrong.push(receives(
        Source {
            address,
            dynamic_node_properties,
            ..source()
        },
        0,
    ));
    wrong.push(sends(Target {
        address,
        dynamic_node_properties,
        ..target()
    }));
    for attach in wrong {
        let mut driver = Driver::begun();
        driver.sends_frame(&attach);
        let answer = match attach.role {
            Role::Sender => "attach !target",
            Role::Receiver => "attach !source",
        };
        driver.expects([answer, "detach closed error=amqp:invalid-field"]);
        assert!(driver.asked().is_empty());
    }
}

#[test]
fn amqp_3_5_10_a_dynamic_node_is_deleted_with_its_link() {
    for attach in to_dynamic_nodes(None, None) {
        let mut driver = Driver::begun();
        let made = resources(driver.attach(&attach));
        driver.sends_frame(&detach(0, true));
        let deleted = resources(driver.completes_all());
        let [ResourceCommand::CreateQueue(made)] = &made[..] else {
            panic!("expected a queue to be made: {made:?}");
        };
        let queue = made.queue.clone();
        assert_eq!(deleted, [ResourceCommand::DeleteQueue { queue }]);
        driver.expects(["detach closed"]);
    }
}

#[test]
fn amqp_3_5_3_the_source_lists_its_outcomes() {
    let all = "attach source.outcomes=[amqp:accepted:list,amqp:rejected:list,amqp:released:list,amqp:modified:list]";
    for (outcomes, answer) in [
        (vec![], all),
        (
            vec!["amqp:accepted:list", "unheard-of"],
            "attach source.outcomes=[amqp:accepted:list]",
        ),
    ] {
        let source = Source {
            address: Some(Value::String("orders")),
            outcomes: Symbols(outcomes),
            ..source()
        };
        let mut driver = Driver::begun();
        driver.sends_frame(&receives(source, 0));
        driver.completes_all();
        driver.expects([answer]);
    }
}

#[test]
fn amqp_3_5_5_a_durable_subscription_keeps_its_messages() {
    let retained = |durable| Subscription::Named {
        queue: "c.link".into(),
        durable,
        shared: false,
    };
    for (durable, subscription) in [
        (None, Subscription::Temporary),
        (Some(0), Subscription::Temporary),
        (Some(1), retained(true)),
        (Some(2), retained(true)),
    ] {
        let source = Source {
            address: Some(Value::String("news")),
            durable,
            expiry_policy: Some(Symbol("link-detach")),
            ..source()
        };
        let mut driver = Driver::begun();
        driver.sends_frame(&receives(source, 0));
        let commands = driver.completes_all();
        assert_eq!(opened(&commands).subscription, subscription);
        let expires = match subscription {
            Subscription::Named { .. } => "never",
            _ => "link-detach",
        };
        let answer = format!("attach source.expiry-policy={expires} !source.timeout");
        driver.expects([&*answer]);
    }
}

#[test]
fn amqp_2_6_3_a_subscription_is_found_by_its_name() {
    let unknown = QueueFacts {
        exists: false,
        ..subscription()
    };
    let known = QueueFacts {
        filter: "a=1".into(),
        ..subscription()
    };
    for (facts, is_there) in [(known, true), (unknown, false)] {
        let mut driver = Driver::begun();
        driver.sends_frame(&link(Role::Receiver, 0));
        let query = driver.asked_one();
        let ticket = ticket(&query).expect("a question");
        let answer = Answer::Queue(facts);
        driver.notify(Event::Answer(ticket, Box::new(answer)));
        driver.completes_all();
        if is_there {
            driver.expects([
                "attach source.address=c.link source.durable=2 source.expiry-policy=never \
                    source.filter=[apache.org:selector-filter:string:selector(a=1)] \
                    source.capabilities=[topic]",
            ]);
        } else {
            driver.expects(["attach !source", "detach closed error=amqp:not-found"]);
        }
    }
}

#[test]
fn a_delivery_time_or_delay_counts_as_any_kind_of_number() {
    let at = WALL + 60_000;
    let double = |number: f64| format!("82 {:016x}", number.to_bits());
    for (name, value) in [
        ("x-opt-delivery-time", double(at as f64 + 0.5)),
        ("x-opt-delivery-time", format!("83 {at:016x}")),
        ("x-opt-delivery-delay", double(60_000.5)),
        (
            "x-opt-delivery-delay",
            format!("72 {:08x}", 60_000_f32.to_bits()),
        ),
        ("x-opt-delivery-delay", "60 ea60".to_owned()),
    ] {
        let pair = octets(&format!("a3 {:02x} '{name}' {value}", name.len()));
        let head = octets(&format!("00 53 72 c1 {:02x} 02", pair.len() + 1));
        let (came, _) = round_trip(&[head, pair, text("x")].concat());
        let scheduled = came.properties.get(message::properties::SCHEDULED_DELIVERY);
        assert_eq!(
            scheduled,
            Some(message::Value::Long(at.cast_signed())),
            "{name} {value}"
        );
    }
}

#[test]
fn consumers_that_share_an_encoding_get_the_bytes_that_each_would_get_alone() {
    hind_test_driver::assert_sharing_changes_no_byte(|| {
        let consumer = |()| (Driver::receiving(), hind_model::id::ConsumerId(0));
        [(); 2].map(consumer).into()
    });
}
