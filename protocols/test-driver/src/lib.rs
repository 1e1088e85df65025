// SPDX-License-Identifier: Apache-2.0
//! The test driver of the protocol crates: a host for one [`Connection`], with a scripted client and a scripted engine.
//!
//! Each protocol's tests wrap [`Driver`] in a type that adds the encoding and decoding of that protocol's frames.
#![forbid(unsafe_code)]

mod fan_out;
pub mod fuzz;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::BytesMut;
use hind_model::command::{Command, ConsumerCommand, ConsumerOpen, Send};
use hind_model::event::{Delivery, Event, Refusal};
use hind_model::id::{ConsumerId, DeliveryId, Ticket};
use hind_model::message::Message;
use hind_model::protocol::{
    Close, Connection, Login, Outbound, PeerViolation, Reattachment, Scratch,
};
use hind_model::security::login::LoginExpiry;
use hind_model::security::user::Identity;
use hind_model::time::{Instant, Now};

pub use fan_out::assert_sharing_changes_no_byte;

/// The wall clock at the start of every test, in milliseconds since 1970.
pub const WALL: u64 = 1_700_000_000_000;

/// The time at the start of every test.
pub const START: Now = Now {
    monotonic: Instant::from_nanos(0),
    wall: WALL,
};

/// Hosts one protocol machine, and collects its output and commands until the test takes them.
///
/// Every call into the machine asserts that it produces no bytes and no commands once it has closed the connection.
#[derive(Debug)]
pub struct Driver<C> {
    /// The machine under test.
    pub machine: C,
    /// The time that the machine is given.
    pub now: Now,
    /// The first protocol violation that the machine reported.
    pub violation: Option<PeerViolation>,
    /// Why the machine closed the connection, if it has.
    pub close: Option<Close>,
    input: BytesMut,
    output: BytesMut,
    commands: Vec<Command>,
    reattachments: Vec<Reattachment>,
    login: Option<Login>,
    deliveries: u64,
    /// What a worker keeps between calls.
    scratch: Scratch,
}

/// The client's side.
impl<C: Connection> Driver<C> {
    /// A connection that has just been accepted.
    pub fn new(machine: C) -> Self {
        Self {
            machine,
            now: START,
            violation: None,
            close: None,
            input: BytesMut::new(),
            output: BytesMut::new(),
            commands: Vec::new(),
            reattachments: Vec::new(),
            login: None,
            deliveries: 0,
            scratch: Scratch::default(),
        }
    }

    /// The client writes bytes to its socket.
    pub fn writes(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        self.receive();
    }

    /// Takes the bytes that the machine has sent since the last call.
    pub fn output_bytes(&mut self) -> BytesMut {
        std::mem::take(&mut self.output)
    }

    /// The input that the machine has not consumed.
    pub fn unread(&self) -> &[u8] {
        &self.input
    }

    /// Whether the machine has not closed the connection.
    pub fn is_open(&self) -> bool {
        self.close.is_none()
    }

    /// Asserts that the machine has closed the connection with an error.
    #[track_caller]
    pub fn assert_closed_with_error(&self) {
        let close = &self.close;
        assert!(matches!(close, Some(Close::Refused(_))), "{close:?}");
    }
}

/// The engine's side.
impl<C: Connection> Driver<C> {
    /// Hands the machine an event, and then the input that it left unread.
    pub fn notify(&mut self, event: Event) {
        self.call(|machine, now, out| machine.event(now, event, out));
        if !self.input.is_empty() {
            self.receive();
        }
    }

    /// The engine confirms the command that carried `ticket`.
    #[track_caller]
    pub fn done(&mut self, ticket: Option<Ticket>) {
        self.notify(Event::Done(ticket.expect("the command had a ticket")));
    }

    /// The engine refuses the command that carried `ticket`.
    pub fn refuse(&mut self, ticket: Option<Ticket>, refusal: Refusal) {
        self.notify(Event::Refused(ticket, refusal));
    }

    /// The id of the next delivery. Ids count from 1 over all consumers.
    pub fn next_delivery(&self) -> DeliveryId {
        DeliveryId(self.deliveries + 1)
    }

    /// The engine delivers a message that has been delivered `attempts` times before.
    pub fn deliver_again(
        &mut self,
        consumer: ConsumerId,
        message: impl Into<Arc<Message>>,
        attempts: u32,
    ) {
        let delivery = self.next_delivery();
        self.deliveries += 1;
        self.notify(Event::Deliver(Delivery {
            consumer,
            delivery,
            packet: None,
            message: message.into(),
            attempts,
        }));
    }

