// SPDX-License-Identifier: Apache-2.0
//! Seeded mutation of valid input: no panic, bounded memory, and no frame after an ERROR.
//!
//! A failure prints its seed; `HIND_STOMP_SEED=n` runs that case alone.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::{Command, ConsumerCommand, TransactionCommand};
use hind_model::event::{Block, Delivery, Event, Refusal};
use hind_model::id::{ConnectionId, ConsumerId, DeliveryId, Ticket};
use hind_model::protocol::{Close, Connection as _, Outbound};
use hind_model::security::user::Identity;
use hind_model::time::Now;
use hind_stomp::codec::{Decoder, Found, Limits, Version};
use hind_stomp::{Connection, Options};
use hind_test_driver::fuzz::{Endings, Mutation, Random, for_each_seed};

use crate::driver::text;

const SEED: &str = "HIND_STOMP_SEED";

const FRAMES: [&str; 16] = [
    "SEND\ndestination:q\nreceipt:1\n\nhello\0",
    "SEND\ndestination:q\ncontent-length:5\nfoo:a\\cb\n\nhe\0lo\0",
    "SEND\ndestination:q\npersistent:true\npriority:9\nexpires:5\ntransaction:t\nAMQ_SCHEDULED_DELAY:9\n\nx\0",
    "SUBSCRIBE\nid:1\ndestination:q\nack:client\nselector:a = 1\n\n\0",
    "SUBSCRIBE\nid:2\ndestination:q\nack:client-individual\nreceipt:s\nconsumer-window-size:0\n\n\0",
    "SUBSCRIBE\nid:3\ndestination:t\ndurable-subscription-name:n\nno-local:true\n\n\0",
    "UNSUBSCRIBE\nid:1\n\n\0",
    "UNSUBSCRIBE\nid:3\ndurable-subscription-name:n\nreceipt:u\n\n\0",
    "BEGIN\ntransaction:t\nreceipt:b\n\n\0",
    "COMMIT\ntransaction:t\nreceipt:c\n\n\0",
    "ABORT\ntransaction:t\n\n\0",
    "ACK\nid:1,2\nmessage-id:1,2\nsubscription:1\n\n\0",
    "NACK\nid:1,3\nmessage-id:1,3\nsubscription:1\ntransaction:t\n\n\0",
    "\r\n\n\r\n",
    "CONNECT\naccept-version:1.2\nhost:h\n\n\0",
    "DISCONNECT\nreceipt:d\n\n\0",
];

const MUTATION: Mutation = Mutation {
    insertions: &[
        b"\0",
        b"\n",
        b"\r",
        b"\r\n",
        b":",
        b"\\",
        b"\\q",
        b"\xff",
        b"\xc3",
        b"content-length:99999999999\n",
        b"content-length:-1\n",
        b"content-length:3\n",
        b"\n\n",
        b"receipt:r\n",
        b"SEND\n",
        b",",
    ],
    removed_below: 12,
    copied_below: 40,
};

/// A valid conversation after CONNECT, spoilt in a few places.
fn conversation(random: &mut Random) -> Vec<u8> {
    let mut octets = Vec::new();
    for _ in 0..1 + random.below(6) {
        octets.extend_from_slice(random.one(&FRAMES).as_bytes());
    }
    for _ in 0..random.below(4) {
        MUTATION.apply(&mut octets, random);
    }
    octets
}

/// Counts of the outcomes, which reveal a fuzzer whose input is always rejected.
#[derive(Default, Debug)]
struct Tally {
    endings: Endings,
    commands: u64,
    receipts: u64,
    messages: u64,
}

/// One machine, and an engine that answers at random.
struct Case {
    machine: Connection,
    out: Outbound,
    output: Vec<u8>,
    tickets: Vec<Ticket>,
    seen: BTreeSet<Ticket>,
    consumers: Vec<ConsumerId>,
    delivered: u64,
    commands: u64,
}

