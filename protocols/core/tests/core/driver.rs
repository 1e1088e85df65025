// SPDX-License-Identifier: Apache-2.0
//! The test driver: a scripted client and a scripted engine on the two sides of the state machine.

use std::borrow::Borrow;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::consumer::{ConsumerCredits, CreateConsumer};
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::{Form, Frame, Packet, Since, Version};
use hind_core::{Connection, Options};
use hind_model::command::{Command, ConsumerCommand, SessionCommand, Settle};
use hind_model::event::{Delivery, Event, Refusal};
use hind_model::id::{ConsumerId, DeliveryId, MessageId, Ticket};
use hind_model::message::{Kind, Message};
use hind_model::protocol::{Close, Connection as _, Outbound, PeerViolation, Reattachment};
use hind_model::security::user::{Credentials, Identity};
use hind_model::time::{Instant, Now};

/// The channel of the session that most tests have.
pub const SESSION: i64 = 10;
/// By what the engine knows its first consumer.
pub const CONSUMER: ConsumerId = ConsumerId(10 << 32);

/// How a session is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// AUTO_ACKNOWLEDGE.
    Auto,
    /// CLIENT_ACKNOWLEDGE.
    Client,
    /// SESSION_TRANSACTED.
    Transacted,
    /// ActiveMQJMSConstants.PRE_ACKNOWLEDGE.
    PreAcknowledge,
    /// Of an XAConnection.
    Xa,
}

/// One conversation. What the machine says and asks is collected until the test looks at it.
#[derive(Debug)]
pub struct Driver {
    pub machine: Connection,
    pub version: Version,
    pub now: Now,
    pub violation: Option<PeerViolation>,
    pub close: Option<Close>,
    input: BytesMut,
    bytes: BytesMut,
    commands: Vec<Command>,
    names: Vec<Reattachment>,
    login: Option<Credentials>,
    deliveries: u64,
}

impl Driver {
    /// A client that has only connected.
    pub fn new() -> Self {
        Self::with(Options::default())
    }

    pub fn with(options: Options) -> Self {
        let now = Now {
            monotonic: Instant::from_nanos(0),
            wall: 1_700_000_000_000,
        };
        Self {
            machine: Connection::new(Arc::new(options), "node-1".into(), now),
            version: Version::NEWEST,
            now,
            violation: None,
            close: None,
            input: BytesMut::new(),
            bytes: BytesMut::new(),
            commands: Vec::new(),
            names: Vec::new(),
            login: None,
            deliveries: 0,
        }
    }

    /// A client with one session; nothing of how it came to be is left to be looked at.
    pub fn session(mode: Mode) -> Self {
        let mut driver = Self::new();
        driver.sends(b"ARTEMIS");
        driver.creates_session(mode, -1);
        driver
    }

    pub fn creates_session(&mut self, mode: Mode, confirmation_window: i32) {
        let mut create = create_session(mode);
        create.confirmation_window = confirmation_window;
        create.version = self.version.number();
        self.says(1, Packet::CreateSession(Box::new(create)));
        self.let_in();
        assert!(matches!(
            &self.said()[..],
            [(1, Packet::CreateSessionResponse(_))]
        ));
        assert!(matches!(
            &self.asked()[..],
            [
                Command::Session(_, SessionCommand::Open { .. }),
                Command::Session(_, SessionCommand::Stop(None))
            ]
        ));
    }

    /// A session with the consumer [`CONSUMER`], whose queue has been found.
    pub fn consuming(mode: Mode, credits: i32) -> Self {
        let mut driver = Self::session(mode);
        driver.says(SESSION, create_consumer(0, false));
        driver.answers_open();
        driver.credits(credits);
        driver.asked();
        driver
    }

    /// The engine lets the last consumer begin.
    pub fn answers_open(&mut self) {
        let ticket = self.asked().into_iter().find_map(|command| match command {
            Command::Consumer(_, ConsumerCommand::Open(open)) => Some(open.ticket),
            _ => None,
        });
        self.tell(Event::Done(ticket.expect("a consumer was opened")));
    }

    pub fn credits(&mut self, credits: i32) {
        let consumer_id = 0;
        let credits = ConsumerCredits {
            consumer_id,
            credits,
        };
        self.says(SESSION, Packet::ConsumerCredits(credits));
    }

    /// The client says a packet on a channel.
    pub fn says(&mut self, channel: i64, packet: impl Borrow<Packet>) {
        let mut bytes = BytesMut::new();
        packet.borrow().encode(channel, self.version, &mut bytes);
        self.sends(&bytes);
    }

    /// The client sends bytes.
    pub fn sends(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        self.receive();
    }

    fn receive(&mut self) {
        let mut out = Outbound::default();
        let end = self.machine.receive(self.now, &mut self.input, &mut out);
        self.violation = self.violation.take().or(end.err());
        self.collect(out);
    }

    pub fn login(&mut self) -> Credentials {
        self.login.take().expect("the machine asked for a login")
    }

    pub fn is_logging_in(&self) -> bool {
        self.login.is_some()
    }

    /// Whether the host is to look for another machine.
    pub fn is_searching(&self) -> bool {
        matches!(self.names.last(), Some(Reattachment::Wanted(_)))
    }

    /// Looks no further at what was said than that it is in whole frames.
    pub fn said_in_frames(&mut self) {
        while let Some(frame) = Frame::take(&mut self.bytes, usize::MAX).expect("frames") {
            assert!(frame.kind().is_ok());
        }
        assert!(self.bytes.is_empty(), "whole frames only");
    }

