// SPDX-License-Identifier: Apache-2.0
//! The time that the state machine takes to receive or send a message, including the host's buffer handling: the best
//! of several rounds, in nanoseconds. Compare runs on one machine only.
//!
//! `cargo bench -p hind-amqp --bench machine` runs all cases; a word after `--` selects those that contain it.
#![allow(
    clippy::disallowed_methods,
    clippy::print_stdout,
    reason = "a measurement reads the clock and prints"
)]

use std::hint::black_box;
use std::sync::Arc;
use std::time::Instant;

use bytes::BytesMut;
use hind_amqp::codec::{
    Attach, Begin, Composite, DeliveryState, Descriptor, Disposition, Encoder, Flow, Frame,
    FrameKind, Header, Open, Outcome, Properties, ProtocolHeader, ProtocolId, Role, Source,
    Symbols, Target, TargetOrCoordinator, Transfer, Value,
};
use hind_amqp::{Connection, Options};
use hind_model::command::{Command, ResourceCommand, SessionCommand};
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConsumerId, DeliveryId, Ticket};
use hind_model::message::Message;
use hind_model::protocol::{Connection as _, Outbound};
use hind_model::security::user::Identity;
use hind_model::time::Now;

/// Many short rounds, so that the best one ran without interruption.
const ROUNDS: usize = 400;
/// The messages per read and per turn.
const BATCH: usize = 50;

fn main() {
    for size in [100, 1024, 16 * 1024] {
        send(
            &format!("transfer of {size} bytes, answered"),
            size,
            false,
            false,
        );
    }
    send("transfer of 100 bytes, settled", 100, true, false);
    send("transfer of 1024 bytes of JMS, answered", 1024, false, true);
    for size in [100, 1024, 16 * 1024] {
        deliver(&format!("delivery of {size} bytes, accepted"), size, false);
    }
    deliver("delivery of 1024 bytes of JMS, accepted", 1024, true);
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

fn source(address: &str) -> Box<Source<'_>> {
    Box::new(Source {
        address: Some(Value::String(address)),
        ..Source::default()
    })
}

fn attach(role: Role, handle: u32) -> Attach<'static> {
    let target = Target {
        address: Some(Value::String("q")),
        ..Target::default()
    };
    Attach {
        name: "link",
        handle,
        role,
        snd_settle_mode: None,
        rcv_settle_mode: None,
        source: Some(source("q")),
        target: Some(TargetOrCoordinator::Target(Box::new(target))),
        unsettled: None,
        incomplete_unsettled: false,
        initial_delivery_count: Some(0),
        max_message_size: None,
        offered_capabilities: Symbols::default(),
        desired_capabilities: Symbols::default(),
        properties: None,
    }
}

/// A client with one session, and its host.
struct Client {
    machine: Connection,
    out: Outbound,
    input: BytesMut,
}

impl Client {
    fn new() -> Self {
        let options = Options {
            credits: u32::MAX / 2,
            low_credits: 1,
            ..Options::default()
        };
        let mut client = Self {
            machine: Connection::new(Arc::new(options), "node".into(), 1),
            out: Outbound::default(),
            input: BytesMut::new(),
        };
        client
            .input
            .extend_from_slice(&ProtocolHeader(ProtocolId::Amqp).bytes());
        client.reads();
        client.notify(Event::LoggedIn(Ticket(0), Identity::default()));
        client.sends_frame(&Open {
            container_id: "bench",
            hostname: None,
            max_frame_size: None,
            channel_max: None,
            idle_time_out: None,
            outgoing_locales: Symbols::default(),
            incoming_locales: Symbols::default(),
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols::default(),
            properties: None,
        });
        client.completes_all();
        client.sends_frame(&Begin {
            remote_channel: None,
            next_outgoing_id: 0,
            incoming_window: u32::MAX,
            outgoing_window: u32::MAX,
            handle_max: None,
            offered_capabilities: Symbols::default(),
            desired_capabilities: Symbols::default(),
            properties: None,
        });
        client
    }

    fn sends_frame<'a>(&mut self, performative: &impl Composite<'a>) {
        Frame::write(FrameKind::Amqp, 0, &mut self.input, |out| {
            performative.write(&mut Encoder::new(out));
        });
        self.reads();
    }

    fn reads(&mut self) {
        let read = self
            .machine
            .receive(Now::default(), &mut self.input, &mut self.out);
        read.expect("in order");
    }

    fn notify(&mut self, event: Event) {
        self.machine.event(Now::default(), event, &mut self.out);
    }

    /// Completes every command of the state machine.
    fn completes_all(&mut self) {
        let commands = std::mem::take(&mut self.out.commands);
        for command in commands {
            let ticket = match command {
                Command::Session(_, SessionCommand::Metadata(metadata)) => metadata.ticket,
                Command::Session(_, SessionCommand::Room { ticket, .. }) => Some(ticket),
                Command::Resource(_, ResourceCommand::Target { .. }, ticket) => Some(ticket),
                Command::Consumer(_, hind_model::command::ConsumerCommand::Open(open)) => {
                    Some(open.ticket)
                }
                _ => None,
            };
            if let Some(ticket) = ticket {
                self.notify(Event::Done(ticket));
            }
        }
        self.drains();
    }

    /// Consumes the output, as the host does.
    fn drains(&mut self) {
        while let Some(segment) = self.out.bytes.pop() {
            black_box(&segment);
        }
    }
}

