// SPDX-License-Identifier: Apache-2.0
//! The Core side of the test driver: what a client sends and receives, and common starting states.

use std::borrow::Borrow;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_core::codec::packet::connection::NullResponse;
use hind_core::codec::packet::consumer::{ConsumerCredits, CreateConsumer};
use hind_core::codec::packet::session::CreateSession;
use hind_core::codec::{Form, Frame, Packet, Since, Version};
use hind_core::{Connection, Options};
use hind_model::command::{Command, ConsumerCommand, SessionCommand, Settle};
use hind_model::event::Event;
use hind_model::id::{ConsumerId, MessageId, Ticket};
use hind_model::message::{Kind, Message};
use hind_test_driver::START;

/// The channel of the session that most tests have.
pub const SESSION: i64 = 10;
/// The engine's id of that session's first consumer.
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
    /// A session of an XAConnection.
    Xa,
}

/// The shared driver around a Core connection.
#[derive(Debug)]
pub struct Driver {
    shared: hind_test_driver::Driver<Connection>,
    /// The client's version, which selects the layout of packets.
    pub version: Version,
}

impl Deref for Driver {
    type Target = hind_test_driver::Driver<Connection>;

    fn deref(&self) -> &Self::Target {
        &self.shared
    }
}

impl DerefMut for Driver {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.shared
    }
}

impl Driver {
    /// A client that has only connected.
    pub fn new() -> Self {
        Self::with(Options::default())
    }

    pub fn with(options: Options) -> Self {
        let machine = Connection::new(Arc::new(options), "node-1".into(), START);
        Self {
            shared: hind_test_driver::Driver::new(machine),
            version: Version::NEWEST,
        }
    }

    /// A client with one session. The output and commands of its creation are discarded.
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
        self.sends_packet(1, Packet::CreateSession(Box::new(create)));
        self.logs_in();
        assert!(matches!(
            &self.output()[..],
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
        driver.sends_packet(SESSION, create_consumer(0, false));
        driver.answers_open();
        driver.credits(credits);
        driver.asked();
        driver
    }

    /// The engine accepts the last consumer.
    pub fn answers_open(&mut self) {
        let ticket = self.asked().into_iter().find_map(|command| match command {
            Command::Consumer(_, ConsumerCommand::Open(open)) => Some(open.ticket),
            _ => None,
        });
        self.notify(Event::Done(ticket.expect("a consumer was opened")));
    }

    pub fn credits(&mut self, credits: i32) {
        let consumer_id = 0;
        let credits = ConsumerCredits {
            consumer_id,
            credits,
        };
        self.sends_packet(SESSION, Packet::ConsumerCredits(credits));
    }

    /// The client sends a packet on a channel.
    pub fn sends_packet(&mut self, channel: i64, packet: impl Borrow<Packet>) {
        let mut bytes = BytesMut::new();
        packet.borrow().encode(channel, self.version, &mut bytes);
        self.sends(&bytes);
    }

    /// The client sends bytes.
    pub fn sends(&mut self, bytes: &[u8]) {
        self.writes(bytes);
    }

    pub fn is_logging_in(&self) -> bool {
        self.pending_login().is_some()
    }

    /// Discards the output, after checking that it consists of whole frames.
    pub fn discard_frames(&mut self) {
        let mut bytes = self.output_bytes();
        while let Some(frame) = Frame::take(&mut bytes, usize::MAX).expect("frames") {
            assert!(frame.kind().is_ok());
        }
        assert!(bytes.is_empty(), "whole frames only");
    }

    pub fn logs_in(&mut self) {
        assert_eq!(self.pending_login().map(|it| it.ticket), Some(Ticket(0)));
        self.accept_login();
    }

    /// The engine delivers a message to [`CONSUMER`]; its id is also that of the delivery.
    pub fn deliver(&mut self, message: Message) -> i64 {
        self.deliver_again(message, 0)
    }

    pub fn deliver_again(&mut self, mut message: Message, attempts: u32) -> i64 {
        let id = 100 + self.next_delivery().0;
        message.id = MessageId(id);
        self.shared.deliver_again(CONSUMER, message, attempts);
        id as i64
    }

    /// The packets that the connection has sent since the last call, with their channels.
    pub fn output(&mut self) -> Vec<(i64, Packet)> {
        let mut output = Vec::new();
        let mut bytes = self.output_bytes();
        while let Some(frame) = Frame::take(&mut bytes, usize::MAX).expect("frames") {
            let packet = Packet::decode(&frame, self.version).expect("a packet");
            output.push((frame.channel, packet));
        }
        assert!(bytes.is_empty(), "whole frames only");
        output
    }

    /// The only packet of the output, which must be on the session's channel.
    pub fn answer(&mut self) -> Packet {
        let output = self.output();
        match <[_; 1]>::try_from(output) {
            Ok([(SESSION, packet)]) => packet,
            other => panic!("expected one answer: {other:?}"),
        }
    }

    /// Checks that the client gets its response only when the engine has answered a barrier. Returns the commands before that.
    pub fn before_barrier(&mut self, correlation: Option<i64>) -> Vec<Command> {
        let mut asked = self.asked();
        let Some(Command::Session(_, SessionCommand::Barrier(ticket))) = asked.pop() else {
            panic!("expected a barrier after {asked:?}");
        };
        assert_eq!(self.output(), []);
        self.done(Some(ticket));
        let done = Packet::NullResponse(NullResponse::to(correlation));
        assert_eq!(self.answer(), done);
        asked
    }

    /// The only command, which must be a settlement.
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
