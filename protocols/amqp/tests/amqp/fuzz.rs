// SPDX-License-Identifier: Apache-2.0
//! Seeded exchanges with frames out of order and mutated bytes. The broker must not panic, must use memory only in
//! proportion to its input, and must itself send frames in a valid order.
//!
//! A failure prints its seed; `HIND_AMQP_SEED=n` runs that case alone.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_amqp::codec::{
    Attach, Begin, Close, Composite as _, Coordinator, Declare, DeliveryState, Discharge,
    Disposition, Encoder, End, Flow, Modified, Open, Outcome, ProtocolHeader, ProtocolId, Role,
    SaslInit, Symbol, Symbols, TargetOrCoordinator, Value,
};
use hind_amqp::{Connection, Options};
use hind_model::command::{Command, ConsumerCommand, DownloadCommand, UploadCommand};
use hind_model::event::{Answer, Delivery, Event, Refusal};
use hind_model::id::{ConsumerId, DeliveryId, DownloadId, LargeId, Ticket};
use hind_model::message::{Kind, LargeBody, Message};
use hind_model::protocol::{Close as Closing, Connection as _, Outbound};
use hind_model::security::user::Identity;
use hind_model::terminus::{self, Resumed, TerminusCommand};
use hind_model::time::Now;
use hind_test_driver::fuzz::{self, Endings, for_each_seed};

use crate::driver::{
    begin, detach, flow, frame, link, map, message, open, part, receives_from, sends_to, settles,
    ticket, transfer, transferred,
};
use crate::rendering::Sent;
use crate::resuming::retained;

/// Random numbers of 32 bits, the width of AMQP's handles and counters.
#[derive(Debug)]
struct Random(fuzz::Random);

impl Random {
    /// A number below `limit`.
    fn below(&mut self, limit: u32) -> u32 {
        (self.0.number() >> 33) as u32 % limit
    }

    /// True with a probability of one in `times`.
    fn once_in(&mut self, times: u32) -> bool {
        self.below(times) == 0
    }

    /// A random element.
    fn one<T: Clone>(&mut self, of: &[T]) -> T {
        of[self.below(of.len() as u32) as usize].clone()
    }
}

/// Byte sequences that a mutation inserts.
const INSERTS: [&[u8]; 10] = [
    b"\0",
    b"\xff\xff\xff\xff",
    b"\x40",
    b"\x45",
    b"\0\x53\x14",
    b"\xd0\0\0\0\x04\xff\xff\xff\xff",
    b"\xf0\0\0\0\x05\xff\xff\xff\xff\x40",
    b"\xa1\x01\xff",
    b"\x43",
    b"AMQP\0\x01\0\0",
];

fn mutate(bytes: &mut Vec<u8>, random: &mut Random) {
    let at = random.below(bytes.len() as u32 + 1) as usize;
    let end = (at + random.below(8) as usize).min(bytes.len());
    match random.below(4) {
        0 => {
            let insert = random.one(&INSERTS);
            bytes.splice(at..at, insert.iter().copied());
        }
        1 => {
            bytes.drain(at..end);
        }
        _ => bytes[at..end].iter_mut().for_each(|byte| {
            *byte = random.0.number() as u8;
        }),
    }
}

/// The client's use of a link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Use {
    Sending,
    Receiving,
    Coordinating,
}

/// A client that mostly sends valid frames. It ignores the broker's, so it keeps using what the broker has ended.
#[derive(Debug, Default)]
struct Client {
    has_session: bool,
    links: BTreeMap<u32, Use>,
    /// Links on which the next part of a message is due.
    incomplete: BTreeSet<u32>,
    next_delivery: u32,
}

impl Client {
    /// The handle of a link with one of these uses, or sometimes any handle.
    fn handle(&self, of: &[Use], random: &mut Random) -> u32 {
        let fits: Vec<_> = self
            .links
            .iter()
            .filter(|(_, it)| of.contains(it))
            .collect();
        match fits.is_empty() || random.once_in(200) {
            true => random.below(5),
            false => *random.one(&fits).0,
        }
    }

