// SPDX-License-Identifier: Apache-2.0
//! The costly forms of STOMP.

use std::sync::Arc;

use hind_model::id::ConnectionId;
use hind_stomp::Connection;

use crate::Outcome::{Closed, Message, Stays};
use crate::host::Host;
use crate::{Form, Protocol, name, parts};

pub const PROTOCOL: Protocol = Protocol {
    name: "STOMP",
    producer,
    consumer,
    forms: &[
        Form("a text", Message, |size, _| send(b"", &vec![b'x'; size])),
        Form("a text that is not UTF-8", Message, |size, _| {
            send(b"", &vec![0xff; size])
        }),
        Form("bytes", Message, |size, _| {
            send(
                format!("content-length:{size}\n").as_bytes(),
                &vec![0; size],
            )
        }),
        Form("tiny frames", Message, |size, _| {
            send(b"", b"").repeat(size / 21)
        }),
        Form("heart-beats", Stays, |size, _| vec![b'\n'; size]),
        Form("frames with the most headers", Message, |size, _| {
            let frame = send(&headers(3_900), b"");
            frame.repeat(size / frame.len())
        }),
        Form("empty headers", Closed, |size, _| send(&headers(size), b"")),
    ],
};

fn producer() -> Host {
    let mut host = Host::new(Connection::new(Arc::default(), ConnectionId(1)));
    host.receive(b"CONNECT\naccept-version:1.2\nhost:h\n\n\0");
    host
}

fn consumer() -> Host {
    let mut host = producer();
    host.receive(b"SUBSCRIBE\nid:1\ndestination:q\n\n\0");
    host
}

fn headers(size: usize) -> Vec<u8> {
    parts(size, |number, out| {
        out.extend([&name(number)[..], b":\n"].concat())
    })
    .0
}

fn send(headers: &[u8], body: &[u8]) -> Vec<u8> {
    [b"SEND\ndestination:q\n", headers, b"\n", body, b"\0"].concat()
}
