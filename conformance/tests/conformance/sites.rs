// SPDX-License-Identifier: Apache-2.0
//! Core tunnelling over AMQP and the request for a downstream, against what Artemis 2.44 has sent.
//!
//! conformance/interop/sites/record_core.py has made the recordings.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_amqp::codec::{
    Attach, Composite, Encoder, Flow, Frame, FrameKind, Performative, Role, Source, Symbols,
    Transfer, Value,
};
use hind_model::command::{
    Command, ConsumerCommand, DownloadCommand, SessionCommand, UploadCommand,
};
use hind_model::event::Event;
use hind_model::id::{ConsumerId, LargeId};
use hind_model::message::{Kind, LargeBody, Message};
use hind_model::protocol::Connection;
use hind_model::random::Random;
use hind_model::site::{BrokerConnection, SiteCommand};
use hind_test_driver::{Driver, START};

const CAPABILITY: &str = "AMQ_CORE_MESSAGE_TUNNELING";
const WHOLE: u32 = 0x468c_0100;
const LARGE: u32 = 0x468c_0200;

fn recording(name: &str) -> Vec<u8> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/data/sites/{name}.hex"));
    let text = std::fs::read_to_string(path).expect("a recording");
    let digits = String::from_iter(text.lines().skip(1));
    let byte = |at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal");
    (0..digits.len()).step_by(2).map(byte).collect()
}

/// A server, with an engine that accepts everything.
struct Server<C> {
    driver: Driver<C>,
    /// The body of the large message that arrives or leaves.
    file: Vec<u8>,
    read: usize,
    consumer: Option<ConsumerId>,
    /// The messages that it has sent to the engine, and their bodies.
    received: Vec<(Arc<Message>, Vec<u8>)>,
    downstream: Option<Arc<BrokerConnection>>,
}

impl<C: Connection> Server<C> {
    fn new(machine: C) -> Self {
        Self {
            driver: Driver::new(machine),
            file: Vec::new(),
            read: 0,
            consumer: None,
            received: Vec::new(),
            downstream: None,
        }
    }

    /// Writes in small pieces, so that the engine's replies arrive when the recorded client had them.
    fn write(&mut self, bytes: &[u8]) {
        for piece in bytes.chunks(16.max(bytes.len() / 1_000)) {
            self.driver.writes(piece);
            self.work();
        }
    }

    fn work(&mut self) {
        if self.driver.pending_login().is_some() {
            self.driver.accept_login();
        }
        let mut commands = VecDeque::from(self.driver.asked());
        while let Some(command) = commands.pop_front() {
            if let Some(event) = self.execute(command) {
                self.driver.notify(event);
            }
            commands.extend(self.driver.asked());
        }
    }

    fn execute(&mut self, command: Command) -> Option<Event> {
        let ticket = match command {
            Command::Upload(id, UploadCommand::Append(part)) => {
                self.file.extend(&part);
                return Some(Event::Uploaded(id, part.len() as u64));
            }
            Command::Download(_, DownloadCommand::Open(_)) => {
                self.read = 0;
                None
            }
            Command::Download(id, DownloadCommand::Next) => {
                // An odd size cuts characters.
                let window = self.file[self.read..].chunks(33_333).next()?;
                self.read += window.len();
                return Some(Event::Window(id, Bytes::copy_from_slice(window)));
            }
            Command::Send(_, send) => {
                let inline = send.message.body.inline().filter(|_| send.upload.is_none());
                let body = inline.map_or_else(|| std::mem::take(&mut self.file), |it| it.to_vec());
                self.received.push((send.message, body));
                send.ticket
            }
            Command::Consumer(id, ConsumerCommand::Open(open)) => {
                self.consumer = Some(id);
                Some(open.ticket)
            }
            Command::Site(SiteCommand::Downstream(upstream)) => {
                self.downstream = Some(upstream);
                None
            }
            Command::Session(_, SessionCommand::Metadata(metadata)) => metadata.ticket,
            Command::Session(_, SessionCommand::Room { ticket, .. })
            | Command::Upload(_, UploadCommand::End { ticket, .. })
            | Command::Resource(.., ticket) => Some(ticket),
            _ => None,
        };
        ticket.map(Event::Done)
    }
}

