// SPDX-License-Identifier: Apache-2.0
//! XA branches that are not prepared, and their association with sessions.
//!
//! ```text
//!   Start ─▶ active ◀─ Resume ─ suspended      a session is associated with one branch, a branch with several sessions
//!   Join  ─▶    │ └──── Suspend ────▶┘
//!              End ─▶ idle ─▶ Prepare, Commit in one phase, Rollback
//! ```

use std::sync::Arc;

use hind_model::event::Refusal;
use hind_model::id::{ConnectionId, SessionId, TransactionId, Xid};
use hind_model::ordered::{OrderedMap, OrderedSet};
use hind_model::time::Instant;
use hind_model::xa::XaError;

use super::Transactions;
use super::commit::release_bodies;
use super::end::undo_operations;
use crate::clients::Clients;
use crate::clients::session::transaction::{Association, Transaction};
use crate::keys::SessionKey;
use crate::notice::Notice;
use crate::routing::Router;
use crate::state::State;
use crate::state::operation::Operation;
use crate::store::Store;
use crate::turn::Turn;

/// A branch that is not prepared.
#[derive(Debug)]
struct Branch {
    transaction: Transaction,
    owner: Option<Arc<str>>,
    /// A session has suspended the branch, which must be resumed or ended.
    suspended: bool,
    /// The open sessions that have been associated with the branch. If one of them is lost, the branch is rolled back.
    participants: OrderedSet<(ConnectionId, SessionId)>,
}

/// All branches that are not prepared.
///
/// *Invariant*: `deadlines` has one entry for each branch.
#[derive(Debug, Default)]
pub(crate) struct Branches {
    by_xid: OrderedMap<Xid, Branch>,
    deadlines: OrderedSet<(Instant, Xid)>,
}

impl Branches {
    /// The operations of a branch so far.
    pub(super) fn transaction(&self, xid: &Xid) -> Option<&Transaction> {
        Some(&self.by_xid.get(xid)?.transaction)
    }

    /// The same, to change it.
    pub(super) fn transaction_mut(&mut self, xid: &Xid) -> Option<&mut Transaction> {
        Some(&mut self.by_xid.get_mut(xid)?.transaction)
    }

    /// The user who has started a branch.
    pub(super) fn owner(&self, xid: &Xid) -> Option<&Arc<str>> {
        self.by_xid.get(xid)?.owner.as_ref()
    }

    /// The number of branches.
    fn len(&self) -> usize {
        self.by_xid.len()
    }

    /// When the next branch times out.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(at, _)| *at)
    }

    /// The transaction that collects the operations of an associated session.
    pub(super) fn transaction_of(
        &mut self,
        association: &Association,
    ) -> Result<&mut Transaction, Refusal> {
        let over = association.over.unwrap_or(XaError::Protocol);
        let branch = self.by_xid.get_mut(&association.xid);
        let branch = branch.filter(|_| association.over.is_none());
        let transaction = branch.map(|branch| &mut branch.transaction);
        transaction.ok_or(Refusal::Xa(over))
    }

    fn get_mut(&mut self, xid: &Xid) -> Result<&mut Branch, XaError> {
        self.by_xid.get_mut(xid).ok_or(XaError::Unknown)
    }

    /// Whether the branch exists.
    pub(super) fn contains(&self, xid: &Xid) -> bool {
        self.by_xid.contains_key(xid)
    }

    /// Whether the branch exists and is suspended.
    pub(super) fn is_suspended(&self, xid: &Xid) -> bool {
        self.by_xid.get(xid).is_some_and(|branch| branch.suspended)
    }
}

impl Transactions {
    /// The XA branches that are not prepared.
    pub(crate) fn open_branches(&self) -> impl Iterator<Item = (&Xid, &Transaction)> {
        self.branches
            .by_xid
            .iter()
            .map(|(xid, it)| (xid, &it.transaction))
    }

    /// Associates a session with a branch, under a transaction id that must be unused on its connection.
    fn associate(
        &mut self,
        clients: &mut Clients,
        from: ConnectionId,
        session: SessionId,
        id: TransactionId,
        xid: Xid,
    ) -> Result<(), Refusal> {
        let client = clients.get_mut(from);
        let client = client.filter(|client| client.sessions.contains_key(&session));
        let client = client.ok_or(Refusal::Unknown("session"))?;
        if client.transactions.contains_key(&id) || client.associations.contains_key(&id) {
            return Err(Refusal::TransactionOpen);
        }
        let branch = self.branches.get_mut(&xid).map_err(Refusal::Xa)?;
        branch.suspended = false;
        branch.participants.insert((from, session));
        let over = None;
        client
            .associations
            .insert(id, Association { session, xid, over });
        client.has_branches = true;
        Ok(())
    }