    fn attach(&mut self, random: &mut Random) -> Attach<'static> {
        let handle = (0..).find(|handle| !self.links.contains_key(handle));
        let handle = handle.unwrap_or_default();
        let of = random.one(&[
            Use::Sending,
            Use::Receiving,
            Use::Receiving,
            Use::Coordinating,
        ]);
        self.links.insert(handle, of);
        let coordinator = Coordinator {
            capabilities: Symbols::default(),
        };
        let mut attach = match of {
            Use::Sending => sends_to("orders", handle),
            Use::Receiving => receives_from("orders", handle),
            Use::Coordinating => Attach {
                target: Some(TargetOrCoordinator::Coordinator(coordinator)),
                ..link(Role::Sender, handle)
            },
        };
        if random.once_in(4) {
            attach = retained(attach, "session-end", 5);
            attach.unsettled = random.once_in(2).then(|| map(1, b"\xa0\x03tag\x40"));
        }
        attach.snd_settle_mode = random.one(&[None, None, Some(0), Some(1), Some(2)]);
        attach.rcv_settle_mode = random.one(&[None, None, Some(0), Some(1)]);
        attach
    }

    fn detach(&mut self, random: &mut Random) -> Vec<u8> {
        let handle = self.handle(&[Use::Sending, Use::Receiving, Use::Coordinating], random);
        self.links.remove(&handle);
        self.incomplete.remove(&handle);
        frame(0, &detach(handle, random.once_in(2)))
    }

    /// A message or a part of one, or a request to a coordinator.
    fn transfer(&mut self, random: &mut Random) -> Vec<u8> {
        let handle = self.handle(&[Use::Sending, Use::Coordinating], random);
        let is_request = self.links.get(&handle) == Some(&Use::Coordinating);
        let number = u64::from(random.below(5)).to_be_bytes();
        let (txn_id, fail) = (&number[..], random.once_in(2));
        let mut payload = BytesMut::from(&[0, 0x53, 0x77][..]);
        let mut out = Encoder::new(&mut payload);
        match random.below(8) {
            0..4 if is_request => Declare { global_id: None }.write(&mut out),
            _ if is_request => Discharge { txn_id, fail }.write(&mut out),
            0 => out.value(&Value::String(&"x".repeat(60_000))),
            _ => out.value(&Value::String("x")),
        }
        let is_first = !self.incomplete.remove(&handle) || random.once_in(100);
        let mut transfer = match is_first {
            true => transfer(self.next_delivery),
            false => part(),
        };
        self.next_delivery += u32::from(is_first);
        transfer.handle = handle;
        transfer.settled = !is_request && random.once_in(3);
        transfer.aborted = random.once_in(30);
        transfer.resume = random.once_in(30);
        transfer.more = !is_request && !transfer.aborted && random.once_in(3);
        let outcome = None;
        let transactional = DeliveryState::Transactional { txn_id, outcome };
        transfer.state = (!is_request && random.once_in(4)).then_some(transactional);
        if transfer.more {
            self.incomplete.insert(handle);
        }
        transferred(&transfer, &payload)
    }

    fn flow(&self, random: &mut Random) -> Flow<'static> {
        let of_link = !random.once_in(4);
        Flow {
            next_incoming_id: random.one(&[None, Some(0), Some(10)]),
            incoming_window: random.one(&[0, 1, 100, u32::MAX]),
            handle: of_link.then(|| self.handle(&[Use::Receiving], random)),
            delivery_count: random.one(&[None, Some(0), Some(5)]),
            link_credit: Some(random.below(20)),
            drain: random.once_in(4),
            echo: random.once_in(4),
            properties: random
                .once_in(12)
                .then(|| map(1, b"\xa3\x06txn-id\xa0\x08\0\0\0\0\0\0\0\x01")),
            ..flow()
        }
    }

    fn next_frame(&mut self, random: &mut Random) -> Vec<u8> {
        if !self.has_session {
            self.has_session = true;
            self.links.clear();
            self.incomplete.clear();
            return frame(0, &begin());
        }
        match random.below(80) {
            _ if self.links.len() < 3 => frame(0, &self.attach(random)),
            0..4 => frame(0, &self.attach(random)),
            4..8 => self.detach(random),
            8..36 => self.transfer(random),
            36..58 => frame(0, &self.flow(random)),
            58..76 => frame(0, &disposition(random)),
            76 => {
                self.has_session = false;
                frame(0, &End { error: None })
            }
            77 if random.once_in(8) => frame(random.below(3) as u16, &begin()),
            78 if random.once_in(4) => frame(0, &Close { error: None }),
            _ => vec![0, 0, 0, 8, 2, 0, 0, 0],
        }
    }
}