/// The frames among these bytes, each with its offset.
fn frames(bytes: &[u8]) -> Vec<(usize, Performative<'_>, &[u8])> {
    let (mut at, mut all) = (0, Vec::new());
    while at < bytes.len() {
        if bytes[at..].starts_with(b"AMQP") {
            at += 8;
            continue;
        }
        let frame = Frame::next(&bytes[at..], usize::MAX).expect("a frame");
        let frame = frame.expect("a whole frame");
        if frame.kind == FrameKind::Amqp && !frame.body.is_empty() {
            let (performative, payload) = Performative::read(frame.body).expect("a performative");
            all.push((at, performative, payload));
        }
        at += frame.length;
    }
    all
}

/// The format and the payload of each delivery.
fn deliveries(bytes: &[u8]) -> Vec<(u32, Vec<u8>)> {
    let (mut all, mut continues) = (Vec::<(u32, Vec<u8>)>::new(), false);
    for (_, performative, payload) in frames(bytes) {
        if let Performative::Transfer(transfer) = performative {
            if !std::mem::replace(&mut continues, transfer.more) {
                all.push((transfer.message_format.unwrap_or(0), Vec::new()));
            }
            all.last_mut().expect("a delivery").1.extend(payload);
        }
    }
    all
}

fn transfer(format: u32, more: bool) -> Transfer<'static> {
    Transfer {
        delivery_id: Some(0),
        delivery_tag: Some(b"t"),
        message_format: Some(format),
        more,
        ..Transfer::default()
    }
}

type Amqp = Server<hind_amqp::Connection>;

impl Amqp {
    /// One to which Artemis's bridge has attached. Bodies from `large_min` bytes go to a file.
    fn attached(large_min: u64) -> Self {
        let options = hind_amqp::Options {
            large_message_bytes_min: Some(large_min),
            ..Default::default()
        };
        let connection = hind_amqp::Connection::new(Arc::new(options), "b".into(), 1);
        let mut server = Self::new(connection.with_tunnelling(hind_core::tunnelling()));
        let recorded = recording("tunnelled");
        let mut frames = frames(&recorded).into_iter();
        let first = frames.find(|it| matches!(it.1, Performative::Transfer(_)));
        server.write(&recorded[..first.expect("a transfer").0]);
        server
    }

    fn frame<'a>(&mut self, performative: &impl Composite<'a>, payload: &[u8]) {
        self.write_frame(performative, payload);
        self.work();
    }

    fn write_frame<'a>(&mut self, performative: &impl Composite<'a>, payload: &[u8]) {
        let mut bytes = BytesMut::new();
        Frame::write(FrameKind::Amqp, 0, &mut bytes, |out| {
            performative.write(&mut Encoder::new(out));
            out.extend_from_slice(payload);
        });
        self.driver.writes(&bytes);
    }

    /// Sends a delivery in transfers of `size` bytes, and returns what the engine gets.
    fn receive(
        mut self,
        (format, payload): &(u32, Vec<u8>),
        size: usize,
    ) -> Option<(Arc<Message>, Vec<u8>)> {
        let last = payload.len().div_ceil(size);
        for (number, piece) in (1..).zip(payload.chunks(size)) {
            self.frame(&transfer(*format, number < last), piece);
        }
        assert!(self.driver.is_open(), "{:?}", self.driver.close);
        self.received.pop()
    }

    /// What a receiver with these capabilities gets for a message. `file` is its body, unless that is in memory.
    fn deliver(offered: &[&str], mut message: Message, file: &[u8]) -> (u32, Vec<u8>) {
        let mut server = Self::attached(100_000);
        let source = Source {
            address: Some(Value::String("orders")),
            ..Source::default()
        };
        let attach = Attach {
            name: "back",
            handle: 1,
            role: Role::Receiver,
            snd_settle_mode: None,
            rcv_settle_mode: None,
            source: Some(Box::new(source)),
            target: None,
            unsettled: None,
            incomplete_unsettled: false,
            initial_delivery_count: None,
            max_message_size: None,
            offered_capabilities: Symbols(offered.to_vec()),
            desired_capabilities: Symbols::default(),
            properties: None,
        };
        server.frame(&attach, &[]);
        let flow = Flow {
            incoming_window: 10_000,
            handle: Some(1),
            link_credit: Some(1),
            ..Flow::default()
        };
        server.frame(&flow, &[]);
        if !file.is_empty() {
            let (id, size) = (LargeId(1), file.len() as u64);
            (message.body, server.file) = (LargeBody { id, size }.into(), file.to_vec());
        }
        let consumer = server.consumer.expect("a consumer");
        server.driver.deliver_again(consumer, message, 0);
        server.work();
        let delivery = deliveries(&server.driver.output_bytes()).pop();
        delivery.expect("a delivery")
    }
}

