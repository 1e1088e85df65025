// SPDX-License-Identifier: Apache-2.0
//! Simulated AMQP 1.0 clients, which run alone or share queues with the clients of other protocols.
//!
//! ```text
//! client ─ sessions ─ links ─┬─ producer: messages, in parts now and then, each with its outcome
//!                            ├─ consumer: credit, deliveries, the outcome of each
//!                            └─ coordinator: transactions that any session works in
//! ```
//!
//! Windows, credit and frames are small, so that all of them run out often, and the client checks that the broker
//! respects them. Frames are encoded and decoded by the broker's own codec, which is tested against recorded frames.

pub mod client;
mod disposition;
pub mod idle;
mod link;
pub(in crate::simulator) mod message;
mod receive;
mod send;
mod session;
pub(in crate::simulator) mod subscribe;
mod transaction;
pub mod workload;

pub use client::{Client, ClientOutput, Stage};

use std::fmt;

use hind_amqp::codec::{DeliveryState, Frame, Outcome, Performative, ProtocolHeader};

use super::check::Violation;

/// The number of AMQP clients.
pub const CLIENTS: usize = 5;

fn broken<T>(what: String) -> Result<T, Violation> {
    Err(Violation::new("amqp", what))
}

/// A summary of a client's frames, for the trace.
pub fn frames(bytes: &[u8]) -> impl fmt::Display + '_ {
    fmt::from_fn(move |f| {
        let mut rest = bytes;
        while rest.starts_with(b"AMQP") {
            rest = rest.get(ProtocolHeader::LENGTH..).unwrap_or_default();
            write!(f, "header ")?;
        }
        while let Ok(Some(frame)) = Frame::next(rest, usize::MAX) {
            rest = &rest[frame.length..];
            if rest.starts_with(b"AMQP") {
                rest = &rest[ProtocolHeader::LENGTH..];
            }
            match Performative::read(frame.body) {
                Ok((performative, payload)) => {
                    write!(f, "{performative:?} and {} bytes; ", payload.len())?
                }
                Err(_) => write!(f, "{} bytes; ", frame.body.len())?,
            }
        }
        Ok(())
    })
}

/// Whether these bytes from a broker hold the outcome of a message.
pub fn is_answer(bytes: &[u8]) -> bool {
    let mut rest = bytes;
    while let Ok(Some(frame)) = Frame::next(rest, usize::MAX) {
        rest = &rest[frame.length..];
        let is_one = match Performative::read(frame.body) {
            // Neither a declared transaction nor an unknown transaction id confirms anything.
            Ok((Performative::Disposition(performative), _)) => match performative.state {
                Some(DeliveryState::Outcome(Outcome::Declared(_))) => false,
                Some(DeliveryState::Outcome(Outcome::Rejected(Some(error)))) => {
                    error.condition.0 != "amqp:transaction:unknown-id"
                }
                _ => true,
            },
            _ => false,
        };
        if is_one {
            return true;
        }
    }
    false
}
