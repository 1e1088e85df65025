// SPDX-License-Identifier: Apache-2.0
//! A mock broker that replays the responses which Artemis 2.44 gave to its own command line, matched by the kind of request.

use bytes::BytesMut;
use hind_core::codec::packet::connection::{NullResponse, UNCORRELATED};
use hind_core::codec::packet::consumer::Receive;
use hind_core::codec::{Dialect, Frame, Kind, Packet, Version};
use std::collections::VecDeque;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread::JoinHandle;

/// Serves one connection, and returns the packets that the client sent.
pub struct RecordedBroker {
    pub url: String,
    thread: JoinHandle<Vec<Packet>>,
}

struct Replay {
    answers: VecDeque<Packet>,
    received: Vec<Packet>,
    socket: TcpStream,
    /// The consumer that messages are for, and how many may come before it is asked again.
    consumer: i64,
}

impl RecordedBroker {
    /// `name` is that of a file among the recordings of the Core codec.
    pub fn start(name: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let url = format!("tcp://{}", listener.local_addr().expect("bound"));
        let answers = answers(name);
        let thread = std::thread::spawn(move || {
            let (socket, _) = listener.accept().expect("a client");
            let replay = Replay {
                answers,
                received: Vec::new(),
                socket,
                consumer: 0,
            };
            replay.run()
        });
        Self { url, thread }
    }

    /// The packets that the client sent.
    pub fn received(self) -> Vec<Packet> {
        self.thread.join().expect("no answer was missing")
    }
}

/// The broker's packets in a recording.
fn answers(name: &str) -> VecDeque<Packet> {
    let recorded =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../protocols/core/tests/data/recorded");
    let text = std::fs::read_to_string(recorded.join(format!("{name}.frames"))).expect(name);
    let frames = text.lines().filter_map(|line| line.strip_prefix("< "));
    frames
        .map(|digits| {
            let bytes = (0..digits.len()).step_by(2);
            let bytes =
                bytes.map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("digits"));
            let mut bytes: BytesMut = bytes.collect();
            let frame = Frame::take(&mut bytes, usize::MAX)
                .expect("valid")
                .expect("whole");
            Packet::decode(&frame, Version::NEWEST).expect("a packet")
        })
        .collect()
}

impl Replay {
    fn run(mut self) -> Vec<Packet> {
        let mut input = BytesMut::new();
        let mut chunk = [0; 4096];
        loop {
            while let Some(frame) = Frame::take(&mut input, usize::MAX).expect("frames") {
                let packet = Packet::decode(&frame, Version::NEWEST).expect("a packet");
                self.answer(&packet, frame.channel);
                self.received.push(packet);
            }
            let length = self.socket.read(&mut chunk).unwrap_or(0);
            if length == 0 {
                return self.received;
            }
            input.extend_from_slice(&chunk[..length]);
            Dialect::take(&mut input);
        }
    }

    fn answer(&mut self, packet: &Packet, channel: i64) {
        match packet {
            Packet::CreateSession(_) => self.give(Kind::CreateSessionResponse, channel),
            Packet::QueueQuery(_) => self.give(Kind::QueueQueryResponseV3, channel),
            Packet::BindingQuery(_) => self.give(Kind::BindingQueryResponseV5, channel),
            Packet::CreateConsumer(consumer) => {
                self.consumer = consumer.id;
                self.give(Kind::QueueQueryResponseV3, channel);
            }
            Packet::RequestProducerCredits(credits) => {
                self.write_out(&Packet::ProducerCredits(credits.clone()), channel);
            }
            Packet::ConsumerCredits(_) => {
                // Answers to questions wait for their question; other messages were on the queue.
                while self
                    .next_message()
                    .is_some_and(|message| !is_answer(message))
                {
                    self.give(Kind::Receive, channel);
                }
            }
            Packet::Send(send) => {
                if send.requires_response {
                    self.done(send.correlation.0, channel);
                }
                if self.next_message().is_some_and(is_answer) {
                    self.give(Kind::Receive, channel);
                }
            }
            Packet::Commit(commit) => self.done(commit.correlation.0, channel),
            Packet::CreateQueue(_)
            | Packet::CreateAddress(_)
            | Packet::AddUniqueMetadata(_)
            | Packet::AddMetadataConfirmed(_)
            | Packet::CloseConsumer(_)
            | Packet::CloseSession(_) => self.done(Some(UNCORRELATED), channel),
            _ => {}
        }
    }

    fn next_message(&self) -> Option<&Receive> {
        self.answers.iter().find_map(|answer| match answer {
            Packet::Receive(message) => Some(message),
            _ => None,
        })
    }

    /// The next answer of that kind; the last one is given again and again.
    fn give(&mut self, kind: Kind, channel: i64) {
        let of_kind = |answer: &&Packet| answer.kind() == kind;
        let left = self.answers.iter().filter(of_kind).count();
        let at = self.answers.iter().position(|answer| answer.kind() == kind);
        let at = at.unwrap_or_else(|| panic!("the recording has no {}", kind.name()));
        let mut answer = if left == 1 && kind != Kind::Receive {
            self.answers[at].clone()
        } else {
            self.answers.remove(at).expect("it is there")
        };
        if let Packet::Receive(message) = &mut answer {
            message.consumer_id = self.consumer;
        }
        self.write_out(&answer, channel);
    }

    fn done(&mut self, correlation: Option<i64>, channel: i64) {
        self.write_out(
            &Packet::NullResponse(NullResponse::to(correlation)),
            channel,
        );
    }

    fn write_out(&mut self, packet: &Packet, channel: i64) {
        let mut frame = BytesMut::new();
        packet.encode(channel, Version::NEWEST, &mut frame);
        // A client that has gone needs no answer.
        let _ = self.socket.write_all(&frame);
    }
}

fn is_answer(message: &Receive) -> bool {
    let properties = message.message.head.properties();
    properties.get("_AMQ_OperationSucceeded").is_some()
}