    /// Takes the commands that the machine has issued since the last call.
    pub fn asked(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.commands)
    }

    /// Takes the only command.
    #[track_caller]
    pub fn asked_one(&mut self) -> Command {
        let mut commands = self.asked();
        assert_eq!(commands.len(), 1, "{commands:#?}");
        commands.remove(0)
    }

    /// Takes the only command, which must send a message.
    #[track_caller]
    pub fn asked_send(&mut self) -> Send {
        match self.asked_one() {
            Command::Send(_, send) => send,
            other => panic!("expected a send: {other:?}"),
        }
    }

    /// Takes the only command, which must open a consumer.
    #[track_caller]
    pub fn asked_open(&mut self) -> (ConsumerId, ConsumerOpen) {
        match self.asked_one() {
            Command::Consumer(consumer, ConsumerCommand::Open(open)) => (consumer, *open),
            other => panic!("expected a consumer: {other:?}"),
        }
    }
}

/// The host's side: logins, the clock and the socket.
impl<C: Connection> Driver<C> {
    /// The login that the machine has asked to be checked, unless the test has taken it.
    pub fn pending_login(&self) -> Option<&Login> {
        self.login.as_ref()
    }

    /// Takes the pending login.
    #[track_caller]
    pub fn login(&mut self) -> Login {
        self.login.take().expect("the machine asked for a login")
    }

    /// Accepts the pending login, as a user without roles.
    #[track_caller]
    pub fn accept_login(&mut self) {
        let login = self.login();
        let identity = Identity {
            user: login.credentials.user.unwrap_or_default().into(),
            roles: Arc::new(BTreeSet::new()),
            is_member: false,
            seat: None,
        };
        self.notify(Event::LoggedIn(login.ticket, identity));
    }

    /// Announces that the login which is accepted next expires after this time.
    pub fn limit_login(&mut self, lifetime: Duration) {
        let (at, user) = (self.now.monotonic.after(lifetime), "ann".into());
        self.machine
            .limit_login(Some(Box::new(LoginExpiry { at, user })));
    }

    /// Advances the clock, and calls [`Connection::expire`] if the machine's deadline has passed.
    pub fn passes(&mut self, time: Duration) {
        self.now.monotonic = self.now.monotonic.after(time);
        self.now.wall += time.as_millis() as u64;
        let deadline = self.machine.deadline();
        if deadline.is_some_and(|deadline| deadline <= self.now.monotonic) {
            self.call(C::expire);
        }
    }

    /// The socket breaks, and the bytes in transit are lost. Returns whether the machine waits for its client to reattach.
    pub fn breaks(&mut self) -> bool {
        let waits = self.call(C::disconnected);
        self.output.clear();
        self.input.clear();
        waits
    }

    /// The client is back on a new socket, whose handshake has been read.
    pub fn comes_back(&mut self) {
        self.call(C::reconnected);
    }

    /// Whether the machine has asked the host to hand its socket to another machine.
    pub fn is_searching(&self) -> bool {
        matches!(self.reattachments.last(), Some(Reattachment::Wanted(_)))
    }

    /// The host has found no machine with the name that the client wants to reattach to.
    #[track_caller]
    pub fn search_fails(&mut self) {
        assert!(self.is_searching(), "{:?}", self.reattachments);
        self.reattachments.pop();
        self.call(C::unknown);
        self.receive();
    }

    fn receive(&mut self) {
        let mut out = Outbound::default();
        let result = self.machine.receive(self.now, &mut self.input, &mut out);
        self.violation = self.violation.take().or(result.err());
        self.collect(out);
    }

    fn call<T>(&mut self, method: impl FnOnce(&mut C, Now, &mut Outbound) -> T) -> T {
        let mut out = Outbound {
            scratch: std::mem::take(&mut self.scratch),
            ..Outbound::default()
        };
        let result = method(&mut self.machine, self.now, &mut out);
        self.scratch = std::mem::take(&mut out.scratch);
        self.collect(out);
        result
    }

    fn collect(&mut self, mut out: Outbound) {
        let is_silent = out.bytes.is_empty() && out.commands.is_empty();
        assert!(
            self.is_open() || is_silent,
            "output after the close: {out:?}"
        );
        while let Some(segment) = out.bytes.pop() {
            self.output.extend_from_slice(&segment);
        }
        self.commands.append(&mut out.commands);
        self.reattachments.append(&mut out.succession);
        self.login = out.login.or(self.login.take());
        self.close = self.close.take().or(out.close);
    }
}
