// SPDX-License-Identifier: Apache-2.0
//! The costly forms of MQTT 5.

use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_mqtt::Connection;

use crate::Outcome::{Closed, Message};
use crate::host::Host;
use crate::{Form, Protocol, name, parts};

pub const PROTOCOL: Protocol = Protocol {
    name: "MQTT",
    producer,
    consumer,
    forms: &[
        Form("a payload", Message, |size, _| publish(&[], &vec![0; size])),
        Form("tiny packets", Message, |size, _| {
            publish(&[], &[]).repeat(size / 30)
        }),
        Form("empty user properties", Closed, |size, _| {
            publish(&b"\x26\0\0\0\0".repeat(size / 5), &[])
        }),
        Form("the most user properties", Message, |size, _| {
            let value = string(&vec![b'v'; size / 10_000]);
            let property = |number| [&[0x26], &string(&name(number))[..], &value].concat();
            publish(&Vec::from_iter((0..10_000).flat_map(property)), &[])
        }),
        Form("filters to subscribe", Closed, |size, _| {
            let (filters, _) = parts(size, |number, out| {
                out.extend([string(&name(number)), vec![0]].concat())
            });
            packet(0x82, &[&[0, 1, 0], &filters[..]].concat())
        }),
        Form("filters to unsubscribe", Closed, |size, _| {
            let (filters, _) = parts(size, |number, out| out.extend(string(&name(number))));
            packet(0xa2, &[&[0, 1, 0], &filters[..]].concat())
        }),
    ],
};

fn producer() -> Host {
    let mut host = Host::new(Connection::new(Arc::default(), ConnectionId(1), 1));
    host.receive(&packet(0x10, b"\0\x04MQTT\x05\x02\0\x3c\0\0\x01c"));
    host
}

fn consumer() -> Host {
    let mut host = producer();
    host.receive(&packet(0x82, b"\0\x01\0\0\x01q\0"));
    host
}

fn publish(properties: &[u8], payload: &[u8]) -> Vec<u8> {
    packet(
        0x30,
        &[&string(b"q"), &with_length(properties), payload].concat(),
    )
}

fn packet(first: u8, rest: &[u8]) -> Vec<u8> {
    [vec![first], with_length(rest)].concat()
}

fn string(text: &[u8]) -> Vec<u8> {
    [&(text.len() as u16).to_be_bytes(), text].concat()
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    let (mut out, mut length) = (Vec::new(), bytes.len());
    while length > 0x7f {
        out.push(length as u8 | 0x80);
        length >>= 7;
    }
    out.push(length as u8);
    out.extend(bytes);
    out
}
