// SPDX-License-Identifier: Apache-2.0
//! The STOMP side of the test driver: what a client sends and receives, and common starting states.

use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use bytes::Bytes;
use hind_model::command::{Command, ConsumerCommand, Credit, Settle, TransactionCommand};
use hind_model::id::{ConnectionId, ConsumerId, MessageId};
use hind_model::message::{Kind, Message};
use hind_stomp::{Connection, Options};
pub use hind_test_driver::WALL;

/// The shared driver around a STOMP connection.
#[derive(Debug)]
pub struct Driver(hind_test_driver::Driver<Connection>);

impl Deref for Driver {
    type Target = hind_test_driver::Driver<Connection>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Driver {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl Driver {
    /// A connection just accepted.
    pub fn new() -> Self {
        Self::with(Options::default())
    }

    pub fn with(options: Options) -> Self {
        let machine = Connection::new(Arc::new(options), ConnectionId(0x2a));
        Self(hind_test_driver::Driver::new(machine))
    }

    /// A connected client of this version. The handshake's output and commands have been taken.
    pub fn connected(version: &str) -> Self {
        Self::new().connect(&format!("accept-version:{version}\nhost:h\n"))
    }

    /// Completes the handshake for a CONNECT with these headers.
    pub fn connect(mut self, headers: &str) -> Self {
        self.types(&format!("CONNECT\n{headers}\n^@"));
        self.accept_login();
        assert!(self.output().starts_with("CONNECTED\n"));
        self.asked();
        self
    }

    /// The client sends text in which `^@` stands for NUL, as in the specifications.
    pub fn types(&mut self, text: &str) {
        self.writes(text.replace("^@", "\0").as_bytes());
    }

    /// The engine delivers a message; its delivery id counts up over the whole conversation.
    pub fn deliver(&mut self, consumer: ConsumerId, message: Message) {
        self.deliver_again(consumer, message, 0);
    }

    /// Takes the text that the broker has sent since the last call, with NUL as `^@`.
    pub fn output(&mut self) -> String {
        String::from_utf8(self.output_octets())
            .expect("frames are text")
            .replace('\0', "^@")
    }

    pub fn output_octets(&mut self) -> Vec<u8> {
        self.output_bytes().to_vec()
    }

    /// What was settled; credit given along with it is left out.
    pub fn asked_settles(&mut self) -> Vec<(ConsumerId, Settle)> {
        self.asked()
            .into_iter()
            .filter_map(|command| match command {
                Command::Consumer(consumer, ConsumerCommand::Settle(settle)) => {
                    Some((consumer, settle))
                }
                Command::Consumer(_, ConsumerCommand::Credit(_)) => None,
                other => panic!("expected a settle: {other:?}"),
            })
            .collect()
    }

    /// Credit that was given; what was settled is left out.
    pub fn asked_credit(&mut self) -> Vec<Credit> {
        self.asked()
            .into_iter()
            .filter_map(|command| match command {
                Command::Consumer(_, ConsumerCommand::Credit(credit)) => Some(credit),
                _ => None,
            })
            .collect()
    }

    pub fn asked_transaction(&mut self) -> TransactionCommand {
        match self.asked_one() {
            Command::Transaction(_, command) => command,
            other => panic!("expected a transaction: {other:?}"),
        }
    }

    /// Subscribes, lets the engine open the consumer, and discards the output.
    pub fn subscribed(&mut self, headers: &str) -> ConsumerId {
        self.types(&format!("SUBSCRIBE\n{headers}\n^@"));
        let (consumer, open) = self.asked_open();
        self.done(Some(open.ticket));
        self.output();
        consumer
    }

    /// The ERROR frame that closed the connection because the client broke a clause.
    pub fn violated(&mut self) -> String {
        assert!(self.violation.is_some(), "no clause was broken");
        self.closed_with_error()
    }

    /// The ERROR frame that closed the connection.
    pub fn closed_with_error(&mut self) -> String {
        self.assert_closed_with_error();
        let output = self.output();
        let at = output
            .rfind("ERROR\n")
            .unwrap_or_else(|| panic!("no ERROR in {output:?}"));
        assert!(output.ends_with("^@\n"));
        output[at..].to_owned()
    }
}

/// A text message with an id, on address `q`.
pub fn text(id: u64, body: &str) -> Message {
    let mut message = Message::new(
        Arc::from("q"),
        Kind::Text,
        Bytes::copy_from_slice(body.as_bytes()),
    );
    message.id = MessageId(id);
    message.durable = false;
    message
}

/// The value of the first header with this name in the output.
pub fn header<'a>(output: &'a str, name: &str) -> Option<&'a str> {
    output
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'))
}

/// The `message` header of an ERROR frame.
pub fn summary(error: &str) -> &str {
    header(error, "message").expect("an ERROR has a message")
}
