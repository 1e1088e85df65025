// SPDX-License-Identifier: Apache-2.0
//! Branches of distributed transactions (X/Open XA): what a client may ask, and how it is answered.

use hind_model::command::XaCommand;
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::{ConnectionId, SessionId, Ticket};

use crate::engine::{Engine, Turn};

#[doc(hidden)]
pub use crate::compat::xa::*;

impl Engine {
    /// A client works on a branch.
    pub(crate) fn xa(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        command: XaCommand,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        let end = self.try_xa(from, session, command, turn);
        match end {
            Ok(Some(answer)) => self.tell(from, Event::Answer(ticket, Box::new(answer)), turn),
            Ok(None) => self.answer(from, Some(ticket), Ok(()), turn),
            Err(refusal) => self.answer(from, Some(ticket), Err(refusal), turn),
        }
    }

    fn try_xa(
        &mut self,
        from: ConnectionId,
        session: SessionId,
        command: XaCommand,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Answer>, Refusal> {
        match command {
            XaCommand::Start(xid, id) => self.start_branch(from, session, &xid, id, turn)?,
            XaCommand::Join(xid, id) => self.join_branch(from, session, xid, id, false)?,
            XaCommand::Resume(xid, id) => self.join_branch(from, session, xid, id, true)?,
            XaCommand::Suspend(id) => self.suspend_branch(from, id)?,
            XaCommand::End { xid, failed } => self.end_work(from, session, &xid, failed)?,
            XaCommand::Prepare(xid) => {
                let prepared = self.prepare_branch(from, session, &xid, turn);
                return prepared.map(Answer::Xa).map(Some).map_err(Refusal::Xa);
            }
            XaCommand::Commit { xid, one_phase } => {
                let end = self.commit_branch(from, session, &xid, one_phase, turn);
                end.map_err(Refusal::Xa)?;
            }
            XaCommand::Rollback(xid) => {
                let end = self.rollback_branch(from, session, &xid, turn);
                end.map_err(Refusal::Xa)?;
            }
            XaCommand::Forget(xid) => self.forget_branch(from, &xid, turn).map_err(Refusal::Xa)?,
            XaCommand::Recover => {
                self.wait_for_everything(from, turn);
                let branches = self.state.prepared.iter();
                let branches = branches.map(|(record, _)| record.xid.clone());
                return Ok(Some(Answer::Branches(branches.collect())));
            }
            XaCommand::SetTimeout(timeout) => {
                let client = self.clients.get_mut(from);
                let session = client.and_then(|client| client.sessions.get_mut(&session));
                session.ok_or(Refusal::Unknown("session"))?.branch_timeout = timeout;
            }
        }
        Ok(None)
    }
}
