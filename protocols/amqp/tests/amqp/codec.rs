// SPDX-License-Identifier: Apache-2.0
//! The public codec: round trips, the encodings that peers send, and malformed input.

use bytes::BytesMut;
use hind_amqp::codec::{
    Attach, Begin, Body, Close, Composite, DeliveryState, Descriptor, Detach, Disposition, Encoder,
    End, ErrorCondition, Flow, Frame, FrameKind, Header, Items, Map, Modified, Open, Outcome,
    Performative, ProtocolHeader, ProtocolId, Received, Role, SaslInit, SaslMechanisms,
    SaslPerformative, Sections, Source, Symbol, Symbols, Target, TargetOrCoordinator, Transfer,
    Value,
};

fn written(write: impl FnOnce(&mut Encoder<'_>)) -> BytesMut {
    let mut out = BytesMut::new();
    write(&mut Encoder::new(&mut out));
    out
}

fn hex(text: &str) -> Vec<u8> {
    let digits: String = text.split_whitespace().collect();
    let pairs = digits.as_bytes().chunks(2);
    let pairs = pairs.map(|pair| std::str::from_utf8(pair).expect("ASCII"));
    pairs
        .map(|pair| u8::from_str_radix(pair, 16).expect("hexadecimal"))
        .collect()
}

fn attach() -> Attach<'static> {
    let target = Target {
        address: Some(Value::String("orders")),
        durable: Some(0),
        expiry_policy: Some(Symbol("session-end")),
        capabilities: Symbols(vec!["queue"]),
        ..Target::default()
    };
    let source = Source {
        outcomes: Symbols(vec!["amqp:accepted:list", "amqp:rejected:list"]),
        ..Source::default()
    };
    Attach {
        name: "link",
        handle: 3,
        role: Role::Sender,
        snd_settle_mode: Some(0),
        rcv_settle_mode: None,
        source: Some(Box::new(source)),
        target: Some(TargetOrCoordinator::Target(Box::new(target))),
        unsettled: None,
        incomplete_unsettled: false,
        initial_delivery_count: Some(0),
        max_message_size: None,
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}

fn error() -> ErrorCondition<'static> {
    ErrorCondition {
        condition: Symbol("amqp:not-found"),
        description: Some("no such queue"),
        info: None,
    }
}

/// A disposition for each delivery state.
fn dispositions() -> impl Iterator<Item = Disposition<'static>> {
    let states = [
        DeliveryState::Outcome(Outcome::Accepted),
        DeliveryState::Outcome(Outcome::Released),
        DeliveryState::Outcome(Outcome::Rejected(None)),
        DeliveryState::Outcome(Outcome::Rejected(Some(error()))),
        DeliveryState::Outcome(Outcome::Modified(Modified {
            delivery_failed: true,
            undeliverable_here: false,
            message_annotations: None,
        })),
        DeliveryState::Outcome(Outcome::Declared(b"tx")),
        DeliveryState::Received(Received {
            section_number: 1,
            section_offset: 2,
        }),
        DeliveryState::Transactional {
            txn_id: b"tx",
            outcome: Some(Outcome::Accepted),
        },
    ];
    states.into_iter().map(|state| Disposition {
        role: Role::Receiver,
        first: 4,
        last: Some(9),
        settled: true,
        state: Some(state),
        batchable: false,
    })
}

