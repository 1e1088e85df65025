// SPDX-License-Identifier: Apache-2.0
//! Dispatches the commands for branches of distributed transactions (X/Open XA), and replies to them.

use hind_model::command::XaCommand;
use hind_model::event::{Answer, Event, Refusal};
use hind_model::id::{ConnectionId, SessionId, Ticket};

use super::Transactions;
use super::conclude::{forget_branch, prepared_id};
use super::large_branch::Decision;
use super::large_commit::Requester;
use super::owner::recoverable;
use crate::clients::Clients;
use crate::journal::record::Record;
use crate::keys::SessionKey;
use crate::routing::Router;
use crate::store::Store;
use crate::turn::Turn;

#[doc(hidden)]
pub use crate::compat::xa::*;

/// An XA command, and where its reply goes.
#[derive(Debug)]
pub(super) struct Request {
    from: ConnectionId,
    session: SessionId,
    command: XaCommand,
    ticket: Ticket,
}

impl Transactions {
    /// Handles an XA command and replies to it.
    pub(crate) fn xa(
        &mut self,
        router: &mut Router<'_>,
        caller: SessionKey,
        command: XaCommand,
        ticket: Ticket,
        turn: &mut Turn<'_>,
    ) {
        let request = Request {
            from: caller.connection,
            session: caller.session,
            command,
            ticket,
        };
        let must_wait = match &request.command {
            // A transaction manager takes a branch that is not listed for rolled back.
            XaCommand::Recover => self.large_commits.is_preparing_any(),
            command => branch_of(command).is_some_and(|xid| self.large_commits.is_preparing(xid)),
        };
        if must_wait {
            router.clients.begin_job(Some(caller.connection));
            return self.postponed.push(request);
        }
        if let Some(xid) = branch_of(&request.command)
            && let Err(refusal) =
                self.authorize_branch(router.store, router.clients, caller, &request.command, xid)
        {
            return router.clients.answer(
                router.store,
                caller.connection,
                Some(ticket),
                Err(refusal),
                turn,
            );
        }
        if let XaCommand::Prepare(xid) = &request.command
            && router
                .clients
                .acts_as_member(router.store, caller.connection, caller.session)
        {
            self.store_acknowledged(router.store, caller.connection, xid, turn);
        }
        if self.begin_storing(router, &request, turn)
            || self.begin_ending(router.store, router.clients, &request, turn)
        {
            return;
        }
        let result = self.try_xa(
            router,
            caller.connection,
            caller.session,
            request.command,
            turn,
        );
        match result {
            Ok(Some(answer)) => {
                let event = Event::Answer(ticket, Box::new(answer));
                router
                    .clients
                    .send_event(router.store, caller.connection, event, turn);
            }
            Ok(None) => {
                router
                    .clients
                    .answer(router.store, caller.connection, Some(ticket), Ok(()), turn)
            }
            Err(refusal) => router.clients.answer(
                router.store,
                caller.connection,
                Some(ticket),
                Err(refusal),
                turn,
            ),
        }
    }

    /// Takes one step of a large commit, and handles the commands that have waited for it.
    pub(crate) fn continue_large_commit(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        self.large_commits.step(router, turn);
        for it in std::mem::take(&mut self.postponed) {
            if router.clients.contains(it.from) {
                self.xa(
                    router,
                    SessionKey::new(it.from, it.session),
                    it.command,
                    it.ticket,
                    turn,
                );
            }
            router.clients.end_job(router.store, Some(it.from), turn);
        }
    }

    /// Starts a job if the request prepares a branch that is too large for one turn, or commits one in one phase.
    fn begin_storing(
        &mut self,
        router: &mut Router<'_>,
        request: &Request,
        turn: &mut Turn<'_>,
    ) -> bool {
        let (xid, prepares) = match &request.command {
            XaCommand::Prepare(xid) => (xid, true),
            XaCommand::Commit {
                xid,
                one_phase: true,
            } => (xid, false),
            _ => return false,
        };
        let is_idle = self
            .check_idle(router.clients, request.from, request.session, xid)
            .is_ok();
        let is_large = is_idle
            && self.branches.transaction(xid).is_some_and(|it| {
                (!prepares || self.can_hold(router.store, it))
                    && self.large_commits.is_large(router.store, &it.operations)
            });
        let owner = self.branches.owner(xid).cloned();
        if is_large
            && let Some(transaction) = self.take_branch(
                router.store,
                router.clients,
                xid,
                hind_model::xa::XaError::Protocol,
            )
        {
            let requester = Requester::of_branch(request.from, request.ticket);
            let prepares = prepares.then(|| (xid.clone(), owner));
            self.large_commits
                .begin(router, requester, transaction, prepares, turn);
        }
        is_large
    }

