// SPDX-License-Identifier: Apache-2.0
//! A finished span: one step of one message through this broker.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use crate::id::MessageId;
use crate::time::Instant;

/// One step of a message, for the host to export.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Span {
    pub trace: u128,
    pub id: u64,
    /// The span that the message's context names; 0 for the root of a trace that this broker has started.
    pub parent: u64,
    /// The message's `tracestate`.
    pub state: Option<Arc<str>>,
    pub step: Step,
    pub end: Instant,
    pub duration: Duration,
    pub address: Arc<str>,
    pub queue: Option<Arc<str>>,
    /// 0 for a message that has not been routed.
    pub message: MessageId,
    /// The sender's id for the message.
    pub user_id: Option<Arc<str>>,
}

/// What happened to the message.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// A producer has sent it.
    Accept {
        from: Peer,
        body_size: u64,
        /// The number of queues that got it; `None` in a transaction, which routes it at its commit.
        queues: Option<u64>,
        /// The error that the producer got.
        refusal: Option<Box<str>>,
    },
    /// From routing until it is durable.
    Store {
        is_paged: bool,
    },
    /// From its arrival on a queue, or its return there, until its delivery.
    Wait,
    /// A consumer gets it.
    Deliver {
        to: Peer,
        attempt: u32,
    },
    /// From its delivery until the consumer's outcome.
    Settle(Settlement),
    /// It leaves its queue for the dead-letter address, or is dropped for want of one.
    DeadLetter {
        reason: &'static str,
    },
    Expire,
    /// An operator or a purge has removed it, or a newer message has replaced it.
    Remove {
        is_replaced: bool,
    },
}

/// A consumer's outcome.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Settlement {
    Accepted,
    Released,
    Failed,
}

/// The connection of a producer or consumer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Peer {
    /// As Artemis names it, such as `CORE`.
    pub protocol: &'static str,
    pub address: Option<SocketAddr>,
}
