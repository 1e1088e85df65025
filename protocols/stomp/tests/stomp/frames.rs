// SPDX-License-Identifier: Apache-2.0
//! Valid and invalid frames, by version.

use std::sync::Arc;

use crate::driver::{Driver, header, summary, text};

const VERSIONS: [&str; 3] = ["1.0", "1.1", "1.2"];

/// The value of header `h` after a SEND in which it was written so.
fn received(version: &str, written: &str) -> String {
    let mut driver = Driver::connected(version);
    driver.types(&format!("SEND\ndestination:q\nh:{written}\n\n^@"));
    let message = driver.asked_send().message;
    message
        .properties
        .text("h")
        .expect("the property is kept")
        .to_owned()
}

/// The `message` of the ERROR that a frame causes, escapes undone.
fn refused(version: &str, frame: &str) -> String {
    let mut driver = Driver::connected(version);
    driver.types(frame);
    let error = driver.violated();
    assert!(
        driver.asked().is_empty(),
        "nothing is done for a malformed frame"
    );
    let message = summary(&error);
    message.replace("\\c", ":").replace("\\\\", "\\")
}

#[test]
fn stomp_1_2_escapes_are_undone() {
    assert_eq!(received("1.2", "a\\nb\\cc\\\\d\\re"), "a\nb:c\\d\re");
}

#[test]
fn stomp_1_1_escapes_are_undone() {
    assert_eq!(received("1.1", "a\\nb\\cc\\\\d"), "a\nb:c\\d");
}

#[test]
fn stomp_1_0_has_no_escapes() {
    assert_eq!(received("1.0", "a\\nb\\cc\\\\d\\t"), "a\\nb\\cc\\\\d\\t");
}

#[test]
fn stomp_1_2_header_names_are_unescaped_too() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\ndestination:q\na\\cb\\n:v\n\n^@");
    assert_eq!(
        driver.asked_send().message.properties.text("a:b\n"),
        Some("v")
    );
}

#[test]
fn stomp_1_1_undefined_escape_is_fatal() {
    for escape in ["\\t", "\\r", "\\\\\\x", "\\N"] {
        let message = refused("1.1", &format!("SEND\ndestination:q\nh:{escape}\n\n^@"));
        assert!(
            message.starts_with("AMQ339040: Undefined escape sequence: "),
            "{message}"
        );
    }
}

#[test]
fn stomp_1_2_undefined_escape_is_fatal() {
    for escape in ["\\t", "\\\\\\x", "\\C", "\\0"] {
        let message = refused("1.2", &format!("SEND\ndestination:q\nh:{escape}\n\n^@"));
        assert!(
            message.starts_with("AMQ339040: Undefined escape sequence: "),
            "{message}"
        );
        let message = refused("1.2", &format!("SEND\ndestination:q\n{escape}:v\n\n^@"));
        assert!(
            message.starts_with("AMQ339040: Undefined escape sequence: "),
            "{message}"
        );
    }
}

#[test]
fn stomp_1_2_what_is_sent_is_escaped() {
    for (version, expected) in [
        ("1.2", "h\\cn:a\\nb\\cc\\\\d\\re"),
        ("1.1", "h\\cn:a\\nb\\cc\\\\d e"),
        ("1.0", "h n:a b:c\\d e"),
    ] {
        let mut sender = Driver::connected("1.2");
        sender.types("SEND\ndestination:q\nh\\cn:a\\nb\\cc\\\\d\\re\n\n^@");
        let message = sender.asked_send().message;
        let mut driver = Driver::connected(version);
        let consumer = driver.subscribed("destination:q\nid:1\n");
        driver.deliver(consumer, Arc::unwrap_or_clone(message));
        let output = driver.output();
        assert!(
            output.lines().any(|line| line == expected),
            "{version}: {output}"
        );
    }
}

#[test]
fn no_property_can_break_a_frame_or_add_a_header() {
    use hind_model::message::{PropertiesBuilder, Value};
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        let consumer = driver.subscribed("destination:q\nid:1\n");
        let mut message = text(7, "x");
        let mut builder = PropertiesBuilder::default();
        builder.push("evil", Value::Text("v\ndestination:other\n\nbody\0"));
        builder.push("na\nme\0:x", Value::Text("v"));
        builder.push("content-length", Value::Text("9"));
        builder.push("subscription", Value::Text("9"));
        builder.push("ack", Value::Text("9"));
        builder.push("", Value::Text("nameless"));
        message.properties = builder.finish();
        driver.deliver(consumer, message);
        let output = driver.output();
        assert_eq!(output.matches("^@").count(), 1, "{output}");
        assert!(output.ends_with("\n\nx^@\n"), "{output}");
        for name in ["destination", "subscription"] {
            assert_eq!(output.matches(&format!("\n{name}:")).count(), 1, "{output}");
        }
        assert_eq!(output.matches("\nack:").count(), 0, "{output}");
        assert_ne!(header(&output, "content-length"), Some("9"));
        assert_eq!(output.matches("\n:").count(), 0, "{output}");
    }
}