fn disposition(random: &mut Random) -> Disposition<'static> {
    let first = random.below(20);
    let outcome = match random.below(5) {
        0 | 1 => Outcome::Accepted,
        2 => Outcome::Released,
        3 => Outcome::Rejected(None),
        _ => Outcome::Modified(Modified {
            delivery_failed: random.once_in(2),
            undeliverable_here: random.once_in(2),
            message_annotations: None,
        }),
    };
    let last = first.wrapping_add(random.below(10)).wrapping_sub(1);
    let mut disposition = settles(first, last, outcome.clone());
    if random.once_in(12) {
        let (txn_id, outcome) = (&[0, 0, 0, 0, 0, 0, 0, 1], Some(outcome));
        disposition.state = Some(DeliveryState::Transactional { txn_id, outcome });
    }
    disposition.settled = !random.once_in(4);
    disposition.role = random.one(&[Role::Receiver, Role::Receiver, Role::Sender]);
    disposition
}

/// Counts how the cases ended, to detect a fuzzer whose input is always refused.
#[derive(Default, Debug)]
struct Tally {
    endings: Endings,
    output: BTreeMap<String, u64>,
}

/// A reply that the engine has yet to send.
#[derive(Debug)]
enum PendingReply {
    Answer(Ticket),
    /// A reply that opens a consumer.
    Consumer(Ticket, ConsumerId),
    /// A reply that attaches a retained terminus.
    Terminus(Ticket, ConsumerId),
    Event(Event),
}

/// A connection, and an engine that replies in order and mostly with success.
struct Case {
    machine: Connection,
    now: Now,
    out: Outbound,
    output: Vec<u8>,
    pending: VecDeque<PendingReply>,
    /// Each with its credit, and whether the engine has confirmed it.
    consumers: BTreeMap<ConsumerId, (i64, bool)>,
    delivered: u64,
    /// The bytes from the client, plus an allowance for each engine event.
    input_bytes: usize,
    close: Option<Closing>,
}

impl Case {
    fn new() -> Self {
        Self {
            machine: Connection::new(Arc::new(Options::default()), "node".into(), 1),
            now: Now::default(),
            out: Outbound::default(),
            output: Vec::new(),
            pending: VecDeque::new(),
            consumers: BTreeMap::new(),
            delivered: 0,
            input_bytes: 0,
            close: None,
        }
    }

    fn receive(&mut self, input: &mut BytesMut) {
        let result = self.machine.receive(self.now, input, &mut self.out);
        self.collect();
        if let Err(violation) = result {
            self.close.get_or_insert(Closing::Refused(violation.detail));
        }
        let unread = self.machine.paused() || input.len() <= 128 * 1024;
        assert!(unread, "{} bytes wait for nothing", input.len());
    }

    fn notify(&mut self, event: Event) {
        if self.close.is_none() {
            self.input_bytes += 1_000;
            self.machine.event(self.now, event, &mut self.out);
            self.collect();
        }
    }

    fn collect(&mut self) {
        let is_silent = self.out.bytes.is_empty() && self.out.commands.is_empty();
        assert!(
            self.close.is_none() || is_silent,
            "a closed machine is silent"
        );
        while let Some(segment) = self.out.bytes.pop() {
            self.output.extend_from_slice(&segment);
        }
        for command in std::mem::take(&mut self.out.commands) {
            self.note(command);
        }
        let close = self.out.close.take();
        self.close = self.close.take().or(close);
        if let Some(login) = self.out.login.take() {
            let identity = Identity::default();
            self.pending
                .push_back(PendingReply::Event(Event::LoggedIn(login.ticket, identity)));
        }
    }

    fn note(&mut self, command: Command) {
        let answer = ticket(&command);
        match command {
            Command::Consumer(consumer, ConsumerCommand::Open(open)) => {
                assert!(
                    !self.consumers.contains_key(&consumer),
                    "a consumer is there"
                );
                self.consumers.insert(consumer, (0, false));
                self.pending
                    .push_back(PendingReply::Consumer(open.ticket, consumer));
                return;
            }
            Command::Terminus(link, TerminusCommand::Attach(attach)) => {
                if let terminus::End::Source(_) = attach.end {
                    self.consumers.insert(link, (0, false));
                }
                self.pending
                    .push_back(PendingReply::Terminus(attach.ticket, link));
            }
            Command::Consumer(consumer, ConsumerCommand::Credit(credit)) => {
                self.consumers.entry(consumer).or_default().0 += credit.messages;
            }
            Command::Consumer(consumer, ConsumerCommand::SetCredit(credit)) => {
                self.consumers.entry(consumer).or_default().0 = credit.messages;
            }
            Command::Consumer(consumer, ConsumerCommand::Close(_)) => {
                self.consumers.remove(&consumer);
            }
            Command::Session(session, hind_model::command::SessionCommand::Close(_)) => {
                let of_session = |consumer: &ConsumerId| (consumer.0 >> 32) + 1 == session.0;
                self.consumers.retain(|consumer, _| !of_session(consumer));
            }
            Command::Upload(id, UploadCommand::Append(bytes)) => {
                let written = Event::Uploaded(id, bytes.len() as u64);
                self.pending.push_back(PendingReply::Event(written));
            }
            Command::Download(id, DownloadCommand::Next) => {
                let window = Event::Window(id, Bytes::from_static(b"window"));
                self.pending.push_back(PendingReply::Event(window));
            }
            _ => {}
        }
        self.pending.extend(answer.map(PendingReply::Answer));
    }

