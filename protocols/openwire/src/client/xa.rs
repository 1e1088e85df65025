// SPDX-License-Identifier: Apache-2.0
//! XA branches: maps OpenWire's `BEGIN` and `END`, which name no session, to the engine's associations.

use std::collections::{BTreeMap, BTreeSet};

use hind_model::command::{Command, XaCommand};
use hind_model::event::Refusal;
use hind_model::id::{SessionId, Xid};
use hind_model::xa::XaError;

use super::Client;
use super::work::{TRANSACTIONS_MAX, Work};
use crate::codec::{Header, Throwable, TransactionOperation, XaTransactionId};
use crate::context::Context;
use crate::requests::Purpose;
use crate::ticket::UNREPORTED;
use crate::xid::{from_xid, to_xid};

/// A branch that this connection works on.
#[derive(Debug)]
struct Branch {
    work: Work,
    /// The `BEGIN`s without an `END`: several of the client's sessions may join a branch.
    begun: usize,
    /// The ends that the engine has not answered.
    ending: usize,
}

/// The XA state of a connection. The engine associates a session with one branch at a time, so each has a session of its own.
#[derive(Debug, Default)]
pub(crate) struct Branches {
    active: BTreeMap<XaTransactionId, Branch>,
    /// Branches that were ended here and not completed, as far as is known. A `BEGIN` must not start one of them afresh after
    /// a timeout, or only its second half would commit.
    ended: BTreeSet<XaTransactionId>,
    /// Those of `ended` that may have begun on a former connection.
    replayed: BTreeSet<XaTransactionId>,
    /// Engine sessions without a branch.
    idle: Vec<SessionId>,
}

impl Branches {
    /// The work of a branch between its `BEGIN` and its `END`.
    pub fn work(&mut self, id: &XaTransactionId) -> Option<&mut Work> {
        let branch = self.active.get_mut(id).filter(|branch| branch.begun > 0)?;
        Some(&mut branch.work)
    }

    /// Whether the client has replayed and ended a branch, and has not completed it.
    pub fn has_undecided_replay(&self) -> bool {
        !self.replayed.is_empty()
    }

    /// Handles the engine's reply to an end.
    pub fn ended(&mut self, xid: &Xid) {
        let id = from_xid(xid);
        let Some(branch) = self.active.get_mut(&id) else {
            return;
        };
        branch.ending = branch.ending.saturating_sub(1);
        if branch.ending == 0 && branch.begun == 0 {
            self.idle.push(branch.work.session);
            self.active.remove(&id);
        }
    }

    /// All engine sessions.
    pub fn into_sessions(self) -> impl Iterator<Item = SessionId> {
        let active = self.active.into_values().map(|branch| branch.work.session);
        active.chain(self.idle)
    }
}

impl Client {
    /// Handles a `TransactionInfo` for an XA branch.
    pub fn branch(
        &mut self,
        header: Header,
        id: &XaTransactionId,
        operation: TransactionOperation,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let xid = to_xid(id);
        if !xid.is_valid() || from_xid(&xid) != *id {
            return Err(Refusal::Xa(XaError::Failed).into());
        }
        let command = match operation {
            TransactionOperation::Begin => return self.begin_branch(header, id, xid, cx),
            TransactionOperation::End => {
                self.end_branch(header, id, xid, cx);
                return Ok(());
            }
            TransactionOperation::Prepare => XaCommand::Prepare(xid),
            TransactionOperation::CommitOnePhase => XaCommand::Commit {
                xid,
                one_phase: true,
            },
            TransactionOperation::CommitTwoPhase => XaCommand::Commit {
                xid,
                one_phase: false,
            },
            TransactionOperation::Rollback => {
                self.abandon_branch(id, &xid, cx);
                XaCommand::Rollback(xid)
            }
            TransactionOperation::Unknown(_) => return Err(Refusal::Xa(XaError::Protocol).into()),
            TransactionOperation::Forget => XaCommand::Forget(xid),
            TransactionOperation::Recover => XaCommand::Recover,
        };
        let purpose = match (operation, self.transactions.replay.is_recent(cx.now)) {
            (TransactionOperation::CommitTwoPhase, true) => Purpose::RepeatedCommit,
            (TransactionOperation::Rollback, true) => Purpose::RepeatedRollback,
            _ => Purpose::Xa,
        };
        let branches = &mut self.transactions.branches;
        branches.ended.remove(id);
        branches.replayed.remove(id);
        let ticket = cx.requests.expect(header, purpose, 1);
        match branches.active.get(id) {
            Some(Branch { work, .. }) => {
                let command = Command::Xa(work.session, command, ticket);
                self.deferred.push_ordered(work.lane(), command, cx);
            }
            None => cx.submit(Command::Xa(self.sessions.root, command, ticket)),
        }
        Ok(())
    }

