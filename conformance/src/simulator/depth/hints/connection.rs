// SPDX-License-Identifier: Apache-2.0
//! Both ends of a connection: the client's codec, and the broker's protocol machine with an engine that permits everything.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::BytesMut;
use hind_model::command::{Command, SessionCommand};
use hind_model::event::Event;
use hind_model::protocol::{self, Outbound};
use hind_model::time::Now;
use hind_model::topology::Topology;

use super::amqp::Amqp;
use super::core::Core;
use super::openwire::OpenWire;
use super::{Codec, Hint, Protocol, malformed};
use crate::simulator::hosts::acceptors::{credentials, identity};

/// A connection between a client and a broker.
#[derive(Debug)]
pub(super) struct Connection {
    codec: Box<dyn Codec>,
    machine: Box<dyn protocol::Connection>,
    /// What the client has sent and the machine has not read.
    unread: BytesMut,
}

impl Connection {
    /// A connection whose client has sent its first bytes. The broker's first event is to be its topology.
    pub fn new(protocol: Protocol, topology: &Topology, now: Now) -> Self {
        let node = Arc::clone(&topology.node_id);
        let (mut codec, machine): (Box<dyn Codec>, Box<dyn protocol::Connection>) = match protocol {
            Protocol::Core => {
                let machine = hind_core::Connection::new(Arc::default(), node, now);
                (Box::new(Core), Box::new(machine))
            }
            Protocol::Amqp => {
                let machine = hind_amqp::Connection::new(Arc::default(), node, 0);
                (Box::new(Amqp), Box::new(machine))
            }
            Protocol::OpenWire => {
                let options = hind_openwire::Options {
                    update_cluster_clients: true,
                    ..hind_openwire::Options::default()
                };
                let machine = hind_openwire::Connection::new(Arc::new(options));
                (Box::<OpenWire>::default(), Box::new(machine))
            }
        };
        let mut unread = BytesMut::new();
        codec.open(&mut unread);
        Self {
            codec,
            machine,
            unread,
        }
    }

    /// Passes an event to the machine, and lets both ends talk until they have nothing left to send.
    pub fn handle(&mut self, now: Now, event: Event) -> Result<Vec<Hint>, String> {
        let (mut events, mut hints) = (VecDeque::from([event]), Vec::new());
        let mut has_replied = false;
        while has_replied || !events.is_empty() {
            let mut out = Outbound::default();
            if let Some(event) = events.pop_front() {
                self.machine.event(now, event, &mut out);
            }
            if out.close.is_none() && !self.unread.is_empty() {
                let received = self.machine.receive(now, &mut self.unread, &mut out);
                received.map_err(malformed)?;
            }
            let mut bytes = BytesMut::new();
            while let Some(segment) = out.bytes.pop() {
                bytes.extend_from_slice(&segment);
            }
            let before = self.unread.len();
            hints.extend(self.codec.read(&mut bytes, &mut self.unread)?);
            has_replied = self.unread.len() > before;
            if out.close.is_some() {
                hints.push(Hint::Closed(None));
                break;
            }
            events.extend(
                out.login
                    .map(|it| Event::LoggedIn(it.ticket, identity(&credentials("client")))),
            );
            events.extend(out.commands.iter().filter_map(confirmation));
        }
        Ok(hints)
    }
}

/// The engine's reply to a command of the handshake, which registers the client's id.
fn confirmation(command: &Command) -> Option<Event> {
    match command {
        Command::Session(_, SessionCommand::Metadata(metadata)) => metadata.ticket.map(Event::Done),
        _ => None,
    }
}
