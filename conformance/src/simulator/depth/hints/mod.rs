// SPDX-License-Identifier: Apache-2.0
//! Clients that only look for the active broker. They follow the hints of their protocol, as the real clients do.
//!
//! | protocol | learns addresses from | is redirected by |
//! |---|---|---|
//! | Core | topology packets, at any time | the target of DISCONNECT |
//! | AMQP | `failover-server-list`, when it connects | `amqp:connection:redirect` |
//! | OpenWire | `ConnectionControl`, at any time | the same, once it keeps coming back |
//!
//! They talk to the real protocol machines, which get the node's real topology. Their logins do not reach the engine, and
//! their bytes take no time, so they change nothing else in a run.

mod amqp;
mod client;
mod connection;
mod core;
mod openwire;

use std::fmt;
use std::sync::Arc;

use bytes::BytesMut;
use hind_model::topology::Member;

pub use client::{Broker, Client};

/// The protocol of a client.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Protocol {
    /// Artemis's client with `ha=true`.
    Core,
    /// Qpid JMS with `failover.amqpOpenServerListAction=ADD`.
    Amqp,
    /// ActiveMQ Classic's `failover:` client, at an acceptor with `updateClusterClients`.
    OpenWire,
}

impl Protocol {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Core, Self::Amqp, Self::OpenWire];
}

/// What a client reads from a broker.
#[derive(Debug)]
enum Hint {
    /// The handshake is complete.
    Accepted,
    /// The addresses of a node, unless the client has a later update.
    Node(Member),
    /// An address to add.
    Server(Arc<str>),
    /// Addresses that replace those announced before.
    Servers(Vec<Arc<str>>),
    /// The broker ends the connection, and may name the address to try next.
    Closed(Option<Arc<str>>),
}

/// The client's side of one protocol.
trait Codec: fmt::Debug {
    /// Appends what the client sends first.
    fn open(&mut self, output: &mut BytesMut);

    /// Takes all of the broker's bytes from `input`, and appends the client's replies to `output`.
    fn read(&mut self, input: &mut BytesMut, output: &mut BytesMut) -> Result<Vec<Hint>, String>;
}

fn malformed(why: impl fmt::Debug) -> String {
    format!("malformed bytes: {why:?}")
}
