// SPDX-License-Identifier: Apache-2.0
//! The costly forms of OpenWire.

use std::sync::Arc;

use bytes::BytesMut;
use hind_openwire::codec::primitive::tag;
use hind_openwire::codec::{
    self, Command, ConnectionId, ConnectionInfo, ConsumerId, ConsumerInfo, Destination,
    DestinationKind, Encoder, Header, MessageId, MessageKind, Preferences, ProducerId, SessionId,
    SessionInfo,
};
use hind_openwire::{Connection, Options};

use crate::Outcome::{Closed, Message, Stays};
use crate::host::Host;
use crate::{Form, Protocol};

const CONNECTION: &str = "ID:test-1:1";

pub const PROTOCOL: Protocol = Protocol {
    name: "OpenWire",
    producer,
    consumer,
    forms: &[
        Form("a text", Message, |size, _| {
            let length = (size as u32).to_be_bytes();
            send(MessageKind::Text, [&length[..], &vec![b'x'; size]].concat())
        }),
        Form("null properties", Message, |size, _| {
            with_properties(map(size))
        }),
        Form("a property with a list of nulls", Stays, |size, _| {
            with_properties(one_entry(
                &[
                    &[tag::LIST][..],
                    &(size as u32).to_be_bytes(),
                    &vec![tag::NULL; size],
                ]
                .concat(),
            ))
        }),
        Form("a map of nulls", Message, |size, _| {
            send(MessageKind::Map, map(size))
        }),
        Form("a stream of nulls", Message, |size, _| {
            send(MessageKind::Stream, vec![tag::NULL; size])
        }),
        Form("a stream of bytes", Message, |size, _| {
            send(MessageKind::Stream, [tag::BYTE, 7].repeat(size / 2))
        }),
        Form("nested lists", Stays, |size, _| {
            let lists = [tag::LIST, 0, 0, 0, 1].repeat(size / 5);
            send(
                MessageKind::Map,
                one_entry(&[&lists[..], &[tag::NULL]].concat()),
            )
        }),
        Form("tiny messages", Message, |size, _| {
            let frame = send(MessageKind::Bytes, vec![0]);
            frame.repeat(size / frame.len())
        }),
        Form("long paths of brokers", Closed, |size, _| {
            let path = Some(vec![codec::BrokerId::default(); 32_767].into());
            let frame = frame(codec::Message {
                broker_path: path.clone(),
                cluster: path,
                ..message(MessageKind::Bytes)
            });
            frame.repeat(size.div_ceil(frame.len()))
        }),
    ],
};

fn preferences() -> Preferences {
    Preferences {
        version: 12,
        ..Preferences::default()
    }
}

fn frame(command: impl Into<Command>) -> Vec<u8> {
    let mut bytes = BytesMut::new();
    Encoder::new(preferences().negotiate(&preferences())).encode(&command.into(), &mut bytes);
    bytes.into()
}

fn producer() -> Host {
    let options = Options {
        support_advisory: false,
        ..Options::default()
    };
    let mut host = Host::new(Connection::new(Arc::new(options)));
    let mut greeting = BytesMut::new();
    Encoder::default().encode(&Command::from(preferences().to_info()), &mut greeting);
    host.receive(&greeting);
    host.receive(&frame(ConnectionInfo {
        connection_id: ConnectionId {
            value: CONNECTION.into(),
        },
        client_id: Some("client".into()),
        ..ConnectionInfo::default()
    }));
    host.receive(&frame(SessionInfo {
        header: Header::default(),
        session_id: SessionId {
            connection_id: CONNECTION.into(),
            value: 1,
        },
    }));
    host
}

fn consumer() -> Host {
    let mut host = producer();
    host.receive(&frame(ConsumerInfo {
        consumer_id: ConsumerId {
            connection_id: CONNECTION.into(),
            session_id: 1,
            value: 1,
        },
        destination: queue(),
        prefetch_size: 10,
        ..ConsumerInfo::default()
    }));
    host
}

fn queue() -> Option<Destination> {
    Some(Destination {
        kind: DestinationKind::Queue,
        name: "q".into(),
    })
}

fn message(kind: MessageKind) -> codec::Message {
    let producer_id = Some(ProducerId {
        connection_id: CONNECTION.into(),
        session_id: 1,
        value: 1,
    });
    codec::Message {
        kind,
        header: Header {
            command_id: 1,
            response_required: true,
        },
        destination: queue(),
        message_id: Some(MessageId {
            producer_id: producer_id.clone(),
            producer_sequence_id: 1,
            ..MessageId::default()
        }),
        producer_id,
        ..codec::Message::default()
    }
}

fn send(kind: MessageKind, content: Vec<u8>) -> Vec<u8> {
    frame(codec::Message {
        content: Some(content.into()),
        ..message(kind)
    })
}

fn with_properties(map: Vec<u8>) -> Vec<u8> {
    frame(codec::Message {
        properties: Some(map.into()),
        ..message(MessageKind::Bytes)
    })
}

/// A map of nulls that repeats the empty key.
fn map(size: usize) -> Vec<u8> {
    [
        &(size as u32 / 3).to_be_bytes()[..],
        &[0, 0, tag::NULL].repeat(size / 3),
    ]
    .concat()
}

fn one_entry(value: &[u8]) -> Vec<u8> {
    [b"\0\0\0\x01\0\x01k", value].concat()
}
