// SPDX-License-Identifier: Apache-2.0
//! The open transactions of a client, and the commands for local ones.

use std::collections::BTreeMap;

use hind_model::command::{Command, TransactionCommand};
use hind_model::event::Refusal;
use hind_model::id::SessionId;
use hind_model::time::Now;

use super::Client;
use super::work::{TRANSACTIONS_MAX, Work};
use super::xa::{self, Branches};
use crate::codec::{Header, Throwable, TransactionId, TransactionInfo, TransactionOperation};
use crate::context::Context;
use crate::refusal::{ILLEGAL_STATE, ROLLED_BACK, throwable};
use crate::replay::Replay;
use crate::requests::Purpose;

/// The open transactions of a connection.
#[derive(Debug)]
pub(crate) struct Transactions {
    local: BTreeMap<i64, Work>,
    pub branches: Branches,
    pub replay: Replay,
}

impl Transactions {
    pub fn new(is_reconnect: bool, now: Now) -> Self {
        Self {
            local: BTreeMap::new(),
            branches: Branches::default(),
            replay: Replay::new(is_reconnect, now),
        }
    }

    /// The open transaction with this id.
    pub fn work(&mut self, id: &TransactionId) -> Result<&mut Work, Throwable> {
        let work = match id {
            TransactionId::Local(id) => self.local.get_mut(&id.value),
            TransactionId::Xa(id) => self.branches.work(id),
        };
        work.ok_or_else(|| throwable(ILLEGAL_STATE, "Transaction not started"))
    }

    /// Prevents the commit of a transaction, because a send or an acknowledgement of it was refused.
    pub fn fail(&mut self, id: &TransactionId, root: SessionId, cx: &mut Context<'_>) {
        match (self.work(id), id) {
            (Ok(work), _) => fail(work, cx),
            (Err(_), TransactionId::Xa(id)) => xa::fail_idle(id, root, cx),
            (Err(_), TransactionId::Local(_)) => {}
        }
    }
}

fn fail(work: &Work, cx: &mut Context<'_>) {
    cx.submit(Command::Transaction(
        work.id,
        TransactionCommand::Fail(Refusal::Incomplete),
    ));
}

impl Client {
    /// Handles a `TransactionInfo`.
    pub fn transaction(
        &mut self,
        info: &TransactionInfo,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let header = info.header;
        let number = match (&info.transaction_id, info.operation) {
            (_, TransactionOperation::Recover) => {
                xa::recover(header, self.sessions.root, cx);
                return Ok(());
            }
            (Some(TransactionId::Xa(id)), _) => return self.branch(header, id, info.operation, cx),
            (Some(TransactionId::Local(id)), _) => id.value,
            (None, _) => {
                return Err(throwable(
                    ILLEGAL_STATE,
                    "The command names no transaction.",
                ));
            }
        };
        match info.operation {
            TransactionOperation::Begin => return self.begin(header, number, cx),
            TransactionOperation::CommitOnePhase | TransactionOperation::CommitTwoPhase => {
                return self.commit(header, number, cx);
            }
            TransactionOperation::Rollback | TransactionOperation::Forget => {
                self.roll_back(header, number, cx)
            }
            TransactionOperation::Unknown(_) => return Err(Refusal::Unknown("operation").into()),
            TransactionOperation::End => cx.respond(header),
            TransactionOperation::Prepare | TransactionOperation::Recover => {
                return Err(throwable(
                    ILLEGAL_STATE,
                    "A local transaction cannot be prepared.",
                ));
            }
        }
        Ok(())
    }

    fn begin(
        &mut self,
        header: Header,
        number: i64,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let Transactions { local, replay, .. } = &mut self.transactions;
        if !local.contains_key(&number) {
            if local.len() >= TRANSACTIONS_MAX {
                return Err(Refusal::LimitReached("open transactions of one connection").into());
            }
            let work = Work::new(self.sessions.root, replay, cx);
            cx.submit(Command::Transaction(
                work.id,
                TransactionCommand::BeginUntimed(work.session),
            ));
            local.insert(number, work);
        }
        cx.respond(header);
        Ok(())
    }

    fn commit(
        &mut self,
        header: Header,
        number: i64,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let work = self.transactions.local.remove(&number);
        let work = work.ok_or_else(|| throwable(ROLLED_BACK, "Transaction not started"))?;
        self.fail_if_incomplete(&work, cx);
        let commit =
            TransactionCommand::Commit(Some(cx.requests.expect(header, Purpose::Commit, 1)));
        self.deferred
            .push_ordered(work.lane(), Command::Transaction(work.id, commit), cx);
        Ok(())
    }

    /// Rolls back. That also succeeds for an unknown transaction, which has no effects either.
    fn roll_back(&mut self, header: Header, number: i64, cx: &mut Context<'_>) {
        let Some(work) = self.transactions.local.remove(&number) else {
            return cx.respond(header);
        };
        self.deferred.flush(work.lane(), cx);
        let rollback = TransactionCommand::Rollback(cx.ticket_if_required(header, 1));
        cx.submit(Command::Transaction(work.id, rollback));
    }

    /// Fails a transaction that may have lost acknowledgements in a failover; see [`crate::replay`].
    pub fn fail_if_incomplete(&self, work: &Work, cx: &mut Context<'_>) {
        let may_have_consumed = || match work.sender {
            Some(session) => self.consumers.any_consumes_in(session),
            None => self.consumers.any_consumes(),
        };
        if work.is_replayed && self.transactions.replay.is_recent(cx.now) && may_have_consumed() {
            fail(work, cx);
        }
    }
}
