// SPDX-License-Identifier: Apache-2.0
//! The MQTT side of the test driver: what a client sends and receives, and common starting states.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::{Attach, ClientSessionCommand, Command, SessionCommand};
use hind_model::event::{Attached, Delivery, Event, Packet};
use hind_model::id::{ConnectionId, ConsumerId, DeliveryId, PacketId};
use hind_model::message::{Kind, Message, Published, Qos};
use hind_mqtt::{Connection, Options};
pub use hind_test_driver::WALL;

/// Builds a packet from its first byte and a body. In the body, `<text>` is a length-prefixed string, `'text'` is plain text,
/// and everything else is hexadecimal.
pub fn packet(first: u8, body: &str) -> Vec<u8> {
    let body = octets(body);
    let mut packet = vec![first];
    let mut length = body.len();
    while length > 0x7f {
        packet.push(length as u8 | 0x80);
        length >>= 7;
    }
    packet.push(length as u8);
    packet.extend(body);
    packet
}

/// Octets in the notation of [`packet`].
pub fn octets(text: &str) -> Vec<u8> {
    let mut octets = Vec::new();
    let mut rest = text.trim_start();
    while let Some(first) = rest.chars().next() {
        let end = match first {
            '<' => rest.find('>'),
            '\'' => rest[1..].find('\'').map(|end| end + 1),
            _ => None,
        };
        if let Some(end) = end {
            let inner = &rest.as_bytes()[1..end];
            if first == '<' {
                octets.extend((inner.len() as u16).to_be_bytes());
            }
            octets.extend(inner);
            rest = rest[end + 1..].trim_start();
        } else {
            let digits = rest.get(..2).expect("two digits");
            octets.push(u8::from_str_radix(digits, 16).expect("hexadecimal digits"));
            rest = rest[2..].trim_start();
        }
    }
    octets
}

/// The shared driver around an MQTT connection.
#[derive(Debug)]
pub struct Driver(hind_test_driver::Driver<Connection>);

impl Deref for Driver {
    type Target = hind_test_driver::Driver<Connection>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Driver {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Driver {
    /// A connection just accepted.
    pub fn new() -> Self {
        Self::with(Options::default())
    }

    pub fn with(options: Options) -> Self {
        let machine = Connection::new(Arc::new(options), ConnectionId(0x2a), 0x1234_5678_9abc_def0);
        Self(hind_test_driver::Driver::new(machine))
    }

    /// A connected MQTT 5.0 client with the id `c`. The handshake's output and commands have been taken.
    pub fn v5() -> Self {
        Self::new().connect("<MQTT> 05 02 003c 00 <c>")
    }

    /// A connected MQTT 3.1.1 client with the id `c`.
    pub fn v3_1_1() -> Self {
        Self::new().connect("<MQTT> 04 02 003c <c>")
    }

    /// A connected MQTT 3.1 client with the id `c`.
    pub fn v3_1() -> Self {
        Self::new().connect("<MQIsdp> 03 02 003c <c>")
    }

    /// Completes the handshake for a CONNECT with this body.
    pub fn connect(mut self, body: &str) -> Self {
        self.sends(0x10, body);
        self.accept_login();
        self.attach(Attached::default());
        let output = self.output();
        assert_eq!((output[0], output[3]), (0x20, 0), "{output:x?}");
        self.asked();
        self
    }

    /// The client sends a packet.
    pub fn sends(&mut self, first: u8, body: &str) {
        self.writes(&packet(first, body));
    }

    /// The engine attaches the client's session. Returns the request that it answered.
    pub fn attach(&mut self, attached: Attached) -> Attach {
        let commands = self.asked();
        let [
            Command::Session(_, SessionCommand::Open { .. }),
            Command::ClientSession(_, ClientSessionCommand::Attach(attach)),
        ] = &commands[..]
        else {
            panic!("expected a session to be opened and taken up: {commands:?}");
        };
        self.notify(Event::Attached(attach.ticket, Box::new(attached)));
        (**attach).clone()
    }

    /// The engine delivers a message with QoS 0.
    pub fn deliver(&mut self, consumer: ConsumerId, message: Message) {
        self.notify(delivery(consumer, None, message));
    }

    /// The engine delivers a message with a packet identifier.
    pub fn deliver_with(&mut self, consumer: ConsumerId, id: u16, qos: Qos, message: Message) {
        let packet = Packet {
            id: PacketId(id),
            qos,
            again: false,
        };
        self.notify(delivery(consumer, Some(packet), message));
    }

    /// Takes the bytes that the broker has sent since the last call.
    pub fn output(&mut self) -> Vec<u8> {
        self.output_bytes().to_vec()
    }

    pub fn asked_client_session(&mut self) -> ClientSessionCommand {
        match self.asked_one() {
            Command::ClientSession(_, command) => command,
            other => panic!("expected something of the client session: {other:?}"),
        }
    }

    /// Subscribes, lets the engine open the consumer, and takes the SUBACK. `body` is what follows the packet identifier.
    pub fn subscribed(&mut self, body: &str) -> ConsumerId {
        self.sends(0x82, &format!("0001 {body}"));
        let (consumer, open) = self.asked_open();
        self.done(Some(open.ticket));
        assert_eq!(self.output()[0], 0x90);
        consumer
    }

    /// Asserts a protocol violation, and takes the remaining output.
    pub fn violated(&mut self) -> Vec<u8> {
        assert!(self.violation.is_some(), "no clause was broken");
        self.closed_with_error()
    }

    /// Asserts that the connection was closed with an error, and takes the remaining output.
    pub fn closed_with_error(&mut self) -> Vec<u8> {
        self.assert_closed_with_error();
        self.output()
    }
}

fn delivery(consumer: ConsumerId, packet: Option<Packet>, message: Message) -> Event {
    Event::Deliver(Delivery {
        consumer,
        delivery: DeliveryId(0),
        packet,
        message: Arc::new(message),
        attempts: 0,
    })
}

/// A message published by `p` on the address `a.b`.
pub fn published(body: &str) -> Message {
    let body = Bytes::copy_from_slice(body.as_bytes());
    let mut message = Message::new(Arc::from("a.b"), Kind::Bytes, body);
    message.published = Some(Published {
        client_id: Arc::from("p"),
        qos: Qos::ExactlyOnce,
        retain: false,
        stored: false,
    });
    message
}
