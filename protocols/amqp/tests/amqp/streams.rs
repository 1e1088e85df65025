// SPDX-License-Identifier: Apache-2.0
//! Links that read a history as a stream.

use bytes::BytesMut;
use hind_amqp::codec::{
    Attach, Descriptor, Encoder, Items, Sections, Source, Symbol, Symbols, Value,
};
use hind_model::command::{ConsumerOpen, Subscription};
use hind_model::event::{Answer, Event, QueueFacts};
use hind_model::history::stream::{CONSUMER, OFFSET};
use hind_model::message::{self, Message, PropertiesBuilder};
use hind_model::selector::Selector;

use crate::driver::{
    Driver, map, message, opened, receives, receives_from, source, subscription, text, ticket,
    transfer,
};

const START: &str = "rabbitmq:stream-offset-spec";
const SQL: &str = "amqp:sql-filter";
const PROPERTIES: &str = "amqp:properties-filter";
const APPLICATION: &str = "amqp:application-properties-filter";
const FIRST: (&str, Value<'_>) = (START, Value::String("first"));

fn entries(pairs: &[(&str, Value<'_>)]) -> BytesMut {
    let mut out = BytesMut::new();
    for (key, value) in pairs {
        Encoder::new(&mut out).value(&Value::Symbol(key));
        Encoder::new(&mut out).value(value);
    }
    out
}

fn filter_set(filters: &[(&str, Value<'_>)]) -> BytesMut {
    let mut out = BytesMut::new();
    for (place, (descriptor, value)) in filters.iter().enumerate() {
        let mut out = Encoder::new(&mut out);
        out.value(&Value::Symbol(&format!("key{place}")));
        out.descriptor(Descriptor::Name(descriptor));
        out.value(value);
    }
    out
}

fn filtered(count: usize, encoded: &[u8]) -> Source<'_> {
    Source {
        address: Some(Value::String("orders")),
        filter: Some(map(count, encoded)),
        ..source()
    }
}

/// The consumer for a link with these filters; `None` if the link is refused without a request to the engine.
fn consumer(filters: &[(&str, Value<'_>)]) -> Option<ConsumerOpen> {
    let (mut driver, encoded) = (Driver::begun(), filter_set(filters));
    driver.sends_frame(&receives(filtered(filters.len(), &encoded), 0));
    let commands = driver.completes_all();
    if commands.is_empty() {
        driver.expects(["attach !source", "detach closed error=amqp:invalid-field"]);
        return None;
    }
    let echo = driver.output_bytes();
    assert!(
        echo.windows(encoded.len()).any(|it| *it == *encoded),
        "{filters:?} are not echoed"
    );
    Some(opened(&commands).clone())
}

#[test]
fn an_offset_is_a_text_a_timestamp_or_any_integer() {
    for (value, start) in [
        (Value::String("first"), Some("first")),
        (Value::Symbol("last"), Some("last")),
        (Value::String("10m"), Some("600s")),
        (Value::Ubyte(7), Some("7")),
        (Value::Int(7), Some("7")),
        (Value::Ulong(u64::MAX), Some("18446744073709551615")),
        (Value::Timestamp(1_500), Some("timestamp=1.500")),
        (Value::Long(-1), None),
        (Value::Double(1.5), None),
        (Value::String("soon"), None),
        (Value::Boolean(true), None),
    ] {
        let name = consumer(&[(START, value)]).map(|it| it.address.to_string());
        assert_eq!(
            name,
            start.map(|it| format!("orders;{OFFSET}={it}")),
            "{value:?}"
        );
    }
    assert!(consumer(&[FIRST, FIRST]).is_none());
}

#[test]
fn filter_values_and_a_name_become_options() {
    let values = Value::List(Items {
        count: 2,
        encoded: b"\xa1\x01a\xa1\x03b,c",
    });
    let open = consumer(&[
        ("rabbitmq:stream-filter", values),
        ("rabbitmq:stream-match-unfiltered", Value::Boolean(true)),
        (CONSUMER, Value::String("billing")),
    ]);
    let name = "orders;x-stream-offset=next;x-stream-consumer=billing;x-stream-filter=a,b%2Cc;x-stream-match-unfiltered=true";
    assert_eq!(&*open.expect("a consumer").address, name);
    let properties = entries(&[(CONSUMER, Value::String("audit"))]);
    let commands = Driver::begun().attach(&Attach {
        properties: Some(map(1, &properties)),
        ..receives_from("orders;x-stream-offset=5", 0)
    });
    assert_eq!(
        &*opened(&commands).address,
        "orders;x-stream-offset=5;x-stream-consumer=audit"
    );
}

#[test]
fn a_stream_is_no_browser_subscription_or_retained_terminus() {
    let encoded = filter_set(&[FIRST]);
    let source = Source {
        durable: Some(2),
        timeout: Some(60),
        distribution_mode: Some(Symbol("copy")),
        ..filtered(1, &encoded)
    };
    let mut driver = Driver::begun();
    driver.sends_frame(&receives(source.clone(), 0));
    let (_, open) = driver.asked_open();
    assert_eq!(
        (open.browse, open.subscription),
        (false, Subscription::Temporary)
    );
    driver.done(Some(open.ticket));
    driver.expects(["attach !source.durable !source.timeout source.distribution-mode=copy"]);
    let capabilities = Symbols(vec!["topic"]);
    driver.sends_frame(&receives(
        Source {
            capabilities,
            ..source
        },
        1,
    ));
    driver.expects(["attach !source", "detach closed error=amqp:invalid-field"]);
}

#[test]
fn filter_expressions_apply_only_if_the_source_is_a_stream() {
    let encoded = filter_set(&[(SQL, Value::String("a = 1"))]);
    for (name, selector, echo) in [
        (
            "orders;x-stream-offset=next",
            "(\"a\" = 1)",
            "attach source.address=/queues/orders",
        ),
        ("/queues/orders", "", "attach !source.filter"),
    ] {
        let (mut driver, address) = (Driver::begun(), Some(Value::String("/queues/orders")));
        driver.sends_frame(&receives(
            Source {
                address,
                ..filtered(1, &encoded)
            },
            0,
        ));
        let query = driver.asked_one();
        let facts = QueueFacts {
            name: name.into(),
            ..subscription()
        };
        driver.notify(Event::Answer(
            ticket(&query).expect("a ticket"),
            Box::new(Answer::Queue(facts)),
        ));
        let commands = driver.completes_all();
        assert_eq!(
            (&*opened(&commands).address, &*opened(&commands).selector),
            (name, selector)
        );
        driver.expects([echo]);
    }
}

/// A message with a stale offset, as the engine has it after it has arrived over AMQP; and its bare message.
fn order() -> (Message, Vec<u8>) {
    let section = |code, pairs: &[(&str, Value<'_>)]| {
        let mut out = BytesMut::from(&[0, 0x53, code][..]);
        Encoder::new(&mut out).value(&Value::Map(map(pairs.len(), &entries(pairs))));
        out
    };
    let annotations = section(
        0x72,
        &[(OFFSET, Value::Long(1)), ("x-zone", Value::String("eu"))],
    );
    // The message id 7, and the subject.
    let properties = b"\x00\x53\x73\xc0\x0e\x04\x53\x07\x40\x40\xa1\x07Order_1";
    let own = section(
        0x74,
        &[("size", Value::Int(10)), ("ship-to", Value::String("it's"))],
    );
    let bare = [&properties[..], &own, &text("body")].concat();
    let mut driver = Driver::sending();
    driver.sends(&transfer(0), &[&annotations[..], &bare].concat());
    (Message::clone(&driver.submitted_send().message), bare)
}

fn selects(filter: (&str, Value<'_>)) -> Option<bool> {
    let selector =
        Selector::parse(&consumer(&[FIRST, filter])?.selector).expect("a valid selector");
    Some(selector.expect("not blank").matches(&order().0))
}

#[test]
fn an_sql_filter_selects_exactly_or_is_refused() {
    for (sql, expected) in [
        ("size = 010 and p.subject LIKE 'Order%'", Some(true)),
        ("a.size != 10 OR h.priority > 4", Some(false)),
        (
            "[ship-to] = \"it's\" AND a.[ship-to] IN ('it''s', 'x')",
            Some(true),
        ),
        ("size IN (-1, 5 + 5) AND NOT size NOT IN (1e1)", Some(true)),
        ("size IN (1, 2) OR missing NOT IN (1)", Some(false)),
        ("size --10 = 20\n", Some(true)),
        (
            "m.[x-zone] = 'eu' AND properties.group_id IS NULL",
            Some(true),
        ),
        ("[p.subject] IS NULL AND p.reply_to IS NULL", Some(true)),
        ("1 + size IN (11)", None),
        ("p.creation_time < UTC()", None),
        ("p.user_id = 0x4A", None),
        ("p.message_id = 7", None),
        ("AMQPriority = 4", None),
        ("size = 1) OR (TRUE", None),
        ("size IN ()", None),
        ("size = 'é", None),
        (")", None),
        (" ", None),
        (&"TRUE OR ".repeat(513), None),
    ] {
        assert_eq!(selects((SQL, Value::String(sql))), expected, "{sql}");
    }
}

#[test]
fn a_property_filter_selects_exactly_or_is_refused() {
    for (descriptor, name, value, expected) in [
        (
            PROPERTIES,
            "subject",
            Value::String("&p:Order_"),
            Some(true),
        ),
        (
            PROPERTIES,
            "subject",
            Value::String("&p:Orde_"),
            Some(false),
        ),
        (PROPERTIES, "subject", Value::String("&s:_1"), Some(true)),
        (PROPERTIES, "subject", Value::String("&x:"), None),
        (PROPERTIES, "message-id", Value::Ulong(7), Some(true)),
        (PROPERTIES, "reply-to", Value::String("a"), Some(false)),
        (PROPERTIES, "user-id", Value::Binary(b"a"), None),
        (APPLICATION, "size", Value::Double(10.0), Some(true)),
        (APPLICATION, "size", Value::Long(-10), Some(false)),
        (APPLICATION, "ship-to", Value::String("it's"), Some(true)),
        (APPLICATION, "\" OR \"", Value::Boolean(true), Some(false)),
        (APPLICATION, "missing", Value::Null, Some(true)),
        (APPLICATION, "size", Value::Double(f64::NAN), None),
    ] {
        let encoded = entries(&[(name, value)]);
        assert_eq!(
            selects((descriptor, Value::Map(map(1, &encoded)))),
            expected,
            "{name} {value:?}"
        );
    }
}

#[test]
fn a_delivery_has_its_offset_as_an_annotation_and_its_bare_message_unchanged() {
    let (of_amqp, bare) = order();
    for (mut message, bare) in [(of_amqp, Some(bare)), (message("other"), None)] {
        let mut properties = PropertiesBuilder::default();
        properties.push(OFFSET, message::Value::Long(42));
        message.properties = properties.finish();
        let mut driver = Driver::receiving();
        driver.deliver(0, message);
        let payload = driver.only_frame().payload;
        let sections = Sections::read(&payload).expect("a message");
        let annotations = sections.message_annotations.expect("annotations");
        let offsets = annotations
            .iter()
            .flatten()
            .filter(|it| it.0 == Value::Symbol(OFFSET));
        assert_eq!(Vec::from_iter(offsets.map(|it| it.1)), [Value::Long(42)]);
        if let Some(bare) = bare {
            assert_eq!(
                (sections.bare, annotations.get("x-zone")),
                (&bare[..], Some(Value::String("eu")))
            );
        }
    }
}