#[test]
fn amqp_2_7_performatives_read_as_they_were_written() {
    let none = || Symbols::default();
    let open = Open {
        container_id: "broker",
        hostname: None,
        max_frame_size: Some(131_072),
        channel_max: Some(65_535),
        idle_time_out: Some(30_000),
        outgoing_locales: none(),
        incoming_locales: none(),
        offered_capabilities: Symbols(vec!["SHARED-SUBS", "ANONYMOUS-RELAY"]),
        desired_capabilities: none(),
        properties: None,
    };
    let begin = Begin {
        remote_channel: Some(0),
        next_outgoing_id: 1,
        incoming_window: 2_147_483_647,
        outgoing_window: 2_147_483_647,
        handle_max: Some(65_535),
        offered_capabilities: none(),
        desired_capabilities: none(),
        properties: None,
    };
    let flow = Flow {
        next_incoming_id: Some(0),
        incoming_window: 100,
        next_outgoing_id: 1,
        outgoing_window: 100,
        handle: Some(0),
        delivery_count: Some(0),
        link_credit: Some(1_000),
        echo: true,
        ..Flow::default()
    };
    let transfer = Transfer {
        delivery_id: Some(7),
        delivery_tag: Some(b"\x07"),
        message_format: Some(0),
        more: true,
        state: Some(DeliveryState::Transactional {
            txn_id: b"tx",
            outcome: None,
        }),
        batchable: true,
        ..Transfer::default()
    };
    let detach = Detach {
        handle: 1,
        closed: true,
        error: Some(error()),
    };
    let mut all = vec![
        Performative::Open(open),
        Performative::Begin(begin),
        Performative::Attach(attach()),
        Performative::Flow(flow),
        Performative::Transfer(transfer),
        Performative::Detach(detach),
        Performative::End(End { error: None }),
        Performative::Close(Close {
            error: Some(error()),
        }),
    ];
    all.extend(dispositions().map(Performative::Disposition));
    for performative in all {
        let bytes = written(|out| match &performative {
            Performative::Open(it) => it.write(out),
            Performative::Begin(it) => it.write(out),
            Performative::Attach(it) => it.write(out),
            Performative::Flow(it) => it.write(out),
            Performative::Transfer(it) => it.write(out),
            Performative::Disposition(it) => it.write(out),
            Performative::Detach(it) => it.write(out),
            Performative::End(it) => it.write(out),
            Performative::Close(it) => it.write(out),
        });
        let with_payload = [&bytes[..], b"payload"].concat();
        let read = Performative::read(&with_payload);
        assert_eq!(read, Ok((performative, &b"payload"[..])));
        for length in 0..bytes.len() {
            assert!(Performative::read(&bytes[..length]).is_err());
        }
    }
}

#[test]
fn amqp_1_4_trailing_null_fields_are_omitted() {
    let close = written(|out| Close { error: None }.write(out));
    assert_eq!(close[..], hex("00 53 18 45"));
    let begin = hex("00 53 11 c0 07 04 40 43 52 0a 52 0a");
    let (read, _) = Performative::read(&begin).expect("a begin");
    let Performative::Begin(read) = read else {
        panic!("{read:?}");
    };
    assert_eq!((read.incoming_window, read.handle_max), (10, None));
    assert_eq!(written(|out| read.write(out))[..], begin);
}

#[test]
fn amqp_1_4_an_empty_array_equals_null() {
    for (length, nothing) in [("0f", "e0 02 00 a3"), ("0c", "40")] {
        let open = format!("00 53 10 c0 {length} 09 a1 01 63 40 40 40 40 40 40 40 {nothing}");
        let bytes = hex(&open);
        let (Performative::Open(open), _) = Performative::read(&bytes).expect("an open") else {
            panic!("{open}");
        };
        assert_eq!(open.desired_capabilities, Symbols::default());
    }
}

#[test]
fn amqp_1_5_a_descriptor_is_a_number_or_a_symbol() {
    for descriptor in ["a1 01 78", "52 05", "40", "00 53 01 53 02"] {
        let described = hex(&format!("00 {descriptor} 45"));
        let refused = Value::read(&described).expect_err("refused");
        assert_eq!(refused.condition, "amqp:decode-error", "{descriptor}");
        let length = described.len() as u8 + 1;
        let list = [&[0xc0, length, 1][..], &described].concat();
        let Ok(Value::List(items)) = Value::read(&list) else {
            panic!("a list");
        };
        assert_eq!(items.iter().next(), Some(Err(refused)));
        let array = [&[0xe0, length, 1][..], &described].concat();
        assert_eq!(Value::read(&array), Err(refused), "{descriptor}");
    }
}

