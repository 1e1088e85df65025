// SPDX-License-Identifier: Apache-2.0
//! Replays recorded connections of unmodified clients, and checks that the broker still gives the same answers.
//!
//! A file is one connection, frame by frame in hexadecimal: `>` from the client, `<` from the broker.

use hind_model::id::ConsumerId;
use hind_model::protocol::Close;

use crate::driver::{Driver, message};
use crate::rendering::Sent;

const RECORDINGS: [&str; 4] = [
    include_str!("../data/recorded/go_amqp_1.7.0.frames"),
    include_str!("../data/recorded/proton_0.40.0.frames"),
    include_str!("../data/recorded/qpid_jms_1.15.0.frames"),
    include_str!("../data/recorded/rhea_3.0.5.frames"),
];

pub fn bytes(digits: &str) -> Vec<u8> {
    let pairs = digits.as_bytes().chunks(2);
    let pairs = pairs.map(|pair| std::str::from_utf8(pair).expect("ASCII"));
    pairs
        .map(|pair| u8::from_str_radix(pair, 16).expect("hexadecimal digits"))
        .collect()
}

/// The part of a frame that is compared. Credit and the ranges of dispositions depend on timing and are left out.
fn compared(output: &Sent) -> Option<String> {
    let name = output.to_string();
    let name = name.split(' ').next().unwrap_or_default();
    let of = output.get("handle").unwrap_or_default();
    let channel = output.get("channel").unwrap_or_default();
    let counts = !["flow", "disposition", "empty"].contains(&name);
    counts.then(|| format!("{name} {channel} {of}"))
}

/// The engine delivers a message to the consumer that received the recorded transfer.
fn deliver(transfer: &Sent, driver: &mut Driver) {
    let number = |name| {
        transfer
            .get(name)
            .and_then(|number| number.parse::<u64>().ok())
    };
    let (Some(channel), Some(handle)) = (number("channel"), number("handle")) else {
        panic!("a transfer of no link: {transfer}");
    };
    driver.deliver_again(ConsumerId(channel << 32 | handle), message("x"), 0);
}

#[test]
fn real_clients_are_answered_as_they_were() {
    for recording in RECORDINGS {
        let (title, frames) = recording.split_once('\n').expect("a title");
        let mut driver = Driver::new();
        let (mut expected, mut answered) = (Vec::new(), Vec::new());
        for frame in frames.lines() {
            let (direction, frame) = frame.split_at(2);
            let frame = bytes(frame);
            if direction == "> " {
                driver.writes(&frame);
                if driver.is_asked_to_log_in() {
                    driver.accept_login();
                }
                driver.completes_all();
            } else {
                let output = Sent::all(&frame);
                if output[0].is("transfer") {
                    deliver(&output[0], &mut driver);
                }
                expected.extend(output.iter().filter_map(compared));
            }
            for output in driver.frames() {
                assert!(output.get("error").is_none(), "{title}: {output}");
                answered.extend(compared(&output));
            }
        }
        expected.sort();
        answered.sort();
        assert_eq!(answered, expected, "{title}");
        assert_eq!(driver.close, Some(Close::Orderly), "{title}");
    }
}
