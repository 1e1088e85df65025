// SPDX-License-Identifier: Apache-2.0
//! The costly forms of AMQP 1.0.

use std::sync::Arc;

use hind_amqp::Connection;

use crate::Outcome::{Message, Stays};
use crate::host::Host;
use crate::{Form, Protocol};

const ANNOTATIONS: u8 = 0x72;
const APPLICATION_PROPERTIES: u8 = 0x74;
const DATA: u8 = 0x75;
const SEQUENCE: u8 = 0x76;
const VALUE: u8 = 0x77;

const NULL: u8 = 0x40;
const LIST: u8 = 0xd0;
const MAP: u8 = 0xd1;
const ARRAY: u8 = 0xf0;

pub const PROTOCOL: Protocol = Protocol {
    name: "AMQP",
    producer,
    consumer,
    forms: &[
        Form("a string", Message, |size, _| {
            send(&described(VALUE, &sized(0xb1, &vec![b'x'; size])))
        }),
        Form("tiny transfers", Message, |size, random| {
            transfers(
                &described(DATA, &sized(0xb0, &vec![0; size / 30])),
                1 + random.below(3),
            )
        }),
        Form("tiny data sections", Message, |size, _| {
            // The first section makes the message a large one at both sizes.
            let first = described(DATA, &sized(0xb0, &vec![0; 110_000]));
            send(&[first, described(DATA, b"\xa0\x01x").repeat(size / 50)].concat())
        }),
        Form("too many data sections", Stays, |size, _| {
            send(&described(DATA, b"\xa0\x01x").repeat(size / 6))
        }),
        Form("tiny sequence sections", Message, |size, _| {
            send(&described(SEQUENCE, b"\xc0\x02\x01\x40").repeat(size / 7))
        }),
        Form("null properties", Message, |size, _| {
            send(&described(APPLICATION_PROPERTIES, &map(b"\xa1\0", size)))
        }),
        Form("null annotations", Message, |size, _| {
            send(&described(ANNOTATIONS, &map(b"\xa3\x02x-", size)))
        }),
        Form("a property with a list of nulls", Message, |size, _| {
            send(&described(
                APPLICATION_PROPERTIES,
                &compound(MAP, 2, &[b"\xa1\x01p", &nulls(size)[..]].concat()),
            ))
        }),
        Form("a map of nulls", Message, |size, _| {
            send(&described(VALUE, &map(b"\xa1\0", size)))
        }),
        Form("a list of nulls", Message, |size, _| {
            send(&described(VALUE, &nulls(size)))
        }),
        Form("a list of zeros", Message, |size, _| {
            send(&described(VALUE, &compound(LIST, size, &vec![0x44; size])))
        }),
        Form("arrays of nulls", Message, |size, _| {
            let arrays = compound(ARRAY, 65_536, &[NULL]).repeat(size / 10);
            send(&described(VALUE, &compound(LIST, size / 10, &arrays)))
        }),
        Form("nested lists", Message, |size, _| {
            let depth = size / 9;
            let head = |level| {
                [
                    &[LIST][..],
                    &((9 * level - 4) as u32).to_be_bytes(),
                    &[0, 0, 0, 1],
                ]
                .concat()
            };
            send(&described(
                VALUE,
                &Vec::from_iter((1..=depth).rev().flat_map(head).chain([NULL])),
            ))
        }),
        Form("nested descriptors", Stays, |size, _| {
            send(&described(
                VALUE,
                &[b"\0\x53\x01".repeat(size / 3), vec![NULL]].concat(),
            ))
        }),
        Form("empty frames", Stays, |size, _| frame(&[]).repeat(size / 8)),
    ],
};

fn connected() -> Host {
    let mut host = Host::new(Connection::new(Arc::default(), "node".into(), 1));
    host.receive(b"AMQP\0\x01\0\0");
    host.receive(&frame(&composite(0x10, &[b"\xa1\x01c"])));
    host.receive(&frame(&composite(
        0x11,
        &[&[NULL], &uint(0), &uint(1 << 30), &uint(1 << 30)],
    )));
    host
}

fn attach(role: u8) -> Vec<u8> {
    let [source, target] = [0x28, 0x29].map(|it| composite(it, &[b"\xa1\x01q"]));
    let (zero, null) = (&uint(0)[..], &[NULL][..]);
    frame(&composite(
        0x12,
        &[
            b"\xa1\x01l",
            zero,
            &[role],
            null,
            null,
            &source,
            &target,
            null,
            null,
            zero,
        ],
    ))
}

fn producer() -> Host {
    let mut host = connected();
    host.receive(&attach(0x42));
    host
}

fn consumer() -> Host {
    let (mut host, zero, many) = (connected(), &uint(0)[..], &uint(1 << 30)[..]);
    host.receive(&attach(0x41));
    host.receive(&frame(&composite(
        0x13,
        &[zero, many, zero, many, zero, zero, &uint(10)],
    )));
    host
}

fn send(message: &[u8]) -> Vec<u8> {
    transfers(message, 100_000)
}

fn transfers(message: &[u8], part: usize) -> Vec<u8> {
    let frames = message.chunks(part).enumerate().flat_map(|(place, chunk)| {
        let more = if (place + 1) * part < message.len() {
            0x41
        } else {
            0x42
        };
        let transfer = composite(
            0x14,
            &[&[0x43], &[0x43], b"\xa0\x01t", &[0x43], &[0x42], &[more]],
        );
        frame(&[&transfer, chunk].concat())
    });
    frames.collect()
}

fn frame(body: &[u8]) -> Vec<u8> {
    [&(8 + body.len() as u32).to_be_bytes(), &[2, 0, 0, 0], body].concat()
}

fn described(code: u8, value: &[u8]) -> Vec<u8> {
    [&[0, 0x53, code], value].concat()
}

fn composite(code: u8, fields: &[&[u8]]) -> Vec<u8> {
    described(code, &compound(LIST, fields.len(), &fields.concat()))
}

fn compound(constructor: u8, count: usize, elements: &[u8]) -> Vec<u8> {
    sized(
        constructor,
        &[&(count as u32).to_be_bytes(), elements].concat(),
    )
}

fn sized(constructor: u8, content: &[u8]) -> Vec<u8> {
    [
        &[constructor][..],
        &(content.len() as u32).to_be_bytes(),
        content,
    ]
    .concat()
}

fn uint(number: u32) -> Vec<u8> {
    [&[0x70][..], &number.to_be_bytes()].concat()
}

fn nulls(count: usize) -> Vec<u8> {
    compound(LIST, count, &vec![NULL; count])
}

/// A map of nulls that repeats one key.
fn map(key: &[u8], size: usize) -> Vec<u8> {
    let count = size / (key.len() + 1);
    compound(MAP, 2 * count, &[key, &[NULL]].concat().repeat(count))
}