    /// The engine sends an event.
    fn engine(&mut self, random: &mut Random) {
        if random.once_in(3) {
            return self.deliver(random);
        }
        match self.pending.pop_front() {
            Some(PendingReply::Answer(ticket)) if random.once_in(8) => self.refuse(ticket, random),
            Some(PendingReply::Consumer(ticket, consumer)) if random.once_in(8) => {
                self.consumers.remove(&consumer);
                self.refuse(ticket, random);
            }
            Some(PendingReply::Answer(ticket)) => self.notify(Event::Done(ticket)),
            Some(PendingReply::Consumer(ticket, consumer)) => {
                if let Some((_, is_there)) = self.consumers.get_mut(&consumer) {
                    *is_there = true;
                }
                self.notify(Event::Done(ticket));
            }
            Some(PendingReply::Terminus(ticket, link)) => {
                self.consumers.entry(link).and_modify(|it| it.1 = true);
                let resumed = Resumed {
                    unsettled: vec![b"tag"[..].into()],
                    is_incomplete: random.once_in(8),
                    last: DeliveryId(self.delivered + 2),
                    ..Resumed::default()
                };
                self.notify(Event::Answer(ticket, Box::new(Answer::Terminus(resumed))));
            }
            Some(PendingReply::Event(event)) => self.notify(event),
            None => {}
        }
    }

    fn refuse(&mut self, ticket: Ticket, random: &mut Random) {
        let refusal = random.one(&[
            Refusal::AddressFull("a".into()),
            Refusal::QueueMissing("q".into()),
            Refusal::SubscriptionInUse("s".into()),
        ]);
        self.notify(Event::Refused(Some(ticket), refusal));
    }

    fn deliver(&mut self, random: &mut Random) {
        let mut consumers = self.consumers.iter_mut();
        let ready = consumers.find(|(_, (credit, is_there))| *is_there && *credit > 0);
        let Some((consumer, (credit, _))) = ready else {
            return;
        };
        let consumer = *consumer;
        *credit -= 1;
        if random.once_in(30) {
            self.consumers.remove(&consumer);
            let refusal = Refusal::QueueMissing("q".into());
            return self.notify(Event::Detached(consumer, refusal));
        }
        if random.once_in(30) {
            return self.notify(Event::DownloadFailed(DownloadId(random.0.number() % 4)));
        }
        self.delivered += 1;
        let (id, size) = (LargeId(1), 20);
        let message = match random.below(8) {
            0 => Message::new("orders".into(), Kind::Bytes, LargeBody { id, size }),
            1 => message(&"x".repeat(5_000)),
            _ => message("x"),
        };
        self.notify(Event::Deliver(Delivery {
            consumer,
            delivery: DeliveryId(self.delivered),
            packet: None,
            message: message.into(),
            attempts: random.below(2),
        }));
    }

    /// The length of the connection's debug output, a measure of its memory, must be proportional to its input.
    fn check_memory(&self) {
        let length = format!("{:?}", self.machine).len();
        let most = 20_000 + 50 * self.input_bytes;
        assert!(
            length < most,
            "{length} characters after {} bytes",
            self.input_bytes
        );
    }
}