#[test]
fn what_artemis_tunnels_is_decoded_wherever_its_transfers_end() {
    let recorded = deliveries(&recording("tunnelled"));
    let formats = Vec::from_iter(recorded.iter().map(|it| it.0));
    assert_eq!(formats, [WHOLE, LARGE, WHOLE]);
    for (large_min, size) in [(100_000, 100_000), (100_000, 100), (1, 1), (1, 7), (1, 500)] {
        let receive = |at: usize| Amqp::attached(large_min).receive(&recorded[at], size);
        for (at, text) in ["größer".to_owned(), "0123456789ä".repeat(100)]
            .iter()
            .enumerate()
        {
            let (message, body) = receive(at).expect("a message");
            // Artemis makes a bytes message of a STOMP frame with a `content-length`.
            assert_eq!((message.kind, &body[..]), (Kind::Bytes, text.as_bytes()));
            assert_eq!(message.properties.text("colour"), Some("red"));
            assert!(message.durable && message.original.is_none());
        }
        let (compressed, body) = receive(2).expect("a message");
        assert!(compressed.is_compressed());
        assert!(recorded[2].1.windows(body.len()).any(|it| it == body));
    }
}

#[test]
fn a_tunnelled_message_arrives_as_it_was_sent() {
    let long = "ä€𝄞x".repeat(120_000);
    for (kind, body, is_in_file, format) in [
        (Kind::Text, "", false, WHOLE),
        (Kind::Text, "größer", false, WHOLE),
        (Kind::Bytes, &long[..200_000], false, WHOLE),
        (Kind::Text, &long[..], false, LARGE),
        (Kind::Text, &long[..], true, LARGE),
        (Kind::Map, &long[..], true, LARGE),
    ] {
        let mut sent = Message::new("orders".into(), kind, Bytes::from(body.to_owned()));
        (sent.priority, sent.expiration, sent.timestamp) = (7, START.wall + 5, START.wall);
        let file = if is_in_file { body.as_bytes() } else { &[] };
        let delivery = Amqp::deliver(&[CAPABILITY], sent.clone(), file);
        assert_eq!(delivery.0, format);
        let (got, content) = Amqp::attached(100_000)
            .receive(&delivery, 60_000)
            .expect("a message");
        assert!(content == body.as_bytes(), "{kind:?} of {}", body.len());
        let fields = |it: &Message| (it.kind, it.priority, it.expiration, it.timestamp);
        assert_eq!(fields(&got), fields(&sent));
    }
}

#[test]
fn nothing_is_read_while_the_end_of_a_large_body_is_stored() {
    let mut server = Amqp::attached(1);
    let (format, payload) = &deliveries(&recording("tunnelled"))[1];
    let (start, end) = payload.split_at(payload.len() - 1);
    for (piece, more) in [(start, true), (end, false)] {
        server.work();
        server.write_frame(&transfer(*format, more), piece);
        assert_eq!(server.driver.machine.paused(), !more);
    }
}

#[test]
fn a_receiver_that_does_not_offer_tunnelling_gets_amqp() {
    let message = Message::new("orders".into(), Kind::Text, Bytes::from("plain"));
    assert_eq!(Amqp::deliver(&[], message, &[]).0, 0);
}

