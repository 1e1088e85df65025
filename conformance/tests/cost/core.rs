// SPDX-License-Identifier: Apache-2.0
//! The costly forms of Core.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_core::Connection;
use hind_core::codec::packet::address::{BindingQueryResponse, CreateAddress};
use hind_core::codec::packet::consumer::{ConsumerCredits, CreateConsumer};
use hind_core::codec::packet::producer::{Send, SendContinuation, SendLarge};
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::{self, HeadBuilder, Packet, Since, Value, Version, message_kind, text_body};
use hind_test_driver::START;

use crate::Outcome::{Closed, Message, Stays};
use crate::host::Host;
use crate::{Form, Protocol, name, parts};

const SESSION: i64 = 10;

pub const PROTOCOL: Protocol = Protocol {
    name: "Core",
    producer,
    consumer,
    forms: &[
        Form("a text", Message, |size, _| {
            send(
                &head(message_kind::TEXT),
                text_body(Some(&"€".repeat(size / 2))),
            )
        }),
        Form("null properties", Message, |size, _| {
            let mut head = head(message_kind::BYTES);
            (0..size / 5).for_each(|_| head.properties.push("", &Value::Null));
            send(&head, Bytes::new())
        }),
        Form("a property of bytes", Message, |size, _| {
            let mut head = head(message_kind::BYTES);
            head.properties.push("p", &Value::Bytes(&vec![1; size]));
            send(&head, Bytes::new())
        }),
        Form("a map of nulls", Message, |size, _| {
            send(&head(message_kind::MAP), map(size).into())
        }),
        Form("a stream of bytes", Message, |size, _| {
            send(&head(message_kind::STREAM), stream(size).into())
        }),
        Form("a large map of nulls", Message, |size, _| {
            large(message_kind::MAP, &map(size), 100_000)
        }),
        Form("a large stream of bytes", Message, |size, _| {
            large(message_kind::STREAM, &stream(size), 100_000)
        }),
        Form("a large message in tiny parts", Message, |size, random| {
            large(
                message_kind::BYTES,
                &vec![0; size / 30],
                1 + random.below(3),
            )
        }),
        Form("a list of empty names", Closed, |size, _| {
            let response = BindingQueryResponse {
                exists: true,
                queues: vec!["".into(); size / 4],
                auto_create_queues: codec::Form(None),
                auto_create_addresses: codec::Form(None),
                defaults: codec::Form(None),
                routing: codec::Form(None),
            };
            frame(SESSION, &Packet::BindingQueryResponse(Box::new(response)))
        }),
        Form("a list of routing types", Stays, |size, _| {
            let create = CreateAddress {
                address: "q".into(),
                routing_types: vec![1; size],
                requires_response: true,
                auto_created: false,
            };
            frame(SESSION, &Packet::CreateAddress(create))
        }),
    ],
};

fn producer() -> Host {
    let mut host = Host::new(Connection::new(Arc::default(), "node".into(), START));
    let create = CreateSession {
        name: "session".to_owned(),
        channel: SESSION,
        version: Version::NEWEST.number(),
        username: None,
        password: None,
        large_message_size_min: 102_400,
        xa: false,
        auto_commit_sends: true,
        auto_commit_acks: true,
        confirmation_window: -1,
        pre_acknowledge: false,
        default_address: None,
        client_id: codec::Form(None),
    };
    host.receive(b"ARTEMIS");
    host.receive(&frame(1, &Packet::CreateSession(Box::new(create))));
    host
}

fn consumer() -> Host {
    let mut host = producer();
    let create = CreateConsumer {
        id: 0,
        queue: "q".into(),
        filter: None,
        browse_only: false,
        requires_response: true,
        priority: Since(Some(0)),
    };
    let credits = ConsumerCredits {
        consumer_id: 0,
        credits: -1,
    };
    host.receive(&frame(SESSION, &Packet::CreateConsumer(create)));
    host.receive(&frame(SESSION, &Packet::ConsumerCredits(credits)));
    host
}

fn frame(channel: i64, packet: &Packet) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    packet.encode(channel, Version::NEWEST, &mut bytes);
    bytes.into()
}

fn head(kind: i8) -> HeadBuilder<'static> {
    HeadBuilder {
        address: Some("q".into()),
        kind,
        ..HeadBuilder::default()
    }
}

fn send(head: &HeadBuilder<'_>, body: Bytes) -> Vec<u8> {
    let send = Send {
        message: codec::Message {
            body,
            head: head.finish(),
        },
        requires_response: false,
        correlation: Since(Some(0)),
        sender: Since(Some(1)),
    };
    frame(SESSION, &Packet::Send(send))
}

fn large(kind: i8, body: &[u8], part: usize) -> Vec<u8> {
    let mut bytes = frame(
        SESSION,
        &Packet::SendLarge(SendLarge {
            head: head(kind).finish(),
        }),
    );
    for (place, chunk) in body.chunks(part).enumerate() {
        let continuation = SendContinuation {
            body: Bytes::copy_from_slice(chunk),
            total: ((place + 1) * part >= body.len()).then_some(body.len() as i64),
            requires_response: false,
            correlation: Since(Some(0)),
            sender: Since(Some(1)),
        };
        bytes.extend(frame(SESSION, &Packet::SendContinuation(continuation)));
    }
    bytes
}

fn map(size: usize) -> Vec<u8> {
    let (entries, count) = parts(size, |number, out| {
        let key = name(number);
        out.extend((2 * key.len() as u32).to_be_bytes());
        out.extend(key.iter().flat_map(|it| [*it, 0]).chain([0]));
    });
    [&[1][..], &count.to_be_bytes(), &entries].concat()
}

fn stream(size: usize) -> Vec<u8> {
    [3, 7].repeat(size / 2)
}