    /// Starts a branch. A branch that the session is still associated with is rolled back, because its client has lost
    /// track of it.
    pub(super) fn start_branch(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
        id: TransactionId,
        turn: &mut Turn<'_>,
    ) -> Result<(), Refusal> {
        if !xid.is_valid() {
            return Err(Refusal::Xa(XaError::Failed));
        }
        if let Some((before, association)) = association_of(router.clients, from, session) {
            let (before_xid, over) = (association.xid.clone(), association.over.is_some());
            dissociate(router.clients, from, before);
            if !over {
                self.undo_branch(router, &before_xid, XaError::Protocol, turn);
            }
        }
        if self.branches.contains(xid) || router.store.prepared().named(xid).is_some() {
            return Err(Refusal::Xa(XaError::Duplicate));
        }
        if self.branches.len() + router.store.prepared().len()
            >= router.store.settings().limits.branches
        {
            return Err(Refusal::LimitReached(
                "branches of distributed transactions",
            ));
        }
        let client = router.clients.get(from);
        let timeout = client.and_then(|client| client.sessions.get(&session)?.branch_timeout);
        let timeout = timeout.unwrap_or(router.store.settings().transaction_timeout);
        let deadline = turn.now.monotonic.after(timeout);
        let branch = Branch {
            transaction: Transaction::new(session, deadline),
            owner: router
                .clients
                .new_owner(router.store, SessionKey::new(from, session)),
            suspended: false,
            participants: OrderedSet::new(),
        };
        self.branches.by_xid.insert(xid.clone(), branch);
        self.branches.deadlines.insert((deadline, xid.clone()));
        let begun = self.associate(router.clients, from, session, id, xid.clone());
        if begun.is_err() {
            self.take_branch(router.store, router.clients, xid, XaError::Protocol);
        }
        begun
    }

    /// Joins a branch or, with `resumes`, resumes a suspended one.
    pub(super) fn join_branch(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        caller: SessionKey,
        xid: Xid,
        id: TransactionId,
        resumes: bool,
    ) -> Result<(), Refusal> {
        self.check_known(store.state(), &xid)?;
        let is_busy = association_of(clients, caller.connection, caller.session).is_some();
        if is_busy || self.branches.is_suspended(&xid) != resumes {
            return Err(Refusal::Xa(XaError::Protocol));
        }
        self.associate(clients, caller.connection, caller.session, id, xid)
    }

    /// Refuses a branch that is unknown or already prepared.
    fn check_known(&self, state: &State, xid: &Xid) -> Result<(), Refusal> {
        if self.branches.contains(xid) {
            return Ok(());
        }
        let prepared = state.prepared().named(xid).is_some();
        Err(Refusal::Xa(match prepared {
            true => XaError::Protocol,
            false => XaError::Unknown,
        }))
    }

    /// Suspends a session's branch.
    pub(super) fn suspend_branch(
        &mut self,
        clients: &mut Clients,
        from: ConnectionId,
        id: TransactionId,
    ) -> Result<(), Refusal> {
        let association = dissociate(clients, from, id);
        let association = association.ok_or(Refusal::Xa(XaError::Protocol))?;
        if let Some(over) = association.over {
            return Err(Refusal::Xa(over));
        }
        let branch = self
            .branches
            .get_mut(&association.xid)
            .map_err(Refusal::Xa)?;
        branch.suspended = true;
        Ok(())
    }

    /// Ends the work on a branch. A transaction manager may end it through a session other than the associated one, and may
    /// end a suspended branch (JTA 1.1, 3.4.4).
    pub(super) fn end_branch(
        &mut self,
        store: &Store,
        clients: &mut Clients,
        from: ConnectionId,
        session: SessionId,
        xid: &Xid,
        failed: bool,
    ) -> Result<(), Refusal> {
        if let Some((id, _)) =
            association_of(clients, from, session).filter(|(_, at)| at.xid == *xid)
            && let Some(over) =
                dissociate(clients, from, id).and_then(|association| association.over)
        {
            return Err(Refusal::Xa(over));
        }
        self.check_known(store.state(), xid)?;
        let branch = self.branches.get_mut(xid).map_err(Refusal::Xa)?;
        branch.suspended = false;
        if failed {
            branch.transaction.failed = Some(Refusal::Xa(XaError::RolledBack));
        }
        Ok(())
    }