#[test]
fn stomp_1_2_values_are_never_trimmed() {
    assert_eq!(received("1.2", "  a b  "), "  a b  ");
    assert_eq!(received("1.1", "  a b  "), "  a b  ");
}

#[test]
fn stomp_1_0_padded_values_are_trimmed_in_front() {
    let mut driver = Driver::connected("1.0");
    driver.types("SEND\ndestination: /queue/a\n\nhello^@");
    assert_eq!(&*driver.asked_send().message.address, "/queue/a");
}

#[test]
fn stomp_1_2_repeated_header_entries_first_wins() {
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        driver.types(
            "SEND\ndestination:q\ndestination:other\npriority:7\npriority:1\ncontent-length:5\ncontent-length:1\n\
             foo:World\nfoo:Hello\n\nhello^@",
        );
        let send = driver.asked_send();
        assert_eq!(&*send.message.address, "q", "{version}");
        assert_eq!(send.message.priority, 7);
        assert_eq!(send.message.body, "hello");
        assert_eq!(send.message.properties.text("foo"), Some("World"));
    }
}

#[test]
fn stomp_1_2_header_lines_may_end_with_carriage_return_and_line_feed() {
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        driver.types("SEND\r\ndestination:q\r\nh:v\r\n\r\nbody\r\n^@\r\n");
        let send = driver.asked_send();
        assert_eq!(&*send.message.address, "q");
        assert_eq!(send.message.properties.text("h"), Some("v"));
        assert_eq!(send.message.body, "body\r\n");
    }
}

#[test]
fn stomp_1_2_a_carriage_return_inside_a_header_is_an_error() {
    assert!(refused("1.2", "SEND\ndestination:q\nh:a\rb\n\n^@").starts_with("AMQ339020: "));
    assert_eq!(received("1.1", "a\rb"), "a\rb");
}

#[test]
fn a_carriage_return_between_frames_without_line_feed_is_an_error() {
    assert!(refused("1.2", "\rSEND\ndestination:q\n\n^@").starts_with("AMQ339020: "));
}

#[test]
fn a_header_without_colon_or_name_is_ignored() {
    for version in VERSIONS {
        for line in ["nocolon", ":noname", ":", "a\\cb"] {
            assert_eq!(received(version, &format!("v\n{line}")), "v");
        }
    }
}

#[test]
fn a_backslash_at_the_end_of_a_value_stands_for_itself() {
    assert_eq!(received("1.2", "x\\"), "x\\");
}

#[test]
fn stomp_1_2_values_may_be_empty_or_contain_colons() {
    assert_eq!(received("1.2", ""), "");
    assert_eq!(received("1.2", "a:b:c"), "a:b:c");
    assert_eq!(received("1.0", "a:b:c"), "a:b:c");
}

#[test]
fn stomp_1_2_commands_and_header_names_are_case_sensitive() {
    assert!(refused("1.2", "send\ndestination:q\n\n^@").starts_with("AMQ339029: "));
    assert!(refused("1.2", "SEND\nDestination:q\n\n^@").starts_with("AMQ339001: "));
}

#[test]
fn stomp_1_2_an_unknown_command_is_an_error() {
    for version in VERSIONS {
        for command in [
            "FOO",
            "MESSAGE",
            "RECEIPT",
            "ERROR",
            "CONNECTED",
            "SEND ",
            "",
            " SEND",
        ] {
            let frame = format!("{command}x\n\n^@");
            assert!(
                refused(version, &frame).starts_with("AMQ339029: Unsupported command: "),
                "{command}"
            );
        }
    }
    assert!(refused("1.0", "NACK\nmessage-id:1,1\n\n^@").starts_with("AMQ339029: "));
}

#[test]
fn stomp_1_2_content_length_octets_are_read_whatever_they_are() {
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        driver.types(
            "SEND\ndestination:q\ncontent-length:7\n\na^@b^@^@\nc^@\nSEND\ndestination:r\n\nd^@",
        );
        let commands = driver.asked();
        assert_eq!(commands.len(), 2);
        assert!(
            matches!(&commands[0], hind_model::command::Command::Send(_, send)
            if send.message.body == "a\0b\0\0\nc")
        );
    }
}

#[test]
fn stomp_1_0_without_content_length_the_first_nul_ends_the_body() {
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        driver.types("SEND\ndestination:q\n\nhello^@");
        assert_eq!(driver.asked_send().message.body, "hello");
        driver.types("SEND\ndestination:q\n\n^@");
        assert_eq!(driver.asked_send().message.body, "");
    }
}