impl Case {
    fn new(options: &Arc<Options>) -> Self {
        Self {
            machine: Connection::new(Arc::clone(options), ConnectionId(1)),
            out: Outbound::default(),
            output: Vec::new(),
            tickets: Vec::new(),
            seen: BTreeSet::new(),
            consumers: Vec::new(),
            delivered: 0,
            commands: 0,
        }
    }

    fn receive(&mut self, input: &mut BytesMut) {
        let before = self.out.close.is_some();
        let result = self.machine.receive(Now::default(), input, &mut self.out);
        assert!(
            result.is_ok() || (!before && self.out.close.is_some()),
            "a violation closes"
        );
        self.collect();
    }

    fn event(&mut self, event: Event) {
        self.machine.event(Now::default(), event, &mut self.out);
        self.collect();
    }

    fn collect(&mut self) {
        if self.out.login.take().is_some() {
            self.event(Event::LoggedIn(Ticket(0), Identity::default()));
        }
        while let Some(segment) = self.out.bytes.pop() {
            self.output.extend_from_slice(&segment);
        }
        for command in std::mem::take(&mut self.out.commands) {
            self.commands += 1;
            let ticket = match &command {
                Command::Send(_, send) => send.ticket,
                Command::Consumer(consumer, ConsumerCommand::Open(open)) => {
                    self.consumers.push(*consumer);
                    Some(open.ticket)
                }
                Command::Consumer(_, ConsumerCommand::Settle(settle)) => settle.ticket,
                Command::Consumer(_, ConsumerCommand::Close(ticket)) => *ticket,
                Command::Transaction(
                    _,
                    TransactionCommand::Commit(ticket) | TransactionCommand::Rollback(ticket),
                ) => *ticket,
                Command::Resource(_, _, ticket) => Some(*ticket),
                _ => None,
            };
            if let Some(ticket) = ticket {
                assert!(self.seen.insert(ticket), "a ticket is used once");
                self.tickets.push(ticket);
            }
        }
    }

    /// Hands the machine a random event that may come at any time.
    fn anything(&mut self, random: &mut Random) {
        match random.below(16) {
            0..=6 if !self.tickets.is_empty() => {
                let at = if random.below(4) == 0 {
                    random.below(self.tickets.len())
                } else {
                    0
                };
                let ticket = self.tickets.remove(at);
                self.event(Event::Done(ticket));
            }
            7..=12 if !self.consumers.is_empty() => {
                self.delivered += 1;
                let consumer = self.consumers[random.below(self.consumers.len())];
                self.event(Event::Deliver(Delivery {
                    consumer,
                    delivery: DeliveryId(self.delivered),
                    packet: None,
                    message: Arc::new(text(self.delivered, "x")),
                    attempts: 0,
                }));
            }
            13 => self.event(Event::Blocked(Block::DiskFull)),
            14 => self.event(Event::Unblocked),
            15 if random.below(8) == 0 => {
                let ticket = self.tickets.pop();
                self.event(Event::Refused(ticket, Refusal::AddressFull("q".into())));
            }
            _ => {}
        }
    }

    fn check(&self, tally: &mut Tally) {
        let output = &self.output;
        assert!(
            output.is_empty() || output.ends_with(b"\0\n"),
            "only whole frames are sent"
        );
        let count = |what: &[u8]| memchr::memmem::find_iter(output, what).count() as u64;
        let errors = count(b"\0\nERROR\n") + u64::from(output.starts_with(b"ERROR\n"));
        assert!(errors <= 1);
        if let Some(Close::Refused(_)) = self.out.close {
            assert_eq!(errors, 1, "a refused client gets one ERROR");
        }
        tally.endings.count(self.out.close.as_ref());
        assert!(errors == 0 || self.out.close.is_some(), "an ERROR closes");
        tally.commands += self.commands;
        tally.receipts += count(b"\0\nRECEIPT\n");
        tally.messages += count(b"\0\nMESSAGE\n");
    }
}

