// SPDX-License-Identifier: Apache-2.0
//! Hosts one protocol machine with an engine that agrees to everything. Unlike the protocols' test driver, it keeps no output.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use hind_model::command::{
    ClientSessionCommand, Command, ConsumerCommand, DownloadCommand, SessionCommand, UploadCommand,
};
use hind_model::event::{Delivery, Event};
use hind_model::id::{ConsumerId, DeliveryId, LargeId, Ticket};
use hind_model::message::{Body, LargeBody, Message};
use hind_model::protocol::{Connection, Outbound};
use hind_model::security::user::Identity;
use hind_test_driver::START;

/// The bytes of a large body that the engine reads at once.
const WINDOW: usize = 128 << 10;

pub struct Host {
    machine: Box<dyn Connection>,
    input: BytesMut,
    out: Outbound,
    has_violated: bool,
    consumer: Option<ConsumerId>,
    /// The large body. It stands for a file, so it must not grow during a measurement.
    pub file: Vec<u8>,
    /// How much of the file the download has read.
    read: usize,
    /// The last message that the client has sent.
    pub message: Option<Arc<Message>>,
    /// The commands that the machine has issued.
    pub commands: usize,
    pub consumers: u64,
    /// The bytes that the client was sent.
    pub written: usize,
}

impl Host {
    pub fn new(machine: impl Connection + 'static) -> Self {
        Self {
            machine: Box::new(machine),
            input: BytesMut::new(),
            out: Outbound::default(),
            has_violated: false,
            consumer: None,
            file: Vec::new(),
            read: 0,
            message: None,
            commands: 0,
            consumers: 0,
            written: 0,
        }
    }

    pub fn is_closed(&self) -> bool {
        self.out.close.is_some() || self.has_violated
    }

    /// One read from the client's socket.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.input.extend_from_slice(bytes);
        while !self.is_closed() {
            let before = self.input.len();
            let result = self.machine.receive(START, &mut self.input, &mut self.out);
            self.has_violated |= result.is_err();
            if !self.serve() && self.input.len() == before {
                return;
            }
        }
    }

    /// Delivers a message to the client's consumer.
    pub fn deliver(&mut self, message: Arc<Message>) {
        let delivery = Delivery {
            consumer: self.consumer.expect("the client has a consumer"),
            delivery: DeliveryId(1),
            packet: None,
            message,
            attempts: 0,
        };
        self.notify(Event::Deliver(delivery));
        self.serve();
    }

    fn notify(&mut self, event: Event) {
        self.machine.event(START, event, &mut self.out);
        self.write();
    }

    fn write(&mut self) {
        while let Some(bytes) = self.out.bytes.pop() {
            self.written += bytes.len();
        }
    }

    /// Answers the machine's logins and commands. Returns whether there were any.
    fn serve(&mut self) -> bool {
        let mut has_served = false;
        self.write();
        while self.out.login.is_some() || !self.out.commands.is_empty() {
            has_served = true;
            if let Some(login) = self.out.login.take() {
                let identity = Identity {
                    user: "user".into(),
                    roles: Arc::new(BTreeSet::new()),
                    is_member: false,
                    seat: None,
                };
                self.notify(Event::LoggedIn(login.ticket, identity));
            }
            for command in std::mem::take(&mut self.out.commands) {
                self.commands += 1;
                if let Some(event) = self.execute(command) {
                    self.notify(event);
                }
            }
        }
        has_served
    }

    fn execute(&mut self, command: Command) -> Option<Event> {
        let ticket: Option<Ticket> = match command {
            Command::ClientSession(_, ClientSessionCommand::Attach(attach)) => {
                return Some(Event::Attached(attach.ticket, Box::default()));
            }
            Command::Upload(id, UploadCommand::Append(bytes)) => {
                self.file.extend_from_slice(&bytes);
                return Some(Event::Uploaded(id, bytes.len() as u64));
            }
            Command::Download(_, DownloadCommand::Open(_)) => {
                self.read = 0;
                None
            }
            Command::Download(id, DownloadCommand::Resume) => {
                return Some(Event::Window(id, Bytes::new()));
            }
            Command::Download(id, DownloadCommand::Next) => {
                let window = self.file[self.read..].chunks(WINDOW).next()?;
                self.read += window.len();
                return Some(Event::Window(id, Bytes::copy_from_slice(window)));
            }
            Command::Send(_, mut send) => {
                if send.upload.is_some() {
                    let (id, size) = (LargeId(1), self.file.len() as u64);
                    Arc::make_mut(&mut send.message).body = Body::Large(LargeBody { id, size });
                }
                self.message = Some(send.message);
                send.ticket
            }
            Command::Consumer(id, ConsumerCommand::Open(open) | ConsumerCommand::Reopen(open)) => {
                (self.consumer, self.consumers) = (Some(id), self.consumers + 1);
                Some(open.ticket)
            }
            Command::Session(_, SessionCommand::Metadata(metadata)) => metadata.ticket,
            Command::Upload(_, UploadCommand::End { ticket, .. })
            | Command::ClientSession(_, ClientSessionCommand::Unsubscribe(_, ticket))
            | Command::Session(_, SessionCommand::Room { ticket, .. })
            | Command::Resource(_, _, ticket) => Some(ticket),
            _ => None,
        };
        ticket.map(Event::Done)
    }
}