#[test]
fn stomp_1_2_a_body_longer_than_content_length_is_an_error() {
    for version in VERSIONS {
        let message = refused(version, "SEND\ndestination:q\ncontent-length:3\n\nhello^@");
        assert!(message.starts_with("AMQ339023: "), "{message}");
    }
}

#[test]
fn stomp_1_2_a_body_shorter_than_content_length_is_an_error_once_more_arrives() {
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        driver.types("SEND\ndestination:q\ncontent-length:9\n\nhello^@");
        assert!(driver.is_open() && driver.asked().is_empty());
        driver.types("SEND\ndestination:q\n\n^@");
        driver.violated();
        assert!(driver.asked().is_empty());
    }
}

#[test]
fn stomp_1_2_a_content_length_that_is_no_number_is_an_error() {
    for version in VERSIONS {
        for length in ["abc", "-2", "++5", "5x", "0x5", "", "5 ", "1.0", "٣"] {
            let message = refused(
                version,
                &format!("SEND\ndestination:q\ncontent-length:{length}\n\nhello^@"),
            );
            assert!(message.starts_with("AMQ339023: "), "{length}: {message}");
        }
    }
}

#[test]
fn stomp_1_2_a_nul_in_the_head_is_an_error() {
    for version in VERSIONS {
        for frame in [
            "SEND\ndestination:q^@",
            "SEND\ndestination:q\n^@",
            "SEND^@",
            "SEND\nh:a^@b\n\n^@",
        ] {
            assert!(
                refused(version, frame).starts_with("AMQ339023: "),
                "{frame:?}"
            );
        }
    }
}

#[test]
fn a_header_that_is_not_utf_8_is_read_as_iso_8859_1() {
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        driver.writes(b"SEND\ndestination:q\nh:K\xfcche\nu:K\xc3\xbcche\no:\xc0\xaf\n\n\0");
        let properties = &driver.asked_send().message.properties;
        let values = ["h", "u", "o"].map(|it| properties.text(it));
        assert_eq!(values, ["Küche", "Küche", "À¯"].map(Some));
    }
}

#[test]
fn a_miscounted_body_arrives_however_its_bytes_are_split() {
    let rows = [
        ("2", "hi\n", "hi"),
        ("+2", "hi\r\n", "hi"),
        ("-1", "hi", "hi"),
        ("5", "Küche", "Küche"),
        ("3", "a😀", "a😀"),
    ];
    for (length, written, body) in rows {
        let frame = format!("SEND\ndestination:q\ncontent-length:{length}\n\n{written}\0\0");
        for size in 1..frame.len() {
            let mut driver = Driver::connected("1.2");
            (frame.as_bytes().chunks(size)).for_each(|it| driver.writes(it));
            let message = driver.asked_send().message;
            assert_eq!(message.body, body, "{frame:?}");
        }
    }
}

#[test]
fn stomp_1_2_headers_are_utf_8() {
    assert_eq!(received("1.2", "grüße ✓"), "grüße ✓");
}

#[test]
fn stomp_1_2_bodies_need_not_be_text() {
    let mut driver = Driver::connected("1.2");
    driver.writes(b"SEND\ndestination:q\n\n\xff\xfe\0");
    let message = driver.asked_send().message;
    assert_eq!(message.body, b"\xff\xfe");
    assert_eq!(message.kind, hind_model::message::Kind::Bytes);
}

#[test]
fn stomp_1_0_the_body_of_a_frame_that_has_none_is_ignored() {
    for version in VERSIONS {
        let mut driver = Driver::connected(version);
        driver.types("SUBSCRIBE\ndestination:q\nid:1\n\nstray\n^@BEGIN\ntransaction:t\ncontent-length:2\n\n^@^@^@");
        assert_eq!(driver.asked().len(), 2);
        assert!(driver.is_open());
    }
}

#[test]
fn stomp_1_2_several_frames_in_one_read_are_done_in_order() {
    let mut driver = Driver::connected("1.2");
    let frames: String = (0..50)
        .map(|n| format!("SEND\ndestination:q\n\n{n}^@\n\n"))
        .collect();
    driver.types(&frames);
    let bodies: Vec<_> = driver
        .asked()
        .into_iter()
        .map(|command| match command {
            hind_model::command::Command::Send(_, send) => send.message.body.clone(),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(bodies.len(), 50);
    assert!(
        bodies
            .iter()
            .enumerate()
            .all(|(n, body)| *body == n.to_string())
    );
}

#[test]
fn a_malformed_frame_does_not_undo_those_before_it() {
    let mut driver = Driver::connected("1.2");
    driver.types("SEND\ndestination:q\nreceipt:1\n\na^@SEND\nbad\n\n^@SEND\ndestination:q\n\nb^@");
    assert_eq!(driver.asked_send().message.body, "a");
    driver.violated();
    assert!(driver.unread().is_empty());
}
