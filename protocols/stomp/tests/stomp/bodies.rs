// SPDX-License-Identifier: Apache-2.0
//! The bodies of messages from other protocols: small, large and compressed.

use bytes::Bytes;
use hind_model::command::{Command, DownloadCommand};
use hind_model::event::Event;
use hind_model::id::LargeId;
use hind_model::message::content::{COMPRESSED, LARGE_SIZE};
use hind_model::message::properties::CONTENT_TYPE;
use hind_model::message::{Kind, LargeBody, Message, Original, PropertiesBuilder, Value};

use crate::driver::{Driver, header};

fn with(kind: Kind, body: &'static [u8], name: &str, value: Value<'_>) -> Message {
    let mut message = Message::new("q".into(), kind, Bytes::from_static(body));
    let mut properties = PropertiesBuilder::default();
    properties.push(name, value);
    message.properties = properties.finish();
    message
}

/// The head and the body of the frame that a client receives. A large body is read in windows of three bytes.
fn received(mut message: Message, is_large: bool, version: &str) -> (String, Vec<u8>) {
    let file = message.body.inline().cloned().expect("in memory");
    if is_large {
        let (id, size) = (LargeId(1), file.len() as u64);
        message.body = LargeBody { id, size }.into();
    }
    let mut driver = Driver::connected(version);
    let consumer = driver.subscribed("id:0\ndestination:q\n");
    driver.deliver(consumer, message);
    let (mut windows, mut commands) = (file.chunks(3), driver.asked());
    while !commands.is_empty() {
        match commands.remove(0) {
            Command::Download(_, DownloadCommand::Open(_)) => windows = file.chunks(3),
            Command::Download(id, DownloadCommand::Next) => {
                if let Some(window) = windows.next() {
                    driver.notify(Event::Window(id, Bytes::copy_from_slice(window)));
                }
            }
            Command::Download(id, DownloadCommand::Resume) => {
                driver.notify(Event::Window(id, Bytes::new()));
            }
            _ => {}
        }
        commands.extend(driver.asked());
    }
    let frame = driver.output_octets();
    let head = frame.windows(2).position(|two| two == b"\n\n");
    let (head, body) = frame.split_at(head.expect("a frame") + 2);
    let body = body.strip_suffix(b"\0\n").expect("a whole frame");
    (String::from_utf8_lossy(head).into_owned(), body.to_vec())
}

#[test]
fn a_body_arrives_the_same_whether_it_is_small_large_or_compressed() {
    let core = |kind, body| with(kind, body, LARGE_SIZE, Value::Long(9));
    let compressed = |body| with(Kind::Text, body, COMPRESSED, Value::Boolean(true));
    let json = |body| Message {
        original: Some(Original::new(&[], b"\0\x53\x75\xa0\x02", &[])),
        ..with(
            Kind::Bytes,
            body,
            CONTENT_TYPE,
            Value::Text("application/json"),
        )
    };
    let deflated = b"\x78\x9c\x63\x64\x60\x60\x60\xc9\x60\xc8\x64\0\0\x02\x98\0\xd7";
    let deflated_nul = b"\x78\x9c\x63\x64\x60\x60\x60\xc9\0\x12\0\x01\xc6\0\x6e";
    for (message, expected, is_text) in [
        (core(Kind::Text, b"hi"), b"hi", true),
        (core(Kind::Text, b"h\0"), b"h\0", false),
        (core(Kind::Default, b"\x01\0\0\0\x04h\0i\0"), b"hi", true),
        (core(Kind::Default, b"hi"), b"hi", false),
        (compressed(deflated), b"hi", true),
        (compressed(deflated_nul), b"h\0", false),
        (json(b"{}"), b"{}", true),
        (json(b"{\xff"), b"{\xff", false),
    ] {
        for (is_large, version) in [(false, "1.0"), (true, "1.0"), (false, "1.2"), (true, "1.2")] {
            let (head, body) = received(message.clone(), is_large, version);
            assert_eq!(body, expected, "{head}");
            let length = (!is_text || version != "1.0").then_some("2");
            assert_eq!(
                header(&head, "content-length"),
                length,
                "{message:?} {head}"
            );
            assert_eq!(header(&head, COMPRESSED), None);
        }
    }
}
