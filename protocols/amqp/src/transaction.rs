// SPDX-License-Identifier: Apache-2.0
//! The open transactions of a connection, by the ids that the broker has assigned [AMQP 4.1].

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hind_model::command::{Command, TransactionCommand};
use hind_model::id::{SessionId, Ticket, TransactionId};

use crate::fault::{Fault, Scope, condition};

/// Open transactions. Any session of the connection may work in any of them.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    /// Each with the channels of the sessions that have unsettled deliveries in it.
    open: BTreeMap<TransactionId, BTreeSet<u16>>,
    /// The transactions whose discharge the engine has yet to answer, in the order of its replies.
    discharged: VecDeque<(TransactionId, BTreeSet<u16>)>,
    ended: Vec<Ended>,
    last: u64,
}

/// How a transaction has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum End {
    Committed,
    /// Rolled back by its controller. The sessions are notified before the engine, so that they can first withdraw the
    /// deliveries that stay with the client.
    RolledBack(Ticket),
    /// Its commit was refused, or its control link is gone.
    Aborted,
}

/// A transaction that has ended, and the sessions that must be notified.
#[derive(Debug)]
pub(crate) struct Ended {
    pub id: TransactionId,
    pub end: End,
    pub channels: BTreeSet<u16>,
}

impl Transactions {
    /// The most open transactions of one connection.
    const OPEN: usize = 1_000;

    /// Begins a transaction; `None` if too many are open.
    pub fn declare(&mut self, session: SessionId) -> Option<(TransactionId, Command)> {
        if self.open.len() >= Self::OPEN {
            return None;
        }
        self.last += 1;
        let id = TransactionId(self.last);
        self.open.insert(id, BTreeSet::new());
        // As in Artemis, the transaction timeout applies only to XA branches.
        let begin = TransactionCommand::BeginUntimed(session);
        Some((id, Command::Transaction(id, begin)))
    }

    /// The open transaction with this `txn-id`.
    pub fn named(&self, name: &[u8]) -> Option<TransactionId> {
        let id = TransactionId(u64::from_be_bytes(name.try_into().ok()?));
        self.is_open(id).then_some(id)
    }

    /// Whether the transaction is declared and not yet discharged.
    pub fn is_open(&self, id: TransactionId) -> bool {
        self.open.contains_key(&id)
    }

    /// Registers the session on `channel` to be notified when the transaction ends.
    pub fn enlist(&mut self, id: TransactionId, channel: u16) {
        if let Some(channels) = self.open.get_mut(&id) {
            channels.insert(channel);
        }
    }

    /// Discharges a transaction. Returns the commit command; a rollback is submitted after the sessions are notified.
    pub fn discharge(&mut self, id: TransactionId, fail: bool, ticket: Ticket) -> Option<Command> {
        let mut channels = self.open.remove(&id).unwrap_or_default();
        if fail {
            let (end, channels) = (End::RolledBack(ticket), std::mem::take(&mut channels));
            self.ended.push(Ended { id, end, channels });
        }
        self.discharged.push_back((id, channels));
        (!fail).then_some(Command::Transaction(
            id,
            TransactionCommand::Commit(Some(ticket)),
        ))
    }

    /// The engine has answered the oldest discharge.
    pub fn answered(&mut self, is_done: bool) {
        if let Some((id, channels)) = self.discharged.pop_front() {
            let end = if is_done {
                End::Committed
            } else {
                End::Aborted
            };
            self.ended.push(Ended { id, end, channels });
        }
    }

    /// Rolls back a transaction whose control link has detached, if it is still open.
    pub fn roll_back(&mut self, id: TransactionId) -> Option<Command> {
        let (end, channels) = (End::Aborted, self.open.remove(&id)?);
        self.ended.push(Ended { id, end, channels });
        Some(Command::Transaction(id, TransactionCommand::Rollback(None)))
    }

    /// Whether [`Transactions::take_ended`] would return any.
    pub fn have_ended(&self) -> bool {
        !self.ended.is_empty()
    }

    /// Takes the transactions that have ended since the last call.
    pub fn take_ended(&mut self) -> Vec<Ended> {
        std::mem::take(&mut self.ended)
    }
}

/// The `txn-id` of a transaction.
pub(crate) fn name(id: TransactionId) -> [u8; 8] {
    id.0.to_be_bytes()
}

/// The fault for a `txn-id` that is not open.
pub(crate) fn unknown(scope: Scope) -> Fault {
    let detail = "the txn-id is unknown: the transaction was never declared on this connection, or has ended";
    Fault::refused(scope, condition::TRANSACTION_UNKNOWN, detail)
}