#[test]
fn delivery_annotations_before_the_sections_are_skipped() {
    for (format, payload) in deliveries(&recording("tunnelled")) {
        let annotated = [b"\0\x53\x71\xc1\x05\x02\xa3\x01k\x41", &payload[..]].concat();
        let receive = |payload| Amqp::attached(1).receive(&(format, payload), 9);
        let plain = receive(payload);
        assert!(plain.is_some());
        assert_eq!(receive(annotated), plain);
    }
}

/// Overwrites or cuts a few bytes from `start` on.
fn mutate(bytes: &mut Vec<u8>, start: usize, random: &mut Random) {
    for _ in 0..=random.number() % 3 {
        let at = start + random.number() as usize % (bytes.len() - start);
        match random.number() % 8 {
            0 => bytes.truncate(at + 1),
            1..=3 => bytes[at] = [0, 0x7f, 0xff][at % 3],
            _ => bytes[at] = random.number() as u8,
        }
    }
}

#[test]
fn a_damaged_tunnelled_message_is_rejected_without_harm_to_the_connection() {
    let recorded = deliveries(&recording("tunnelled"));
    let mut accepted = 0;
    for seed in 0..600 {
        let mut random = Random::new(seed);
        let mut delivery = recorded[seed as usize % recorded.len()].clone();
        mutate(&mut delivery.1, 0, &mut random);
        let size = 20 + random.number() as usize % 3_000;
        accepted += usize::from(Amqp::attached(1).receive(&delivery, size).is_some());
    }
    assert!((100..550).contains(&accepted), "{accepted}");
}

fn core_server(bytes: &[u8]) -> Server<hind_core::Connection> {
    let mut server = Server::new(hind_core::Connection::new(
        Arc::default(),
        "b".into(),
        START,
    ));
    server.write(bytes);
    server
}

#[test]
fn artemiss_request_for_a_downstream_becomes_an_upstream() {
    let upstream = core_server(&recording("downstream"))
        .downstream
        .expect("a request");
    assert_eq!(&*upstream.name, "f-upstream.d-upstream@127.0.0.1:1");
    assert_eq!(upstream.credentials.user.as_deref(), Some("a"));
    assert_eq!(upstream.retry.interval, Duration::from_millis(700));
    let named = |name| upstream.policies.iter().find(|it| &*it.name == name);
    let (queues, addresses) = named("q").zip(named("a")).expect("the members of the set");
    assert_eq!(
        (queues.priority_adjustment, queues.include_federated),
        (-5, true)
    );
    assert_eq!(queues.headers, [("via".into(), "d".into())]);
    let selects = |queue| queues.selects(&Default::default(), "a.b", Some(queue));
    assert!(selects("q.open") && !selects("q.secret") && !selects("other"));
    let auto_delete = addresses.auto_delete.expect("the default");
    assert_eq!(
        (auto_delete.delay.as_secs(), auto_delete.message_count),
        (7, Some(5))
    );
    assert!(addresses.divert_bindings && addresses.selects(&Default::default(), "any", None));
}

/// Where the frame with the request begins.
fn request_at(recorded: &[u8]) -> usize {
    let head = [0xf0, 0, 0, 0, 0, 0, 0, 0, 4];
    recorded
        .windows(head.len())
        .position(|it| it == head)
        .expect("a request")
        - 4
}

#[test]
fn a_request_for_a_downstream_without_a_session_closes_the_connection() {
    let recorded = recording("downstream");
    let server = core_server(&[b"ARTEMIS", &recorded[request_at(&recorded)..]].concat());
    server.driver.assert_closed_with_error();
    assert_eq!(server.downstream, None);
}

#[test]
fn a_damaged_request_for_a_downstream_is_accepted_whole_or_not_at_all() {
    let (recorded, mut refused) = (recording("downstream"), 0);
    for seed in 0..600 {
        let mut damaged = recorded.clone();
        mutate(
            &mut damaged,
            request_at(&recorded) + 13,
            &mut Random::new(seed),
        );
        let server = core_server(&damaged);
        let is_refused = !server.driver.is_open() || server.driver.violation.is_some();
        assert!(!is_refused || server.downstream.is_none(), "seed {seed}");
        refused += usize::from(is_refused);
    }
    assert!((100..550).contains(&refused), "{refused}");
}