#[test]
fn amqp_1_6_uuid_decimal128_and_wide_arrays_are_read() {
    let digits = *b"0123456789abcdef";
    for (constructor, value) in [
        (0x98, Value::Uuid(digits)),
        (0x94, Value::Decimal128(digits)),
    ] {
        let bytes = [&[constructor][..], &digits].concat();
        assert_eq!(Value::read(&bytes), Ok(value));
    }
    let described = hex("f0 0000000a 00000002 00 53 07 52 01 02");
    let Ok(Value::Array(array)) = Value::read(&described) else {
        panic!("an array");
    };
    assert_eq!(array.descriptor(), Some(Descriptor::Code(7)));
    let values: Vec<_> = array.iter().map_while(Result::ok).collect();
    assert_eq!(values, [Value::Uint(1), Value::Uint(2)]);
}

#[test]
fn amqp_2_3_1_an_extended_header_is_skipped() {
    for (code, kind) in [("00", FrameKind::Amqp), ("01", FrameKind::Sasl)] {
        let frame = hex(&format!("0000000d 03 {code} 0007 01020304 45"));
        let frame = Frame::next(&frame, 512).expect("right").expect("whole");
        assert_eq!(
            (frame.kind, frame.channel, frame.body),
            (kind, 7, &[0x45][..])
        );
    }
}

#[test]
fn amqp_1_2_symbolic_descriptors_are_accepted() {
    let close = written(|out| {
        out.descriptor(Descriptor::Name("amqp:close:list"));
        out.list(|_| 0);
    });
    let (read, _) = Performative::read(&close).expect("a close");
    assert_eq!(read, Performative::Close(Close { error: None }));
}

#[test]
fn amqp_1_4_a_missing_or_surplus_field_is_refused() {
    for (bytes, condition) in [
        // An open without its container, one whose container is a number, and a close with two fields.
        ("00 53 10 45", "amqp:invalid-field"),
        ("00 53 10 c0 03 01 52 01", "amqp:invalid-field"),
        ("00 53 18 c0 03 02 40 40", "amqp:decode-error"),
        ("00 53 18 40", "amqp:decode-error"),
        ("00 53 99 45", "amqp:connection:framing-error"),
        ("41", "amqp:connection:framing-error"),
    ] {
        let bytes = hex(bytes);
        let refused = Performative::read(&bytes).expect_err("refused");
        assert_eq!(refused.condition, condition, "{bytes:x?}");
    }
}

#[test]
fn amqp_2_3_a_frame_is_read_only_when_complete() {
    let mut out = BytesMut::new();
    Frame::write(FrameKind::Sasl, 0, &mut out, |out| {
        let mechanisms = Symbols(vec!["PLAIN", "ANONYMOUS"]);
        let mechanisms = SaslMechanisms {
            sasl_server_mechanisms: mechanisms,
        };
        mechanisms.write(&mut Encoder::new(out));
    });
    let length = out.len();
    out.extend_from_slice(b"more");
    for cut in 0..length {
        assert_eq!(Frame::next(&out[..cut], 512), Ok(None));
    }
    let frame = Frame::next(&out, 512).expect("right").expect("whole");
    assert_eq!(
        (frame.kind, frame.channel, frame.length),
        (FrameKind::Sasl, 0, length)
    );
    let (mechanisms, rest) = SaslPerformative::read(frame.body).expect("mechanisms");
    let SaslPerformative::SaslMechanisms(mechanisms) = mechanisms else {
        panic!("{mechanisms:?}");
    };
    let names = mechanisms.sasl_server_mechanisms.0;
    assert_eq!(
        (names.as_slice(), rest),
        (&["PLAIN", "ANONYMOUS"][..], &b""[..])
    );
    assert!(Frame::next(&out, length - 1).is_err(), "longer than agreed");
    for head in [
        "00000007 02000000",
        "00000008 01000000",
        "00000008 03000000",
        "00000008 02020000",
    ] {
        assert!(Frame::next(&hex(head), 512).is_err(), "{head}");
    }
}