    /// Starts a job if the request commits or rolls back a prepared branch that is stored in parts.
    fn begin_ending(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        request: &Request,
        turn: &mut Turn<'_>,
    ) -> bool {
        let (xid, commits) = match &request.command {
            XaCommand::Commit {
                xid,
                one_phase: false,
            } => (xid, true),
            XaCommand::Rollback(xid) => (xid, false),
            _ => return false,
        };
        let idle = self.check_idle(clients, request.from, request.session, xid);
        let id = idle.and_then(|()| prepared_id(store.state(), xid)).ok();
        let Some(id) = id.filter(|id| store.prepared().link_of(*id).is_some()) else {
            return false;
        };
        let requester = Requester::of_branch(request.from, request.ticket);
        let last = Record::PreparedEnded(id);
        self.large_commits.decide(
            store,
            clients,
            Some(requester),
            Decision {
                branch: id,
                commits,
                last,
            },
            turn,
        );
        true
    }

    fn try_xa(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        session: SessionId,
        command: XaCommand,
        turn: &mut Turn<'_>,
    ) -> Result<Option<Answer>, Refusal> {
        match command {
            XaCommand::Start(xid, id) => {
                self.start_branch(router, from, session, &xid, id, turn)?
            }
            XaCommand::Join(xid, id) => self.join_branch(
                router.store,
                router.clients,
                SessionKey::new(from, session),
                xid,
                id,
                false,
            )?,
            XaCommand::Resume(xid, id) => self.join_branch(
                router.store,
                router.clients,
                SessionKey::new(from, session),
                xid,
                id,
                true,
            )?,
            XaCommand::Suspend(id) => self.suspend_branch(router.clients, from, id)?,
            XaCommand::End { xid, failed } => {
                self.end_branch(router.store, router.clients, from, session, &xid, failed)?
            }
            XaCommand::Prepare(xid) => {
                let prepared = self.prepare_branch(router, from, session, &xid, turn);
                return prepared.map(Answer::Xa).map(Some).map_err(Refusal::Xa);
            }
            XaCommand::Commit { xid, one_phase } => {
                let result = self.commit_branch(
                    router,
                    SessionKey::new(from, session),
                    &xid,
                    one_phase,
                    turn,
                );
                result.map_err(Refusal::Xa)?;
            }
            XaCommand::Rollback(xid) => {
                let result = self.rollback_branch(router, from, session, &xid, turn);
                result.map_err(Refusal::Xa)?;
            }
            XaCommand::Forget(xid) => {
                forget_branch(router.store, from, &xid, turn).map_err(Refusal::Xa)?
            }
            XaCommand::Recover => {
                router.store.wait_for_everything(from, turn);
                let branches =
                    recoverable(router.store, router.clients, SessionKey::new(from, session));
                return Ok(Some(Answer::Branches(branches)));
            }
            XaCommand::SetTimeout(timeout) => {
                let client = router.clients.get_mut(from);
                let session = client.and_then(|client| client.sessions.get_mut(&session));
                session.ok_or(Refusal::Unknown("session"))?.branch_timeout = timeout;
            }
        }
        Ok(None)
    }
}

/// The branch that a command names.
fn branch_of(command: &XaCommand) -> Option<&hind_model::id::Xid> {
    match command {
        XaCommand::Start(xid, _)
        | XaCommand::Join(xid, _)
        | XaCommand::Resume(xid, _)
        | XaCommand::End { xid, .. }
        | XaCommand::Prepare(xid)
        | XaCommand::Commit { xid, .. }
        | XaCommand::Rollback(xid)
        | XaCommand::Forget(xid) => Some(xid),
        XaCommand::Suspend(_) | XaCommand::Recover | XaCommand::SetTimeout(_) => None,
    }
}
