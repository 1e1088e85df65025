// SPDX-License-Identifier: Apache-2.0
//! A small client of each protocol, behind one interface. It does only what an ordinary application does; the runs in
//! depth cover the rest of each protocol.

mod amqp;
mod core;
mod mqtt;
mod openwire;
mod stomp;

use std::fmt::Debug;

use bytes::BytesMut;

use super::message::{Headers, Message, Received, properties};
use crate::simulator::hosts::acceptors::Protocol;

/// How a connection groups its sends or acknowledgements.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unit {
    Single,
    Transaction,
    Xa,
}

/// What a connection is for.
#[derive(Clone, Debug)]
pub enum Purpose {
    Produce,
    /// From a queue, an FQQN or a stream; with MQTT, from a topic.
    Consume {
        name: String,
        selector: Option<String>,
        is_topic: bool,
        window: u16,
        /// An MQTT client subscribes even if its session is present.
        renews: bool,
    },
    /// It commits all prepared XA branches.
    Recover,
    /// It replaces an MQTT session by one without subscriptions.
    Unsubscribe,
}

#[derive(Clone, Debug)]
pub struct Login {
    pub user: &'static str,
    pub client_id: String,
    pub unit: Unit,
    pub purpose: Purpose,
}

/// What a broker has sent. A request has the uid of its message, of its transaction's first message, or the tag of its delivery.
#[derive(Debug)]
pub enum Reply {
    /// The connection serves its purpose from now on, or has done so.
    Ready,
    Done(u64),
    Refused(u64, String),
    /// An XA branch is prepared, and its commit was sent.
    Prepared,
    /// A tag and a message.
    Delivery(u64, Received),
    /// The connection is of no more use.
    Failed(String),
}

/// The client's end of a connection. Each method appends to `out` what it sends.
pub trait Wire: Debug {
    /// Sends messages as the login's [`Unit`] says. Without `commits`, a transaction is rolled back.
    fn send(&mut self, messages: &[Message], commits: bool, out: &mut BytesMut);

    fn acknowledge(&mut self, tag: u64, out: &mut BytesMut);

    /// Acknowledges a delivery and sends its result, in one transaction.
    fn process(&mut self, _: u64, _: &Message, _: &mut BytesMut) {
        unreachable!("workers use Core or STOMP")
    }

    /// Consumes the whole frames of `input`. Fails if one is malformed.
    fn read(&mut self, input: &mut BytesMut, out: &mut BytesMut) -> Result<Vec<Reply>, String>;
}

/// Begins a connection.
pub fn open(protocol: Protocol, login: Login, out: &mut BytesMut) -> Box<dyn Wire> {
    match protocol {
        Protocol::Amqp => Box::new(amqp::Amqp::open(&login, out)),
        Protocol::Core => Box::new(core::Core::open(login, out)),
        Protocol::Mqtt => Box::new(mqtt::Mqtt::open(login, out)),
        Protocol::OpenWire => Box::new(openwire::OpenWire::open(login, out)),
        Protocol::Stomp => Box::new(stomp::Stomp::open(login, out)),
    }
}

fn text(of: impl Debug) -> String {
    format!("{of:?}")
}