fn handshake(random: &mut Random, max_frame_size: Option<u32>) -> Vec<u8> {
    let header = |id| ProtocolHeader(id).bytes().to_vec();
    let mut all = Vec::new();
    if random.once_in(4) {
        all.extend(header(ProtocolId::Sasl));
        let init = SaslInit {
            mechanism: Symbol(random.one(&["PLAIN", "ANONYMOUS"])),
            initial_response: Some(b"\0u\0p"),
            hostname: None,
        };
        let mut sasl = frame(0, &init);
        sasl[5] = 1;
        all.extend(sasl);
    }
    all.extend(header(ProtocolId::Amqp));
    let terms = Open {
        max_frame_size,
        idle_time_out: Some(1_000),
        ..open()
    };
    all.extend(frame(0, &terms));
    let incoming_window = random.one(&[0, 3, 1_000]);
    let session = Begin {
        incoming_window,
        ..begin()
    };
    all.extend(frame(0, &session));
    all
}

/// Runs one case and counts its result.
fn run(seed: u64, tally: &mut Tally) {
    let mut random = Random(fuzz::Random::new(seed));
    let mut max_frame_size = random.one(&[None, Some(512), Some(10_000)]);
    let mut client = Client {
        has_session: true,
        ..Client::default()
    };
    let mut case = Case::new();
    let mut input = BytesMut::new();
    let mut output = handshake(&mut random, max_frame_size);
    for step in 0..random.below(120) {
        if random.once_in(100) {
            mutate(&mut output, &mut random);
            // The mutation may have changed the `max-frame-size` of the open frame.
            max_frame_size = max_frame_size.filter(|_| step > 0);
        }
        for piece in output.chunks(1 + random.below(100_000) as usize) {
            if case.close.is_some() {
                break;
            }
            case.input_bytes += piece.len();
            input.extend_from_slice(piece);
            while case.close.is_none() && case.machine.paused() && !case.pending.is_empty() {
                case.engine(&mut random);
            }
            if case.close.is_none() {
                case.receive(&mut input);
            }
        }
        for _ in 0..random.below(4) {
            case.engine(&mut random);
        }
        let deadline = case.machine.deadline();
        if random.once_in(30)
            && let Some(deadline) = deadline.filter(|_| case.close.is_none())
        {
            case.now.monotonic = deadline.after(Duration::from_millis(1));
            case.machine.expire(case.now, &mut case.out);
            case.collect();
        }
        output = client.next_frame(&mut random);
    }
    case.check_memory();
    check(&case.output, max_frame_size, tally);
    tally.endings.count(case.close.as_ref());
}

/// Checks that the output consists of whole frames within the client's limit, in a valid order.
fn check(output: &[u8], max_frame_size: Option<u32>, tally: &mut Tally) {
    let mut rest = output;
    while let Some(length) = rest.first_chunk::<4>() {
        let length = match length {
            b"AMQP" => 8,
            length => u32::from_be_bytes(*length),
        };
        assert!(length <= max_frame_size.unwrap_or(u32::MAX), "{length}");
        rest = &rest[length as usize..];
    }
    let (mut channels, mut links) = (BTreeSet::new(), BTreeSet::new());
    let mut is_closed = false;
    for output in Sent::all(output) {
        assert!(!is_closed, "{output} follows a close");
        let name = output.to_string();
        let name = name.split(' ').next().unwrap_or_default().to_owned();
        let channel = output.get("channel").unwrap_or_default().to_owned();
        let handle = output
            .get("handle")
            .map(|handle| (channel.clone(), handle.to_owned()));
        let is_right = match &*name {
            "close" => {
                is_closed = true;
                true
            }
            "begin" => channels.insert(channel),
            "end" => {
                links.retain(|(of, _)| *of != channel);
                channels.remove(&channel)
            }
            "attach" => channels.contains(&channel) && handle.is_some_and(|it| links.insert(it)),
            "detach" => handle.is_some_and(|handle| links.remove(&handle)),
            "transfer" | "flow" => handle.is_none_or(|handle| links.contains(&handle)),
            "disposition" => channels.contains(&channel),
            _ => true,
        };
        assert!(is_right, "out of place: {output}");
        *tally.output.entry(name).or_default() += 1;
    }
}

#[test]
fn mutated_and_misordered_frames_cause_no_panic_leak_or_invalid_output() {
    let mut tally = Tally::default();
    if !for_each_seed("HIND_AMQP_SEED", std::env::var, 5_000, |seed| {
        run(seed, &mut tally)
    }) {
        return;
    }
    assert!(tally.endings.refused > 500 && tally.endings.left > 100 && tally.endings.open > 1_000);
    for name in ["transfer", "disposition", "flow", "detach", "end", "close"] {
        assert!(tally.output[name] > 1_000, "{tally:?}");
    }
}
