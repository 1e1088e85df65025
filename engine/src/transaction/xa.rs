// SPDX-License-Identifier: Apache-2.0
//! Dispatches the commands for branches of distributed transactions (X/Open XA), and replies to them.

use hind_model::command::XaCommand;
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::{ConnectionId, SessionId, Ticket};

use super::Transactions;
use super::conclude::forget_branch;
use super::large_commit::Requester;
use crate::routing::Router;
use crate::session::transaction::Transaction;
use crate::turn::Turn;

#[doc(hidden)]
pub use crate::compat::xa::*;

impl Transactions {
    /// Handles an XA command and replies to it.
    pub(crate) fn xa(
        &mut self,
        router: &mut Router,
        from: ConnectionId,
        session: SessionId,
        command: XaCommand,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        if let XaCommand::Commit {
            xid,
            one_phase: true,
        } = &command
            && let Some(transaction) = self.take_large_branch(router, from, session, xid)
        {
            let requester = Requester::of_branch(from, ticket);
            return self
                .large_commits
                .begin(router, requester, transaction, turn);
        }
        let result = self.try_xa(router, from, session, command, turn);
        match result {
            Ok(Some(answer)) => {
                let event = Event::Answer(ticket, Box::new(answer));
                router.cx.send_event(from, event, turn);
            }
            Ok(None) => router.cx.answer(from, Some(ticket), Ok(()), turn),
            Err(refusal) => router.cx.answer(from, Some(ticket), Err(refusal), turn),
        }
    }

    /// Removes a branch that may be committed in one phase and is too large for one turn.
    fn take_large_branch(
        &mut self,
        router: &mut Router,
        from: ConnectionId,
        session: SessionId,
        xid: &hind_model::id::Xid,
    ) -> Option<Transaction> {
        self.check_idle(&router.cx, from, session, xid).ok()?;
        let operations = &self.branches.transaction(xid)?.operations;
        if !self.large_commits.is_large(&mut router.cx, operations) {
            return None;
        }
        self.take_branch(&mut router.cx, xid, hind_model::xa::XaError::Protocol)
    }

    fn try_xa(
        &mut self,
        router: &mut Router,
        from: ConnectionId,
        session: SessionId,
        command: XaCommand,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Answer>, Refusal> {
        match command {
            XaCommand::Start(xid, id) => {
                self.start_branch(router, from, session, &xid, id, turn)?
            }
            XaCommand::Join(xid, id) => {
                self.join_branch(&mut router.cx, from, session, xid, id, false)?
            }
            XaCommand::Resume(xid, id) => {
                self.join_branch(&mut router.cx, from, session, xid, id, true)?
            }
            XaCommand::Suspend(id) => self.suspend_branch(&mut router.cx, from, id)?,
            XaCommand::End { xid, failed } => {
                self.end_branch(&mut router.cx, from, session, &xid, failed)?
            }
            XaCommand::Prepare(xid) => {
                let prepared = self.prepare_branch(router, from, session, &xid, turn);
                return prepared.map(Answer::Xa).map(Some).map_err(Refusal::Xa);
            }
            XaCommand::Commit { xid, one_phase } => {
                let result = self.commit_branch(router, from, session, &xid, one_phase, turn);
                result.map_err(Refusal::Xa)?;
            }
            XaCommand::Rollback(xid) => {
                let result = self.rollback_branch(router, from, session, &xid, turn);
                result.map_err(Refusal::Xa)?;
            }
            XaCommand::Forget(xid) => {
                forget_branch(&mut router.cx, from, &xid, turn).map_err(Refusal::Xa)?
            }
            XaCommand::Recover => {
                router.cx.wait_for_everything(from, turn);
                let branches = router.cx.state.prepared.of_clients();
                let branches = branches.map(|(record, _)| record.xid.clone());
                return Ok(Some(Answer::Branches(branches.collect())));
            }
            XaCommand::SetTimeout(timeout) => {
                let client = router.cx.clients.get_mut(from);
                let session = client.and_then(|client| client.sessions.get_mut(&session));
                session.ok_or(Refusal::Unknown("session"))?.branch_timeout = timeout;
            }
        }
        Ok(None)
    }
}