    /// Starts, joins or resumes a branch: `BEGIN` does not tell which. If that fails, so does the `END`.
    fn begin_branch(
        &mut self,
        header: Header,
        id: &XaTransactionId,
        xid: Xid,
        cx: &mut Context<'_>,
    ) -> Result<(), Throwable> {
        let (branches, replay) = (&mut self.transactions.branches, &self.transactions.replay);
        if branches.active.len() >= TRANSACTIONS_MAX && !branches.active.contains_key(id) {
            return Err(Refusal::LimitReached("XA branches of one connection").into());
        }
        let branch = branches.active.entry(id.clone()).or_insert_with(|| {
            let session = branches
                .idle
                .pop()
                .unwrap_or_else(|| self.sessions.open_in_engine(cx));
            Branch {
                work: Work::new(session, replay, cx),
                begun: 0,
                ending: 0,
            }
        });
        branch.begun += 1;
        if branch.begun == 1 {
            let work = branch.work;
            let start = [
                XaCommand::Start(xid.clone(), work.id),
                XaCommand::End {
                    xid: xid.clone(),
                    failed: false,
                },
            ];
            let is_new = !branches.ended.contains(id);
            let start = start.into_iter().filter(|_| is_new);
            for command in start.chain([XaCommand::Join(xid, work.id)]) {
                let command = Command::Xa(work.session, command, UNREPORTED);
                self.deferred.push_ordered(work.lane(), command, cx);
            }
        }
        cx.respond(header);
        Ok(())
    }

    fn end_branch(&mut self, header: Header, id: &XaTransactionId, xid: Xid, cx: &mut Context<'_>) {
        let branches = &mut self.transactions.branches;
        let end = XaCommand::End {
            xid: xid.clone(),
            failed: false,
        };
        let Some(branch) = branches.active.get_mut(id).filter(|it| it.begun > 0) else {
            let ticket = cx.requests.expect(header, Purpose::Xa, 1);
            return cx.submit(Command::Xa(self.sessions.root, end, ticket));
        };
        branch.begun -= 1;
        if branch.begun > 0 {
            return cx.respond(header);
        }
        branch.ending += 1;
        let work = branch.work;
        // Branches that another connection completes are never removed.
        if branches.ended.len() >= TRANSACTIONS_MAX
            && let Some(dropped) = branches.ended.pop_first()
        {
            branches.replayed.remove(&dropped);
        }
        branches.ended.insert(id.clone());
        if work.is_replayed {
            branches.replayed.insert(id.clone());
        }
        self.fail_if_incomplete(&work, cx);
        let ticket = cx.requests.expect(header, Purpose::End(xid), 1);
        self.deferred
            .push_ordered(work.lane(), Command::Xa(work.session, end, ticket), cx);
    }

    /// Ends this connection's work on a branch that is about to be rolled back, which a client may do without an `END`.
    fn abandon_branch(&mut self, id: &XaTransactionId, xid: &Xid, cx: &mut Context<'_>) {
        let Some(branch) = self.transactions.branches.active.get_mut(id) else {
            return;
        };
        self.deferred.flush(branch.work.lane(), cx);
        if std::mem::take(&mut branch.begun) > 0 {
            branch.ending += 1;
            let ticket = cx
                .requests
                .expect(Header::default(), Purpose::End(xid.clone()), 1);
            let end = XaCommand::End {
                xid: xid.clone(),
                failed: true,
            };
            cx.submit(Command::Xa(branch.work.session, end, ticket));
        }
    }
}

/// Makes a branch rollback-only that the client has used without a `BEGIN` on this connection.
pub(crate) fn fail_idle(id: &XaTransactionId, session: SessionId, cx: &mut Context<'_>) {
    let fail = XaCommand::End {
        xid: to_xid(id),
        failed: true,
    };
    cx.submit(Command::Xa(session, fail, UNREPORTED));
}

/// Asks for the prepared branches.
pub(crate) fn recover(header: Header, session: SessionId, cx: &mut Context<'_>) {
    let ticket = cx.requests.expect(header, Purpose::Xa, 1);
    cx.submit(Command::Xa(session, XaCommand::Recover, ticket));
}