    pub fn let_in(&mut self) {
        let user = self.login().user.unwrap_or_default();
        let identity = Identity {
            user: user.into(),
            roles: Arc::new(BTreeSet::new()),
            is_member: false,
            seat: None,
        };
        self.tell(Event::LoggedIn(Ticket(0), identity));
    }

    /// The engine says something; then the host offers what was left unread.
    pub fn tell(&mut self, event: Event) {
        let mut out = Outbound::default();
        self.machine.event(self.now, event, &mut out);
        self.collect(out);
        if !self.input.is_empty() && !self.machine.paused() {
            self.receive();
        }
    }

    pub fn done(&mut self, ticket: Option<Ticket>) {
        self.tell(Event::Done(ticket.expect("the command had a ticket")));
    }

    pub fn refuse(&mut self, ticket: Option<Ticket>, refusal: Refusal) {
        self.tell(Event::Refused(ticket, refusal));
    }

    /// The engine delivers a message to [`CONSUMER`]; its id is also that of the delivery.
    pub fn deliver(&mut self, message: Message) -> i64 {
        self.deliver_again(message, 0)
    }

    pub fn deliver_again(&mut self, mut message: Message, attempts: u32) -> i64 {
        self.deliveries += 1;
        message.id = MessageId(100 + self.deliveries);
        self.tell(Event::Deliver(Delivery {
            consumer: CONSUMER,
            delivery: DeliveryId(self.deliveries),
            packet: None,
            message: Arc::new(message),
            attempts,
        }));
        100 + self.deliveries as i64
    }

    /// Time passes; the host does what it has to when a deadline passes.
    pub fn passes(&mut self, time: Duration) {
        self.now.monotonic = self.now.monotonic.after(time);
        let due = self
            .machine
            .deadline()
            .is_some_and(|it| it <= self.now.monotonic);
        if due {
            let mut out = Outbound::default();
            self.machine.expire(self.now, &mut out);
            self.collect(out);
        }
    }

    /// The socket breaks: whether the machine waits for another.
    pub fn breaks(&mut self) -> bool {
        let mut out = Outbound::default();
        let kept = self.machine.disconnected(self.now, &mut out);
        self.collect(out);
        self.bytes.clear();
        self.input.clear();
        kept
    }

    /// Another socket is there, on which the handshake has been read.
    pub fn comes_back(&mut self) {
        let mut out = Outbound::default();
        self.machine.reconnected(self.now, &mut out);
        self.collect(out);
    }

    /// The host has looked for the machine that this one wants its client to be given.
    pub fn is_told_that_nobody_has_it(&mut self) {
        assert!(matches!(self.names.pop(), Some(Reattachment::Wanted(_))));
        let mut out = Outbound::default();
        self.machine.unknown(self.now, &mut out);
        self.collect(out);
        self.receive();
    }

    fn collect(&mut self, mut out: Outbound) {
        while let Some(segment) = out.bytes.pop() {
            self.bytes.extend_from_slice(&segment);
        }
        self.commands.append(&mut out.commands);
        self.names.append(&mut out.succession);
        if let Some(login) = out.login {
            assert_eq!(login.ticket, Ticket(0));
            self.login = Some(login.credentials);
        }
        self.close = self.close.take().or(out.close);
    }

    /// What the machine has said since the last look: channels and packets.
    pub fn said(&mut self) -> Vec<(i64, Packet)> {
        let mut said = Vec::new();
        while let Some(frame) = Frame::take(&mut self.bytes, usize::MAX).expect("frames") {
            let packet = Packet::decode(&frame, self.version).expect("a packet");
            said.push((frame.channel, packet));
        }
        assert!(self.bytes.is_empty(), "whole frames only");
        said
    }

    /// The one packet that was said on the session's channel.
    pub fn answer(&mut self) -> Packet {
        let said = self.said();
        match <[_; 1]>::try_from(said) {
            Ok([(SESSION, packet)]) => packet,
            other => panic!("expected one answer: {other:?}"),
        }
    }

    /// What the machine has asked of the engine since the last look.
    pub fn asked(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.commands)
    }

    /// The one settlement that was asked for.
    pub fn settled(&mut self) -> Settle {
        match &self.asked()[..] {
            [Command::Consumer(CONSUMER, ConsumerCommand::Settle(settle))] => *settle,
            other => panic!("expected one settlement: {other:?}"),
        }
    }
}

pub fn create_session(mode: Mode) -> CreateSession {
    CreateSession {
        name: "8f1f7b4e-0000-11f0-9d5e-0242ac110002".to_owned(),
        channel: SESSION,
        version: Version::NEWEST.number(),
        username: Some("guest".to_owned()),
        password: Some("secret".to_owned()),
        large_message_size_min: 102_400,
        xa: mode == Mode::Xa,
        auto_commit_sends: matches!(mode, Mode::Auto | Mode::Client | Mode::PreAcknowledge),
        auto_commit_acks: mode == Mode::Auto,
        confirmation_window: -1,
        pre_acknowledge: mode == Mode::PreAcknowledge,
        default_address: None,
        client_id: Form(None),
    }
}

pub fn create_consumer(id: i64, browse_only: bool) -> Packet {
    Packet::CreateConsumer(CreateConsumer {
        id,
        queue: "q".into(),
        filter: None,
        browse_only,
        requires_response: true,
        priority: Since(Some(0)),
    })
}

pub fn text(text: &str) -> Message {
    let body = Bytes::copy_from_slice(text.as_bytes());
    Message::new("q".into(), Kind::Text, body)
}
