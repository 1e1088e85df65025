// SPDX-License-Identifier: Apache-2.0
//! The cost of a message through the whole connection, in and out, including the host's share: nanoseconds, the best of several
//! rounds. Compare runs on one machine only.
//!
//! `cargo bench -p hind-core --bench machine` runs all; a word after `--` selects those that contain it.
#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a measurement reads the clock and prints"
)]

use std::hint::black_box;
use std::sync::Arc;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::consumer::{Acknowledge, ConsumerCredits, CreateConsumer};
use hind_core::codec::packet::producer::Send;
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::{
    Form, HeadBuilder, Message, Packet, Since, Uuid, Value, Version, message_kind, text_body,
};
use hind_core::{Connection, Options};
use hind_model::command::{Command, ConsumerCommand};
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConsumerId, DeliveryId, MessageId, Ticket};
use hind_model::message;
use hind_model::protocol::{Connection as _, Outbound};
use hind_model::security::user::Identity;
use hind_model::time::Now;

/// Many short rounds, so that the best one ran without interruption.
const ROUNDS: usize = 400;
/// Messages of one read, and of one turn.
const BATCH: usize = 50;
const SESSION: i64 = 10;

fn main() {
    for size in [100, 1024, 16 * 1024] {
        send(
            &format!("SESS_SEND of {size} bytes"),
            size,
            message_kind::BYTES,
        );
    }
    send("SESS_SEND of 1024 characters", 1024, message_kind::TEXT);
    for size in [100, 1024, 16 * 1024] {
        let kind = message_kind::BYTES;
        deliver(
            &format!("delivery of {size} bytes, acknowledged"),
            size,
            kind,
            false,
        );
    }
    deliver(
        "delivery of 1024 characters, acknowledged",
        1024,
        message_kind::TEXT,
        false,
    );
    let what = "delivery of 100 bytes, acknowledged one by one, last first";
    deliver(what, 100, message_kind::BYTES, true);
}

fn report(what: &str, mut round: impl FnMut()) {
    let mut wanted = std::env::args()
        .skip(1)
        .filter(|argument| argument != "--bench");
    if wanted.next().is_some_and(|part| !what.contains(&part)) {
        return;
    }
    let best = (0..ROUNDS)
        .map(|_| {
            let start = Instant::now();
            round();
            start.elapsed().as_nanos() as f64 / BATCH as f64
        })
        .fold(f64::INFINITY, f64::min);
    println!("{what:<64} {best:>8.0} ns");
}

/// A client with one session, and its host.
struct Client {
    machine: Connection,
    out: Outbound,
    input: BytesMut,
}

impl Client {
    fn new() -> Self {
        let machine = Connection::new(Arc::new(Options::default()), "node".into(), Now::default());
        let mut client = Self {
            machine,
            out: Outbound::default(),
            input: BytesMut::from(&b"ARTEMIS"[..]),
        };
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
            client_id: Form(None),
        };
        client.sends(1, &Packet::CreateSession(Box::new(create)));
        client.notify(Event::LoggedIn(Ticket(0), Identity::default()));
        client
    }

    /// With a consumer that takes anything.
    fn consuming() -> Self {
        let mut client = Self::new();
        let create = CreateConsumer {
            id: 0,
            queue: "orders.incoming".into(),
            filter: None,
            browse_only: false,
            requires_response: false,
            priority: Since(Some(0)),
        };
        let asked = client.sends(SESSION, &Packet::CreateConsumer(create));
        let [Command::Consumer(_, ConsumerCommand::Open(open)), ..] = &asked[..] else {
            panic!("a consumer is opened: {asked:?}");
        };
        client.notify(Event::Done(open.ticket));
        let credits = ConsumerCredits {
            consumer_id: 0,
            credits: -1,
        };
        client.sends(SESSION, &Packet::ConsumerCredits(credits));
        client
    }

    fn sends(&mut self, channel: i64, packet: &Packet) -> Vec<Command> {
        packet.encode(channel, Version::NEWEST, &mut self.input);
        self.reads()
    }

    /// Returns the commands as one batch, as a host takes them.
    fn reads(&mut self) -> Vec<Command> {
        let read = self
            .machine
            .receive(Now::default(), &mut self.input, &mut self.out);
        read.expect("valid packets");
        self.writes();
        std::mem::take(&mut self.out.commands)
    }

    fn notify(&mut self, event: Event) {
        self.machine.event(Now::default(), event, &mut self.out);
        self.writes();
        self.out.commands.clear();
    }

    fn writes(&mut self) {
        while let Some(segment) = self.out.bytes.pop() {
            black_box(segment);
        }
    }
}

fn send(what: &str, size: usize, kind: i8) {
    let mut client = Client::new();
    let mut read = BytesMut::new();
    for _ in 0..BATCH {
        packet(size, kind).encode(SESSION, Version::NEWEST, &mut read);
    }
    report(what, || {
        client.input.clear();
        client.input.reserve(read.len());
        client.input.extend_from_slice(&read);
        black_box(client.reads());
    });
}

/// What a producer sends comes out again, and is acknowledged as JMS clients do it: all up to the last one, or one by one.
fn deliver(what: &str, size: usize, kind: i8, one_by_one: bool) {
    let asked = Client::new().sends(SESSION, &packet(size, kind));
    let Some(Command::Send(_, send)) = asked.into_iter().next() else {
        panic!("a message was sent");
    };
    let mut client = Client::consuming();
    let mut last = 0;
    report(what, || {
        let first = last + 1;
        for message in messages(&send.message, first) {
            last += 1;
            client.notify(Event::Deliver(Delivery {
                consumer: ConsumerId(SESSION as u64 * (1 << 32)),
                delivery: DeliveryId(last),
                packet: None,
                message,
                attempts: 0,
            }));
        }
        let mut acknowledge = |id: u64| {
            let acknowledge = Acknowledge {
                consumer_id: 0,
                message_id: id as i64,
                requires_response: false,
            };
            match one_by_one {
                true => Packet::AcknowledgeOne(acknowledge),
                false => Packet::Acknowledge(acknowledge),
            }
            .encode(SESSION, Version::NEWEST, &mut client.input);
        };
        match one_by_one {
            true => (first..=last).rev().for_each(acknowledge),
            false => acknowledge(last),
        }
        black_box(client.reads());
    });
}

fn messages(message: &message::Message, first: u64) -> impl Iterator<Item = Arc<message::Message>> {
    (first..).take(BATCH).map(|id| {
        let mut message = message.clone();
        message.id = MessageId(id);
        Arc::new(message)
    })
}

/// A message as a JMS client sends it, with two properties of its user.
fn packet(size: usize, kind: i8) -> Packet {
    let mut head = HeadBuilder {
        address: Some("orders.incoming".into()),
        user_id: Some(Uuid([7; 16])),
        kind,
        durable: true,
        timestamp: 1_795_307_555_978,
        priority: 4,
        ..HeadBuilder::default()
    };
    let connection = Value::Text("358af05e-e60c-11f1-a9ae-02fc00000001");
    head.properties.push("__AMQ_CID", &connection);
    head.properties.push("_AMQ_ROUTING_TYPE", &Value::Byte(1));
    head.properties.push("colour", &Value::Text("red"));
    head.properties.push("number", &Value::Int(42));
    let body = match kind {
        message_kind::TEXT => text_body(Some(&"x".repeat(size))),
        _ => Bytes::from(vec![b'x'; size]),
    };
    Packet::Send(Send {
        message: Message {
            body,
            head: head.finish(),
        },
        requires_response: false,
        correlation: Since(Some(0)),
        sender: Since(Some(1)),
    })
}
