// SPDX-License-Identifier: Apache-2.0
//! The transactions that a connection has open, by the names that the broker has given them [AMQP 4.1].

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use hind_model::command::{Command, TransactionCommand};
use hind_model::id::{SessionId, Ticket, TransactionId};

use crate::fault::{Fault, Scope, condition};

/// Open transactions. Any session of the connection may work in any of them.
#[derive(Debug, Default)]
pub(crate) struct Transactions {
    /// With the channels of the sessions that have unsettled deliveries in each.
    open: BTreeMap<TransactionId, BTreeSet<u16>>,
    /// Those whose discharge the engine has yet to answer, which it does in this order.
    discharged: VecDeque<(TransactionId, BTreeSet<u16>)>,
    ended: Vec<Ended>,
    last: u64,
}

/// How a transaction has ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum End {
    Committed,
    /// By its controller. The engine hears of it after the sessions, which first take out what stays with their clients.
    RolledBack(Ticket),
    /// Its commit was refused, or its control link is gone.
    Lost,
}

/// One of which sessions have yet to hear.
#[derive(Debug)]
pub(crate) struct Ended {
    pub id: TransactionId,
    pub end: End,
    pub channels: BTreeSet<u16>,
}

impl Transactions {
    /// So many may be open at once.
    const OPEN: usize = 1_000;

    /// Begins one; `None`: too many are open.
    pub fn declare(&mut self, session: SessionId) -> Option<(TransactionId, Command)> {
        if self.open.len() >= Self::OPEN {
            return None;
        }
        self.last += 1;
        let id = TransactionId(self.last);
        self.open.insert(id, BTreeSet::new());
        // In Artemis, too, a time-out is for branches of distributed transactions alone.
        let begin = TransactionCommand::BeginUntimed(session);
        Some((id, Command::Transaction(id, begin)))
    }

    /// The one of that name, if it is open.
    pub fn named(&self, name: &[u8]) -> Option<TransactionId> {
        let id = TransactionId(u64::from_be_bytes(name.try_into().ok()?));
        self.is_open(id).then_some(id)
    }

    /// Whether there is still work in it.
    pub fn is_open(&self, id: TransactionId) -> bool {
        self.open.contains_key(&id)
    }

    /// The session of that channel is to hear how it ends.
    pub fn enlist(&mut self, id: TransactionId, channel: u16) {
        if let Some(channels) = self.open.get_mut(&id) {
            channels.insert(channel);
        }
    }

    /// Its controller ends one. What the engine is asked at once, if anything.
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
            let end = if is_done { End::Committed } else { End::Lost };
            self.ended.push(Ended { id, end, channels });
        }
    }

    /// Undoes one whose control link is gone, if it is still open.
    pub fn lose(&mut self, id: TransactionId) -> Option<Command> {
        let (end, channels) = (End::Lost, self.open.remove(&id)?);
        self.ended.push(Ended { id, end, channels });
        Some(Command::Transaction(id, TransactionCommand::Rollback(None)))
    }

    /// Whether [`Transactions::take_ended`] has any.
    pub fn have_ended(&self) -> bool {
        !self.ended.is_empty()
    }

    /// Those that have ended since the last look.
    pub fn take_ended(&mut self) -> Vec<Ended> {
        std::mem::take(&mut self.ended)
    }
}

/// What peers call it.
pub(crate) fn name(id: TransactionId) -> [u8; 8] {
    id.0.to_be_bytes()
}

/// A client names one that is not open.
pub(crate) fn unknown(scope: Scope) -> Fault {
    let detail = "no such transaction is open";
    Fault::refused(scope, condition::TRANSACTION_UNKNOWN, detail)
}
