// SPDX-License-Identifier: Apache-2.0
//! The Core side of the test driver: what a client sends and receives, and common starting states.

use std::borrow::Borrow;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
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
        self.writes(bytes);
    }

    pub fn is_logging_in(&self) -> bool {
        self.pending_login().is_some()
    }

    /// Looks no further at what was said than that it is in whole frames.
    pub fn said_in_frames(&mut self) {
        let mut bytes = self.output_bytes();
        while let Some(frame) = Frame::take(&mut bytes, usize::MAX).expect("frames") {
            assert!(frame.kind().is_ok());
        }
        assert!(bytes.is_empty(), "whole frames only");
    }

    pub fn let_in(&mut self) {
        assert_eq!(self.pending_login().map(|it| it.ticket), Some(Ticket(0)));
        self.accept_login();
    }

    /// The engine says something; then the host offers what was left unread.
    pub fn tell(&mut self, event: Event) {
        self.notify(event);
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

    /// The host has looked for the machine that this one wants its client to be given.
    pub fn is_told_that_nobody_has_it(&mut self) {
        self.search_fails();
    }

    /// What the machine has said since the last look: channels and packets.
    pub fn said(&mut self) -> Vec<(i64, Packet)> {
        let mut said = Vec::new();
        let mut bytes = self.output_bytes();
        while let Some(frame) = Frame::take(&mut bytes, usize::MAX).expect("frames") {
            let packet = Packet::decode(&frame, self.version).expect("a packet");
            said.push((frame.channel, packet));
        }
        assert!(bytes.is_empty(), "whole frames only");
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