    /// Ends an association, and takes the operations of its branch. The branch stays as rollback-only, because a transaction manager
    /// may take an unknown branch for one with an unknown outcome.
    pub(super) fn give_up_work(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        from: ConnectionId,
        id: TransactionId,
    ) -> Option<Vec<Operation>> {
        let association = dissociate(clients, from, id)?;
        let Ok(transaction) = self.branches.transaction_of(&association) else {
            return Some(Vec::new());
        };
        transaction.failed = Some(Refusal::Xa(XaError::RolledBack));
        transaction.bytes = 0;
        release_bodies(store, &transaction.operations);
        Some(std::mem::take(&mut transaction.operations))
    }

    /// Removes a branch. Its associated sessions get the error `why` when they next use or end it.
    pub(super) fn take_branch(
        &mut self,
        store: &mut Store,
        clients: &mut Clients,
        xid: &Xid,
        why: XaError,
    ) -> Option<Transaction> {
        let branch = self.branches.by_xid.remove(xid)?;
        let deadline = branch.transaction.deadline;
        self.branches.deadlines.remove(&(deadline, xid.clone()));
        for (client, _) in &branch.participants {
            let client = clients.get_mut(*client).into_iter();
            let associations = client.flat_map(|client| client.associations.values_mut());
            for association in associations.filter(|association| association.xid == *xid) {
                association.over.get_or_insert(why);
            }
        }
        release_bodies(store, &branch.transaction.operations);
        Some(branch.transaction)
    }

    /// Removes a branch and rolls it back.
    fn undo_branch(
        &mut self,
        router: &mut Router<'_>,
        xid: &Xid,
        why: XaError,
        turn: &mut Turn<'_>,
    ) {
        if let Some(transaction) = self.take_branch(router.store, router.clients, xid, why) {
            undo_operations(router, None, transaction.operations, turn);
        }
    }

    /// Dissociates a session that closed normally. Its branches stay until they time out, so that other sessions can end
    /// them.
    pub(crate) fn leave_branches(
        &mut self,
        clients: &mut Clients,
        from: ConnectionId,
        session: SessionId,
    ) {
        let Some(client) = clients.get_mut(from) else {
            return;
        };
        if !client.has_branches {
            return;
        }
        client
            .associations
            .retain(|_, association| association.session != session);
        for branch in self.branches.by_xid.values_mut() {
            branch.participants.remove(&(from, session));
        }
    }

    /// Rolls back the branches in which a lost session, or any open session of a lost connection, has taken part.
    pub(crate) fn lose_branches(
        &mut self,
        router: &mut Router<'_>,
        from: ConnectionId,
        session: Option<SessionId>,
        turn: &mut Turn<'_>,
    ) {
        let client = router.clients.get(from);
        if !client.is_some_and(|client| client.has_branches) {
            return;
        }
        let is_lost = |(client, of): &(ConnectionId, SessionId)| {
            *client == from && session.is_none_or(|session| session == *of)
        };
        let has_worked = |branch: &Branch| branch.participants.iter().any(is_lost);
        let branches = self.branches.by_xid.iter();
        let lost = branches.filter(|(_, branch)| has_worked(branch));
        let lost: Vec<Xid> = lost.map(|(xid, _)| xid.clone()).collect();
        for xid in lost {
            self.undo_branch(router, &xid, XaError::Protocol, turn);
        }
    }

    pub(super) fn time_out_branches(&mut self, router: &mut Router<'_>, turn: &mut Turn<'_>) {
        while let Some((deadline, xid)) = self.branches.deadlines.first().cloned() {
            if deadline > turn.now.monotonic || router.store.is_exhausted() {
                break;
            }
            self.undo_branch(router, &xid, XaError::TimedOut, turn);
            turn.notices.push(Notice::BranchTimedOut { xid });
        }
    }
}

/// The session's association with a branch, if any.
fn association_of(
    clients: &Clients,
    from: ConnectionId,
    session: SessionId,
) -> Option<(TransactionId, &Association)> {
    let mut associations = clients.get(from)?.associations.iter();
    let (id, association) = associations.find(|(_, association)| association.session == session)?;
    Some((*id, association))
}

/// Whether the session is associated with this branch.
pub(super) fn is_associated(
    clients: &Clients,
    from: ConnectionId,
    session: SessionId,
    xid: &Xid,
) -> bool {
    let work = association_of(clients, from, session);
    work.is_some_and(|(_, association)| association.xid == *xid)
}

fn dissociate(clients: &mut Clients, from: ConnectionId, id: TransactionId) -> Option<Association> {
    clients.get_mut(from)?.associations.remove(&id)
}