fn case(seed: u64, options: &Arc<Options>, tally: &mut Tally) {
    let mut random = Random::new(seed);
    let mut octets = match random.below(20) {
        0 => Vec::new(),
        1 => b"CONNECT\n\n\0".to_vec(),
        2..=4 => b"CONNECT\naccept-version:1.1\nclient-id:c\nheart-beat:9,9\n\n\0".to_vec(),
        _ => b"CONNECT\naccept-version:1.2\nclient-id:c\n\n\0".to_vec(),
    };
    octets.extend(conversation(&mut random));
    if random.below(10) == 0 {
        MUTATION.apply(&mut octets, &mut random);
    }
    let mut case = Case::new(options);
    let mut input = BytesMut::new();
    let mut rest = &octets[..];
    while !rest.is_empty() {
        let (now, later) = rest.split_at((1 + random.below(80)).min(rest.len()));
        input.extend_from_slice(now);
        case.receive(&mut input);
        case.anything(&mut random);
        rest = later;
    }
    assert!(input.len() <= octets.len());
    for _ in 0..4 {
        case.anything(&mut random);
        case.receive(&mut input);
    }
    case.check(tally);
}

#[test]
fn mutated_conversations_end_in_an_error_or_in_silence() {
    let options = Arc::new(Options::default());
    let mut tally = Tally::default();
    if for_each_seed(SEED, std::env::var, 150_000, |seed| {
        case(seed, &options, &mut tally)
    }) {
        let Tally {
            endings,
            commands,
            receipts,
            messages,
        } = tally;
        for (what, count) in [
            ("refused", endings.refused),
            ("left", endings.left),
            ("open", endings.open),
            ("receipts", receipts),
            ("messages", messages),
        ] {
            assert!(count > 1000, "{what}: {count}");
        }
        assert!(commands > 100_000, "{commands}");
    }
}

#[test]
fn random_octets_are_no_frames_and_no_panic() {
    for_each_seed(SEED, std::env::var, 50_000, |seed| {
        let mut random = Random::new(seed ^ 0xdead_beef);
        let octets: Vec<u8> = (0..random.below(60))
            .map(|_| random.number() as u8)
            .collect();
        let mut case = Case::new(&Arc::new(Options::default()));
        let mut input = BytesMut::from(&octets[..]);
        case.receive(&mut input);
        case.check(&mut Tally::default());
    });
}

#[test]
fn the_decoder_alone_takes_anything_in_any_version() {
    let mut frames = 0_u64;
    let mut malformed = 0_u64;
    let (mut parts, mut ends) = (0, 0);
    let ran_all = for_each_seed(SEED, std::env::var, 100_000, |seed| {
        let mut random = Random::new(seed ^ 0x5eed);
        let octets = conversation(&mut random);
        let mut decoder = Decoder::new();
        let version = [Version::V1_0, Version::V1_1, Version::V1_2][random.below(3)];
        decoder.agree(
            version,
            Limits::after_login(1000).streaming(random.below(30), 1000),
        );
        let mut input = BytesMut::new();
        for piece in octets.chunks(1 + random.below(100)) {
            input.extend_from_slice(piece);
            loop {
                match decoder.poll(&mut input) {
                    Ok(Found::Frame) => {
                        let frame = decoder.take();
                        assert!(frame.headers().all(|(name, _)| !name.is_empty()));
                        assert!(frame.body.len() <= 1000);
                        frames += 1;
                    }
                    Ok(Found::Nothing) => break,
                    Ok(Found::Part(part)) => parts += part.len(),
                    Ok(Found::End) => ends += 1,
                    Err(error) => {
                        assert!(
                            !error.to_string().is_empty() && error.clause().starts_with("STOMP")
                        );
                        malformed += 1;
                        return;
                    }
                }
            }
        }
    });
    assert!(
        !ran_all || (frames > 50_000 && malformed > 10_000 && parts > 10_000 && ends > 1_000),
        "{frames} {malformed} {parts} {ends}"
    );
}
