// SPDX-License-Identifier: Apache-2.0
//! The commands of a client that wait for replies from the engine.

use std::collections::BTreeMap;

use hind_model::event::{Answer, Refusal};
use hind_model::id::{ConsumerId, DeliveryId, SessionId, Ticket, TransactionId, Xid};

use crate::codec::{Destination, Header, ProducerAck};
use crate::source::Source;
use crate::ticket::LOGIN;

/// What a request was for, and what its completion needs to know.
#[derive(Debug)]
pub(crate) enum Purpose {
    /// Only the response.
    Respond,
    /// A deletion, which succeeds if the destination is missing.
    Delete,
    /// The creation of a temporary destination.
    CreateTemporary(Destination),
    /// The claim of the client id, which completes a `ConnectionInfo`.
    Connect,
    /// A `ProducerInfo`, with the session's number and the producer's.
    Producer(i64, i64),
    /// A send of a producer with a window.
    Window {
        ack: ProducerAck,
        /// The send is part of a transaction, whose commit reports a refusal.
        is_left_to_commit: bool,
    },
    /// Producer credit for the first deferred send of a lane.
    Credit(Lane),
    /// The queries for the durable subscriptions that a new consumer reads.
    Subscriptions(ConsumerId, Vec<Source>),
    /// A `ConsumerInfo`.
    Consumer(ConsumerId),
    /// The end of the available messages, for the pull with this number.
    Pull(ConsumerId, u64),
    /// The end of the available messages, for a browser that had received this much credit.
    Browse(ConsumerId, i64),
    /// An acknowledgement in a transaction.
    TransactedAck(Box<TransactedAck>),
    /// The commit of a local transaction.
    Commit,
    /// The end of this connection's work on an XA branch.
    End(Xid),
    /// The commit of a prepared branch, which may have been carried out on a former connection.
    RepeatedCommit,
    /// The rollback of a branch, likewise.
    RepeatedRollback,
    /// Any other XA operation.
    Xa,
}

/// A sequence of commands that must keep their order. Different lanes do not wait for each other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Lane {
    /// A session's sends outside transactions, and its close.
    Session(SessionId),
    /// A transaction's sends, and its end.
    Transaction(TransactionId),
}

/// An acknowledgement that the engine has been asked to add to a transaction.
#[derive(Debug)]
pub(crate) struct TransactedAck {
    pub transaction: TransactionId,
    pub deliveries: Vec<(ConsumerId, DeliveryId)>,
}

/// A client's command, for which the engine has received one or more commands with the same ticket.
#[derive(Debug)]
pub(crate) struct Request {
    pub header: Header,
    pub purpose: Purpose,
    /// The first refusal among the replies.
    pub refusal: Option<Refusal>,
    /// The replies that carried data, in order.
    pub answers: Vec<Answer>,
    replies_left: usize,
}

/// The pending requests of a connection, and the counter from which all its tickets and engine ids come.
///
/// Numbers are never reused, so a late event cannot be taken for that of a later session or consumer.
#[derive(Debug)]
pub(crate) struct Requests {
    pending: BTreeMap<Ticket, Request>,
    last_number: u64,
}

impl Default for Requests {
    fn default() -> Self {
        Self {
            pending: BTreeMap::new(),
            last_number: LOGIN.0,
        }
    }
}

impl Requests {
    /// With this many pending requests, reading pauses.
    const MAX: usize = 16_384;

    /// Reserves `count` consecutive numbers, and returns the first.
    pub fn numbers(&mut self, count: usize) -> u64 {
        let first = self.last_number + 1;
        self.last_number += count as u64;
        first
    }

    /// Registers a request that is complete after `replies` replies with the returned ticket.
    pub fn expect(&mut self, header: Header, purpose: Purpose, replies: usize) -> Ticket {
        debug_assert!(replies > 0);
        let ticket = Ticket(self.numbers(1));
        let request = Request {
            header,
            purpose,
            refusal: None,
            answers: Vec::new(),
            replies_left: replies,
        };
        self.pending.insert(ticket, request);
        ticket
    }

    /// Records a reply. Returns the request if that was its last one.
    pub fn reply(
        &mut self,
        ticket: Ticket,
        reply: Result<Option<Answer>, Refusal>,
    ) -> Option<Request> {
        let request = self.pending.get_mut(&ticket)?;
        match reply {
            Ok(answer) => request.answers.extend(answer),
            Err(refusal) => request.refusal = request.refusal.take().or(Some(refusal)),
        }
        request.replies_left -= 1;
        match request.replies_left {
            0 => self.pending.remove(&ticket),
            _ => None,
        }
    }

    /// Whether the client waits for the response to the request with this ticket.
    pub fn is_awaited(&self, ticket: Ticket) -> bool {
        let request = self.pending.get(&ticket);
        request.is_some_and(|request| request.header.response_required)
    }

    /// Whether the connection has ever been logged in: nothing takes a number before that.
    pub fn has_been_used(&self) -> bool {
        self.last_number > LOGIN.0
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    pub fn is_full(&self) -> bool {
        self.pending.len() >= Self::MAX
    }
}