#[test]
fn amqp_2_2_a_protocol_header_names_the_next_layer() {
    let sasl = ProtocolHeader(ProtocolId::Sasl);
    assert_eq!(&sasl.bytes(), b"AMQP\x03\x01\x00\x00");
    assert_eq!(ProtocolHeader::read(sasl.bytes()), Some(sasl));
    assert_eq!(
        ProtocolHeader::read(*b"AMQP\x00\x00\x09\x01"),
        None,
        "0-9-1"
    );
}

/// A text message as Qpid JMS sends it.
#[test]
fn amqp_3_2_sections_are_decoded_and_the_bare_message_is_unchanged() {
    let bare = hex("00 53 73 c0 0b 03 a1 04 49443a31 40 a1 01 71
         00 53 74 c1 08 02 a1 03 6b6579 54 07
         00 53 77 a1 02 6869");
    let message = [
        hex("00 53 70 c0 02 01 41  00 53 72 c1 07 02 a3 01 78 a1 01 79"),
        bare.clone(),
    ]
    .concat();
    let read = Sections::read(&message).expect("a message");
    assert_eq!(read.bare, bare);
    assert_eq!(read.header.map(|header| header.durable), Some(true));
    let annotations = read.message_annotations.expect("annotations");
    assert_eq!(annotations.get("x"), Some(Value::String("y")));
    let properties = read.properties.expect("properties");
    assert_eq!(properties.message_id, Some(Value::String("ID:1")));
    assert_eq!(properties.to, Some(Value::String("q")));
    let own = read.application_properties.expect("properties of the user");
    assert_eq!(own.get("key"), Some(Value::Int(7)));
    assert_eq!(read.body, Body::Value(Value::String("hi")));
}

#[test]
fn amqp_3_2_sections_have_an_order_and_one_kind_of_body() {
    let [header, value, data, properties] = [
        "00 53 70 45",
        "00 53 77 40",
        "00 53 75 a0 00",
        "00 53 73 45",
    ];
    for sections in [
        [value, header],
        [value, data],
        [data, value],
        [value, value],
        [value, properties],
        [header, header],
    ] {
        let message = hex(&sections.concat());
        assert!(Sections::read(&message).is_err(), "{sections:?}");
    }
    let twice = hex(&[data, data].concat());
    let read = Sections::read(&twice).expect("data in two sections");
    assert_eq!(read.body, Body::Data(b"", true));
    assert_eq!(Sections::read(b"").expect("nothing").body, Body::Missing);
}

/// Every byte is changed and the input is cut at every length, without a panic or a hang.
#[test]
fn amqp_1_mangled_bytes_are_errors() {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut random = |below: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        usize::try_from(state >> 33).expect("31 bits") % below
    };
    let header = Header {
        durable: true,
        priority: Some(4),
        ttl: None,
        first_acquirer: false,
        delivery_count: Some(1),
    };
    let init = SaslInit {
        mechanism: Symbol("PLAIN"),
        initial_response: Some(b"\0a\0a"),
        hostname: None,
    };
    let inputs = [
        written(|out| Composite::write(&attach(), out)),
        written(|out| header.write(out)),
        written(|out| init.write(out)),
        written(|out| {
            out.value(&Value::Map(Map(Items {
                count: 2,
                encoded: &[0x40, 0x45],
            })))
        }),
    ];
    for _ in 0..200_000 {
        let mut bytes = inputs[random(inputs.len())].to_vec();
        for _ in 0..=random(4) {
            let place = random(bytes.len());
            bytes[place] = random(256) as u8;
        }
        bytes.truncate(1 + random(bytes.len()));
        let _ = Performative::read(&bytes);
        let _ = SaslPerformative::read(&bytes);
        let _ = Sections::read(&bytes);
        let _ = Frame::next(&bytes, 1024);
        if let Ok(Value::Map(map)) = Value::read(&bytes) {
            assert!(map.iter().count() <= bytes.len());
        }
    }
}