/// An encoded message; with `jms`, it has a JMS client's annotations and six properties.
fn payload(size: usize, jms: bool) -> BytesMut {
    let mut payload = BytesMut::new();
    let mut out = Encoder::new(&mut payload);
    let header = Header {
        durable: true,
        priority: None,
        ttl: None,
        first_acquirer: false,
        delivery_count: None,
    };
    header.write(&mut out);
    if jms {
        out.descriptor(Descriptor::Code(0x72));
        out.map(4, |out| {
            for (name, value) in [("x-opt-jms-dest", 0), ("x-opt-jms-msg-type", 3)] {
                out.value(&Value::Symbol(name));
                out.value(&Value::Byte(value));
            }
        });
        let properties = Properties {
            message_id: Some(Value::String(
                "ID:6a7b9f0e-5f3c-4f2e-8f57-1f0a4f6d2f7b:1:1:1-1",
            )),
            to: Some(Value::String("q")),
            creation_time: Some(1_700_000_000_000),
            ..Properties::default()
        };
        properties.write(&mut out);
        out.descriptor(Descriptor::Code(0x74));
        out.map(12, |out| {
            for name in ["tenant", "region", "kind", "source", "trace", "span"] {
                out.value(&Value::String(name));
                out.value(&Value::String("0af7651916cd43dd"));
            }
        });
    }
    out.descriptor(Descriptor::Code(0x75));
    out.value(&Value::Binary(&vec![b'x'; size]));
    payload
}

fn transfer(number: u32, settled: bool, payload: &[u8], out: &mut BytesMut) {
    let tag = number.to_be_bytes();
    let transfer = Transfer {
        delivery_id: Some(number),
        delivery_tag: Some(&tag),
        message_format: Some(0),
        settled,
        ..Transfer::default()
    };
    Frame::write(FrameKind::Amqp, 0, out, |out| {
        transfer.write(&mut Encoder::new(out));
        out.extend_from_slice(payload);
    });
}

fn send(what: &str, size: usize, settled: bool, jms: bool) {
    let mut client = Client::new();
    client.sends_frame(&attach(Role::Sender, 0));
    client.completes_all();
    client.completes_all();
    let payload = payload(size, jms);
    let mut number = 0;
    let mut frames = BytesMut::new();
    report(what, || {
        frames.clear();
        for _ in 0..BATCH {
            transfer(number, settled, &payload, &mut frames);
            number += 1;
        }
        client.input.extend_from_slice(&frames);
        client.reads();
        let commands = std::mem::take(&mut client.out.commands);
        assert_eq!(commands.len(), BATCH);
        for command in commands {
            if let Command::Send(_, send) = command
                && let Some(ticket) = send.ticket
            {
                client.notify(Event::Done(ticket));
            }
        }
        client.drains();
    });
}

fn deliver(what: &str, size: usize, jms: bool) {
    let mut client = Client::new();
    client.sends_frame(&attach(Role::Sender, 0));
    client.completes_all();
    client.completes_all();
    let payload = payload(size, jms);
    transfer(0, true, &payload, &mut client.input);
    client.reads();
    let Some(Command::Send(_, send)) = client.out.commands.pop() else {
        panic!("a message is sent");
    };
    let message: Arc<Message> = send.message;
    client.sends_frame(&attach(Role::Receiver, 1));
    client.completes_all();
    client.sends_frame(&Flow {
        next_incoming_id: Some(0),
        incoming_window: u32::MAX / 4,
        next_outgoing_id: 1,
        outgoing_window: u32::MAX,
        handle: Some(1),
        delivery_count: Some(0),
        link_credit: Some(u32::MAX / 4),
        available: None,
        drain: false,
        echo: false,
        properties: None,
    });
    client.completes_all();
    let mut number = 0;
    report(what, || {
        for _ in 0..BATCH {
            number += 1;
            client.notify(Event::Deliver(Delivery {
                consumer: ConsumerId(1),
                delivery: DeliveryId(number),
                packet: None,
                message: Arc::clone(&message),
                attempts: 0,
            }));
        }
        client.drains();
        for sent in number - BATCH as u64..number {
            let accepted = Disposition {
                role: Role::Receiver,
                first: u32::try_from(sent).expect("few"),
                last: None,
                settled: true,
                state: Some(DeliveryState::Outcome(Outcome::Accepted)),
                batchable: false,
            };
            Frame::write(FrameKind::Amqp, 0, &mut client.input, |out| {
                accepted.write(&mut Encoder::new(out));
            });
        }
        client.reads();
        assert_eq!(std::mem::take(&mut client.out.commands).len(), BATCH);
    });
}
