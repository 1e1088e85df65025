// SPDX-License-Identifier: Apache-2.0
//! The body sections of messages from other protocols: small, large and compressed.

use bytes::Bytes;
use hind_amqp::codec::{Attach, Body, Sections, Value};
use hind_model::command::{Command, ConsumerCommand, DownloadCommand};
use hind_model::event::Event;
use hind_model::id::LargeId;
use hind_model::message::content::{COMPRESSED, ORIGINAL_ENCODING};
use hind_model::message::{self, Kind, LargeBody, Message, PropertiesBuilder};

use crate::driver::{Driver, message, receives_from};

/// The text `hi` as Core encodes it.
const TEXT: &[u8] = b"\x01\0\0\0\x04h\0i\0";
/// [`TEXT`], compressed.
const DEFLATED: &[u8] = b"\x78\x9c\x63\x64\x60\x60\x60\xc9\x60\xc8\x64\0\0\x02\x98\0\xd7";

fn with(kind: Kind, body: &'static [u8], property: Option<(&str, message::Value<'_>)>) -> Message {
    let mut message = Message::new("orders".into(), kind, Bytes::from_static(body));
    let mut properties = PropertiesBuilder::default();
    if let Some((name, value)) = property {
        properties.push(name, value);
    }
    message.properties = properties.finish();
    message
}

fn compressed() -> Message {
    let property = (COMPRESSED, message::Value::Boolean(true));
    with(Kind::Text, DEFLATED, Some(property))
}

/// Answers the downloads as the engine does, from a file in windows of three bytes. Returns the other commands.
fn serve(driver: &mut Driver, file: &[u8]) -> Vec<Command> {
    let (mut windows, mut others) = (file.chunks(3), Vec::new());
    loop {
        let commands = driver.asked();
        if commands.is_empty() {
            return others;
        }
        for command in commands {
            match command {
                Command::Download(_, DownloadCommand::Open(_)) => windows = file.chunks(3),
                Command::Download(id, DownloadCommand::Next) => {
                    if let Some(window) = windows.next() {
                        driver.notify(Event::Window(id, Bytes::copy_from_slice(window)));
                    }
                }
                Command::Download(id, DownloadCommand::Resume) => {
                    driver.notify(Event::Window(id, Bytes::new()));
                }
                Command::Download(_, DownloadCommand::Close) => {}
                other => others.push(other),
            }
        }
    }
}

/// The encoded message that a client receives, with the body in memory or in a file.
fn received(mut message: Message, is_large: bool) -> Vec<u8> {
    let file = message.body.inline().cloned().expect("in memory");
    if is_large {
        let (id, size) = (LargeId(1), file.len() as u64);
        message.body = LargeBody { id, size }.into();
    }
    let mut driver = Driver::receiving();
    driver.deliver(0, message);
    assert_eq!(serve(&mut driver, &file), []);
    let output = driver.frames();
    output.iter().flat_map(|it| it.payload.to_vec()).collect()
}

#[test]
fn amqp_3_2_a_core_body_has_the_same_section_whether_it_is_small_or_large() {
    let former = |encoding| Some((ORIGINAL_ENCODING, message::Value::Short(encoding)));
    let list = Value::read(b"\xc0\x03\x01\x54\x07").expect("a list");
    let map = Value::read(b"\xc1\x06\x02\xa1\x01k\x54\x07").expect("a map");
    let hi = Body::Value(Value::String("hi"));
    let (stream, entry) = (
        b"\x06\0\0\0\x07",
        b"\x01\0\0\0\x01\0\0\0\x02k\0\x06\0\0\0\x07",
    );
    for (message, expected) in [
        (with(Kind::Text, b"hi", None), hi),
        (with(Kind::Text, b"hi", former(2)), Body::Data(b"hi", false)),
        (with(Kind::Bytes, b"hi", None), Body::Data(b"hi", false)),
        (
            with(Kind::Bytes, b"hi", former(6)),
            Body::Value(Value::Binary(b"hi")),
        ),
        (
            with(Kind::Object, b"\0\0\0\x02hi", None),
            Body::Data(b"hi", false),
        ),
        (with(Kind::Map, entry, None), Body::Value(map)),
        (with(Kind::Stream, stream, None), Body::Value(list)),
        (with(Kind::Stream, stream, former(3)), Body::Sequence(list)),
        (
            with(Kind::Stream, b"\x06\0", None),
            Body::Data(b"\x06\0", false),
        ),
        (with(Kind::Default, TEXT, None), hi),
        (
            with(Kind::Default, b"raw bytes", None),
            Body::Data(b"raw bytes", false),
        ),
        (compressed(), hi),
    ] {
        for is_large in [false, true] {
            let encoded = received(message.clone(), is_large);
            let sections = Sections::read(&encoded).expect("a message");
            assert_eq!(sections.body, expected, "{message:?}, large: {is_large}");
            assert_eq!(sections.application_properties, None);
        }
    }
}

#[test]
fn a_message_without_a_body_has_no_body_section() {
    let former = Some((ORIGINAL_ENCODING, message::Value::Text("1")));
    for message in [
        with(Kind::Default, b"", None),
        with(Kind::Bytes, b"", former),
    ] {
        let encoded = received(message, false);
        assert_eq!(
            Sections::read(&encoded).map(|it| it.body),
            Ok(Body::Missing)
        );
    }
}

#[test]
fn a_compressed_message_keeps_its_place_among_the_others() {
    let mut driver = Driver::receiving();
    driver.deliver(0, compressed());
    driver.deliver(0, message("behind"));
    driver.expects([]);
    serve(&mut driver, &[]);
    driver.expects([
        "transfer delivery-id=0 body=hi",
        "transfer delivery-id=1 body=behind",
    ]);
}

#[test]
fn amqp_2_7_3_max_message_size_applies_to_the_converted_message() {
    let length = received(compressed(), false).len() as u64;
    for (max, expected, is_accepted) in [
        (length, "transfer body=hi", true),
        (
            length - 1,
            "detach closed error=amqp:link:message-size-exceeded",
            false,
        ),
    ] {
        let mut driver = Driver::begun();
        driver.attach(&Attach {
            max_message_size: Some(max),
            snd_settle_mode: Some(1),
            ..receives_from("orders", 0)
        });
        driver.grants(0, 10);
        driver.deliver(0, compressed());
        let asked = serve(&mut driver, &[]);
        driver.expects([expected]);
        let settles = |it: &Command| matches!(it, Command::Consumer(_, ConsumerCommand::Settle(_)));
        assert_eq!(asked.iter().any(settles), is_accepted);
    }
}
