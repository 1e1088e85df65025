// SPDX-License-Identifier: Apache-2.0
//! Session reattachment of a Core client after a network failure, tested with raw packets.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::consumer::{ConsumerCredits, CreateConsumer};
use hind_core::codec::packet::producer::Send;
use hind_core::codec::packet::queue::CreateQueue;
use hind_core::codec::packet::session::{CreateSession, ReattachSession};
use hind_core::codec::{Form, Frame, HeadBuilder, Message, Packet, Since, Version};

use crate::run::{Running, place};

const SESSION: i64 = 10;
const NAME: &str = "1b0e5f9c-0000-11f0-a1b2-0242ac110002";

/// One client.
struct Client {
    socket: TcpStream,
    input: BytesMut,
    queue: &'static str,
}

impl Client {
    fn connect(broker: &Running, queue: &'static str) -> Self {
        let mut socket = TcpStream::connect(("127.0.0.1", broker.port)).expect("the door is open");
        let patience = Some(Duration::from_secs(20));
        socket.set_read_timeout(patience).expect("a time-out");
        socket.write_all(b"ARTEMIS").expect("sent");
        Self {
            socket,
            input: BytesMut::new(),
            queue,
        }
    }

    fn write_packet(&mut self, channel: i64, packet: &Packet) {
        let mut frame = BytesMut::new();
        packet.encode(channel, Version::NEWEST, &mut frame);
        self.socket.write_all(&frame).expect("sent");
    }

    fn read_packet(&mut self) -> Packet {
        loop {
            if let Some(frame) = Frame::take(&mut self.input, 1 << 20).expect("frames") {
                return Packet::decode(&frame, Version::NEWEST).expect("a packet");
            }
            let mut read = [0; 4096];
            let length = self.socket.read(&mut read).expect("more");
            assert!(length > 0, "the broker has closed the connection");
            self.input.extend_from_slice(&read[..length]);
        }
    }

    /// A session with a confirmation window, a queue and a consumer of it.
    fn consumes(&mut self) {
        let create = CreateSession {
            name: NAME.to_owned(),
            channel: SESSION,
            version: Version::NEWEST.number(),
            username: None,
            password: None,
            large_message_size_min: 102_400,
            xa: false,
            auto_commit_sends: true,
            auto_commit_acks: true,
            confirmation_window: 1 << 20,
            pre_acknowledge: false,
            default_address: None,
            client_id: Form(None),
        };
        self.write_packet(1, &Packet::CreateSession(Box::new(create)));
        assert!(matches!(
            self.read_packet(),
            Packet::CreateSessionResponse(_)
        ));
        let queue = CreateQueue {
            address: self.queue.into(),
            name: self.queue.into(),
            filter: None,
            durable: true,
            temporary: false,
            requires_response: true,
            details: Form(None),
        };
        self.write_packet(SESSION, &Packet::CreateQueue(Box::new(queue)));
        assert!(matches!(self.read_packet(), Packet::NullResponse(_)));
        let consumer = CreateConsumer {
            id: 0,
            queue: self.queue.into(),
            filter: None,
            browse_only: false,
            requires_response: false,
            priority: Since(Some(0)),
        };
        self.write_packet(SESSION, &Packet::CreateConsumer(consumer));
        let credits = ConsumerCredits {
            consumer_id: 0,
            credits: -1,
        };
        self.write_packet(SESSION, &Packet::ConsumerCredits(credits));
        self.write_packet(SESSION, &Packet::StartSession(()));
    }

    fn sends(&mut self, body: &'static [u8]) {
        let head = HeadBuilder {
            address: Some(self.queue.into()),
            durable: true,
            ..HeadBuilder::default()
        };
        let send = Send {
            message: Message {
                body: Bytes::from_static(body),
                head: head.finish(),
            },
            requires_response: false,
            correlation: Since(Some(0)),
            sender: Since(Some(1)),
        };
        self.write_packet(SESSION, &Packet::Send(send));
    }

    fn receives(&mut self, body: &[u8]) {
        match self.read_packet() {
            Packet::Receive(receive) => assert_eq!(receive.message.body, body),
            other => panic!("expected a message: {other:?}"),
        }
    }

    /// Goes on with the session, of which it has received two packets.
    fn comes_back(&mut self) {
        let reattach = ReattachSession {
            name: NAME.to_owned(),
            last_confirmed_command_id: 1,
        };
        self.write_packet(1, &Packet::ReattachSession(reattach));
        match self.read_packet() {
            Packet::ReattachSessionResponse(response) => assert!(response.reattached),
            other => panic!("expected an answer: {other:?}"),
        }
    }
}

/// Whether the broker has seen the old connection break or not: networks do not always say so.
#[test]
fn a_client_finds_its_session_again_over_another_connection() {
    let place = place(&["--allow-anonymous"]);
    let broker = Running::start(&place, &[]);
    for (queue, breaks) in [("broken", true), ("silent", false)] {
        let mut client = Client::connect(&broker, queue);
        client.consumes();
        client.sends(b"before");
        client.receives(b"before");
        if breaks {
            client.socket.shutdown(Shutdown::Both).expect("open so far");
        }
        let mut again = Client::connect(&broker, queue);
        again.comes_back();
        again.sends(b"after");
        again.receives(b"after");
        again.write_packet(SESSION, &Packet::CloseSession(()));
        assert!(matches!(again.read_packet(), Packet::PacketsConfirmed(_)));
        assert!(matches!(again.read_packet(), Packet::NullResponse(_)));
    }
}
